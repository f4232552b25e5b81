"""Generates C++ from the schemas: the method table, a struct of each method's parameters, the
handler table and the embedded OpenRPC document.

The handler of `kv.put` is `Result<void> kv_put(Request& request, const KvPutParams& params)`, in
one of the given sources.
"""

import argparse
import json
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Any

from bundle import FOLDER, bundle

FUNCTION = re.compile(r"^Result<void> (\w+)\(Request& request,\s+const \w+Params&[^,)]*\) \{", re.MULTILINE)
COMPONENT = "#/components/schemas/"
TYPES = ("string", "integer", "boolean", "object", "array")
NAMED_TYPES = ("value", "tokens", "path", "moment", "span")  # ptwopctl has special parsing for these types.
# The C++ type of a parameter, and the expression that reads it. Other types stay JSON values.
READERS = {
    **dict.fromkeys(("string", "secret", "path"), ("std::string_view", "std::string_view({}->text)")),
    **dict.fromkeys(("integer", "moment"), ("int64_t", "{}->integer")),
    "span": ("uint64_t", "static_cast<uint64_t>({}->integer)"),
    "boolean": ("bool", "{}->boolean"),
}
KEYWORDS = ("else", "if", "public")  # Their fields end with an underscore.


def text(value: str) -> str:
    return json.dumps(value, ensure_ascii=False)


def schema_of(name: str) -> pathlib.Path:
    """Returns the schema file for a name such as `kv.put` or `kv_put`."""
    return FOLDER / f"{re.split('[._]', name)[0]}.json"


def function(method: dict[str, Any]) -> str:
    return method["name"].replace(".", "_")


def param_type(param: dict[str, Any], schemas: dict[str, Any]) -> str | None:
    """Returns the name of the parameter's `rpc::ParamType`, or None if its type is not supported."""
    schema = param["schema"]
    while "type" not in schema:
        name = schema.get("$ref", "").removeprefix(COMPONENT)
        if name in NAMED_TYPES:
            return name
        if not name and len(schema.get("allOf", ())) != 1:
            return None
        schema = schemas[name] if name else schema["allOf"][0]
    if schema["type"] not in TYPES:
        return None
    return "secret" if param.get("x-secret") else schema["type"]


def param_row(method: dict[str, Any], param: dict[str, Any], schemas: dict[str, Any]) -> str:
    kind = param_type(param, schemas)
    if not kind:
        sys.exit(
            f"{schema_of(method['name'])}: {method['name']}: {param['name']} does not have a supported parameter type "
            f"({', '.join(TYPES)}, or common.json's {', '.join(NAMED_TYPES)})"
        )
    fallback = json.dumps(param["schema"]["default"]) if "default" in param["schema"] else ""
    return (
        f"    {{{text(param['name'])}, ParamType::{kind}, {json.dumps(param['required'])}, {text(fallback)}, "
        f"{text(param['summary'])}, {json.dumps(param['name'] in method.get('x-open', ()))}}},\n"
    )


def method_table(document: dict[str, Any]) -> str:
    schemas = document["components"]["schemas"]
    params = rows = ""
    for method in document["methods"]:
        name = function(method)
        if method["params"]:
            params += f"constexpr Param {name}[] = {{\n"
            params += "".join(param_row(method, param, schemas) for param in method["params"]) + "};\n"
        http = method.get("x-http", {})
        verb, _, path = http.get("route", "").partition(" ")
        route = f"{{{text(verb)}, {text(path)}, {text(http.get('body', ''))}, {json.dumps('answer' in http)}}}" if http else "{}"
        local = method.get("x-local", False) or any(param_type(param, schemas) == "path" for param in method["params"])
        keys = text(method["x-keys"]) if "x-keys" in method else "std::nullopt"
        rows += (
            f"    {{{text(method['name'])}, ClientRole::{method['x-role']}, {text(method['summary'])}, "
            f"{name if method['params'] else '{}'}, {json.dumps(local)}, {route}, {json.dumps('x-open' in method)}, {keys}, "
            f"{json.dumps('x-first-sync' in method)}}},\n"
        )
    return (
        '#include "rpc/method.h"\n\nnamespace ptwop::rpc {\nnamespace {\n\n'
        f"{params}\nconstexpr Method kMethods[] = {{\n{rows}}};\n\n}}  // namespace\n\n"
        "std::span<const Method> methods() { return kMethods; }\n\n}  // namespace ptwop::rpc\n"
    )


def struct_name(method: dict[str, Any]) -> str:
    return function(method).title().replace("_", "") + "Params"


def signature(method: dict[str, Any]) -> str:
    return f"Result<void> {function(method)}(Request& request, const {struct_name(method)}& params)"


