"""`load`, `dump`, `.import` and `.dump` on the tables of `sql` and `tables` channels: every dump loads again.

Run it when you change `ctl/bulk/table_load`, `ctl/bulk/table_rows`, `ctl/csv/import_values`, `ctl/sql/dump`.
"""

import contextlib
import itertools
import json
import random
import struct
import subprocess
import unittest
from typing import Any

import fixtures
from daemon import PATIENCE_S, PTWOPCTL, Daemon
from slow import slow

DONE, FAILED, USAGE = 0, 1, 3
PEOPLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, age INT DEFAULT 7)"
LITERALS = r"""NULL; ''; ' '; ' a '; 'a,"b"' || char(13, 10); '12'; '007'; '1.0'; '1,5'; 'true'; 'null'; '=A1'; '''a'; char(0, 97); char(65279);
    '{"/":{"bytes":"AA"}}'; '[1]'; x''; x'00ff'; CAST(x'ff00' AS TEXT); 0; 9223372036854775807; -9223372036854775808; 1.0; 1.234; 1e21; 9e999; -9e999"""


class Tables(unittest.TestCase):
    """All tests share one daemon. Each has channels of its own."""

    numbers = itertools.count()

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder = fixtures.temporary_folder(stack)
        cls.daemon = stack.enter_context(Daemon(cls.folder / "one"))

    def channel(self, *statements: str, kind: str = "tables") -> str:
        name = self.daemon.call("channel.create", name=f"c{next(self.numbers)}", type=kind)["name"]
        if statements:
            self.write(name, *statements)
        return name

    def write(self, channel: str, *statements: str, daemon: Daemon | None = None) -> None:
        (daemon or self.daemon).call("sql.exec", channel=channel, statements=[{"sql": sql} for sql in statements], timeout_ms=60_000)

    def rows(self, channel: str, sql: str = "SELECT * FROM t ORDER BY 1") -> list[Any]:
        result = self.daemon.call("sql.query", channel=channel, sql=sql, limit=100_000, timeout_ms=60_000)
        self.assertFalse(result["more"])
        return result["rows"]

    def ctl(self, *arguments: str, stdin: str = "", code: int = DONE) -> tuple[str, str]:
        """Returns standard output and standard error, with their line ends unchanged."""
        command = [PTWOPCTL, "--socket", self.daemon.socket_path, *arguments]
        done = subprocess.run(command, input=stdin.encode(), capture_output=True, timeout=PATIENCE_S, cwd=self.folder)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout.decode(), done.stderr.decode()

    def load(self, channel: str, content: str, *flags: str, code: int = DONE) -> tuple[str, str]:
        return self.ctl("load", channel, "-", "table=t", *flags, stdin=content, code=code)

    def assert_same_rows(self, one: str, other: str, sql: str) -> None:
        ours, theirs = self.rows(one, sql), self.rows(other, sql)
        self.assertEqual(len(ours), len(theirs))
        for row, copy in zip(ours, theirs):
            self.assertTrue(repr(row) == repr(copy), f"{row!r:.300} became {copy!r:.300}")

    def round_trips(self, source: str, definition: str, sql: str, kind: str = "tables") -> None:
        for flags in ([], ["--csv"], ["--spreadsheet"]):
            with self.subTest(kind=kind, definition=definition, flags=flags):
                copy = self.channel(definition, kind=kind)
                self.load(copy, self.ctl("dump", source, "table=t", *flags)[0], *flags, "--force")
                self.assert_same_rows(source, copy, sql)

    # --- load and dump

    def test_every_value_loads_again_in_every_type_of_column(self) -> None:
        types = ("", "TEXT", "INT", "REAL", "DECIMAL", "BLOB", "DATE", "TEXT NOT NULL ON CONFLICT IGNORE")
        definition = f"CREATE TABLE t(id INTEGER PRIMARY KEY, {', '.join(f'c{i} {one}' for i, one in enumerate(types))})"
        chance = random.Random(1)
        reals = [5e-324, 1.7976931348623157e308, *(struct.unpack("d", chance.randbytes(7) + bytes([high]))[0] for high in range(127))]
        sql = f"SELECT *, {', '.join(f'typeof(c{i})' for i in range(len(types)))} FROM t ORDER BY id"
        for kind in ("tables", "sql"):
            source = self.channel(definition, kind=kind)
            insert = "INSERT INTO t SELECT NULL, v, v, v, v, v, v, v, coalesce(v, '') FROM (SELECT {} AS v)"
            self.write(source, *map(insert.format, LITERALS.split(";")))
            self.daemon.call("sql.exec", channel=source, statements=[{"sql": insert.format("?"), "args": [real]} for real in reals])
            self.round_trips(source, definition, sql, kind)

    def test_a_dump_whose_values_fit_their_columns_needs_no_flag(self) -> None:
        definition = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b TEXT, c REAL, d DATE)"
        source = self.channel(definition, "INSERT INTO t VALUES (1, '19.90', '007', 1.5, '2024-01-31'), (2, '$4', '1,5', NULL, NULL)")
        for flags in ([], ["--csv"], ["--spreadsheet"]):
            copy = self.channel(definition)
            self.assertEqual(self.load(copy, self.ctl("dump", source, "table=t", *flags)[0], *flags)[1], "")
            self.assert_same_rows(source, copy, "SELECT * FROM t ORDER BY 1")

    def test_rows_that_look_empty_or_like_headings_load_again(self) -> None:
        for columns, rows in (
            ("a TEXT", "(NULL), (''), (' '), ('a')"),
            ('a TEXT PRIMARY KEY, " b" TEXT', "(NULL, NULL), ('a', ' b'), ('', '')"),
            ("a, b, c AS (1)", "(NULL, NULL), ('a', 'b')"),
        ):
            definition = f"CREATE TABLE t({columns})"
            self.round_trips(
                self.channel(definition, f"INSERT INTO t VALUES {rows}", kind="sql"), definition, "SELECT * FROM t ORDER BY 1", "sql"
            )

    @slow
    def test_large_values_load_again(self) -> None:
        definition = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)"
        source = self.channel(definition)
        for value in ("randomblob(900000)", "printf('%.900000c', char(1))", "printf('%.900000c', '\"')"):
            self.write(source, f"INSERT INTO t(v) VALUES ({value})")
        self.round_trips(source, definition, "SELECT typeof(v), CAST(v AS BLOB) FROM t ORDER BY id")

    def test_the_forms_of_a_dump(self) -> None:
        source = self.channel(PEOPLE, "INSERT INTO t VALUES (2, '', NULL), (1, 'Ann', 31), (3, NULL, x'00')")
        self.assertEqual(
            self.ctl("dump", source, "table=t")[0].split()[:2], ['{"id":1,"name":"Ann","age":31}', '{"id":2,"name":"","age":null}']
        )
        self.assertEqual(
            self.ctl("dump", source, "table=t", "--csv")[0].split(), ["id,name,age", "1,Ann,31", '2,"",', '3,,"{""/"":{""bytes"":""AA""}}"']
        )

    def test_json_fields_are_matched_to_columns(self) -> None:
        name = self.channel(PEOPLE)
        result, _ = self.load(name, '[{"ID": 1, "name": {"a": [1]}}, {"age": true, "id": 2}]')
        self.assertEqual((json.loads(result)["written"], self.rows(name)), (2, [[1, '{"a":[1]}', 7], [2, None, 1]]))
        for row, why in (
            ('{"id": 4, "town": 1}', 'no column for the field "town".*--ignore-extra'),
            ('{"id": 4, "Id": 5}', "two fields"),
            ('{"age": 99999999999999999999}', "64-bit"),
            ("{}", "none of its fields"),
            ("4", "JSON object"),
        ):
            self.assertRegex(self.load(name, '{"id": 3}\n' + row, code=USAGE)[1], f"line 2: .*{why}.*Nothing was written")
        self.load(name, '{"id": 4, "town": 1}', "--ignore-extra")
        self.assertEqual(self.rows(name, "SELECT id FROM t"), [[1], [2], [4]])

    def test_each_command_has_its_defaults_and_the_flags_of_the_other(self) -> None:
        (self.folder / "in.csv").write_text("id,name\n1,\n2,Bo\n")
        for command, flags, code, rows in (
            ("load", "", DONE, [[1, None, 7], [2, "Bo", 40]]),
            ("load", "--no-replace", FAILED, [[2, "old", 40]]),
            ("load", "--no-typed", DONE, [[1, "", 7], [2, "Bo", 40]]),
            (".import", "", FAILED, [[2, "old", 40]]),
            (".import", "--replace", DONE, [[1, "", 7], [2, "Bo", 40]]),
            (".import", "--replace --typed --missing Bo", DONE, [[1, None, 7], [2, None, 40]]),
        ):
            name = self.channel(PEOPLE, "INSERT INTO t VALUES (2, 'old', 40)")
            words = ["load", name, "in.csv", "table=t", *flags.split()] if command == "load" else ["sql", name, f".import {flags} in.csv t"]
            self.ctl(*words, code=code)
            self.assertEqual(self.rows(name), rows, words)
        (self.folder / "in.jsonl").write_text('{"id": 3}')
        self.ctl("sql", name, ".import --jsonl in.jsonl t")
        repeated = '{"id": 3, "age": 1}\n{"id": 3, "age": 2}'
        self.assertRegex(self.load(name, repeated, code=USAGE)[1], 'line 2: the key "3" already occurred on line 1.*--last-wins')
        self.assertIn("cannot be combined", self.load(name, repeated, "--last-wins", "--no-replace", code=USAGE)[1])
        result, _ = self.load(name, repeated, "--last-wins")
        self.assertEqual((json.loads(result)["replaced"], self.rows(name)[2]), (1, [3, None, 2]))

    def test_csv_creates_a_table(self) -> None:
        people, name = "mail,age,zip\nann,31,007\nbo,,12\n", self.channel()
        self.assertIn("--key", self.load(name, people, "--csv", "--type", "zip=text", code=FAILED)[1])
        self.assertIn("no table t", self.load(name, "{}", code=USAGE)[1])
        for _ in range(2):
            self.load(name, people, "--csv", "--key", "mail", "--type", "zip=text")
            self.assertEqual(self.rows(name), [["ann", 31, "007"], ["bo", None, "12"]])
        self.assertIn("primary key", self.load(name, people, "--csv", "--key", "age", code=USAGE)[1])
        (self.folder / "in.csv").write_text(people)
        self.ctl("sql", name, ".import --key mail in.csv u")
        self.assertEqual(self.rows(name, "SELECT * FROM u"), [["ann", "31", "007"], ["bo", "", "12"]])

    def test_a_batch_that_is_too_large_is_halved(self) -> None:
        name = self.channel(f"CREATE TABLE t(id INTEGER PRIMARY KEY, v DEFAULT '{'x' * 3000}')")
        self.load(name, "".join(f'{{"id": {number}}}\n' for number in range(1000)))
        self.assertEqual(self.rows(name, "SELECT count(*) FROM t"), [[1000]])
        _, message = self.load(name, '{"id": -1}\n' + json.dumps({"id": -2, "v": "x" * 930_000}), code=FAILED)
        self.assertRegex(message, "line 2: .*900 KiB.*\n1 of 2 rows are in t.*--skip 1")

    def test_a_refused_row_is_named_and_the_load_resumes(self) -> None:
        name = self.channel("CREATE TABLE t(id INTEGER PRIMARY KEY, parent REFERENCES t)", kind="sql")
        rows = "id,parent\n" + "".join(f"{number},{1100 if number == 1050 else ''}\n" for number in range(1, 1101))
        _, message = self.load(name, rows, "--csv", code=FAILED)
        self.assertRegex(message, "line 1051: .*FOREIGN KEY.*--no-foreign-keys.\n1000 of 1100 rows are in t")
        result, _ = self.load(name, rows, "--csv", "--no-foreign-keys", *message.partition("with the flags")[2].split())
        self.assertEqual((json.loads(result)["written"], self.rows(name, "SELECT count(*) FROM t")), (100, [[1100]]))

    def test_partitions_and_usage(self) -> None:
        name, other = self.channel(kind="sql"), self.channel(kind="kv")
        self.load(name, "a\n1\n", "--csv", "--partition", "north")
        self.assertEqual(self.ctl("dump", name, "table=t", "--partition", "north")[0], '{"a":1}\n')
        self.assertIn("no table t", self.ctl("dump", name, "table=t", code=FAILED)[1])
        self.assertIn("table=NAME", self.ctl("dump", name, code=FAILED)[1])
        for words in (
            f"load {name} - table=t --follow",
            f"load {name} - table=",
            f"load {other} - table=t",
            f"load {other} - --no-replace",
            f"dump {other} --partition north",
        ):
            self.ctl(*words.split(), code=USAGE)

    # --- .dump

    def reloaded(self, source: str, kind: str = "tables") -> str:
        copy = self.channel(kind=kind)
        self.ctl("sql", copy, stdin=self.ctl("sql", source, ".dump")[0])
        return copy

    def test_a_script_of_wide_rows_with_long_names_loads(self) -> None:
        source = self.channel(f"CREATE TABLE t(id INTEGER PRIMARY KEY, {', '.join(f'question_{i:0100} DEFAULT 1' for i in range(40))})")
        for _ in range(2):
            self.write(source, *["INSERT INTO t DEFAULT VALUES"] * 150)
        self.assert_same_rows(source, self.reloaded(source), "SELECT * FROM t ORDER BY 1")

    def test_a_script_with_the_most_columns_loads(self) -> None:
        source = self.channel(f"CREATE TABLE t({', '.join(f'c{i}' for i in range(2000))})", "INSERT INTO t(c1999) VALUES (1)", kind="sql")
        self.assert_same_rows(source, self.reloaded(source, "sql"), "SELECT * FROM t")

    def test_a_script_of_large_definitions_loads(self) -> None:
        for kind, views, size in (("tables", 17, 60_000), ("sql", 6, 900_000)):
            source = self.channel(kind=kind)
            for number in range(views):
                self.write(source, f"CREATE VIEW v{number} AS SELECT '{'x' * size}' AS x")
            self.assert_same_rows(source, self.reloaded(source, kind), "SELECT name, length(sql) FROM sqlite_schema ORDER BY 1")

    def test_a_script_of_large_rows_loads(self) -> None:
        source = self.channel(
            "CREATE TABLE t(k TEXT PRIMARY KEY, a NOT NULL, b)", "INSERT INTO t VALUES ('a', printf('%.100000c', 'x'), 0)"
        )
        self.write(source, "INSERT INTO t VALUES ('b', randomblob(900000), 0)")
        self.write(source, "UPDATE t SET b = printf('%.100000c', 'y') WHERE k = 'b'")
        self.assert_same_rows(source, self.reloaded(source), "SELECT * FROM t ORDER BY 1")

    def merged(self, first: list[str], ours: list[str], theirs: list[str]) -> str:
        """Returns a channel in which two daemons have written concurrently, ours later."""
        name, file = self.channel(*first), str(self.folder / "file.car")
        with Daemon(self.folder / name) as other:

            def carry(source: Daemon, target: Daemon) -> None:
                source.call("channel.export", channel=name, to=file)
                target.call("channel.import", name=name, **{"from": file})
                target.call("channel.wait", channel=name, at=source.call("channel.clock", channel=name)["at"], timeout_ms=60_000)

            self.daemon.call("channel.grant", channel=name, id=other.call("identity.show")["id"], role="write")
            carry(self.daemon, other)
            self.write(name, *theirs, daemon=other)
            self.write(name, *ours)
            carry(other, self.daemon)
        return name

    def test_a_script_with_conflicts_loads(self) -> None:
        source = self.merged(
            [
                "CREATE TABLE child(id INTEGER PRIMARY KEY, parent REFERENCES t)",
                "CREATE TABLE t(id INTEGER PRIMARY KEY CHECK (id > 0), low, high, CHECK (low <= (high)))",
                "INSERT INTO t VALUES (1, 0, 9), (2, 0, 9)",
            ],
            [
                "UPDATE t SET low = 6",
                "INSERT INTO child VALUES (1, 1), (2, 2)",
                "CREATE TABLE u(a PRIMARY KEY)",
                "CREATE TABLE n(k PRIMARY KEY, v NOT NULL)",
            ],
            [
                "UPDATE t SET high = 3",
                "DELETE FROM t WHERE id = 2",
                "CREATE TABLE u(b PRIMARY KEY)",
                "INSERT INTO u VALUES (5)",
                "CREATE TABLE n(k PRIMARY KEY)",
                "INSERT INTO n VALUES (1)",
            ],
        )
        self.assertRegex(self.ctl("sql", source, ".dump")[1], r"(?s)names it u_recovered_.*CHECK \(low <= \(high\)\), so the dump disables")
        copy = self.reloaded(source)
        for table in ("child", "t", "n", "u"):
            self.assert_same_rows(source, copy, f"SELECT * FROM {table} ORDER BY 1")
        ((recovered,),) = self.rows(copy, "SELECT name FROM sqlite_schema WHERE name LIKE 'u_recovered%'")
        self.assertEqual(self.rows(copy, f"SELECT * FROM {recovered}"), [[5]])
        self.write(copy, "ALTER TABLE n ADD more")
        self.assertIn("CHECK", self.ctl("sql", copy, "INSERT INTO t VALUES (0, 1, 2)", code=FAILED)[1])

    @slow
    def test_a_merged_row_that_no_channel_accepts_is_reported(self) -> None:
        first = ["CREATE TABLE t(k PRIMARY KEY, a, b)", "INSERT INTO t(k) VALUES (1)"]
        source = self.merged(first, ["UPDATE t SET a = zeroblob(600000)"], ["UPDATE t SET b = zeroblob(600000)"])
        self.assertIn("larger than 1 MiB", self.ctl("sql", source, ".dump", code=FAILED)[1])
        self.write(source, "UPDATE t SET a = NULL")
        self.assert_same_rows(source, self.reloaded(source), "SELECT * FROM t")


if __name__ == "__main__":
    unittest.main()
