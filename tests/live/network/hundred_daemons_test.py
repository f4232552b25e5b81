"""100 daemons on five Kubos converge, with bounded streams and traffic.

Run it when you change `sync`, `engine/talk`.
"""

import statistics
import unittest

import fixtures
import kubo_nodes
from daemon import wait_until

TIME_LIMIT_S = 1800
RUNS_ALONE = True  # Daemons that are short of CPU time repeat their requests.
SYNC_LIMIT_S = 600  # All daemons share this machine, and each of them verifies every message.
KUBOS, FEW, MANY = 5, 20, 100
WRITES = 100
STREAMS_OPENED = 4  # by each daemon


class Crowd(fixtures.FolderCase):
    def grow_to(self, size):
        invitation = self.members[0].call("channel.invite", channel="c", role="write")["invitation"]
        while len(self.members) < size:
            newcomer = self.daemon(f"d{len(self.members)}", self.kubos[len(self.members) % KUBOS])
            newcomer.call("channel.join", address=invitation)
            wait_until(lambda one=newcomer: one.call("channel.info", channel="c")["writable"], interval_s=0.05)
            self.members.append(newcomer)

    def write_and_sync(self, writers):
        for writer in writers:
            writer.call("count.add", channel="c", key="k", by=1)
        self.total += len(writers)
        for member in self.members:
            wait_until(lambda one=member: one.call("count.get", channel="c", key="k")["value"] == self.total, SYNC_LIMIT_S, interval_s=0.2)

    def received_bytes(self):
        return statistics.mean(member.call("system.stats")["bytes"]["received"] for member in self.members)

    def bytes_per_write(self):
        """What a member receives for a write of one of ten writers."""
        self.write_and_sync(self.members[:10])
        before = self.received_bytes()
        for _ in range(WRITES // 10):
            self.write_and_sync(self.members[:10])
        return (self.received_bytes() - before) / WRITES

    def test_all_converge_with_bounded_streams_and_traffic(self):
        ipfs = fixtures.needs_kubo()
        self.kubos = [self.stack.enter_context(kubo_nodes.KuboNode(ipfs, self.folder / f"kubo{number}")) for number in range(KUBOS)]
        self.members, self.total = [self.daemon("d0", self.kubos[0])], 0
        self.members[0].call("channel.create", name="c", type="count")
        self.grow_to(FEW)
        among_few = self.bytes_per_write()
        self.grow_to(MANY)
        among_many = self.bytes_per_write()
        print(f"bytes per write and member: {among_few:.0f} among {FEW}, {among_many:.0f} among {MANY}", flush=True)
        self.write_and_sync(self.members)
        streams = [member.call("system.stats")["streams"]["open"] for member in self.members]
        print(f"{sum(streams) // 2} streams")
        self.assertLessEqual(sum(streams) // 2, STREAMS_OPENED * MANY)
        # Clocks are sent per second, and a round takes longer among many. `unit engine` checks a tighter bound in virtual time.
        self.assertLess(among_many, 3 * among_few)


if __name__ == "__main__":
    unittest.main()
