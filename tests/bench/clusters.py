"""Three voters on loopback: PtwopDB's, etcd's and dqlite's, with their default settings. They run until `stack` closes.

Each has the `pids` and `target()` that generator.py needs.
"""

import contextlib
import json
import subprocess
import urllib.request

import fixtures
import voters
from daemon import PTWOPD, Daemon, wait_until
from kubo_nodes import free_port


def start(stack, *command):
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    stack.callback(process.wait)
    stack.callback(process.kill)
    return process.pid


def addresses():
    return [f"127.0.0.1:{free_port()}" for _ in range(3)]


class Ptwop:
    """Three daemons, each beside its own Kubo, that vote in a channel of type `kind`."""

    channel = "bench"

    def __init__(self, folder, stack, kind, binary=PTWOPD):
        self.nodes = voters.start_nodes(stack, folder)
        self.daemons = [Daemon(folder / f"ptwopd{i}", kubo=node, binary=binary) for i, node in enumerate(self.nodes)]
        for daemon in self.daemons:
            stack.callback(daemon.kill)
            daemon.start()
        wait_until(lambda: all(fixtures.connected(daemon) for daemon in self.daemons))
        voters.begin(self.daemons, self.channel, kind)

    @property
    def pids(self):
        return [server.process.pid for server in self.daemons + self.nodes]

    def leader(self):
        return wait_until(lambda: voters.leader_of(self.daemons, self.channel))

    def follower(self):
        leader = self.leader()
        return next(daemon for daemon in self.daemons if daemon is not leader)

    def target(self):
        return {"system": "ptwop", "address": self.leader().socket_path, "channel": self.channel}


class Etcd:
    def __init__(self, folder, stack):
        self.addresses, peers = addresses(), addresses()
        members = ",".join(f"n{i}=http://{peer}" for i, peer in enumerate(peers))
        self.pids = [
            start(
                stack,
                "etcd",
                f"--name=n{i}",
                f"--data-dir={folder}/etcd{i}",
                f"--initial-cluster={members}",
                f"--listen-client-urls=http://{client}",
                f"--advertise-client-urls=http://{client}",
                f"--listen-peer-urls=http://{peer}",
                f"--initial-advertise-peer-urls=http://{peer}",
                "--logger=zap",
                "--log-level=error",
            )
            for i, (client, peer) in enumerate(zip(self.addresses, peers))
        ]

    def leader(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for address in self.addresses:
            with contextlib.suppress(OSError), opener.open(f"http://{address}/v3/maintenance/status", b"{}", timeout=5) as response:
                status = json.load(response)
                if status.get("leader") == status["header"]["member_id"]:
                    return address
        return None

    def target(self):
        return {"system": "etcd", "address": wait_until(self.leader)}


class Dqlite:
    """The nodes of dqlite's own benchmark, without its load. Unlike libdqlite alone, they set TCP_NODELAY between voters."""

    PROGRAM = "dqlite-benchmark"

    def __init__(self, folder, stack):
        self.first, *others = addresses()
        self.pids = [start(stack, self.PROGRAM, f"--dir={folder}/dqlite", f"--db={self.first}")]
        self.pids += [start(stack, self.PROGRAM, f"--dir={folder}/dqlite", f"--db={other}", f"--join={self.first}") for other in others]

    def target(self):
        return {"system": "dqlite", "address": self.first, "channel": "bench"}  # its client finds the leader
