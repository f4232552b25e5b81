"""`doctor`, `raft.status`, `/metrics` and `/readyz` report voters that are away, stuck or catching up, also in idle partitions.

Run it when you change `engine/consensus/assessment`, `engine/consensus/health_check`, `engine/consensus/health_probe`.
"""

import contextlib
import itertools
import os
import time
import unittest

import fixtures
import health
import kubo_nodes
import voters
from daemon import wait_until
from fixtures import identity
from health import kinds, problems

PARTITIONS = ["eu", "us"]


class HealthCase(fixtures.FolderCase):
    kubo_options = {}

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.nodes = voters.start_nodes(stack, fixtures.temporary_folder(stack), **cls.kubo_options)

    def setUp(self):
        super().setUp()
        self.daemons = [self.daemon(f"d{number}", node, **health.with_http()) for number, node in enumerate(self.nodes)]
        self.ids = [identity(daemon) for daemon in self.daemons]

    def begin(self, kind):
        voters.begin(self.daemons, "shop", kind)
        for partition in PARTITIONS if kind == "sql" else ():
            self.daemons[0].call(
                "sql.exec", channel="shop", partition=partition, statements=[{"sql": "CREATE TABLE t(x)"}], timeout_ms=60_000
            )
        self.wait_healthy()

    def wait_healthy(self):
        wait_until(lambda: not any(problems(daemon) for daemon in self.daemons))


class WithoutBlocks(HealthCase):
    """Neither bitswap nor a stream carries a snapshot."""

    kubo_options = {"streams": False, "settings": {"Bitswap.ServerEnabled": False}}

    def test_a_voter_that_is_stuck(self):
        self.begin("raft")
        a, b, c = self.daemons
        c.kill()
        for number in range(14):  # more than the log keeps
            a.call("raft.put", channel="shop", key=str(number), value=os.urandom(400_000).hex(), timeout_ms=60_000)
        a.restart()  # or it would keep its log for a follower that has just responded
        c.start()
        wait_until(lambda: c.call("raft.status", channel="shop")["leader"])
        for daemon in (a, b):
            wait_until(lambda: problems(daemon) == ["no_fault_tolerance", "voter_behind"])  # noqa: B023
        status = c.call("raft.status", channel="shop")
        self.assertEqual((status["can_write"], kinds(status)), (False, ["no_fault_tolerance", "voter_behind"]))
        self.assertEqual([one["id"] for one in status["voters"] if one["problem"]], [self.ids[2]])
        self.assertEqual(health.get(c, "/readyz"), (503, "cannot write: voter_behind\n"))

        for node in self.nodes:  # The advice points to Kubo, which fetches snapshots.
            node.config("Bitswap.ServerEnabled", True)
            node.restart()
        for one, other in itertools.combinations(self.nodes, 2):
            kubo_nodes.connect(one, other)
        self.wait_healthy()
        self.assertEqual(c.call("query.run", sql="SELECT count(*) FROM shop")["rows"], [[14]])


