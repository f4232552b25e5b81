#!/usr/bin/python3
"""ptwopctl exits with 0 only if it has printed or done everything, and an export replaces only an export.

Run it when you change `ctl/paging`, `ctl/prefix_deletion`, `ctl/remarks`, `rpc/methods/export_target.h`.
"""

import contextlib
import json
import os
import pathlib
import sqlite3
import subprocess
import unittest
from typing import Any

from ctl_csv_test import WithSql, numbers
from ctl_test import DONE, FAILED, UNREACHABLE, FakeDaemon, Folder, Live, on_terminal, refusal, run

QUERIES = (["query"], ["sql", "query", "shop"])
WIDE = "n, printf('%.*c', 100000, 'x')"  # Such rows fill a response before its limit on rows.


def rows(count: int) -> list[list[int]]:
    return [[n] for n in range(1, count + 1)]


def lines(count: int) -> bytes:
    return b"".join(b"%d\n" % n for n in range(count))


def responses(result: subprocess.CompletedProcess[bytes]) -> list[Any]:
    return [json.loads(line) for line in result.stdout.splitlines()]


class Queries(WithSql):
    def test_json_is_one_object_with_all_rows(self) -> None:
        for command in QUERIES:
            for flags in ([], ["--raw"]):
                result = self.json(*command, numbers(25_000), *flags)
                self.assertEqual((result["columns"], result["rows"], result["more"]), (["n"], rows(25_000), False))
                self.assertEqual(list(result), list(self.json(*command, "select 1")))
            self.assertEqual([row[0] for row in self.json(*command, numbers(100, WIDE))["rows"]], list(range(1, 101)))
            self.assertEqual(self.json(*command, "select 1 where 0")["rows"], [])

    def test_a_limit_counts_the_rows_of_all_pages(self) -> None:
        for limit, more in ((3, True), (10_000, True), (10_001, True), (25_000, False), (200_000, False)):
            result = self.json("query", numbers(25_000), f"limit={limit}")
            self.assertEqual((result["rows"], result["more"], "cursor" in result), (rows(min(limit, 25_000)), more, False))
        self.assertEqual(len(self.json("query", numbers(100, WIDE), "limit=90")["rows"]), 90)

    def test_a_terminal_gets_each_row_once(self) -> None:
        code, screen = on_terminal(self.daemon.socket_path, "query", numbers(12_000))
        self.assertEqual((code, [[int(line)] for line in screen.split() if line != b"N"]), (DONE, rows(12_000)))
        for option in ("limit=5", "cursor=true"):
            self.assertIn(b"There are more rows", on_terminal(self.daemon.socket_path, "query", numbers(1001), option)[1])

    def test_an_error_in_a_later_page_leaves_no_valid_json(self) -> None:
        output = self.ctl("query", numbers(25_000, "json(iif(n < 15000, n, '{'))"), code=FAILED)
        self.assertRaises(ValueError, json.loads, output)

    def test_a_caller_can_still_fetch_the_pages_itself(self) -> None:
        first = self.json("query", numbers(1500), "cursor=true")
        self.assertEqual(first["rows"] + self.json("query", "next", first["cursor"])["rows"], rows(1500))
        self.assertEqual(self.json("call", "query.run", json.dumps({"sql": numbers(1500)}))["rows"], rows(1000))

    def test_a_batch_prints_all_rows_or_fails(self) -> None:
        for sql, option, code, count in (
            (numbers(1500), "", DONE, 1500),
            (numbers(1500), "limit=7", DONE, 7),
            (numbers(100_001), "", FAILED, 100_000),
        ):
            result = run(self.daemon.socket_path, "batch", stdin=f'query run "{sql}" {option}\n'.encode())
            self.assertEqual((result.returncode, responses(result)[0]["result"]["rows"]), (code, rows(count)))

    def test_exec_fails_if_its_rows_are_cut(self) -> None:
        result = run(self.daemon.socket_path, "sql", "exec", "shop", json.dumps([{"sql": numbers(100, WIDE)}]))
        self.assertEqual(result.returncode, FAILED)
        self.assertIn(b"were run", result.stderr)

    def test_migrate_fails_if_a_partition_has_failed(self) -> None:
        self.daemon.call("channel.create", name="fleet", type="sql")
        self.ctl("sql", "fleet", "--partition", "van", "create table t(a)")
        self.ctl("sql", "migrate", "fleet", "1", '[{"sql": "create table u(a)"}]')
        statements = '[{"sql": "create table t(b)"}]'
        self.assertEqual(self.json("sql", "migrate", "fleet", "2", statements, code=FAILED)["failed"][0]["partition"], "van")
        self.ctl("batch", stdin=f"sql migrate fleet 2 '{statements}'\n".encode(), code=FAILED)
        self.ctl("sql", "fleet", "--partition", "van", "drop table t")
        self.assertNotIn("failed", self.json("sql", "migrate", "fleet", "2", statements))
        self.ctl("sql", "fleet", "--partition", "van", "select b from t")

    def test_a_migration_with_a_syntax_error_is_not_recorded(self) -> None:
        self.daemon.call("channel.create", name="empty", type="sql")
        for typo in ("creat table t(a)", "create table t(a", "create table t(a default 'x)"):
            refusal = self.daemon.refusal("sql.migrate", channel="empty", version=1, statements=[{"sql": typo}])
            self.assertIn("was not recorded", refusal.message)
        self.ctl("sql", "migrate", "empty", "1", '[{"sql": "create table t(a)"}, {"sql": "insert into t values (1)"}]')


