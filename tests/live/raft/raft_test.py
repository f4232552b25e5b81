"""Three daemons with three real Kubos form a Raft group, and survive the loss of one.

Run it when you change `raft`, `engine/consensus/group`, `types/raft`.
"""

import os
import subprocess
import time
import unittest

import fixtures
import voters
from daemon import PATIENCE_S, PTWOPCTL, Daemon, RpcError, wait_until
from fixtures import identity
from slow import slow
from voters import ThreeCase

SOMEBODY = "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"


class SeatsCase(ThreeCase):
    channel, kind = "seats", "raft"

    @staticmethod
    def states(daemon):
        return voters.states(daemon, "seats")

    def all_write_and_read_the_same(self):
        a, b, c = self.daemons
        for number, daemon in enumerate(self.daemons):
            first = daemon.call("raft.put", channel="seats", key=f"k{number}", value=number, if_version=0)
            for reader in self.daemons:
                self.assertEqual(reader.call("raft.get", channel="seats", key=f"k{number}")["version"], first["version"])
        with self.assertRaises(RpcError) as refused:
            c.call("raft.put", channel="seats", key="k0", value="other", if_version=0)
        self.assertEqual(refused.exception.code, 603)
        b.call("raft.del", channel="seats", key="k0")
        self.assertEqual([entry["key"] for entry in a.call("raft.list", channel="seats")["entries"]], ["k1", "k2"])


