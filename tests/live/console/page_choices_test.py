"""The web console's conflict cards show all values that a choice is about, and lose none without asking.

Run it when you change `src/http/page`, `sql/tables/conflicts`.
"""

import unittest

from page_conflicts_test import SHOP, ConflictsCase

TO_EUROS = (
    "ALTER TABLE item ADD euro REAL",
    "UPDATE item SET euro = cents / 100.0",
    "ALTER TABLE item DROP cents",
    "PRAGMA user_version = 2",
)
CUSTOMER = "CREATE TABLE customer(id INTEGER PRIMARY KEY, name TEXT, email TEXT UNIQUE, points INT DEFAULT 0)"


class Unconverted(ConflictsCase):
    def setUp(self) -> None:
        super().setUp()
        self.create_own("CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, cents INT)")
        self.write(self.till, "INSERT INTO item VALUES (1, 'gin', 900)")
        self.write(self.till, *TO_EUROS, migration=True)
        self.write(self.van, "INSERT INTO item VALUES (2, 'tea', 1250)")
        self.open_conflicts()

    def test_the_card_shows_what_the_old_app_wrote(self) -> None:
        self.assertRegex(self.card("tea"), r"As written van .* Shown here cents 1250 no such column euro no value null")
        self.check_layout("unconverted")
        self.choose("tea", "Correct")
        self.has("Another version wrote cents 1250.")
        self.fill("euro", "12.5")
        self.confirm()
        self.has("No conflicts.")

    def test_accepting_asks_and_the_card_gives_one_order(self) -> None:
        card = self.card("tea")
        self.assertIn("Upgrade the app on van, and let it sync.", card)
        self.assertEqual([card.count(word) for word in ("Upgrade", "accept")], [1, 0])
        self.choose("tea", "Accept as it is")
        self.has("This stops the conversion for good")
        self.keep("accept")
        self.close()
        self.assertEqual(self.select("SELECT kind FROM ptwop_conflicts"), [["unconverted"]])
        self.write(self.van, *TO_EUROS, migration=True)
        self.carry(self.van, self.till)
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT euro FROM item WHERE id = 2"), [[12.5]])


class UnconvertedTable(ConflictsCase):
    def test_each_step_has_a_card_that_is_accepted_alone(self) -> None:
        self.create_own(
            "CREATE TABLE customer(id INTEGER PRIMARY KEY)",
            "CREATE TABLE sale(id INTEGER PRIMARY KEY, customer REFERENCES customer, cents)",
        )
        self.write(self.till, "INSERT INTO customer VALUES (1)", "INSERT INTO sale VALUES (1, 1, 100)")
        self.carry(self.till, self.van)
        self.write(self.van, "INSERT INTO sale VALUES (2, 1, 50)")
        for daemon in (self.till, self.van):
            for version, column, function in ((2, "total", "sum"), (3, "least", "min")):
                fill = f"UPDATE customer SET {column} = (SELECT {function}(cents) FROM sale WHERE customer = customer.id)"
                self.write(daemon, f"ALTER TABLE customer ADD {column}", fill, f"PRAGMA user_version = {version}", migration=True)
        listed = "SELECT detail FROM ptwop_conflicts WHERE kind = 'unconverted' AND row_key IS NULL"
        self.carry(self.van, self.till)
        first, second = self.select(listed)
        self.open_conflicts()
        self.page.wait(f"{self.cards('customer')}.length === 2")
        self.check_layout("table")
        self.choose("customer", "Accept the table")
        self.has("Accept customer as it is?")
        self.close()
        self.assertEqual(self.select(listed), [first, second])
        self.choose("customer", "Accept the table")
        self.confirm()
        self.assertRegex(self.card("customer"), "^customer Table not converted .*sale.* van .*Any row of this table may be wrong")
        self.assertNotIn("did:key", self.card("customer"))
        self.assertEqual(self.select(listed), [second])
        self.choose("customer", "Accept the table")
        self.confirm()
        self.gone("customer")
        self.assertEqual(self.select(listed), [])


