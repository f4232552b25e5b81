"""`load` stores a cell as the file means it, or refuses the file and names the cell. Whatever `dump` writes loads again.

Run it when you change `ctl/bulk`, `ctl/csv`.
"""

import contextlib
import csv
import io
import itertools
import json
import random
import re
import subprocess
import unittest
from collections.abc import Iterable, Sequence
from typing import Any

import fixtures
import random_values
from daemon import PATIENCE_S, PTWOPCTL, Daemon
from slow import slow

DONE, FAILED, USAGE = 0, 1, 3
SILENT = r"\A\Z"


def csv_of(rows: Iterable[Sequence[Any]], quote_all: bool = False) -> str:
    text = io.StringIO()
    csv.writer(text, quoting=csv.QUOTE_ALL if quote_all else csv.QUOTE_MINIMAL).writerows(rows)
    return text.getvalue()


class Case(unittest.TestCase):
    """All tests of a class share one daemon. Each has channels of its own."""

    numbers = itertools.count()

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder = fixtures.temporary_folder(stack)
        cls.daemon = stack.enter_context(Daemon(cls.folder / "one"))

    def channel(self, kind: str, definition: str = "") -> str:
        name = self.daemon.call("channel.create", name=f"c{next(self.numbers)}", type=kind)["name"]
        if definition:
            self.daemon.call("sql.exec", channel=name, statements=[{"sql": f"CREATE TABLE t{definition}"}])
        return name

    def ctl(self, *arguments: str, stdin: str = "", code: int = DONE) -> tuple[str, str]:
        command = [PTWOPCTL, "--socket", self.daemon.socket_path, *arguments]
        done = subprocess.run(command, input=stdin.encode(), capture_output=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, (arguments, stdin[:300], done.stderr))
        return done.stdout.decode(), done.stderr.decode()

    def load(self, channel: str, content: str, *flags: str, code: int = DONE) -> str:
        """Returns the messages."""
        return self.ctl("load", channel, "-", *flags, stdin=content, code=code)[1]

    def forced(self, channel: str, content: str, *flags: str) -> str:
        """The load is refused and writes nothing. With --force, each reason is a warning. Returns the refusal."""
        before = self.daemon.call("channel.clock", channel=channel)
        refusal = self.load(channel, content, *flags, code=USAGE)
        self.assertEqual(self.daemon.call("channel.clock", channel=channel), before)
        reasons, advice, _ = refusal.removeprefix("ptwopctl: ").partition(" --force loads it anyway. Nothing was written.")
        self.assertTrue(advice, refusal)
        warnings = self.load(channel, content, *flags, "--force")
        for reason in reasons.splitlines():
            self.assertIn(f"warning: {reason}", warnings)
        return refusal

    def rows(self, channel: str, sql: str = "SELECT * FROM t") -> list[Any]:
        return self.daemon.call("sql.query", channel=channel, sql=sql)["rows"]

    def assert_same(self, stored: Any, expected: Any) -> None:
        """Tells 1, 1.0 and True apart."""
        self.assertEqual(json.dumps(stored, sort_keys=True), json.dumps(expected, sort_keys=True))