class Listings(Live):
    def fill(self, name: str, count: int, kind: str = "kv", padding: str = "") -> None:
        self.daemon.call("channel.create", name=name, type=kind)
        step = 1 if padding else 500
        for start in range(0, count, step):
            ops = [
                {
                    "kv": {"put": {"key": f"k/{n:05}", "value": f"{n}{padding}"}},
                    "raft": {"put": {"key": f"k/{n:05}", "value": n}},
                    "doc": {"put": {"id": f"k/{n:05}", "value": {"n": n}}},
                    "log": {"add": {"value": n}},
                    "count": {"add": {"key": f"k/{n:05}", "by": n + 1}},
                }[kind]
                for n in range(start, min(count, start + step))
            ]
            if kind == "raft":
                self.daemon.call("raft.txn", channel=name, **{"if": [], "then": ops})
            else:
                self.daemon.call(f"{kind}.batch", channel=name, ops=ops)

    def test_raw_prints_all_entries_of_each_type(self) -> None:
        for kind in ("kv", "raft", "doc", "log", "count"):
            self.fill(kind, 1200, kind)
            printed = self.raw(kind, "list", kind).splitlines()
            self.assertEqual((len(printed), len(set(printed))), (1200, 1200), kind)
            page = self.json(kind, "list", kind)
            self.assertEqual((len(page["entries"]), bool(page["next"])), (100, True), kind)
        for limit in (3, 1000, 1001, 5000):
            self.assertEqual(self.raw("kv", "list", "kv", f"limit={limit}"), lines(min(limit, 1200)))
        self.assertEqual(self.raw("kv", "list", "kv", "reverse=true").split(), lines(1200).split()[::-1])
        self.assertEqual(self.raw("kv", "list", "kv", "--all", "limit=500"), lines(1200))

    def test_raw_continues_after_pages_that_large_values_have_shortened(self) -> None:
        self.fill("large", 8, padding=" " * 400_000)
        keys = json.dumps([f"k/{n:05}" for n in range(8)])
        for words, count in ((["list", "large"], 8), (["list", "large", "limit=7"], 7), (["get_many", "large", keys], 8)):
            self.assertEqual(self.raw("kv", *words).replace(b" ", b""), lines(count), words)

    def test_del_prefix_deletes_all_keys_or_the_limit(self) -> None:
        self.fill("doomed", 3500)
        self.ctl("kv", "put", "doomed", "other", "stays")
        for options, deleted, more in ((["limit=3"], 3, True), (["limit=1200"], 1200, True), ([], 2297, False)):
            result = self.json("kv", "del_prefix", "doomed", "k/", *options)
            self.assertEqual((result["deleted"], result["more"], "at" in result), (deleted, more, True))
        self.assertEqual(self.raw("kv", "list", "doomed"), b"stays\n")
        self.assertEqual(self.json("kv", "del_prefix", "doomed", "k/"), {"deleted": 0, "more": False})

    def test_del_prefix_in_a_batch_ends_before_the_next_line(self) -> None:
        self.fill("batched", 2500)
        result = run(self.daemon.socket_path, "batch", stdin=b"kv del_prefix batched k/\nkv put batched k/09999 new\n")
        self.assertEqual((result.returncode, responses(result)[0]["result"]["deleted"]), (DONE, 2500))
        self.assertEqual(self.raw("kv", "list", "batched"), b"new\n")