class Behind(ConflictsCase):
    def test_a_device_that_is_behind_shows_and_exports_converted_tables(self) -> None:
        self.create_own("CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, price INT)")
        self.write(self.van, "INSERT INTO item VALUES (1, 'gin', 9)")
        self.write(self.van, "UPDATE item SET price = price * 101", "PRAGMA user_version = 2", migration=True)
        self.till.call("channel.set", channel="shop", require_upgrade=True)
        self.carry(self.van, self.till)
        self.open_console(self.till)
        self.visit("shop")
        self.has("app is behind")
        self.has("909")
        self.page.run("document.querySelector('#sql').value = 'SELECT price + 1 FROM item'")
        self.page.click("Run")
        self.has("910")
        for method, params in (
            ("sql.query", "channel: 'shop', sql: 'SELECT price FROM item'"),
            ("query.run", "sql: 'SELECT price FROM [shop.item]'"),
        ):
            self.page.run(f"""window.exported = null; void import(new URL('daemon.js', document.querySelector('script[src]').src))
                .then(({{call}}) => call('{method}', {{{params}, cursor: true}}))
                .then(({{rows}}) => String(rows), String).then((text) => {{ window.exported = text; }})""")
            self.page.wait("!!window.exported")
            self.assertEqual(self.page.run("window.exported"), "909")

    def test_a_device_without_a_schema_says_so(self) -> None:
        self.create("tables", schema="own")
        self.carry(self.till, self.van)
        self.write(self.van, CUSTOMER, "PRAGMA user_version = 1", migration=True)
        self.write(self.van, "INSERT INTO customer(name) VALUES ('Ann')")
        self.carry(self.van, self.till)
        self.open_console(self.till)
        self.visit("shop")
        self.has("this device has no schema")


class RestoredParent(ConflictsCase):
    STAYS = (
        "Restoring does not undo what the deletion did to other rows. Any deleted rows of sale, line stay deleted. "
        "Any cleared references in visit (customer_id) stay empty. Any reset references in call (customer_id) keep their default."
    )

    def setUp(self) -> None:
        super().setUp()
        self.create_own(
            *SHOP, "CREATE TABLE call(id INTEGER PRIMARY KEY, customer_id INT DEFAULT 9 REFERENCES customer ON DELETE SET DEFAULT)"
        )
        self.write(self.till, "INSERT INTO customer(id, name) VALUES (1, 'Ann'), (9, 'Nobody')", "INSERT INTO sale VALUES (1, 'gin', 1)")
        self.write(
            self.till, "INSERT INTO line VALUES (1, 'ice')", "INSERT INTO visit VALUES (1, 'lunch', 1)", "INSERT INTO call VALUES (1, 1)"
        )
        self.carry(self.till, self.van)
        self.write(self.till, "DELETE FROM customer WHERE id = 1")

    def restore(self, title: str, button: str) -> None:
        self.open_conflicts()
        self.assertIn(self.STAYS, self.card(title))
        self.check_layout("stays")
        self.settle(title, button)
        self.assertEqual(self.select("SELECT name FROM customer WHERE id = 1"), [["Ann"]])
        self.assertEqual(self.select("SELECT (SELECT count(*) FROM sale), (SELECT count(*) FROM line)"), [[0, 0]])
        self.assertEqual(self.select("SELECT visit.customer_id, call.customer_id FROM visit, call"), [[None, 9]])

    def test_a_deleted_parent(self) -> None:
        self.write(self.van, "INSERT INTO debt VALUES (1, 250, 1)")
        self.restore("cents 250", "Restore the deleted row")

    def test_a_parent_whose_parent_is_restored_too(self) -> None:
        self.write(self.van, "INSERT INTO line VALUES (1, 'lime')")
        self.open_conflicts()
        self.assertIn("references in visit (customer_id) stay empty", self.card("lime"))

    def test_a_deleted_row(self) -> None:
        self.write(self.van, "UPDATE customer SET phone = '555' WHERE id = 1")
        self.restore("Ann", "Restore the row")


class Merge(ConflictsCase):
    def test_each_column_that_differs_has_a_choice(self) -> None:
        self.create_own(CUSTOMER)
        self.write(self.till, "INSERT INTO customer(id, name, email) VALUES (1, 'Ann', 'ann@example.org')")
        self.write(self.van, "INSERT INTO customer VALUES (2, 'Annie', 'ann@example.org', 70)")
        self.open_conflicts()
        self.choose("Annie", "Merge")
        self.effects()
        radios = self.page.run("[...document.querySelectorAll('dialog [type=radio]')].map((one) => [one.ariaLabel, one.checked])")
        self.assertEqual(dict(radios), {"name: Shown": True, "name: Hidden": False, "points: Shown": True, "points: Hidden": False})
        self.page.run("document.querySelector('[aria-label=\"points: Hidden\"]').click()")
        self.check_layout("merge-choices")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT * FROM customer"), [[1, "Ann", "ann@example.org", 70]])