class ExistingColumns(Case):
    def check(self, cases: Sequence[tuple[str, Any, Any, str | None]], content: str, *flags: str) -> None:
        """Loads one row with a column for each case: its type, its cell, what --force stores, and the refusal."""
        name = self.channel("sql", f"({', '.join(f'c{i} {case[0]}' for i, case in enumerate(cases))})")
        messages = (self.forced if any(case[3] for case in cases) else self.load)(name, content, "table=t", *flags)
        for i, (case, stored) in enumerate(zip(cases, self.rows(name)[0], strict=True)):
            with self.subTest(case=case, content=content[:10]):
                self.assert_same(stored, case[2])
                warnings = "".join(re.findall(rf'line \d: .* in column "c{i}" .*', messages))
                self.assertRegex(warnings, case[3] or SILENT)

    def test_csv_cells_are_judged_alike_with_and_without_quotes(self) -> None:
        cases: list[tuple[str, Any, Any, str | None]] = [
            ("INT", "12", 12, None),
            ("INT", "+5", 5, None),
            ("INT", "0", 0, None),
            ("INT", "", None, None),
            ("INT", "12.0", 12, None),
            ("REAL", "19.90", 19.9, None),
            ("REAL", "0.10000000000000001", 0.1, None),
            ("TEXT", "02134", "02134", None),
            ("STRING", "12", 12, None),
            ("BOOLEAN", "TRUE", 1, None),
            ("BOOLEAN", "0", 0, None),
            ("BOOLEAN", "", None, None),
            ("DATE", "", None, None),
            ("DATETIME", "2024-01-31T10:00:00.5+01:00", "2024-01-31T10:00:00.5+01:00", None),
            ("INT", "02134", 2134, "leading zeros"),
            ("NUMERIC", "+4930123456", 4930123456, "plus sign"),
            ("STRING", "007", 7, "leading zeros"),
            ("INT", "4.00639E+12", 4006390000000, r'"4.00639E\+12" .*cut off'),
            ("NUMERIC", "8.90141E+19", 8.90141e19, "cut off"),
            ("INT", "1.230E+02", 123, None),
            ("INT", "1e+05", 100000, None),
            ("NUMERIC", "1.5E-07", 1.5e-07, None),
            ("REAL", "6.022E+23", 6.022e23, None),
            ("UUID", "12e3", 12000, "as a number"),
            ("JSON", "1.10", 1.1, "as a number"),
            ("INT", "1.5", 1.5, "not an integer"),
            ("INT", "89014103211118510720", 8.901410321111851e19, "rounded"),
            ("REAL", "9007199254740993", 9007199254740992.0, "rounded"),
            ("DECIMAL(30,2)", "12345678901234567.89", 12345678901234568, "rounded"),
            ("REAL", "1e-999", 0.0, "rounded"),
            ("REAL", "$4.55", "$4.55", "not a number"),
            ("BOOLEAN", "yes", "yes", "neither TRUE nor FALSE"),
            ("BOOLEAN", "2", 2, "neither TRUE nor FALSE"),
            ("DATE", "2024-31-01", "2024-31-01", "not a date"),
            ("DATE", "20240131", 20240131, "not a date"),
            ("DATETIME", "2024-01-31 3:04 PM", "2024-01-31 3:04 PM", "not a date"),
            ("DATE", "2024-02-29", "2024-02-29", None),
            ("DATE", "2026-02-30", "2026-02-30", "no such day"),
            ("DATE", "20260230", 20260230, "not a date"),
            ("DATETIME", "2100-02-29 10:00", "2100-02-29 10:00", "no such day"),
            *(("TIME", cell, cell, None) for cell in ("21:30", "24:00", "09:30:00.5Z", "2024-01-31 09:30")),
            ("TIME", "", None, None),
            ("TIME", "0.5", 0.5, "not a time"),
            *(("TIME", cell, cell, "not a time") for cell in ("9:30 PM", "09:30 PM", "24:30", "2024-01-31")),
            ("DATE NOT NULL", "", "", "is empty"),
            ("TEXT", "'007", "'007", "--spreadsheet"),
            ("TEXT", '="007"', '="007"', "spreadsheet shows"),
        ]
        for quote_all in (False, True):
            self.check(cases, csv_of([[f"c{i}" for i in range(len(cases))], [case[1] for case in cases]], quote_all), "--csv")

    def test_quotes_that_keep_text_are_reported(self) -> None:
        self.check(
            [("BOOLEAN", "", "true", "neither"), ("DATE", "", "", "is empty"), ("", "", "1", None)], 'c0,c1,c2\n"true","","1"', "--csv"
        )
        self.check([("", "", "12", "in quotes.*--type c0=number")], '"c0"\n"12"', "--csv")

    def test_a_word_that_becomes_a_number_is_reported(self) -> None:
        cases: list[tuple[str, Any, Any, str | None]] = [
            ("", "true", 1, "1 or 0.*--type c0=text"),
            ("STRING", "FALSE", 0, "1 or 0"),
            ("", '"true"', "true", None),
            ("", '"007"', "007", None),
            ("", "hello", "hello", None),
        ]
        self.check(cases, "c0,c1,c2,c3,c4\n" + ",".join(case[1] for case in cases), "--csv")
        self.check([("", "", "true", None)], "c0\ntrue", "--csv", "--type=c0=text")
        self.check([("", "", 1, None)], '{"c0": true}')

    def test_a_number_is_reported_if_its_text_changes(self) -> None:
        changed = {"1.10": "1.1", "1e3": "1000.0", "0.00001": "1.0e-05", "9e999": "Inf"}
        cases: list[tuple[str, Any, Any, str | None]] = [("TEXT", cell, stored, "as a string") for cell, stored in changed.items()]
        cases += [("TEXT", cell, cell, None) for cell in ("12", "21.5", "-3.0", "0.0", "0.0001", "1.5e-07")]
        self.check(cases, "{" + ",".join(f'"c{i}": {case[1]}' for i, case in enumerate(cases)) + "}")

    def test_json_values(self) -> None:
        cases: list[tuple[str, Any, Any, str | None]] = [
            ("INT", "12", 12, None),
            ("", "007", "007", None),
            ("TEXT", 0.1 + 0.2, "0.30000000000000004", None),
            ("INT", "02134", 2134, "leading zeros"),
            ("INT", "4.00639E+12", 4006390000000, "cut off"),
            ("INT", "n/a", "n/a", "not a number"),
            ("INT", [1], "[1]", "not a number"),
            ("REAL", 2**53 + 1, float(2**53), "rounded"),
            ("TEXT", True, "1", "text 1 or 0"),
            ("DATE", "1/2/2024", "1/2/2024", "not a date"),
        ]
        self.check(cases, json.dumps({f"c{i}": case[1] for i, case in enumerate(cases)}))

    def test_type_takes_effect_or_is_reported(self) -> None:
        cases: list[tuple[str, Any, Any, str | None]] = [
            ("TEXT", "number", "19.90", "--type cannot change"),
            ("", "number", 19.9, None),
            ("NUMERIC", "text", 19.9, "cannot change"),
            ("", "text", "19.90", None),
        ]
        self.check(cases, "c0,c1,c2,c3\n" + ",".join(["19.90"] * 4), "--csv", *(f"--type=c{i}={case[1]}" for i, case in enumerate(cases)))
        self.check([("INT", "", 5, "--text cannot"), ("", "", "5", None)], "c0,c1\n5,5", "--csv", "--text")
        self.check([("INT", "", 7, None)], "c0\n007", "--csv", "--type=c0=number")

    def test_a_column_that_cannot_store_the_cell_refuses_the_file(self) -> None:
        for definition in ("(n INTEGER PRIMARY KEY)", "(n INT) STRICT"):
            name = self.channel("sql", definition)
            for content, flags in (("n\n1\n1.5", ["--csv"]), ('\n{"n": 1}\n{"n": "x"}', [])):
                self.assertRegex(self.load(name, content, "table=t", *flags, code=USAGE), 'line 3: .* in column "n"')
            self.assertEqual(self.rows(name), [])

    def test_values_are_converted_as_sqlite_converts_them(self) -> None:
        chance = random.Random(2)
        cells: list[Any] = ["".join(chance.choices("0112..e+- \t", k=chance.randint(1, 4))) for _ in range(400)]
        cells += ["0x10", "1e999", "Inf", "1,5", "1 000", "\u22121", "9223372036854775807", "9223372036854775808", "-9223372036854775808"]
        cells += [1, 1.0, 1.5, 1e18, 1e19, 2**63 - 1, True]
        types = ("", "TEXT", "VARCHAR(9)", "INT", "POINT", "CHARINT", "DOUBLE", "FLOATING POINT", "NUMERIC", "STRING", "BLOB", "ANY")
        for used, suffix in ((types, ""), (("ANY", "TEXT"), " STRICT")):
            names = [f"c{i}" for i in range(len(used))]
            definition = f"({', '.join(map(' '.join, zip(names, used)))}){suffix}"
            ours, theirs = self.channel("sql", definition), self.channel("sql", definition)
            self.load(ours, "\n".join(json.dumps(dict.fromkeys(names, cell)) for cell in cells), "table=t", "--force")
            insert = f"INSERT INTO t VALUES ({', '.join(['?1'] * len(used))})"
            self.daemon.call("sql.exec", channel=theirs, statements=[{"sql": insert, "args": [cell]} for cell in cells])
            for row, expected in zip(self.rows(ours), self.rows(theirs), strict=True):
                self.assert_same(row, expected)

    def test_generated_columns_are_left_to_sqlite(self) -> None:
        name = self.channel("sql", "(n INT, twice AS (2 * n))")
        self.assertEqual(self.load(name, "n,twice\n1,2", "table=t", "--csv") + self.load(name, '{"n": 2, "twice": 4}', "table=t"), "")
        self.assertEqual(self.rows(name), [[1, 2], [2, 4]])


