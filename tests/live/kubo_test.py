"""The daemon copes with a Kubo that has pubsub off, needs a secret, has another address or restarts.

Run it when you change `store`, `engine/talk/talk`, `engine/talk/topics`, `kubo`.
"""

import contextlib
import re
import signal
import struct
import subprocess
import unittest

import fixtures
import kubo_nodes
from daemon import PATIENCE_S, REPO, Daemon, wait_until
from fixtures import cid_of, connected, share, wait_for


class Case(fixtures.FolderCase):
    def setUp(self):
        self.binary = fixtures.needs_kubo()
        super().setUp()

    def node(self, name, **more):
        node = kubo_nodes.KuboNode(self.binary, self.folder / name, **more)
        self.stack.callback(node.kill)
        return node

    def daemon(self, name, kubo, **more):
        daemon = Daemon(self.folder / name, kubo=kubo, **more)
        self.stack.callback(daemon.kill)
        return daemon.start()

    def log_says(self, daemon, pattern, timeout_s=PATIENCE_S):
        return wait_until(lambda: re.search(pattern, daemon.log_path.read_text(), re.IGNORECASE), timeout_s)


class PubsubOff(Case):
    def test_it_says_so_and_serves(self):
        node = self.node("k", pubsub=False).start()
        daemon = self.daemon("a", node)
        wait_until(lambda: connected(daemon))
        address = daemon.call("channel.create", name="c", type="kv")["address"]
        self.log_says(daemon, r"Pubsub\.Enabled")
        daemon.call("kv.put", channel="c", key="k", value=1)
        self.assertEqual(daemon.call("kv.get", channel="c", key="k")["value"], 1)
        # Nodes go into Kubo all the same.
        wait_until(lambda: daemon.call("system.info")["outbox"] == 0)
        wait_until(lambda: cid_of(address).encode() in node.rpc("pin/ls", type="all"))
        for one in daemon.call("channel.info", channel="c")["lists"]:
            node.rpc("dag/get", arg=one["root"], offline="true")
        # Switched on, it is found without a restart of the daemon.
        node.stop()
        node.config("Pubsub.Enabled", True)
        node.start()
        wait_until(lambda: fixtures.topic_of(address).encode() in node.rpc("pubsub/ls"), 40, 0.2)


class NumbersBehind(Case):
    """Kubo keeps the highest number of its own pubsub messages, which begin at the time of its start."""

    def set_ahead(self, node, by_s):
        """As if the clock had been ahead while Kubo ran before; it is stopped."""
        try:
            import plyvel
        except ImportError:
            raise unittest.SkipTest("no python3-plyvel, which opens Kubo's datastore") from None
        database = plyvel.DB(str(node.folder / "datastore"))
        with contextlib.closing(database):
            for key, number in database.iterator(prefix=b"/pubsub/seqno/"):
                database.put(key, struct.pack(">Q", struct.unpack(">Q", number)[0] + by_s * 10**9))

    def test_it_says_so_and_syncs_by_streams(self):
        nodes = [self.node(name).start() for name in ("k1", "k2")]
        kubo_nodes.connect(*nodes)
        a, b = (self.daemon(name, node) for name, node in zip("ab", nodes))
        wait_until(lambda: connected(a) and connected(b))
        share("c", "kv", a, b)
        wait_for(b, "c", a.call("kv.put", channel="c", key="k", value="before")["at"])
        nodes[0].stop()
        self.set_ahead(nodes[0], 3600)
        nodes[0].start()
        kubo_nodes.connect(*nodes)
        wait_until(lambda: a.call("system.info")["kubo"]["refuses_messages"], 30)
        said = " ".join(a.ctl("doctor").stdout.split())
        peer = a.call("system.info")["kubo"]["peer_id"]
        self.assertIn(f"ipfs pubsub reset --peer {peer}", said)
        wait_for(b, "c", a.call("kv.put", channel="c", key="k", value="by stream")["at"])
        wait_for(a, "c", b.call("kv.put", channel="c", key="k", value="and back")["at"])
        self.assertEqual(a.log_path.read_text().count("pubsub reset"), 1)
        # What doctor advises helps, on both: the other Kubo would ignore it without a word.
        for node in nodes:
            node.ipfs("pubsub", "reset", "--peer", peer)
        wait_until(lambda: a.call("system.info")["kubo"]["pubsub"], 40)
        self.assertNotIn("pubsub reset", a.ctl("doctor").stdout)
        wait_for(b, "c", a.call("kv.put", channel="c", key="k", value="by pubsub")["at"])


