"""ptwopctl returns from a stop only when the data folder is free, and an invitation warns if it lacks addresses.

Run it when you change `ctl/daemon_exit`, the daemon's shutdown, or `channel.invite`.
"""

import fcntl
import json
import socket
import subprocess
import sys
import unittest

import fixtures
import networks
from daemon import PATIENCE_S, PTWOPCTL, Daemon, wait_until
from kubo_nodes import KuboNode, free_port
from slow import slow

ACTIVATE = """
import os, sys
os.dup2(int(sys.argv[1]), 3)
os.environ.update(LISTEN_FDS="1", LISTEN_PID=str(os.getpid()))
os.execv(sys.argv[2], sys.argv[2:])
"""
# Responds to a stop, and exits when its input ends. It closes the connection first, unless its argument is "hold".
SLOW_TO_EXIT = """
import socket, sys
with socket.socket(fileno=int(sys.argv[1])).accept()[0] as connection:
    connection.recv(1000)
    connection.sendall(b'{"jsonrpc":"2.0","id":1,"result":{"stopping":true}}\\n')
    if sys.argv[2] == "hold":
        sys.stdin.read()
sys.stdin.read()
"""


class Stop(fixtures.FolderCase):
    def assert_free(self, daemon):
        with (daemon.data / "LOCK").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def listening(self, path):
        listener = self.stack.enter_context(socket.socket(socket.AF_UNIX))
        listener.bind(str(path))
        listener.listen()
        return listener

    def test_every_command_that_stops_the_daemon_waits(self):
        key, daemon = self.folder / "key", self.daemon("d", None)
        daemon.call("identity.export", to=str(key), clear=True)
        for command, stdin in (
            ("system stop", None),
            ("--json system stop", None),
            ("call system.stop", None),
            ("batch", "system stop\n"),
            ("identity rotate", None),
            (f"identity import {key}", None),
        ):
            with self.subTest(command):
                if not daemon.running():
                    daemon.start()
                done = daemon.ctl(*command.split(), stdin=stdin)
                self.assert_free(daemon)
                self.assertEqual((done.returncode, done.stderr), (0, ""))
                self.assertIn('"stopping":true', done.stdout)
            daemon.kill()

    def test_the_connection_ends_only_when_the_folder_is_free(self):
        daemon = self.daemon("d", None)
        with daemon.connect() as connection:
            connection.call("system.stop")
            self.assertIsNone(connection.read_line())
            self.assert_free(daemon)

    def test_a_daemon_outside_the_pid_namespace(self):
        namespace = ["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc"]
        if subprocess.run([*namespace, "true"], capture_output=True).returncode:
            self.skipTest("no PID namespaces here")
        daemon = self.daemon("d", None)
        subprocess.run([*namespace, PTWOPCTL, "--socket", daemon.socket_path, "system", "stop"], check=True, capture_output=True)
        self.assert_free(daemon)

    def test_socket_activation(self):
        """A connection that waits on the socket would make systemd start the daemon again."""
        daemon = Daemon(self.folder / "d")
        self.stack.callback(daemon.kill)
        listener = self.listening(daemon.socket_path)
        daemon.process = subprocess.Popen(
            [sys.executable, "-c", ACTIVATE, "0", *daemon.command()],
            stdin=listener,
            stderr=subprocess.DEVNULL,
            env=daemon.process_environment(),
        )
        self.assertEqual(daemon.ctl("system", "stop").returncode, 0)
        self.assert_free(daemon)
        listener.setblocking(False)
        self.assertRaises(BlockingIOError, listener.accept)

    def stop_a_stand_in(self, mode):
        path = self.folder / "rpc.sock"
        descriptor = self.listening(path).fileno()
        with subprocess.Popen([sys.executable, "-c", SLOW_TO_EXIT, str(descriptor), mode], pass_fds=[descriptor], stdin=subprocess.PIPE):
            command = [PTWOPCTL, "--socket", path, "--timeout", "10", "system", "stop"]
            return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S)

    def test_a_proxy_need_not_exit(self):
        self.assertEqual(self.stop_a_stand_in("close").returncode, 0)

    @slow
    def test_a_daemon_that_does_not_exit_is_reported(self):
        done = self.stop_a_stand_in("hold")
        self.assertEqual((done.returncode, json.loads(done.stdout)), (2, {"stopping": True}))
        self.assertIn("has not exited within 10 s", done.stderr)


