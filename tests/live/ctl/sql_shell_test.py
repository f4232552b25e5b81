"""`ptwopctl sql CHANNEL`, at a terminal and in scripts.

Run it when you change `ctl/sql/entry`, `ctl/sql/line_editor`.
"""

import contextlib
import csv
import os
import pty
import select
import signal
import stat
import subprocess
import unittest

import fixtures
from daemon import PATIENCE_S, PTWOPCTL, Daemon

DONE, FAILED, UNREACHABLE, USAGE = 0, 1, 2, 3


class Typed:
    """Somebody at a terminal of their own."""

    def __init__(self, environment, *arguments):
        self.screen = b""
        self.child, self.terminal = pty.fork()
        if self.child == 0:
            try:
                os.execve(PTWOPCTL, [str(PTWOPCTL), *arguments], environment)
            finally:
                os._exit(99)

    def read(self):
        ready, _, _ = select.select([self.terminal], [], [], PATIENCE_S)
        assert ready, self.screen
        self.screen += os.read(self.terminal, 4096)

    def until(self, expected):
        """What was shown up to `expected`, and that."""
        while expected not in self.screen:
            self.read()
        end = self.screen.index(expected) + len(expected)
        shown, self.screen = self.screen[:end], self.screen[end:]
        return shown.replace(b"\r\n", b"\n").decode()

    def type(self, text, expected="shop> "):
        os.write(self.terminal, text.encode())
        return self.until(expected.encode())

    def end(self):
        """Its exit code, and what it still said."""
        with contextlib.suppress(OSError):  # EIO: the other side is closed
            while True:
                self.read()
        os.close(self.terminal)
        return os.waitstatus_to_exitcode(os.waitpid(self.child, 0)[1]), self.screen.decode()


