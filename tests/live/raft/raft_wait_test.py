"""`channel.wait` and `--sync` work on `raft` and `sql` channels, on every replica and after restarts.

Run it when you change `engine/consensus/confirmations`, `engine/consensus/group_status`, `ctl/sync`.
"""

import itertools
import unittest

import fixtures
import voters
from daemon import RpcError, wait_until
from fixtures import identity, wait_for
from voters import ThreeCase

NOT_REACHED = 302


class Waiting(ThreeCase):
    def clocks_are_reached(self, channel, daemons=None):
        for source, target in itertools.product(daemons or self.daemons, repeat=2):
            wait_for(target, channel, source.call("channel.clock", channel=channel)["at"])

    def sync(self, daemon, peer, *words, code=0):
        done = daemon.ctl(f"--sync={identity(peer)}" if peer else "--sync", "--timeout", "0.5" if code else "30", *words)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertEqual("did not confirm" in done.stderr, code != 0, done.stderr)
        self.assertNotIn("no effect", done.stderr)

    def test_raft(self):
        a, b, c = self.daemons
        a.call("channel.create", name="alone", type="raft")
        self.clocks_are_reached("alone", [a])
        self.sync(a, None, "raft", "put", "alone", "k", "1", code=1)
        voters.begin(self.daemons, "seats")
        self.clocks_are_reached("seats")  # the last entry is a membership change
        for writer, peer in itertools.product(self.daemons, [None, *self.daemons]):
            if peer is not writer:
                self.sync(writer, peer, "raft", "put", "seats", "k", "1")
        self.sync(b, c, "raft", "del", "seats", "k")
        self.sync(b, c, "raft", "lock", "seats", "job", "60000")
        token = str(a.call("raft.lock", channel="seats", name="other", ttl_ms=60_000)["token"])
        self.sync(b, c, "raft", "renew", "seats", "other", token)
        self.assertIn("left_ms", b.ctl("--raw", "raft", "renew", "seats", "other", token).stdout)
        self.sync(b, c, "raft", "unlock", "seats", "other", token)

        absent = identity(c)
        c.kill()
        at = b.call("raft.put", channel="seats", key="k", value=2, timeout_ms=30_000)["at"]
        for daemon in (a, b):
            with self.assertRaises(RpcError) as refused:
                daemon.call("channel.wait", channel="seats", at=at, peer=absent, timeout_ms=200)
            self.assertEqual(refused.exception.code, NOT_REACHED)
        c.start()
        for daemon in (a, b):
            wait_for(daemon, "seats", at, peer=absent)

        a.restart()
        self.clocks_are_reached("alone", [a])  # the last entry is a no-op
        self.clocks_are_reached("seats")

        for daemon in (b, c):
            daemon.kill()
        wait_for(a, "seats", a.call("raft.restore", channel="seats", timeout_ms=200)["at"])
        self.clocks_are_reached("seats", [a])
        b.start()
        self.sync(a, b, "raft", "put", "seats", "k", "3")
        self.clocks_are_reached("seats", [a, b])

    def test_a_member_that_cannot_read_reaches_what_it_stores(self):
        a, b, _ = self.daemons
        fixtures.share("seats", "raft", a, b, role="send")
        at = a.call("raft.put", channel="seats", key="k", value=1)["at"]
        wait_for(b, "seats", at)
        wait_for(a, "seats", at, peer=identity(b))

    def test_sql(self):
        one, two, guest = self.daemons
        fixtures.share("shop", "sql", *self.daemons)
        one.call("raft.add", channel="shop", id=identity(two), timeout_ms=60_000)
        wait_until(lambda: voters.states(one, "shop") == ["follower", "leader"])
        for partition in ("main", "paris"):
            self.sync(one, two, "sql", "shop", "--partition", partition, "create table t(x)")
        wait_until(lambda: [peer["lane"] for peer in guest.call("channel.info", channel="shop")["peers"]].count("stream") == 2)
        for partition, peer in itertools.product(("main", "paris"), (None, one, two)):
            self.sync(guest, peer, "sql", "exec", "shop", '[{"sql": "insert into t values (1)"}]', f"partition={partition}")
        self.assertFalse(next(p["here"] for p in guest.call("sql.partitions", channel="shop")["entries"] if p["partition"] == "paris"))
        self.sync(two, guest, "sql", "shop", "begin; insert into t values (2); commit")
        self.sync(two, guest, "sql", "shop", "--partition", "paris", "insert into t values (2)", code=1)  # it has no copy
        self.sync(one, two, "sql", "migrate", "shop", "1", '[{"sql": "create table u(x)"}]')
        self.sync(one, guest, "sql", "place", "shop", "paris", f'voters=["{identity(one)}", "{identity(guest)}"]')
        self.clocks_are_reached("shop")
        one.restart()
        self.clocks_are_reached("shop")

        with self.assertRaises(RpcError) as refused, one.connect(validate=False) as connection:
            connection.call("sql.place", channel="shop", partition="rome", voters=[identity(one)] * 65)
        self.assertIn("64", str(refused.exception))
        with self.assertRaisesRegex(RpcError, "cannot be combined"):
            one.call("sql.place", channel="shop", partition="paris", voters=[identity(one)], drop=True)


if __name__ == "__main__":
    unittest.main()
