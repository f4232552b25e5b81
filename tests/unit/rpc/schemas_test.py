#!/usr/bin/python3
"""Holds every example in rpc-schema/ to its own method's schema, and the build to saying what is wrong with a schema."""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import jsonschema

REPO = pathlib.Path(__file__).resolve().parents[3]
SOURCES = sorted((REPO / "src/rpc/methods").glob("*.cpp"))
TYPES = re.findall(r"'(\w+)'", re.search(r"^types = \[(.*)\]", (REPO / "src/types/meson.build").read_text(), re.MULTILINE)[1])
sys.dont_write_bytecode = True
sys.path.insert(0, str(REPO / "rpc-schema"))
from bundle import bundle  # noqa: E402


class Schemas(unittest.TestCase):
    def setUp(self):
        self.document = bundle("0", TYPES)

    def check(self, value, schema):
        jsonschema.Draft7Validator({**schema, "components": self.document["components"]}).validate(value)

    def test_schemas_are_schemas(self):
        components = self.document["components"]["schemas"].values()
        params = [param["schema"] for method in self.document["methods"] for param in method["params"]]
        results = [method["result"]["schema"] for method in self.document["methods"]]
        for schema in [*components, *params, *results]:
            jsonschema.Draft7Validator.check_schema(schema)

    def test_generators_can_name_every_type(self):
        """OpenRPC's generator needs `items` in every array, and merges types that share a title."""
        pending = list(self.document["components"]["schemas"].values())
        for method in self.document["methods"]:
            pending += [part["schema"] for part in (*method["params"], method["result"])]
        titles = set()
        while pending:
            schema = pending.pop()
            if isinstance(schema, bool) or "$ref" in schema:
                continue
            self.assertRegex(schema.get("title", ""), r"^[A-Z][A-Za-z0-9]{1,59}$", schema)
            self.assertNotIn(schema["title"], titles)
            titles.add(schema["title"])
            if "array" in schema.get("type", ""):
                self.assertIn("items", schema, schema["title"])
            pending += [schema[name] for name in ("items", "additionalProperties") if name in schema]
            pending += [part for name in ("anyOf", "oneOf", "allOf") for part in schema.get(name, ())]
            pending += schema.get("properties", {}).values()
        self.assertLessEqual({"Change", "KvGetResult", "KvPutKeepTtl"}, titles)

    def test_examples_fit(self):
        for method in self.document["methods"]:
            params = {param["name"]: param for param in method["params"]}
            self.assertTrue(method["examples"], method["name"])
            for example in method["examples"]:
                with self.subTest(method["name"], example=example["name"]):
                    given = {param["name"]: param["value"] for param in example["params"]}
                    self.assertLessEqual(set(given), set(params))
                    self.assertLessEqual({name for name, param in params.items() if param["required"]}, set(given))
                    for name, value in given.items():
                        self.check(value, params[name]["schema"])
                    self.assertIsInstance(example["result"]["value"], dict)
                    self.check(example["result"]["value"], method["result"]["schema"])

    def test_a_wrong_result_does_not_fit(self):
        method = next(method for method in self.document["methods"] if method["name"] == "kv.get")
        good = method["examples"][0]["result"]["value"]
        self.check({**good, "extra": 1}, method["result"]["schema"])  # of a later version
        for wrong in ({}, {**good, "time_ms": "1"}, {**good, "writer": "me"}):
            with self.assertRaises(jsonschema.ValidationError):
                self.check(wrong, method["result"]["schema"])

    def test_roles(self):
        """Who only reads changes nothing, and files are for admins."""
        with_temporary_files = ("sql.query", "query.run", "query.next", "query.resume")
        for method in self.document["methods"]:
            with self.subTest(method["name"]):
                if {"$ref": "#/components/errors/disk_full"} in method["errors"] and method["name"] not in with_temporary_files:
                    self.assertNotEqual(method["x-role"], "read")
                if {"$ref": "#/components/schemas/path"} in [param["schema"] for param in method["params"]]:
                    self.assertEqual(method["x-role"], "admin")


class WhatTheBuildSays(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.schemas = self.folder / "schemas"
        shutil.copytree(REPO / "rpc-schema", self.schemas)

    def build(self, *sources):
        made = subprocess.run([sys.executable, "-B", self.schemas / "generate.py", "--version", "0", "--types", *TYPES,
                               "--depfile", self.folder / "d", "--folder", self.folder, "--sources", *SOURCES, *sources],
                              stderr=subprocess.PIPE, text=True, check=False)
        return made.stderr

    def test_a_wrong_schema(self):
        file = self.schemas / "kv.json"
        good = file.read_text()
        self.assertEqual(self.build(), "")
        for old, new, said in (
                ('"x-role": "write",', '"x-role": "write"', "line 7"),
                ('"x-role": "write",', "", "kv.batch: it has no `x-role`"),
                ('"x-role": "write"', '"x-role": "writer"', "read, write, admin"),
                ('"summary"', '"sumary"', "has no `summary`"),
                ('"required"', '"default": 1, "required"', "has an unknown member `default`"),
                ('"x-keys": "ops"', '"x-keys": "op"', "`x-keys` names op, which is not a parameter"),
                ('"x-open": [', '"x-open": ["all", ', "`x-open` names all, which is not a parameter"),
                ('"no_channel"', '"no_chanel"', "no_chanel"),
                ("$defs/ttl_ms", "$defs/ttl", "there is no common.json#/$defs/ttl"),
                ('"$ref": "common.json#/$defs/ttl_ms"', '"type": "number"', "ttl_ms does not have a supported parameter type"),
                ('"kv.put"', '"vk.put"', "vk.put: its name does not begin with `kv.`")):
            with self.subTest(new):
                self.assertIn(old, good)
                file.write_text(good.replace(old, new, 1))
                wrong = self.build()
                self.assertIn("kv.json: ", wrong)
                self.assertIn(said, wrong)
                self.assertEqual(wrong.count("\n"), 1)

    def test_a_missing_half(self):
        (self.folder / "new.cpp").write_text("Result<void> kv_add(Request& request, const KvAddParams& params) {\n}\n")
        self.assertIn("kv.json does not describe it", self.build(self.folder / "new.cpp"))
        methods = json.loads((self.schemas / "kv.json").read_text())
        (self.schemas / "kv.json").write_text(json.dumps([*methods, methods[0] | {"name": "kv.add"}]))
        self.assertEqual(self.build(self.folder / "new.cpp"), "")
        rows = re.findall(r'^    {"(\w+\.\w+)", ClientRole', (self.folder / "method_table.cpp").read_text(), re.MULTILINE)
        self.assertIn("kv.add", rows)
        self.assertEqual(rows, sorted(rows))  # a method is looked for by halves
        self.assertIn("Result<void> kv_add(Request& request, const KvAddParams& params)", self.build())
        (self.schemas / "kv.json").write_text(json.dumps([*methods, methods[0]]))
        self.assertIn("kv.batch is described twice", self.build())


if __name__ == "__main__":
    unittest.main()