class Three(SeatsCase):
    def test_all_write_and_read_the_same(self):
        self.all_write_and_read_the_same()

    def test_the_leader_falls(self):
        leader = next(d for d in self.daemons if d.call("raft.status", channel="seats")["leader"] == identity(d))
        others = [d for d in self.daemons if d is not leader]
        others[0].call("raft.put", channel="seats", key="k", value=1)
        leader.kill()
        others[0].call("raft.put", channel="seats", key="k", value=2, timeout_ms=20_000)
        self.assertEqual(others[1].call("raft.get", channel="seats", key="k")["value"], 2)
        leader.start()
        wait_until(lambda: leader.call("raft.get", channel="seats", key="k")["value"] == 2)

    def test_without_a_majority_nothing_is_written(self):
        a, b, c = self.daemons
        a.call("raft.put", channel="seats", key="k", value=1)
        for other in (b, c):
            other.kill()
        with self.assertRaises(RpcError) as refused:  # it may be in the log of the one that is left
            a.call("raft.put", channel="seats", key="k", value=2, timeout_ms=500)
        self.assertEqual(refused.exception.code, 602)
        wait_until(lambda: not a.call("raft.status", channel="seats")["can_write"])
        for method, params in (
            ("raft.put", {"key": "n", "value": 3}),
            ("raft.get", {"key": "k"}),
            ("raft.lock", {"name": "l", "ttl_ms": 1000}),
            ("raft.remove", {"id": identity(a)}),
        ):
            with self.assertRaises(RpcError) as refused:
                a.call(method, channel="seats", timeout_ms=300, **params)
            self.assertEqual(refused.exception.code, 601, method)
        self.assertEqual(a.call("raft.get", channel="seats", key="k", stale=True)["value"], 1)
        b.start()
        wait_until(lambda: a.call("raft.status", channel="seats")["can_write"])
        self.assertIn(a.call("raft.get", channel="seats", key="k", timeout_ms=20_000)["value"], (1, 2))
        with self.assertRaises(RpcError) as refused:
            a.call("raft.get", channel="seats", key="n")
        self.assertEqual(refused.exception.code, 102)

    def test_one_goes_on_where_the_others_are_gone(self):
        a, b, c = self.daemons
        a.call("raft.put", channel="seats", key="k", value=1)
        with self.assertRaises(RpcError) as refused:
            a.call("raft.restore", channel="seats")
        self.assertIn("still has a quorum", str(refused.exception))
        a.kill()
        b.call("raft.put", channel="seats", key="since", value="then", timeout_ms=20_000)
        for other in (b, c):
            other.kill()
        a.start()
        a.call("raft.restore", channel="seats", timeout_ms=1000)
        first = a.call("raft.put", channel="seats", key="k", value=2)
        self.assertGreater(first["version"], 1 << 40)
        for other in (b, c):  # they are a majority of the old group
            other.start()
        wait_until(lambda: all(d.call("raft.status", channel="seats")["leader"] == identity(a) for d in (b, c)))
        wait_until(lambda: b.call("raft.status", channel="seats")["aside"])
        self.assertEqual(b.call("raft.get", channel="seats", key="k", timeout_ms=20_000)["value"], 2)
        self.assertEqual(b.call("raft.aside", channel="seats")["entries"], [{"key": "since", "value": "then"}])
        a.call("raft.add", channel="seats", id=identity(b), timeout_ms=20_000)
        wait_until(lambda: self.states(a) == ["follower", "leader"])

    @slow
    def test_who_has_nothing_to_say_is_silent(self):
        a, b, c = self.daemons
        lock = b.call("raft.lock", channel="seats", name="l", ttl_ms=6000)
        sent = lambda: sum(d.call("system.stats")["streams"]["messages_sent"] for d in self.daemons)

        def silent():
            before = sent()
            time.sleep(1)
            return sent() - before <= 3  # other channels' business

        wait_until(silent)
        wait_until(lambda: c.call("raft.lock", channel="seats", name="l", ttl_ms=1000, wait_ms=10_000)["token"] > lock["token"])
        wait_until(silent)
        leader = next(d for d in self.daemons if d.call("raft.status", channel="seats")["leader"] == identity(d))
        wait_until(silent)
        leader.kill()
        other = next(d for d in self.daemons if d is not leader)
        other.call("raft.put", channel="seats", key="k", value=1, timeout_ms=20_000)

    @slow
    def test_one_who_cannot_read_votes(self):
        a, b, c = self.daemons
        blind = self.daemon("blind", self.nodes[2])
        blind.call("channel.join", address=a.call("channel.info", channel="seats")["address"], name="seats")
        a.call("channel.grant", channel="seats", id=identity(blind), role="send")
        a.call("raft.add", channel="seats", id=identity(blind), timeout_ms=20_000)
        wait_until(lambda: self.states(a).count("follower") == 3)
        a.call("raft.remove", channel="seats", id=identity(c), timeout_ms=20_000)
        c.kill()
        b.kill()  # a and the one who cannot read are two of three
        a.call("raft.put", channel="seats", key="k", value="secret", timeout_ms=20_000)
        self.assertEqual(a.call("raft.get", channel="seats", key="k")["value"], "secret")
        with self.assertRaises(RpcError) as refused:
            blind.call("raft.get", channel="seats", key="k")
        self.assertEqual(refused.exception.code, 401)
        # Who is put out of the channel votes no more.
        b.start()
        wait_until(lambda: self.states(a).count("follower") == 2)
        a.call("channel.revoke", channel="seats", id=identity(blind))
        wait_until(lambda: len(self.states(a)) == 2)

    @slow
    def test_who_joins_late_gets_the_state(self):
        a = self.daemons[0]
        value = os.urandom(400_000).hex()
        for number in range(24):  # more than the log keeps
            a.call("raft.put", channel="seats", key=f"k{number % 12:02}", value=f"{number} {value}")
        late = self.daemon("late", self.nodes[1])
        late.call("channel.join", address=a.call("channel.info", channel="seats")["address"], name="seats")
        a.call("channel.grant", channel="seats", id=identity(late), role="write")
        a.call("raft.add", channel="seats", id=identity(late), timeout_ms=20_000)
        wait_until(lambda: self.states(a) == ["follower"] * 3 + ["leader"])
        for key in ("k00", "k05", "k11"):
            self.assertEqual(late.call("raft.get", channel="seats", key=key), a.call("raft.get", channel="seats", key=key))
        late.call("raft.put", channel="seats", key="late", value=True)
        self.assertEqual(a.call("raft.get", channel="seats", key="late")["value"], True)


