#!/usr/bin/python3
"""The modules of the Python client have no import cycle, not even inside functions or under TYPE_CHECKING."""

import ast
import graphlib
import pathlib
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2] / "rpc-schema/python"


def imports(path, source):
    """Yields the dotted name of everything that the file imports."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            package = path.split("/")[: -node.level]  # Empty for an absolute import.
            yield from (".".join(filter(None, [*package, node.module, alias.name])) for alias in node.names)


def cycle(sources):
    """Returns the modules of one cycle in {path: source}, or an empty set."""
    paths = {path.removesuffix(".py").removesuffix("/__init__").replace("/", "."): path for path in sources}
    graph = {
        module: {name if name in paths else name.rpartition(".")[0] for name in imports(path, sources[path])}
        for module, path in paths.items()
    }
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        return set(error.args[1])
    return set()


class Imports(unittest.TestCase):
    def test_the_client_has_no_cycle(self):
        sources = {path.relative_to(ROOT).as_posix(): path.read_text() for path in (ROOT / "ptwop").rglob("*.py")}
        self.assertIn("ptwop/client.py", sources)
        self.assertEqual(cycle(sources), set())

    def test_the_check_finds_every_form_of_import(self):
        for source in ("import p.a", "from p import a", "from .a import A", "def f(): from . import a", "if TYPE_CHECKING: import p.a"):
            self.assertEqual(cycle({"p/a.py": "from p.b import B", "p/b.py": source}), {"p.a", "p.b"}, source)


if __name__ == "__main__":
    unittest.main()
