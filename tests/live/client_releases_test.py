"""Each release's client tests pass with the current daemon and clients, and its TypeScript types still fit. The suite lists the
deliberate differences. Needs git history, `npm` and PyPI.

Run it when you change `rpc-schema/`.
"""

import os
import re
import shutil
import subprocess
import sys
import unittest

import fixtures
import older
import released_programs_test
from bundle_test import TYPESCRIPT
from daemon import BUILD, REPO

TIME_LIMIT_S = 3000
SUITES = ("node", "typed", "dbapi")
LATER_SUITES = ("author", "sql_functions", "cache", "django", "mirror", "bundle")
# A commit's outcome now stays unknown only if sql.outcome fails too, for as long as `outcome_timeout`.
NO_OUTCOME = {
    r'(unittest.mock.patch.object\(db._client.sql, )"commit"([^:]*):': r'\1"commit"\2, \1"outcome"\2, unittest.mock.patch.object(db._timeouts, "outcome_s", 1):'
}
# The client's README now also has an example of Kysely's `db.transaction`.
FIRST_EXAMPLE = {'"db.transaction" in block': """'db.transaction("shop"' in block"""}
# As in SQLite, an interrupted query keeps its transaction. An interrupted write still ends it.
INTERRUPTED_WRITE = {r"KeyboardInterrupt, Book.objects.count": 'KeyboardInterrupt, Book.objects.update, text=""'}
# This pragma was refused, and is available now.
CASE_SENSITIVE_LIKE = {r'\("case_sensitive_like", "ignore': '("ignore'}
# The deliberate differences, as edits of the released tests: {pattern: replacement}.
EDITS = {
    ("9542e76", "dbapi_test.py"): {
        **NO_OUTCOME,
        # A message was reworded.
        "Nothing of it was written": "Nothing was written",
        # As in sqlite3, a connection is usable after ON CONFLICT ROLLBACK.
        r"with [^\n]*# nobody takes what follows for the whole": "if True:",
        # Cursors replaced the private method that fetched pages, and its limits.
        r'pages = db\._ask\n.*?where a = 0"\)': "",
        r'with self.assertRaisesRegex\(dbapi.DataError, "pages"\):': "if True:",
    },
    ("2e5300a", "node_test.py"): FIRST_EXAMPLE,
    ("77dcc7f", "node_test.py"): FIRST_EXAMPLE,
    ("9542e76", "node_test.py"): FIRST_EXAMPLE,
    ("77dcc7f", "dbapi_test.py"): NO_OUTCOME | CASE_SENSITIVE_LIKE,
    ("77dcc7f", "mirror_test.py"): {
        # `status` has more fields.
        '"queued": 0, "loaded": True': '"queued": 0, "loaded": True, "failed": 0, "synced": True',
        # A correction: only a key's last write is kept and sent.
        r'len\(self.a.sent\("owned.relay"\)\)\), \(\{None\}, 4\)': "), ({None},)",
        r'"a": 2\}, 2\]': '"a": 2}, 1]',
        r'length === 4(.*?)\["changed", \{"n": 1\}\], ': r"length === 3\1",
    },
    ("77dcc7f", "bundle_test.py"): {"20_000": "30_000"},  # The mirror has grown.
    ("2e5300a", "bundle_test.py"): {"25_000": "30_000"},
    ("71d24cb", "bundle_test.py"): {"25_000": "30_000"},
    ("51160e41", "bundle_test.py"): {"28_000": "30_000"},
    ("71d24cb", "dbapi_test.py"): CASE_SENSITIVE_LIKE,
    ("2e5300a", "dbapi_test.py"): CASE_SENSITIVE_LIKE,
    ("2e5300a", "../support/sites/library/test_foreign_keys.py"): INTERRUPTED_WRITE,
    ("71d24cb", "../support/sites/library/test_foreign_keys.py"): INTERRUPTED_WRITE,
    # This release refused input that 9542e76 accepted, and that is accepted again.
    ("77dcc7f", "typed_test.py"): {
        r'\(\{1: "a"\}.*?has the key None"\), ': "",
        r' \(\{"\\ud83d\\ude00": 1\}, "surrogate"\),': "",
    },
    ("77dcc7f", "node/values.mjs"): {
        re.escape(refused): ""
        for refused in (
            " () => {},",
            ' { [Symbol("a")]: 1 },',
            " 2 ** 53,",
            " [undefined], new Array(1),",
            '() => db.sql.query("sql", "select ?", { args: [NaN] }),',
            '() => db.sql.query("sql", "select 1", { limit: Infinity }),',
        )
    },
}
EVERY_PROGRAM = """
import { Client, type KvEntry, Link, type Value } from "./index.js";

declare const value: Value;
const db = new Client();
const fetched = (await db.kv.get("c", "k")).value;
if (Array.isArray(fetched)) fetched.push(value);
const entries: KvEntry[] = [{ key: "k", value }, ...(await db.kv.list("c")).entries];
class Subclass extends Client { override close() { return super.close(); } }
const clients: Client[] = [db, new Subclass("", { token: "" })];
const narrowed = (thing: unknown) => thing instanceof Client && thing.kv;
// @ts-expect-error A result must be narrowed before use.
fetched.field;
"""
PROGRAMS = {
    "9542e76": """
type Json = null | boolean | number | string | Uint8Array | Link | Json[] | { [name: string]: Json };
const rows: Json[][] = (await new Client("", { token: "" }).sql.query("c", "")).rows;
const values: Json[] = [fetched, (await db.doc.get("c", "d")).value];
for await (const change of db.changes("c")) if (!change.anew) values.push(change.value ?? null);
const one = (await clients[0].kv.get("c", "k")).value;
if (one && typeof one === "object" && !(Array.isArray(one) || one instanceof Uint8Array || one instanceof Link)) one.field;
""",
    "77dcc7f": """
declare const bigint: boolean;
class Exact extends Client { constructor() { super("", { bigint: true }); } }
clients.push(new Client("", { bigint: true }), new Exact());
const a = (await new Client("", { bigint }).kv.get("c", "k")).value;
const b = (await clients[0].kv.get("c", "k")).value;
const c = (await db.sql.exec("c", [])).results[0].rows![0][0];
if (typeof a === "bigint" && typeof b === "bigint" && typeof c === "bigint") [a.toString(), b.toString(), c.toString()];
if (fetched instanceof ArrayBuffer) fetched.byteLength;
(await db.mirror("c")).subscribe((event) => {
  switch (event.type) {
    case "change": case "status": case "conflict": case "rejected": case "invalid": return;
    default: event satisfies never;
  }
});
""",
}
# Assignability alone would miss a removed optional member and a method's narrowed parameter.
COMPARISON = """
import type * as Old from "./old/index.js";
import type * as New from "./new/index.js";

type Keys<T> = T extends object ? (string extends keyof T ? never : keyof T) : never;
type Call<F> = F extends (...given: infer A) => infer R ? [(...given: A) => R, (option: Keys<A[number]>) => void] : F;
type Strict<T> = T extends bigint ? bigint : { [K in keyof T]-?: Call<T[K]> };
type Fits<Released, Current extends Released> = Current;
"""


