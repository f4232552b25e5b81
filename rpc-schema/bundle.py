"""Reads the files of this folder, says what is wrong with them, and bundles them into one OpenRPC document.

`kv.json` has the methods `kv.…`: a list of OpenRPC method objects with these differences:
- `x-role` says who may call it: read, write or admin. A parameter with `x-secret` may be one that others should not see.
- `x-http` is its route there: `body` names the parameter that the body is (`*`: a JSON object of parameters), and with `answer` only
  that member of the result is answered. `x-local`: only over the unix socket, as whatever has a path.
- `x-open` lets a visitor of an open channel call it without a token, and lists the parameters that a visitor may give.
- `x-keys` lets a caller that is limited to key prefixes call it. It names the parameter that holds the keys, or is empty if the
  method touches none. Without `x-open` or `x-keys`, such callers are refused.
- `x-first-sync` makes it wait for a channel's first sync wherever missing data could change its outcome (src/rpc/first_sync.h).
  It needs the parameter `stale` and the error `not_reached`.
- Schemas have no `title`. Each gets one from its position, which code generators use as the name of its type (see `titled`).
- `x-any` in a schema: clients' types promise nothing of it.
- `x-max-bytes` in a schema limits the size of a string as UTF-8, and of any other value as DAG-CBOR. An operation in a batch counts
  as the list of its name and its arguments. The suite `live limits` tests every stated limit.
- `errors` lists kinds of errors.json. Without `starting` it answers while the daemon starts, without `shutting_down`
  while it stops.
- What several nouns share is in common.json, and referred to by file. An example has `params` by name and the bare `result`.
- Examples are run one after the other, in the order of `x-example-order`; equal ones by name. One may say what differs from
  run to run (`x-volatile`: JSON pointers into the result), that a parameter comes from an earlier result (`x-uses`:
  `method#/pointer`), and that it is only shown (`x-not-run`).
"""
import itertools
import json
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Any

FOLDER = pathlib.Path(__file__).resolve().parent
SHARED = ("common.json", "errors.json")
ROLES = ("read", "write", "admin")
METHOD = {"name", "summary", "description", "x-role", "x-example-order", "params", "result", "errors", "examples"}
PARAM = {"name", "summary", "required", "schema"}
EXAMPLE = {"name", "params", "result"}


def read(path: pathlib.Path) -> Any:
    try:
        return json.loads(path.read_text(encoding="utf-8"))
    except ValueError as error:
        sys.exit(f"{path}: {error}")


def wrong_members(where: str, node: dict[str, Any], needed: set[str], *others: str) -> Iterator[str]:
    for name in sorted(needed - set(node)):
        yield f"{where} has no `{name}`"
    for name in sorted(set(node) - needed - set(others)):
        yield f"{where} has an unknown member `{name}`"


def references(node: Any) -> Iterator[str]:
    if isinstance(node, dict):
        yield from (part for name, part in node.items() if name == "$ref")
        node = list(node.values())
    if isinstance(node, list):
        for part in node:
            yield from references(part)


def faults(method: dict[str, Any], errors: dict[str, Any]) -> Iterator[str]:
    """To be read up to the first one, which those after it may follow from."""
    yield from wrong_members("it", method, METHOD, "x-http", "x-local", "x-open", "x-keys", "x-first-sync")
    params = {param.get("name") for param in method["params"]}
    for member, names in (("x-open", method.get("x-open", [])), ("x-keys", method.get("x-keys", "").split())):
        yield from (f"`{member}` names {name}, which is not a parameter" for name in names if name not in params)
    if "x-first-sync" in method and ("stale" not in params or "not_reached" not in method["errors"]):
        yield "`x-first-sync` needs the parameter `stale` and the error `not_reached`"
    if "channel" in params and method["params"][0]["name"] != "channel":
        yield "`channel` must be the first parameter"
    if http := method.get("x-http"):
        yield from wrong_members("`x-http`", http, {"route"}, "body", "answer")
        named = re.findall(r"\{(\w+)\}", http["route"]) + [http[name] for name in ("body",) if http.get(name, "*") != "*"]
        yield from (f"`x-http` names {name}, which is not a parameter" for name in named if name not in params)
    for param in method["params"]:
        yield from wrong_members("a parameter", param, PARAM, "x-secret")
    for example in method["examples"]:
        yield from wrong_members("an example", example, EXAMPLE, "x-volatile", "x-uses", "x-not-run")
    if method["x-role"] not in ROLES:
        yield f"`x-role` must be one of {', '.join(ROLES)}"
    for kind in method["errors"]:
        if kind not in errors:
            yield f"errors.json has no {kind}"


