"""Idempotency keys work across an upgrade, and in a Raft group that has replicas of the previous release.

Run it when you change `types/consensus_type`, `rpc/fingerprint.cpp`, or the record of a request.
"""

import os

import fixtures
import voters
from daemon import wait_until
from older import PreviousDaemon

TIME_LIMIT_S = 3600  # The release may have to be built.
HOUR_MS = 3_600_000


def txn(daemon, key, value):
    """Puts the key and reads it, with the key as the idempotency key. Returns the results."""
    then = [{"put": {"key": key, "value": value}}, {"get": {"key": key}}]
    return daemon.call("raft.txn", channel="seats", request=key, timeout_ms=60_000, **{"if": [], "then": then})["results"]


def lock(daemon):
    return daemon.call("raft.lock", channel="seats", name="lock", ttl_ms=HOUR_MS, request="lock", timeout_ms=60_000)["token"]


def upgrade(daemon):
    daemon.stop()
    daemon.start_upgraded()


class MixedIdempotency(fixtures.FolderCase):
    def assert_refused(self, daemon, key):
        with self.assertRaisesRegex(Exception, "already used for a different request"):
            txn(daemon, key, "another")

    def test_keys_of_crdt_channels_outlast_the_upgrade(self):
        daemon = self.stack.enter_context(PreviousDaemon(self.folder / "d"))
        writes = [
            ("kv.put", {"key": "k", "value": 1, "ttl_ms": HOUR_MS}),
            ("doc.put", {"id": "d", "value": {}}),
            ("log.add", {"value": 1}),
            ("count.add", {}),
        ]
        for method, params in writes:
            kind = method.partition(".")[0]
            daemon.call("channel.create", name=kind, type=kind)
            params.update(channel=kind, request="once")
        first = [daemon.call(method, **params) for method, params in writes]
        upgrade(daemon)
        self.assertEqual([daemon.call(method, **params) for method, params in writes], first)

    def test_both_releases_share_entries_and_snapshots(self):
        nodes = voters.start_nodes(self.stack, self.folder, streams=True)
        new = self.daemon("new", nodes[0])
        old, late = (self.stack.enter_context(PreviousDaemon(self.folder / f"old{n}", kubo=nodes[n])) for n in (1, 2))
        wait_until(lambda: fixtures.connected(old) and fixtures.connected(late))
        fixtures.share("seats", "raft", new, old)
        results = {"of new": txn(new, "of new", 1), "of old": txn(old, "of old", 1)}
        token = lock(new)
        for key, first in results.items():
            self.assertEqual([txn(new, key, 1), txn(old, key, 1)], [first, first])
            self.assert_refused(new, key)
            self.assertEqual(txn(old, key, "another"), first)  # That release does not check values, and writes nothing either.

        # More than the log keeps, so that a new member starts from a snapshot with the checksums.
        for number in range(15):
            new.call("raft.put", channel="seats", key=f"large {number}", value=os.urandom(400_000).hex())
        old.call("raft.get", channel="seats", key="of new", timeout_ms=60_000)
        new.restart()
        late.call("channel.join", address=new.call("channel.info", channel="seats")["address"], name="seats")
        fixtures.wait_for(late, "seats", new.call("channel.grant", channel="seats", id=fixtures.identity(late), role="write")["at"])
        for key, first in results.items():
            self.assertEqual(txn(late, key, 1), first)
        self.assertEqual([lock(old), lock(late)], [token, token])

        for daemon in (old, late):
            upgrade(daemon)
            for key, first in results.items():
                self.assertEqual(txn(daemon, key, 1), first)
        self.assert_refused(late, "of new")  # It has the checksum, which only the snapshot can have brought.
        self.assertEqual(txn(old, "of new", "another"), results["of new"])  # It has applied the entry without one.
        lists = [one.call("raft.list", channel="seats", prefix="of", timeout_ms=60_000)["entries"] for one in (new, old, late)]
        self.assertEqual([entry["value"] for entry in lists[0]], [1, 1])
        self.assertEqual(lists, [lists[0]] * 3)
