"""Daily work in the web console: filters by field, columns, forms, rows of SQL tables, and a log's time range and plot.

Run it when you change `src/http/page`.
"""

import datetime
import time
import unittest

from daemon import wait_until
from page_case import PageCase

LONG = 1234567890123456789
TICKETS = {
    "a": {"status": "open", "score": 70, "done": False, "due": "2026-03-01", "owner": {"name": "O'Brien"}},
    "b": {"status": "reopened", "score": 9, "done": True, "due": "2026-11-30", "note": "salt and pepper"},
    "c": {"status": "open", "score": "n/a", "done": 1, "owner": "nobody", "a.b": "x=1"},
    "d": {"status": "Open", "score": 50.5, "id": LONG, "note": None, "value": None, "@n": "9" * 20},
    "e": {"title": "open", "score": "70", "id": LONG + 1},
}


class DataCase(PageCase):
    def put_documents(self, values):
        self.daemon.call("doc.batch", channel="my doc", ops=[{"put": {"id": key, "value": value}} for key, value in values.items()])

    def check_filters(self, expected):
        """`expected` maps each filter to the first cells that it leaves."""
        for text, found in expected.items():
            with self.subTest(filter=text):
                self.page.type("#search", "")
                self.page.wait("!document.querySelector('.count').innerText.includes('matching')")
                self.page.type("#search", text)
                self.page.wait("document.querySelector('.count').innerText.includes('matching')")
                self.assertEqual("".join(row[0] for row in self.rows()), found)

    def headings(self):
        return self.page.run("[...document.querySelectorAll('main th')].map((one) => one.innerText)")

    def select(self, sql):
        return self.daemon.call("sql.query", channel="my sql", sql=sql)["rows"]


class Filters(DataCase):
    def test_documents(self):
        self.put_documents(TICKETS)
        self.choose("doc")
        self.check_filters(
            {
                "open": "abcde",
                "status=open": "ac",
                "status != open": "bde",
                "status ~ OPEN": "abcd",
                "score > 50": "ad",
                "score = 70": "ae",
                "score = '70'": "e",
                "status = open AND score >= 70": "a",
                "score < 60 and 'pepper'": "b",
                "note = salt and pepper and score = 9": "b",
                "done = true": "b",
                "done = 1": "c",
                "note = null": "acde",
                "due >= 2026-06-01": "b",
                "owner.name = O'Brien and status = 'open'": "a",
                '"a.b" = x=1': "c",
                '"x=1"': "c",
                "salt and pepper": "b",
                "note = 'salt and pepper'": "b",
                "id = b": "b",
                f"id = {LONG}": "d",
                "status = ' OR 1 --": "",
                "status =": "",
                "key = b": "b",
                "owner > m": "c",
                "done > a": "",
                "value = null": "abcde",
                f"@n = {'9' * 20}": "d",
            }
        )

    def test_keys_and_counters(self):
        for key, value in (("a", 10), ("b", 9), ("c", -100)):
            self.daemon.call("kv.put", channel="my kv", key=key, value=value)
            self.daemon.call("count.add", channel="my count", key=key, by=value)
        for kind in ("kv", "count"):
            self.choose(kind)
            self.check_filters({"value >= 9": "ab", "Key != a and Value < 9.5": "bc", "size = 1": ""})

    def test_a_sql_table(self):
        self.execute(
            'create table t(name primary key, "the score", zip text collate nocase, due date) without rowid',
            "insert into t values ('a', 70, '01234', '2026-05-01'), ('b', 9, '1234', '2027-03-01'), ('c', 'n/a', null, null)",
            "insert into t values ('d', 0, '1.1', null), ('e', 0, '1.10', null), ('f', 0, 'N1', null)",
        )
        self.choose("sql")
        self.check_filters({'"the score" > 50': "a", "ZIP = 1234": "b", "zip = 01234": "a", "zip != 1234": "acdef", "zip = null": "c"})
        self.check_filters({"zip = 1.10": "e", "zip = n1": "", "due < '2027'": "a"})
        self.page.type("#search", "score > 50")
        self.has("There is no column score")


