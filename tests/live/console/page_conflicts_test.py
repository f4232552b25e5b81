"""The web console on `tables` channels, and its Conflicts tab.

Run it when you change `src/http/page`.
"""

import json
import unittest

from daemon import Daemon
from kubo_nodes import free_port
from page_case import BrowserCase

SHOP = (
    "CREATE TABLE customer(id INTEGER PRIMARY KEY, name TEXT, email TEXT COLLATE NOCASE UNIQUE, phone TEXT UNIQUE)",
    "CREATE TABLE sale(id INTEGER PRIMARY KEY, title TEXT, customer_id INT REFERENCES customer ON DELETE CASCADE)",
    "CREATE TABLE line(sale INT REFERENCES Sale(ID) ON DELETE CASCADE, item TEXT, PRIMARY KEY (sale, item))",
    "CREATE TABLE visit(id INTEGER PRIMARY KEY, note TEXT, customer_id INT REFERENCES customer ON DELETE SET NULL)",
    "CREATE TABLE debt(id INTEGER PRIMARY KEY, cents INT, customer_id INT NOT NULL REFERENCES customer)",
)
CHANGED = "Nothing was written: the data has changed"


class ConflictsCase(BrowserCase):
    """Two daemons that sync through files. The console is the till's."""

    def setUp(self):
        super().setUp()
        self.till = self.stack.enter_context(Daemon(self.folder / "till", extra=["--http", f"127.0.0.1:{free_port()}"]))
        self.van = self.stack.enter_context(Daemon(self.folder / "van"))
        for daemon, name in ((self.till, "till"), (self.van, "van")):
            self.till.call("member.name", did=daemon.call("identity.show")["id"], name=name)

    def create(self, kind, **options):
        self.till.call("channel.create", name="shop", type=kind, **options)
        self.till.call("channel.grant", channel="shop", id=self.van.call("identity.show")["id"], role="write")

    def create_own(self, *schema):
        self.create("tables", schema="own")
        self.carry(self.till, self.van)
        for daemon in (self.till, self.van):
            self.write(daemon, *schema, "PRAGMA user_version = 1", migration=True)

    def carry(self, source, target):
        source.call("channel.export", channel="shop", to=str(self.folder / "file.car"))
        target.call("channel.import", name="shop", **{"from": str(self.folder / "file.car")})

    def write(self, daemon, *statements, **options):
        daemon.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements], **options)

    def select(self, sql):
        return self.till.call("sql.query", channel="shop", sql=sql)["rows"]

    def open_conflicts(self):
        """Follows the overview's link."""
        self.carry(self.van, self.till)
        self.open_console(self.till)
        self.page.click(f"{self.till.call('channel.info', channel='shop')['conflicts']} conflict")
        self.page.wait("!!document.querySelector('.conflict')")

    def cards(self, title):
        return f"[...document.querySelectorAll('.conflict')].filter((one) => one.querySelector('h2').innerText === {json.dumps(title)})"

    def card(self, title):
        """Returns the text of the only card with this title."""
        self.page.wait(f"{self.cards(title)}.length === 1")
        return " ".join(self.page.run(f"{self.cards(title)}[0].innerText").split())

    def choose(self, title, button, line=""):
        """Clicks a button of a card, in the line for the column `line` if that is given."""
        self.page.wait(f"""([...{self.cards(title)}[0].querySelectorAll('button')].find((one) => one.innerText === {button!r}
            && (!{line!r} || one.closest('tr').firstChild.innerText === {line!r})).click(), true)""")

    def gone(self, title):
        self.page.wait(f"!{self.cards(title)}.length && !document.querySelector('#conflicts .notice')")

    def settle(self, title, button):
        self.choose(title, button)
        self.gone(title)

    def effects(self):
        """Returns the open confirmation's list, as {heading: names}."""
        self.page.wait("!!document.querySelector('dialog .effects')")
        items = self.page.run("[...document.querySelectorAll('.effects > li')].map((one) => one.innerText.trim().split(/\\n+/))")
        return {heading: names for heading, *names in items}

    def refused(self, text):
        self.submit()
        self.page.wait(f"document.querySelector('dialog .wrong').innerText.includes({text!r})")

    def close(self):
        self.page.click("Close")
        self.closed()

    def check_layout(self, name):
        """Checks that nothing is wider than the screen, and keeps pictures."""
        for width in (390, 1200):
            self.page.size(width, 1400)
            self.assertTrue(self.page.run(f"document.documentElement.scrollWidth <= {width}"))
            for scheme in ("dark", "light"):
                self.page.colours(scheme)
                self.keep(f"conflicts-{name}-{width}-{scheme}")


