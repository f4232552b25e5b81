"""A daemon of the newest refused release is ignored, as a member and as a voter. `doctor` names it, and it syncs after its upgrade.

Run it when you change `engine/talk`, `sync/release.h`.
"""

import advice
import fixtures
import health
import voters
from daemon import Daemon, RpcError, wait_until
from fixtures import identity
from older import PreviousDaemon, RefusedDaemon

TIME_LIMIT_S = 3600  # The releases may have to be built.
BRIEFLY_MS = 3_000


def upgrade(daemon, kind=Daemon):
    daemon.stop()
    daemon.start_upgraded(kind)


def refusals(daemon):
    return daemon.call("system.stats")["refused"].get("old_release", 0)


def keys(daemon, channel):
    return [entry["key"] for entry in daemon.entries("kv.list", channel=channel)]


class OldMemberCase(fixtures.FolderCase):
    STREAMS = True

    def start_old(self, count):
        nodes = voters.start_nodes(self.stack, self.folder, count, streams=self.STREAMS)
        daemons = [self.stack.enter_context(RefusedDaemon(self.folder / f"d{number}", kubo=node)) for number, node in enumerate(nodes)]
        wait_until(lambda: all(map(fixtures.connected, daemons)))
        return daemons

    def wait_until_refused(self, daemon, channel, *old):
        expected = sorted(map(identity, old))
        wait_until(lambda: sorted(daemon.call("channel.info", channel=channel).get("older", [])) == expected)

    def assert_fails(self, daemon, method, **params):
        with self.assertRaises(RpcError) as caught:
            daemon.call(method, timeout_ms=BRIEFLY_MS, **params)
        self.assertIn(caught.exception.data["kind"], ("not_reached", "no_majority", "outcome_unknown"))
        return caught.exception.message


class OldMember(OldMemberCase):
    def test_a_writer_is_named_and_loses_nothing(self):
        new, old = self.start_old(2)
        fixtures.share("notes", "kv", new, old)
        fixtures.wait_for(new, "notes", old.call("kv.put", channel="notes", key="before", value=1)["at"])
        upgrade(new)
        self.wait_until_refused(new, "notes", old)
        doctor = new.ctl("doctor")
        self.assertEqual(doctor.returncode, 1)
        words = " ".join(doctor.stdout.split())
        self.assertIn(f"{identity(old)} runs ptwopd 0.6.0", words)
        self.assertIn("Upgrade ptwopd", words)
        self.assertIn("channel revoke", words)
        self.assertEqual(health.problems(new), ["old_release"])

        before = refusals(new)
        theirs = old.call("kv.put", channel="notes", key="old", value=2)["at"]
        ours = new.call("kv.put", channel="notes", key="new", value=3)["at"]
        wait_until(lambda: refusals(new) > before)
        self.assert_fails(new, "channel.wait", channel="notes", at=theirs)
        self.assert_fails(new, "channel.wait", channel="notes", at=ours, peer="any")
        self.assertEqual(keys(new, "notes"), ["before", "new"])
        self.assertEqual(new.log_path.read_text().count("whose daemon is too old"), 1)

        upgrade(old)
        fixtures.wait_for(new, "notes", theirs)
        fixtures.wait_for(old, "notes", ours)
        self.assertEqual([keys(new, "notes"), keys(old, "notes")], [["before", "new", "old"]] * 2)
        wait_until(lambda: not health.problems(new))

    def test_old_voters_give_no_quorum(self):
        daemons = new, second, third = self.start_old(3)
        voters.begin(daemons, "seats")
        new.call("raft.put", channel="seats", key="a", value="ada")
        upgrade(new)
        self.wait_until_refused(new, "seats", second, third)
        # The old voters still have a quorum of their own.
        wait_until(lambda: voters.leader_of([second, third], "seats"))
        second.call("raft.put", channel="seats", key="b", value="bob", timeout_ms=fixtures.ARRIVAL_LIMIT_MS)
        self.assert_fails(new, "raft.get", channel="seats", key="b")
        message = self.assert_fails(new, "raft.put", channel="seats", key="c", value="cy")
        self.assertIn("Upgrade ptwopd", message)
        self.assertNotIn("raft restore", new.ctl("doctor").stdout)
        self.assertEqual(new.refusal("raft.restore", channel="seats").data["kind"], "would_lose_data")
        self.assertLessEqual({"old_release", "no_leader"}, set(health.problems(new)))

        upgrade(second)
        self.wait_until_refused(new, "seats", third)
        patiently = {"channel": "seats", "timeout_ms": fixtures.ARRIVAL_LIMIT_MS}
        self.assertEqual(new.call("raft.get", key="b", **patiently)["value"], "bob")
        new.call("raft.put", key="d", value="di", **patiently)
        upgrade(third)
        self.assertEqual(third.call("raft.get", key="d", **patiently)["value"], "di")
        wait_until(lambda: not health.problems(new))


class OldMemberWithoutStreams(OldMember):
    STREAMS = False


class OldMemberAmongOthers(OldMemberCase):
    def test_its_writes_arrive_through_the_previous_release(self):
        new, previous, old = self.start_old(3)
        fixtures.share("notes", "kv", new, previous, old)
        upgrade(previous, PreviousDaemon)
        upgrade(new)
        self.wait_until_refused(new, "notes", old)
        fixtures.wait_for(new, "notes", old.call("kv.put", channel="notes", key="old", value=1)["at"])
        self.assertEqual(keys(new, "notes"), ["old"])
        (revoke,) = advice.commands(advice.problem(new, "old_release")["advice"])
        advice.run(new, revoke)
        self.assertNotIn("old_release", health.problems(new))
        self.assertEqual(keys(new, "notes"), ["old"])

    def test_a_newcomer_is_reported_and_joins_after_its_upgrade(self):
        new, old = self.start_old(2)
        upgrade(new)
        new.call("channel.create", name="notes", type="kv")
        at = new.call("kv.put", channel="notes", key="a", value=1)["at"]
        old.call("channel.join", address=new.call("channel.invite", channel="notes", role="write")["invitation"], name="notes")
        wait_until(lambda: "0.6.0, which is too old to join" in " ".join(new.ctl("doctor").stdout.split()))
        self.assertEqual(len(new.call("channel.members", channel="notes")["members"]), 1)
        upgrade(old)
        fixtures.wait_for(old, "notes", at)
        self.assertNotIn("too old", new.ctl("doctor").stdout)

    def test_a_reader_and_a_hub_are_named(self):
        """Neither of them writes, and the reader uses an alias on the topic."""
        new, reader, hub = self.start_old(3)
        address = fixtures.share("notes", "kv", new, reader, role="read")
        hub.call("channel.join", address=address, name="notes")
        fixtures.wait_for(hub, "notes", new.call("channel.grant", channel="notes", id=identity(hub), role="send")["at"])
        upgrade(new)
        self.wait_until_refused(new, "notes", reader, hub)
