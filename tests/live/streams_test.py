"""Daemons converge over peer streams through real Kubos, with and without pubsub.

Run it when you change `access`, `engine`, `sync`, `lane`, `kubo`.
"""

import contextlib
import json
import os
import pathlib
import socket
import time
import unittest

import fixtures
import kubo_nodes
from daemon import BUILD, PATIENCE_S, wait_until
from fixtures import connected, identity, pinned, share, wait_for
from slow import slow


def lane(daemon, channel, peer):
    """How `daemon` reaches `peer` in a channel; None where it has not heard of it."""
    peers = daemon.call("channel.info", channel=channel)["peers"]
    return next((one["lane"] for one in peers if one["id"] == identity(peer)), None)


def streams(daemon):
    return daemon.call("system.stats")["streams"]


def listeners(node):
    return json.loads(node.rpc("p2p/ls"))["Listeners"] or []


def port_of(daemon, node):
    """Where a daemon listens for its identity's name: of its entries the port is the same in all."""
    fixtures.needs_root("only root sees which sockets are a daemon's")
    ports = {one["TargetAddress"] for one in listeners(node) if one["ListenAddress"].startswith("/p2p/")}
    inodes = {os.readlink(f"/proc/{daemon.process.pid}/fd/{fd}") for fd in os.listdir(f"/proc/{daemon.process.pid}/fd")
              if os.path.islink(f"/proc/{daemon.process.pid}/fd/{fd}")}
    for line in pathlib.Path("/proc/net/tcp").read_text().splitlines():
        field = line.split()
        if field[3] == "0A" and f"socket:[{field[9]}]" in inodes:
            port = int(field[1].split(":")[1], 16)
            if f"/ip4/127.0.0.1/tcp/{port}" in ports:
                return port
    raise AssertionError("no such port")


class StreamsCase(fixtures.FolderCase):
    """Two connected Kubo nodes a test; daemons beside them."""

    pubsub = True

    def setUp(self):
        binary = fixtures.needs_kubo()
        super().setUp()
        self.k1, self.k2 = (kubo_nodes.KuboNode(binary, self.folder / name, pubsub=self.pubsub) for name in ("k1", "k2"))
        for node in (self.k1, self.k2):
            self.stack.callback(node.kill)
            node.start()
        kubo_nodes.connect(self.k1, self.k2)
        self.name = self._testMethodName.removeprefix("test_")[:60]

    def linked(self, a, b):
        wait_until(lambda: lane(a, self.name, b) == lane(b, self.name, a) == "stream")

    def fill(self, daemon, batches, key="k"):
        """Batches of 100 entries of 400 hex digits; the last token."""
        calls = []
        for batch in range(batches):
            ops = [{"put": {"key": f"{key}{batch:05}-{number:03}", "value": os.urandom(200).hex()}} for number in range(100)]
            calls.append(("kv.batch", {"channel": self.name, "ops": ops}))
        outcomes = daemon.pipeline(calls)
        for outcome in outcomes:
            if isinstance(outcome, Exception):
                raise outcome
        return outcomes[-1]["at"]