class Health(HealthCase):
    def test_one_voter_is_no_fault_but_two_are(self):
        a, b, _ = self.daemons
        fixtures.share("shop", "raft", a, b)
        status = a.call("raft.status", channel="shop")
        self.assertEqual((status["can_write"], status["failures_tolerated"], status["problems"]), (True, 0, []))
        wait_until(lambda: not problems(b))  # it follows without voting
        a.call("raft.add", channel="shop", id=self.ids[1], timeout_ms=60_000)
        wait_until(lambda: problems(a) == ["no_fault_tolerance"])
        self.assertEqual(health.get(a, "/readyz"), (200, "ready\n"))

    def test_voters_fail_one_after_the_other(self):
        self.begin("sql")
        a, b, c = self.daemons
        self.assertEqual(health.metrics(b)['ptwop_raft_failures_tolerated{channel="shop"}'], 1)
        self.assertEqual(health.doctor(b, "channel"), [])

        a.kill()  # the leader; the very next report must show it
        found = [one["text"] for one in health.doctor(b, "channel")]
        for groups in ("partition main", "partitions eu, us"):  # They need different commands to replace the voter.
            self.assertIn(f"shop ({groups}): voter {self.ids[0]} is unreachable", found)
        for daemon in (b, c):  # the new leader, and its follower
            wait_until(lambda: problems(daemon) == ["no_fault_tolerance", "voter_away"])  # noqa: B023
            self.assertEqual(health.get(daemon, "/readyz")[0], 200)
        self.assertRegex(c.ctl("status").stdout, r"(?s)shop +yes +2 of 3 +0 +2 of 2\n.*is unreachable")

        b.kill()
        status = c.call("raft.status", channel="shop")
        self.assertEqual((status["can_write"], status["problems"][0]["kind"]), (False, "no_leader"))
        self.assertEqual(status["problems"][0]["partitions"], ["main", *PARTITIONS])
        self.assertFalse(c.call("raft.status", channel="shop", partition="eu")["can_write"])
        self.assertEqual(c.refusal("raft.status", channel="shop", partition="none").code, 102)
        self.assertEqual(health.get(c, "/readyz"), (503, "cannot write: no_leader\n"))
        self.assertEqual(health.get(c, "/healthz"), (200, "ready\n"))
        samples = health.metrics(c)
        self.assertEqual(
            [
                samples[name]
                for name in (
                    "ptwop_can_write",
                    'ptwop_problems{kind="voter_away"}',
                    'ptwop_raft_has_leader{channel="shop"}',
                    'ptwop_raft_partitions_unavailable{channel="shop"}',
                )
            ],
            [0, 4, 0, 2],  # two voters, each with the two commands
        )
        found = health.doctor(c, "channel")
        self.assertNotIn(self.ids[2], str(found))
        self.assertTrue(found[0]["remedy"].startswith("Start the unreachable voters"), found)
        error = c.ctl("sql", "query", "shop", "SELECT 1", "timeout_ms=300").stderr
        self.assertEqual((error.count("restore"), error.count("stale=true")), (1, 1), error)
        self.assertLess(error.index("stale=true"), error.index("Start the"))
        self.assertLess(error.index("Start the"), error.index("restore"))
        self.assertRegex(c.ctl("--timeout", "4", "sql", "shop", "SELECT 1").stderr, "^Still waiting.*no quorum is reachable")

        a.start()
        b.start()
        self.wait_healthy()

    def test_a_scrape_loads_no_partition(self):
        self.begin("sql")
        a = self.daemons[0]
        before = set(a.call("channel.clock", channel="shop")["at"])
        for daemon in self.daemons:  # a synced write, so that no replica is behind after the kill
            daemon.call("channel.create", name="synced", type="kv")
        for daemon in self.daemons:
            daemon.kill()
        # Kubo's gossip can deliver a message for five more seconds. An old vote request would load its partition.
        time.sleep(6)
        for daemon in self.daemons:
            daemon.start()
        wait_until(lambda: all(health.metrics(daemon)["ptwop_can_write"] for daemon in self.daemons))
        self.wait_healthy()
        # A group that is loaded elects a leader, which appends an entry. Only the main group has.
        self.assertEqual(len(before - set(a.call("channel.clock", channel="shop")["at"])), 1)

    def test_a_voter_that_lost_its_state(self):
        self.begin("raft")
        a, b, c = self.daemons
        c.call("system.backup", to=str(self.folder / "backup"))
        for daemon in (b, c):
            daemon.kill()
        self.assertEqual(c.ctl("restore", self.folder / "backup", self.folder / "restored/data").returncode, 0)
        self.daemons[2] = c = self.daemon("restored", self.nodes[2])
        for daemon in (a, c):
            wait_until(lambda: voters.states(daemon, "shop") == ["away", "catching up", "follower"])  # noqa: B023
            status = daemon.call("raft.status", channel="shop")
            self.assertRegex(status["why"], "^no quorum.*lost its Raft state.*Start the unreachable voters.*raft.restore")
        b.start()
        self.wait_healthy()


if __name__ == "__main__":
    unittest.main()
