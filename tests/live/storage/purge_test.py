"""A purge fails for as long as a removed value stays on its replica, and the remedy in its error works.

Run it when you change `engine/purging`, `rpc/methods/channel_purge`, `sql/tables/documents/purge`.
"""

import re
import unittest

import advice
from daemon import REPO, wait_until
from fixtures import identity, wait_for
from retention_case import RetentionCase, Secret


def blob(secret):
    return f"x'{secret.bytes.hex()}'"


class PurgeCase(RetentionCase):
    """The channel `c` is public, so that its exports show which values are stored."""

    def create(self, kind, **options):
        self.admin = self.machine("admin")
        self.admin.call("channel.create", name="c", type=kind, public=True, **options)

    def member(self, name, role="write"):
        daemon = self.machine(name)
        self.admin.call("channel.grant", channel="c", id=identity(daemon), role=role)
        self.send(self.admin, daemon)
        return daemon

    def send(self, source, target):
        at = source.call("channel.clock", channel="c")["at"]
        self.carry("c", source, target)
        wait_for(target, "c", at)

    def refused(self, *causes, **params):
        error = self.admin.refusal("channel.purge", **{"channel": "c", "timeout_ms": 80_000, **params})
        self.assertEqual((error.data["kind"], error.data["causes"]), ("not_erased", list(causes)), error.message)
        self.assertIn("The purge was recorded", error.message)
        return error

    def assert_purged(self, *secrets, **params):
        result = self.admin.call("channel.purge", channel="c", timeout_ms=80_000, **params)
        self.assertEqual([secret for secret in secrets if self.holds(self.admin, "c", secret)], [])
        return result


class Keys(PurgeCase):
    def setUp(self):
        super().setUp()
        self.create("kv")
        self.secret = Secret()

    def put(self, daemon, key, value):
        daemon.call("kv.put", channel="c", key=key, value=value)

    def test_a_value_that_lost_to_a_concurrent_write(self):
        laptop = self.member("laptop")
        for daemon, password in ((laptop, self.secret.value), (self.admin, "new")):
            self.put(daemon, "password", password)
            self.put(daemon, "theme", "dark")  # Equal values lose nothing.
        self.send(laptop, self.admin)
        self.assertEqual(self.refused("siblings").data["sibling_keys"], ["password"])
        self.assertTrue(self.holds(self.admin, "c", self.secret))
        self.put(self.admin, "password", "new")
        self.assert_purged(self.secret)

    def test_a_purge_that_has_not_finished(self):
        self.put(self.admin, "password", self.secret.value)
        (self.folder / "clock").write_text("120")
        self.admin.call("kv.del", channel="c", key="password")
        (self.folder / "clock").write_text("0")  # The purge now waits for the time of the deletion.
        self.assertFalse(self.refused("unfinished", timeout_ms=1).data["done"])
        self.assertTrue(self.holds(self.admin, "c", self.secret))
        (self.folder / "clock").write_text("180")
        self.assert_purged(self.secret)

    def test_a_deletion_that_is_dated_in_the_future(self):
        self.put(self.admin, "password", self.secret.value)
        self.restart_on_day(1)
        self.admin.call("kv.del", channel="c", key="password")
        self.put(self.admin, "other", self.secret.value)
        self.admin.call("kv.del", channel="c", key="other")
        self.restart_on_day(0)
        error = self.admin.refusal("channel.purge", channel="c", timeout_ms=1)
        self.assertIn("future_writes", error.data["causes"])
        self.restart_on_day(2)
        self.assert_purged(self.secret)

    def test_writes_that_a_revocation_has_cut_off(self):
        deputy, leaver = self.member("deputy", "admin"), self.member("leaver")
        self.put(leaver, "early", "valid")
        self.send(leaver, self.admin)
        self.send(self.admin, deputy)
        self.put(leaver, "password", self.secret.value)
        self.send(leaver, self.admin)
        deputy.call("channel.revoke", channel="c", id=identity(leaver), now=True)
        self.send(deputy, self.admin)
        grant, revoke, _list, _discard = advice.commands(self.refused("revoked", "cut_off").message)
        advice.run(self.admin, grant)
        wait_until(lambda: "password" in self.values(self.admin, "c"))
        advice.run(self.admin, revoke)
        self.admin.call("kv.del", channel="c", key="password")
        self.assert_purged(self.secret)
        self.assertEqual(self.values(self.admin, "c"), {"early": "valid"})

    def test_cut_off_writes_that_arrive_after_the_revocation(self):
        leaver = self.member("leaver")
        self.put(leaver, "password", self.secret.value)
        self.admin.call("channel.revoke", channel="c", id=identity(leaver), now=True)
        self.carry("c", leaver, self.admin)
        for command in advice.commands(self.refused("cut_off").message):
            advice.run(self.admin, command)
        self.assert_purged(self.secret)

    def test_a_resolved_fork_counts_only_if_it_holds_a_removed_value(self):
        laptop = self.member("laptop")
        self.put(laptop, "early", 1)
        self.send(laptop, self.admin)
        roll_back = self.snapshot(laptop)
        self.put(laptop, "password", self.secret.value)
        self.send(laptop, self.admin)
        roll_back()
        self.put(laptop, "other", 2)
        self.carry("c", laptop, self.admin)
        self.refused("fork")

        def has_synced():
            self.carry("c", self.admin, laptop)
            self.carry("c", laptop, self.admin)
            return set(self.values(self.admin, "c")) == {"early", "password", "other"}

        wait_until(has_synced, interval_s=0.1)
        self.assert_purged()
        self.admin.call("kv.del", channel="c", key="password")
        self.refused("fork")
        self.assertTrue(self.holds(self.admin, "c", self.secret))

    def test_dropped_applies_only_to_tables(self):
        self.assertEqual(self.admin.refusal("channel.purge", channel="c", dropped=True).data["kind"], "wrong_type")


