#!/usr/bin/python3
"""ptwopctl load and dump: data survives both, a bad file writes nothing, and a repeated load adds nothing twice.

`ptwopctl load` and `dump`: round trips, CSV types, JSON arrays, duplicate and nested keys, bad rows, and repeats after an
interruption. `load --follow`: bad lines, restarts, signals and the role `send`.

Run it when you change `ctl/bulk`, `rpc/methods/batch`.
"""

import codecs
import csv
import fcntl
import io
import itertools
import json
import os
import pathlib
import re
import signal
import subprocess
import time
import unittest

from ctl_test import (
    DONE,
    FAILED,
    LIMIT_S,
    PTWOPCTL,
    UNREACHABLE,
    USAGE,
    FakeDaemon,
    Live,
    on_terminal,
    refusal,
    run,
)
from daemon import Daemon, wait_until

LINK = {"/": "bafyreidykglsfhoixmivffc5uwhcgshx4j465xwqntbmu43nb2dzqwfvae"}
BYTES = {"/": {"bytes": "AP8Q"}}
VALUES = [
    None,
    True,
    0,
    -(2**63),
    2**63 - 1,
    1.0,
    0.1,
    1e300,
    "",
    "007",
    "a\r\nb\x00\x1b\u2028 \U0001f600",
    [],
    {},
    [1, [2, {"a": None}]],
    LINK,
    BYTES,
    {"value": 1},
    {"id": "inner", "key": LINK, "expires_ms": 5},
    "x" * ((900 << 10) - 5),
]
BATCH = 2000
NAMES = (f"c{number}" for number in itertools.count())


def lines_of(rows):
    return "".join(json.dumps(row) + "\n" for row in rows).encode()


def exact(value):
    """For comparisons in which 1, 1.0 and True differ."""
    return json.dumps(value, sort_keys=True)


class Bulk(Live):
    def channel(self, kind):
        return self.daemon.call("channel.create", name=next(NAMES), type=kind)["name"]

    def file(self, content, suffix=".csv"):
        path = self.folder / (next(NAMES) + suffix)
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return str(path)

    def attempt(self, *arguments, code=DONE, path=None, **options):
        """Returns standard output and standard error, as text."""
        result = run(path or self.daemon.socket_path, *arguments, **options)
        self.assertEqual(result.returncode, code, (arguments, result.stderr))
        return result.stdout.decode(), result.stderr.decode()

    def entries(self, kind, name):
        found, after = [], None
        with self.daemon.connect(validate=False) as connection:
            while True:
                page = connection.call(f"{kind}.list", channel=name, limit=1000, after=after)
                found += page["entries"]
                if not (after := page["next"]):
                    return found

    def contents(self, kind, name):
        entries = self.entries(kind, name)
        return [one["value"] for one in entries] if kind == "log" else {one.get("key", one.get("id")): one["value"] for one in entries}

    def loads(self, kind, content, expected, *flags, suffix=".csv", warning=None):
        name = self.channel(kind)
        _, messages = self.attempt("load", name, self.file(content, suffix), *flags)
        self.assertEqual(exact(self.contents(kind, name)), exact(expected))
        self.assertRegex(messages, warning or r"\A\Z")

    def refuses(self, kind, content, message, *flags, suffix=".csv"):
        name = self.channel(kind)
        _, messages = self.attempt("load", name, self.file(content, suffix), *flags, code=USAGE)
        self.assertRegex(messages, message)
        self.assertIn("Nothing was written", messages)
        self.assertEqual(self.entries(kind, name), [])

    def needs_force(self, kind, content, expected, message, suffix=".csv"):
        self.refuses(kind, content, message + ".*--force", suffix=suffix)
        self.loads(kind, content, expected, "--force", suffix=suffix, warning=message)


class RoundTrip(Bulk):
    def copy(self, kind, name):
        other = self.channel(kind)
        dump = self.ctl("dump", name)
        self.assertEqual(self.json("load", other, "-", stdin=dump)["written"], dump.count(b"\n"))
        self.assertEqual(exact(self.contents(kind, other)), exact(self.contents(kind, name)))
        if kind != "log":
            self.assertEqual(self.ctl("dump", other), dump)
        return other

    def test_keys_and_documents_keep_values_and_expiry_times(self):
        for kind, key, values in (("kv", "key", VALUES), ("doc", "id", [{}, *({"id": value} for value in VALUES[:-1])])):
            name = self.channel(kind)
            ops = [
                {"put": {key: f'{number}\n"', "value": value, "ttl_ms": 3_600_000 * (number % 2) or None}}
                for number, value in enumerate(values)
            ]
            self.daemon.call(f"{kind}.batch", channel=name, ops=ops)
            other = self.copy(kind, name)
            before, after = (self.daemon.call(f"{kind}.get", channel=one, **{key: '1\n"'})["expires_ms"] for one in (name, other))
            self.assertEqual(after, before)

    def test_a_log_keeps_its_order_and_equal_entries(self):
        name = self.channel("log")
        for values in (VALUES, [number % 7 for number in range(BATCH + 500)]):
            self.daemon.call("log.batch", channel=name, ops=[{"add": {"value": value}} for value in values])
        self.assertEqual(exact(self.contents("log", self.copy("log", name))[: len(VALUES)]), exact(VALUES))

    def test_counters(self):
        name = self.channel("count")
        for number, by in enumerate((0, -5, 2**63 - 1, -(2**63))):
            self.daemon.call("count.add", channel=name, key=f"00{number}", by=by)
        self.copy("count", name)

    def test_an_empty_channel(self):
        self.copy("kv", self.channel("kv"))
        self.loads("kv", self.ctl("dump", self.channel("kv"), "--csv"), {})

    def test_an_expired_row_does_not_replace_a_value(self):
        name = self.channel("kv")
        self.daemon.call("kv.put", channel=name, key="a", value="current")
        rows = [{"key": "a", "value": "old", "expires_ms": 1000}, {"key": "b", "value": 1, "expires_ms": None}]
        output, messages = self.attempt("load", name, "-", stdin=lines_of(rows))
        self.assertEqual(json.loads(output) | {"at": None}, {"written": 1, "repeated": 0, "expired": 1, "at": None})
        self.assertIn("expired", messages)
        self.assertEqual(self.contents("kv", name), {"a": "current", "b": 1})

    def test_a_listing_loads_like_a_dump(self):
        name = self.channel("doc")
        self.daemon.call("doc.put", channel=name, id="a", value={"n": 1})
        for kind in ("doc", "kv"):
            self.loads(kind, self.ctl("doc", "list", name, "--all"), {"a": {"n": 1}}, suffix=".jsonl")


