"""Makes what follows from the schemas in the typed clients: `rpc-schema/clients.py` writes it, `--check` says if it is old.

A method's required parameters come by position, the others by name.
"""
import json
import keyword
import pathlib
import re
import sys
from typing import Any

from bundle import FOLDER, bundle

HEAD = "Made by rpc-schema/clients.py from the schemas."
COMPONENT = "#/components/schemas/"
VALUES = ("value",)
LONG_INTEGERS = ("by",)  # Parameters that use all 64 bits.


def types_of_data() -> list[str]:
    line = re.search(r"^types = \[(.*)\]", (FOLDER.parent / "src/types/meson.build").read_text(encoding="utf-8"), re.MULTILINE)
    assert line, "src/types/meson.build names the types of data"
    return re.findall(r"'(\w+)'", line[1])


def camel(name: str) -> str:
    return "".join(part.capitalize() for part in re.split(r"[._]", name))


class Language:
    """How types are written; what has members gets a name and stands in `made`."""

    simple: dict[str, str]

    def __init__(self, schemas: dict[str, Any]) -> None:
        self.schemas = schemas
        self.made: dict[str, str] = {}

    def type_of(self, schema: dict[str, Any], name: str) -> str:
        if reference := schema.get("$ref", "").removeprefix(COMPONENT):
            return self.simple["value"] if reference in VALUES else self.type_of(self.schemas[reference], camel(reference))
        if "x-any" in schema:
            return self.simple["any"]
        for several in ("anyOf", "oneOf"):
            if several in schema:
                return self.union([self.type_of(part, f"{name}{number or ''}") for number, part in enumerate(schema[several])])
        if "allOf" in schema:
            return self.type_of(schema["allOf"][0], name)
        if "const" in schema:
            return self.simple["boolean"]
        kinds = schema.get("type")
        if kinds is None:
            return self.simple["value"]
        if isinstance(kinds, list):
            return self.union([self.type_of({**schema, "type": kind}, name) for kind in kinds])
        if kinds == "array":
            return self.array(self.type_of(schema.get("items", {}), name))
        if kinds == "object" and "properties" in schema:
            if name not in self.made:
                self.made[name] = ""  # it may stand within itself
                self.made[name] = self.record(name, schema)
            return name
        return self.simple[kinds]

    def fields(self, name: str, schema: dict[str, Any]) -> list[tuple[str, str, bool]]:
        return [(member, self.type_of(part, name + camel(member)), member in schema.get("required", ())) for member, part in schema["properties"].items()]

    def union(self, parts: list[str]) -> str:
        return " | ".join(dict.fromkeys(parts))

    def array(self, part: str) -> str:
        raise NotImplementedError

    def record(self, name: str, schema: dict[str, Any]) -> str:
        raise NotImplementedError


class Python(Language):
    simple = {"any": "Any", "value": "Value", "string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None", "object": "dict[str, Value]"}

    def array(self, part: str) -> str:
        return f"List[{part}]"  # a noun may have a method `list`

    def record(self, name: str, schema: dict[str, Any]) -> str:
        fields = [(member, kind if needed else f"NotRequired[{kind}]") for member, kind, needed in self.fields(name, schema)]
        if any(keyword.iskeyword(member) for member, _ in fields):
            return f'{name} = TypedDict("{name}", {{' + ", ".join(f'"{member}": "{kind}"' for member, kind in fields) + "})\n"
        lines = [f"    {member}: {kind}" for member, kind in fields]
        return f"class {name}(TypedDict):\n" + "\n".join(lines or ["    pass"]) + "\n"


class TypeScript(Language):
    simple = {"any": "any", "value": "Value", "string": "string", "integer": "number", "number": "number", "boolean": "boolean", "null": "null",
              "object": "{ [name: string]: Value }"}

    def array(self, part: str) -> str:
        return f"Array<{part}>"

    def record(self, name: str, schema: dict[str, Any]) -> str:
        lines = [f"  {member}{'' if needed else '?'}: {kind};" for member, kind, needed in self.fields(name, schema)]
        return f"export interface {name} {{\n" + "\n".join(lines) + "\n}\n"


def by_noun(document: dict[str, Any]) -> dict[str, list[dict[str, Any]]]:
    nouns: dict[str, list[dict[str, Any]]] = {}
    for method in document["methods"]:
        nouns.setdefault(method["name"].partition(".")[0], []).append(method)
    return nouns


def python_name(verb: str) -> str:
    return verb + "_" if verb in ("import", "del") else verb


def word(name: str) -> str:
    """A name that both languages take for a parameter."""
    return name + "_" if keyword.iskeyword(name) else name


def python_method(method: dict[str, Any], types: Python, waits: bool) -> str:
    name = method["name"]
    params = sorted(method["params"], key=lambda param: not param["required"])
    typed = [(param["name"], types.type_of(param["schema"], camel(name) + camel(param["name"])), param["required"]) for param in params]
    given = ", ".join(f"{word(its)}: {kind}" for its, kind, needed in typed if needed)
    options = ", ".join(f"{word(its)}: {kind} | None = None" for its, kind, needed in typed if not needed)
    result = types.type_of(method["result"]["schema"], camel(name) + "Result")
    signature = ", ".join(part for part in ("self", given, f"*, {options}" if options else "") if part)
    passed = ", ".join(f'"{its}": {word(its)}' for its, _, _ in typed)
    call = f'self._call("{name}", {{{passed}}})'
    return (f"    {'async ' if waits else ''}def {python_name(name.partition('.')[2])}({signature}) -> {result}:\n"
            f'        """{method["summary"]}."""\n'
            f"        return cast({json.dumps(result)}, {'await ' if waits else ''}{call})\n")