class Documents(PurgeCase):
    def test_the_first_value_of_an_ephemeral_document(self):
        self.create("doc")
        secret = Secret()
        with self.admin.connect() as holder:
            holder.call("doc.put", channel="c", id="session", value={"user": "ann", "token": secret.value}, held=True)
            holder.call("doc.patch", channel="c", id="session", patch={"token": None})
            self.assertIn("ephemeral", self.refused("pending").message)
            holder.call("doc.put", channel="c", id="session", value={"user": "ann"}, held=True)
            self.assert_purged(secret)


class Tables(PurgeCase):
    FIRST = "CREATE TABLE customer(id INTEGER PRIMARY KEY, name, card); CREATE TABLE visit(note); PRAGMA user_version = 1"

    def sql(self, daemon, script, *flags):
        advice.run(daemon, ["sql", "c", *flags, script])

    def migrate(self, daemon, script):
        self.sql(daemon, script, "--migration")

    def rows(self, daemon, sql):
        return daemon.call("sql.query", channel="c", sql=sql, timeout_ms=60_000)["rows"]

    def test_dropped_columns_and_tables(self):
        self.create("tables", schema="own")
        old_app, secrets = self.member("old_app"), [Secret() for _ in range(4)]
        card, visit, backfill, seed = map(blob, secrets)
        for daemon in (self.admin, old_app):
            self.migrate(daemon, self.FIRST)
        self.sql(self.admin, f"INSERT INTO customer VALUES (1, 'Ann', {card}); INSERT INTO visit VALUES ({visit})")
        self.migrate(
            self.admin,
            f"ALTER TABLE customer ADD pin; ALTER TABLE customer ADD unused; UPDATE customer SET pin = {backfill};"
            f"INSERT INTO visit VALUES ({seed}); PRAGMA user_version = 2",
        )
        drops = "".join(f"ALTER TABLE customer DROP {column};" for column in ("card", "pin", "unused"))
        self.migrate(self.admin, drops + "DROP TABLE visit; PRAGMA user_version = 3")
        error = self.refused("dropped")
        self.assertEqual(error.data["dropped"], ["customer.card", "customer.pin", "visit"])
        self.assertTrue(all(self.holds(self.admin, "c", secret) for secret in secrets))

        self.send(self.admin, old_app)
        self.migrate(old_app, "DROP TABLE visit; PRAGMA user_version = 9")
        self.assertEqual(old_app.refusal("channel.purge", channel="c", dropped=True).data["kind"], "not_admin")
        self.assertEqual(self.rows(old_app, "SELECT count(card) FROM customer"), [[1]])

        advice.run(self.admin, *advice.commands(error.message))
        self.assertNotIn("dropped", self.assert_purged(*secrets))
        self.assertEqual(self.rows(self.admin, "SELECT * FROM customer"), [[1, "Ann"]])
        self.assertEqual(self.rows(self.admin, "SELECT * FROM ptwop_conflicts"), [])
        self.send(self.admin, old_app)
        self.wait_erased(old_app, "c", *secrets)
        self.assertEqual(self.rows(old_app, "SELECT * FROM customer"), [[1, "Ann", None]])

    def test_a_name_that_is_used_again_after_a_drop(self) -> None:
        histories = (
            ["DROP TABLE t", "CREATE TABLE t(code TEXT PRIMARY KEY, card)"],
            ["DROP TABLE t", "CREATE TABLE t(code TEXT PRIMARY KEY, card)", "DROP TABLE t"],
            ["CREATE TABLE u(code TEXT PRIMARY KEY)", "DROP TABLE t; ALTER TABLE u RENAME TO t"],
            ["ALTER TABLE t RENAME TO u", "CREATE TABLE t(id INTEGER PRIMARY KEY)", "DROP TABLE u"],
            ["ALTER TABLE t DROP card", "ALTER TABLE t ADD card"],
            ["ALTER TABLE t DROP card; ALTER TABLE t ADD card"],
            ["ALTER TABLE t DROP card", "ALTER TABLE t RENAME name TO card"],
            ["ALTER TABLE t DROP card; ALTER TABLE t RENAME name TO card"],
            ["ALTER TABLE t RENAME card TO old", "ALTER TABLE t ADD card", "ALTER TABLE t DROP old"],
            ["CREATE TABLE u(id INTEGER PRIMARY KEY, name); INSERT INTO u SELECT id, name FROM t; DROP TABLE t; ALTER TABLE u RENAME TO t"],
            ["CREATE TABLE u(id INTEGER PRIMARY KEY, name); INSERT INTO u SELECT id, name FROM t; DROP TABLE t"],
        )
        self.create("tables", schema="own")
        for history in histories:
            with self.subTest(history):
                self.admin.call("channel.leave", channel="c")
                self.admin.call("channel.create", name="c", type="tables", schema="own", public=True)
                secret = Secret()
                self.migrate(self.admin, "CREATE TABLE t(id INTEGER PRIMARY KEY, name, card); PRAGMA user_version = 1")
                self.sql(self.admin, f"INSERT INTO t VALUES (1, 'Ann', {blob(secret)})")
                for version, script in enumerate(history, 2):
                    self.migrate(self.admin, f"{script}; PRAGMA user_version = {version}")
                before = self.contents()
                self.assert_purged(secret, dropped=True)
                self.assertEqual(self.contents(), before)

    def test_a_row_that_has_missed_a_change_of_the_primary_key_is_live(self) -> None:
        self.create("tables", schema="own")
        old_app = self.member("old_app")
        for daemon in (self.admin, old_app):
            self.migrate(daemon, self.FIRST)
        self.migrate(self.admin, "DROP TABLE visit; CREATE TABLE visit(note TEXT PRIMARY KEY); PRAGMA user_version = 2")
        self.sql(old_app, "INSERT INTO visit VALUES ('Monday')")
        self.send(old_app, self.admin)
        self.assertNotIn("dropped", self.assert_purged(dropped=True))
        self.assertEqual(self.rows(self.admin, "SELECT kind FROM ptwop_conflicts"), [["rejected"]])

    def contents(self) -> list:
        tables = self.rows(self.admin, "SELECT name FROM sqlite_schema WHERE type = 'table'")
        return [self.rows(self.admin, f"SELECT * FROM {name}") for (name,) in tables]

    def test_renamed_data_and_that_of_a_newer_app_are_live(self):
        self.create("tables", schema="own")
        self.migrate(self.admin, self.FIRST)
        self.sql(self.admin, "INSERT INTO customer VALUES (1, 'Ann', 'visa'); INSERT INTO visit VALUES ('Monday')")
        new_app = self.member("new_app")
        self.migrate(new_app, self.FIRST)
        self.migrate(new_app, "ALTER TABLE customer ADD city; CREATE TABLE offer(what); PRAGMA user_version = 9")
        self.sql(new_app, "UPDATE customer SET city = 'Oslo'; INSERT INTO offer VALUES ('tea')")
        self.send(new_app, self.admin)
        renames = (
            "ALTER TABLE customer RENAME name TO title",
            "ALTER TABLE customer ADD payment; UPDATE customer SET payment = card; ALTER TABLE customer DROP card",
            "CREATE TABLE new(id INTEGER PRIMARY KEY, label, payment); INSERT INTO new SELECT id, title, payment FROM customer;"
            "DROP TABLE customer; ALTER TABLE new RENAME TO customer",
            "CREATE TABLE client(id INTEGER PRIMARY KEY, label, payment); INSERT INTO client SELECT * FROM customer; DROP TABLE customer",
            "ALTER TABLE visit RENAME TO call",
        )
        for version, rename in enumerate(renames, 2):
            self.migrate(self.admin, f"{rename}; PRAGMA user_version = {version}")
        for dropped in (False, True):
            self.assertNotIn("dropped", self.assert_purged(dropped=dropped))
        self.assertEqual(self.rows(self.admin, "SELECT * FROM client, call"), [[1, "Ann", "visa", "Monday"]])
        self.send(self.admin, new_app)
        self.assertEqual(self.rows(new_app, "SELECT * FROM customer, visit, offer"), [[1, "Ann", "visa", "Oslo", "Monday", "tea"]])

    def test_a_dropped_column_in_the_rows_of_an_absent_writer(self):
        self.create("tables", schema="own")
        van, secret = self.member("van"), Secret()
        for daemon in (self.admin, van):
            self.migrate(daemon, self.FIRST)
        self.sql(van, f"INSERT INTO customer VALUES (1, 'Ann', {blob(secret)}), (2, 'Bob', NULL)")
        self.send(van, self.admin)
        self.migrate(self.admin, "ALTER TABLE customer DROP card; PRAGMA user_version = 2")
        self.assertIn("manual/retention.md", self.refused("writer_away", dropped=True).message)
        self.write_again("customer")
        self.assert_purged(secret)
        self.assertEqual(self.rows(self.admin, "SELECT * FROM customer"), [[1, "Ann"], [2, "Bob"]])

    def write_again(self, table):
        """Runs the command that the manual gives."""
        manual = (REPO / "src/manual/retention.md").read_text()
        statement = re.search(r'ptwopctl sql shop split=true "(.*REPLACE.*)"', manual)[1]
        done = self.admin.ctl("sql", "c", "split=true", re.sub(r"\bt\b", table, statement))
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_writing_rows_again_keeps_the_rows_that_refer_to_them(self):
        self.create("tables")
        self.sql(self.admin, "CREATE TABLE customer(id INTEGER PRIMARY KEY, card)")
        self.sql(self.admin, "CREATE TABLE sale(id INTEGER PRIMARY KEY, customer REFERENCES customer ON DELETE CASCADE)")
        van, secret = self.member("van"), Secret()
        self.sql(van, f"INSERT INTO customer VALUES (1, {blob(secret)}), (2, NULL)")
        self.send(van, self.admin)
        self.sql(self.admin, "INSERT INTO sale VALUES (7, 1); UPDATE customer SET card = NULL")
        self.refused("writer_away")
        self.write_again("customer")
        self.assert_purged(secret)
        self.send(self.admin, van)
        for daemon in (self.admin, van):
            self.assertEqual(self.rows(daemon, "SELECT * FROM sale"), [[7, 1]])

    def test_rows_that_were_inserted_while_a_shared_table_was_dropped(self):
        self.create("tables")
        self.sql(self.admin, "CREATE TABLE visit(id INTEGER PRIMARY KEY, note); CREATE TABLE item(id INTEGER PRIMARY KEY, name)")
        van, secret = self.member("van"), Secret()
        self.sql(van, f"INSERT INTO visit VALUES (1, {blob(secret)})")
        self.sql(self.admin, "DROP TABLE visit; INSERT INTO item VALUES (1, 'tea')")
        self.send(van, self.admin)
        self.assertEqual(self.refused("dropped").data["dropped"], ["visit"])
        self.assertEqual(self.assert_purged(secret, dropped=True)["dropped"], ["visit"])
        self.assertEqual(self.rows(self.admin, "SELECT * FROM item"), [[1, "tea"]])

    def test_a_listed_conflict_is_erased(self):
        self.create("tables")
        self.sql(self.admin, "CREATE TABLE item(id INTEGER PRIMARY KEY, pin); INSERT INTO item VALUES (1, 0)")
        van, secret = self.member("van"), Secret()
        self.sql(van, f"UPDATE item SET pin = {blob(secret)}")
        self.sql(self.admin, "UPDATE item SET pin = 'none'")
        self.send(van, self.admin)
        self.assertEqual(self.rows(self.admin, "SELECT count(*) FROM ptwop_conflicts"), [[1]])
        self.assert_purged(secret)
        self.assertEqual(self.rows(self.admin, "SELECT count(*) FROM ptwop_conflicts"), [[0]])


if __name__ == "__main__":
    unittest.main()
