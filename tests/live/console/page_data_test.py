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

    def check_refusals(self, expected):
        """`expected` maps each filter to the part that its error names, or to None for all of it."""
        for text, part in expected.items():
            with self.subTest(filter=text):
                self.page.type("#search", text)
                self.has(f"The filter is not understood at “{part or text}”")
                self.assertEqual(self.rows(), [])
                self.assertFalse(self.page.run("document.querySelector('.card-foot').checkVisibility()"))
                self.assertEqual(self.page.run("document.querySelector('.toolbar > :disabled').innerText"), "Export")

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
                'status = "\' OR 1 --"': "",
                "key = b": "b",
                "owner > m": "c",
                "done > a": "",
                "value = null": "abcde",
                f"@n = {'9' * 20}": "d",
            }
        )

    def test_a_field_that_no_document_has_is_pointed_out(self):
        self.put_documents(TICKETS)
        self.choose("doc")
        for text, found, names in (
            ("staus != open", "abcde", ["staus"]),
            ("Status = open or (owner.nmae = x and Status = y)", "", ["Status", "owner.nmae"]),
            ("score > 50 or 'the score' > 50", "ad", ["the score"]),
            ("status = closed or owner.name = x or key = z or 'staus'", "", []),
        ):
            with self.subTest(text):
                self.check_filters({text: found})
                notices = self.page.run("[...document.querySelectorAll('.grid .notice')].map((one) => one.innerText)")
                self.assertEqual([notice.split("“")[1].split("”")[0] for notice in notices], names)

    def test_and_or_and_parentheses(self):
        self.put_documents(TICKETS | {"f": {"title": "Report (draft)", "size(kb)": 7, "state": "OR", "note": "a || b"}})
        self.choose("doc")
        self.check_filters(
            {
                "status != open && score > 50": "d",
                "status=reopened||score>60": "ab",
                "due > 2026-06-01 OR score > 60": "ab",
                "score = 9 or status = open and score > 50": "ab",
                "status = open and score > 50 or score = 9": "ab",
                "(score = 9 or status = open) and score > 50": "a",
                "score < 60 and((status = Open)or(done = true && 'salt'))": "bd",
                '"pepper" or "nobody"': "bc",
                "pepper or score > 60": "ab",
                "status = “open” and score > 50": "a",
                "(title = Report (draft)) or score = 9": "bf",
                "(draft)": "f",
                "size(kb) > 5": "f",
                "state = OR or score = 9": "bf",
                "note = 'a || b' or note = 'x) or (score > 1'": "f",
                " or ".join(f"score = {n}" for n in range(100, 69, -1)): "ae",
            }
        )

    def test_what_is_not_understood_is_refused(self):
        self.put_documents(TICKETS)
        self.choose("doc")
        self.check_refusals(
            {
                "status != open or reopened": "open or reopened",
                "status != open & score > 50": "open & score > 50",
                "status != open score > 50": "open score > 50",
                "status != open, reopened": "open, reopened",
                "status = open and": "open and",
                "status = open)": "open)",
                "status = ' OR 1 --": "' OR 1 --",
                "status is open or score > 50": "status is open",
                "score > 1,000": "1,000",
                "score > 50 pepper": "50 pepper",
                "1 < score < 60": "1",
                "lower(status) != open": "lower(status)",
                "status =": None,
                "score => 50": None,
                "not status = open": None,
                "!(status = open)": None,
                "(status = open or score > 50": None,
                "(status = open) (score > 50)": None,
                "|| score > 50": None,
                "open or reopened": None,
            }
        )
        self.page.type("#search", "score > 50")
        self.has("2 matching documents")
        self.assertIsNone(self.page.run("document.querySelector('.toolbar > :disabled')"))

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
        self.check_filters({"(zip = 1234 or due < '2027') and name != a || 'n/a'": "bc"})
        self.check_refusals({"zip != 1234 or 01234": "1234 or 01234"})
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