class Keys(Case):
    def test_empty_keys(self) -> None:
        for kind in ("tables", "sql"):
            messages = self.forced(self.channel(kind), "mail,name\na,Ann\n,Bo\n,Cy\n", "table=t", "--csv", "--key", "mail")
            self.assertRegex(messages, '(?s)line 3: "" in column "mail" is an empty primary key.*line 4: .*"mail".* 2 of 3 rows')

    def test_keys_are_compared_as_sqlite_compares_them(self) -> None:
        for definition, keys, kept in (
            ("(k INT PRIMARY KEY)", "k\n7\n07\n7.0", 1),
            ("(k REAL PRIMARY KEY)", "k\n1.5\n1.50", 1),
            ("(k TEXT PRIMARY KEY)", "k\n7\n07\na\nA", 4),
            ("(k TEXT PRIMARY KEY COLLATE NOCASE)", "k\nann\nAnn", 1),
            ("(k TEXT, PRIMARY KEY (k COLLATE RTRIM))", "k\na\na ", 1),
            ("(k PRIMARY KEY)", 'k\n1\n"1"\n1.0', 2),
            ("(a TEXT, b TEXT, PRIMARY KEY (b, a))", 'a,b\n"z","x, y"\n"y, z",x', 2),
        ):
            with self.subTest(definition):
                name = self.channel("sql", definition)
                result = json.loads(self.ctl("load", name, "-", "table=t", "--csv", "--force", stdin=keys)[0])
                self.assertEqual((len(self.rows(name)), result["written"] - result.get("replaced", 0)), (kept, kept))

    def test_missing_does_not_empty_a_key(self) -> None:
        name = self.channel("tables")
        for _ in range(2):
            self.load(name, "code,n\nNA,NA\nNO,1\n", "table=t", "--csv", "--key", "code", "--missing", "NA")
            self.assertEqual(self.rows(name, "SELECT * FROM t ORDER BY 1"), [["NA", None], ["NO", 1]])

    def test_type_on_a_key_is_reported(self) -> None:
        self.assertRegex(self.load(self.channel("kv"), "id,n\n1,2", "--csv", "--type", "id=number"), 'line 2: "1" in column "id".*text')


