"""A distant site's SQL transactions do not starve, and no data is sent twice over a slow connection. Needs root.

Run it when you change `sync`, `kubo`, `sql/partitions/write_arbiter`.
"""

import unittest

import long_lines
from daemon import wait_until
from fixtures import identity
from long_lines import INCREMENT
from networks import NetworkCase

PAYLOAD_BYTES = 2_500_000


def lanes(daemon):
    return {peer["id"]: peer["lane"] for peer in daemon.call("channel.info", channel="db")["peers"]}


class TwoSites(NetworkCase):
    def test_the_distant_site_commits_while_the_leader_writes_steadily(self):
        sites = long_lines.TwoSites(self.world)

        def write_from_afar():
            for number in range(5):
                statements = [{"sql": "UPDATE counter SET n = n + 1 RETURNING n"}]
                written = sites.execute(sites.far, statements, request=f"r{number}")["results"]
                self.assertGreaterEqual(sites.count(sites.far, stale=True), written[0]["rows"][0][0])
                self.assertEqual(sites.execute(sites.far, statements, request=f"r{number}")["results"], written)
            pipelined = sites.far.pipeline([("sql.exec", {"channel": "db", "statements": statements, "timeout_ms": 60_000})] * 40)
            values = [one["results"][0]["rows"][0][0] for one in pipelined]
            self.assertEqual(values, sorted(values))
            for _ in range(3):
                sites.increment_in_several_calls(sites.far)
                sites.execute(sites.far, INCREMENT)
            return 5 + 40 + 6

        far_commits, near_commits = sites.while_the_leader_writes(write_from_afar)
        self.assertEqual(sites.count(sites.leader), far_commits + near_commits)

    def test_after_a_conflict_transactions_run_on_the_leader(self):
        sites = long_lines.TwoSites(self.world)
        # Only a stream carries a transaction to the leader. Until it has opened, the distant site takes the lock.
        wait_until(lambda: lanes(sites.far).get(identity(sites.leader)) == "stream")

        def proposals_from_afar():
            before = sites.far.call("system.stats")["writes"]["operations"]
            for _ in range(20):
                sites.execute(sites.far, INCREMENT)
            return sites.far.call("system.stats")["writes"]["operations"] - before

        self.assertLess(sites.while_the_leader_writes(proposals_from_afar)[0], 10)


class ThinLine(NetworkCase):
    def sync(self, streams):
        source, target = self.world.public("source"), self.world.public("target")
        target.kubo.config("Experimental.Libp2pStreamMounting", streams)
        self.world.throttle(target)
        self.assertLess(long_lines.first_sync(source, target, PAYLOAD_BYTES).wire_bytes, 1.2 * PAYLOAD_BYTES)

    def test_a_first_sync_carries_nothing_twice(self):
        self.sync(streams=True)

    def test_nor_does_one_without_streams(self):
        self.sync(streams=False)


if __name__ == "__main__":
    unittest.main()