class Secrets(Case):
    def secret_file(self, text, mode=0o600):
        path = self.folder / "secret"
        path.write_text(text)
        path.chmod(mode)
        return path

    def test_bearer(self):
        node = self.node("k")
        node.config("API.Authorizations", {"ptwop": {"AuthSecret": "bearer:let-me-in", "AllowedPaths": ["/api/v0"]}})
        node.start()
        with self.assertRaises(kubo_nodes.Refused):
            node.rpc("version")
        secret = self.secret_file("bearer:not-this\n")
        daemon = self.daemon("a", node, extra=["--kubo-auth-file", secret])
        self.log_says(daemon, r"kubo-auth-file|authoriz|secret|403")
        self.assertFalse(connected(daemon))
        daemon.call("channel.create", name="c", type="count")
        # The right one is taken at SIGHUP.
        self.secret_file("bearer:let-me-in\n")
        daemon.process.send_signal(signal.SIGHUP)
        wait_until(lambda: connected(daemon))
        daemon.call("count.add", channel="c")
        wait_until(lambda: daemon.call("system.info")["outbox"] == 0)
        for secret in ("let-me-in", "not-this"):
            self.assertNotIn(secret, daemon.log_path.read_text())

    def test_each_form_that_kubo_takes(self):
        """AuthSecret as Kubo has it, and how it may stand in our file."""
        for auth_secret, ours in (("bearer:let-me-in", "let-me-in"), ("let-me-in", "bearer:let-me-in"),
                                  ("let-me-in", "let-me-in"), ("basic:me:right", "basic:bWU6cmlnaHQ="),
                                  ("basic:bWU6cmlnaHQ=", "basic:me:right"), ("basic:me:r:ght", "basic:me:r:ght")):
            with self.subTest(auth_secret=auth_secret, ours=ours):
                node = self.node("k")
                node.config("API.Authorizations", {"ptwop": {"AuthSecret": auth_secret, "AllowedPaths": ["/api/v0"]}})
                node.start()
                daemon = self.daemon("a", node, extra=["--kubo-auth-file", self.secret_file(ours)])
                wait_until(lambda: connected(daemon))
                daemon.stop()
                node.stop()

    def test_a_secret_that_allows_too_little(self):
        """Kubo answers, and takes no blocks: that is said, and over once it takes them."""
        node = self.node("k")
        allowed = ["/api/v0/version", "/api/v0/id", "/api/v0/pubsub"]
        node.config("API.Authorizations", {"ptwop": {"AuthSecret": "basic:me:right", "AllowedPaths": allowed}})
        node.start()
        daemon = self.daemon("a", node, extra=["--kubo-auth-file", self.secret_file("basic:me:right")])
        wait_until(lambda: connected(daemon))
        daemon.call("channel.create", name="c", type="kv")
        self.log_says(daemon, r"Kubo rejected a request.*block/put.*AllowedPaths")
        wait_until(lambda: "/api/v0/block/put" in daemon.ctl("doctor").stdout, interval_s=0.2)
        self.assertGreater(daemon.call("system.info")["outbox"], 0)
        node.stop()
        node.config("API.Authorizations", {"ptwop": {"AuthSecret": "basic:me:right", "AllowedPaths": ["/api/v0"]}})
        node.start()
        wait_until(lambda: daemon.call("system.info")["outbox"] == 0, 60)

    def allow(self, node, paths):
        node.config("API.Authorizations", {"ptwop": {"AuthSecret": "bearer:s", "AllowedPaths": list(paths)}})
        return node

    def doctor(self, daemon, path):
        """Waits until `doctor` fails because of this forbidden path, and returns its output as one line."""

        def look():
            done = daemon.ctl("doctor")
            text = " ".join(done.stdout.split())
            return done.returncode == 1 and re.search(rf"allows only some API paths[^.]*/api/v0/{path}", text) and text

        return wait_until(look, 10, interval_s=0.2)

    def test_a_forbidden_path_is_not_taken_for_a_setting_or_an_outage(self):
        for forbidden, allowed in (("pubsub/ls", ["id", "block"]), ("id", ["block"]), ("pubsub/pub", ["id", "pubsub/ls"])):
            with self.subTest(forbidden):
                node = self.allow(self.node("k"), (f"/api/v0/{path}" for path in allowed)).start()
                daemon = self.daemon("a", node, extra=["--kubo-auth-file", self.secret_file("bearer:s")])
                try:
                    text = self.doctor(daemon, forbidden)
                    self.assertNotRegex(text, "is off|are off|pubsub is on|Pubsub.Enabled|StreamMounting|Start Kubo")
                    self.assertNotIn("is off", daemon.ctl("status").stdout)
                finally:
                    daemon.stop()
                    node.stop()

    def test_forbidden_streams_are_a_problem_without_pubsub(self):
        paths = [f"/api/v0/{path}" for path in ("id", "block", "pin", "pubsub", "swarm", "p2p/ls")]
        node = self.allow(self.node("k", pubsub=False, streams=True), paths).start()
        daemon = self.daemon("a", node, extra=["--kubo-auth-file", self.secret_file("bearer:s")])
        daemon.call("channel.create", name="c", type="kv")
        self.assertIn("pubsub is off", self.doctor(daemon, "p2p/"))

    def test_the_advised_paths_cover_every_call(self):
        node = self.allow(self.node("k", streams=True), ["/api/v0/id"]).start()
        daemon = self.daemon("a", node, extra=["--kubo-auth-file", self.secret_file("bearer:s")])
        paths = re.findall(r"/api/v0/[\w/]+", self.doctor(daemon, "pubsub/ls").split("AllowedPaths")[1])
        source = "".join(path.read_text() for path in (REPO / "src/kubo").glob("*.[ch]*"))
        source = re.sub(r".*\.advised = false.*", "", source)  # The end of this test shows that doctor does not ask for these.
        calls = set(re.findall(r'(?:path = |\bask\(|\bcall\()"([a-z][a-z0-9/]+)', source)) - {"version"}
        self.assertGreater(len(calls), 20)
        for call in calls | {"provide/once", "routing/provide", "routing/findprovs"}:
            self.assertTrue(f"/api/v0/{call}".startswith(tuple(paths)), call)
        wait_until(lambda: "/api/v0/swarm/peers" in daemon.ctl("doctor").stdout, interval_s=0.2)
        daemon.process.send_signal(signal.SIGSTOP)  # A daemon need not notice a quick restart.
        try:
            self.allow(node, paths).restart()
        finally:
            daemon.process.send_signal(signal.SIGCONT)
        daemon.call("channel.create", name="c", type="kv")
        wait_until(lambda: "pubsub is on" in daemon.ctl("doctor").stdout and daemon.call("system.info")["outbox"] == 0, interval_s=0.2)
        self.assertNotIn("AllowedPaths", daemon.ctl("doctor").stdout)

    def test_without_a_secret_it_serves_offline(self):
        node = self.node("k")
        node.config("API.Authorizations", {"ptwop": {"AuthSecret": "basic:me:right", "AllowedPaths": ["/api/v0"]}})
        node.start()
        daemon = self.daemon("a", node)
        self.log_says(daemon, r"kubo-auth-file|authoriz|secret|403")
        self.assertFalse(connected(daemon))
        self.assertIn("HTTP 403", daemon.call("system.info")["kubo"]["trouble"])
        self.assertIn("HTTP 403", " ".join(daemon.ctl("doctor").stdout.split()))
        daemon.stop()
        daemon.extra = ["--kubo-auth-file", self.secret_file("basic:me:right")]
        daemon.start()
        wait_until(lambda: connected(daemon))

    def test_a_secret_that_others_can_read_is_refused(self):
        daemon = Daemon(self.folder / "a", kubo="/ip4/127.0.0.1/tcp/1", extra=["--kubo-auth-file",
                                                                              self.secret_file("bearer:x", 0o644)])
        self.stack.callback(daemon.kill)
        daemon.start()
        self.log_says(daemon, r"read")
        self.assertFalse(connected(daemon))