class RowsLikeDumps(Case):
    ROW = {"id": 1, "value": 21.5, "time_ms": 1700000000000, "writer": "Ann"}
    DID = "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"

    def check(self, kind: str, content: str, flags: Sequence[str], stored: Any, left_out: Sequence[str]) -> None:
        with self.subTest(kind=kind, content=content, flags=flags):
            name = self.channel(kind)
            if left_out and "--follow" in flags:
                messages = self.load(name, content, *flags, code=FAILED)
                self.assertEqual(self.daemon.call(f"{kind}.list", channel=name)["entries"], [])
                self.assertIn("is left out", self.load(name, content, *flags, "--force"))
            else:
                messages = (self.forced if left_out else self.load)(name, content, *flags)
            self.assertEqual(self.daemon.call(f"{kind}.list", channel=name)["entries"][-1]["value"], stored)
            self.assertEqual(re.findall(r'line 2: .* in column "(\w+)" is left out.*--whole-row', messages), left_out)
            self.assertEqual(bool(messages), bool(left_out), messages)

    def test_fields_that_are_left_out_are_reported(self) -> None:
        line, table = f"\n{json.dumps(self.ROW)}\n", csv_of([list(self.ROW), list(self.ROW.values())])
        for content, flags in ((line, []), (line, ["--follow"]), (table, ["--csv"])):
            self.check("log", content, flags, 21.5, ["id", "time_ms", "writer"])
            self.check("kv", content, flags, 21.5, ["time_ms", "writer"])
        self.check("doc", "\n" + json.dumps(self.ROW | {"value": {}}), [], {}, ["time_ms", "writer"])
        self.check("log", line, ["--whole-row"], self.ROW, [])
        self.check("log", line, ["--value", "value"], 21.5, [])

    def test_each_row_is_judged_by_its_id_and_writer(self) -> None:
        dumped = json.dumps(self.ROW | {"id": "a", "writer": self.DID})
        self.check("log", dumped, [], 21.5, [])
        self.check("log", f"{dumped}\n{json.dumps(self.ROW | {'writer': self.DID})}", [], 21.5, ["id", "time_ms", "writer"])


