"""Erasure and the rescue of live writes, among daemons that have a real Kubo each.

Run it when you change `engine/compaction`, `types/retention`.
"""

import kubo_nodes
from daemon import wait_until
from fixtures import needs_kubo, pinned, share, wait_for
from retention_case import RetentionCase, Secret


class Online(RetentionCase):
    def setUp(self):
        super().setUp()
        kubos = [kubo_nodes.KuboNode(needs_kubo(), self.folder / name) for name in ("k1", "k2")]
        for kubo in kubos:
            self.stack.callback(kubo.kill)
            kubo.start()
        kubo_nodes.connect(*kubos)
        self.admin, self.member = self.machine("admin", kubos[0]), self.machine("member", kubos[1])
        self.both = (self.admin, self.member)

    def is_pinned(self, daemon, secret):
        try:
            return any(secret.is_in(daemon.kubo.rpc("block/get", arg=cid, offline="true")) for cid in pinned(daemon.kubo))
        except kubo_nodes.Refused:  # The pins changed meanwhile.
            return self.is_pinned(daemon, secret)

    def delete_from_a_batch(self):
        """The member writes a secret beside a live key, and the admin deletes the secret."""
        share("c", "kv", self.admin, self.member, public=True)
        secret = Secret()
        ops = [{"put": {"key": "password", "value": secret.value}}, {"put": {"key": "beside", "value": "live"}}]
        wait_for(self.admin, "c", self.member.call("kv.batch", channel="c", ops=ops)["at"])
        wait_for(self.member, "c", self.admin.call("kv.del", channel="c", key="password")["at"])
        for daemon in self.both:
            wait_until(lambda daemon=daemon: self.is_pinned(daemon, secret), interval_s=0.2)
        return secret

    def assert_gone(self, secret):
        for daemon in self.both:
            self.wait_erased(daemon, "c", secret)
            wait_until(lambda daemon=daemon: not self.is_pinned(daemon, secret), interval_s=0.2)
            self.assertEqual(self.values(daemon, "c"), {"beside": "live"})
            wait_until(lambda daemon=daemon: daemon.call("channel.verify", channel="c")["ok"], interval_s=0.2)

    def test_a_purge_reaches_a_members_batch_and_the_pins(self):
        secret = self.delete_from_a_batch()
        followed = [daemon.call("channel.changes", channel="c")["at"] for daemon in self.both]
        purge = self.admin.call("channel.purge", channel="c", timeout_ms=80_000)
        self.assertEqual((purge["done"], purge.get("stays"), purge.get("unheard")), (True, None, None))
        self.assertFalse(self.holds(self.admin, "c", secret))
        self.assert_gone(secret)
        for daemon, at in zip(self.both, followed):
            self.assert_forgotten(daemon, "kv.get", channel="c", key="beside", as_of=purge["before_ms"] - 1)
            page = daemon.call("channel.changes", channel="c", since=at)
            self.assertEqual((page["changes"], page["anew"]), ([], False))

    def test_the_deadline_reaches_a_members_batch_and_the_pins(self):
        secret = self.delete_from_a_batch()
        self.restart_on_day(60)
        self.assert_gone(secret)

    def test_a_reader_offers_the_writes_that_an_old_image_lost(self):
        share("c", "kv", self.admin, self.member, role="read")
        self.admin.call("kv.put", channel="c", key="cancelled", value="paid")
        roll_back = self.snapshot(self.admin)
        self.admin.call("kv.put", channel="c", key="order", value="paid")
        wait_for(self.member, "c", self.admin.call("kv.del", channel="c", key="cancelled")["at"])
        self.member.stop()
        roll_back()
        for status in ("opening", "open"):
            self.admin.call("kv.put", channel="c", key="status", value=status)
        self.assertTrue(self.admin.call("channel.purge", channel="c", timeout_ms=80_000)["done"])
        self.assertEqual(self.values(self.admin, "c"), {"cancelled": "paid", "status": "open"})
        self.member.start()
        for daemon in self.both:
            wait_until(lambda daemon=daemon: self.values(daemon, "c") == {"order": "paid", "status": "open"})
        wait_until(lambda: not self.stays(self.member, "c"))