class Values(ConflictsCase):
    def test_documents(self):
        def batch(daemon, **changes):
            ops = [{"patch": {"id": key, "patch": patch}} if patch else {"del": {"id": key}} for key, patch in changes.items()]
            daemon.call("doc.batch", channel="shop", ops=ops)

        self.create("doc")
        batch(
            self.till, **{key: {"status": "open", "lines": {"a/b": {"n": 1}}} for key in ("order1", "order2", "order3", "order4", "order5")}
        )
        batch(self.till, order1={"title": "Tea for Ann"})
        self.carry(self.till, self.van)
        paid, cancelled = {"status": "<b>paid</b>"}, {"status": "cancelled"}
        batch(self.till, order1=paid, order2=paid, order3={"lines": {"a/b": None}}, order4=paid, order5=paid)
        batch(self.van, order1=cancelled, order2=cancelled, order3={"lines": {"a/b": {"n": 5}}}, order4=None, order5=None)
        self.carry(self.van, self.till)
        batch(self.till, order1={"seen": True})
        self.open_conflicts()
        self.assertRegex(self.card("Tea for Ann"), r"order1 .* status cancelled van \d{4}-.* Keep <b>paid</b> till \(this daemon\) \d{4}-")
        self.assertRegex(self.card("order4"), r"status deleted van \d{4}-")
        self.check_layout("doc")
        for title, button in (("Tea for Ann", "Keep"), ("order2", "Restore"), ("order4", "Keep"), ("order5", "Restore")):
            self.settle(title, button)
        self.choose("order3", "Restore")
        self.has("Delete lines.a/b of order3?")
        self.confirm()
        self.has("No conflicts.")
        values = {one["id"]: one["value"] for one in self.till.call("doc.list", channel="shop")["entries"]}
        lines = {"lines": {"a/b": {"n": 1}}}
        self.assertEqual(
            values,
            {
                "order1": cancelled | lines | {"title": "Tea for Ann", "seen": True},
                "order2": paid | lines,
                "order3": {"status": "open", "lines": {}},
                "order5": paid | lines,
            },
        )

    def test_tables(self):
        self.create("tables")
        self.write(
            self.till,
            'CREATE TABLE "it""em"(name TEXT, size INT, cents INT, low INT, high INT CHECK (low <= high), PRIMARY KEY (name, size))',
            "INSERT INTO [it\"em] VALUES ('tea', 1, 400, 1, 9), ('rice', 9007199254740993, 200, 1, 9), ('gin', 1, 900, 1, 9)",
            "CREATE TABLE note(id TEXT PRIMARY KEY, author NOT NULL, text, stars)",
            "INSERT INTO note VALUES ('menu', 'Ann', '', 0), ('draft', 'Ann', '', 0)",
        )
        self.carry(self.till, self.van)
        self.write(self.till, "UPDATE [it\"em] SET cents = cents + 1 WHERE name <> 'gin'", "UPDATE [it\"em] SET low = 8 WHERE name = 'gin'")
        self.write(self.van, "UPDATE [it\"em] SET cents = cents + 2 WHERE name <> 'gin'", "UPDATE [it\"em] SET high = 2 WHERE name = 'gin'")
        self.write(self.till, "UPDATE note SET text = 'soup', stars = 3", "ALTER TABLE note ADD pinned INT")
        self.write(self.van, "DELETE FROM note", "ALTER TABLE note ADD pinned TEXT")
        self.open_conflicts()
        self.assertRegex(self.card("menu"), r"author Ann .* Current van \d{4}-.* text deleted soup till")
        self.assertRegex(self.card("gin"), r"violates CHECK \(low <= high\).* low 8 high 2")
        self.assertIn("also defined", self.card("note"))
        self.check_layout("tables")
        for title, button in (
            ("menu", "Restore the row"),
            ("draft", "Keep deleted"),
            ("note", "Dismiss"),
            ("tea", "Keep"),
            ("rice", "Restore"),
        ):
            self.settle(title, button)
        self.assertEqual(self.select("SELECT * FROM note"), [["menu", "Ann", "soup", 3, None]])
        self.choose("gin", "Correct")
        self.fill("high", "7")
        self.refused("CHECK constraint failed")
        self.fill("high", "8")
        self.confirm()
        self.has("No conflicts.")
        self.page.click("Tables")
        self.wait_rows([["gin", "900", "8"], ["rice", "201", "9"], ["tea", "402", "9"]], slice(0, 5, 2))
        self.keep("tables")
        self.open_row(0)
        self.fill("high", "10")
        self.page.click("Save")
        self.closed()
        self.assertEqual(self.select("SELECT high FROM [it\"em] WHERE name = 'gin'"), [[10]])

    def overwrite(self):
        self.create_own(*SHOP)
        self.write(self.till, "INSERT INTO customer(name) VALUES ('Ann'), ('Bob'), ('<i>Cy')")
        self.write(self.till, "INSERT INTO visit(note) VALUES ('first')")
        self.carry(self.till, self.van)
        for daemon, note, name in ((self.till, "called", "Bob"), (self.van, "came by", "<i>Cy")):
            self.write(daemon, f"UPDATE visit SET note = '{note}', customer_id = (SELECT id FROM customer WHERE name = '{name}')")
        self.open_conflicts()

    def test_the_values_of_a_row_share_a_card(self):
        self.overwrite()
        self.assertRegex(self.card("came by"), r"customer_id <i>Cy \d+ van \d{4}-.* Keep Bob \d+ till \(this daemon\) \d{4}-")
        self.assertRegex(self.card("came by"), r"note came by van .* Keep called till")
        self.check_layout("values")
        self.choose("came by", "Restore", "customer_id")
        self.page.wait("document.querySelectorAll('.versions tbody tr').length === 1")
        self.settle("came by", "Keep")
        self.assertEqual(self.select("SELECT note, name FROM visit JOIN customer c ON c.id = customer_id"), [["came by", "Bob"]])

    def test_long_values_show_where_they_differ(self):
        self.create_own(*SHOP)
        self.write(self.till, "INSERT INTO customer(name) VALUES ('Ann')")
        self.carry(self.till, self.van)
        start = "Call " + "again and " * 60
        self.write(self.till, f"UPDATE customer SET phone = '{start}on Monday'")
        self.write(self.van, f"UPDATE customer SET phone = '{start}on Friday'")
        self.open_conflicts()
        self.assertRegex(self.card("Ann"), r"phone …[a-z ]{30,50} Friday Whole value .* …[a-z ]{30,50} Monday Whole value")
        self.page.click("Whole value")
        self.assertIn(f"{start}on Monday", self.card("Ann"))
        self.check_layout("long")

    def test_a_stale_button_writes_nothing(self):
        self.overwrite()
        self.page.run("Object.defineProperty(document, 'hidden', {value: true}), 0")  # The tab stops refreshing.
        self.write(self.van, "UPDATE visit SET note = 'left'")
        self.carry(self.van, self.till)
        self.choose("came by", "Restore", "note")
        self.has(CHANGED)
        self.assertEqual(self.select("SELECT note FROM visit"), [["left"]])

    def test_every_link_opens_the_tab_and_a_reader_has_no_buttons(self):
        self.overwrite()
        self.page.click("Overview")
        self.page.wait("""([...document.querySelectorAll('.findings li')].find((one) => one.innerText.includes('open conflict'))
            .querySelector('a').click(), true)""")
        self.assertIn("Restore", self.card("came by"))
        self.page.open(self.till.call("token.link", role="read")["url"])
        self.page.wait("!!document.querySelector('.verdict')")
        self.visit("shop")
        self.page.click("2 conflicts")
        self.assertIn("called", self.card("came by"))
        self.assertEqual(self.page.run("document.querySelectorAll('#conflicts button').length"), 0)