class DetectedColumns(Case):
    def test_numbers_that_become_text_are_reported_for_every_target(self) -> None:
        amounts = ("$4.55", "4,55 €", "-£3", "USD 5", "12%", "5 kg", "(3.00)", "3.00-", "19.90", "007")
        doubtful = [*([amount] * 3 for amount in amounts), ["n/a", "NULL", "4"], ["x", "4", ""]]
        plain = [["3rd", "A4", "B2"], ["12 Main Street", "a", "b"], ["2024-01-31"] * 3, ["a", "b", "1"], ["10.0.0.1"] * 3]
        columns = doubtful + plain
        content = csv_of([["id", *(f"c{i}" for i in range(len(columns)))], *zip("abc", *columns)])
        for kind in ("kv", "doc", "log", "sql", "tables"):
            flags = ["table=t", "--key", "id"] if kind in ("sql", "tables") else []
            messages = (self.forced if flags else self.load)(self.channel(kind), content, "--csv", *flags)
            named = re.findall(r'line 2: .* in column "c(\d+)" .*stored as text', messages)
            self.assertEqual(sorted(map(int, named)), list(range(len(doubtful))), kind)

    def test_null_among_numbers_makes_a_text_column_of_a_table(self) -> None:
        self.assertRegex(self.forced(self.channel("sql"), "n\n1\nnull", "--csv", "table=t"), 'line 3: "null" in column "n"')

    def test_text_in_quotes_that_becomes_a_number_is_reported(self) -> None:
        for kind, flags in (("doc", []), ("sql", ["table=t"])):
            self.assertRegex(self.forced(self.channel(kind), '"id","zip"\n1,"90210"', "--csv", *flags), 'line 2: "90210" in column "zip"')
            self.assertEqual(self.load(self.channel(kind), '"id","zip"\n"1","90210"', "--csv", *flags), "")

    def test_day_numbers_are_reported_under_a_heading_for_dates(self) -> None:
        for kind, flags in (("log", []), ("sql", ["table=t"])):
            messages = self.forced(self.channel(kind), "Due date,salary,day\n45322,45322,31", "--csv", *flags)
            self.assertEqual(re.findall(r'line 2: .* in column "(.*)" .*count of days', messages), ["Due date"])

    def test_a_counter_names_the_column_of_a_bad_amount(self) -> None:
        self.assertRegex(self.load(self.channel("count"), "id,n\na,1.5", "--csv", "--value=n", code=USAGE), 'line 2: .*"n".*integer')

    def test_rounded_numbers_are_reported(self) -> None:
        long = "0.12345678901234567890123"
        row = f'\n{{"id": "a", "n": [{long}]}}\n'
        for content, flags in ((f"id,n\na,{long}", ["--csv", "--type", "n=number"]), (row, [])):
            self.assertRegex(self.forced(self.channel("doc"), content, *flags), f'line 2: "{long}" in column "n" is rounded')
        for flags, code, written in (([], FAILED, ["b"]), (["--force"], DONE, ["a", "b"])):
            name = self.channel("doc")
            self.assertIn("is rounded", self.load(name, row + '{"id": "b"}', "--follow", *flags, code=code))
            self.assertEqual([one["id"] for one in self.daemon.call("doc.list", channel=name)["entries"]], written)

    def test_a_column_without_values_gets_no_type(self) -> None:
        for kind, first in itertools.product(("sql", "tables"), ("id,n,note\n", "id,n,note\n1,,\n")):
            name = self.channel(kind)
            for content in (first, "id,n,note\n2,5,hello\n10,10,A7\n"):
                self.assertEqual(self.load(name, content, "table=t", "--csv", "--key", "id"), "")
            self.assertEqual(self.rows(name, "SELECT max(id), max(n), min(note) FROM t"), [[10, 10, "A7"]])
            self.assertRegex(self.load(name, "id,n\n3,19.90", "table=t", "--csv", code=USAGE), 'line 2: "19.90".*--type n=number')
            self.load(name, "id,n\n3,19.90", "table=t", "--csv", "--type", "n=number")
            self.assertEqual(self.rows(name, "SELECT max(n) FROM t"), [[19.9]])

    def test_the_flag_that_a_refusal_names_loads_the_file_without_a_warning(self) -> None:
        for definition, content, flags, rows in (
            ("(n INT)", "n\n02134", "--type n=number", [[2134]]),
            ("(n INT)", "n\n1\nn/a", "--missing n/a", [[1], [None]]),
            ("(n UUID)", "n\n12e3", "--type n=number", [[12000]]),
            ("(n TEXT)", "n\n'007", "--spreadsheet", [["007"]]),
            ("(n TEXT)", 'n\n="7"', "--as-is", [['="7"']]),
            ("(n INT)", "n\n4.00639E+12", "--type n=number", [[4006390000000]]),
            ("(n DATE)", "n\n45322", "--type n=number", [[45322]]),
            ("(n TIME)", "n\n0.5", "--type n=number", [[0.5]]),
            ("(n BOOLEAN)", "n\n2", "--type n=number", [[2]]),
            ("(n)", "n\n02134", "--type n=text", [["02134"]]),
            ("(n)", "n\n+4930123456", "--type n=text", [["+4930123456"]]),
            ("(n)", "n\n1.10", "--type n=text", [["1.10"]]),
            ("(k PRIMARY KEY, n)", "k,n\n1,1\n1,2", "--last-wins", [[1, 2]]),
            ("", "n\n1\n007", "--type n=text", [["1"], ["007"]]),
            ("", "n\n$4.55", "--type n=text", [["$4.55"]]),
            ("", "n\n19.90", "--type n=number", [[19.9]]),
            ("", "day\n45322", "--type day=number", [[45322]]),
        ):
            with self.subTest(definition=definition, content=content):
                name = self.channel("sql", definition)
                self.assertIn(flags.removesuffix(" n/a"), self.load(name, content, "table=t", "--csv", code=USAGE))
                self.assertEqual((self.load(name, content, "table=t", "--csv", *flags.split()), self.rows(name)), ("", rows))