class Shell(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.daemon = Daemon(self.folder / "one")
        self.stack.callback(self.daemon.kill)
        self.daemon.start()
        self.daemon.call("channel.create", name="shop", type="sql")
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "TERM": "xterm",
            "PTWOP_SOCKET": str(self.daemon.socket_path),
        }

    def sql(self, *arguments, stdin=None, code=DONE, channel="shop"):
        """What it printed, or said where it has to fail."""
        given = {"stdin": subprocess.DEVNULL} if stdin is None else {"input": stdin.encode()}
        done = subprocess.run(
            [PTWOPCTL, "sql", channel, *arguments], capture_output=True, timeout=PATIENCE_S, env=self.environment, **given
        )
        self.assertEqual(done.returncode, code, done.stderr)
        return (done.stderr if code else done.stdout).decode()

    def at_terminal(self, *arguments):
        typed = Typed(self.environment, "sql", "shop", *arguments)
        typed.until(b"shop> ")
        return typed

    # --- scripts ---

    def test_an_immediate_transaction_survives_a_mistake_but_ends_with_its_lock(self):
        typed = Typed(self.environment, "sql", "shop")
        typed.until(b"shop> ")
        typed.type("create table t(a unique);\n")
        for line in ("begin immediate", "insert into t values (1)", "insert or fail into t values (2), (1)"):
            typed.type(f"{line};\n", "shop*> ")
        self.assertIn("locked", self.daemon.refusal("sql.begin", channel="shop", wait_ms=1500).data)
        typed.type("commit;\n")
        typed.type("begin immediate; insert into t values (3);\n", "shop*> ")
        self.assertIn("rolled back", typed.type("insert or rollback into t values (1);\n"))
        typed.type(".quit\n", "\n")
        self.assertEqual(typed.end()[0], DONE)
        self.assertEqual(self.daemon.call("sql.query", channel="shop", sql="select a from t")["rows"], [[1]])

    def test_answers_in_scripts(self):
        self.assertEqual(self.sql("create table t(a integer primary key, b); insert into t(b) values ('x,y'), (null)"), "")
        self.assertIn('"rows":[[1,"x,y"],[2,null]]', self.sql("select * from t"))
        self.assertEqual(self.sql("select * from t", "--json"), self.sql("select * from t"))
        self.assertEqual(self.sql("select * from t", "--csv"), 'a,b\r\n1,"x,y"\r\n2,\r\n')
        self.assertEqual(self.sql("select count(*) from t", "--raw"), "2\n")
        self.assertEqual(self.sql(".tables"), "t\n")
        self.assertIn("no such column", self.sql("select c from t", code=FAILED))
        self.assertIn("channel list", self.sql("select 1", channel="none", code=FAILED))
        self.sql("select 1", "--all", code=USAGE)
        self.daemon.kill()
        self.assertIn("nothing was sent", self.sql("select 1", code=UNREACHABLE))

    def test_the_first_mistake_ends_a_script(self):
        script = "create table t(a primary key);\n-- one; two\ninsert into t values (1);\ninsert into t\n  values (2,\n  b);\ninsert into t values (3);\n"
        said = self.sql(stdin=script, code=FAILED)
        self.assertIn("standard input, line 6:", said)
        self.assertEqual(self.sql("select a from t", "--raw"), "1\n")
        said = self.sql(
            stdin="insert into t values (4);\ninsert into t values (5);\ninsert into t values (4);\ninsert into t values (6);", code=FAILED
        )
        self.assertIn("line 3: SQLite says: UNIQUE", said)
        self.assertEqual(self.sql("select a from t", "--raw"), "1\n4\n5\n")
        self.assertIn("line 2: A string", self.sql(stdin="select 1;\nselect 'never closed;", code=USAGE))
        self.assertIn("line 1: Unknown command .tabels. Did you mean .tables?", self.sql(stdin=".tabels", code=USAGE))

    def test_a_transaction_in_a_script_is_whole(self):
        self.sql("create table t(a primary key)")
        out = self.sql(stdin=".mode list\n.headers off\nbegin;\ninsert into t values (1);\nselect a + 1 from t;\ncommit;\nselect 7;")
        self.assertEqual(out, "2\n7\n")
        self.assertIn("line 3:", self.sql(stdin="begin;\ninsert into t values (2);\ninsert into t values (1);\ncommit;", code=FAILED))
        self.assertIn("no COMMIT: nothing in it was written", self.sql(stdin="begin; insert into t values (2);", code=FAILED))
        self.sql("begin; insert into t values (2); rollback")
        self.assertEqual(self.sql("select a from t", "--raw"), "1\n")
        # More statements than one call takes.
        many = "".join(f"insert into t values ({number});\n" for number in range(2, 2502))
        self.sql(stdin=f"begin;\n{many}commit;")
        self.assertIn(
            "line 2501: SQLite says: UNIQUE",
            self.sql(stdin=f"begin;\n{many.replace('(', '(-').replace('(-2501)', '(1)')}commit;", code=FAILED),
        )
        self.assertEqual(self.sql("select count(*), min(a) from t", "--raw"), "2501|1\n")

    def test_vacuum_gives_back_what_is_free(self):
        self.sql(
            "create table t(a); with recursive n(i) as (select 1 union all select i + 1 from n where i < 5000) insert into t select zeroblob(3000) from n;"
        )
        before = int(self.sql("pragma page_count", "--raw"))
        self.sql("delete from t where rowid > 10; vacuum; insert into t values (1);")
        self.assertLess(int(self.sql("pragma page_count", "--raw")), before / 100)
        self.assertIn("cannot run inside a transaction", self.sql("begin; vacuum; commit", code=FAILED))

    def test_names_that_are_commands(self):
        self.daemon.call("channel.create", name="exec", type="sql")
        self.assertIn('"rows":[[5]]', self.sql("select 5", channel="channel=exec"))
        self.assertIn(
            "STATEMENTS", self.sql("select 5", channel="query", code=USAGE).upper() + self.sql("shop", channel="exec", code=USAGE).upper()
        )
        self.assertIn('"rows":[[5]]', self.sql("shop", "select 5", channel="query"))

    def test_the_name_of_every_method_is_reserved(self):
        methods = [one["name"] for one in self.daemon.call("rpc.discover")["methods"]]
        names = [name.removeprefix("sql.") for name in methods if name.startswith("sql.")]
        self.assertIn("unlock", names)
        for name in names:
            with self.subTest(name):
                self.daemon.call("channel.create", name=name, type="sql")
                self.assertIn('"rows":[[5]]', self.sql("select 5", channel=f"channel={name}"))
                done = self.daemon.ctl("sql", name, stdin="select 5")
                self.assertEqual((done.returncode, done.stdout), (USAGE, ""))
                self.assertIn(f"ptwopctl sql {name} ", done.stderr)
        self.assertIn("sql.unlock: No client", self.daemon.ctl("sql", "unlock", "unlock").stderr)
        self.assertIn("Did you mean sql query?", self.sql("shop", "select 5", channel="qurey", code=USAGE))

    def test_partitions(self):
        self.sql("create table n(a)", "--partition", "north")
        self.assertEqual(self.sql(".tables", "--partition=north"), "n\n")
        self.assertEqual(self.sql(".tables"), "")
        self.assertIn("north", self.sql(".partitions"))

    def test_csv_comes_in_by_steps(self):
        rows = [["id", "what, else"], *([str(number), f'it\'s "{number}"\r\nand more'] for number in range(3000))]
        with (self.folder / "a.csv").open("w", newline="") as file:
            csv.writer(file).writerows(rows)
        self.sql(f".import {self.folder}/a.csv 'new one'")
        out = self.sql('select * from "new one" order by rowid', "--csv")
        self.assertEqual(list(csv.reader(out.splitlines(keepends=True))), rows)
        # A mistake far behind: what was written is said, and how to go on.
        self.sql("create table t(id integer unique, b)")
        (self.folder / "b.csv").write_text("".join(f"{min(number, 2500)},x\n" for number in range(2600)))
        said = self.sql(f".import {self.folder}/b.csv t", code=FAILED)
        self.assertIn("b.csv, line 2502: SQLite says: UNIQUE", said)
        self.assertIn("2000 of 2600 rows are in t", said)
        self.assertIn(f".import --skip 2000 {self.folder}/b.csv t", said)
        (self.folder / "b.csv").write_text("".join(f"{number},x\n" for number in range(2600)))
        self.sql(f".import --skip 2000 {self.folder}/b.csv t")
        self.assertEqual(self.sql("select count(*), max(id) from t", "--raw"), "2600|2599\n")
        # What is no CSV is seen before anything is written.
        for wrong, why in (("1,2\n1\n", "line 2: it has 1 cell"), ('1,2\n"1,2\n', "never closed")):
            (self.folder / "c.csv").write_text(wrong)
            self.assertIn(why, self.sql(f".import {self.folder}/c.csv fresh", code=USAGE))
        self.assertNotIn("fresh", self.sql(".tables"))

    def test_a_dump_makes_the_same_again(self):
        self.sql(
            stdin='''
            create table child(id integer primary key, of references parent(id));
            create table parent(id integer primary key, "a ""b""" text, c real, d blob, twice as (id * 2));
            create table pairs(a, b, primary key (b, a)) without rowid;
            create index by_c on parent(c);
            create table given(id integer primary key autoincrement);
            insert into given values (41);
            delete from given;
            create view v as select 1;
            create trigger tr after insert on pairs begin update parent set c = 0; select 1; end;
            create virtual table words using fts5(text);
            insert into words(rowid, text) values (7, 'a word');
            insert into parent values (1, 'it''s;' || char(13, 10, 0, 27) || 'é', 0.1, x'00ff'), (-5, null, 1e300, 'text');
            with recursive c(x) as (select 2 union all select x + 1 from c where x < 9000) insert into parent(id, c) select x, x from c;
            insert into child values (1, 9000);'''
        )
        dump = self.sql(".dump")
        self.daemon.call("channel.create", name="copy", type="sql")
        self.sql(channel="copy", stdin=dump)
        self.assertEqual(self.sql(".dump", channel="copy"), dump)
        self.assertEqual(
            self.sql("""select hex("a ""b""\") from parent where id = 1""", "--raw", channel="copy"), "697427733B0D0A001BC3A9\n"
        )
        self.assertEqual(self.sql("select rowid from words where words match 'word'", "--raw", channel="copy"), "7\n")
        self.assertEqual(self.sql("insert into given default values returning id", "--raw", channel="copy"), "42\n")
        self.assertNotIn("CREATE TABLE parent", self.sql(".dump pairs"))

    # --- a person ---

    def test_as_people_type(self):
        typed = self.at_terminal()
        typed.type("create table people(id integer primary key, name);\n")
        typed.type("insert into people(name)\n", " ...> ")
        self.assertIn("2 rows changed.", typed.type("values ('ada'), (char(27) || '[2J;');\n"))
        shown = typed.type("select * from people;\n")
        self.assertIn("id  name\n--  ----", shown)
        self.assertIn("\\u001b[2J;", shown)
        typed.type(".mode box\n")
        self.assertIn("│ 1  │ ada", typed.type("select * from people;\n"))
        self.assertIn("no such column: nam", typed.type("select nam from people;\n"))
        typed.type("select 'never\n", " ...> ")
        typed.type("\x03")
        self.assertIn("ada", typed.type("select name from peo\t limit 1;\n"))
        self.assertIn("people", typed.type(".tab\t\n"))
        typed.type("   select 'secret';\n")
        os.write(typed.terminal, b".quit\n")
        self.assertEqual(typed.end()[0], DONE)
        history = self.folder / ".local/state/ptwopctl/sql_history"
        self.assertEqual(stat.S_IMODE(history.stat().st_mode), 0o600)
        self.assertIn("insert into people(name)\n", history.read_text())
        self.assertNotIn("secret", history.read_text())
        typed = self.at_terminal()
        self.assertIn("ada", typed.type("\x1b[A\x1b[A\x1b[A\n"))  # .quit, .tables, and the one before
        os.write(typed.terminal, b"\x04")
        self.assertEqual(typed.end()[0], DONE)

    def test_a_transaction_that_is_typed(self):
        self.sql("create table t(a integer primary key, b)")
        typed = self.at_terminal()
        self.assertIn("only a dry run", typed.type("begin;\n", "shop*> "))
        self.assertIn("Not written until COMMIT", typed.type("insert into t values (1, 1);\n", "shop*> "))
        self.assertIn("1  1", typed.type("select * from t;\n", "shop*> "))
        self.assertIn("was discarded", typed.type("insert into t values (1, 2);\n", "shop*> "))
        self.sql("insert into t values (2, 2)")  # nobody waits for who types
        self.assertEqual(self.sql("select a from t", "--raw"), "2\n")
        typed.type("update t set b = b + 1;\n", "shop*> ")
        self.assertIn("Committed 2 statements.", typed.type("commit;\n"))
        self.assertEqual(self.sql("select b from t", "--raw"), "2\n3\n")
        typed.type("begin;\n", "shop*> ")
        typed.type("insert into t values (3, 3);\n", "shop*> ")
        self.sql("insert into t values (3, 4)")
        self.assertIn("still open", typed.type("commit;\n", "shop*> "))
        os.write(typed.terminal, b"\x04")
        code, said = typed.end()
        self.assertEqual(code, DONE)
        self.assertIn("Nothing in it was written", said)

    def test_a_file_that_fails_inside_a_typed_transaction(self):
        (self.folder / "bad.sql").write_text("insert into nope values (1);")
        typed = self.at_terminal()
        typed.type("begin;\n", "shop*> ")
        self.assertRegex(typed.type(f".read {self.folder}/bad.sql\n"), "line 1: .*no such table: nope")
        self.assertIn("42", typed.type("select 6 * 7;\n"))
        os.write(typed.terminal, b"\x04")
        typed.end()

    def test_a_question_can_be_given_up(self):
        typed = self.at_terminal()
        os.write(typed.terminal, b"with recursive c(x) as (select 1 union all select x + 1 from c) select count(*) from c;\n")
        fixtures.wait_until(lambda: self.daemon.cpu_seconds() > 0.5)
        self.assertIn("Interrupted.", typed.type("\x03"))
        self.assertIn("42", typed.type("select 6 * 7;\n"))
        self.daemon.kill()
        self.assertIn("Cannot reach ptwopd", typed.type("select 1;\n"))
        self.daemon.start()
        self.assertIn("42", typed.type("select 6 * 7;\n"))
        os.kill(typed.child, signal.SIGTERM)
        typed.end()


if __name__ == "__main__":
    unittest.main()
