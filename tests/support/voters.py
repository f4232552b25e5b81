"""Daemons beside Kubo nodes of their own that decide on one order together, of which one after the other may fall."""

import collections
import signal

import fixtures
import kubo_nodes
import mishaps
from daemon import PATIENCE_S, wait_until
from fixtures import identity

ANSWERS_A_FALL = 250
FALLS_PER_MISHAP_ROUND = 8  # each round has one mishap of every kind
ANSWERS_MEANWHILE = 60  # by those that are left


def start_nodes(stack, folder, count=3, settings=None, **options):
    """Connected Kubo nodes. `settings` are values for their configuration files."""
    binary = fixtures.needs_kubo()
    nodes = [kubo_nodes.KuboNode(binary, folder / f"kubo{number}", **options) for number in range(count)]
    for number, node in enumerate(nodes):
        stack.callback(node.kill)
        for key, value in (settings or {}).items():
            node.config(key, value)
        node.start()
        for other in nodes[:number]:
            kubo_nodes.connect(node, other)
    return nodes


def states(daemon, channel):
    return sorted(voter["state"] for voter in daemon.call("raft.status", channel=channel)["voters"])


def begin(daemons, channel, kind="raft"):
    """A new channel in which all of them vote, and know it: else those that are left may count otherwise when some fall."""
    fixtures.share(channel, kind, *daemons)
    for other in daemons[1:]:
        daemons[0].call("raft.add", channel=channel, id=identity(other), timeout_ms=60_000)
    wait_until(lambda: states(daemons[0], channel) == ["follower"] * (len(daemons) - 1) + ["leader"])
    wait_until(lambda: all(len(states(daemon, channel)) == len(daemons) for daemon in daemons))


def leader_of(daemons, channel):
    leader = daemons[0].call("raft.status", channel=channel)["leader"]
    return next((one for one in daemons if identity(one) == leader), None)


class ThreeCase(fixtures.FolderCase):
    """Three daemons beside three connected Kubo nodes; and a channel in which they vote, unless a test begins its own."""

    streams = True
    channel = kind = None

    def setUp(self):
        super().setUp()
        self.nodes = start_nodes(self.stack, self.folder, streams=self.streams)
        self.daemons = [self.daemon(f"d{number}", node) for number, node in enumerate(self.nodes)]
        if self.channel:
            begin(self.daemons, self.channel, self.kind)

    def disturb(self, rng, daemons, channel, answered):
        """One daemon falls, and is back once the others have given some answers."""
        leader = leader_of(daemons, channel)
        victim = leader if leader and rng.random() < 0.5 else rng.choice(daemons)
        stopped = rng.random() < 0.25
        until = answered() + rng.randrange(ANSWERS_MEANWHILE)
        if stopped:
            victim.process.send_signal(signal.SIGSTOP)
            wait_until(lambda: answered() >= until)
            victim.process.send_signal(signal.SIGCONT)
        else:
            victim.kill()
            wait_until(lambda: answered() >= until)
            victim.start()
        return ("leader" if victim is leader else "follower") + (" stopped" if stopped else " killed")

    def work(self, clients, rng, daemons, channel, falls, partition=None):
        """Runs the clients, each with a thread and `answered`, while daemons fail and mishaps happen, one at a time.

        Returns the counts of those events, and of the clients' outcomes.
        """

        def answered():
            for client in clients:
                if client.failure:
                    raise client.failure
            return sum(client.answered for client in clients)

        operator = mishaps.Mishaps(daemons, channel, answered, partition)
        events = [None] * falls + list(mishaps.KINDS) * max(1, falls // FALLS_PER_MISHAP_ROUND)
        rng.shuffle(events)
        for client in clients:
            client.thread.start()
        fallen = collections.Counter()
        try:
            for mishap in events:
                if mishap:
                    operator.happen(mishap, rng)
                    fallen[mishap] += 1
                    continue
                until = answered() + ANSWERS_A_FALL - ANSWERS_MEANWHILE // 2
                fallen[self.disturb(rng, daemons, channel, answered)] += 1
                wait_until(lambda: answered() >= until)  # noqa: B023
        finally:
            for client in clients:
                client.stopping.set()
        for client in clients:
            client.thread.join(PATIENCE_S)
            self.assertFalse(client.thread.is_alive(), "no answer any more")
        answered()
        return dict(fallen), sum((client.outcomes for client in clients), collections.Counter())
