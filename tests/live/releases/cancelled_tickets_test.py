"""An admin on the previous release honours the tickets that a revocation has cancelled.

Run it when you change `engine/governing`, `access/membership_ops`.
"""

import fixtures
from fixtures import identity
from older import PreviousDaemon

TIME_LIMIT_S = 3600  # The release may have to be built.


class CancelledTickets(fixtures.FolderCase):
    def test_an_older_admin_drops_its_own_ticket(self):
        new, member = self.daemon("new", None), identity(self.daemon("member", None))
        old = self.stack.enter_context(PreviousDaemon(self.folder / "old"))

        def carry(source, target, at):
            source.call("channel.export", channel="c", to=str(self.folder / "c.car"))
            target.call("channel.import", name="c", **{"from": str(self.folder / "c.car")})
            fixtures.wait_for(target, "c", at)

        new.call("channel.create", name="c", type="kv")
        carry(new, old, new.call("channel.grant", channel="c", id=identity(old), role="admin")["at"])
        earlier = old.call("channel.invite", channel="c", role="write")
        old.call("channel.grant", channel="c", id=member, role="write")
        later = old.call("channel.invite", channel="c", role="write")
        carry(old, new, later["at"])
        revoked = new.call("channel.revoke", channel="c", id=member, now=True)
        self.assertEqual(revoked["cancelled_tickets"], [earlier["id"]])
        carry(new, old, revoked["at"])
        seen = old.call("channel.members", channel="c", history=True)
        self.assertEqual([one["id"] for one in seen["invitations"]], [later["id"]])
        self.assertNotIn(member, [one["id"] for one in seen["members"]])
        carry(new, old, new.call("kv.put", channel="c", key="k", value=1)["at"])
        self.assertEqual(old.call("kv.get", channel="c", key="k")["value"], 1)