class BesidePubsub(StreamsCase):
    @slow
    def test_a_long_history_comes_over_the_stream(self):
        a, b = self.daemon("a", self.k1), self.daemon("b", self.k2)
        share("met", "count", a, b)
        wait_until(lambda: lane(a, "met", b) == lane(b, "met", a) == "stream")
        address = a.call("channel.create", name=self.name, type="kv")["address"]
        at = self.fill(a, 400)
        before = b.call("system.stats")["blocks"]["fetched"], streams(b)["bytes_received"]
        b.call("channel.join", address=address, name=self.name)
        a.call("channel.grant", channel=self.name, id=identity(b), role="read")
        wait_for(b, self.name, at)
        self.assertLessEqual(b.call("system.stats")["blocks"]["fetched"], before[0] + 1)  # the manifest
        self.assertGreater(streams(b)["bytes_received"] - before[1], 4_000_000)  # hex digits, compressed

    def test_what_was_missed_comes_over_the_stream(self):
        a, b = self.daemon("a", self.k1), self.daemon("b", self.k2)
        share(self.name, "kv", a, b)
        self.linked(a, b)
        self.assertIs(a.call("system.info")["kubo"]["streams"], True)
        # What comes before the stream is open goes by pubsub: on a busy machine that may be much of it.
        for absence in range(5):
            b.stop()
            at = self.fill(a, 100, key=f"{absence} ")  # 4 MB in fewer nodes than are fetched from Kubo
            b.start()
            wait_until(lambda: connected(b))
            self.linked(a, b)
            wait_for(b, self.name, at)
            sent = streams(a)["bytes_sent"]
            if sent > 1_000_000:  # hex digits, compressed
                break
        print(f"\n  over the stream: {sent} bytes", flush=True)
        self.assertGreater(sent, 1_000_000)
        self.assertEqual(lane(a, self.name, b), "stream")
        self.assertEqual(streams(a)["refused"], 0)

    def test_falls_back_when_kubo_goes_and_comes_back(self):
        a, b = self.daemon("a", self.k1), self.daemon("b", self.k2)
        share(self.name, "kv", a, b)
        self.linked(a, b)
        at = self.fill(a, 100)
        self.k2.kill()
        wait_until(lambda: not connected(b))
        wait_until(lambda: lane(a, self.name, b) == "pubsub")
        self.fill(a, 20, "later")
        at = self.fill(a, 1, "last")
        self.k2.start()
        kubo_nodes.connect(self.k1, self.k2)
        wait_for(b, self.name, at)
        wait_for(a, self.name, b.call("kv.put", channel=self.name, key="from b", value=1)["at"])
        self.linked(a, b)

    @slow
    def test_without_streams_in_kubo_nothing_is_amiss(self):
        """Then a long history comes by roots and packs, also after a garbage collection everywhere."""
        self.k2.stop()
        self.k2.config("Experimental.Libp2pStreamMounting", False)
        self.k2.start()
        kubo_nodes.connect(self.k1, self.k2)
        a, b = self.daemon("a", self.k1), self.daemon("b", self.k2)
        address = a.call("channel.create", name=self.name, type="kv")["address"]
        a.call("channel.grant", channel=self.name, id=identity(b), role="read")
        at = self.fill(a, 300)  # what b asks for before it knows that a is a member comes by messages
        wait_until(lambda: a.call("system.info")["outbox"] == 0)
        root = a.call("channel.info", channel=self.name)["root"]
        wait_until(lambda: root in pinned(self.k1))
        for node in (self.k1, self.k2):
            node.rpc("repo/gc", timeout=30)
        before = b.call("system.stats")["blocks"]["fetched"]
        b.call("channel.join", address=address, name=self.name)
        wait_for(b, self.name, at)
        self.assertGreater(b.call("system.stats")["blocks"]["fetched"], before + 1)
        self.assertIs(b.call("system.info")["kubo"]["streams"], False)
        # b reads only: it has to have spoken once more, now that a can tell whose alias that is.
        wait_until(lambda: (lane(a, self.name, b), lane(b, self.name, a)) == ("pubsub", "pubsub"))
        self.assertIsNone(b.call("system.info")["kubo"]["trouble"])

    def test_a_stranger_at_the_port_gets_nothing(self):
        # The address sanitizer would otherwise keep freed memory resident.
        a, b = self.daemon("a", self.k1, environment={"ASAN_OPTIONS": "quarantine_size_mb=1"}), self.daemon("b", self.k2)
        share(self.name, "kv", a, b)
        self.linked(a, b)
        port = port_of(a, self.k1)
        for call in (b"GET / HTTP/1.1\r\n\r\n" + b" " * 100, os.urandom(56), b"ptwopst\x01" + os.urandom(5000)):
            with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S) as stranger:
                with contextlib.suppress(OSError):
                    stranger.sendall(call)
                    self.assertEqual(stranger.recv(100), b"")
        self.assertGreaterEqual(streams(a)["refused"], 3)
        # Many who say nothing: they are put out, and neither cost much nor keep others out.
        before = a.resident_bytes()
        with contextlib.ExitStack() as silent:
            for _ in range(400):
                silent.enter_context(socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S))
            wait_for(b, self.name, a.call("kv.put", channel=self.name, key="k", value=1)["at"])
            b.restart()
            wait_until(lambda: connected(b))
            self.linked(a, b)
            late = silent.enter_context(socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S))
            self.assertEqual(late.recv(100), b"")  # after 5 s of silence
        if BUILD.name != "build-tsan":  # There, resident memory is mostly the sanitizer's shadow and history.
            self.assertLess(a.resident_bytes() - before, 8 << 20)

    def test_two_beside_one_kubo_and_what_a_killed_one_left(self):
        a, c = self.daemon("a", self.k1), self.daemon("c", self.k1)
        share(self.name, "kv", a, c)
        self.linked(a, c)
        before = listeners(self.k1)
        mine = {one["Protocol"] for one in before if one["TargetAddress"].endswith(f"/{port_of(a, self.k1)}")}
        self.k1.rpc("p2p/listen", arg=["/x/somebody-else", "/ip4/127.0.0.1/tcp/9"])
        a.kill()
        a.start()
        wait_until(lambda: connected(a))
        self.linked(a, c)
        wait_for(c, self.name, a.call("kv.put", channel=self.name, key="k", value=1)["at"])

        def settled():
            port = f"/{port_of(a, self.k1)}"
            now = listeners(self.k1)
            names = [one["Protocol"] for one in now]
            return len(names) == len(set(names)) and "/x/somebody-else" in names and mine & {
                one["Protocol"] for one in now if one["TargetAddress"].endswith(port)}
        wait_until(settled)
        self.assertFalse([one for one in listeners(self.k1) if one["ListenAddress"].startswith("/ip4/")])