def fields(method: dict[str, Any], document: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yields each parameter's declaration, and the expression that reads it from `bound`."""
    for index, param in enumerate(method["params"]):
        name, given = param["name"] + "_" * (param["name"] in KEYWORDS), f"bound[{index}]"
        reader = READERS.get(param_type(param, document["components"]["schemas"]) or "")
        kind, read = reader or ("const json::Value&", "*{}")
        if param["required"]:
            yield f"{kind} {name}", read.format(given)
        elif not reader:
            yield f"const json::Value* {name}", given
        elif "default" in param["schema"]:
            yield f"{kind} {name}", f"{given} ? {read.format(given)} : {json.dumps(param['schema']['default'])}"
        else:
            yield f"std::optional<{kind}> {name}", f"{given} ? std::optional({read.format(given)}) : std::nullopt"


def method_params(document: dict[str, Any]) -> str:
    structs = ""
    for method in document["methods"]:
        members = "".join(f"  {declaration};\n" for declaration, _ in fields(method, document))
        structs += f"struct {struct_name(method)} {{\n{members}}};\n{signature(method)};\n\n"
    return (
        "// Each method's parameters and handler. The parameters are valid until the handler returns.\n"
        f'#pragma once\n#include "rpc/request.h"\n\nnamespace ptwop::rpc {{\n\n{structs}}}  // namespace ptwop::rpc\n'
    )


def handlers(document: dict[str, Any]) -> str:
    rows = ""
    for method in document["methods"]:
        errors = [error["$ref"].rpartition("/")[2] for error in method["errors"]]
        phases = ["ready"]
        if "starting" not in errors:
            phases.append("starting")
        if "shutting_down" not in errors:
            phases.append("stopping")
        params = ", ".join(read for _, read in fields(method, document))
        run = f"[](Request& request, [[maybe_unused]] const Bound& bound) {{ return {function(method)}(request, {{{params}}}); }}"
        rows += f"    {{{run}, {' | '.join(f'in_phase(Phase::{phase})' for phase in phases)}}},\n"
    most = max(len(method["params"]) for method in document["methods"])
    return (
        '#include "rpc/handler.h"\n#include "rpc/method_params.h"\n\nnamespace ptwop::rpc {\n\n'
        f"static_assert({most} <= kParamsMax);\n\n"
        f"static constexpr MethodHandler kHandlers[] = {{\n{rows}}};\n\n"
        "const MethodHandler& handler_of(const Method& method) {\n"
        "  return kHandlers[&method - methods().data()];\n}\n\n}  // namespace ptwop::rpc\n"
    )


def openrpc(document: dict[str, Any]) -> str:
    # A byte array, because compilers may limit a string literal to 65,536 characters.
    codes = [str(byte) for byte in json.dumps(document, separators=(",", ":")).encode("ascii")]
    lines = ",\n".join(",".join(codes[at : at + 40]) for at in range(0, len(codes), 40))
    return (
        '#include "rpc/schema.h"\n\n'
        f"static constexpr char kDocument[] = {{\n{lines}}};\n\n"
        "std::string_view ptwop::rpc::openrpc_document() {\n"
        "  return {kDocument, sizeof kDocument};\n}\n"
    )


def check_functions(document: dict[str, Any], sources: list[pathlib.Path]) -> None:
    written = {name: source for source in sources for name in FUNCTION.findall(source.read_text(encoding="utf-8"))}
    described = {function(method): method for method in document["methods"]}
    for name in set(described) - set(written):
        sys.exit(
            f"{described[name]['name']} has a schema and no function: `{signature(described[name])}` "
            f"belongs in a file of {sources[0].parent} that src/rpc/meson.build names"
        )
    for name in set(written) - set(described):
        sys.exit(f"{written[name]}: {name} is a method's function, and {schema_of(name)} does not describe it")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", required=True)
    parser.add_argument("--types", nargs="+", required=True, help="the channel types")
    parser.add_argument("--depfile", type=pathlib.Path, required=True)
    parser.add_argument("--folder", type=pathlib.Path, required=True, help="the output folder")
    parser.add_argument("--sources", type=pathlib.Path, nargs="+", required=True, help="the source files that define the handlers")
    options = parser.parse_args()
    document = bundle(options.version, options.types)
    check_functions(document, options.sources)
    for name, made in {
        "openrpc.cpp": openrpc(document),
        "method_table.cpp": method_table(document),
        "handlers.cpp": handlers(document),
        "method_params.h": method_params(document),
    }.items():
        path = options.folder / name
        if not path.exists() or path.read_text(encoding="utf-8") != made:  # Unchanged files are not recompiled.
            path.write_text(made, encoding="utf-8")
    # Depend on the folder too, so that adding or removing a file triggers a rebuild.
    inputs = " ".join(str(path).replace(" ", "\\ ") for path in (FOLDER, *sorted(FOLDER.glob("*.*"))))
    options.depfile.write_text(f"{options.folder / 'openrpc.cpp'}: {inputs}\n", encoding="utf-8")


if __name__ == "__main__":
    main()