class Addresses(Case):
    def test_unix_socket(self):
        node = self.node("k")
        path = self.folder / "api.sock"
        node.config("Addresses.API", f"/unix{path}")
        node.start()
        other = self.node("k2").start()
        kubo_nodes.connect(node, other)
        a, b = self.daemon("a", node), self.daemon("b", other)
        wait_until(lambda: connected(a) and connected(b))
        share("c", "count", a, b)
        wait_for(b, "c", a.call("count.add", channel="c", by=2)["at"])
        wait_for(a, "c", b.call("count.add", channel="c", by=3)["at"])
        self.assertEqual([one.call("count.get", channel="c")["value"] for one in (a, b)], [5, 5])

    def test_where_no_port_can_be_opened_it_says_so(self):
        """Kubo takes streams, but cannot bring them: as under a service manager that forbids to listen."""
        without_ports = ["unshare", "--map-root-user", "--net", "sh", "-c",
                         'echo 1-65535 >/proc/sys/net/ipv4/ip_local_reserved_ports && exec "$@"', "sh"]
        if subprocess.run([*without_ports, "true"], capture_output=True).returncode:
            raise unittest.SkipTest("no user namespaces here")
        node = self.node("k")
        node.config("Addresses.API", f"/unix{self.folder / 'api.sock'}")
        node.start()
        daemon = Daemon(self.folder / "a", kubo=node)
        command = daemon.command()
        daemon.command = lambda: [*without_ports, *command]
        self.stack.callback(daemon.kill)
        daemon.start()
        wait_until(lambda: connected(daemon))
        shown = daemon.call("system.info")["kubo"]
        self.assertEqual((shown["pubsub"], shown["streams"]), (True, False))
        self.assertIn("cannot listen on 127.0.0.1", shown["trouble"])
        self.assertIn("cannot listen on 127.0.0.1", daemon.ctl("doctor").stdout)

    def test_found_where_kubo_says(self):
        """Without --kubo, also when Kubo comes later."""
        node = self.node("k")
        daemon = Daemon(self.folder / "a", environment={"IPFS_PATH": str(node.folder)})
        command = daemon.command()
        del command[command.index("--kubo"):][:2]
        daemon.command = lambda: [word for word in command if word not in ("--kubo", "none")]
        self.stack.callback(daemon.kill)
        daemon.start()
        self.assertFalse(connected(daemon))
        node.start()
        wait_until(lambda: connected(daemon))

    def test_url(self):
        node = self.node("k").start()
        daemon = self.daemon("a", node.url)
        wait_until(lambda: connected(daemon))
        info = daemon.call("system.info")["kubo"]
        self.assertEqual(info["version"], node.ipfs("version", "--number").strip())
        self.assertIn(info["peer_id"], node.ipfs("id"))

    def test_something_else_answers_there(self):
        """Kubo's own swarm port is no API: it stays offline and serves."""
        node = self.node("k").start()
        daemon = self.daemon("a", f"/ip4/127.0.0.1/tcp/{kubo_nodes.swarm_port(node)}")
        daemon.call("channel.create", name="c", type="count")
        self.assertEqual(daemon.call("count.add", channel="c")["value"], 1)
        self.assertFalse(connected(daemon))
        self.assertGreater(daemon.call("system.info")["outbox"], 0)


if __name__ == "__main__":
    unittest.main()
