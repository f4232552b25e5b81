"""Finds the names that a program can import from the Python client. It reads the source, so it needs no framework."""

import ast
import pathlib
from collections.abc import Iterator


def bound_names(statements: list[ast.stmt], with_imports: bool) -> Iterator[str]:
    for statement in statements:
        if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            yield statement.name
        elif isinstance(statement, ast.Import | ast.ImportFrom):
            yield from (one.asname or one.name for one in statement.names if with_imports or one.asname == one.name)
        elif isinstance(statement, ast.Assign | ast.AnnAssign):
            targets = [node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)]
            yield from targets
            if targets == ["__all__"] and statement.value and not with_imports:
                yield from ast.literal_eval(statement.value)
        elif isinstance(statement, ast.If | ast.Try):
            if isinstance(statement, ast.Try) or ast.unparse(statement.test) != "TYPE_CHECKING":
                yield from bound_names(statement.body, with_imports)
            yield from bound_names(statement.orelse, with_imports)


def importable_names(root: pathlib.Path, with_imports: bool) -> set[str]:
    """Returns the modules of the checkout `root`, and the public names that each defines or exports.

    `with_imports` adds the names that a module only imports for its own use.
    """
    folder, names = root / "rpc-schema/python", set()
    for path in (folder / "ptwop").rglob("*.py"):
        module = ".".join(path.relative_to(folder).with_suffix("").parts).removesuffix(".__init__")
        names.add(module)
        names |= {f"{module}.{name}" for name in bound_names(ast.parse(path.read_text()).body, with_imports) if not name.startswith("_")}
    return names