class Columns(DataCase):
    def test_are_hidden_moved_and_remembered(self):
        self.put_documents({"a": {"x": 1, "y": 2, "z": 3}})
        self.choose("doc")
        self.has("1 document")
        self.page.click("Columns")
        for selector in ('[data-key="show field:y"]', '[data-key="show writer"]', *['[aria-label="Move z up"]'] * 3):
            self.page.run(f"document.querySelector({selector!r}).click()")
        self.keep("columns")
        self.assertEqual(self.headings(), ["ID", "z", "x", "Updated"])
        for url in ("about:blank", self.page.run("location.href")):
            self.page.open(url)
        self.wait_rows([["a", "3", "1"]], slice(3))
        self.has("2 hidden columns")
        self.page.click("Columns")
        self.page.click("Reset")
        self.assertEqual(self.headings(), ["ID", "x", "y", "z", "Writer", "Updated"])

    def test_a_phone_shows_cards_that_can_be_sorted(self):
        self.put_documents(TICKETS)
        self.page.size(390, 800)
        self.choose("doc")
        self.page.click("status")
        self.wait_rows([[one] for one in "edacb"], slice(1))
        edges = self.page.run("[...document.querySelectorAll('td')].map((one) => one.getBoundingClientRect().right)")
        self.assertLessEqual(max(edges), 390)
        self.assertEqual(self.page.run("getComputedStyle(document.querySelector('td:nth-child(2)'), '::before').content"), '"@n"')


class Forms(DataCase):
    def test_a_document(self):
        self.put_documents({"a": {"n": LONG, "on": False, "text": "one\r\ntwo", "zip": "5", "old": 1}, "b": {"size": 2}})
        self.choose("doc")
        self.page.click("a")
        self.fill("n", "many")
        self.page.click("Save")
        self.page.wait("""document.querySelector('dialog .wrong').innerText.includes('"n" is not a number')""")
        self.fill("n", str(LONG + 1))
        self.fill("text", "one\nthree")
        self.fill("zip", "6")
        self.fill("size", "3")
        self.fill("old", kind="unset")
        self.page.run("document.querySelector('dialog input[aria-label=on]').click()")
        self.page.type("dialog form input", "tags")
        self.page.click("Add field")
        self.fill("tags", "[1.0]", kind="json")
        self.keep("form")
        self.page.click("JSON")
        self.assertIn('"zip": "6"', self.page.run("document.querySelector('.record > textarea').value"))
        self.page.click("Save")
        self.closed()
        self.assertEqual(
            repr(self.daemon.call("doc.get", channel="my doc", id="a")["value"]),
            repr({"n": LONG + 1, "on": True, "zip": "6", "size": 3, "tags": [1.0], "text": "one\r\nthree"}),
        )

    def test_a_row_is_edited_added_and_deleted(self):
        self.execute(
            "create table t(id integer primary key on conflict replace, name text, n default 7, b, twice as (id * 2))",
            f"insert into t values (1, 'ada', {LONG}, x'00ff'), (2, 'eve', 1.0, null)",
        )
        self.choose("sql")
        self.open_row(0)
        self.fill("name", "'; drop table t; --")
        self.keep("row")
        self.page.click("Save")
        self.closed()
        self.page.click("Add a row")
        self.fill("id", "2")
        self.fill("name", "007")
        self.page.click("Save")
        self.has("UNIQUE constraint failed")
        self.fill("id", kind="unset")
        self.page.click("Save")
        self.closed()
        self.has("3 rows")
        self.open_row(1)
        self.page.click("Delete")
        self.has("This cannot be undone")
        self.page.keys("Escape")
        self.page.wait("document.querySelectorAll('dialog').length === 1")
        self.assertEqual(self.select("select count(*) from t"), [[3]])
        self.page.click("Delete")
        self.confirm()
        self.assertEqual(self.select("select id, name, n, hex(b) from t"), [[1, "'; drop table t; --", LONG, "00FF"], [3, "007", 7, ""]])

    def test_a_row_that_has_changed_is_not_overwritten(self):
        self.execute("create table t(id text primary key, name text collate nocase) without rowid", "insert into t values ('k', 'ada')")
        self.choose("sql")
        self.open_row(0)
        self.execute("update t set name = 'ADA'")
        self.fill("name", "bob")
        self.page.click("Save")
        self.has("it has changed or was deleted")
        self.assertEqual(self.select("select name from t"), [["ADA"]])

    def test_a_new_row_with_the_same_key_is_not_overwritten(self):
        self.execute("create table t(id integer primary key, who, status)", "insert into t values (1, 'bob', 'open')")
        self.choose("sql")
        self.open_row(0)
        self.execute("delete from t", "insert into t(who, status) values ('cy', 'open')")
        self.fill("status", "cancelled")
        self.page.click("Save")
        self.has("it has changed or was deleted")
        self.assertEqual(self.select("select * from t"), [[1, "cy", "open"]])

    def test_a_field_that_has_changed_is_replaced_only_after_a_warning(self):
        self.put_documents({"a": {"title": "old"}})
        self.choose("doc")
        self.page.click("a")
        self.fill("title", "mine")
        self.put_documents({"a": {"title": "theirs"}})
        self.page.click("Save")
        self.has('"title" has changed since you opened it')
        self.assertEqual(self.daemon.call("doc.get", channel="my doc", id="a")["value"], {"title": "theirs"})
        self.page.click("Save")
        self.wait_rows([["a", "mine"]], slice(2))

    def test_only_the_opened_row_is_written_without_a_key(self):
        self.execute(
            "create table t(rowid, a, b)",
            "insert into t values (1, 0.1, -9e999), (1, 0.1, -9e999)",
            "create view v as select a from t",
        )
        self.choose("sql")
        self.open_row(1)
        self.fill("a", kind="null")
        self.page.click("Save")
        self.closed()
        self.wait_rows([["1", "0.1", "-Inf"], ["1", "null", "-Inf"]])
        self.open_row(1)
        self.execute("delete from t where a is null", "insert into t values (1, 'new', 0)")  # gets the same rowid
        self.page.click("Delete")
        self.submit()
        self.has("it has changed or was deleted")
        self.assertEqual(self.select("select a from t"), [[0.1], ["new"]])
        self.page.wait("document.querySelectorAll('dialog').length === 1")
        self.page.click("Close")
        self.closed()
        self.page.click("v")
        self.wait_rows([["0.1"], ["new"]])
        self.open_row(0)
        self.has("are read-only")
        self.assertNotRegex(self.page.text(), "Save|Add a row")

    def test_a_deletion_asks_unless_the_history_can_undo_it(self):
        self.daemon.call("channel.create", name="brief", type="doc", history_ms=0)
        for channel in ("my doc", "brief"):
            self.daemon.call("doc.put", channel=channel, id="entry", value={"a": 1})
            self.visit(channel)
            self.page.click("entry")
            self.page.click("Delete")
            if channel == "brief":
                self.has("This cannot be undone")
                self.assertEqual(len(self.daemon.call("doc.list", channel=channel)["entries"]), 1)
                self.confirm()
            self.has("No documents yet")


