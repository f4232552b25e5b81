"""A replica takes a large Raft snapshot in bounded memory, atomically, and also when it is killed meanwhile.

Run it when you change `engine/consensus/snapshot_transfer`, `engine/common/directory`.
"""

import os
import pathlib
import unittest

import fixtures
import voters
from daemon import wait_until
from fixtures import identity
from slow import slow

VALUES, VALUE_BYTES = 100, 800_000


def peak_bytes(daemon):
    status = pathlib.Path(f"/proc/{daemon.process.pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) * 1024


class Snapshots(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        nodes = voters.start_nodes(self.stack, self.folder, count=2, streams=True)
        self.leader, self.replica = self.daemon("leader", nodes[0]), self.daemon("replica", nodes[1])
        fixtures.share("seats", "raft", self.leader, self.replica)
        self.write({"first": 0, "old": 0, "the last": 0})
        wait_until(lambda: self.small_keys() == {"first": 0, "old": 0, "the last": 0})

    def write(self, values):
        self.leader.call(
            "raft.txn",
            channel="seats",
            **{
                "if": [],
                "then": [
                    {"del": {"key": key}} if value is None else {"put": {"key": key, "value": value}} for key, value in values.items()
                ],
            },
        )

    def outrun(self, count, small):
        """Writes more than the log keeps while the replica is away."""
        self.replica.kill()
        self.write(small)
        for number in range(count):
            self.write({f"large {number}": os.urandom(VALUE_BYTES // 2).hex()})
        self.leader.restart()  # or it would keep its log for a follower that has just responded

    def small_keys(self):
        """What the replica has, in one consistent view."""
        rows = self.replica.call("query.run", sql="SELECT key, CAST(value AS INTEGER) FROM seats WHERE key < 'large' OR key > 'm'")["rows"]
        return dict(rows)

    @slow
    def test_memory_does_not_follow_the_size_of_the_state(self):
        self.outrun(VALUES, {"first": 1, "old": None, "the last": 1})
        self.replica.start()
        before = peak_bytes(self.replica)
        wait_until(lambda: self.replica.call("raft.get", channel="seats", key="the last", stale=True)["value"] == 1)
        self.assertLess(peak_bytes(self.replica) - before, VALUES * VALUE_BYTES)
        self.assertEqual(self.small_keys(), {"first": 1, "the last": 1})

    @slow
    def test_each_snapshot_replaces_the_state_at_once_despite_kills(self):
        old = {"first": 0, "old": 0, "the last": 0}
        for round_ in (1, 2):
            new = {"first": round_, "the last": round_}
            self.outrun(15, {"old": None, **new})
            self.replica.start()
            wait_until(lambda: self.replica.call("system.stats")["blocks"]["fetched"] >= 4, interval_s=0.001)
            self.replica.kill()
            self.replica.start()

            def replaced(old=old, new=new):
                self.replica.call("raft.get", channel="seats", key="the last", stale=True)  # it is never missing
                self.assertTrue(self.replica.call("raft.list", channel="seats", prefix="first", stale=True)["entries"])
                self.assertIn(now := self.small_keys(), (old, new))
                return now == new

            wait_until(replaced, interval_s=0)
            self.replica.kill()  # perhaps before the old state is erased
            self.replica.start()
            self.assertEqual(self.small_keys(), new)
            changes = self.replica.call("channel.changes", channel="seats", limit=1)["changes"]
            self.assertEqual([(one["key"], one["value"]) for one in changes], [("first", round_)])
            for key in ("first", "large 0", "large 14"):
                self.assertEqual(
                    *(one.call("raft.get", channel="seats", key=key, timeout_ms=20_000) for one in (self.replica, self.leader))
                )
            old = new

    def test_discarded_writes_are_found_among_many_keys(self):
        self.leader.call("channel.grant", channel="seats", id=identity(self.replica), role="admin")
        for first in range(0, 5000, 1000):
            self.write({f"m{number:04}": 0 for number in range(first, first + 1000)})
        self.replica.call("raft.get", channel="seats", key="m4999", timeout_ms=20_000)
        self.replica.stop()
        self.write({"first": None, "m2500": 1, "m4000": None, "the last": 1})
        self.leader.kill()
        self.replica.start()
        self.replica.call("raft.restore", channel="seats", timeout_ms=1000)
        self.leader.start()
        wait_until(lambda: self.leader.call("raft.get", channel="seats", key="m2500", stale=True)["value"] == 0)
        self.assertEqual(
            self.leader.call("raft.aside", channel="seats")["entries"],
            [{"key": "first"}, {"key": "m2500", "value": 1}, {"key": "m4000"}, {"key": "the last", "value": 1}],
        )


if __name__ == "__main__":
    unittest.main()