class Forms(Bulk):
    def test_key_and_value_columns(self):
        people = "name,age,city\nann,31,Oslo\n007,,Rome\n"
        for kind in ("kv", "doc"):
            self.loads(kind, people, {"ann": {"age": 31, "city": "Oslo"}, "007": {"city": "Rome"}}, "--key", "name")
        self.loads("kv", people, {"Oslo": 31, "Rome": None}, "--key=city", "--value=age")
        self.loads("log", people, [{"name": "ann", "age": 31, "city": "Oslo"}, {"name": "007", "city": "Rome"}])
        self.loads("kv", "key,value\na,x\nb,y\na,\n", {"a": "", "b": "y"}, "--last-wins")
        self.loads("doc", "ID,value\n1,2\n", {"1": {"value": 2}})
        self.loads("count", "page,hits,note\na,2,x\nb,-1,y\na,+03,z\n", {"a": 5, "b": -1}, "--key", "page", "--value", "hits")
        self.loads("kv", "a,1\n", {"a": 1}, "--no-header", "--key", "c1", "--value", "c2")

    def test_rows_that_only_resemble_a_dump_keep_all_their_fields(self):
        reading = {"id": 1, "value": 3.5, "time_ms": 7}
        self.loads("log", lines_of([reading, 5, "x"]), [reading, 5, "x"], suffix="")
        self.loads("kv", lines_of([reading]), {"1": {"value": 3.5, "time_ms": 7}}, suffix="")
        rows = lines_of([{"id": "a", "value": {"n": 1}}, {"id": "b", "value": {}, "unit": "m"}])
        self.refuses("doc", rows, "line 2: .*--whole-row", suffix="")
        self.loads("doc", rows, {"a": {"value": {"n": 1}}, "b": {"value": {}, "unit": "m"}}, "--whole-row", suffix="")

    def test_a_column_is_converted_only_if_no_cell_loses_anything(self):
        for cells, values in (
            (["1", "-9223372036854775808", "9007199254740993"], [1, -(2**63), 2**53 + 1]),
            (["0.1", "2.0", "0.0001", "1e-05", "100000.0", "3"], [0.1, 2.0, 0.0001, 1e-05, 100000.0, 3]),
            (["true", "FALSE", "null", '{"a": [1]}', json.dumps(BYTES), json.dumps(LINK)], [True, False, None, {"a": [1]}, BYTES, LINK]),
        ):
            self.loads("log", self.column(cells), values, "--value", "v")
        for odd in ("007", "1.10", "+1", "-0", " 1", "1e5", "9223372036854775808", "0.12345678901234567890", '"1"', "NaN", "1,234", "[1"):
            cells = ["1"] * 60 + [odd]
            self.loads("log", self.column(cells), cells, "--value", "v", warning="line 62: .*--type v=number")

    @staticmethod
    def column(cells):
        text = io.StringIO()
        csv.writer(text, quoting=csv.QUOTE_ALL).writerows([["v"], *([cell] for cell in cells)])
        return text.getvalue()

    def test_declared_types(self):
        prices = "key,price,zip\na,19.90,12345\n"
        self.loads("kv", prices, {"a": {"price": 19.9, "zip": "12345"}}, "--type", "price=number", "--type", "zip=text")
        self.loads("kv", prices, {"a": {"price": "19.90", "zip": "12345"}}, "--text")
        self.loads("kv", "key;n\na;1.234\n", {"a": {"n": "1.234"}}, warning="stored as text")
        self.loads("kv", "key,n\nNA,1\nb,NA\n", {"NA": {"n": 1}, "b": {}}, "--missing", "NA")
        german = "key;n\na;1.234\nb;2,5\n"
        self.refuses("kv", german, "line 2: .*--decimal", "--type", "n=number")
        self.loads("kv", german, {"a": {"n": 1234}, "b": {"n": 2.5}}, "--type", "n=number", "--decimal", "comma")
        self.refuses("kv", "key,n\na,1\nb,12 kg\n", 'line 3: "12 kg" in column "n" is not a number', "--type", "n=number")
        self.refuses("kv", "key,n\na,9223372036854775808\n", "line 2: .*64-bit", "--type", "n=number")
        self.refuses("kv", prices, '"cost".*"price"', "--type", "cost=number")

    def test_files_as_people_save_them(self):
        expected = {"a": {"name": "Zoë"}}
        self.loads("kv", "key\tname\r\na\tZoë\r\n".encode("utf-16"), expected, suffix=".TSV")
        self.loads("kv", "key;name\na;Zoë".encode("cp1252"), expected, "--csv", "--encoding", "WINDOWS-1252", suffix=".txt")
        self.refuses("kv", "Staff\nkey,name\na,Zoë\n", "--header-line 2")
        self.loads("kv", "Staff\nkey,name\na,Zoë\n", expected, "--header-line", "2")
        for encoding, end in (("utf-8-sig", "\r\n"), ("utf-16", "\n"), ("utf-8", "\r")):
            self.loads("kv", f'{end}{{"key": "a", "name": "Zoë"}}{end} '.encode(encoding), expected, "--jsonl")

    def test_an_encoding_is_never_guessed(self):
        for text, suffix in (("key,name\na,Zoë\n", ".csv"), ('"key","name"\na,Zoë', ".csv"), ('{"key": "a", "name": "Zoë"}\n', ".jsonl")):
            for start, encoding in itertools.product(("", "\r\n"), ("UTF-16LE", "UTF-16BE", "UTF-32LE", "CP1252")):
                content = (start + text).encode(encoding)
                self.refuses("kv", content, "--encoding" if encoding == "CP1252" else "line 1: .*zero byte.*--encoding", suffix=suffix)
                self.loads("kv", content, {"a": {"name": "Zoë"}}, "--encoding", encoding, suffix=suffix)

    def test_pipes_leave_no_file_behind(self):
        temporary = self.folder / "temporary"
        temporary.mkdir()
        for source in ("-", "/dev/stdin"):
            name = self.channel("kv")
            self.ctl("load", name, source, "--csv", stdin=b"key;value\na;1\n", environment={"TMPDIR": str(temporary)})
            self.assertEqual(self.contents("kv", name), {"a": 1})
        self.assertEqual(os.listdir(temporary), [])
        self.assertIn("TMPDIR", self.attempt("load", name, "-", environment={"TMPDIR": str(temporary / "none")}, code=USAGE)[1])
        self.assertIn("standard input, line 2", self.attempt("load", name, "-", "--csv", stdin=b"key,value\na\n", code=USAGE)[1])

    def test_the_copy_of_a_pipe_is_encrypted(self):
        name, rows = self.channel("log"), ["confidential!"] * 30_000  # lines of 16 bytes, so all chunks are equal
        command = [PTWOPCTL, "--socket", self.daemon.socket_path, "load", name, "-"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
            process.stdin.write(lines_of(rows))
            process.stdin.flush()
            (copy,) = (one for one in pathlib.Path(f"/proc/{process.pid}/fd").iterdir() if "/ptwopctl-" in os.readlink(one))
            stored = copy.read_bytes()
        self.assertGreater(len(stored), 200_000)
        self.assertEqual((stored.count(b"confidential"), stored.count(stored[:16])), (0, 1))
        self.assertEqual(self.contents("log", name), rows)

    def test_stray_quotes_in_tsv(self):
        text = 'key\tvalue\na\t"Heroes\nb\tLow\nc\tsingle 12"\n'
        merged = {"a": "Heroes\nb\tLow\nc\tsingle 12"}
        self.needs_force("kv", text, merged, "line 2: a quote merges.*--no-quotes", suffix=".tsv")
        self.loads("kv", text, merged, "--quotes", suffix=".tsv")
        self.loads("kv", text, {"a": '"Heroes', "b": "Low", "c": 'single 12"'}, "--no-quotes", suffix=".tsv")
        self.needs_force("log", 'title\n"a\nb"\n', [{"title": "a\nb"}], "line 2: a quote merges", suffix=".tsv")


class Keys(Bulk):
    def test_rows_that_replace_each_other_are_refused(self):
        text, warning = "id,n\na,1\nb,2\nb,3\na,4\n", 'line 4: the key "b" already occurred on line 3.* 2 of 4 rows.*--last-wins.*--key'
        for kind in ("kv", "doc"):
            self.needs_force(kind, text, {"a": {"n": 4}, "b": {"n": 3}}, warning)
            self.loads(kind, text, {"a": {"n": 4}, "b": {"n": 3}}, "--last-wins")
        self.loads("kv", text, {"a": {"n": 4}, "b": {"n": 3}}, "--skip", "2")
        self.needs_force("kv", lines_of([{"id": 1}, {"id": "1"}]), {"1": {}}, "1 of 2 rows", suffix="")

    def test_distant_duplicates_are_found_with_and_without_a_temporary_file(self):
        path = self.file(lines_of({"key": str(number % 4000).ljust(1000, "x")} for number in range(4700)), "")
        for folder in (self.folder, self.folder / "none"):
            output, messages = self.attempt("load", self.channel("kv"), path, "--force", environment={"TMPDIR": str(folder)})
            self.assertRegex(messages, r"line 4001: .* on line 1\.")
            self.assertEqual((json.loads(output)["written"], json.loads(output)["replaced"]), (4700, 700))

    def test_a_choice_between_key_fields_is_reported(self):
        text = "id,key\n1,C\n"
        self.loads("kv", text, {"C": {"id": 1}}, warning='from "key", but "id".*--key')
        self.loads("doc", text, {"1": {"key": "C"}}, warning='from "id", but "key"')
        self.loads("kv", text, {"1": {"key": "C"}}, "--key", "id")
        self.loads("doc", '{"ID": 1, "_id": 2}', {"2": {"ID": 1}}, suffix="", warning='from "_id", but "ID"')

    def test_nested_fields(self):
        row = '{"_id": {"$oid": "65a1"}, "value": {"name": "ann", "age": 31}}\n'
        for flags in ([], ["--key", "_id.$oid"]):
            self.loads("doc", row, {"65a1": {"value": {"name": "ann", "age": 31}}}, *flags, suffix="")
        self.loads("doc", row, {"ann": {"_id": {"$oid": "65a1"}, "value": {"age": 31}}}, "--key", "value.name", suffix="")
        self.loads("count", row, {"ann": 31}, "--key", "value.name", "--value", "value.age", suffix="")
        self.loads("kv", '{"a": {"b": 1}, "a.b": 2}', {"2": {"a": {"b": 1}}}, "--key", "a.b", suffix="")
        self.refuses("doc", row, r"--key '_id\.\$oid'", "--key", "_id", suffix="")
        self.refuses("doc", row, "single quotes", "--key", "_id.", suffix="")
        self.refuses("doc", row + '{"_id": {}}', "line 2: the key .* missing", suffix="")


class Arrays(Bulk):
    def test_each_element_is_a_row(self):
        values = [*VALUES[:-1], "],[{", "\\", '\\"}', "é" * 70_000]
        rows = [{"id": number, "v": value} for number, value in enumerate(values)]
        for indent, encoding in ((None, "utf-8"), (2, "utf-8-sig"), ("\t", "utf-16")):
            text = json.dumps(rows, indent=indent, ensure_ascii=False).replace("\n", "\r\n").encode(encoding)
            self.loads("doc", text, {str(row["id"]): {"v": row["v"]} for row in rows}, suffix=".json")
        self.loads("log", json.dumps(values, indent=1), values[2:], "--skip", "2", suffix="")
        self.loads("kv", " [ ] ", {}, suffix="")

    def test_arrays_as_entries_of_a_log(self):
        self.loads("log", "[1,2]\n[3]\n", [[1, 2], [3]], suffix="")
        self.loads("log", "[[1,2]\n,[3]]", [[1, 2], [3]], suffix="")
        self.loads("log", "[1,2]\n", [1, 2], suffix="", warning="--whole-row")
        for flag in ("--whole-row", "--jsonl"):
            self.loads("log", "[1,2]\n", [[1, 2]], flag, suffix="")

    def test_a_bad_array_writes_nothing(self):
        good = '[{"id":"é"}, {"id":2}]'
        for size in range(1, len(good)):
            self.refuses("kv", good[:size], "line 1", suffix="")
        for text, message in (
            (good + good, "text after the array"),
            (good.replace("2", "x"), "line 1, column 20:"),
            (good.replace("2", "null"), "line 1, row 2: the key"),
            (good.replace(",", "\n"), "line 2"),
            (good.replace("]", ",\n]"), "line 2.*extra comma"),
            ('[\n{"id":[' + "1,\n" * (2 << 20), "line 2: .*4 MiB"),
        ):
            self.refuses("kv", text, message, suffix="")

    def test_an_array_may_be_larger_than_a_request(self):
        text = json.dumps([{"id": number, "n": 1, "unused": "x" * 10_000} for number in range(1000)])
        self.assertEqual(self.json("load", self.channel("kv"), "-", "--value", "n", stdin=text.encode())["written"], 1000)


class ReservedKey(Bulk):
    VALUE = {"routes": {"/": "home"}}
    MESSAGE = '"/routes": the key "/" is reserved.*"home" is not a CID.*rename the key.*string of JSON'

    def test_load(self):
        self.refuses("doc", lines_of([{"id": "a"} | self.VALUE]), "line 1: .*" + self.MESSAGE, suffix="")
        self.refuses("doc", lines_of([{"id": "a", "/": "home"}]), "top level.*rename the key", suffix="")
        text = 'id,routes\na,{"/":"home"}\n'
        self.refuses("doc", text, f"line 2: .*{self.MESSAGE}.*--type COLUMN=text")
        self.loads("doc", text, {"a": {"routes": '{"/":"home"}'}}, "--type", "routes=text")

    def test_every_method_names_the_path_and_accepts_the_remedies(self):
        for method, params, prefix in (
            ("kv.put", lambda v: {"key": "a", "value": v}, ""),
            ("doc.put", lambda v: {"id": "a", "value": v}, ""),
            ("doc.patch", lambda v: {"id": "a", "patch": v}, ""),
            ("log.add", lambda v: {"value": v}, ""),
            ("raft.put", lambda v: {"key": "a", "value": v}, ""),
            ("kv.batch", lambda v: {"ops": [{"del": {"key": "b"}}, {"put": {"key": "a", "value": v}}]}, "Operation 2"),
            ("doc.batch", lambda v: {"ops": [{"put": {"id": "a", "value": v}}]}, "Operation 1"),
            ("log.batch", lambda v: {"ops": [{"add": {"value": v}}]}, "Operation 1"),
            ("raft.txn", lambda v: {"if": [], "then": [{"put": {"key": "a", "value": v}}]}, 'Step 1 of "then"'),
            ("sql.query", lambda v: {"sql": "select ?, ?", "args": [1, v]}, "Argument 2"),
        ):
            with self.subTest(method):
                name = self.channel(method.split(".")[0])
                self.assertRegex(str(self.daemon.refusal(method, channel=name, **params(self.VALUE))), f"{prefix}.*{self.MESSAGE}")
                for routes in ({"index": "home"}, '{"/": "home"}'):
                    self.daemon.call(method, channel=name, **params({"routes": routes}))

    def test_every_refused_part_has_a_path(self):
        name = self.channel("kv")
        for part, reason in (({"/": 1}, "reserved"), ({"/a": 1, "/": 2}, "reserved"), ({"/": {"bytes": "!"}}, "base64"), (2**64, "64-bit")):
            value, message = {"a": [0, {"b/~": part}]}, f'"/a/1/b~1~0": .*{reason}'
            self.assertRegex(str(self.daemon.refusal("kv.put", channel=name, key="a", value=value)), message)
            self.refuses("log", lines_of([value]), message, suffix="")


class Refusals(Bulk):
    def test_a_bad_row_is_named_and_nothing_is_written(self):
        self.refuses("kv", "key,value\n" + '"two\nlines",1\n' * BATCH + "a,1\nb,1,2\n", f"line {2 * BATCH + 3}: it has 3 cells")
        self.refuses("kv", "key,value\n" + "a,1\n" * (2 * BATCH + 1) + ",1\n", f"line {2 * BATCH + 3}: the key")
        self.refuses("count", "key,value\na,1\nb,1.5\n", "line 3: .*integer")
        self.refuses("count", "key,value\na,1\nb,\n", "line 3: .*integer")
        deep = '{"key":"b","value":%s}'
        for bad in (
            '{"key":"b","value":1',
            '{"key":"b","value":NaN}',
            '{"value":1}',
            '{"key":1.5,"value":1}',
            '{"key":"b"}',
            "[]",
            '{"key":"b","value":{"/":"no"}}',
            '{"key":"b","value":18446744073709551616}',
            '{"key":"b","value":1,"expires_ms":"soon"}',
            json.dumps({"key": "b", "value": 1, "expires_ms": 2**53}),
            json.dumps({"key": "k" * 1025, "value": 1}),
            json.dumps({"key": "b", "value": "x" * (900 << 10)}),
            json.dumps({"key": "b", "value": "\x01" * (800 << 10)}),
            deep % ("[" * 60 + "]" * 60),
        ):
            with self.subTest(bad=bad[:60]):
                self.refuses("kv", '{"key":"a","value":1}\n\n' + bad, "line 3[:,]", suffix=".jsonl")
        self.loads("kv", deep % ("[" * 59 + "]" * 59), {"b": json.loads("[" * 59 + "]" * 59)}, suffix="")
        self.refuses("doc", lines_of([{"id": "a", "value": {}}, {"id": "b", "value": BYTES}]), "line 2: a document", suffix="")

    def test_another_format_is_named(self):
        self.refuses("kv", "key,value\n", "add --csv", suffix=".txt")
        self.refuses("kv", "a,b\n1,2\n", '--key.*"a", "b"')
        for text in ('[{"key": "a"}]\n[{"key": "b"}]', '{\n"key": "a"\n}'):
            self.refuses("kv", text, "jq -c", suffix=".json")
        self.refuses("log", "a\n1\n", "--key cannot", "--key", "a")
        self.refuses("log", "1\n", "--separator applies only to CSV", "--separator", ";", suffix="")

    def test_other_channel_types_name_their_commands(self):
        for kind, load, dump in (("sql", ".import", ".dump"), ("raft", "ptwopctl batch", "raft list"), ("owned", "channel import", None)):
            name = self.channel(kind)
            self.assertIn(load, self.attempt("load", name, "-", code=FAILED)[1])
            if dump:
                self.assertIn(dump, self.attempt("dump", name, code=FAILED)[1])
        key = self.daemon.call("identity.show")["id"] + "/a"
        self.daemon.call("kv.put", channel=name, key=key, value=1)
        self.assertEqual(self.json("dump", name), {"key": key, "value": 1})

    def test_usage(self):
        for arguments in (
            ["load", "notes"],
            ["load", "notes", str(self.folder)],
            ["load", "notes", "missing.csv"],
            ["dump"],
            ["dump", "notes", "file"],
            ["dump", "notes", "--key", "a"],
            ["dump", "notes", "--raw"],
            ["load", "notes", "-", "--keys", "a"],
        ):
            self.ctl(*arguments, code=USAGE)
        self.assertIn("channel list", self.attempt("dump", "nowhere", code=FAILED)[1])
        self.attempt("dump", "notes", path=self.folder / "no.sock", code=UNREACHABLE)

    def test_help_and_completion(self):
        self.assertIn(b"--header-line N", self.ctl("help", "load"))
        self.assertIn(rb"\-\-label", self.ctl("man", "ptwopctl"))
        socket = ["--socket", str(self.daemon.socket_path)]
        for words, candidate in (
            (["dump", "not"], "notes"),
            (["load", "--key", "a", "not"], "notes"),
            (["load", "notes", "--lab"], "--label"),
            (["load", "notes", self.file("")[:-1]], ".csv"),
        ):
            self.assertTrue(self.ctl("__complete", "--", *socket, *words).decode().endswith(candidate + "\n"), words)


class Repeats(Bulk):
    ROWS = [{"key": str(number % 3), "value": 1} for number in range(2 * BATCH + 100)]

    def relay(self, kind, on_batch):
        """A socket that passes requests to the daemon. `on_batch(number, send)` returns the response to each batch."""
        numbers = itertools.count(1)
        connection = self.enterContext(self.daemon.connect(validate=False))
        answers = {
            "channel.info": lambda params: connection.call("channel.info", **params),
            f"{kind}.batch": lambda params: on_batch(next(numbers), lambda: connection.call(f"{kind}.batch", **params)),
        }
        return self.enterContext(FakeDaemon(self.folder / next(NAMES), answers)).path

    def check_once(self, kind, name):
        self.assertEqual(self.contents(kind, name), self.ROWS if kind == "log" else {"0": 1367, "1": 1367, "2": 1366})

    def test_after_a_lost_response_and_a_crash(self):
        path = self.file(lines_of(self.ROWS), ".jsonl")
        for kind in ("log", "count"):
            name = self.channel(kind)
            socket = self.relay(kind, lambda number, send: send() if number == 1 else send() and b"")
            _, messages = self.attempt("load", name, path, path=socket, code=UNREACHABLE)
            self.assertIn(f"{BATCH} of 4100 rows were written, up to the one on line {BATCH}. The next {BATCH} may", messages)
            self.daemon.kill()
            self.daemon.start()
            output, _ = self.attempt("load", name, "-", stdin=lines_of(self.ROWS))
            self.assertEqual((json.loads(output)["written"], json.loads(output)["repeated"]), (100, 2 * BATCH))
            self.check_once(kind, name)

    def test_no_batch_follows_a_refused_one(self):
        name, path = self.channel("log"), self.file(lines_of(self.ROWS), ".jsonl")
        socket = self.relay("log", lambda number, send: refusal(501, "disk_full") if number == 2 else send())
        self.assertIn("repeat the command", self.attempt("load", name, path, path=socket, code=FAILED)[1])
        self.assertEqual(self.contents("log", name), self.ROWS[:BATCH])
        self.attempt("load", name, path)
        self.check_once("log", name)

    def test_puts_after_a_refused_batch_are_reported_and_made_good(self):
        rows = [{"key": "same", "value": number} for number in range(3 * BATCH)]
        name, path = self.channel("kv"), self.file(lines_of(rows), ".jsonl")
        socket = self.relay("kv", lambda number, send: refusal(501, "disk_full") if number == 1 else send())
        _, messages = self.attempt("load", name, path, "--last-wins", path=socket, code=FAILED)
        self.assertIn(f"0 of 6000 rows were written. The next {2 * BATCH} may", messages)
        self.attempt("load", name, path, "--last-wins")
        self.assertEqual(self.contents("kv", name), {"same": 3 * BATCH - 1})

    def test_ctrl_c_reports_what_was_written(self):
        name = self.channel("count")
        socket = self.relay("count", lambda _, send: process.send_signal(signal.SIGINT) or send())
        process = subprocess.Popen([PTWOPCTL, "--socket", socket, "load", name, "-"], stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        messages = process.communicate(lines_of(self.ROWS * 2), LIMIT_S)[1].decode()
        self.assertEqual(process.returncode, FAILED)
        self.assertIn(f"Interrupted. {sum(self.contents('count', name).values())} of 8200 rows", messages)

    def test_the_same_rows_again_need_a_label(self):
        for kind in ("log", "count"):
            name = self.channel(kind)
            for flags, total, code in (([], 1, DONE), ([], 1, FAILED), (["--label", "2"], 2, DONE), (["--label", "2"], 2, FAILED)):
                _, messages = self.attempt("load", name, "-", *flags, stdin=b'{"key":"a","value":1}', code=code)
                self.assertEqual(self.contents(kind, name), {"a": total} if kind == "count" else [{"key": "a", "value": 1}] * total)
                self.assertRegex(messages, r"\Aptwopctl: These rows are already stored.*Nothing was written.*--label" if code else r"\A\Z")

    def test_a_load_that_wrote_all_rows_but_did_not_end_is_continued_once(self):
        path = self.file(lines_of(self.ROWS), ".jsonl")
        for on_batch in (
            lambda number, send: send() if number < 3 else send() and b"",  # the last rows are not confirmed
            lambda number, send: send() if number < 4 else b"",  # the end is not recorded
        ):
            name = self.channel("log")
            self.assertIn("repeat the command", self.attempt("load", name, path, path=self.relay("log", on_batch), code=UNREACHABLE)[1])
            self.assertEqual(json.loads(self.attempt("load", name, path)[0])["repeated"], len(self.ROWS))
            self.assertIn("already stored", self.attempt("load", name, path, code=FAILED)[1])
            self.check_once("log", name)

    def test_files_with_the_same_beginning_are_different_loads(self):
        name = self.channel("log")
        for last in ("a", "b"):
            self.ctl("load", name, "-", stdin=lines_of([0] * BATCH + [last]))
        self.assertEqual(len(self.entries("log", name)), 2 * BATCH + 2)

    def test_a_repeated_put_takes_effect(self):
        name, path = self.channel("kv"), self.file("key,value\na,1\n")
        self.ctl("load", name, path)
        self.daemon.call("kv.del", channel=name, key="a")
        self.ctl("load", name, path)
        self.assertEqual(self.contents("kv", name), {"a": 1})

    def test_an_overflow_names_its_line_and_how_to_continue(self):
        name = self.channel("count")
        text = "key,value\n" + "a,1\n" * (BATCH + 1) + "a,%d\n"
        _, messages = self.attempt("load", name, self.file(text % (2**63 - BATCH - 1)), code=FAILED)
        self.assertRegex(messages, f"(?s)line {BATCH + 3}: .*--skip {BATCH}\\.")
        self.ctl("load", name, self.file(text % 10), "--skip", str(BATCH))
        self.assertEqual(self.contents("count", name), {"a": BATCH + 11})

    def test_a_file_that_changes_is_reported(self):
        path = self.file(lines_of(self.ROWS * 4), ".jsonl")
        socket = self.relay("log", lambda _, send: os.truncate(path, len(lines_of(self.ROWS * 3))) or send())
        self.assertIn("changed during the load", self.attempt("load", self.channel("log"), path, path=socket, code=FAILED)[1])

    def test_a_terminal_shows_a_bar(self):
        socket = self.relay("kv", lambda _, send: time.sleep(0.11) or send())
        code, shown = on_terminal(socket, "load", self.channel("kv"), self.file(lines_of(self.ROWS), ".jsonl"), "--last-wins")
        self.assertEqual(code, DONE)
        self.assertRegex(shown.decode(), r"\[#+-+\] +48 %, 2000 of 4100 rows.*\r\x1b\[KLoaded 4100 rows into \w+: 3 kept, 4097 replaced")


class Follow(Bulk):
    def start(self, name, *flags, delay="1ms", path=None):
        """Returns the process once it is reading. Line 1 of its input is blank."""
        self.messages = self.folder / next(NAMES)
        command = [PTWOPCTL, "--socket", path or self.daemon.socket_path, "load", name, "-", "--follow", "--max-delay", delay, *flags]
        with self.messages.open("wb") as messages:
            process = self.enterContext(
                subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=messages, bufsize=0)
            )
        self.addCleanup(process.kill)
        process.stdin.write(b" " * fcntl.fcntl(process.stdin, fcntl.F_GETPIPE_SZ) + b"\n")
        return process

    def wait_for_message(self, text):
        wait_until(lambda: text in self.messages.read_text())

    def ends(self, process, code=DONE):
        self.assertEqual(process.wait(LIMIT_S), code, self.messages.read_text())

    def follows(self, kind, content, expected, rejected, *flags):
        name = self.channel(kind)
        output, messages = self.attempt("load", name, "-", "--follow", *flags, stdin=content, code=FAILED if rejected else DONE)
        self.assertEqual(self.contents(kind, name), expected)
        self.assertEqual([int(line) for line in re.findall(r"line (\d+) is not stored", messages)], rejected)
        self.assertEqual(json.loads(output)["rejected"], len(rejected))

    def test_bad_lines_are_reported_and_left_out(self):
        large = lines_of(["x" * (1 << 20), "x" * (5 << 20)])
        self.follows("log", b'\xff\xfe\0\n1\r\n\n{"a":\n[2]\r{"/":1}\n' + large + b"3", [1, [2], 3], [1, 4, 6, 7, 8])
        self.follows("log", codecs.BOM_UTF8 + b"1\n", [1], [])
        self.follows("log", b"", [], [])
        self.follows("doc", lines_of([5, {"n": 1}, {"id": "a", "n": 1}, {"id": "a", "n": 2}]), {"a": {"n": 2}}, [1, 2])
        rows = [{"k": "a", "n": n} for n in (2**63 - 2, 2, 1, 1, -5)]
        self.follows("count", lines_of(rows), {"a": 2**63 - 6}, [2, 4], "--key", "k", "--value", "n")

    def test_long_lines_need_little_memory(self):
        name = self.channel("kv")
        wide = {f"f{number}": 0 for number in range(20_000)}
        values = [[0] * 1_900_000, {f"{number:x}": 0 for number in range(380_000)}, [[0] * 800_000], wide]
        lines = "".join(json.dumps({"at": {"id": str(n)}, "v": value}, separators=(",", ":")) + "\n" for n, value in enumerate(values))
        command = [PTWOPCTL, "--socket", self.daemon.socket_path, "load", name, "-", "--follow", "--key", "at.id", "--value", "v"]
        limit = ["prlimit", f"--data={100 << 20}"]
        done = subprocess.run([*limit, *command], input=lines, capture_output=True, text=True)
        self.assertEqual(re.findall(r"line (\d+) is not stored: the value is larger", done.stderr), ["1", "2"])
        self.assertEqual(self.contents("kv", name), {"2": values[2], "3": wide})

    def test_the_first_line_does_not_decide_for_the_others(self):
        rows = [{"id": "a", "value": 1}, {"key": "b", "n": 2}, {"key": "a", "value": 3, "expires_ms": 1}]
        self.follows("kv", lines_of(rows), {"a": 1, "b": {"n": 2}}, [])

    def test_batches_stay_within_the_limits(self):
        rows = [*range(2 * BATCH + 1), *["x" * (400 << 10)] * 12]
        self.follows("log", lines_of(rows), rows, [], "--max-delay", "1d")

    def test_a_steady_trickle_does_not_postpone_a_batch(self):
        name = self.channel("log")
        process = self.start(name, delay="500ms")
        wait_until(lambda: process.stdin.write(b"1\n") and self.entries("log", name), interval_s=0.1)

    def test_equal_lines_across_restarts(self):
        name = self.channel("log")
        process = self.start(name)
        for count, stop in enumerate((self.daemon.stop, self.daemon.kill), 1):
            stop()
            process.stdin.write(b"7\n")
            self.wait_for_message("Cannot reach")
            self.daemon.start()
            wait_until(lambda: self.contents("log", name) == [7] * count)
        self.wait_for_message("resumed")
        self.assertEqual(json.loads(process.communicate(b"7", LIMIT_S)[0])["written"], 3)
        self.assertEqual(self.contents("log", name), [7] * 3)

    def test_it_waits_for_a_daemon_that_is_down_at_the_start(self):
        name = self.channel("log")
        self.daemon.stop()
        command = [PTWOPCTL, "--socket", self.daemon.socket_path, "load", name, "-", "--follow"]
        process = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        self.assertIn(b"Cannot reach", process.stderr.readline())
        self.daemon.start()
        process.communicate(b"7\n", LIMIT_S)
        self.assertEqual(self.contents("log", name), [7])

    def test_a_sender_writes_once_although_the_daemon_dies_before_it_responds(self):
        sensor = self.enterContext(Daemon(self.folder / next(NAMES), binary=self.daemon.binary))

        def carry(source, target):
            car = str(self.folder / next(NAMES))
            source.call("channel.export", channel=name, to=car)
            target.call("channel.import", name=name, **{"from": car})

        def batch(params):
            result = sensor.call(f"{kind}.batch", **params)
            if next(attempts) > 0:
                return result
            sensor.kill()
            sensor.start()
            return b""

        row = {"key": "a", "value": 1}
        for kind, expected in (("log", [row, row]), ("count", {"a": 2}), ("kv", {"a": 1}), ("doc", {"a": {"value": 1}})):
            name, attempts = self.channel(kind), itertools.count()
            self.daemon.call("channel.grant", channel=name, id=sensor.call("identity.show")["id"], role="send")
            carry(self.daemon, sensor)
            answers = {"channel.info": lambda params: sensor.call("channel.info", **params), f"{kind}.batch": batch}
            with FakeDaemon(self.folder / next(NAMES), answers) as relay:
                self.attempt("load", name, "-", "--follow", path=relay.path, stdin=lines_of([row, row]))
            carry(sensor, self.daemon)
            self.assertEqual(wait_until(lambda: self.contents(kind, name)), expected)

    def test_a_signal_stores_the_complete_lines(self):
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            name = self.channel("log")
            self.addCleanup(signal.signal, number, signal.signal(number, signal.SIG_DFL))
            process = self.start(name, delay="1d")
            process.stdin.write(b"1\n2\nbad\n3")
            self.wait_for_message("line 4")
            self.assertEqual(self.contents("log", name), [])
            process.send_signal(number)
            self.ends(process, FAILED)
            self.assertEqual(self.contents("log", name), [1, 2])
            self.wait_for_message("line 5 is not stored: it was incomplete")

    def test_a_full_disk_pauses_the_input_and_a_signal_empties_the_pipe(self):
        name, full = self.channel("log"), True
        answers = {
            "channel.info": lambda params: self.daemon.call("channel.info", **params),
            "log.batch": lambda params: refusal(501, "disk_full") if full else self.daemon.call("log.batch", **params),
        }
        process = self.start(name, path=self.enterContext(FakeDaemon(self.folder / next(NAMES), answers)).path)
        process.stdin.write(b"0\n")
        self.wait_for_message("paused")
        os.set_blocking(process.stdin.fileno(), False)
        rows = list(itertools.takewhile(lambda n: process.stdin.write(b"%99d\n" % n), range(1, 100_000)))
        self.assertLessEqual(100 * len(rows), fcntl.fcntl(process.stdin, fcntl.F_GETPIPE_SZ))
        process.terminate()
        self.wait_for_message("second signal")
        full = False
        self.ends(process)
        self.assertEqual(self.contents("log", name), [0, *rows])

    def test_giving_up_names_the_lines(self):
        timed, signaled = self.start("journal", "--timeout", "3"), self.start("journal", "--timeout", "1d", delay="1d")
        self.daemon.kill()
        self.addCleanup(self.daemon.start)
        for process in (timed, signaled):
            process.stdin.write(b"1\n2\n")
            process.terminate()
        self.wait_for_message("second signal")
        signaled.terminate()
        for process in (timed, signaled):
            self.ends(process, UNREACHABLE)
        self.wait_for_message("Lines 2 to 3 are unconfirmed")

    def test_a_channel_that_is_gone_ends_it(self):
        name = self.channel("log")
        process = self.start(name)
        self.daemon.call("channel.leave", channel=name)
        process.stdin.write(b"1\n")
        self.ends(process, FAILED)

    def test_a_line_without_an_end_takes_bounded_memory(self):
        process = self.start("journal")
        sizes = []
        for mebibytes in (8, 64):
            process.stdin.write(b"x" * (mebibytes << 20))
            sizes.append(int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())[1]))
        self.assertLess(sizes[1] - sizes[0], 8 << 10)

    def test_usage(self):
        for words, message in (
            ("- --max-delay 1s", "needs --follow"),
            ("- --follow --max-delay 5", "takes a time"),
            ("- --follow --csv", "only JSON Lines"),
            ("- --follow --skip 1", "cannot be combined"),
            ("- --follow --label a", "cannot be combined"),
            ("- --follow --encoding UTF-16LE", "cannot be combined"),
            ("file --follow", "only standard input"),
        ):
            self.assertIn(message, self.attempt("load", "journal", *words.split(), code=USAGE)[1])