class UnsavedEdits(DataCase):
    def keep_editing(self):
        self.has("Discard your changes?")
        self.page.click("Keep editing")
        self.page.wait("document.querySelectorAll('dialog').length === 1")

    def warns_before_unloading(self):
        return self.page.run("!dispatchEvent(new Event('beforeunload', {cancelable: true}))")

    def test_every_way_out_of_an_editor_asks(self):
        self.put_documents({"web": {"host": "old"}})
        self.choose("doc")
        self.page.click("web")
        self.has("Last changed by")
        self.assertFalse(self.warns_before_unloading())
        self.fill("host", "new")
        self.assertTrue(self.warns_before_unloading())
        self.page.click("Close")
        self.keep_editing()
        for dialogs in (2, 1, 2, 1):
            self.page.keys("Escape")
            self.page.wait(f"document.querySelectorAll('dialog').length === {dialogs}")
        self.page.run("history.back()")
        self.keep_editing()
        self.page.wait("location.hash === '#channel=my%20doc'")
        self.assertEqual(self.page.run("document.querySelector('dialog textarea').value"), "new")
        self.page.run("history.back()")
        self.page.click("Discard")
        self.closed()
        self.page.wait("document.querySelector('main h1').innerText === 'Overview'")
        self.assertFalse(self.warns_before_unloading())
        self.assertEqual(self.daemon.call("doc.get", channel="my doc", id="web")["value"], {"host": "old"})

    def test_a_changed_format_is_an_edit(self):
        self.daemon.call("kv.put", channel="my kv", key="port", value="80")
        self.choose("kv")
        self.page.click("port")
        self.page.type("dialog select", "json")
        self.discard()

    def test_a_small_form_asks_only_after_typing(self):
        self.page.click("New channel")
        self.page.keys("Escape")
        self.closed()
        self.page.click("New channel")
        self.page.type("#name", "notes")
        self.page.keys("Escape")
        self.keep_editing()
        self.confirm()
        self.page.wait("document.querySelector('main h1').innerText === 'notes'")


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

    def test_an_entry_that_is_no_object_leaves_the_columns_and_the_plot(self):
        self.add_readings(3, lambda i: {"length": 7, "t": 20 + i})
        self.choose("log")
        self.choose_value("#plotted", "field:t")
        self.has("t, 3 values")
        self.page.type("#fresh", "hello")
        self.page.click("Add")
        self.wait_rows([["", "", "hello"], ["7", "22", ""], ["7", "21", ""], ["7", "20", ""]], slice(1, 4))
        self.page.click("Overview")
        self.choose("log")
        self.choose_value("#plotted", "field:t")
        self.has("t, 3 values")
        self.keep("mixed-log")

    def test_a_field_gives_the_time_to_the_plot_and_the_range(self):
        def reading(hour):
            utc = datetime.datetime(2026, 3, 1, tzinfo=datetime.UTC) + datetime.timedelta(hours=hour)
            tokyo, seconds = utc.astimezone(datetime.timezone(datetime.timedelta(hours=9))), int(utc.timestamp())
            numbers = {"s": seconds + 0.25, "ms": seconds * 10**3, "us": seconds * 10**6, "ns": seconds * 10**9}
            texts = {"time": f"{utc:%FT%TZ}", "offset": tokyo.isoformat(), "mqtt": f"{tokyo:%FT%T.%fZ%z}", "it's \"local": f"{tokyo:%F %T}"}
            return {"t": hour, **numbers, **texts}

        self.page.time_zone("Asia/Tokyo")
        self.add_readings(48, reading)
        self.add_readings(4, lambda i: {"t": 99, "time": ["now", 0, None, "2026-99-99"][i]})
        self.choose("log")
        self.choose_value("#plotted", "field:t")
        self.has("Not plotted: 4 entries whose field “time” is not a time.")
        names = sorted(set(reading(0)) - {"t"})
        self.assertEqual(self.page.run("[...document.querySelector('#timed').options].map((one) => one.text)"), ["When written", *names])

        def caption(*parts):
            self.page.wait(
                f"[...document.querySelectorAll('#plot figcaption span')].map((one) => one.innerText).join() === {','.join(parts)!r}"
            )

        for name in names:
            with self.subTest(field=name):
                self.choose_value("#timed", f"field:{name}")
                self.choose_value("#from", "2026-03-01T12:00")
                self.choose_value("#to", "2026-03-02T11:00")
                self.has("24 matching entries")
                caption("2026-03-01 12:00:00", "t, 24 values", "2026-03-02 11:00:00")
                self.page.run("document.querySelector('#from').value = ''")
                self.choose_value("#to", "2030-01-01T00:00")
                caption("2026-03-01 09:00:00", "t, 48 values", "2026-03-03 08:00:00")
        self.page.type("#search", "t >")
        self.page.wait("!document.querySelector('#plot svg')")


if __name__ == "__main__":
    unittest.main()
