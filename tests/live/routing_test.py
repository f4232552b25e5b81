"""Members that know only a channel's address find each other through Kubo's routing, over unrelated nodes.

Run it when you change `store`, `engine/talk/talk`, `engine/talk/topics`, `kubo`.
"""

import unittest

import fixtures
import kubo_nodes
from daemon import wait_until
from fixtures import identity, wait_for


class Routing(fixtures.FolderCase):
    def test_two_ends_of_a_line_meet_without_pubsub(self):
        binary = fixtures.needs_kubo()
        nodes = []
        for i in range(4):
            node = kubo_nodes.KuboNode(binary, self.folder / f"k{i}", pubsub=False)
            node.config("Routing.Type", "dht")
            self.stack.callback(node.kill)
            node.start()
            nodes.append(node)
        for one, next_one in zip(nodes, nodes[1:]):
            kubo_nodes.connect(one, next_one)
        first, last = self.daemon("a", nodes[0]), self.daemon("b", nodes[-1])
        address = first.call("channel.create", name="far", type="kv")["address"]
        first.call("channel.grant", channel="far", id=identity(last), role="write")
        at = first.call("kv.put", channel="far", key="k", value="v")["at"]
        last.call("channel.join", address=address, name="far")
        wait_for(last, "far", at)
        wait_until(lambda: last.call("channel.info", channel="far")["readable"])
        self.assertEqual(last.call("kv.get", channel="far", key="k")["value"], "v")
        wait_for(first, "far", last.call("kv.put", channel="far", key="k", value="w")["at"])


if __name__ == "__main__":
    unittest.main()