class Invitations(fixtures.FolderCase):
    def invite(self, daemon):
        """Returns the invitation's addresses, and the warning."""
        done = daemon.ctl("channel", "invite", "c", "read")
        made = json.loads(done.stdout)
        self.assertEqual((done.returncode, done.stderr), (0, f"ptwopctl: warning: {made['warning']}\n" if "warning" in made else ""))
        return made["invitation"].partition("@")[2], done.stderr

    def test_without_kubo(self):
        daemon = self.daemon("d", None)
        daemon.call("channel.create", name="c", type="kv")
        self.assertRegex(self.invite(daemon)[1], "--kubo none.*has no address.*Restart it with Kubo")
        daemon.kubo = f"/ip4/127.0.0.1/tcp/{free_port()}"
        self.assertRegex(self.invite(daemon.restart())[1], "Kubo is unreachable.*has no address.*doctor")

    def test_a_members_private_address_stands_in_for_an_unknown_own_one(self):
        member = "/ip4/192.168.1.7/tcp/4001/p2p/12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo"
        daemon = self.daemon("d", None)
        daemon.call("channel.create", name="c", type="kv")
        daemon.call("channel.join", address=f"{daemon.call('channel.invite', channel='c', role='read')['ticket']}@{member}")
        addresses, warning = self.invite(daemon)
        self.assertEqual(addresses, member)
        self.assertIn("previously known addresses", warning)
        raw = daemon.ctl("--raw", "channel", "invite", "c", "read")
        self.assertRegex(raw.stdout, rf"\Aptwop-ticket:\w+@{member}\n\Z")
        self.assertEqual(raw.stderr, warning)

    def test_a_network_that_has_just_come_up(self):
        world = networks.World(self.stack, self.folder)
        for name, listens in (("wildcard", "0.0.0.0"), ("loopback", "127.0.0.1")):
            host = networks.Host(world, name, "none", world.TCP)
            host.kubo.config("Addresses.Swarm", [f"/ip4/{listens}/tcp/4001"])
            daemon = host.daemon()
            daemon.call("channel.create", name="c", type="kv")
            loopback = self.invite(daemon)
            self.assertEqual(loopback[0], f"/ip4/127.0.0.1/tcp/4001/p2p/{host.peer_id}")
            self.assertIn("no other machine can connect", loopback[1])
            world.link(name, host, "192.168.7.2/24")
            wait_until(lambda host=host: "state UP" in host.run("ip link show eth0"))
            reachable = (f"/ip4/192.168.7.2/tcp/4001/p2p/{host.peer_id}", "")
            self.assertEqual(self.invite(daemon), reachable if name == "wildcard" else loopback)

    @slow
    def test_the_addresses_of_a_kubo_that_has_stopped_are_used(self):
        node = KuboNode(fixtures.needs_kubo(), self.folder / "kubo")
        self.stack.callback(node.kill)
        node.start()
        daemon = self.daemon("d", node)
        daemon.call("channel.create", name="c", type="kv")
        addresses, warning = self.invite(daemon)
        self.assertIn(daemon.call("system.info")["kubo"]["peer_id"], addresses)
        self.assertIn("only loopback addresses", warning)
        node.kill()
        wait_until(lambda: not fixtures.connected(daemon))
        later, warning = self.invite(daemon)
        self.assertEqual(later, addresses)
        self.assertRegex(warning, "Kubo is unreachable.*previously known addresses")


if __name__ == "__main__":
    unittest.main()
