"""The web console on `tables` channels, and its Conflicts tab.

Run it when you change `src/http/page`.
"""

import unittest

from daemon import Daemon
from kubo_nodes import free_port
from page_case import BrowserCase


class Conflicts(BrowserCase):
    def setUp(self):
        super().setUp()
        self.till = self.stack.enter_context(Daemon(self.folder / "till", extra=["--http", f"127.0.0.1:{free_port()}"]))
        self.van = self.stack.enter_context(Daemon(self.folder / "van"))

    def create(self, kind):
        self.till.call("channel.create", name="shop", type=kind)
        self.till.call("channel.grant", channel="shop", id=self.van.call("identity.show")["id"], role="write")

    def carry(self, source, target):
        source.call("channel.export", channel="shop", to=str(self.folder / "file.car"))
        target.call("channel.import", name="shop", **{"from": str(self.folder / "file.car")})

    def open_conflicts(self):
        self.carry(self.van, self.till)
        self.open_console(self.till)
        self.has(f"{self.till.call('channel.info', channel='shop')['conflicts']} conflicts")
        self.visit("shop")
        self.page.click("Conflicts")

    def resolve(self, choices):
        for place, button in choices:
            self.click_in_row(place, button)
            self.page.wait(f"!document.querySelector('#conflicts').innerText.includes({place!r})")

    def test_documents(self):
        def batch(daemon, **changes):
            ops = [{"patch": {"id": key, "patch": patch}} if patch else {"del": {"id": key}} for key, patch in changes.items()]
            daemon.call("doc.batch", channel="shop", ops=ops)

        self.create("doc")
        batch(
            self.till, **{key: {"status": "open", "lines": {"a/b": {"n": 1}}} for key in ("order1", "order2", "order3", "order4", "order5")}
        )
        self.carry(self.till, self.van)
        paid, cancelled = {"status": "<b>paid</b>"}, {"status": "cancelled"}
        batch(self.till, order1=paid, order2=paid, order3={"lines": {"a/b": None}}, order4=paid, order5=paid)
        batch(self.van, order1=cancelled, order2=cancelled, order3={"lines": {"a/b": {"n": 5}}}, order4=None, order5=None)
        self.open_conflicts()
        self.has("<b>paid</b>")
        self.keep("conflicts-doc")
        self.page.size(390, 800)
        self.keep("conflicts-phone")
        self.assertTrue(self.page.run("document.documentElement.scrollWidth <= innerWidth"))
        self.resolve([("order1", "Keep"), ("order2", "Restore"), ("order4", "Keep"), ("order5", "Restore")])
        self.click_in_row("order3", "Restore")
        self.confirm()
        self.has("No conflicts.")
        values = {one["id"]: one["value"] for one in self.till.call("doc.list", channel="shop")["entries"]}
        lines = {"lines": {"a/b": {"n": 1}}}
        self.assertEqual(
            values,
            {"order1": cancelled | lines, "order2": paid | lines, "order3": {"status": "open", "lines": {}}, "order5": paid | lines},
        )

    def test_tables(self):
        def write(daemon, *statements):
            daemon.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements])

        self.create("tables")
        write(
            self.till,
            'CREATE TABLE "it""em"(name TEXT, size INT, cents INT, low INT, high INT CHECK (low <= high), PRIMARY KEY (name, size))',
            "INSERT INTO [it\"em] VALUES ('tea', 1, 400, 1, 9), ('rice', 9007199254740993, 200, 1, 9), ('gin', 1, 900, 1, 9)",
            "CREATE TABLE note(id TEXT PRIMARY KEY, author NOT NULL, text)",
            "INSERT INTO note VALUES ('menu', 'Ann', ''), ('draft', 'Ann', '')",
        )
        self.carry(self.till, self.van)
        write(self.till, "UPDATE [it\"em] SET cents = cents + 1 WHERE name <> 'gin'", "UPDATE [it\"em] SET low = 8 WHERE name = 'gin'")
        write(self.van, "UPDATE [it\"em] SET cents = cents + 2 WHERE name <> 'gin'", "UPDATE [it\"em] SET high = 2 WHERE name = 'gin'")
        write(self.till, "UPDATE note SET text = 'soup'", "ALTER TABLE note ADD pinned INT")
        write(self.van, "DELETE FROM note", "ALTER TABLE note ADD pinned TEXT")
        self.open_conflicts()
        self.resolve([("menu", "Restore"), ("draft", "Keep"), ("also defined", "Dismiss")])
        self.assertEqual(self.till.call("sql.query", channel="shop", sql="SELECT * FROM note")["rows"], [["menu", "Ann", "soup", None]])
        self.has("Violates CHECK (low <= high)")
        self.keep("conflicts-tables")
        self.resolve([("tea", "Keep"), ("rice", "Restore")])
        self.page.click("Tables")
        self.wait_rows([["gin", "900"], ["rice", "201"], ["tea", "402"]], slice(0, 3, 2))
        self.keep("tables")
        self.open_row(0)
        self.fill("high", "8")
        self.page.click("Save")
        self.closed()
        self.page.click("Conflicts")
        self.has("No conflicts.")

    def test_duplicates_in_an_own_schema(self):
        self.open_console(self.till)
        self.page.click("New channel")
        self.page.type("#name", "shop")
        self.page.type("#type", "tables own")
        self.confirm()
        self.assertIn("own_schema", self.till.call("channel.info", channel="shop")["features"])
        self.till.call("channel.grant", channel="shop", id=self.van.call("identity.show")["id"], role="write")
        self.carry(self.till, self.van)
        for daemon, name in ((self.till, "till"), (self.van, "van")):
            table = "CREATE TABLE item(id TEXT PRIMARY KEY, name UNIQUE)"
            rows = f"INSERT INTO item VALUES ('{name}1', 'tea'), ('{name}2', 'gin')"
            daemon.call("sql.exec", channel="shop", statements=[{"sql": table}, {"sql": rows}])
        self.carry(self.van, self.till)
        self.visit("shop")
        self.page.click("Conflicts")
        self.has("tea")
        self.keep("conflicts-unique")
        self.resolve([("van1", "Restore")])
        self.click_in_row("van2", "Keep")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.till.call("sql.query", channel="shop", sql="SELECT id FROM item ORDER BY 1")["rows"], [["till2"], ["van1"]])


if __name__ == "__main__":
    unittest.main()
