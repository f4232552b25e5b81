"""A revocation or rotation catches up first, or warns. Cut-off writes are reported, and can be adopted.

Run it when you change `engine/rescue`, `engine/catching_up`.
"""

import unittest

import fixtures
import mishaps
import voters
from daemon import wait_until
from fixtures import identity


def keys(daemon):
    return {entry["key"] for entry in daemon.call("kv.list", channel="c")["entries"]}


class Behind(voters.ThreeCase):
    def setUp(self):
        super().setUp()
        self.owner, self.leaver, self.shop = self.daemons
        fixtures.share("c", "kv", *self.daemons)

    def write(self, daemon, key):
        fixtures.wait_for(self.shop, "c", daemon.call("kv.put", channel="c", key=key, value=1)["at"])

    def test_a_revocation_catches_up_with_the_remaining_members(self):
        leaver = identity(self.leaver)
        self.owner.stop()
        self.write(self.leaver, "late")
        self.leaver.kill()
        self.owner.start()
        wait_until(lambda: self.owner.ctl("channel", "revoke", "c", leaver, "only_if_safe=true").returncode == 0)
        self.assertEqual(keys(self.owner), {"late"})

    def test_writes_that_an_offline_rotation_cuts_off_are_reported_and_adopted(self):
        owner, old = self.owner, identity(self.owner)
        self.assertIn("only admin", owner.ctl("doctor").stdout)
        owner.call("system.backup", to=str(self.folder / "backup"))
        self.assertNotIn("only admin", owner.ctl("doctor").stdout)
        self.write(owner, "late")
        owner.kubo = None
        mishaps.restore(owner, self.folder / "backup")
        self.assertEqual(owner.refusal("identity.rotate", only_if_safe=True).data["kind"], "not_reached")
        self.assertEqual(
            owner.refusal("channel.revoke", channel="c", id=identity(self.leaver), only_if_safe=True).data["kind"], "not_reached"
        )
        self.assertIn("may cut off writes", owner.call("identity.rotate")["warning"])
        wait_until(lambda: not owner.running())
        owner.kubo = self.nodes[0]
        owner.start()
        wait_until(lambda: "cut off 1 write" in " ".join(owner.ctl("doctor").stdout.split()), interval_s=0.2)
        (listed,) = owner.call("channel.adopt", channel="c", id=old, dry_run=True)["first"]
        self.assertEqual((listed["op"], listed["key"], keys(owner)), ("put", "late", set()))
        fixtures.wait_for(self.shop, "c", owner.call("channel.adopt", channel="c", id=old)["at"])
        self.assertEqual(keys(self.shop), {"late"})
        self.assertNotIn(old, [member["id"] for member in owner.call("channel.members", channel="c")["members"]])
        wait_until(lambda: not any("cut_off" in one.call("channel.info", channel="c") for one in self.daemons))


class Tickets(fixtures.FolderCase):
    def test_a_revocation_names_the_tickets_that_it_cancels(self):
        admin, member = self.daemon("admin", None), identity(self.daemon("member", None))
        for kind in ("kv", "raft", "sql"):
            with self.subTest(kind):
                admin.call("channel.create", name=kind, type=kind)
                earlier = admin.call("channel.invite", channel=kind, role="read")["id"]
                admin.call("channel.grant", channel=kind, id=member, role="read")
                later = admin.call("channel.invite", channel=kind, role="read")["id"]
                self.assertEqual(admin.call("channel.revoke", channel=kind, id=member)["cancelled_tickets"], [earlier])
                still_open = admin.call("channel.members", channel=kind, history=True)["invitations"]
                self.assertEqual([one["id"] for one in still_open], [later])
                admin.call("channel.grant", channel=kind, id=member, role="read")
                revoked = admin.ctl("channel", "revoke", kind, member)
                self.assertIn(later, revoked.stderr)


if __name__ == "__main__":
    unittest.main()
