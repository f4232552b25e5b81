"""Scripts, dumps and Alembic migrations give the same result as with `sqlite3`.

Run it when you change `ctl/sql/shell`, `ctl/sql/dump`, `sql/sqlite/orphans`.
"""

import contextlib
import itertools
import math
import os
import random
import sqlite3
import struct
import subprocess
import sys
import unittest

import fixtures
from daemon import PATIENCE_S, PTWOPCTL, REPO, Daemon

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402
from ptwop.statements import split  # noqa: E402
from slow import slow

TABLES = """create table maker(id integer primary key, name); create table part(maker references maker on delete cascade);
            insert into maker values (1, 'a'); insert into part values (1);"""
REBUILD = """create table new(id integer primary key, name not null); insert into new select * from maker;
             drop table maker; alter table new rename to maker;"""
VIRTUAL = """
    create virtual table "two words" using fts5(body, rtree unindexed, columnsize=0);
    insert into "two words"(rowid, body, rtree) values (3, 'red tea', x'00'), (9, 'it''s green tea', 2.5);
    insert into "two words"("two words", rank) values ('rank', 'bm25(2.0)');
    create virtual table terms using fts5vocab("two words", row);
    create virtual table outside using fts5(body, content=note);
    create table note(body);
    create trigger indexed after insert on note begin insert into outside(rowid, body) values (new.rowid, new.body); end;
    insert into note values ('black tea'), ('coffee');
    create virtual table box using rtree(id, low, high, +label);
    with recursive n(i) as (select 1 union all select i + 1 from n where i < 300) insert into box select i - 9, i / -7.0, i * 1e30, 'b' || i from n;
    create virtual table grid using rtree_i32(id, a, b, c, d);
    insert into grid values (1, -5, 5, 0, 2147483647);
"""
VIRTUAL_QUERIES = """select rowid, body, hex(rtree), rank from "two words"('tea') order by 1; select * from terms; select rowid from outside('tea');
                     select id, quote(low), quote(high), label from box order by 1; select count(*) from box where low > -3; select * from grid;
                     select name from sqlite_schema where name not like 'sqlite%' order by 1;"""
ALEMBIC = ("alembic==1.20.1", "sqlalchemy==2.1.10")
WITH_ALEMBIC = """
import sys
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
sa.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")
with sa.create_engine(f"sqlite+ptwop:///shop?socket={sys.argv[1]}&partition={sys.argv[2]}&timeout=20").begin() as connection:
    with Operations(MigrationContext.configure(connection)).batch_alter_table("maker") as maker:
        maker.alter_column("name", type_=sa.Text, nullable=False)
"""


def contents(db):
    """Every row of every ordinary table, with its rowid and the types of its values."""
    db.text_factory = lambda text: ("text", text)
    found = {}
    for (_, name), without_rowid in db.execute(
        "select name, wr from pragma_table_list where type = 'table' and name not like '%schema'"
    ).fetchall():
        found[name] = [repr(row) for row in db.execute(f'select {"" if without_rowid else "_rowid_,"} * from "{name.decode()}"')]
    return found, sorted(db.execute("select type, name from sqlite_schema")), db.execute("pragma user_version").fetchall()


