"""The role `relay` and the members' names, beside a member on 0.7.0, which knows neither.

Run it when you change `engine/channel/relays`, `access/control`.
"""

import json

import advice
import fixtures
import voters
from daemon import wait_until
from fixtures import identity, wait_for
from older import PreviousDaemon

TIME_LIMIT_S = 3600  # The release may have to be built.


def members(daemon):
    return {one["id"]: one for one in daemon.call("channel.members", channel="c")["members"]}


class BesideOldMember(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        nodes = voters.start_nodes(self.stack, self.folder)
        self.admin, self.hub = self.daemon("admin", nodes[0]), self.daemon("hub", nodes[1])
        self.old = self.stack.enter_context(PreviousDaemon(self.folder / "old", kubo=nodes[2]))
        self.address = fixtures.share("c", "kv", self.admin, self.old)
        self.old_id = identity(self.old)
        wait_until(lambda: members(self.admin)[self.old_id].get("version") == "0.7.0", interval_s=0.1)

    def add_sending_hub(self):
        self.hub.call("channel.join", address=self.address, name="c")
        wait_for(self.hub, "c", self.admin.call("channel.grant", channel="c", id=identity(self.hub), role="send")["at"])

    def upgrade(self):
        self.old.stop()
        self.old.start_upgraded()

    def test_relay_is_refused_and_not_advised_until_the_upgrade(self):
        self.add_sending_hub()
        wait_for(self.admin, "c", self.admin.call("kv.put", channel="c", key="k", value=1)["at"], peer=identity(self.hub))
        for method, params in (("channel.grant", {"id": identity(self.hub)}), ("channel.invite", {})):
            refusal = self.admin.refusal(method, channel="c", role="relay", **params)
            self.assertEqual(refusal.data["kind"], "outdated")
            self.assertIn(self.old_id, refusal.message)
        self.assertNotIn("role relay", json.dumps(self.admin.call("system.health")))
        self.upgrade()
        self.assertNotIn("unknown", advice.note(self.admin, "like a hub")["advice"])

    def test_an_invitation_waits_for_the_upgrade(self):
        self.old.stop()
        invitation = self.admin.restart().call("channel.invite", channel="c", role="relay")["invitation"]
        self.old.start()
        self.assertIn(self.old_id, advice.note(self.admin, "is not accepted")["message"])
        self.hub.call("channel.join", address=invitation)
        wait_until(lambda: "could not redeem a ticket" in self.admin.log_path.read_text(), interval_s=0.1)
        self.assertNotIn(identity(self.hub), members(self.admin))
        self.upgrade()
        wait_until(lambda: self.hub.call("channel.info", channel="c").get("relay"), interval_s=0.1)

    def test_a_member_that_was_offline_keeps_syncing(self):
        self.add_sending_hub()
        hub = identity(self.hub)
        self.old.stop()
        text = advice.note(self.admin.restart(), "like a hub")["advice"]
        self.assertIn(f"unknown for {self.old_id}", text)
        for command in advice.commands(text):
            advice.run(self.admin, command)
        self.assertEqual(self.admin.ctl("member", "invite", "spare", "c:relay").returncode, 0)
        self.admin.call("channel.rekey", channel="c")

        wait_for(self.old.start(), "c", self.admin.call("kv.put", channel="c", key="new", value=1)["at"])
        self.assertEqual(self.old.call("kv.get", channel="c", key="new")["value"], 1)
        at = self.old.call("kv.put", channel="c", key="old", value=2)["at"]
        wait_for(self.admin, "c", at)
        self.assertEqual(self.admin.call("kv.get", channel="c", key="old")["value"], 2)
        self.assertNotIn(hub, members(self.old))

        self.upgrade()
        self.assertEqual(members(self.old)[hub]["role"], "relay")
        self.assertIn("spare", self.old.ctl("member", "list").stdout)