class Refreshes(DataCase):
    def test_one_stalled_request_does_not_delay_the_next(self):
        """The page's clock jumps by an hour during a request, as if the computer had slept."""
        self.page.run("""{
            const real = window.fetch, now = performance.now.bind(performance);
            window.fetch = (where, options) => {
              if (options?.body?.includes?.("raft.locks")) performance.now = () => now() + 3_600_000;
              return real(where, options);
            }; }""")
        self.choose("raft")
        self.page.click("Locks")
        self.has("No lock is held")
        self.seats("lock", name="nightly", ttl_ms=3_600_000)
        self.has("nightly")


class Logs(DataCase):
    def add_readings(self, count, value):
        """Returns the time of the last one, and waits for the next second."""
        self.daemon.pipeline([("log.add", {"channel": "my log", "value": value(i)}) for i in range(count)])
        last = self.daemon.call("log.list", channel="my log", reverse=True, limit=1)["entries"][0]["time_ms"]
        wait_until(lambda: int(time.time()) > last // 1000)
        return last // 1000

    def choose_value(self, selector, value):
        control = f"document.querySelector({selector!r})"
        self.page.wait(f"({control}.value = {value!r}, {control}.value)")
        self.page.run(f"{control}.dispatchEvent(new Event('change', {{bubbles: true}}))")

    def test_the_range_and_the_filter_apply_to_the_table_and_the_plot(self):
        before = self.add_readings(100, lambda i: {"sensor": "a", "t": 1000 + i})
        last = self.add_readings(120, lambda i: {"sensor": "ab"[i % 2], "t": i - 10 if i else "broken"})
        self.add_readings(10, lambda _: {"sensor": "a", "t": -500.5})
        self.choose("log")
        self.choose_value("#plotted", "field:t")

        def plotted(low, high, count):
            self.page.wait(f"document.querySelector('#plot svg').ariaLabel === 't over time, between {low} and {high}'")
            self.has(f"t, {count} values")

        plotted(-500.5, 1099, 229)
        for selector, second in (("#from", before + 1), ("#to", last)):
            self.choose_value(selector, datetime.datetime.fromtimestamp(second).astimezone().strftime("%Y-%m-%dT%H:%M:%S"))
        self.has("of 120 matching entries")
        plotted(-9, 109, 119)
        self.page.type("#search", "sensor = a")
        self.has("of 60 matching entries")
        plotted(-8, 108, 59)
        self.keep("plot")


if __name__ == "__main__":
    unittest.main()
