"""A new member can tell data that does not exist from data that has not arrived."""

import json
import unittest

import fixtures
from daemon import wait_until

PATIENT = {"timeout_ms": fixtures.ARRIVAL_LIMIT_MS}
KEYS = 3000


def in_first_sync(daemon, channel):
    return daemon.call("channel.info", channel=channel).get("first_sync", False)


class FirstSync(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.trio = fixtures.Trio()
        cls.addClassCleanup(cls.trio.close)
        cls.a, cls.b, cls.c = cls.trio.a, cls.trio.b, cls.trio.c

    def fill(self, name):
        """Returns an invitation to a channel of many nodes."""
        self.a.call("channel.create", name=name, type="kv")
        for start in range(0, KEYS, 20):
            ops = [{"put": {"key": f"k{n}", "value": "v" * 1000}} for n in range(start, start + 20)]
            self.a.call("kv.batch", channel=name, ops=ops)
        return self.a.call("channel.invite", channel=name, role="write")

    def assert_complete(self, daemon, name):
        dump = daemon.ctl("dump", name, "--stale")
        self.assertEqual((dump.stdout.count("\n"), in_first_sync(daemon, name)), (KEYS, False))

    def test_each_way_to_wait_brings_all_data(self):
        for name, wait in (
            ("method", lambda name, _: self.b.call("channel.sync", channel=name, **PATIENT)),
            ("position", lambda name, invited: fixtures.wait_for(self.b, name, invited["at"])),
            ("flag", lambda _, invited: self.assertEqual(self.b.ctl("channel", "join", invited["invitation"], "--sync").returncode, 0)),
            ("info", lambda name, _: wait_until(lambda: not in_first_sync(self.b, name))),
        ):
            with self.subTest(name):
                invited = self.fill(name)
                if name != "flag":
                    self.b.call("channel.join", address=invited["invitation"])
                wait(name, invited)
                self.assert_complete(self.b, name)

    def test_join_with_sync_prints_the_type_and_confirms(self):
        for name, flags, note in (("plain", [], "Joined plain, and caught up with its reachable members.\n"), ("json", ["--json"], "")):
            created = self.a.call("channel.create", name=name, type="doc")
            invitation = self.a.call("channel.invite", channel=name, role="read")["invitation"]
            done = self.b.ctl(*flags, "channel", "join", invitation, "--sync")
            self.assertEqual((done.returncode, json.loads(done.stdout), done.stderr), (0, created, note))

    def test_a_sync_waits_for_the_writes_of_an_absence(self):
        fixtures.share("later", "kv", self.a, self.b, self.c)
        self.b.stop()
        for number in range(10):
            self.c.call("kv.put", channel="later", key=f"k{number}", value=number)
        self.b.start()
        self.assertFalse(in_first_sync(self.b, "later"))
        self.b.call("channel.sync", channel="later", **PATIENT)
        self.assertEqual(len(self.b.call("kv.list", channel="later")["entries"]), 10)

    def test_a_replica_that_stops_with_all_data_is_dumped_offline(self):
        """The member `c` never joins, so the first sync is still waiting for its report."""
        address = self.a.call("channel.create", name="prices", type="kv")["address"]
        for member in (self.c, self.b):
            self.a.call("channel.grant", channel="prices", id=member.call("identity.show")["id"], role="read")
        at = self.a.call("kv.put", channel="prices", key="tea", value=400)["at"]
        self.b.call("channel.join", address=address, name="prices")
        fixtures.wait_for(self.b, "prices", at)
        # `b` needs a report that arrives once it knows `a` as a member. Only such a report can name this write.
        at = self.a.call("kv.put", channel="prices", key="tea", value=450)["at"]
        fixtures.wait_for(self.b, "prices", at)
        fixtures.wait_for(self.b, "prices", at, peer=fixtures.identity(self.a))
        self.b.stop()
        self.a.stop()
        self.addCleanup(self.a.start)
        self.b.start()
        dump = self.b.ctl("dump", "prices", "--timeout", "0.5")
        self.assertEqual((dump.returncode, dump.stdout), (0, '{"key":"tea","value":450}\n'), dump.stderr)

    def test_a_raft_channel_is_synced_once_it_has_the_leaders_log(self):
        self.a.call("channel.create", name="seats", type="raft")
        self.a.call("raft.put", channel="seats", key="k", value=1)
        invitation = self.a.call("channel.invite", channel="seats", role="read")["invitation"]
        for daemon in (self.b, self.c):
            daemon.call("channel.join", address=invitation)
        self.b.call("channel.sync", channel="seats", **PATIENT)
        wait_until(lambda: not in_first_sync(self.c, "seats"))
        for daemon in (self.b, self.c):
            self.assertEqual(daemon.call("raft.get", channel="seats", key="k", stale=True)["value"], 1)

    def test_a_replica_that_cannot_reach_the_data_says_so(self):
        """The owner is stopped, so its Kubo supplies only the manifest."""
        for kind in ("kv", "tables"):
            with self.subTest(kind):
                address = self.c.call("channel.create", name=kind, type=kind, public=True)["address"]
                self.trio.k1.rpc("block/get", arg=fixtures.cid_of(address))  # It blocks until Kubo has the manifest.
                self.c.stop()
                self.a.call("channel.join", address=address, name=kind)
                wait_until(lambda: self.a.call("channel.info", channel=kind)["type"])  # noqa: B023
                self.a.restart()
                self.assertTrue(in_first_sync(self.a, kind))
                self.assertEqual(self.a.refusal("channel.sync", channel=kind, timeout_ms=1).data["kind"], "not_reached")
                if kind == "kv":
                    self.check_reads_are_qualified()
                else:
                    refusal = self.a.refusal("sql.export", channel=kind, file=str(self.trio.folder / "t.db"))
                    self.assertIn("stale=true", refusal.message)
                self.c.start()
                self.a.call("channel.sync", channel=kind, **PATIENT)
                self.a.restart()
                self.assertFalse(in_first_sync(self.a, kind))
        self.assertNotIn("first_sync", self.a.refusal("kv.get", channel="kv", key="k").data)

    def check_reads_are_qualified(self):
        refusal = self.a.refusal("kv.get", channel="kv", key="k", stale=True)
        self.assertEqual((refusal.data["kind"], refusal.data["first_sync"]), ("not_found", True))
        self.assertIn("may not have arrived", refusal.message)
        dump = self.a.ctl("dump", "kv", "--timeout", "0.5")
        self.assertEqual(dump.returncode, 1)
        self.assertIn("--stale", dump.stderr)
        self.assertEqual(self.a.ctl("dump", "kv", "--stale").returncode, 0)
        self.a.call("channel.export", channel="kv", to=str(self.trio.folder / "kv.car"))


if __name__ == "__main__":
    unittest.main()
