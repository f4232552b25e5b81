"""Generates the Go client's methods, types and error kinds for clients.py, in the format of gofmt.

A type is named after its method or its entry in common.json, followed by the path to it.
"""

import re
import textwrap
from typing import Any

Schema = dict[str, Any]

INITIALISMS = {"api", "cid", "did", "http", "id", "kv", "rpc", "sql", "ttl", "url"}
SCALARS = {"string": "string", "integer": "int64", "number": "float64", "boolean": "bool"}


def exported(name: str) -> str:
    return "".join(part.upper() if part in INITIALISMS else part.capitalize() for part in re.split(r"[^a-zA-Z0-9]", name))


def comment(text: str, indent: str = "") -> str:
    lines = textwrap.wrap(text.removesuffix(".") + ".", 96, break_long_words=False, break_on_hyphens=False)
    return "".join(f"{indent}// {line}\n" for line in lines)


def aligned(rows: list[tuple[str, ...]]) -> str:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "".join("\t" + " ".join(map(str.ljust, row, widths)).rstrip() + "\n" for row in rows)


def merged(variants: list[Schema]) -> Schema:
    """Returns one object schema with the members of all variants, because Go has no unions."""
    members = {name: member for variant in variants for name, member in variant["properties"].items()}
    required = [name for name in members if all(name in variant.get("required", ()) for variant in variants)]
    return {"type": "object", "properties": members, "required": required}


class Types:
    """Translates JSON schemas to Go types, and collects the declarations of the structs in `made`."""

    def __init__(self, schemas: dict[str, Schema]) -> None:
        self.schemas = schemas
        self.made: dict[str, str] = {}

    def resolved(self, schema: Schema, name: str) -> tuple[Schema, str]:
        """Follows references. Returns the schema, and the name for its type."""
        if "$ref" in schema:
            shared = schema["$ref"].rpartition("/")[2]
            return self.resolved(self.schemas[shared], exported(shared))
        if "allOf" in schema:
            inner, name = self.resolved(schema["allOf"][0], name)
            return inner | {key: part for key, part in schema.items() if key != "allOf"}, name
        return schema, name

    def of(self, schema: Schema, name: str, is_sent: bool) -> str:
        schema, name = self.resolved(schema, name)
        kind = schema.get("type")
        variants = [schema | {"type": one} for one in kind] if isinstance(kind, list) else schema.get("anyOf") or schema.get("oneOf")
        if "x-any" in schema:
            return "any"
        if variants and not isinstance(kind, str):
            return self.union(variants, name, is_sent)
        if kind == "array":
            return "[]" + self.of(schema.get("items", {}), name, is_sent)
        if kind == "object":
            return self.struct(schema, name, is_sent) if "properties" in schema else "map[string]any"
        if kind:
            return SCALARS[kind]
        return "bool" if "const" in schema else "string" if "enum" in schema else "any"

    def union(self, variants: list[Schema], name: str, is_sent: bool) -> str:
        others = [variant for variant in variants if variant.get("type") != "null"]
        if len(others) > 1 and not all("properties" in variant for variant in others):
            return "any"
        kind = self.of(merged(others) if len(others) > 1 else others[0], name, is_sent)
        return kind if others == variants or kind.startswith(("*", "[]", "map[")) or kind == "any" else "*" + kind

    def needs_pointer(self, member: str, schema: Schema, kind: str, is_sent: bool) -> bool:
        """Whether the zero value of an optional member means something else than its absence."""
        schema, name = self.resolved(schema, "")
        if kind == "int64":
            return schema.get("minimum", 0) <= 0 and schema.get("default") != 0 and name != "TimeMs"
        if kind == "bool":
            return is_sent and schema.get("default") is not False
        return kind in self.made or (kind == "string" and is_sent and member == "path")

    def struct(self, schema: Schema, name: str, is_sent: bool) -> str:
        if name in self.made:
            return name
        self.made[name] = ""  # A placeholder, because the type may be recursive.
        body = ""
        rows: list[tuple[str, ...]] = []
        for member, part in schema["properties"].items():
            kind = self.of(part, name.removesuffix("Params") + exported(member), is_sent)
            is_optional = member not in schema.get("required", ())
            pointer = "*" if is_optional and self.needs_pointer(member, part, kind, is_sent) else ""
            if "description" in part:  # gofmt aligns the fields between two comments.
                body, rows = body + aligned(rows) + comment(part["description"], "\t"), []
            rows.append((exported(member), pointer + kind, f'`json:"{member}{",omitzero" if is_optional else ""}"`'))
        body += aligned(rows)
        self.made[name] = f"type {name} struct {{\n{body}}}\n" if body else f"type {name} struct{{}}\n"
        return name


def params_schema(method: Schema) -> Schema:
    return {
        "properties": {param["name"]: param["schema"] | {"description": param["summary"]} for param in method["params"]},
        "required": [param["name"] for param in method["params"] if param["required"]],
    }


def function(method: Schema, types: Types) -> str:
    name = method["name"]
    noun, verb = map(exported, name.split("."))
    result = types.of(method["result"]["schema"], noun + verb + "Result", is_sent=False)
    return (
        comment(f"{verb} calls {name}: {method['summary']}")
        + f"func (m {noun}Methods) {verb}(ctx context.Context, params {noun}{verb}Params) ({result}, error) {{\n"
        + f'\treturn call[{result}](ctx, m.client, "{name}", params)\n}}\n'
    )


def name_list(variable: str, text: str, names: list[str]) -> str:
    return comment(text) + f"var {variable} = []string{{\n" + "".join(f'\t"{name}",\n' for name in names) + "}\n"


def go(document: Schema) -> str:
    methods, types = document["methods"], Types(document["components"]["schemas"])
    for method in methods:  # Parameters come first, so that a type that results share with them can be sent.
        types.struct(params_schema(method), exported(method["name"]) + "Params", is_sent=True)
    functions = [function(method, types) for method in methods]
    nouns = list(dict.fromkeys(exported(method["name"].partition(".")[0]) for method in methods))
    kinds = "".join(
        comment(error["message"], "\t") + f'\tErr{exported(kind)} Kind = "{kind}"\n'
        for kind, error in document["components"]["errors"].items()
    )
    reads = [method["name"] for method in methods if method["x-role"] == "read"]
    keyed = [method["name"] for method in methods if any(param["name"] == "request" for param in method["params"])]
    parts = [
        '// Code generated by rpc-schema/clients.py from the schemas. DO NOT EDIT.\n\npackage ptwop\n\nimport "context"\n',
        f"// The kinds of errors, for use with errors.Is.\nconst (\n{kinds})\n",
        name_list("readMethods", "These methods change nothing", reads),
        name_list("keyedMethods", "These methods take an idempotency key", keyed),
        "// Methods groups the daemon's methods by their noun.\ntype Methods struct {\n"
        + aligned([(noun, noun + "Methods") for noun in nouns])
        + "}\n",
        "func methodsOf(client *Client) (m Methods) {\n" + "".join(f"\tm.{noun}.client = client\n" for noun in nouns) + "\treturn m\n}\n",
        *(f"type {noun}Methods struct{{ client *Client }}\n" for noun in nouns),
        *functions,
        *types.made.values(),
    ]
    return "\n".join(parts)