def with_local_refs(node: Any) -> Any:
    """`common.json#/$defs/key` → `#/components/schemas/key`, everywhere below `node`."""
    if isinstance(node, dict):
        return {name: part.replace("common.json#/$defs/", "#/components/schemas/")
                if name == "$ref" else with_local_refs(part) for name, part in node.items()}
    if isinstance(node, list):
        return [with_local_refs(part) for part in node]
    return node


def for_later(node: Any) -> Any:
    """What clients hold answers against: a later version may say more."""
    if isinstance(node, dict):
        return {name: for_later(part) for name, part in node.items() if (name, part) != ("additionalProperties", False)}
    if isinstance(node, list):
        return [for_later(part) for part in node]
    return node


def camel(name: str) -> str:
    return "".join(part.capitalize() for part in re.split(r"[._]", name))


def titled(schema: Any, title: str) -> Any:
    """Returns the schema with this title, and its parts with titles such as `KvListResultEntriesItem`."""
    if not isinstance(schema, dict) or "$ref" in schema:
        return schema
    out = {"title": title, **schema}
    for keyword, suffix in (("items", "Item"), ("additionalProperties", "Value")):
        if keyword in schema:
            out[keyword] = titled(schema[keyword], title + suffix)
    for keyword in ("anyOf", "oneOf", "allOf"):
        if keyword in schema:
            out[keyword] = [titled(part, f"{title}{number}") for number, part in enumerate(schema[keyword], 1)]
    if "properties" in schema:
        out["properties"] = {name: titled(part, title + camel(name)) for name, part in schema["properties"].items()}
    return out


def example_pairing(example: dict[str, Any]) -> dict[str, Any]:
    pairing = {name: part for name, part in example.items() if name not in ("params", "result")}
    pairing["params"] = [{"name": name, "value": value} for name, value in example["params"].items()]
    pairing["result"] = {"name": "result", "value": example["result"]}
    return pairing


def method_object(method: dict[str, Any]) -> dict[str, Any]:
    out = {name: part for name, part in with_local_refs(method).items() if name != "x-example-order"}
    title = camel(method["name"])
    out["params"] = [param | {"schema": titled(param["schema"], title + camel(param["name"]))} for param in out["params"]]
    out["result"] = for_later(out["result"] | {"schema": titled(out["result"]["schema"], title + "Result")})
    out["paramStructure"] = "either"
    out["errors"] = [{"$ref": "#/components/errors/" + kind} for kind in method["errors"]]
    out["examples"] = [example_pairing(example) for example in method["examples"]]
    return out


def bundle(version: str, types: list[str], folder: pathlib.Path = FOLDER) -> dict[str, Any]:
    """`types` are the names of the types of data."""
    common, errors = read(folder / "common.json"), read(folder / "errors.json")["errors"]
    common["$defs"]["type"]["enum"] = types
    methods = []
    for path in sorted(folder.glob("*.json")):
        described = read(path)
        if path.name not in SHARED and not isinstance(described, list):
            sys.exit(f"{path}: expected a list of methods")
        for reference in references(described):
            if reference.removeprefix("common.json#/$defs/") not in common["$defs"]:
                sys.exit(f"{path}: there is no {reference}")
        if path.name in SHARED:
            continue
        for number, method in enumerate(described, 1):
            where = f"{path}: {method.get('name', f'method {number}')}"
            for fault in faults(method, errors):
                sys.exit(f"{where}: {fault}")
            if not method["name"].startswith(path.stem + "."):
                sys.exit(f"{where}: its name does not begin with `{path.stem}.`")
        methods += described
    methods.sort(key=lambda method: method["name"])
    for one, other in itertools.pairwise(methods):
        if one["name"] == other["name"]:
            sys.exit(f"{folder}: {one['name']} is described twice")
    asked: set[str] = set()
    found = {part for method in methods for part in references(method["params"])}
    while found - asked:
        asked |= found
        found = {part for name in found for part in references(common["$defs"][name.rpartition("/")[2]])}
    schemas = {name: titled(schema if f"common.json#/$defs/{name}" in asked else for_later(schema), camel(name))
               for name, schema in common["$defs"].items()}
    return {
        "openrpc": "1.2.6",
        "info": {"title": "PtwopDB", "version": version, "description": common["description"],
                 "license": {"name": "Apache-2.0"}},
        "x-example-order": [method["name"] for method in sorted(methods, key=lambda method: method["x-example-order"])],
        "methods": [method_object(method) for method in methods],
        "components": {"schemas": with_local_refs(schemas), "errors": errors},
    }
