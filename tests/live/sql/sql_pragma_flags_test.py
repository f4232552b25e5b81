"""The PRAGMAs that set a flag of a connection last as in SQLite, and reach no other connection.

Run it when you change `sql/sqlite/flags`, `sql/sqlite/stored_like`, `ctl/sql/shell`.
"""

import sqlite3
import sys
import unittest

import fixtures
from daemon import REPO

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402

KINDS = {"voted": {"type": "sql"}, "shared": {"type": "tables"}, "own": {"type": "tables", "schema": "own"}}
SCHEMA = "create table run(name text primary key, note); insert into run(name) values ('Tea'), ('tea');"
STATE = (
    "select count(*), (select * from pragma_recursive_triggers), (select * from pragma_legacy_alter_table) from run where name like 't%'"
)
FLAGS = ("case_sensitive_like", "recursive_triggers", "legacy_alter_table")
# Each flag is set outside a transaction, in one that is rolled back, and in one that commits.
STEPS = [
    step
    for flag in FLAGS
    for step in (
        f"pragma {flag}(true)",
        "update run set note = name like 't%'",
        "select sum(note) from run",
        *("begin", f"pragma {flag} = off", "rollback"),
        *("begin", f"pragma main.'{flag}' = 1", "commit"),
    )
]


class Flags(fixtures.FolderCase):
    def setUp(self) -> None:
        super().setUp()
        self.one = self.daemon("one", None)
        for name, kind in KINDS.items():
            self.one.call("channel.create", name=name, **kind)
            self.one.ctl("sql", name, SCHEMA)
        self.plain = sqlite3.connect(":memory:", isolation_level=None)
        self.addCleanup(self.plain.close)
        self.plain.executescript(SCHEMA)

    def connect(self, channel: str, partition: str | None = None) -> dbapi.Connection:
        db = dbapi.connect(channel, socket=str(self.one.socket_path), isolation_level=None, partition=partition)
        self.addCleanup(db.close)
        return db

    def test_python(self) -> None:
        pairs = {name: (self.connect(name), self.connect(name)) for name in KINDS}
        for step in [*STEPS, "pragma case_sensitive_like"]:
            expected = [self.plain.execute(sql).fetchall() for sql in (step, STATE)]
            for name, (db, other) in pairs.items():
                self.assertEqual([db.execute(sql).fetchall() for sql in (step, STATE)], expected, (name, step))
                self.assertEqual(other.execute(STATE).fetchall(), [(2, 0, 0)], (name, step))

    def test_the_shell(self) -> None:
        # A script does not send a transaction that has no query before its ROLLBACK.
        script = [sql for step in STEPS for sql in ([step] if step == "begin" or step.endswith("off") else [step, STATE])]
        expected = "".join("|".join(map(str, row)) + "\n" for sql in script for row in self.plain.execute(sql))
        for name in KINDS:
            done = self.one.ctl("--raw", "sql", name, ";\n".join(script))
            self.assertEqual((done.stdout, done.stderr), (expected, ""), name)

    def test_a_call_without_a_session_is_a_new_connection(self) -> None:
        for name in KINDS:
            statements = [{"sql": sql} for sql in (*(f"pragma {flag}=on" for flag in FLAGS), STATE)]
            self.assertEqual(self.one.call("sql.exec", channel=name, statements=statements)["results"][-1]["rows"], [[1, 1, 1]])
            self.assertEqual(self.one.call("sql.exec", channel=name, statements=[{"sql": STATE}])["results"][0]["rows"], [[2, 0, 0]])

    def test_case_sensitive_like_is_refused_where_it_cannot_hold(self) -> None:
        for name in KINDS:
            db = self.connect(name)
            db.execute("create table tag(name text primary key check (name not like 'x%'))")
            self.assertRaisesRegex(dbapi.OperationalError, '"tag" uses LIKE', db.execute, "pragma case_sensitive_like=on")
            self.assertRegex(self.one.ctl("sql", name, "pragma case_sensitive_like=on").stderr, '"tag" uses LIKE')
            self.assertRaises(dbapi.IntegrityError, db.execute, "insert into tag values ('X')")
        self.assertRaisesRegex(
            dbapi.OperationalError, "single partition", self.connect("voted", "*").execute, "pragma case_sensitive_like=1"
        )

    def test_a_client_can_override_like_and_glob(self) -> None:
        for arity in (-1, 2):
            db = self.connect("voted")
            for name in ("like", "glob"):
                db.create_function(name, arity, lambda *_: 7)
            self.assertEqual(db.execute("select 'a' like 'b', 'a' glob 'b' || '*'").fetchall(), [(7, 7)])


if __name__ == "__main__":
    unittest.main()
