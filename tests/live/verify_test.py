"""`channel.verify` names the blocks that a real Kubo has lost, and `repair` puts them back.

Run it when you change `store/backup`, `ipld/car`, `app/identity_file`, `engine/blocks/verify`.
"""

import json
import random
import unittest

import fixtures
import kubo_nodes
from daemon import Daemon, wait_until
from fixtures import cid_of, connected, identity, share, wait_for


class Verify(fixtures.FolderCase):
    def setUp(self):
        binary = fixtures.needs_kubo()
        super().setUp()
        self.k1, self.k2 = (kubo_nodes.KuboNode(binary, self.folder / name) for name in ("k1", "k2"))
        for node in (self.k1, self.k2):
            self.stack.callback(node.kill)
            node.start()
        kubo_nodes.connect(self.k1, self.k2)
        self.a, self.b = self.daemon("a", self.k1), self.daemon("b", self.k2)

    def daemon(self, name, kubo=None):
        daemon = Daemon(self.folder / name, kubo=kubo)
        self.stack.callback(daemon.kill)
        daemon.start()
        if kubo:
            wait_until(lambda: connected(daemon))
        return daemon

    def fill(self, public=False):
        """A channel with small nodes, enough of them for packs, and large ones; its address."""
        address = share("c", "kv", self.a, self.b, public=public)
        noise = random.Random(1)
        for start in range(0, 2000, 100):
            ops = [{"put": {"key": f"{n:05}", "value": noise.randbytes(40).hex()}} for n in range(start, start + 100)]
            self.a.call("kv.batch", channel="c", ops=ops)
        self.a.call("kv.put", channel="c", key="large", value=noise.randbytes(100_000).hex())
        self.at = self.a.call("kv.put", channel="c", key="last", value=1)["at"]
        wait_for(self.b, "c", self.at)
        self.at_b = self.b.call("kv.put", channel="c", key="b's", value=1)["at"]
        wait_for(self.a, "c", self.at_b)
        for one in (self.a, self.b):
            wait_until(lambda one=one: one.call("system.info")["outbox"] == 0)
        for one, node in ((self.a, self.k1), (self.b, self.k2)):
            roots = {each["root"] for each in one.call("channel.info", channel="c")["lists"]}
            wait_until(lambda node=node, roots=roots: roots <= set(json.loads(node.rpc("pin/ls"))["Keys"]), interval_s=0.1)
        return address

    def verify(self, daemon, **more):
        with daemon.connect(timeout_s=120) as connection:
            return connection.call("channel.verify", channel="c", **more)

    def pins(self, node):
        """Of ours: a new repository has one of Kubo's own."""
        return [pin for pin in json.loads(node.rpc("pin/ls", type="recursive"))["Keys"] if pin.startswith("bafyrei")]

    def below(self, node, cid):
        """A block and all that it links."""
        said = node.ipfs("refs", "-r", "--offline", "--unique", cid).split()
        return [cid, *said]

    def lose(self, node, *cids):
        for pin in self.pins(node):
            node.rpc("pin/rm", arg=pin)
        for cid in cids:
            node.ipfs("block", "rm", "-f", cid)

    def root_of(self, daemon, writer):
        return next(one["root"] for one in daemon.call("channel.info", channel="c")["lists"]
                    if one["writer"] == identity(writer) and "control" not in one)

    def test_a_whole_channel(self):
        self.fill()
        for one in (self.a, self.b):
            found = self.verify(one)
            self.assertTrue(found["ok"], found)
            self.assertEqual((found["found"], found["problems"], found["lacking"]), (0, [], []))
            self.assertIsNone(found["repaired"])
            self.assertEqual((found["kubo"]["missing"], found["kubo"]["spoiled"], found["kubo"]["waiting"]), (0, 0, 0))
            self.assertTrue(found["kubo"]["pinned"])
            info = one.call("channel.info", channel="c")
            self.assertEqual(found["nodes"], sum(each["count"] for each in info["lists"]))
            self.assertEqual(found["lists"], len(info["lists"]))
            self.assertEqual({each["list"]: each["nodes"] for each in found["by_list"]},
                             {each["list"]: each["count"] for each in info["lists"]})
            self.assertEqual(found["bytes"], sum(each["bytes"] for each in found["by_list"]))
            self.assertGreater(found["bytes"], 180_000)
        # Everything below the pinned blocks was looked for.
        blocks = {cid for pin in self.pins(self.k2) for cid in self.below(self.k2, pin)}
        self.assertEqual(self.verify(self.b)["kubo"]["checked"], len(blocks))
        done = self.a.ctl("channel", "verify", "c")
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertTrue(json.loads(done.stdout)["ok"])
        # Nothing to be mended is no failure either.
        mended = self.verify(self.a, repair=True)
        self.assertTrue(mended["ok"])
        self.assertEqual(mended["repaired"], {"nodes": 0, "lists": 0})

    def test_lost_packs_come_back(self):
        address = self.fill()
        root = self.root_of(self.a, self.a)
        lost = self.below(self.k1, root)[1:]
        self.assertGreater(len(lost), 3)
        self.b.stop()  # nobody else has it
        self.k2.stop()
        self.lose(self.k1, *lost)
        found = self.verify(self.a)
        self.assertFalse(found["ok"])
        self.assertEqual(found["found"], 0)
        # What an index linked cannot be known: it is gone as well.
        self.assertTrue(set(found["lacking"]) <= set(lost) and found["lacking"], found)
        self.assertEqual(found["kubo"]["missing"], len(found["lacking"]))
        self.assertFalse(found["kubo"]["pinned"])
        done = self.a.ctl("channel", "verify", "c")
        self.assertEqual(done.returncode, 1, done)
        self.assertEqual(json.loads(done.stdout)["lacking"], found["lacking"])
        self.assertIn("--repair", done.stderr)

        done = self.a.ctl("channel", "verify", "c", "--repair", timeout_s=120)
        mended = json.loads(done.stdout)
        self.assertEqual((done.returncode, mended["ok"]), (0, True), mended)
        self.assertEqual(mended["repaired"], {"nodes": 0, "lists": 1})
        self.assertEqual((mended["kubo"]["missing"], mended["lacking"]), (0, []))
        self.assertEqual(self.root_of(self.a, self.a), root)
        # It is there to stay, and a newcomer reads all of it.
        self.k1.rpc("repo/gc", timeout=60)
        self.assertTrue(self.verify(self.a)["ok"])
        self.k2.start()
        kubo_nodes.connect(self.k1, self.k2)
        new = self.daemon("new", self.k2)
        self.a.call("channel.grant", channel="c", id=identity(new), role="read")
        self.a.stop()  # it speaks with nobody, and yet its Kubo has all
        self.a.start()
        new.call("channel.join", address=address, name="c")
        for at in (self.at, self.at_b):
            wait_for(new, "c", at)
        self.assertEqual(len(new.call("kv.get", channel="c", key="large")["value"]), 200_000)
        self.assertTrue(self.verify(new)["ok"])

    def test_a_new_kubo(self):
        """Every block is gone, the manifest too, and with them the pin."""
        address = self.fill(public=True)
        self.b.stop()
        self.k2.stop()
        self.lose(self.k1)
        self.k1.rpc("repo/gc", timeout=60)
        with self.assertRaises(kubo_nodes.Refused):
            self.k1.rpc("block/get", arg=cid_of(address), offline="true")
        found = self.verify(self.a)
        self.assertFalse(found["ok"] or found["kubo"]["pinned"])
        self.assertEqual(found["kubo"]["missing"], found["kubo"]["checked"])
        mended = self.verify(self.a, repair=True)
        self.assertTrue(mended["ok"], mended)
        self.assertEqual(mended["repaired"]["lists"], found["lists"])
        self.k1.rpc("repo/gc", timeout=60)
        self.assertTrue(self.verify(self.a)["ok"])
        self.k1.rpc("block/get", arg=cid_of(address), offline="true")

    def test_an_unpinned_channel(self):
        self.fill()
        self.lose(self.k1)
        found = self.verify(self.a)
        self.assertEqual((found["ok"], found["kubo"]["pinned"], found["kubo"]["missing"]), (False, False, 0))
        mended = self.verify(self.a, repair=True)
        self.assertTrue(mended["ok"], mended)
        self.assertEqual(mended["repaired"], {"nodes": 0, "lists": 0})

    def test_a_spoiled_block(self):
        """Kubo gives what its disk gives, and does not put another in its place: that is said."""
        self.fill()
        root = self.root_of(self.a, self.a)
        sizes = {int(json.loads(self.k1.rpc("block/stat", arg=cid))["Size"]): cid for cid in self.below(self.k1, root)}
        size, cid = max(sizes.items())
        files = [path for path in (self.k1.folder / "blocks").rglob("*.data") if path.stat().st_size == size]
        self.assertEqual(len(files), 1)
        files[0].chmod(0o600)
        files[0].write_bytes(b"x" * size)
        found = self.verify(self.a)
        self.assertEqual((found["ok"], found["kubo"]["spoiled"], found["lacking"]), (False, 1, [cid]), found)
        mended = self.verify(self.a, repair=True)
        self.assertEqual((mended["ok"], mended["kubo"]["spoiled"], mended["kubo"]["missing"]), (False, 1, 0), mended)
        self.lose(self.k1)
        self.k1.rpc("block/rm", arg=cid, force="true")
        mended = self.verify(self.a, repair=True)
        self.assertTrue(mended["ok"], mended)

    def test_without_kubo(self):
        self.fill()
        for node in (self.k1, self.k2):
            node.stop()
        wait_until(lambda: not connected(self.a))
        found = self.verify(self.a)
        self.assertTrue(found["ok"], found)
        self.assertEqual(found["kubo"], {"state": "offline", "checked": 0, "missing": 0, "spoiled": 0, "pinned": None,
                                         "waiting": 0})
        self.assertGreater(found["nodes"], 20)
        self.assertEqual(self.a.refusal("channel.verify", channel="c", repair=True).code, 201)
        done = self.a.ctl("channel", "verify", "c", "--repair")
        self.assertEqual(done.returncode, 1)
        self.assertIn("Kubo, which is offline", done.stderr)


if __name__ == "__main__":
    unittest.main()
