"""Both clients keep the public names and parameters of each release, and the Python client keeps its types. Needs git history.

Run it when you change `rpc-schema/`.
"""

import os
import re
import subprocess
import sys
import unittest

import fixtures
import older
from daemon import REPO

# Released facts that a wider type now covers.
WIDENED = {
    "ptwop.dbapi.Connection.cursor(factory) accepts type[Cursor]": "ptwop.dbapi.Connection.cursor(factory) accepts Callable[[Any], Any]",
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


class ClientApi(fixtures.FolderCase):
    def compare(self, facts_of, example):
        current = facts_of(REPO)
        for commit in older.RELEASES_WITH_CLIENTS:
            with self.subTest(commit):
                released = facts_of(older.extract(commit, self.folder / commit, "rpc-schema"))
                self.assertIn(example, released)
                lost = {WIDENED.get(fact, fact) for fact in released} - current
                if lost:
                    self.fail("No longer true:\n" + "\n".join(sorted(lost)))

    def test_python(self):
        self.compare(python_facts, "ptwop.methods.Kv.put(ttl_ms) accepts int")

    def test_javascript(self):
        self.compare(javascript_facts, "kv.put(channel,key,value) is a function")


if __name__ == "__main__":
    unittest.main()
