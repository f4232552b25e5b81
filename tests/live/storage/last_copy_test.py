"""No command destroys the best copy of some data: forcing a group, restoring, repairing, rotating, leaving and importing.

Run it when you change `engine/best_copy`, `engine/consensus/copies`, `engine/consensus/group_restore`, `app/disk_monitor`.
"""

import contextlib
import shutil
import sqlite3
import subprocess
import unittest

import advice
import damage
import fixtures
import mishaps
import voters
from daemon import RpcError, wait_until
from fixtures import identity
from slow import slow

SOMEBODY = "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"
LOSS = "would_lose_data"
HEALTHY = [[2700, 0]]


def execute(daemon, *statements, **more):
    return daemon.call("sql.exec", channel="shop", statements=[{"sql": one} for one in statements], timeout_ms=60_000, **more)


def rows(daemon, query, **more):
    """A stale read, or None while the replica lacks the table."""
    with contextlib.suppress(RpcError):
        return daemon.call("sql.query", channel="shop", sql=query, stale=True, **more)["rows"]


def totals(daemon):
    return rows(daemon, "SELECT count(*), sum(owed) FROM account NOT INDEXED")


def rows_in_file(path, query):
    with contextlib.closing(sqlite3.connect(path)) as file:
        return [list(row) for row in file.execute(query)]


def fill_in_two_table_files(daemon):
    """Leaves old pages in older table files. Returns a function that damages the new pages."""
    execute(
        daemon,
        "CREATE TABLE account(id INTEGER PRIMARY KEY, owed INT, note)",
        "CREATE INDEX by_owed ON account(owed)",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) INSERT INTO account SELECT i, 100, '' FROM n",
    )
    for _ in range(10):
        execute(daemon, "UPDATE account SET note = hex(randomblob(200))")
    daemon.stop()
    old = set(damage.by_size(daemon, "*.sst"))
    execute(daemon.start(), "UPDATE account SET owed = 0, note = hex(randomblob(200))", "DELETE FROM account WHERE id % 10 = 0")

    def damage_and_repair():
        daemon.stop()
        for path in set(damage.by_size(daemon, "*.sst")) - old:
            if path.stat().st_size > 100_000:  # the pages, or the Raft log
                damage.flip(path, 0.5)
        return damage.repair(daemon.start())["report"][0]

    return damage_and_repair