class CsvDump(Bulk):
    def rows(self, name, flag="--csv", warning=r"\A\Z"):
        output, messages = self.attempt("dump", name, flag)
        self.assertRegex(messages, warning)
        return list(csv.reader(io.StringIO(output, newline="")))

    def filled(self, kind, rows):
        name = self.channel(kind)
        self.ctl("load", name, "-", stdin=lines_of(rows))
        return name

    def test_every_field_is_a_column(self):
        documents = {f"{number:04}": {"n": number} for number in range(1001)} | {
            "z": {"id": "own", "tags": ["a"], "photo": BYTES, "s": 'x,"\n'}
        }
        name = self.filled("doc", [{"id": key, "value": value} for key, value in documents.items()])
        rows = self.rows(name)
        self.assertEqual(rows[:2], [["_id", "id", "n", "photo", "s", "tags"], ["0000", "", "0", "", "", ""]])
        self.assertEqual(rows[-1], ["z", "own", "", '{"/":{"bytes":"AP8Q"}}', 'x,"\n', '["a"]'])
        self.loads("doc", self.ctl("dump", name, "--csv"), documents, warning='taken from "_id"')

    def test_other_values_have_one_column(self):
        self.assertEqual(
            self.rows(self.filled("kv", [{"key": "a", "value": {"n": 1}}, {"key": "b", "value": "x"}]), warning="row 1, column"),
            [["key", "value"], ["a", '{"n":1}'], ["b", "x"]],
        )
        self.assertEqual(self.rows(self.filled("kv", [{"key": "a", "value": BYTES}]))[0], ["key", "value"])
        self.assertEqual(self.rows(self.filled("log", [1]))[0], ["id", "time_ms", "writer", "value"])
        wide = self.filled("doc", [{"id": number, f"f{number}": 1} for number in range(1001)])
        self.assertEqual(self.rows(wide, warning="too many")[:2], [["id", "value"], ["0", '{"f0":1}']])

    def test_lost_expiry_times_are_mentioned(self):
        self.rows(self.filled("doc", [{"id": "a", "value": {}, "expires_ms": 2**50}]), warning="expiry")

    def test_formulas(self):
        name = self.filled("kv", [{"key": "007", "=a": "=1+1"}])
        self.assertEqual(self.rows(name, warning="--spreadsheet"), [["key", "=a"], ["007", "=1+1"]])
        output = self.ctl("dump", name, "--spreadsheet")
        self.assertEqual(output, codecs.BOM_UTF8 + b"key,'=a\r\n'007,'=1+1\r\n")
        self.loads("kv", output, {"007": {"=a": "=1+1"}}, "--spreadsheet")

    def test_an_incomplete_dump_fails(self):
        first = {"entries": [{"key": "a", "value": {"x": 1}}], "next": "a"}
        last, changed = ({"entries": [{"key": "b", "value": {field: 1}}], "next": None} for field in "xy")
        for flags, pages, code in (
            ([], [first, b""], UNREACHABLE),
            ([], [first, refusal(401, "no_read_key")], FAILED),
            (["--csv"], [first, last, first, changed], FAILED),
        ):
            answers = {"channel.info": {"type": "kv", "noun": "kv"}, "kv.list": lambda _, pages=pages: pages.pop(0)}
            with FakeDaemon(self.folder / next(NAMES), answers) as fake:
                self.assertIn("incomplete: it ends after 1 rows", self.attempt("dump", "any", *flags, path=fake.path, code=code)[1])
        with open("/dev/full", "wb") as full:
            self.assertEqual(run(self.daemon.socket_path, "dump", self.filled("log", [1]), stdout=full).returncode, FAILED)


