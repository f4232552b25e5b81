"""A voter that left, was wiped or starts from an old image loses no write. `channel leave` and `raft remove` protect the quorum.

Run it when you change `raft`, `engine/consensus/voters`, `engine/stop_voting`.
"""

import contextlib
import os
import pty
import shutil
import subprocess
import time
import unittest

import voters
from daemon import PATIENCE_S, PTWOPCTL, RpcError, wait_until
from fixtures import identity
from slow import slow
from voters import ThreeCase

NO_MAJORITY, OUTCOME_UNKNOWN, OTHER_VERSION, INVALID_PARAMS = 601, 602, 603, -32602
PATIENT = {"timeout_ms": 60_000}


def leave_on_terminal(daemon, channel, typed):
    """Runs `channel leave` with a terminal as its input and its standard error. Returns the exit code and the prompt."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, typed)
        done = subprocess.run(
            [PTWOPCTL, "--socket", daemon.socket_path, "channel", "leave", channel],
            stdin=theirs,
            stdout=subprocess.DEVNULL,
            stderr=theirs,
            timeout=PATIENCE_S,
            check=False,
        )
    finally:
        os.close(theirs)
    screen = b""
    with contextlib.suppress(OSError):  # EIO once everything has been read
        while chunk := os.read(ours, 65536):
            screen += chunk
    os.close(ours)
    return done.returncode, screen.decode()


class Seats(ThreeCase):
    channel, kind = "seats", "raft"

    def status(self, daemon):
        return daemon.call("raft.status", channel="seats")

    def voters_of(self, daemon):
        return {voter["id"] for voter in self.status(daemon)["voters"]}

    def take(self, daemon, name, **more):
        return daemon.call("raft.put", channel="seats", key="12a", value=name, if_version=0, **more)

    def cannot_take(self, daemon):
        """The outcome is unknown if a late message from the old leader made the daemon send it the write."""
        refused = daemon.refusal("raft.put", channel="seats", key="12a", value="bo", if_version=0, timeout_ms=6_000)
        self.assertIn(refused.code, (NO_MAJORITY, OUTCOME_UNKNOWN))
        self.assertNotEqual(self.status(daemon)["leader"], identity(daemon))

    def leader_and_followers(self):
        leader = wait_until(lambda: voters.leader_of(self.daemons, "seats"))
        return leader, *(daemon for daemon in self.daemons if daemon is not leader)

    @slow
    def test_a_wiped_voter_does_not_help_to_elect_a_voter_that_is_behind(self):
        a, b, c = self.daemons
        address = a.call("channel.info", channel="seats")["address"]
        key = self.folder / "key"
        c.call("identity.export", to=str(key), clear=True)
        b.stop()
        self.take(a, "ada", **PATIENT)
        c.kill()
        shutil.rmtree(c.data)
        c.start().call("identity.import", **{"from": str(key)})
        c.process.wait(PATIENCE_S)
        c.kill()
        a.kill()
        c.start().call("channel.join", address=address, name="seats")
        b.start()
        wait_until(lambda: c.call("channel.info", channel="seats")["lists"])  # it has met b
        self.cannot_take(b)
        a.start()
        with self.assertRaises(RpcError) as refused:
            self.take(b, "bo", **PATIENT)
        self.assertEqual(refused.exception.code, OTHER_VERSION)
        wait_until(lambda: self.may_remove(a, b))  # c counts again
        b.kill()
        self.assertEqual(c.call("raft.get", channel="seats", key="12a", **PATIENT)["value"], "ada")

    def may_remove(self, admin, voter):
        try:
            return admin.call("raft.remove", channel="seats", id=identity(voter), **PATIENT)
        except RpcError as error:
            self.assertEqual(error.code, INVALID_PARAMS)
            return None

    @slow
    def test_a_voter_that_cannot_remove_itself_is_warned_and_later_loses_no_write(self):
        a, b, c = self.daemons
        address = a.call("channel.info", channel="seats")["address"]
        absent = identity(b)
        b.stop()
        self.take(a, "ada", **PATIENT)
        code, screen = leave_on_terminal(c, "seats", b"no\n")
        self.assertEqual(code, 1)
        for words in ("still a voter", absent, "Leave anyway?"):
            self.assertIn(words, screen)
        self.assertIn("still a voter", c.call("channel.leave", channel="seats")["warning"])
        a.kill()
        c.call("channel.join", address=address, name="seats")
        b.start()
        wait_until(lambda: c.call("channel.info", channel="seats")["lists"])  # it has met b
        self.cannot_take(b)
        a.start()
        self.assertEqual(c.call("raft.get", channel="seats", key="12a", **PATIENT)["value"], "ada")

    def test_the_leader_repairs_a_voter_that_starts_from_an_old_image(self):
        leader, follower, _ = self.leader_and_followers()
        follower.stop()
        follower.disk_snapshot(self.folder / "image")
        follower.start()
        self.take(follower, "ada", **PATIENT)
        follower.kill()
        shutil.rmtree(follower.data)
        shutil.copytree(self.folder / "image", follower.data)
        follower.start()
        self.assertEqual(follower.call("raft.get", channel="seats", key="12a", **PATIENT)["value"], "ada")

    @slow
    def test_an_idle_replica_that_does_not_vote_finds_the_next_leader(self):
        a, b, c = self.daemons
        a.call("raft.remove", channel="seats", id=identity(c), **PATIENT)
        c.call("raft.put", channel="seats", key="k", value=1, **PATIENT)
        leader = wait_until(lambda: voters.leader_of(self.daemons, "seats"))

        def idle():
            before = c.call("system.stats")["streams"]["messages_sent"]
            time.sleep(1)
            return c.call("system.stats")["streams"]["messages_sent"] == before

        wait_until(idle)
        leader.kill()
        leader.start()
        b.call("raft.put", channel="seats", key="k", value=2, **PATIENT)
        wait_until(lambda: c.call("raft.get", channel="seats", key="k", stale=True)["value"] == 2)

    @slow
    def test_removing_a_running_voter_while_another_is_down_needs_force(self):
        a, b, c = self.daemons
        down = identity(c)
        c.kill()
        self.take(a, "ada", **PATIENT)
        refused = a.refusal("raft.remove", channel="seats", id=identity(b), **PATIENT)
        self.assertEqual(refused.code, INVALID_PARAMS)
        self.assertIn(down, str(refused))
        self.assertEqual(len(self.voters_of(a)), 3)
        a.call("raft.remove", channel="seats", id=identity(b), force=True, **PATIENT)
        self.assertEqual(self.voters_of(a), {identity(a), down})


class Shop(ThreeCase):
    channel, kind = "shop", "sql"

    def test_a_voter_that_cannot_read_holds_no_partition(self):
        a, b, c = self.daemons
        blind = self.daemon("blind", self.nodes[2])
        blind.call("channel.join", address=a.call("channel.info", channel="shop")["address"], name="shop")
        a.call("channel.grant", channel="shop", id=identity(blind), role="send")
        a.call("raft.add", channel="shop", id=identity(blind), **PATIENT)
        for other in (b, c):
            a.call("raft.remove", channel="shop", id=identity(other), **PATIENT)
        a.call("sql.exec", channel="shop", partition="north", statements=[{"sql": "create table stock(n)"}], **PATIENT)
        voters_of_north = a.call("raft.status", channel="shop", partition="north")["voters"]
        self.assertEqual([voter["id"] for voter in voters_of_north], [identity(a)])
        refused = a.refusal("sql.place", channel="shop", partition="north", voters=[identity(a), identity(blind)])
        self.assertEqual(refused.code, INVALID_PARAMS)

    def test_voters_leave_one_after_the_other_and_the_last_one_still_writes(self):
        a, b, c = self.daemons

        def run(daemon, partition, sql):
            return daemon.call("sql.exec", channel="shop", partition=partition, statements=[{"sql": sql}], **PATIENT)

        for partition in ("main", "north"):
            run(b, partition, "create table stock(n)")
        run(a, "south", "create table stock(n)")
        a.call("sql.place", channel="shop", partition="south", voters=[identity(a)], **PATIENT)  # a must hand it over
        for leaving in (a, b):  # the leader of main, and the leader of north, which is no admin
            self.assertNotIn("warning", leaving.call("channel.leave", channel="shop"))
            leaving.kill()
        for partition in ("main", "north", "south"):
            run(c, partition, "insert into stock values (1)")
        self.assertEqual(c.refusal("channel.leave", channel="shop", only_if_safe=True).code, NO_MAJORITY)
        self.assertEqual(c.refusal("channel.leave", channel="shop").data["kind"], "would_lose_data")
        self.assertIn('the channel, partition "north"', c.call("channel.leave", channel="shop", force=True)["warning"])


if __name__ == "__main__":
    unittest.main()
