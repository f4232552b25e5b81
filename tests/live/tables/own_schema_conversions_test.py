"""Migrations that change rows, beside a device that may only read, and with rows that 0.5.0 has written (format 6).

Run it when you change `sql/tables/migration`, `sql/tables/versions`, `sql/tables/conflicts`.
"""

import unittest

import released
from daemon import Daemon, RpcError, wait_until
from own_schema_case import DevicesCase

ITEMS = (
    "CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE)",
    "CREATE TABLE item(id INTEGER PRIMARY KEY, price, tag INT REFERENCES tag)",
    "PRAGMA user_version = 1",
)
CENTS = ("UPDATE item SET price = price * 100", "PRAGMA user_version = 2")
PRICES = "SELECT price FROM item ORDER BY id"
CONFLICTS = "SELECT kind, row_key FROM ptwop_conflicts"


class ConversionsCase(DevicesCase):
    def migrate(self, daemon, statements):
        daemon.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements], migration=True)


class Reader(ConversionsCase):
    def test_it_waits_for_a_writer(self):
        self.migrate(self.till, ITEMS)
        self.write(self.till, "INSERT INTO item VALUES (1, 1, NULL), (2, 2, NULL)")
        reader = self.device("reader", role="read")
        self.migrate(reader, ITEMS)
        for change in (CENTS, ("DELETE FROM item", CENTS[1])):
            with self.assertRaisesRegex(RpcError, "may not write"):
                self.migrate(reader, change)
        self.migrate(self.till, CENTS)
        self.carry(self.till, reader)
        self.migrate(reader, CENTS)
        self.assertEqual(self.rows(reader, PRICES), [[100], [200]])


class Arguments(ConversionsCase):
    """What a statement's arguments may stem from."""

    def migrate_with(self, before, sql, args):
        statements = [*({"sql": one} for one in before), {"sql": sql, "args": args}, {"sql": CENTS[1]}]
        self.till.call("sql.exec", channel="shop", statements=statements, migration=True)

    def check_that_tags_are_listed(self, before):
        van = self.device("late")
        for device in (self.till, van):
            self.migrate(device, ITEMS)
        self.write(self.till, "INSERT INTO tag VALUES (1, 'count')")
        self.write(van, "INSERT INTO item VALUES (1, 1, NULL)")
        self.migrate_with(before, "UPDATE tag SET name = ?", [0])
        self.carry(van, self.till)
        wait_until(lambda: self.rows(self.till, "SELECT table_name FROM ptwop_conflicts WHERE row_key IS NULL") == [["tag"]])

    def test_a_count_of_changed_rows(self):
        self.check_that_tags_are_listed(["DELETE FROM item WHERE price < 2"])

    def test_a_query_that_was_rolled_back(self):
        self.check_that_tags_are_listed(["SAVEPOINT s", "SELECT sum(price) FROM item", "ROLLBACK TO s", "RELEASE s"])

    def test_an_assumed_key(self):
        self.migrate(self.till, ITEMS)
        for sql, args in (("UPDATE tag SET name = 'b' WHERE id = ?", [1]), ("INSERT INTO item(tag) VALUES (:tag)", {"tag": 1})):
            with self.subTest(sql), self.assertRaisesRegex(RpcError, "generated keys are not 1, 2, 3"):
                self.migrate_with(["INSERT INTO tag(name) VALUES ('a')"], sql, args)


class Format6(ConversionsCase):
    """The van has written under 0.5.0, which published no schema version. tests/released/README.md describes the recordings."""

    def receive_from_the_van(self, recording):
        """Replaces the till with the recorded one, which imports what the van has written. The van stays stopped."""
        self.recorded = self.folder / "recorded"
        released.unpack(released.RECORDINGS / recording, self.recorded)
        self.till = self.stack.enter_context(Daemon(self.recorded / "till"))
        self.assertTrue(self.till.call("channel.import", name="shop", **{"from": str(self.recorded / "van.car")})["taken"])
        (self.van_id,) = (one["id"] for one in self.till.call("channel.members", channel="shop")["members"] if one["role"] == "write")

    def upgrade_the_daemon(self):
        self.van = self.stack.enter_context(Daemon(self.recorded / "van"))
        self.rows(self.van, "SELECT 1")  # It publishes its version before it answers.

    def refuse_to_convert_a_row_of_the_van(self):
        self.receive_from_the_van("0.5.0-late-row")
        with self.assertRaisesRegex(RpcError, self.van_id):
            self.migrate(self.till, CENTS)

    def test_its_writes_are_converted_after_its_upgrade(self):
        self.refuse_to_convert_a_row_of_the_van()
        self.upgrade_the_daemon()
        self.sync(self.van)
        self.migrate(self.till, CENTS)
        self.sync(self.van)
        self.migrate(self.van, CENTS)
        self.assertEqual(self.rows(self.van, PRICES), [[100], [200], [300]])

    def test_its_writes_are_converted_after_its_revocation(self):
        self.refuse_to_convert_a_row_of_the_van()
        self.till.call("channel.revoke", channel="shop", id=self.van_id)
        self.migrate(self.till, CENTS)
        self.assertEqual(self.rows(self.till, PRICES), [[100], [200], [300]])

    def test_a_converted_value_that_it_reuses_is_not_converted_again(self):
        self.receive_from_the_van("0.5.0-reused-values")
        self.assertEqual(self.rows(self.till, CONFLICTS), [["unconverted", key] for key in (1, 2, 3)])
        self.upgrade_the_daemon()
        self.migrate(self.van, CENTS)
        self.assertEqual(self.rows(self.van, PRICES), [[101], [200], [300]])
        self.assertEqual(self.rows(self.van, CONFLICTS), [["unconverted", 1], ["unconverted", 2]])

    def test_its_duplicates_are_merged(self):
        self.receive_from_the_van("0.5.0-duplicate")
        self.upgrade_the_daemon()
        for daemon in (self.till, self.van):
            self.assertEqual(self.rows(daemon, "SELECT name FROM item JOIN tag ON tag = tag.id"), [["new"], ["new"]])
            self.assertEqual(self.rows(daemon, CONFLICTS), [])
            self.sync(self.van)


if __name__ == "__main__":
    unittest.main()