class Alone(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)

    def test_a_corrupt_database_stays_a_problem_until_its_rows_are_imported_again(self):
        one, backup = self.one, str(self.folder / "backup")
        one.call("channel.create", name="shop", type="sql")
        damage_and_repair = fill_in_two_table_files(one)
        good, broken, fixed = (self.folder / name for name in ("good.db", "broken.db", "fixed.db"))
        one.call("sql.export", channel="shop", file=str(good))
        one.call("system.backup", to=backup)
        self.assertIn("fails SQLite's integrity check", damage_and_repair())
        one.call("system.repair", accept_loss=True)
        self.assertEqual(damage.problems(one.restart()), {"sql_corrupt"})
        self.assertEqual(one.ctl("repair").returncode, 1)
        self.assertEqual(one.refusal("system.backup", to=backup).data["kind"], LOSS)
        self.assertEqual(one.refusal("sql.export", channel="shop", file=str(good)).data["kind"], LOSS)
        for _ in range(2):
            one.call("system.backup", to=str(self.folder / "new"))

        one.call("sql.export", channel="shop", file=str(broken))
        subprocess.run(["sqlite3", broken, f".clone {fixed}"], capture_output=True, check=True)
        one.call("sql.import", channel="shop", file=str(fixed), replace=True)
        self.assertGreater(totals(one)[0][0], 2600)
        one.call("system.backup", to=backup)
        self.assertEqual(damage.problems(one), set())

    def test_leaving_keeps_writes_that_no_other_member_has(self):
        for kind, write, save in (
            ("kv", ("kv", "put", "shop", "k", "1"), "export"),
            ("sql", ("sql", "shop", "CREATE TABLE t(n)"), "export"),
            ("raft", ("raft", "put", "shop", "k", "1"), "backup"),
        ):
            with self.subTest(kind):
                self.one.call("channel.create", name="shop", type=kind)
                self.one.call("channel.grant", channel="shop", id=SOMEBODY, role="read")
                advice.run(self.one, write)
                refusal = self.one.restart().refusal("channel.leave", channel="shop")
                self.assertEqual(refusal.data["kind"], LOSS)
                (command,) = advice.commands(refusal.message)
                self.assertIn(save, command)
                advice.run(self.one, command, FILE=self.folder / kind, TO=self.folder / kind)
                self.one.call("channel.revoke", channel="shop", id=SOMEBODY, now=True)
                self.assertEqual(self.one.refusal("channel.leave", channel="shop").data["kind"], LOSS)
                self.assertGreater(self.one.call("channel.leave", channel="shop", force=True)["only_here"], 0)

    def test_leaving_counts_a_write_that_was_sent_just_before(self):
        self.one.call("channel.create", name="notes", type="kv")
        self.one.call("channel.grant", channel="notes", id=SOMEBODY, role="read")
        put = ("kv.put", {"channel": "notes", "key": "k", "value": 1})
        _, refusal = self.one.pipeline([put, ("channel.leave", {"channel": "notes"})])
        self.assertEqual(refusal.data["kind"], LOSS)
        self.assertEqual(self.one.call("kv.get", channel="notes", key="k")["value"], 1)

    def test_a_key_rotation_does_not_make_a_channel_shared(self):
        self.one.call("channel.create", name="notes", type="kv")
        self.one.call("kv.put", channel="notes", key="k", value=1)
        self.one.call("identity.rotate")
        wait_until(lambda: not self.one.running())
        self.assertEqual(self.one.start().call("channel.leave", channel="notes")["only_here"], 1)

    def test_leaving_can_be_forced_and_deletes_an_unshared_channel(self):
        for flags in (["force=true"], ["--yes"], []):
            self.one.call("channel.create", name="notes", type="kv")
            if flags:
                self.one.call("channel.grant", channel="notes", id=SOMEBODY, role="read")
            self.one.call("kv.put", channel="notes", key="k", value=1)
            advice.run(self.one, ["channel", "leave", "notes", *flags])

    def test_an_import_keeps_the_key_that_it_replaces(self):
        first, other = identity(self.one), self.daemon("other", None)
        other.call("identity.export", to=str(self.folder / "key"), clear=True)

        def import_key(path):
            self.one.call("identity.import", **{"from": str(path)})
            self.one.process.wait()
            self.one.kill()
            return identity(self.one.start())

        self.assertEqual(import_key(self.folder / "key"), identity(other))
        (kept,) = self.one.data.glob("before-import/*/identity")
        self.assertEqual(import_key(kept), first)

    def test_a_deleted_folder_refuses_writes_and_its_key_and_data_can_be_saved(self):
        one, key = self.one, self.folder / "key"
        one.call("channel.create", name="notes", type="kv")
        one.call("channel.create", name="shop", type="sql")
        execute(one, "CREATE TABLE t(n)", "INSERT INTO t VALUES (1)")
        one.call("kv.put", channel="notes", key="k", value=1)
        seed = (one.data / "identity").read_bytes()
        shutil.rmtree(one.data)
        self.assertIn("deleted", one.refusal("kv.put", channel="notes", key="k", value=2).message)
        self.assertEqual(one.refusal("system.repair").data["kind"], LOSS)
        (command,) = advice.commands(advice.problem(one, "folder_deleted")["advice"])
        advice.run(one, command, FILE=key)
        self.assertEqual(key.read_bytes(), seed)
        one.call("channel.export", channel="notes", to=str(self.folder / "notes.car"))
        one.call("sql.export", channel="shop", file=str(self.folder / "shop.db"), stale=True)
        self.assertEqual(rows_in_file(self.folder / "shop.db", "SELECT n FROM t"), [[1]])
        one.stop()

        one.start().call("identity.import", **{"from": str(key)})
        one.process.wait()
        one.kill()
        one.start().call("channel.import", name="notes", **{"from": str(self.folder / "notes.car")})
        self.assertEqual(one.call("kv.get", channel="notes", key="k")["value"], 1)
        self.assertEqual(damage.problems(one), set())

    def test_a_moved_folder_works_again_once_it_is_back(self):
        one = self.one
        one.call("channel.create", name="notes", type="kv")
        one.data.rename(self.folder / "moved")
        one.refusal("kv.put", channel="notes", key="k", value=1)
        self.assertEqual(damage.problems(one), {"folder_deleted"})
        (self.folder / "moved").rename(one.data)
        one.call("kv.put", channel="notes", key="k", value=2)
        wait_until(lambda: not damage.problems(one))


