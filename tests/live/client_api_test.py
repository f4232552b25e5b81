"""Both clients keep the public names and parameters of each release, and the Python client keeps its types. Needs git history.

Run it when you change `rpc-schema/`.
"""

import json
import os
import re
import subprocess
import sys
import unittest

import fixtures
import older
from daemon import REPO
from python_names import importable_names

# Released facts that a wider type now covers.
WIDENED = {
    "ptwop.dbapi.Connection.cursor(factory) accepts type[Cursor]": "ptwop.dbapi.Connection.cursor(factory) accepts Callable[[Any], Any]",
}
# Helpers of 9542e76, whose `__all__` left them out.
PRIVATE = {
    f"ptwop.dbapi.{name}"
    for name in "Answer CONSTRAINTS KINDS NOTHING SETTINGS TOGETHER_CHARACTERS TOGETHER_MAX as_text named together".split()
}
JAVASCRIPT_API = """
import * as ptwop from "./index.js";
import { METHODS } from "./methods.js";

for (const [name, value] of Object.entries(ptwop)) {
  console.log(`${name} is a ${typeof value}`);
  for (const [owner, part] of [[name, value], [`${name}.prototype`, value.prototype ?? {}]])
    for (const member of Object.getOwnPropertyNames(part))
      if (!["prototype", "constructor"].includes(member)) console.log(`${owner}.${member} exists`);
}
const db = new ptwop.Client("unused");
for (const [method, { given }] of Object.entries(METHODS)) {
  const [noun, verb] = method.split(".");
  console.log(`${method}(${given}) is a ${typeof db[noun][verb]}`);
}
"""


def lines_of(*command, **options):
    return set(subprocess.check_output(command, text=True, **options).splitlines())


def python_facts(root):
    environment = os.environ | {"PYTHONPATH": str(root / "rpc-schema/python")}
    return lines_of(sys.executable, "-B", REPO / "tests/support/python_api.py", env=environment)


def javascript_facts(root):
    package = root / "rpc-schema/typescript"
    declarations = "".join(path.read_text() for path in package.glob("*.d.ts"))
    names = re.findall(r"^export \w+ (\w+)", declarations, re.MULTILINE)
    facts = lines_of("node", "--input-type=module", "-e", JAVASCRIPT_API, cwd=package)
    return facts | {f"{name} is declared" for name in names}


def entry_point_facts(root):
    """Reads the source, because the adapters import their libraries."""
    package = root / "rpc-schema/typescript"
    facts = set()
    for entry, files in json.loads((package / "package.json").read_text())["exports"].items():
        for condition, file in files.items():
            text = (package / file).read_text()
            names = re.findall(r"^export (?:async )?\w+\*? (\w+)", text, re.MULTILINE)
            for listed in re.findall(r"^export (?:type )?\{(.*?)\}", text, re.MULTILINE | re.DOTALL):
                names += re.findall(r"(\w+)\s*(?:,|$)", listed)
            facts |= {f"{entry} exports {name} ({condition})" for name in names}
    return facts


class ClientApi(fixtures.FolderCase):
    def compare(self, facts_of, example, current=None):
        current = current or facts_of(REPO)
        for commit in older.RELEASES_WITH_CLIENTS:
            with self.subTest(commit):
                released = facts_of(older.extract(commit, self.folder / commit, "rpc-schema"))
                self.assertIn(example, released)
                lost = {WIDENED.get(fact, fact) for fact in released} - current
                if lost:
                    self.fail("No longer true:\n" + "\n".join(sorted(lost)))

    def test_python(self):
        self.compare(python_facts, "ptwop.methods.Kv.put(ttl_ms) accepts int")

    def test_python_modules_and_names(self):
        current = importable_names(REPO, with_imports=True)
        self.compare(lambda root: importable_names(root, with_imports=False) - PRIVATE, "ptwop.sqlalchemy", current)

    def test_javascript_entry_points(self):
        self.compare(entry_point_facts, ". exports Client (default)")

    def test_javascript(self):
        self.compare(javascript_facts, "kv.put(channel,key,value) is a function")


if __name__ == "__main__":
    unittest.main()
