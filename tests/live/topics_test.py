"""With more channels than topics, the channels take turns, and every write still arrives.

Run it when you change `store`, `engine/talk/talk`, `engine/talk/topics`, `kubo`.
"""

import contextlib
import json
import time
import unittest

import kubo_nodes
from daemon import Daemon, wait_until
from fixtures import connected, identity, needs_kubo, temporary_folder

TOPICS = 16
CHANNELS = 3 * TOPICS
# Of 48 channels each has a turn in 64 seconds (src/engine/talk/topics.cpp), and what it hears is here a moment later. Pubsub
# loses messages: what is missed in one turn is heard in the next.
PERIOD_S = 64
TURNS_LIMIT_S = 4 * PERIOD_S
SOON_S = 5


class Case(unittest.TestCase):
    streams = False

    @classmethod
    def setUpClass(cls):
        binary = needs_kubo()
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        folder = temporary_folder(stack)
        cls.nodes, cls.daemons = [], []
        for name in "ab":
            node = kubo_nodes.KuboNode(binary, folder / f"k{name}")
            node.config("Experimental.Libp2pStreamMounting", cls.streams)
            stack.callback(node.kill)
            cls.nodes.append(node.start())
        kubo_nodes.connect(*cls.nodes)
        for name, node in zip("ab", cls.nodes):
            daemon = Daemon(folder / name, kubo=node, extra=("--topics", str(TOPICS)))
            stack.callback(daemon.kill)
            daemon.start()
            wait_until(lambda daemon=daemon: connected(daemon))
            cls.daemons.append(daemon)
        cls.a, cls.b = cls.daemons
        cls.names = [f"c{i}" for i in range(CHANNELS)]
        made = cls.a.pipeline([("channel.create", {"name": name, "type": "count"}) for name in cls.names])
        joined = cls.b.pipeline([("channel.join", {"address": one["address"], "name": one["name"]}) for one in made])
        granted = cls.a.pipeline([("channel.grant", {"channel": name, "id": identity(cls.b), "role": "write"})
                                  for name in cls.names])
        for outcome in made + joined + granted:
            assert not isinstance(outcome, Exception), outcome
        wait_until(lambda: all(one["writable"] for one in cls.channels(cls.b).values()), TURNS_LIMIT_S, 0.2)

    @staticmethod
    def channels(daemon):
        """By name; it does not count as using them."""
        return {one["name"]: one for one in daemon.call("channel.list")["channels"]}

    def listening(self, daemon):
        infos = daemon.pipeline([("channel.info", {"channel": name}) for name in self.names])
        return {one["name"] for one in infos if one["listening"]}

    def subscribed(self, node):
        return json.loads(node.rpc("pubsub/ls"))["Strings"] or []

    def add_everywhere(self, daemon):
        """One more in each channel; gives how many nodes the channel then has."""
        before = self.channels(daemon)
        for outcome in daemon.pipeline([("count.add", {"channel": name, "by": 1}) for name in self.names]):
            self.assertNotIsInstance(outcome, Exception)
        return {name: before[name]["nodes"] + 1 for name in self.names}

    def late(self, daemon, nodes):
        here = self.channels(daemon)
        return [name for name, count in nodes.items() if here[name]["nodes"] < count]


class Turns(Case):
    def test_all_that_is_written_arrives(self):
        for writer, reader in ((self.a, self.b), (self.b, self.a)):
            for node, daemon in zip(self.nodes, self.daemons):
                self.assertEqual(len(self.listening(daemon)), TOPICS)
                wait_until(lambda node=node: len(self.subscribed(node)) <= TOPICS)
            nodes = self.add_everywhere(writer)
            wait_until(lambda: not self.late(reader, nodes), TURNS_LIMIT_S, 0.2)
        totals = [[one.call("count.get", channel=name)["value"] for name in self.names] for one in self.daemons]
        self.assertEqual(totals[0], totals[1])

    def test_what_is_used_is_listened_to_at_once(self):
        time.sleep(SOON_S)  # what was read a moment ago is in use as well
        asleep = [name for name in self.names if name not in self.listening(self.a)]
        first, second, third = asleep[:3]
        self.a.call("count.add", channel=first, by=1)
        with self.a.connect() as connection:
            connection.call("channel.wait", channel=second, at=self.a.call("channel.clock", channel=second)["at"])
        self.a.call("count.get", channel=third)
        for name in asleep[:3]:
            wait_until(lambda name=name: self.a.call("channel.info", channel=name)["listening"])
        # What the other then writes is heard without a turn.
        for name in asleep[:3]:
            nodes = {name: self.channels(self.b)[name]["nodes"] + 1}
            self.b.call("count.add", channel=name, by=1)
            wait_until(lambda nodes=nodes: not self.late(self.a, nodes))
        # Turns alone would subscribe to a channel for about a fifth of a round.
        samples = []

        def round_is_over():
            samples.append(self.listening(self.a))
            return len(set().union(*samples)) == CHANNELS

        wait_until(round_is_over, TURNS_LIMIT_S, 0.2)
        shares = [sum(name in sample for sample in samples) / len(samples) for name in asleep[:3]]
        self.assertGreater(min(shares), 0.5)


class Streams(Case):
    streams = True

    def test_who_has_a_stream_needs_no_turn(self):
        wait_until(lambda: self.a.call("system.stats")["streams"]["open"] > 0, interval_s=0.1)
        wait_until(lambda: len(self.listening(self.b)) == TOPICS)
        nodes = self.add_everywhere(self.a)
        had_turn = set()

        def all_arrived():
            late = self.late(self.b, nodes)
            had_turn.update(self.listening(self.b))
            return not late

        wait_until(all_arrived, interval_s=0.1)
        self.assertLess(len(had_turn), CHANNELS, "the writes arrived only after every channel had a turn")


if __name__ == "__main__":
    unittest.main(verbosity=2)
