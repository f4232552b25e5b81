#!/usr/bin/python3
"""ptwopctl --csv and --spreadsheet: cells read back as they were, and an export is complete or fails.

Run it when you change `ctl/csv/writer`, `ctl/paging`.
"""

import codecs
import csv
import io
import json
import subprocess
import unittest

from ctl_test import (
    DONE,
    FAILED,
    LIMIT_S,
    PTWOPCTL,
    UNREACHABLE,
    USAGE,
    FakeDaemon,
    Folder,
    Live,
    clean_environment,
    on_terminal,
    refusal,
    run,
)


def rows_of(output, encoding="utf-8"):
    return list(csv.reader(io.StringIO(output.decode(encoding), newline="")))


def numbers(count, columns="n"):
    """A query for the rows 1 to `count`."""
    return f"with recursive c(n) as (select 1 union all select n + 1 from c where n < {count}) select {columns} from c"


class WithSql(Live):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.daemon.call("channel.create", name="shop", type="sql")


class Cells(WithSql):
    COMMANDS = (["query"], ["sql", "query", "shop"], ["sql", "shop"])
    SELECT = """select '=1+1' as "@a", 'Zoë, "x"' as b, -5 as c, '007' as d, 9007199254740993 as e, null as f"""

    def test_csv_is_exact_and_warns_once(self):
        for command in self.COMMANDS:
            result = run(self.daemon.socket_path, "--csv", *command, self.SELECT)
            self.assertEqual(result.returncode, DONE, result.stderr)
            self.assertEqual(rows_of(result.stdout), [["@a", *"bcdef"], ["=1+1", 'Zoë, "x"', "-5", "007", "9007199254740993", ""]])
            self.assertEqual(result.stderr.count(b"--spreadsheet"), 1, command)

    def test_a_heading_alone_causes_the_warning_and_a_number_does_not(self):
        self.assertIn(b"--spreadsheet", run(self.daemon.socket_path, "--csv", "query", 'select 1 as "=A1"').stderr)
        self.ctl("kv", "put", "notes", "frost", "-5.5")
        self.assertEqual(self.ctl("--csv", "query", "select value, -1 as n from notes"), b"value,n\r\n-5.5,-1\r\n")

    def test_spreadsheet_keeps_text_as_text(self):
        for command in self.COMMANDS:
            output = self.ctl("--spreadsheet", *command, self.SELECT)
            self.assertTrue(output.startswith(codecs.BOM_UTF8), command)
            self.assertEqual(
                rows_of(output, "utf-8-sig"), [["'@a", *"bcdef"], ["'=1+1", 'Zoë, "x"', "-5", "'007", "'9007199254740993", ""]]
            )

    def test_several_results_in_the_shell_share_one_mark_and_one_warning(self):
        script = b".headers off\nselect '=1';\nselect '=2';\n"
        self.assertEqual(self.ctl("sql", "shop", stdin=b".mode spreadsheet\n" + script), codecs.BOM_UTF8 + b"'=1\r\n'=2\r\n")
        result = run(self.daemon.socket_path, "sql", "shop", stdin=b".mode csv\n" + script)
        self.assertEqual((result.stdout, result.stderr.count(b"--spreadsheet")), (b"=1\r\n=2\r\n", 1))

    def test_a_terminal_gets_plain_lines(self):
        for flag in ("--csv", "--spreadsheet"):
            self.assertEqual(on_terminal(self.daemon.socket_path, flag, "query", "select 1 as a, 2 as b"), (DONE, b"a,b\n1,2\n"))

    def test_the_flags_are_refused_where_they_would_do_nothing(self):
        for flag in ("--csv", "--spreadsheet"):
            for words in (
                ["kv", "list", "notes"],
                ["status"],
                ["man", "ptwopd"],
                ["call", "query.run", '["select 1"]'],
                ["query", "select 1", "--json"],
            ):
                result = run(self.daemon.socket_path, flag, *words)
                self.assertEqual((result.returncode, result.stdout), (USAGE, b""), words)
                self.assertIn(flag.encode(), result.stderr)
            result = run(self.daemon.socket_path, "batch", stdin=f"query run 'select 1' {flag}\n".encode())
            self.assertEqual((result.returncode, "error" in json.loads(result.stdout)), (FAILED, True))