class Duplicates(ConflictsCase):
    def duplicate(self, *more):
        """Ann is shown, and has one sale. Annie is hidden, and has seven. The till also runs `more`."""
        self.create_own(*SHOP)
        self.write(
            self.till,
            "INSERT INTO customer VALUES (1, 'Ann', 'ann@example.org', NULL)",
            "INSERT INTO sale VALUES (10, 'tea', 1)",
            "INSERT INTO line VALUES (10, 'oolong')",
            *more,
        )
        self.write(
            self.van,
            "INSERT INTO customer VALUES (2, 'Annie', 'Ann@example.org', '555')",
            *(f"INSERT INTO sale VALUES ({20 + i}, 'jam {i}', 2)" for i in range(7)),
        )
        self.open_conflicts()

    def sales(self):
        return self.select("SELECT name, count(s.id) FROM customer c LEFT JOIN sale s ON customer_id = c.id GROUP BY 1")

    def test_merge(self):
        self.duplicate()
        card = self.card("Annie")
        self.assertRegex(card, r"same email, .* Shown till \(this daemon\) \d{4}-.* Hidden van \d{4}-.* name Ann Annie ")
        self.assertNotIn("{", card)
        self.assertIn("affects 7 rows of sale, which refer to this row", card)
        self.assertEqual(self.page.run("document.querySelectorAll('.conflict').length"), 1)
        self.check_layout("duplicate")
        self.choose("Annie", "Merge")
        self.assertEqual(
            self.effects(),
            {
                "Deletes 1 row of customer": ["Annie (the hidden row)"],
                "Moves 7 rows of sale to the row that stays": ["jam 0", "jam 1", "jam 2", "jam 3", "jam 4", "and 2 more"],
            },
        )
        kept = self.page.run("[...document.querySelectorAll('dialog :checked')].map((one) => one.ariaLabel)")
        self.assertEqual(kept, ["name: Shown", "email: Shown", "phone: Hidden"])
        self.assertNotIn("Triggers", self.page.text())
        self.check_layout("merge")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.sales(), [["Ann", 8]])
        self.assertEqual(self.select("SELECT email, phone FROM customer"), [["ann@example.org", "555"]])

    def test_merge_keeps_only_the_selected_values(self):
        self.duplicate()
        self.choose("Annie", "Merge")
        self.effects()
        self.page.run("['phone: Shown', 'email: Hidden'].forEach((name) => document.querySelector(`[aria-label='${name}']`).click())")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT name, email, phone FROM customer"), [["Ann", "Ann@example.org", None]])

    def test_restore_a_duplicate_that_an_app_has_replaced(self):
        self.duplicate()
        self.write(self.till, "REPLACE INTO customer VALUES (3, 'Anna', 'ann@example.org', NULL)")
        self.has("This row was a hidden duplicate")
        self.choose("Annie", "Restore the row")
        self.assertEqual(self.effects(), {"Deletes 1 row of customer": ["Anna"]})
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.sales(), [["Annie", 7]])

    def test_keep_both(self):
        self.duplicate()
        self.choose("Annie", "Keep both")
        self.refused("change a value first")
        self.fill("email", "ANN@example.org")
        self.refused("“Ann” already has the same email.")
        self.check_layout("both")
        self.page.click("Close")
        self.page.click("Keep editing")
        self.page.wait("!document.querySelector('dialog.question')")
        email = "'); DROP TABLE sale; -- \"<b>"
        self.fill("email", email)
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.sales(), [["Ann", 1], ["Annie", 7]])
        self.assertEqual(self.select("SELECT email, phone FROM customer WHERE id = 2"), [[email, "555"]])

    def test_keep_a_row_that_clashes_with_two(self):
        self.duplicate("INSERT INTO customer VALUES (3, 'Bob', NULL, '555')")
        self.choose("Annie", "Keep both")
        self.fill("email", "annie@example.org")
        self.fill("phone", kind="null")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.sales(), [["Ann", 1], ["Annie", 7], ["Bob", 0]])

    def test_a_duplicate_with_more_references_than_the_tab_lists(self):
        self.create_own(*SHOP)
        self.write(self.till, "INSERT INTO customer(name, phone) VALUES ('Ann', '555')")
        self.write(
            self.van,
            "INSERT INTO customer(name, phone) VALUES ('Annie', '555')",
            "WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 900) INSERT INTO sale SELECT i, 'jam', id FROM n, customer",
        )
        self.open_conflicts()
        self.assertRegex(self.card("Annie"), r"at least \d+ rows of sale")
        self.choose("Annie", "Merge")
        self.assertIn("Moves 900 rows of sale to the row that stays", self.effects())
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.sales(), [["Ann", 900]])

    def test_delete_the_hidden_row(self):
        self.duplicate()
        self.choose("Annie", "Delete hidden")
        self.assertEqual(list(self.effects()), ["Deletes 1 row of customer", "Leaves 7 rows of sale with a broken reference"])
        self.confirm()
        self.gone("Annie")
        self.assertEqual(self.sales(), [["Ann", 1]])
        self.assertIn("“Annie” in customer, which was deleted", self.card("jam 0"))

    def test_delete_the_shown_row(self):
        self.duplicate(
            "INSERT INTO customer VALUES (3, 'Bob', NULL, '555')",
            "INSERT INTO debt VALUES (1, 250, 1)",
            "CREATE TRIGGER sold AFTER DELETE ON Sale BEGIN SELECT 1; END",
        )
        self.choose("Annie", "Delete shown")
        self.assertEqual(self.effects(), {"Still needed by 1 row of debt": ["cents 250"]})
        self.assertFalse(self.page.run("!!document.querySelector('dialog [type=submit]')"))
        self.close()
        self.write(self.till, "DELETE FROM debt")
        self.choose("Annie", "Delete shown")
        self.assertEqual(
            self.effects(),
            {
                "Deletes 2 rows of customer": ["Ann", "Bob"],
                "Deletes 1 row of sale": ["tea"],
                "Deletes 1 row of line": ["oolong"],
            },
        )
        self.has("Triggers on sale may change other rows too.")
        self.check_layout("replace")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.sales(), [["Annie", 7]])
        self.assertEqual(self.select("SELECT * FROM line"), [])

    def test_deleting_the_shown_row_clears_references(self):
        self.duplicate("INSERT INTO visit VALUES (1, 'Monday', 1)")
        self.choose("Annie", "Delete shown")
        self.assertEqual(self.effects()["Clears the reference in 1 row of visit"], ["Monday"])
        self.confirm()
        self.assertEqual(self.select("SELECT customer_id FROM visit"), [[None]])
        self.has("No conflicts.")

    def test_a_table_with_a_hidden_row_is_not_exported(self):
        self.duplicate()
        self.page.click("Tables")
        self.page.click("customer")
        self.has("Ann")
        self.page.click("Export")
        self.page.click("JSON Lines")
        self.has("Nothing was exported: The table customer has hidden rows.")

    def test_a_confirmation_holds_only_for_the_rows_that_it_named(self):
        self.duplicate()
        for button, change in (
            ("Delete shown", "INSERT INTO line VALUES (10, 'sencha')"),
            ("Delete shown", "UPDATE line SET item = 'matcha' WHERE item = 'sencha'"),
            ("Merge", "DELETE FROM sale WHERE id = 26"),
            ("Merge", "UPDATE customer SET name = 'Anna'"),
        ):
            self.choose("Annie", button)
            self.effects()
            self.write(self.till, change)
            self.refused(CHANGED)
            self.close()
        self.assertEqual(self.sales(), [["Anna", 1]])
        self.assertEqual(self.select("SELECT phone FROM customer"), [[None]])
        self.assertEqual(self.select("SELECT row_key FROM ptwop_conflicts WHERE kind = 'unique'"), [[2]])

    def test_a_channel_from_the_console_and_a_table_without_a_key(self):
        self.open_console(self.till)
        self.page.click("New channel")
        self.page.type("#name", "shop")
        self.page.type("#type", "tables own")
        self.confirm()
        self.assertIn("own_schema", self.till.call("channel.info", channel="shop")["features"])
        self.till.call("channel.grant", channel="shop", id=self.van.call("identity.show")["id"], role="write")
        self.carry(self.till, self.van)
        for daemon, name in ((self.till, "till"), (self.van, "van")):
            table = "CREATE TABLE item(name, [a\"'.b] UNIQUE, photo)"
            self.write(daemon, table, f"INSERT INTO item VALUES ('{name}1', 'tea', x'ff00'), ('{name}2', 'gin', x'ff01')")
        self.carry(self.van, self.till)
        self.visit("shop")
        self.page.click("Conflicts")
        self.choose("van1", "Delete shown")
        self.assertEqual(self.effects(), {"Deletes 1 row of item": ["till1"]})
        self.confirm()
        self.choose("van2", "Keep both")
        self.fill("a\"'.b", "rum")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(
            self.select("SELECT name, [a\"'.b], hex(photo) FROM item ORDER BY 1"),
            [["till2", "gin", "FF01"], ["van1", "tea", "FF00"], ["van2", "rum", "FF01"]],
        )


