"""Members that take turns at a hub: what waits until they meet, what the programs say about it, and whether the remedies work.

Run it when you change `rpc/health`, `engine/channel/invitations`, or the list in manual/networks.md.
"""

import json
import time
import unittest

import advice
import fixtures
import kubo_nodes
from ctl_test import on_terminal
from daemon import wait_until
from fixtures import identity, wait_for
from retention_case import Secret
from slow import slow

TOGETHER = "at the same time"
PUBSUB_MEMORY_S = 7  # Kubo still passes a message on to a new subscriber for about five seconds.


class RotationWarning(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.admin, self.member = self.daemon("admin", None), self.daemon("member", None)
        self.member.call("channel.create", name="own", type="kv")
        for name, role in (("written", "write"), ("viewed", "read"), ("foreign", None)):
            self.admin.call("channel.create", name=name, type="kv")
            if role:
                self.admin.call("channel.grant", channel=name, id=identity(self.member), role=role)
            path = str(self.folder / f"{name}.car")
            self.admin.call("channel.export", channel=name, to=path)
            self.member.call("channel.import", **{"from": path}, name=name)

    def test_a_dry_run_lists_the_channels_and_changes_nothing(self):
        before = identity(self.member)
        result = self.member.call("identity.rotate", dry_run=True, now=True)
        self.assertEqual(result, {"id": before, "stopping": False, "needs_admin": ["viewed", "written"]})
        self.assertIn("may cut off writes", self.member.call("identity.rotate", dry_run=True)["warning"])
        self.assertEqual(self.member.ctl("identity", "rotate", "dry_run=true").returncode, 0)
        self.assertEqual(identity(self.member.restart()), before)

    def test_ptwopctl_warns_and_still_rotates(self):
        before = identity(self.member)
        done = self.member.ctl("--raw", "identity", "rotate", "now=true", "only_if_safe=true")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stderr, f"warning: .* in viewed, written until .*{TOGETHER}")
        self.member.process.wait()
        self.member.kill()
        self.assertEqual(done.stdout, identity(self.member.start()) + "\n")
        self.assertNotIn(before, done.stdout)

    def test_the_warning_precedes_the_request(self):
        refused = self.member.ctl("identity", "rotate", "only_if_safe=true")
        self.assertRegex(refused.stderr, f"(?s){TOGETHER}.*Nothing was changed")
        refused = self.member.ctl("--json", "identity", "rotate", "only_if_safe=true")
        self.assertEqual(json.loads(refused.stderr)["data"]["kind"], "not_reached")

    def test_a_creator_is_not_warned(self):
        done = self.admin.ctl("identity", "rotate", "now=true")
        self.assertEqual((done.returncode, done.stderr), (0, ""))