class AllRows(WithSql):
    def test_query_writes_all_pages_under_one_heading(self):
        rows = rows_of(self.ctl("--spreadsheet", "query", numbers(25_000)), "utf-8-sig")
        self.assertEqual(rows, [["n"], *([str(n)] for n in range(1, 25_001))])

    def test_pages_that_end_at_the_size_limit(self):
        rows = rows_of(self.ctl("--csv", "query", numbers(100, "n, printf('%.*c', 100000, 'x')")))[1:]
        self.assertEqual(rows, [[str(n), "x" * 100_000] for n in range(1, 101)])

    def test_an_explicit_limit_is_honoured(self):
        for command, limit in ((["query"], 3), (["query"], 10_001), (["sql", "query", "shop"], 3)):
            self.assertEqual(len(rows_of(self.ctl("--csv", *command, numbers(25_000), f"limit={limit}"))), 1 + limit)
        self.ctl("--csv", "query", "select 1", "limit=0", code=FAILED)

    def test_writes_during_an_export_are_not_in_it(self):
        self.daemon.call("channel.create", name="moving", type="kv")
        self.daemon.call("kv.batch", channel="moving", ops=[{"put": {"key": key, "value": 1}} for key in "ab"])
        sql = numbers(20_000, "key, value, n").replace("n from c", "n from moving cross join c")
        command = [PTWOPCTL, "--socket", str(self.daemon.socket_path), "--csv", "query", sql]
        with subprocess.Popen(command, stdout=subprocess.PIPE, env=clean_environment()) as export:
            output = export.stdout.readline()  # The pipe holds less than the rows of "a".
            self.daemon.call("kv.batch", channel="moving", ops=[{"put": {"key": key, "value": 2}} for key in "bc"])
            output += export.stdout.read()
            self.assertEqual(export.wait(LIMIT_S), DONE)
        self.assertEqual(rows_of(output)[1:], [[key, "1", str(n)] for key in "ab" for n in range(1, 20_001)])

    def test_an_error_in_a_later_page_fails_the_export(self):
        result = run(self.daemon.socket_path, "--csv", "query", numbers(25_000, "json(iif(n < 15000, n, '{'))"))
        self.assertEqual(result.returncode, FAILED)
        self.assertIn(b"incomplete: it ends after 10000 rows", result.stderr)

    def test_a_full_disk_ends_an_endless_export(self):
        with open("/dev/full", "wb") as full:
            result = run(self.daemon.socket_path, "--csv", "query", numbers(1 << 60), stdout=full)
        self.assertEqual(result.returncode, FAILED)
        self.assertIn(b"No space left", result.stderr)

    def test_sql_query_writes_all_rows(self):
        self.assertEqual(len(rows_of(self.ctl("--csv", "sql", "query", "shop", numbers(1500)))), 1501)
        self.assertEqual(len(rows_of(self.ctl("--csv", "sql", "query", "shop", numbers(100, "printf('%.*c', 100000, 'x')")))), 101)

    def test_raw_does_not_drop_the_rows_of_sql_query(self):
        self.assertEqual(json.loads(self.raw("sql", "query", "shop", "select 7"))["rows"], [[7]])


class OtherDaemons(Folder):
    def export(self, answers):
        with FakeDaemon(self.folder / "fake.sock", answers) as fake:
            return run(fake.path, "--csv", "query", "select n from t", "timeout_ms=1m"), fake.calls

    def test_a_refused_parameter_is_not_left_out(self):
        refused = Exception({"code": -32602, "message": 'query.run has no parameter "cursor".'})
        result, calls = self.export({"query.run": lambda _: refused})
        self.assertEqual((result.stdout, len(calls)), (b"", 1))
        self.assertNotEqual(result.returncode, DONE)
        self.assertIn(b"may be older than ptwopctl", result.stderr)

    def test_more_rows_without_a_cursor(self):
        result, _ = self.export({"query.run": {"columns": ["n"], "rows": [[1]], "more": True}})
        self.assertEqual((result.returncode, result.stdout), (FAILED, b"n\r\n1\r\n"))
        self.assertIn(b"incomplete", result.stderr)

    def test_a_daemon_that_stops_between_pages(self):
        first = {"columns": ["n"], "rows": [[1]], "more": True, "cursor": "c"}
        for then, code in ((b"", UNREACHABLE), (refusal(102, "not_found"), FAILED), ({**first, "rows": []}, FAILED)):
            result, calls = self.export({"query.run": first, "query.next": then})
            self.assertEqual(result.returncode, code)
            self.assertIn(b"incomplete", result.stderr)
            self.assertEqual(calls[1], ("query.next", {"cursor": "c", "limit": 10_000, "timeout_ms": 60_000}))


if __name__ == "__main__":
    unittest.main()
