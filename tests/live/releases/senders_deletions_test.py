"""A sender on the previous release deletes log entries. After the upgrade, a replica shows the same entries as a new one.

Run it when you change `types/log.cpp` or `engine/replica/migrations.cpp`.
"""

import subprocess

import fixtures
from daemon import RpcError, wait_until
from fixtures import identity
from older import PreviousDaemon

TIME_LIMIT_S = 3600  # The release may have to be built.


def upgrade(daemon):
    daemon.stop()
    daemon.start_upgraded()


def entries(daemon):
    return list(daemon.entries("log.list", channel="c"))


def values(daemon):
    return [entry["value"] for entry in entries(daemon)]


def add(daemon, value):
    return daemon.call("log.add", channel="c", value=value)["id"]


class SendersDeletions(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.office, self.sensor = (self.stack.enter_context(PreviousDaemon(self.folder / name)) for name in ("office", "sensor"))
        self.office.call("channel.create", name="c", type="log")
        self.office.call("channel.grant", channel="c", id=identity(self.sensor), role="send")
        self.carry(self.office, self.sensor, name="c")

    def carry(self, source, target, **more):
        file = self.folder / "c.car"
        file.unlink(missing_ok=True)
        source.call("channel.export", channel="c", to=str(file))
        target.call("channel.import", **{"from": str(file)}, **more)

    def delete_as_sender(self, *ids):
        for one in ids:
            self.sensor.call("log.del", channel="c", id=one)
        self.carry(self.sensor, self.office)

    def assert_new_replica_agrees(self):
        new = self.daemon("new", None)
        self.office.call("channel.grant", channel="c", id=identity(new), role="read")
        self.carry(self.office, new, name="c")
        self.assertEqual(entries(new), entries(self.office))

    def test_entries_of_other_writers_return(self):
        self.office.call("log.index", channel="c", path="/n")
        theirs, own = add(self.office, {"n": 1}), add(self.sensor, {"n": 2})
        add(self.sensor, {"n": 3})
        self.sensor.stop()
        self.sensor.start()
        self.delete_as_sender(theirs, own)
        self.assertEqual(values(self.office), [{"n": 3}])
        cursor = self.office.call("channel.changes", channel="c")["at"]

        upgrade(self.office)
        self.assertEqual(values(self.office), [{"n": 1}, {"n": 3}])
        self.assertEqual(self.office.call("query.run", sql="SELECT id FROM c WHERE value ->> 'n' = 1")["rows"], [[theirs]])
        page = self.office.call("channel.changes", channel="c", since=cursor)
        self.assertTrue(page["anew"])
        self.assertIn(theirs, [change["id"] for change in page["changes"]])
        self.assert_new_replica_agrees()

        # The sender's later deletions have no effect either, and its upgraded daemon refuses them.
        self.delete_as_sender(theirs)
        self.assertEqual(values(self.office), [{"n": 1}, {"n": 3}])
        upgrade(self.sensor)
        self.carry(self.office, self.sensor)
        with self.assertRaisesRegex(RpcError, "another writer's"):
            self.sensor.call("log.del", channel="c", id=theirs)

    def test_a_compacted_deletion_stays_valid(self):
        deleted = add(self.office, "deleted")
        add(self.office, "kept")
        # A purge compacts only lists with dead values, so the sensor also deletes an entry of its own.
        self.delete_as_sender(deleted, add(self.sensor, "own"))
        self.office.call("channel.purge", channel="c")
        wait_until(lambda: self.office.call("system.stats")["compaction"]["lists"] >= 2)
        upgrade(self.office)
        self.assertEqual(values(self.office), ["kept"])
        # The sensor still has the deletion that the tombstone has replaced.
        self.carry(self.sensor, self.office)
        self.assertEqual(values(self.office), ["kept"])
        self.assert_new_replica_agrees()

    def test_the_previous_release_refuses_an_upgraded_folder(self):
        command = self.office.command()
        upgrade(self.office)
        self.office.stop()
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("format 9", done.stderr)