class TakenValue(ConflictsCase):
    def setUp(self) -> None:
        super().setUp()
        self.create_own(CUSTOMER, "CREATE TABLE sale(id INTEGER PRIMARY KEY, title TEXT, customer_id INT REFERENCES customer)")
        self.write(self.till, "INSERT INTO customer VALUES (1, 'Ann', 'a@example.org', 5), (3, 'Cy', 'c@example.org', 0)")
        self.carry(self.till, self.van)

    def restore(self, title: str, button: str, points: int) -> None:
        """Bob has taken the address that Ann would get."""
        self.open_conflicts()
        self.choose(title, button)
        self.has("“Bob” already has the same email.")
        self.assertNotIn("UNIQUE", self.page.text())
        self.check_layout("taken")
        self.fill("email", "c@example.org")
        self.refused("“Cy” already has the same email.")
        self.fill("email", "ann@example.org")
        self.confirm()
        self.has("No conflicts.")
        self.assertEqual(self.select("SELECT * FROM customer WHERE id = 1"), [[1, "Ann", "ann@example.org", points]])
        self.assertEqual(self.select("SELECT email FROM customer WHERE id > 1 ORDER BY id"), [["a@example.org"], ["c@example.org"]])

    def replace_ann(self) -> None:
        self.write(self.till, "DELETE FROM customer WHERE id = 1", "INSERT INTO customer VALUES (2, 'Bob', 'a@example.org', 0)")

    def test_a_deleted_row(self) -> None:
        self.write(self.van, "UPDATE customer SET points = 70 WHERE id = 1")
        self.replace_ann()
        self.restore("Ann", "Restore the row", 70)

    def test_a_deleted_parent(self) -> None:
        self.write(self.van, "INSERT INTO sale VALUES (1, 'tea', 1)")
        self.replace_ann()
        self.restore("tea", "Restore the deleted row", 5)

    def test_a_lost_value(self) -> None:
        self.write(self.till, "UPDATE customer SET email = 'first@example.org' WHERE id = 1")
        self.carry(self.till, self.van)
        self.write(self.van, "UPDATE customer SET email = 'a@example.org' WHERE id = 1")
        self.write(self.till, "UPDATE customer SET email = 'last@example.org' WHERE id = 1")
        self.write(self.till, "INSERT INTO customer VALUES (2, 'Bob', 'a@example.org', 0)")
        self.restore("Ann", "Restore", 5)

    def test_the_daemon_refuses_bad_new_values(self) -> None:
        self.write(self.van, "UPDATE customer SET points = 70", "INSERT INTO sale VALUES (1, 'tea', 1)")
        self.write(self.till, "UPDATE customer SET points = 9 WHERE id = 3")
        self.replace_ann()
        self.open_conflicts()

        def refusal(change: str) -> str:
            return str(self.till.refusal("sql.exec", channel="shop", statements=[{"sql": f"UPDATE ptwop_conflicts SET {change}"}]).message)

        for choice, kind in (("restore", "value"), ("restore_parent", "foreign_key")):
            for bad in ("''", "5", "'[]'", """'{"id": 4}'""", """'{"unknown": 4}'""", """'{"email": []}'"""):
                self.assertIn("new_values must be", refusal(f"{choice} = 1, new_values = {bad} WHERE kind = '{kind}' AND row_key = 1"))
        self.assertIn("must be a deleted row", refusal("restore = 1, new_values = '{}' WHERE row_key = 3"))
        self.assertIn("new_values needs", refusal("new_values = '{}'"))
        self.assertEqual(self.select("SELECT count(*), count(new_values) FROM ptwop_conflicts"), [[3, 0]])

    def test_an_index_on_an_expression_offers_all_values(self) -> None:
        self.write(self.van, "UPDATE customer SET points = 70 WHERE id = 1")
        self.write(self.till, "CREATE UNIQUE INDEX by_name ON customer(lower(name))", "PRAGMA user_version = 2", migration=True)
        self.write(self.till, "DELETE FROM customer WHERE id = 1", "INSERT INTO customer VALUES (2, 'ANN', NULL, 0)")
        self.open_conflicts()
        self.choose("Ann", "Restore the row")
        self.has("Another row already has the same unique value.")
        self.fill("name", "Ann B.")
        self.confirm()
        self.assertEqual(self.select("SELECT name, points FROM customer WHERE id = 1"), [["Ann B.", 70]])


if __name__ == "__main__":
    unittest.main()