class WithoutPubsub(StreamsCase):
    pubsub = False

    def test_writes_arrive_and_members_find_each_other(self):
        a, b, c = self.daemon("a", self.k1), self.daemon("b", self.k2), self.daemon("c", self.k1)
        share(self.name, "kv", a, b, c)
        for at_, of in ((a, b), (b, a), (b, c), (c, b), (a, c), (c, a)):
            wait_for(of, self.name, at_.call("kv.put", channel=self.name, key="k", value=1)["at"])
        times = []
        for step in range(20):
            began = time.monotonic()
            wait_for(b, self.name, a.call("kv.put", channel=self.name, key="k", value=step)["at"])
            times.append(time.monotonic() - began)
        print(f"\n  seen by the other without pubsub: median {sorted(times)[10] * 1000:.1f} ms", flush=True)
        at = self.fill(a, 50)
        wait_for(b, self.name, at)
        # A second channel while the streams are there.
        share(self.name + "-2", "log", b, a)
        wait_for(b, self.name + "-2", a.call("log.add", channel=self.name + "-2", value=1)["at"])

    def test_back_after_a_restart_of_all(self):
        a, b = (self.daemon(name, node, extra=["--log-level", "debug"]) for name, node in (("a", self.k1), ("b", self.k2)))
        share(self.name, "kv", a, b)
        wait_for(a, self.name, b.call("kv.put", channel=self.name, key="k", value=1)["at"])
        wait_until(lambda: all("learned the address" in daemon.log_path.read_text() for daemon in (a, b)))
        for daemon in (a, b):
            daemon.stop()
        for node in (self.k1, self.k2):
            node.stop()
        for node in (self.k1, self.k2):
            node.start()  # nobody connects them: the daemons know where they were
        for daemon in (a, b):
            daemon.start()
        wait_for(b, self.name, a.call("kv.put", channel=self.name, key="k", value=2)["at"])

    def test_one_has_pubsub_and_the_other_has_not(self):
        self.k1.stop()
        self.k1.config("Pubsub.Enabled", True)
        self.k1.start()
        kubo_nodes.connect(self.k1, self.k2)
        a, b = self.daemon("a", self.k1), self.daemon("b", self.k2)
        share(self.name, "kv", a, b)
        wait_for(b, self.name, a.call("kv.put", channel=self.name, key="k", value=1)["at"])
        wait_for(a, self.name, b.call("kv.put", channel=self.name, key="k", value=2)["at"])


if __name__ == "__main__":
    unittest.main()