@slow
class BehindHub(fixtures.FolderCase):
    """The Kubos of `admin` and `van` accept no connections, so each reaches only the hub's."""

    def setUp(self):
        super().setUp()
        nodes = [kubo_nodes.KuboNode(fixtures.needs_kubo(), self.folder / f"kubo{number}") for number in range(3)]
        for node in nodes:
            self.stack.callback(node.kill)
            if node is not nodes[0]:
                node.config("Addresses.Swarm", [])
            node.start()
            if node is not nodes[0]:
                kubo_nodes.connect(node, nodes[0])
        self.hub, self.admin, self.van = map(self.daemon, ("hub", "admin", "van"), nodes)

    def share(self, with_van=True, **options):
        fixtures.share("c", "doc", self.admin, self.hub, role="relay", **options)
        if with_van:
            self.van.call("channel.join", address=self.admin.call("channel.info", channel="c")["address"], name="c")
            wait_for(self.van, "c", self.admin.call("channel.grant", channel="c", id=identity(self.van), role="write")["at"])

    def leave(self, daemon, at):
        """Stops the daemon once the hub has `at`, and returns `at`."""
        wait_for(daemon, "c", at, peer=identity(self.hub))
        daemon.stop()
        return at

    def put(self, daemon, name, **fields):
        return daemon.call("doc.put", channel="c", id=name, value=fields)["at"]

    def get(self, daemon, name):
        return daemon.call("doc.get", channel="c", id=name)["value"]

    def holds(self, daemon, secret):
        daemon.call("channel.export", channel="c", to=str(self.folder / "export.car"))
        return secret.is_in((self.folder / "export.car").read_bytes())

    def assert_van_can_write(self):
        wait_until(lambda: self.van.call("channel.info", channel="c")["writable"], interval_s=0.1)
        wait_for(self.admin, "c", self.put(self.van, "after", n=2))

    def test_a_grant_replaces_an_invitation(self):
        self.share(with_van=False)
        invited = self.admin.call("channel.invite", channel="c", role="write")
        self.leave(self.admin, invited["at"])
        self.van.call("channel.join", address=invited["invitation"])
        text = advice.problem(self.van, "no_role")["advice"]
        self.assertIn(TOGETHER, text)
        self.van.stop()
        time.sleep(PUBSUB_MEMORY_S)
        (grant,) = advice.commands(text)
        granted = advice.run(self.admin.start(), grant, read="write")
        at = self.leave(self.admin, json.loads(granted.stdout)["at"])
        wait_for(self.van.start(), "c", at)
        self.assertTrue(self.van.call("channel.info", channel="c")["writable"])

    def rotate_alone(self):
        self.share()
        self.admin.stop()
        at = self.put(self.van, "before", n=1)
        self.van.call("identity.rotate", now=True)
        self.van.process.wait()
        self.van.kill()
        wait_for(self.van.start(), "c", at, peer=identity(self.hub))
        self.assertIn(TOGETHER, advice.problem(self.van, "no_role")["advice"])

    def test_a_role_moves_when_both_are_online(self):
        self.rotate_alone()
        self.admin.start()
        self.assert_van_can_write()

    def test_a_role_is_moved_by_hand(self):
        self.rotate_alone()
        commands, new = advice.commands(advice.problem(self.van, "no_role")["advice"]), identity(self.van)
        self.van.stop()
        time.sleep(PUBSUB_MEMORY_S)
        advice.run(self.admin.start(), ["channel", "sync", "c"])
        results = [advice.run(self.admin, command) for command in commands]
        members = {one["id"] for one in self.admin.call("channel.members", channel="c")["members"]}
        self.assertEqual(members, {identity(self.admin), identity(self.hub), new})
        self.assertEqual(self.get(self.admin, "before"), {"n": 1})
        at = self.leave(self.admin, json.loads(results[-1].stdout)["at"])
        wait_for(self.van.start(), "c", at)
        at = self.leave(self.van, self.put(self.van, "after", n=2))
        wait_for(self.admin.start(), "c", at)
        self.assertEqual(self.get(self.admin, "after"), {"n": 2})

    def test_the_hub_delivers_the_cut_off_writes_that_it_holds(self):
        self.share()
        van, kubo = identity(self.van), self.admin.kubo
        self.admin.stop()
        self.leave(self.van, self.put(self.van, "late", n=1))
        self.admin.kubo = None
        self.admin.start().call("channel.revoke", channel="c", id=van, now=True)
        self.admin.kubo = kubo
        advice.note(self.admin.restart(), "cut off 1 write")
        self.admin.call("channel.adopt", channel="c", id=van)
        self.assertEqual(self.get(self.admin, "late"), {"n": 1})

    def purge_in_turns(self, admin_copies):
        """Leaves the van running. With `admin_copies`, its list also has a value that the admin erases alone."""
        self.share(public=True)
        secret = Secret()
        self.put(self.van, "ann", title="Dr", card=secret.value)
        if admin_copies:
            self.put(self.van, "other", n=1)
            self.put(self.van, "other", n=2)
        at = self.van.call("doc.patch", channel="c", id="ann", patch={"card": None})["at"]
        wait_for(self.admin, "c", self.leave(self.van, at))
        stays = self.admin.refusal("channel.purge", channel="c", timeout_ms=80_000).data["stays"]
        self.assertEqual([one["writer"] == identity(self.admin) for one in stays if one["why"] == "writer_away"], [admin_copies])
        self.assertIn(TOGETHER, advice.note(self.admin, "separated dead values")["advice"])
        at = self.leave(self.admin, self.admin.call("channel.clock", channel="c")["at"])
        wait_for(self.van.start(), "c", at)
        return secret

    def test_a_terminal_shows_the_warning_before_the_prompt(self):
        self.share()
        self.admin.stop()
        code, screen = on_terminal(self.van.socket_path, "identity", "rotate", typed=b"no\n")
        self.assertEqual(code, 1)
        self.assertRegex(screen.decode(), f"(?s){TOGETHER}.*Continue anyway.*Cancelled")
        self.assertNotIn(b"\x1b[K", screen)  # That would erase what the user types.

    def test_a_purge_completes_when_both_are_online(self):
        secret = self.purge_in_turns(admin_copies=True)
        self.assertIn(TOGETHER, advice.note(self.van, "may have left values")["advice"])
        self.assertTrue(self.holds(self.van, secret))
        self.admin.start()
        wait_until(lambda: not any(self.holds(one, secret) for one in (self.admin, self.van, self.hub)), interval_s=0.5)
        self.assertEqual(self.get(self.admin, "ann"), {"title": "Dr"})
        self.assertNotIn("may have left values", json.dumps(self.van.call("system.health")))

    def test_a_purge_completes_once_the_document_is_put_again(self):
        secret = self.purge_in_turns(admin_copies=False)
        self.assertIn(TOGETHER, advice.note(self.van, "cannot be reclaimed")["message"])
        self.van.stop()
        self.put(self.admin.start(), "ann", title="Dr")
        self.assertNotIn("stays", self.admin.call("channel.purge", channel="c", timeout_ms=80_000))
        self.assertFalse(self.holds(self.admin, secret))
        self.leave(self.admin, self.admin.call("channel.clock", channel="c")["at"])
        self.van.start()
        wait_until(lambda: not any(self.holds(one, secret) for one in (self.van, self.hub)), interval_s=0.5)
        self.assertEqual(self.get(self.van, "ann"), {"title": "Dr"})
        self.assertNotIn("may have left values", json.dumps(self.van.call("system.health")))


if __name__ == "__main__":
    unittest.main()