class Scripts(unittest.TestCase):
    """All tests share one daemon. Each has a partition of its own."""

    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder = fixtures.temporary_folder(stack)
        cls.daemon = stack.enter_context(Daemon(cls.folder / "d"))
        cls.daemon.call("channel.create", name="shop", type="sql")
        cls.environment = {"PATH": os.environ["PATH"], "HOME": str(cls.folder), "PTWOP_SOCKET": str(cls.daemon.socket_path)}

    def setUp(self):
        self.next_database()

    def next_database(self):
        self.partition = f"p{next(self.numbers)}"
        self.file = self.folder / f"{self.partition}.db"

    def command(self):
        return [PTWOPCTL, "--raw", "sql", "shop", "--partition", self.partition]

    def shell(self, script, code=0):
        """Returns stdout, or stderr where the script has to fail."""
        done = subprocess.run(self.command(), input=script.encode(), capture_output=True, timeout=PATIENCE_S, env=self.environment)
        self.assertEqual(done.returncode, code, done.stderr)
        return (done.stderr if code else done.stdout).decode()

    def plain(self, script):
        return subprocess.run(
            ["sqlite3", "-bail", "-init", os.devnull, self.file], input=script.encode(), capture_output=True, check=True
        ).stdout.decode()

    def assert_as_sqlite3(self, script):
        expected = self.plain("pragma foreign_keys=on;\n" + script)
        self.assertTrue(expected)
        self.assertEqual(self.shell(script), expected)

    def connect(self, **more):
        db = dbapi.connect("shop", socket=str(self.daemon.socket_path), partition=self.partition, timeout=PATIENCE_S, **more)
        self.addCleanup(db.close)
        return db

    def execute(self, *statements, **more):
        return self.daemon.call(
            "sql.exec", channel="shop", partition=self.partition, statements=[{"sql": sql} for sql in statements], **more
        )

    def exported(self):
        self.daemon.call("sql.export", channel="shop", partition=self.partition, file=str(self.file))
        with contextlib.closing(sqlite3.connect(self.file)) as db:
            return contents(db)

    # --- foreign keys ---

    def test_the_shell_turns_foreign_keys_off_and_on(self):
        self.assert_as_sqlite3(f"""{TABLES} pragma foreign_keys=off; pragma foreign_keys; {REBUILD} select * from part;
            delete from maker; insert into part values (7); select * from part;
            pragma foreign_keys('on'); pragma foreign_keys; insert into maker values (7, 'b'); delete from maker; select * from part;""")
        self.assertIn("FOREIGN KEY", self.shell("insert into part values (8)", code=1))
        self.assertIn("ON or OFF", self.shell("pragma foreign_keys=of", code=1))

    def test_a_rebuild_needs_one_transaction_while_keys_are_on(self):
        self.shell(TABLES)
        self.assertRegex(self.shell(REBUILD, code=1), 'line 2: .*"part".*one transaction')
        self.assertEqual(self.shell(f"drop table new; begin; {REBUILD} commit; select * from part, maker;"), "1|1|a\n")
        db = self.connect()
        with self.assertRaisesRegex(dbapi.IntegrityError, "foreign_keys=OFF"):
            db.executescript(REBUILD)
        self.assertEqual(db.execute("select * from part, maker").fetchall(), [(1, 1, "a")])

    def test_dbapi_turns_foreign_keys_off_for_one_connection(self):
        db, other = self.connect(), self.connect()
        db.executescript(f"{TABLES} PRAGMA foreign_keys = 'OFF'; {REBUILD}")
        self.assertEqual([one.execute("pragma foreign_keys").fetchone() for one in (db, other)], [(0,), (1,)])
        db.execute("delete from maker")
        self.execute("create table waits(a)")  # ends the idle transaction, which then runs again
        db.commit()
        self.assertEqual(db.execute("select * from part").fetchall(), [(1,)])
        with self.assertRaises(dbapi.IntegrityError):
            other.execute("insert into part values (2)")

    def test_exec_and_migrate_turn_foreign_keys_off(self):
        self.shell(TABLES)
        self.execute("pragma foreign_keys=off", "drop table maker")
        self.assertEqual(self.shell("select * from part"), "1\n")

        self.daemon.call("channel.create", name="versions", type="sql")

        def migrate(version, script):
            statements = [{"sql": sql} for sql in script.split(";") if sql.strip()]
            return self.daemon.call("sql.migrate", channel="versions", version=version, statements=statements).get("failed")

        self.daemon.call("sql.exec", channel="versions", statements=[{"sql": "create table first(a)"}])
        self.assertEqual([migrate(1, TABLES), migrate(2, REBUILD), migrate(3, "pragma foreign_keys=off; delete from maker")], [None] * 3)
        self.assertEqual(self.daemon.call("sql.query", channel="versions", sql="select * from part")["rows"], [[1]])
        (failed,) = migrate(4, "insert into part values (2)")
        self.assertEqual(failed["partition"], "main")
        self.assertIn("FOREIGN KEY", failed["reason"])

    @slow
    def test_alembic_changes_a_column_in_batch_mode(self):
        python = fixtures.python_with(*ALEMBIC)
        self.shell(TABLES)
        done = subprocess.run(
            [python, "-B", "-c", WITH_ALEMBIC, self.daemon.socket_path, self.partition],
            capture_output=True,
            text=True,
            timeout=120,
            env={"PYTHONPATH": str(REPO / "rpc-schema/python")},
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.shell("select * from part; select \"notnull\" from pragma_table_info('maker') where name = 'name'"), "1\n1\n")

    # --- the connection's state, and transactions ---

    def test_counters_follow_the_connection(self):
        ask = "select last_insert_rowid(), changes(), total_changes();"
        script = f"""create table bill(id integer primary key); create table line(bill); {ask}
            insert into bill values (6), (7); {ask} insert into line values (last_insert_rowid()); select * from line; {ask}
            begin; {ask} insert into bill values (20); commit; {ask} delete from bill where 0; {ask}
            create trigger twice after insert on bill begin insert into line values (1); end; insert into bill values (30); {ask}
            begin; insert into bill values (40); rollback; {ask}"""
        self.assert_as_sqlite3(script)
        self.next_database()
        seen = []
        for db in (sqlite3.connect(":memory:", isolation_level=None), self.connect(isolation_level=None)):
            seen.append([(db.execute(sql).fetchall(), db.total_changes) for sql in split(script)])
        self.assertEqual(seen[1], seen[0])

    def test_a_transaction_that_runs_again_uses_its_new_ids(self):
        db = self.connect()
        db.executescript("create table bill(id integer primary key, owner); create table line(bill)")
        db.execute("insert into bill(owner) values ('me')")
        db.execute("insert into line values (last_insert_rowid())")
        self.execute("insert into bill(owner) values ('other')")
        db.commit()
        self.assertEqual(db.execute("select owner from bill join line on bill = id").fetchall(), [("me",)])

    def test_an_outer_savepoint_is_a_transaction(self):
        script = """create table t(a); insert into t values (1), (2);
            savepoint try; delete from t; select count(*) from t; rollback to try; release try; select count(*) from t;
            savepoint "a b"; insert into t values (3); savepoint [A B]; insert into t values (4); release 'a b' /* the inner one */;
            rollback to "a b"; select max(a) from t; savepoint c; insert into t values (5); release savepoint "A b"; select max(a) from t;
            savepoint d; delete from t; rollback; select count(*) from t;
            begin; savepoint e; delete from t; release e; rollback; select count(*) from t;"""
        self.assert_as_sqlite3(script)
        self.assertIn("no RELEASE", self.shell("savepoint a; delete from t;", code=1))
        self.assertIn("no COMMIT", self.shell("begin; delete from t;\n.quit\n", code=1))
        self.assertIn("no such savepoint", self.shell("savepoint a; delete from t; release b; release a;", code=1))
        self.assertEqual(self.shell("select count(*) from t"), "3\n")
        self.next_database()
        seen = []
        for db in (sqlite3.connect(":memory:", isolation_level=None), self.connect(isolation_level=None)):
            seen.append([(db.execute(sql).fetchall(), db.in_transaction) for sql in split(script)])
        self.assertEqual(seen[1], seen[0])

    def test_failed_statements_leave_the_connection_as_in_sqlite3(self):
        seen = []
        for db in (sqlite3.connect(":memory:", isolation_level=None), self.connect(isolation_level=None)):
            db.executescript("create table t(a unique); insert into t values (1), (2)")
            for wrong in ("savepoint a-1", "insert into t values (1)"):
                self.assertRaises(sqlite3.Error, db.execute, wrong)
                seen.append((db.in_transaction, db.execute("select changes()").fetchone()))
        self.assertEqual(seen[2:], seen[:2])

    def test_queries_and_commands_see_the_open_transaction(self):
        self.assert_as_sqlite3(
            "begin; create table t(a); insert into t values (1) returning a;\n.tables\nselect a + 1 from t; rollback; select 3;"
        )
        self.assertIn("no such table", self.shell("begin; select * from t; rollback;", code=1))

    def converse(self):
        """A program that waits for the rows of a query before it sends the next statement."""
        shell = self.enterContext(
            subprocess.Popen(
                self.command(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=self.environment
            )
        )
        self.addCleanup(shell.kill)
        shell.stdin.write("begin; select n from t;\n")
        shell.stdin.flush()
        return shell, int(shell.stdout.readline())

    def test_a_transaction_commits_only_if_its_printed_rows_still_hold(self):
        self.shell("create table t(n); insert into t values (1); create table other(a)")
        for meanwhile, code, expected in (("insert into other values (1)", 0, "2\n"), ("update t set n = 10", 5, "10\n")):
            shell, n = self.converse()
            self.execute(meanwhile)
            _, said = shell.communicate(f"update t set n = {n + 1}; commit;", timeout=PATIENCE_S)
            self.assertEqual(shell.returncode, code, said)
            self.assertEqual(self.shell("select n from t"), expected)
        self.assertIn("Nothing was written", said)

    def test_rows_that_are_cut_off_are_an_error(self):
        many = "with recursive n(i) as (select 1 union all select i + 1 from n where i < 100001) select i from n"
        self.assertIn("missing", self.shell(f"begin; {many}; commit;", code=1))
        self.assertIn("committed", self.shell(f"create table t(a); insert into t {many} returning a;", code=1))

    def test_a_transaction_belongs_to_its_partition(self):
        self.execute("create table t(a)")
        tx = self.daemon.call("sql.begin", channel="shop", partition=self.partition)["tx"]
        refusal = self.daemon.refusal("sql.exec", channel="shop", partition="main", tx=tx, statements=[{"sql": "drop table t"}])
        self.assertIn("another channel or partition", str(refusal))
        self.daemon.call("sql.rollback", tx=tx)

    def test_infinity(self):
        db = self.connect()
        db.execute("create table t(x real not null)")
        with db:
            db.executemany("insert into t values (-?)", [[math.inf], [-math.inf]])
        self.assertEqual(db.execute("select x from t").fetchall(), [(-math.inf,), (math.inf,)])
        self.assertEqual(self.shell("select x from t"), "-9e999\n9e999\n")

        def query(args):
            return subprocess.run(
                [
                    PTWOPCTL,
                    "--json",
                    "sql",
                    "query",
                    "shop",
                    "select count(*) from t where x = ?",
                    f"args={args}",
                    f"partition={self.partition}",
                ],
                capture_output=True,
                text=True,
                env=self.environment,
            )

        self.assertIn('"rows":[[1]]', query("[-9e999]").stdout)
        self.assertIn("out of range", query("[99999999999999999999]").stderr)

    # --- dumps ---

    def test_dumps_of_sqlite3_load(self):
        self.plain("""create table a(z references z(id)); create table z(id integer primary key autoincrement, r); create index by_r on z(r);
                      insert into z values (1, 9e999); insert into a values (1), (2); analyze;""")
        queries = "select * from a; select id, r > 1e308 from z; select * from sqlite_sequence; select * from sqlite_stat1 order by 1;"
        self.shell(self.plain(".dump"))
        self.assertEqual(self.shell(queries), self.plain(queries))

    def test_virtual_tables_in_dumps_of_sqlite3_load(self):
        for reorder in ("", "vacuum;"):  # VACUUM puts the shadow tables first
            self.next_database()
            self.plain(VIRTUAL + reorder)
            self.shell(self.plain(".dump"))
            queries = VIRTUAL_QUERIES.replace("rank from", "quote(rank) from")
            self.assertEqual(self.shell(queries), self.plain(queries))

    def test_what_a_dump_cannot_carry_names_the_way(self):
        contentless = "create virtual table f using fts5(a, content=''); insert into f values ('tea');"
        self.plain(contentless)
        self.assertIn("sql import", self.shell(self.plain(".dump"), code=1))
        self.assertIn("sql export", self.shell(contentless + "\n.dump", code=1))
        self.assertIn(
            "sql import", self.shell("begin; create table t(a);" + "insert into t values (zeroblob(1000000));" * 340 + "commit;", code=1)
        )

    def test_our_dump_loads_with_the_same_content(self):
        self.shell(
            VIRTUAL
            + """
            create table child(parent references parent, a check (a is not 0)); create table parent(id integer primary key, child references child(a));
            create unique index by_a on child(a) -- a comment
            ;
            create view v as select 1 -- another
            ;
            create table gaps(rowid, autoincrement_);
            insert into gaps(_rowid_, rowid) values (-3, 1), (1, 2), (2, 3), (7, 4), (9223372036854775807, 5);
            create table hidden(rowid as (x * 10), x); insert into hidden(_rowid_, x) values (5, 1);
            create table late_content(a); insert into late_content values ('tea');
            create virtual table late using fts5(a, content=late_content); insert into late(late) values ('rebuild');
            create table odd(value);
            insert into odd values (cast(x'ff00fe' as text)), (x''), (''), ('r1'), (x'74'), (-9223372036854775808), (9e999), (-9e999), (1.0),
                (replace(printf('%.3000c', 'x'), 'x', char(13, 10))), (char(0, 39, 13)), (randomblob(900000)), (printf('%.900000c', char(1)));
            delete from note where rowid = 1; insert into outside(outside) values ('rebuild');
            pragma user_version = 4; pragma foreign_keys=off; insert into child values (99, 1);"""
        )
        chance = random.Random(1)
        reals = [5e-324, 1.7976931348623157e308, *(struct.unpack("d", chance.randbytes(8))[0] for _ in range(2000))]
        with self.connect() as db:
            db.executemany("insert into odd values (?)", [[real] for real in reals])
        queries = VIRTUAL_QUERIES + "select rowid from outside('coffee'); select a from late('tea');"
        dump, expected = self.shell(".dump"), (self.exported(), self.shell(queries))
        self.next_database()
        self.shell(dump)
        self.assertEqual((self.exported(), self.shell(queries)), expected)
        self.next_database()
        self.plain(dump)
        with contextlib.closing(sqlite3.connect(self.file)) as db:
            self.assertEqual(contents(db), expected[0])


if __name__ == "__main__":
    unittest.main()