class Corrections(ConflictsCase):
    def test_broken_references(self):
        self.create_own(*SHOP, "CREATE TABLE reply(id INTEGER PRIMARY KEY, text, to_id INT REFERENCES reply ON DELETE CASCADE)")
        self.write(
            self.till,
            "INSERT INTO customer(id, name) VALUES (1, 'Ann'), (99, 'Zoe*')",
            *(f"INSERT INTO customer(id, name) VALUES ({i}, 'Zoe {i}')" for i in range(2, 60)),
            "INSERT INTO reply VALUES (1, 'hello', NULL)",
        )
        self.carry(self.till, self.van)
        self.write(self.till, "DELETE FROM customer WHERE id = 1", "DELETE FROM reply")
        self.write(
            self.van,
            "INSERT INTO sale VALUES (1, 'tea', 1), (2, 'jam', 1)",
            "INSERT INTO line VALUES (2, 'plum')",
            "INSERT INTO debt VALUES (1, 250, 1)",
            "INSERT INTO reply VALUES (2, 'who?', 1), (3, 'me', 2), (4, 'ah', 3)",
        )
        self.open_conflicts()
        self.assertRegex(self.card("tea"), r"“Ann” in customer, which was deleted\. id 1 name Ann .* Current van \d{4}-.* customer_id 1 ")
        self.assertNotIn("Clear", self.card("cents 250"))
        self.check_layout("references")
        self.settle("tea", "Clear")
        self.choose("cents 250", "Choose another")
        self.has("Only 50 rows are listed")
        self.check_layout("choose")
        self.page.type("dialog input", "zoe*")
        self.page.wait("document.querySelector('dialog select').length === 1")
        self.page.type("dialog select", "Zoe* (99)")
        self.confirm()
        self.choose("jam", "Delete the row")
        self.assertEqual(self.effects(), {"Deletes 1 row of sale": ["jam"], "Deletes 1 row of line": ["plum"]})
        self.confirm()
        self.choose("who?", "Delete the row")
        self.assertEqual(self.effects(), {"Deletes 3 rows of reply": ["who?", "me", "ah"]})
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT * FROM sale"), [[1, "tea", None]])
        self.assertEqual(
            self.select("SELECT customer_id, (SELECT count(*) FROM line), (SELECT count(*) FROM reply) FROM debt"), [[99, 0, 0]]
        )

    def test_restore_a_deleted_parent(self):
        self.create_own(*SHOP)
        self.write(self.till, "INSERT INTO customer(id, name) VALUES (1, '<b>Ann</b>')")
        self.carry(self.till, self.van)
        self.write(self.till, "DELETE FROM customer")
        self.write(self.van, "PRAGMA foreign_keys = OFF", "INSERT INTO sale VALUES (1, 'tea', 1), (2, 'jam', 99)")
        self.open_conflicts()
        self.assertRegex(self.card("jam"), r"a row of customer that is missing\. Current")
        self.assertNotIn("Restore", self.card("jam"))
        self.assertIn("“<b>Ann</b>” in customer", self.card("tea"))
        self.settle("tea", "Restore the deleted row")
        self.assertEqual(self.select("SELECT id, name FROM customer"), [[1, "<b>Ann</b>"]])

    def test_restoring_a_row_repairs_the_references_to_it(self):
        self.create_own(*SHOP)
        self.write(self.till, "INSERT INTO customer(id, name) VALUES (1, 'Ann')")
        self.carry(self.till, self.van)
        self.write(self.van, "UPDATE customer SET phone = '555'", "INSERT INTO debt VALUES (1, 250, 1)")
        self.write(self.till, "DELETE FROM customer")
        self.open_conflicts()
        self.assertIn("affects 1 row of debt, which refers to this row", self.card("Ann"))
        self.choose("Ann", "Restore the row")
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT name, phone, cents FROM debt JOIN customer c ON c.id = customer_id"), [["Ann", "555", 250]])

    def test_rows_that_wait_for_a_migration_cannot_be_dismissed(self):
        self.create_own(*SHOP)
        self.write(self.van, "CREATE TABLE coupon(code)", "INSERT INTO coupon VALUES ('spring')")
        self.carry(self.van, self.till)
        self.open_console(self.till)
        self.visit("shop")
        self.page.click("Conflicts")
        self.assertRegex(self.card("coupon"), r"Run your app's migrations\.$")

    def test_rows_from_an_older_version(self):
        self.create_own(
            "CREATE TABLE item(id INTEGER PRIMARY KEY, name, price INT)", "CREATE TABLE memo(id INTEGER PRIMARY KEY, name, body)"
        )
        self.write(self.till, "INSERT INTO item VALUES (1, 'gin', 9)")
        self.write(
            self.till,
            "UPDATE item SET price = price * 100",
            "CREATE INDEX by_topic ON memo(body ->> 'topic')",
            "PRAGMA user_version = 2",
            migration=True,
        )
        self.write(
            self.van, "INSERT INTO item VALUES (2, 'tea', 4), (3, 'bag', 5)", "INSERT INTO memo VALUES (1, 'menu', '?'), (2, 'draft', '?')"
        )
        self.open_conflicts()
        self.assertRegex(self.card("tea"), r"Not converted .* van \d{4}-.* price 4 ")
        self.check_layout("versions")
        self.choose("bag", "Accept as it is")
        self.confirm()
        self.choose("tea", "Correct")
        self.fill("price", "400")
        self.confirm()
        self.choose("menu", "Correct")
        self.fill("body", "{}")
        self.confirm()
        self.choose("draft", "Delete hidden")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT price FROM item ORDER BY id"), [[900], [400], [5]])
        self.assertEqual(self.select("SELECT * FROM memo"), [[1, "menu", "{}"]])

    def test_late_writes(self):
        self.create_own("CREATE TABLE item(id INTEGER PRIMARY KEY, name, colour)", "CREATE TABLE memo(id INTEGER PRIMARY KEY, title)")
        self.write(self.van, "INSERT INTO item VALUES (1, 'tea', 'red')")
        self.carry(self.van, self.till)
        self.write(
            self.till,
            "ALTER TABLE item ADD label",
            "UPDATE item SET label = upper(name)",
            "ALTER TABLE item DROP colour",
            "SELECT title FROM memo",
            "DROP TABLE memo",
            "PRAGMA user_version = 2",
            migration=True,
        )
        self.write(
            self.van, "UPDATE item SET colour = 'blue'", "INSERT INTO item VALUES (2, 'jam', NULL)", "INSERT INTO memo VALUES (7, 'menu')"
        )
        self.open_conflicts()
        self.assertRegex(self.card("tea TEA"), r"Not converted .* colour blue no such column")
        self.assertRegex(self.card("jam"), r"Not converted .* label ")
        for title, button in (("tea TEA", "Accept as it is"), ("7", "Dismiss")):
            self.choose(title, button)
            self.confirm()
            self.gone(title)
        self.choose("jam", "Correct")
        self.fill("label", "JAM")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT label FROM item ORDER BY id"), [["TEA"], ["JAM"]])

    def test_a_missing_value(self):
        self.create_own("CREATE TABLE item(id INTEGER PRIMARY KEY, name, unit)")
        self.write(
            self.till,
            "CREATE TABLE new_item(id INTEGER PRIMARY KEY, name, unit NOT NULL)",
            "INSERT INTO new_item SELECT * FROM item",
            "DROP TABLE item",
            "ALTER TABLE new_item RENAME TO item",
            "PRAGMA user_version = 2",
            migration=True,
        )
        self.write(self.van, "INSERT INTO item VALUES (1, 'tea', NULL), (2, 'gin', NULL)")
        self.open_conflicts()
        self.assertIn("unit must have a value", self.card("tea"))
        self.choose("tea", "Correct")
        self.fill("unit", "kg")
        self.write(self.till, "UPDATE item SET name = 'green tea' WHERE id = 1")
        self.refused(CHANGED)
        self.discard()
        self.choose("green tea", "Correct")
        self.fill("unit", "kg")
        self.confirm()
        self.choose("gin", "Delete the row")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT * FROM item"), [[1, "green tea", "kg"]])


if __name__ == "__main__":
    unittest.main()