class ConflictClauses(Case):
    def test_a_row_that_the_table_would_drop_fails(self) -> None:
        for kind, columns, last, forced in (
            ("sql", "mail UNIQUE ON CONFLICT REPLACE", "a", [[2, "a"]]),
            ("sql", "mail, UNIQUE (mail) on /* both */ conflict ignore", "a", [[1, "a"]]),
            ("tables", "mail NOT NULL ON CONFLICT IGNORE", None, [[1, "a"]]),
        ):
            with self.subTest(kind=kind, columns=columns):
                name = self.channel(kind, f"(id INTEGER PRIMARY KEY, {columns})")
                content = '{"id": 1, "mail": "a"}\n' + json.dumps({"id": 2, "mail": last})
                self.assertRegex(self.load(name, content, "table=T", code=FAILED), "line 2: .*constraint failed.*--force")
                self.assertEqual(self.rows(name), [])
                self.assertIn("can drop rows", self.load(name, content, "table=t", "--force"))
                self.assertEqual(self.rows(name), forced)

    def test_clauses_that_keep_all_rows_apply(self) -> None:
        name = self.channel("sql", "(n NOT NULL ON CONFLICT REPLACE DEFAULT 'ON CONFLICT IGNORE')")
        trigger = "CREATE TRIGGER note AFTER INSERT ON t BEGIN INSERT OR IGNORE INTO seen VALUES (1); END"
        self.daemon.call("sql.exec", channel=name, statements=[{"sql": "CREATE TABLE seen(n UNIQUE)"}, {"sql": trigger}])
        self.assertEqual(self.load(name, '{"n": 1}\n{"n": null}', "table=t"), "")
        self.assertEqual(self.rows(name), [[1], ["ON CONFLICT IGNORE"]])