class WithReader(fixtures.FolderCase):
    """`one` is the only voter of `shop`."""

    def setUp(self):
        super().setUp()
        nodes = voters.start_nodes(self.stack, self.folder, count=2)
        self.one, self.two = self.daemon("one", nodes[0]), self.daemon("two", nodes[1])
        self.backup = self.folder / "backup"

    @slow
    def test_a_damaged_voter_continues_from_the_reader(self):
        one, two = self.one, self.two
        fixtures.share("shop", "sql", one, two, role="read")
        damage_and_repair = fill_in_two_table_files(one)
        wait_until(lambda: totals(two) == HEALTHY)
        two.stop()
        damage_and_repair()
        self.assertIn("has not responded", one.refusal("raft.restore", channel="shop", timeout_ms=1).message)

        two.start()
        two.call("sql.export", channel="shop", file=str(self.folder / "copy.db"), stale=True)
        self.assertEqual(rows_in_file(self.folder / "copy.db", "SELECT count(*), sum(owed) FROM account"), HEALTHY)
        wait_until(lambda: identity(two) in advice.problem(one, "restored")["advice"].partition("from=")[2])
        self.assertEqual(one.refusal("raft.add", channel="shop", id=identity(one)).data["kind"], LOSS)
        (command,) = advice.commands(advice.problem(one, "restored")["advice"])
        advice.run(one, [*command, "timeout_ms=1"])
        self.assertEqual(totals(one), HEALTHY)
        advice.run(one, advice.commands(advice.problem(one, "data_missing")["advice"])[0])
        execute(one, "INSERT INTO account VALUES (9000, 0, '')")
        wait_until(lambda: totals(two) == [[2701, 0]])
        self.assertEqual(damage.problems(one), set())

    @slow
    def test_a_forced_damaged_voter_leaves_the_readers_database_aside(self):
        one, two = self.one, self.two
        fixtures.share("shop", "sql", one, two, role="read")
        damage_and_repair = fill_in_two_table_files(one)
        wait_until(lambda: totals(two) == HEALTHY)
        damage_and_repair()
        one.call("raft.restore", channel="shop", timeout_ms=1, force=True)
        export, _ = advice.commands(advice.note(two, "the earlier database is kept")["advice"])
        advice.run(two, export, FILE=self.folder / "kept.db")
        self.assertEqual(rows_in_file(self.folder / "kept.db", "SELECT count(*), sum(owed) FROM account NOT INDEXED"), HEALTHY)

    def test_a_restored_voter_continues_by_itself_only_if_no_reader_is_ahead(self):
        one, two = self.one, self.two
        fixtures.share("seats", "raft", one, two, role="read")

        def put(value):
            fixtures.wait_for(two, "seats", one.call("raft.put", channel="seats", key="k", value=value, timeout_ms=60_000)["at"])

        put(1)
        one.call("system.backup", to=str(self.backup))
        one.restart()  # The reader's log grows by a leader's empty entry.
        fixtures.wait_for(two, "seats", one.call("channel.clock", channel="seats")["at"])
        mishaps.restore(one, self.backup)
        put(2)
        mishaps.restore(one, self.backup)
        (command,) = advice.commands(advice.problem(one, "restored")["advice"])
        self.assertIn(f"from={identity(two)}", command)
        self.assertEqual(two.refusal("channel.leave", channel="seats").data["kind"], LOSS)
        advice.run(one, [*command, "timeout_ms=1"])
        self.assertEqual(one.call("raft.get", channel="seats", key="k")["value"], 2)
        put(3)
        two.call("channel.leave", channel="seats")

    @slow
    def test_a_restore_from_a_member_that_has_gone_fails(self):
        one, two = self.one, self.two
        fixtures.share("seats", "raft", one, two, role="read")
        one.call("system.backup", to=str(self.backup))
        fixtures.wait_for(two, "seats", one.call("raft.put", channel="seats", key="k", value=1, timeout_ms=60_000)["at"])
        mishaps.restore(one, self.backup)
        (command,) = advice.commands(advice.problem(one, "restored")["advice"])
        two.kill()
        self.assertIn("has not supplied its copy", one.ctl(*command, "timeout_ms=1", "--timeout", "60").stderr)

    def test_an_absent_reader_keeps_the_databases_that_a_restore_replaces(self):
        one, two = self.one, self.two
        fixtures.share("shop", "sql", one, two, role="read")
        execute(one, "CREATE TABLE t(n)")
        one.call("system.backup", to=str(self.backup))
        execute(one, "INSERT INTO t VALUES ('main')")
        execute(one, "CREATE TABLE t(n)", "INSERT INTO t VALUES ('north')", partition="north")
        two.call("sql.export", channel="shop", file=str(self.folder / "north.db"), partition="north")  # fetches the partition
        two.stop()
        execute(mishaps.restore(one, self.backup), "INSERT INTO t VALUES ('new')")
        two.start()
        wait_until(lambda: rows(two, "SELECT n FROM t") == [["new"]])
        two.restart()
        for partition in ("main", "north"):
            export, dismiss = advice.commands(advice.note(two, f"writes to partition {partition}")["advice"])
            advice.run(two, export, FILE=self.folder / "kept.db")
            self.assertEqual(rows_in_file(self.folder / "kept.db", "SELECT n FROM t"), [[partition]])
        advice.run(two, dismiss)
        self.assertNotIn("database is kept", two.ctl("doctor").stdout)
        self.assertEqual(rows(two, "SELECT n FROM t"), [["new"]])

    def test_one_of_two_voters_rotates_only_after_it_has_stopped_voting(self):
        one, two = self.one, self.two
        voters.begin([one, two], "seats")
        refusal = two.refusal("identity.rotate", now=True)
        self.assertEqual(refusal.data["kind"], LOSS)
        advice.run(one, *advice.commands(refusal.message))
        wait_until(lambda: len(voters.states(two, "seats")) == 1)
        self.assertNotIn("warning", two.call("identity.rotate", only_if_safe=True))
        one.call("raft.put", channel="seats", key="k", value=1, timeout_ms=60_000)

    def test_a_member_leaves_once_its_writes_are_confirmed(self):
        fixtures.share("notes", "kv", self.one, self.two)
        self.two.call("kv.put", channel="notes", key="k", value=1)
        self.two.call("channel.leave", channel="notes")
        self.assertEqual(self.one.call("kv.get", channel="notes", key="k")["value"], 1)


if __name__ == "__main__":
    unittest.main()