class Batches(Bulk):
    """The methods that `load` calls."""

    def test_a_batch_with_a_bad_operation_writes_nothing(self):
        for kind, good, bad in (
            ("log", {"value": 1}, [{}, {"value": 1, "id": "a"}, {"value": {"/": 1}}]),
            ("count", {"key": "a", "by": 1}, [{"key": "a"}, {"by": 1}, {"key": "a", "by": 1.0}, {"key": "", "by": 1}]),
        ):
            name = self.channel(kind)
            for ops in ([], [{"put": good}], *([{"add": good}, {"add": one}] for one in bad)):
                self.assertEqual(self.daemon.refusal(f"{kind}.batch", channel=name, ops=ops).code, -32602, ops)
            self.assertEqual(self.entries(kind, name), [])

    def test_an_empty_batch_records_only_its_idempotency_key(self):
        for kind, add in (("log", {"value": 1}), ("count", {"key": "a", "by": 1})):
            name = self.channel(kind)
            first = self.daemon.call(f"{kind}.batch", channel=name, ops=[], request="end")
            self.daemon.call("channel.wait", channel=name, at=first["at"])
            self.daemon.kill()
            self.daemon.start()
            self.assertEqual(self.daemon.call(f"{kind}.batch", channel=name, ops=[], request="end"), first)
            self.assertEqual(self.daemon.refusal(f"{kind}.batch", channel=name, ops=[{"add": add}], request="end").code, -32602)
            self.assertEqual(self.entries(kind, name), [])

    def test_expires_ms(self):
        for kind, key in (("kv", "key"), ("doc", "id")):
            name = self.channel(kind)
            for more in ({"expires_ms": 0}, {"expires_ms": 2**53}, {"expires_ms": "1"}, {"expires_ms": 2**50, "ttl_ms": 1}):
                self.assertEqual(
                    self.daemon.refusal(f"{kind}.batch", channel=name, ops=[{"put": {key: "a", "value": {}} | more}]).code, -32602
                )
            self.daemon.call(f"{kind}.batch", channel=name, ops=[{"put": {key: "a", "value": {}, "expires_ms": 1}}])
            self.assertTrue(wait_until(lambda kind=kind, name=name: not self.entries(kind, name)))


if __name__ == "__main__":
    unittest.main()
