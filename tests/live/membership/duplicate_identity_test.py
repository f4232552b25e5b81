"""A second running daemon with the same identity is detected, and nothing else is mistaken for one.

Run it when you change `engine/turn/twin_detector`, `engine/talk/lane`.
"""

import json
import shutil
import unittest

import fixtures
import health
import kubo_nodes
import voters
from daemon import Daemon, wait_until
from fixtures import identity


def has_twin(daemon):
    return "duplicate_identity" in health.problems(daemon)


class TwinCase(fixtures.FolderCase):
    pubsub = True

    def setUp(self):
        super().setUp()
        self.nodes = voters.start_nodes(self.stack, self.folder, pubsub=self.pubsub)
        # Without pubsub the other member passes notes on, which needs the key order of this sort.
        pair = [self.daemon(name, node) for name, node in zip("ab", self.nodes)]
        self.one, self.other = sorted(pair, key=identity)

    def copy(self):
        """A daemon with a copy of the first one's folder, beside the third Kubo. Not started."""
        self.one.stop()
        twin = Daemon(self.folder / "twin", kubo=self.nodes[2])
        self.stack.callback(twin.kill)
        shutil.copytree(self.one.data, twin.data)
        self.one.start()
        return twin

    def detect(self, twin):
        twin.start()
        wait_until(lambda: has_twin(self.one) and has_twin(twin))
        self.assertFalse(has_twin(self.other))


class ByPubsub(TwinCase):
    def test_held_documents_stay_and_the_remedy_works(self):
        address = fixtures.share("services", "doc", self.other, self.one)
        twin = self.copy()
        self.detect(twin)
        self.assertIn("empty data folder", health.doctor(twin, "identity")[0]["remedy"])
        for name, daemon in (("one", self.one), ("twin", twin)):
            at = daemon.call("doc.put", channel="services", id=name, value={}, held=True)["at"]
            for reader in (self.one, twin, self.other):
                fixtures.wait_for(reader, "services", at)
        # A connection that held a document closes, which makes each daemon check all documents.
        for daemon in (self.one, twin):
            with daemon.connect() as connection:
                connection.call("doc.put", channel="services", id="brief", value={}, held=True)
        for daemon in (self.one, twin):
            fixtures.wait_for(self.other, "services", daemon.call("doc.put", channel="services", id="mark", value={})["at"])
        self.assertLessEqual({"one", "twin"}, {one["id"] for one in self.other.call("doc.list", channel="services")["entries"]})

        twin.stop()  # the remedy in manual/troubleshoot.md
        twin.data.rename(twin.folder / "data.copy")
        twin.start()
        twin.call("channel.join", address=address, name="services")
        fixtures.wait_for(twin, "services", self.other.call("channel.grant", channel="services", id=identity(twin), role="write")["at"])
        wait_until(lambda: not has_twin(self.one))
        self.assertFalse(has_twin(twin))
        wait_until(lambda: {one["id"] for one in twin.call("doc.list", channel="services")["entries"]} == {"one", "mark"})

    def test_a_reader_of_a_raft_channel(self):
        fixtures.share("seats", "raft", self.other, self.one, role="read")
        self.detect(self.copy())

    def test_restarts_and_replays_are_no_twin(self):
        address = fixtures.share("notes", "kv", self.other, self.one)
        topic = fixtures.topic_of(address)
        with fixtures.Eavesdropper(self.other.kubo, topic) as heard:
            twin = self.copy()
            self.detect(twin)
            twin.kill()
        self.one.restart()
        wait_until(lambda: fixtures.connected(self.one))
        fixtures.wait_for(self.one, "notes", self.other.call("kv.put", channel="notes", key="k", value=1)["at"])
        received = lambda: self.one.call("system.stats")["messages"]["received"]
        before = received()
        wait_until(lambda: fixtures.publish(self.nodes[2], topic, *heard.messages) or received() > before + 3 * len(heard.messages))
        self.assertFalse(has_twin(self.one))
        self.assertEqual(self.one.log_path.read_text().count("another daemon is running"), 1)

    def test_the_image_includes_kubo(self):
        fixtures.share("notes", "kv", self.other, self.one)
        wait_until(lambda: self.one.call("system.stats")["streams"]["open"])
        twin = self.copy()
        twin.kubo.stop()
        twin.kubo.config("Identity", json.loads((self.one.kubo.folder / "config").read_text())["Identity"])
        twin.kubo.start()
        kubo_nodes.connect(twin.kubo, self.other.kubo)
        self.detect(twin)


class ByStreams(TwinCase):
    pubsub = False

    def test_another_member_passes_the_notes_on(self):
        fixtures.share("notes", "kv", self.other, self.one)
        twin = self.copy()
        self.detect(twin)
        twin.kill()
        wait_until(lambda: not has_twin(self.one))


if __name__ == "__main__":
    unittest.main()