class Alone(fixtures.FolderCase):
    """One daemon decides alone, without Kubo."""

    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)
        self.one.call("channel.create", name="seats", type="raft")

    def test_held_locks_are_listed(self):
        self.one.call("channel.create", name="shop", type="sql")
        self.one.call("raft.put", channel="seats", key="lookalike", value=1, ttl_ms=3_600_000, request="leaves a row")
        for channel in ("seats", "shop"):
            tokens = {name: self.one.call("raft.lock", channel=channel, name=name, ttl_ms=3_600_000)["token"] for name in "cab"}
            self.one.call("raft.unlock", channel=channel, name="b", token=tokens["b"])
            first = self.one.call("raft.locks", channel=channel, limit=1)
            second = self.one.call("raft.locks", channel=channel, limit=1, after=first["next"])
            self.assertIsNone(second["next"])
            self.assertEqual(
                [(one["name"], one["token"], one["ttl_ms"]) for one in first["entries"] + second["entries"]],
                [(name, tokens[name], 3_600_000) for name in "ac"],
            )
            wait_until(lambda channel=channel: 0 < self.one.call("raft.locks", channel=channel)["entries"][0]["left_ms"] < 3_599_950)

    def test_a_key_shows_its_time_to_live(self):
        self.assertEqual(self.one.refusal("raft.ttl", channel="seats", key="k").code, 102)
        self.one.call("raft.put", channel="seats", key="k", value=1, ttl_ms=3_600_000)
        wait_until(lambda: 0 < self.one.call("raft.ttl", channel="seats", key="k")["left_ms"] < 3_599_950)
        self.one.call("raft.put", channel="seats", key="k", value=2)
        self.assertEqual(self.one.call("raft.ttl", channel="seats", key="k"), {"left_ms": None})

    def test_what_was_answered_outlasts_a_kill_a_new_key_and_a_backup(self):
        version = self.one.call("raft.put", channel="seats", key="k", value=1, request="once")["version"]
        self.one.kill()
        self.one.start()
        self.assertEqual(self.one.call("raft.put", channel="seats", key="k", value=1, request="once")["version"], version)
        self.assertEqual(self.one.refusal("raft.put", channel="seats", key="k", value=2, request="once").code, -32602)
        self.one.call("system.backup", to=str(self.folder / "backup"))
        self.one.call("identity.rotate")
        self.one.process.wait(PATIENCE_S)
        self.one.start()
        self.assertEqual(self.one.call("raft.get", channel="seats", key="k")["value"], 1)
        self.assertGreater(self.one.call("raft.put", channel="seats", key="k", value=3)["version"], version)
        self.assertEqual([one["id"] for one in self.one.call("raft.status", channel="seats")["voters"]], [identity(self.one)])

    def test_a_backup_knows_that_others_may_have_decided(self):
        self.one.call("channel.grant", channel="seats", id=SOMEBODY, role="write")
        self.one.call("raft.put", channel="seats", key="k", value=1)
        self.one.call("system.backup", to=str(self.folder / "backup"))
        self.one.kill()
        subprocess.run([PTWOPCTL, "restore", self.folder / "backup", self.folder / "again/data"], check=True, capture_output=True)
        again = Daemon(self.folder / "again")
        self.stack.callback(again.kill)
        again.start()
        with self.assertRaises(RpcError) as refused:
            again.call("raft.put", channel="seats", key="k", value=2, timeout_ms=300)
        self.assertEqual(refused.exception.code, 601)
        self.assertIn("backup", str(refused.exception))
        again.call("raft.add", channel="seats", id=identity(again))
        again.call("raft.put", channel="seats", key="k", value=2)

    def test_who_was_away_too_long_begins_anew(self):
        at = self.one.call("channel.changes", channel="seats")["at"]
        for number in range(14):  # more than the log keeps
            self.one.call("raft.put", channel="seats", key=str(number), value=os.urandom(450_000).hex())
        told = self.one.call("channel.changes", channel="seats", since=at)
        self.assertEqual((told["anew"], told["changes"][0]["key"]), (True, "0"))

    def test_who_follows_is_told_of_each_change_once(self):
        call = lambda method, **params: self.one.call(method, channel="seats", **params)
        at = call("channel.changes")["at"]
        call("raft.txn", **{"if": [], "then": [{"put": {"key": "a", "value": 1}}, {"put": {"key": "b", "value": 2, "ttl_ms": 300}}]})
        told = call("channel.changes", since=at)
        self.assertEqual([(one["key"], one["value"]) for one in told["changes"]], [("a", 1), ("b", 2)])
        ended = call("channel.changes", since=told["at"], wait_ms=20_000)
        self.assertEqual([(one["key"], one.get("deleted")) for one in ended["changes"]], [("b", True)])


class Seven(fixtures.FolderCase):
    @slow
    def test_four_of_seven_decide(self):
        nodes = voters.start_nodes(self.stack, self.folder)
        daemons = [self.daemon(f"d{number}", nodes[number % 3]) for number in range(7)]
        voters.begin(daemons, "seats")
        leader = voters.leader_of(daemons, "seats")
        others = [one for one in daemons if one is not leader]
        for fallen in (leader, *others[:2]):
            fallen.kill()
        for number, daemon in enumerate(others[2:]):
            daemon.call("raft.put", channel="seats", key=f"k{number}", value=number, timeout_ms=20_000)
        others[2].kill()
        self.assertIn(others[3].refusal("raft.put", channel="seats", key="k", value=1, timeout_ms=500).code, (601, 602))
        leader.start()
        wait_until(lambda: others[3].call("raft.status", channel="seats")["can_write"])
        for number in range(4):
            self.assertEqual(leader.call("raft.get", channel="seats", key=f"k{number}", timeout_ms=20_000)["value"], number)


class ByPubsub(SeatsCase):
    """Where Kubo takes no streams."""

    streams = False

    def test_all_write_and_read_the_same(self):
        self.all_write_and_read_the_same()


if __name__ == "__main__":
    unittest.main()