class RoundTrips(Case):
    def entries(self, kind: str, channel: str) -> str:
        entries = self.daemon.call(f"{kind}.list", channel=channel)["entries"]
        return json.dumps([[kind != "log" and one.get("key", one.get("id")), one["value"]] for one in entries], sort_keys=True)

    def check_entries(self, seed: int) -> int:
        """Returns the number of CSV dumps that loaded without a warning."""
        chance, silent = random.Random(seed), 0
        for kind in ("kv", "doc", "log", "count"):
            source = self.channel(kind)
            self.daemon.call(f"{kind}.batch", channel=source, ops=random_values.operations(chance, kind))
            for flags in ([], ["--csv"], ["--spreadsheet"]):
                dump, warned = self.ctl("dump", source, *flags)
                if "`load` would" in warned:
                    self.assertTrue(flags)
                    continue
                copy = self.channel(kind)
                messages = self.load(copy, dump, *flags, *(["--force"] if flags else []))
                self.assertEqual(self.entries(kind, copy), self.entries(kind, source), (seed, kind, dump, messages))
                self.assertTrue(flags or not messages, (seed, messages))
                silent += bool(flags)
        return silent

    def check_table(self, seed: int) -> None:
        chance = random.Random(seed)
        kind = chance.choice(("sql", "tables"))
        definition, statements = random_values.table(chance)
        source = self.channel(kind, definition)
        self.daemon.call("sql.exec", channel=source, statements=statements)
        exact, _ = self.ctl("dump", source, "table=t")
        for flags in ([], ["--csv"], ["--spreadsheet"]):
            copy = self.channel(kind, definition)
            self.load(copy, self.ctl("dump", source, "table=t", *flags)[0], "table=t", "--force", *flags)
            self.assertEqual(self.ctl("dump", copy, "table=t")[0], exact, (seed, definition, flags))

    def test_random_values(self) -> None:
        self.assertGreater(sum(map(self.check_entries, range(2))), 4)
        self.check_table(1)

    @slow
    def test_many_random_values(self) -> None:
        for seed in range(2, 40):
            self.check_entries(seed)
            self.check_table(seed)

    def test_a_csv_dump_names_a_value_that_would_change(self) -> None:
        for values, warning in (
            ([{"n": 1}, {"n": "2"}], 'value "2" in row 2, column "n"'),
            ([{"n": "a"}, {"n": 2}], 'value 2 in row 2, column "n"'),
            ([{"n": None}], 'value null in row 1, column "n"'),
            ([{"n": ""}], 'value "" in row 1, column "n"'),
            ([{"value": 1}], 'heading "value"'),
            ([{" n": 1}], 'heading " n"'),
            ([{"n": "a", "m": 1}, {"n": "1"}], SILENT),
        ):
            name = self.channel("kv")
            self.daemon.call("kv.batch", channel=name, ops=[{"put": {"key": str(i), "value": one}} for i, one in enumerate(values)])
            self.assertRegex(self.ctl("dump", name, "--csv")[1], warning)
        name = self.channel("sql", "(zip TEXT)")
        self.load(name, "zip\n90210", "--csv", "table=t")
        self.assertRegex(self.ctl("dump", name, "table=t", "--csv")[1], '"90210" in row 1, column "zip", if it creates the table')


if __name__ == "__main__":
    unittest.main()