class FailingDaemons(Folder):
    def run_against(self, method: str, answers: list[Any], *words: str) -> subprocess.CompletedProcess[bytes]:
        remaining = iter(answers)
        with FakeDaemon(self.folder / "fake.sock", {method: lambda _: next(remaining)}) as fake:
            result: subprocess.CompletedProcess[bytes] = run(fake.path, *words)
            return result

    def test_a_listing_that_ends_early(self) -> None:
        page = {"entries": [{"key": "a", "value": 1}], "next": "c"}
        for then, code in ((b"", UNREACHABLE), (refusal(102, "not_found"), FAILED), ({**page, "entries": []}, UNREACHABLE)):
            result = self.run_against("kv.list", [page, then], "--raw", "kv", "list", "notes")
            self.assertEqual((result.returncode, result.stdout), (code, b"1\n"))
            self.assertIn(b"incomplete", result.stderr)

    def test_a_deletion_that_ends_early(self) -> None:
        for then, code in ((b"", UNREACHABLE), (refusal(-32603, "internal"), FAILED)):
            result = self.run_against("kv.del_prefix", [{"deleted": 1000, "more": True}, then], "kv", "del_prefix", "notes", "k")
            self.assertEqual((result.returncode, result.stdout), (code, b""))
            self.assertIn(b"1000 of the keys were deleted", result.stderr)

    def test_the_shell_fails_without_a_partition(self) -> None:
        page = {"columns": ["n"], "rows": [[1]], "more": False, "omitted": ["van"]}
        result = self.run_against("sql.query", [page], "--csv", "sql", "fleet", "--stale", "--partition", "*", "select n from t")
        self.assertEqual((result.returncode, result.stdout), (FAILED, b"n\r\n1\r\n"))
        self.assertIn(b"van", result.stderr)


class Exports(WithSql):
    COMMANDS = (["channel", "export", "notes"], ["sql", "export", "shop"])

    def setUp(self) -> None:
        self.ctl("sql", "shop", "create table if not exists t(a)")
        self.file: pathlib.Path = self.folder / self.id()

    def assert_kept(self, command: list[str]) -> None:
        before = self.file.read_bytes()
        result = run(self.daemon.socket_path, *command, str(self.file))
        self.assertEqual((result.returncode, self.file.read_bytes()), (FAILED, before), command)
        self.assertRegex(result.stderr, b"Nothing was exported.*overwrite=true.*exists")

    def edit(self, sql: str) -> None:
        with contextlib.closing(sqlite3.connect(self.file)) as db:
            db.executescript(sql)

    def test_another_file_needs_overwrite(self) -> None:
        for command in self.COMMANDS:
            self.file.write_text("my notes")
            self.assert_kept(command)
            self.assertEqual(self.json(*command, str(self.file), "overwrite=true")["bytes"], self.file.stat().st_size)

    def test_an_empty_file_and_an_earlier_export_are_replaced(self) -> None:
        for command, other in zip(self.COMMANDS, reversed(self.COMMANDS), strict=True):
            self.file.write_bytes(b"")
            exports = set()
            for n in range(3):
                self.ctl("kv", "put", "notes", "k", str(n))
                self.ctl("sql", "shop", "insert into t values (1)")
                self.ctl(*command, str(self.file))
                exports.add(self.file.read_bytes())
            self.assertEqual(len(exports), 3)
            self.assert_kept(other)

    def test_a_database_of_the_user_is_kept(self) -> None:
        export = self.COMMANDS[1]
        self.edit("create table mine(a)")
        self.assert_kept(export)
        for change in ("insert into t values (2)", "pragma journal_mode=wal; insert into t values (2)", "vacuum"):
            self.ctl(*export, str(self.file), "overwrite=true")
            self.edit("select * from t; pragma integrity_check")
            self.ctl(*export, str(self.file))
            self.edit(change)
            self.assert_kept(export)

    def test_a_pipe_is_never_replaced(self) -> None:
        os.mkfifo(self.file)
        for command in self.COMMANDS:
            self.ctl(*command, str(self.file), "overwrite=true", code=FAILED)
            self.assertTrue(self.file.is_fifo())

    def test_a_key_export_keeps_the_file_beside_it(self) -> None:
        beside = pathlib.Path(f"{self.file}.new")
        beside.write_text("another key")
        self.ctl("identity", "export", str(self.file), "clear=true")
        self.assertEqual(beside.read_text(), "another key")


class LargeValues(Live):
    def test_the_refusal_names_the_limit_for_a_value(self) -> None:
        for size in (3 << 20, 5 << 20):
            result = run(self.daemon.socket_path, "kv", "put", "notes", "photo", "--bytes", "-", stdin=bytes(size))
            self.assertNotEqual(result.returncode, DONE)
            self.assertIn(b"A value may have 900 KiB", result.stderr)


if __name__ == "__main__":
    unittest.main()