def python(document: dict[str, Any]) -> str:
    types, classes = Python(document["components"]["schemas"]), ""
    for waits in (False, True):
        prefix = "Async" if waits else ""
        for noun, methods in by_noun(document).items():
            classes += (f"\n\nclass {prefix}{camel(noun)}:\n    def __init__(self, call: {prefix}Call) -> None:\n        self._call = call\n\n"
                        + "\n".join(python_method(method, types, waits) for method in methods))
        classes += f"\n\nclass {prefix}Methods:\n    def __init__(self, call: {prefix}Call) -> None:\n" + "".join(
            f"        self.{noun} = {prefix}{camel(noun)}(call)\n" for noun in by_noun(document))
    reads = [method["name"] for method in document["methods"] if method["x-role"] == "read"]
    once = [method["name"] for method in document["methods"] if any(param["name"] == "request" for param in method["params"])]
    return (f'"""{HEAD}"""\nfrom __future__ import annotations\n\nfrom collections.abc import Awaitable, Callable\nfrom typing import Any, List, NotRequired, TypedDict, cast\n\n'
            "from ptwop.values import Value\n\nCall = Callable[[str, dict[str, Any]], Any]\nAsyncCall = Callable[[str, dict[str, Any]], Awaitable[Any]]\n\n"
            f"READS = frozenset({json.dumps(reads)})\nONCE = frozenset({json.dumps(once)})  # a `request` makes them happen once\n\n\n"
            + "\n\n".join(types.made.values()) + classes)


PYTHON_ERROR = '''from typing import Any


class Error(Exception):
    """A refused call. `kind` and `code` name the error; `retryable` says whether it may succeed later.

    `request` is the idempotency key of a write: a call that passes it again is applied only once.
    """

    def __init__(self, error: dict[str, Any]) -> None:
        super().__init__(error["message"])
        self.code: int = error["code"]
        self.data: dict[str, Any] = error.get("data", {})
        self.kind: str = self.data.get("kind", "")
        self.retryable: bool = self.data.get("retryable", False)
        self.request: str | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), ({"code": self.code, "message": str(self), "data": self.data},), self.__dict__
'''


def python_errors(errors: dict[str, Any]) -> str:
    out = f'"""{HEAD}"""\n{PYTHON_ERROR}'
    for kind, error in errors.items():
        out += f'\n\nclass {camel(kind)}(Error):\n    """{error["message"]}"""\n'
    return out + "\n\nBY_CODE: dict[int, type[Error]] = {" + ", ".join(f"{error['code']}: {camel(kind)}" for kind, error in errors.items()) + "}\n"


def typescript(document: dict[str, Any]) -> tuple[str, str]:
    types, nouns = TypeScript(document["components"]["schemas"]), ""
    for noun, methods in by_noun(document).items():
        nouns += f"  {noun}: {{\n"
        for method in methods:
            name = method["name"]
            typed = [(param["name"], types.type_of(param["schema"], camel(name) + camel(param["name"])), param["required"]) for param in method["params"]]
            given = [f"{word(its)}: {kind}" for its, kind, needed in typed if needed]
            options = "; ".join(f"{its}?: {kind}{' | bigint' if its in LONG_INTEGERS else ''}" for its, kind, needed in typed if not needed)
            result = types.type_of(method["result"]["schema"], camel(name) + "Result")
            nouns += (f"    /** {method['summary']}. */\n    {name.partition('.')[2]}({', '.join([*given, *([f'more?: {{ {options} }}'] if options else [])])}): "
                      f"Promise<{result}>;\n")
        nouns += "  };\n"
    declarations = (f'// {HEAD}\nimport type {{ Value }} from "./index.js";\n\n' + "\n".join(types.made.values())
                    + f"\nexport interface Methods {{\n{nouns}}}\n")
    table = {method["name"]: {"given": [param["name"] for param in method["params"] if param["required"]], "reads": method["x-role"] == "read",
                              "once": any(param["name"] == "request" for param in method["params"])} for method in document["methods"]}
    rows = "".join(f"  {json.dumps(name)}: {json.dumps(row)},\n" for name, row in table.items())
    return declarations, f"// {HEAD}\nexport const METHODS = {{\n{rows}}};\n"


def made() -> dict[pathlib.Path, str]:
    document = bundle("0", types_of_data())
    declarations, table = typescript(document)
    return {FOLDER / "python/ptwop/methods.py": python(document), FOLDER / "python/ptwop/errors.py": python_errors(document["components"]["errors"]),
            FOLDER / "typescript/methods.d.ts": declarations, FOLDER / "typescript/methods.js": table}


def main() -> None:
    for path, content in made().items():
        if "--check" not in sys.argv[1:]:
            path.write_text(content, encoding="utf-8")
        elif not path.exists() or path.read_text(encoding="utf-8") != content:
            sys.exit(f"{path} is not what the schemas say: run rpc-schema/clients.py")


if __name__ == "__main__":
    main()