def comparison(package):
    """Returns TypeScript that compiles only if the current types can replace those in `package`."""
    text = (package / "index.d.ts").read_text() + (package / "methods.d.ts").read_text()
    yield COMPARISON
    for kind, name in re.findall(r"^export (\w+) (\w+)", text, re.MULTILINE):
        if kind in ("interface", "class", "type"):
            yield f"{{ type _ = [Fits<Old.{name}, New.{name}>, Fits<Strict<Old.{name}>, Strict<New.{name}>>] }}"
        if kind in ("class", "const", "function"):
            yield f"{{ type _ = Fits<Call<typeof Old.{name}>, Call<typeof New.{name}>> }}"
    for noun in re.findall(r"^  (\w+): \{$", text, re.MULTILINE):
        yield f'{{ type _ = Fits<Strict<Old.Client["{noun}"]>, Strict<New.Client["{noun}"]>> }}'


class Releases(fixtures.FolderCase):
    def command(self, *words):
        environment = os.environ | {"PTWOP_BUILD": str(BUILD.resolve())}
        done = subprocess.run(words, cwd=self.folder, env=environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, (done.stdout + done.stderr)[-8000:])
        return done.stdout

    def run_suite(self, commit, suite):
        tests = older.extract(commit, self.folder, "tests") / "tests"
        for name in ("rpc-schema", "scripts", "src"):
            (self.folder / name).symlink_to(REPO / name)
        for name in (name for release, name in EDITS if release == commit):
            path = tests / "live" / name
            for pattern, replacement in EDITS[commit, name].items():
                text, count = re.subn(pattern, replacement, path.read_text(), flags=re.DOTALL)
                self.assertEqual(count, 1, pattern)
                path.write_text(text)
        output = self.command(
            sys.executable,
            "-B",
            tests / "support/run_suite.py",
            tests / f"live/{suite}_test.py",
        )
        if skipped := re.search(r"^  skipped: (.*)", output, re.MULTILINE):
            self.skipTest(skipped[1])
        self.assertRegex(output, r"\[suite\] [1-9]\d* passed, 0 failed")

    def check_types(self, commit):
        if not shutil.which("npm"):
            self.skipTest("needs npm")
        old = older.extract(commit, self.folder, "rpc-schema") / "rpc-schema/typescript"
        old = old.rename(self.folder / "old")
        new = shutil.copytree(REPO / "rpc-schema/typescript", self.folder / "new")
        self.command("npm", "install", "--no-audit", "--ignore-scripts", "--prefix=.", TYPESCRIPT)
        tsc = "node_modules/.bin/tsc --noEmit --strict --target es2022 --module nodenext".split()
        for package in (old, new):
            (package / "program.ts").write_text(EVERY_PROGRAM + PROGRAMS.get(commit, ""))
        self.command(*tsc, "old/program.ts", "new/program.ts")
        # The programs of a release use only what it had.
        programs = (released_programs_test.PROGRAMS / commit).glob("*.mts")
        self.assertEqual(released_programs_test.compile_programs(self.folder / "programs", programs, old), [])

        text = (old / "index.d.ts").read_text()
        # A deliberate difference: Value has grown since 9542e76.
        text = text.replace("type Value =", "type Value = bigint | ArrayBuffer |")
        # A client or an author that a program passes as an argument is a current one.
        text = text.replace("| Client>", '| import("../new/index.js").Client>')
        text = text.replace("author?: Author", 'author?: import("../new/index.js").Author')
        (old / "index.d.ts").write_text(text)
        (self.folder / "compare.mts").write_text("\n".join(comparison(old)))
        self.command(*tsc, "compare.mts")


def add_test(name, method, *arguments):
    setattr(Releases, f"test_{name}", lambda self: method(self, *arguments))


for commit in older.RELEASES_WITH_CLIENTS:
    add_test(f"{commit}_types", Releases.check_types, commit)
    for suite in SUITES if commit == older.RELEASED_WITH_SQL else SUITES + LATER_SUITES:
        add_test(f"{commit}_{suite}", Releases.run_suite, commit, suite)


if __name__ == "__main__":
    unittest.main()
