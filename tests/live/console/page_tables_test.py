"""The web console's tables: sorting, filtering, counting and export cover all rows, and stored data stays inert.

Run it when you change `src/http/page`.
"""

import base64
import csv
import io
import json
import random
import subprocess
import unittest

import fixtures
import random_values
from daemon import PTWOPCTL, wait_until
from page_case import PageCase

PNG = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8DwHwAFBQIAX8jx0gAAAABJRU5ErkJggg"
SVG = base64.b64encode(b'<svg xmlns="http://www.w3.org/2000/svg"><script>document.title=1</script></svg>').decode().rstrip("=")
HOUR_MS = 3_600_000
ODD_FIELD = "a'b\"/~c"


class Tables(PageCase):
    def export(self, label, name):
        """Returns the content of the file that the Export dialog saves."""
        self.page.save_downloads(self.folder / "downloads")
        self.page.click("Export")
        self.page.click(label)
        self.has("Exported")
        path = self.folder / "downloads" / name
        content = wait_until(lambda: path.exists() and path.read_bytes())
        path.unlink()
        self.page.click("Close")
        self.closed()
        return content

    def test_documents_are_sorted_filtered_and_counted_as_a_whole(self):
        values = {f"d{i:03}": {"city": "Zürich" if i % 100 == 99 else "Oslo", "n": i * 7 % 300, ODD_FIELD: -i} for i in range(300)}
        self.daemon.call("doc.batch", channel="my doc", ops=[{"put": {"id": key, "value": value}} for key, value in values.items()])
        self.choose("doc")
        self.has("1–50 of 300 documents")
        self.assertEqual(
            self.page.run("[...document.querySelectorAll('th')].map((one) => [one.innerText, one.className])"),
            [["ID", ""], [ODD_FIELD, "number"], ["city", ""], ["n", "number"], ["Writer", ""], ["Updated", ""]],
        )
        self.page.click("n")
        self.wait_rows([[str(n)] for n in range(50)], slice(3, 4))
        self.page.click("n")
        self.wait_rows([[str(299 - n)] for n in range(50)], slice(3, 4))
        self.page.click(ODD_FIELD)
        self.wait_rows([[f"d{299 - i}"] for i in range(50)], slice(1))
        self.keep("documents")
        for text, expected in (
            ("ZÜR", ["d299", "d199", "d099"]),
            ("city", []),
            ("d25[", []),
            ("d255", ["d255"]),
            ("*", []),
            ("-298", ["d298"]),
            ("' OR 1 --", []),
        ):
            self.page.type("#search", text)
            self.wait_rows([[one] for one in expected], slice(1))
        self.page.type("#search", "oslo")
        self.has("1–50 of 297 matching documents")
        lines = [json.loads(line) for line in self.export("JSON Lines", "my doc.jsonl").splitlines()]
        self.assertEqual(
            [(one["id"], one["value"]) for one in lines], [one for one in reversed(values.items()) if one[1]["city"] == "Oslo"]
        )
        rows = list(csv.DictReader(io.StringIO(self.export("CSV", "my doc.csv").decode("utf-8-sig"))))
        self.assertEqual(
            [(row["id"], row["city"], int(row["n"])) for row in rows], [(one["id"], "Oslo", one["value"]["n"]) for one in lines]
        )

    def test_a_log_keeps_its_order(self):
        self.daemon.pipeline([("log.add", {"channel": "my log", "value": f"line {i}"}) for i in range(200)])
        self.choose("log")
        self.has("1–50 of 200 entries")
        self.page.click("Next")
        self.wait_rows([[f"line {149 - i}"] for i in range(50)], slice(1, 2))
        self.page.type("#search", "line")
        self.wait_rows([[f"line {199 - i}"] for i in range(50)], slice(1, 2))
        self.page.click("Time")
        self.wait_rows([[f"line {i}"] for i in range(50)], slice(1, 2))
        self.page.run("document.querySelector('tbody td:last-child').click()")
        self.page.wait("document.querySelector('dialog pre').innerText === 'line 0'")
        self.page.click("Delete")
        self.confirm()
        self.has("of 199 matching entries")

    def test_keys_and_counters_are_sorted_by_value(self):
        self.daemon.call("channel.create", name="channels", type="kv")  # Queries reserve this name.
        for key, value in (("a", 10), ("b", 9), ("c", -100)):
            self.daemon.call("kv.put", channel="channels", key=key, value=value)
            self.daemon.call("count.add", channel="my count", key=key, by=value)
        for channel in ("channels", "my count"):
            self.visit(channel)
            self.page.click("Value")
            self.wait_rows([["c", "-100"], ["b", "9"], ["a", "10"]], slice(2))
            self.page.type("#search", "10")
            self.wait_rows([["c", "-100"], ["a", "10"]], slice(2))

    def test_a_sql_table_is_sorted_filtered_and_exported_as_a_whole(self):
        self.execute(
            'create table t(id integer primary key, "odd "" name" text)',
            "with recursive i(x) as (select 1 union all select x + 1 from i where x < 25000) insert into t select x, iif(x % 2, 'Émile', 'Ada') from i",
        )
        self.choose("sql")
        self.has("1–50 of 25,000 rows")
        for order in ("ascending", "descending"):
            self.page.click("id")
            self.page.wait(f"!!document.querySelector('[aria-sort={order}]')")
        self.page.type("#search", "éMI")
        self.has("1–50 of 12,500 matching rows")
        self.assertEqual(self.rows()[0], ["24999", "Émile"])
        self.assertEqual(
            [json.loads(line) for line in self.export("JSON Lines", "t.jsonl").splitlines()],
            [{"id": i, 'odd " name': "Émile"} for i in range(24999, 0, -2)],
        )

    def test_csv_is_written_like_ptwopctl_writes_it_for_spreadsheets(self):
        cells = [
            "=1+1",
            "+1",
            "-1+1",
            "@a",
            " =a",
            "\t=a",
            "\r=a",
            "＝a",
            "'a",
            "a;=b",
            'a,"b"\n=c',
            "007",
            "1e5",
            "1.10",
            "21.5",
            "-5",
            "-0",
            "1/2",
            "SEPT2",
            "12:30 pm",
            "TRUE",
            "#N/A",
            "#REF!",
            "plain",
            "room 5",
            "",
            None,
            -5,
            2.5,
            1234567890123456789,
            {"/": {"bytes": "AP8"}},
        ]
        self.daemon.call(
            "sql.exec",
            channel="my sql",
            statements=[
                {"sql": 'create table t("=head")'},
                {"sql": "insert into t values (-9e999)"},
                *({"sql": "insert into t values (?)", "args": [one]} for one in cells),
            ],
        )
        query = 'SELECT * FROM "my sql.t"'
        expected = subprocess.run(
            [PTWOPCTL, "--socket", self.daemon.socket_path, "--spreadsheet", "query", query], check=True, capture_output=True
        ).stdout
        self.assertIn(b"'=head\r\n'-9e999\r\n'=1+1\r\n", expected)
        self.choose("sql")
        self.has("32 rows")
        self.assertEqual(self.export("CSV", "t.csv"), expected)
        self.page.click("SQL query")
        self.has("Query across channels")
        self.page.type("#sql", query)
        self.page.click("Run")
        self.assertEqual(self.export("CSV", "query.csv"), expected)

    def load(self, content, channel, *flags):
        """Returns the warnings."""
        command = [PTWOPCTL, "--socket", self.daemon.socket_path, "load", channel, "-", *flags]
        done = subprocess.run(command, input=content, capture_output=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr.decode()

    def test_exported_entries_load_again(self):
        def entries(kind, channel):
            listed = self.daemon.call(f"{kind}.list", channel=channel, limit=1000)["entries"]
            kept = ("value",) if kind == "log" else ("key", "id", "value", "expires_ms")
            return json.dumps([[one.get(name) for name in kept] for one in listed], sort_keys=True)

        chance = random.Random(1)
        self.daemon.call("kv.put", channel="my kv", key="expiring", value=1, ttl_ms=HOUR_MS)
        for kind in ("kv", "doc", "log", "count"):
            for _ in range(1 if kind == "count" else 20):
                self.daemon.call(f"{kind}.batch", channel=f"my {kind}", ops=random_values.operations(chance, kind))
            self.daemon.call("channel.create", name=kind, type=kind)
            self.visit(f"my {kind}")
            self.page.wait("!!document.querySelector('main tbody tr')")
            self.assertEqual(self.load(self.export("JSON Lines", f"my {kind}.jsonl"), kind), "")
            self.assertEqual(entries(kind, kind), entries(kind, f"my {kind}"))

    def test_documents_exported_as_csv_load_again(self):
        value = {"id": "007", "writer": "=Ann", "n": 1}
        self.daemon.call("doc.put", channel="my doc", id="a", value=value)
        self.daemon.call("channel.create", name="copy", type="doc")
        self.choose("doc")
        self.has("1 document")
        content = self.export("CSV", "my doc.csv")
        self.assertRegex(self.load(content, "copy", "--csv"), 'line 2: "\'007" in column "id".*--spreadsheet')
        self.assertIn("CSV has no types", self.load(content, "copy", "--spreadsheet"))
        self.assertEqual(self.daemon.call("doc.get", channel="copy", id="a")["value"], value)

    def test_an_exported_table_loads_again(self):
        definition, statements = random_values.table(random.Random(1))
        create = {"sql": f"create table t{definition[:-1]}, twice as (2 * n))"}
        self.daemon.call("channel.create", name="copy", type="sql")
        self.daemon.call("sql.exec", channel="copy", statements=[create])
        odd = {"sql": "insert into t values (40, cast(x'ff' as text), 9e999, x'', '', x'747474')"}
        self.daemon.call("sql.exec", channel="my sql", statements=[create, *statements, odd])
        self.choose("sql")
        self.has("41 rows")
        self.load(self.export("JSON Lines", "t.jsonl"), "copy", "table=t", "--force")
        self.assertEqual(*(self.daemon.ctl("dump", name, "table=t").stdout for name in ("copy", "my sql")))
        self.page.click("Export")
        self.page.click("CSV")
        self.has("CSV has no types, so row")

    def test_dates_are_exported_without_an_apostrophe(self):
        dates = ["2026-12-31", "2026-01-02 03:04:05", "2026-01-02T03:04:05.678+01:00"]
        others = ["1/2/2026", "2026-13-01", "2026-1-2", "1815-12-10"]  # Excel has no dates before 1900.
        self.execute("create table t(a)", *(f"insert into t values ('{one}')" for one in dates + others))
        self.choose("sql")
        self.has("7 rows")
        self.assertEqual(self.export("CSV", "t.csv").decode("utf-8-sig").splitlines(), ["a", *dates, *(f"'{one}" for one in others)])

    def test_only_safe_values_become_images_and_links(self):
        cid = fixtures.cid_of(fixtures.ELSEWHERE)
        active = {"a": {"/": {"bytes": PNG}}, "b": f"data:image/png;base64,{PNG}==", "c": "https://example.org/a.png?b#c", "d": {"/": cid}}
        inert = [
            "javascript:document.title=1",
            " javascript://example.org/%0adocument.title=1",
            "data:text/html,<b>",
            "file:///etc/hosts",
            "//example.org",
            "https://example.org@example.net/",
            "https://example.org/\u202egnp",
            f"data:image/svg+xml;base64,{SVG}",
            f"data:image/png;base64,{SVG}",
            {"/": {"bytes": SVG}},
        ]
        values = active | {f"inert {i}": value for i, value in enumerate(inert)} | {"nested": {"in": [*active.values(), *inert]}}
        self.daemon.call("kv.batch", channel="my kv", ops=[{"put": {"key": key, "value": value}} for key, value in values.items()])
        self.choose("kv")
        self.has("15 keys")
        self.page.click("nested")
        for within in ("main tbody", "dialog"):
            self.page.wait(f"[...document.querySelectorAll('{within} img')].map((one) => one.naturalWidth).join() === '1,1'")
            self.assertEqual(
                self.page.run(f"[...document.querySelectorAll('{within} a')].map((one) => [one.href, one.rel])"),
                [[url, "noopener noreferrer"] for url in (active["c"], f"ipfs://{cid}")],
            )
        self.assertEqual(self.page.run("document.title"), "PtwopDB")

    def test_a_page_of_large_values_is_bounded(self):
        for i in range(12):
            self.daemon.call("kv.put", channel="my kv", key=f"large {i:02}", value="x" * 900_000)
        self.choose("kv")
        self.has("12 keys")
        self.assertEqual(["open to view" in row[0] for row in self.rows()], [False] * 9 + [True] * 3)
        self.page.click("large 11")
        self.page.wait("document.querySelector('dialog textarea').value.length === 900000")

    def test_expiries_and_locks(self):
        for kind, key in (("kv", "key"), ("raft", "key"), ("doc", "id")):
            self.daemon.call(f"{kind}.put", channel=f"my {kind}", **{key: "brief"}, value={"a": 1}, ttl_ms=5 * HOUR_MS)
            self.daemon.call(f"{kind}.put", channel=f"my {kind}", **{key: "lasting"}, value={"a": 1})
            self.choose(kind)
            self.wait_rows([["in 5 h"], [""]], slice(2, 3))
            self.page.click("brief")
            self.page.wait("document.querySelector('dialog .timer').innerText === 'in 5 h'")
            self.page.click("Close")
        self.choose("raft")
        self.page.click("Locks")
        self.has("No lock is held")
        token = self.seats("lock", name="nightly", ttl_ms=3 * HOUR_MS)["token"]
        self.wait_rows([["nightly", "Held", "in 3 h", "3 h", str(token)]])
        self.seats("unlock", name="nightly", token=token)
        self.has("No lock is held")

    def test_live_updates_keep_the_keyboard_focus(self):
        self.daemon.call("kv.put", channel="my kv", key="m", value=1)
        self.choose("kv")
        self.has("1 key")
        self.page.run("document.querySelector('.open').focus()")
        self.daemon.call("kv.put", channel="my kv", key="a", value=1)
        self.has("2 keys")
        self.page.keys("Enter")
        self.page.wait("document.querySelector('dialog h2').innerText === 'm'")
        self.daemon.call("kv.put", channel="my kv", key="b", value=1)
        self.has("3 keys")
        self.page.keys("Tab", "2", "Escape")
        self.has("You have unsaved changes")
        self.page.keys("Tab", "Enter")
        self.closed()
        self.assertEqual(self.page.run("document.activeElement.innerText"), "m")

    def test_close_warns_before_it_discards_an_edit(self):
        self.daemon.call("kv.put", channel="my kv", key="m", value=1)
        self.choose("kv")
        self.has("1 key")
        self.page.click("m")
        self.page.wait("document.querySelector('dialog h2').innerText === 'm'")
        self.page.keys("Tab", "2")
        self.discard()
        self.assertEqual(self.daemon.call("kv.get", channel="my kv", key="m")["value"], 1)


if __name__ == "__main__":
    unittest.main()
