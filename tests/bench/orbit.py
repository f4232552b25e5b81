"""A `kv` channel compared with OrbitDB. The same Node application, orbit_app.mjs, drives both."""

import fcntl
import hashlib
import json
import os
import pathlib
import random
import select
import shutil
import statistics
import subprocess
import time
import unittest

from daemon import REPO, wait_until

SIZES = (1_000, 10_000)
PUT_ROUNDS, READS, SAMPLES = 10, 2_000, 200
TIMEOUT_S = 1_800
OLDEST_NODE, CONDA_NODE = 22, "nodejs=22.22.3"
PACKAGES = (
    "@orbitdb/core@4.0.0", "helia@6.1.4", "@helia/block-brokers@5.2.4", "@helia/bitswap@3.2.3", "@helia/utils@2.5.2",
    "blockstore-level@3.0.3", "datastore-level@12.0.4", "libp2p@3.6.2", "@libp2p/gossipsub@15.0.23", "@libp2p/identify@4.1.19",
    "@libp2p/tcp@11.0.30", "@chainsafe/libp2p-noise@17.0.0", "@chainsafe/libp2p-yamux@8.0.1", "@multiformats/multiaddr@13.0.3",
)  # fmt: skip
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "ptwopdb/orbitdb"
MODULES = CACHE / hashlib.sha256(" ".join(PACKAGES).encode()).hexdigest()[:16]


def install_once(folder, command, **options):
    if not (folder / "ready").exists():
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, **options)
        if done.returncode:
            raise unittest.SkipTest(f"{command[0]} failed: {(done.stderr or done.stdout).strip()[-500:]}")
        (folder / "ready").touch()


def install():
    """Installs OrbitDB into the cache, and returns a Node that can run it. Raises SkipTest if either is not available."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        node = shutil.which("node")
        if not node or int(subprocess.check_output([node, "-p", "parseInt(process.versions.node)"])) < OLDEST_NODE:
            if not shutil.which("micromamba"):
                raise unittest.SkipTest(f"OrbitDB needs Node {OLDEST_NODE} or later. Put it on the PATH, or install micromamba.")
            prefix = CACHE / CONDA_NODE.replace("=", "-")
            install_once(prefix, ["micromamba", "create", "--yes", "-p", prefix, "--override-channels", "-c", "conda-forge", CONDA_NODE])
            node = prefix / "bin/node"
        path = f"{pathlib.Path(node).parent}:{os.environ['PATH']}"
        if not shutil.which("npm", path=path):
            raise unittest.SkipTest("npm is not installed")
        npm = ["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", MODULES, *PACKAGES]
        install_once(MODULES, npm, env=os.environ | {"PATH": path})
    return node


class App:
    """One process of orbit_app.mjs. With `daemon`, it uses that daemon's channel `bench`."""

    def __init__(self, node, daemon=None):
        self.node, self.daemon = node, daemon

    def __enter__(self):
        # Node resolves the imports of --eval from the working directory, and those of a file from the checkout.
        command = [self.node, "--input-type=module", "--eval", (REPO / "tests/bench/orbit_app.mjs").read_text()]
        self.process = subprocess.Popen(command, cwd=MODULES, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        if self.daemon:
            self.call("connect", (REPO / "rpc-schema/typescript/index.js").as_uri(), self.daemon.socket_path)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def call(self, *command):
        print(json.dumps(command, default=os.path.abspath), file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], TIMEOUT_S)[0] or not (line := self.process.stdout.readline()):
            raise RuntimeError(f"orbit_app.mjs failed or timed out in `{command[0]}`")
        return json.loads(line)

    def puts_per_s(self, first, count):
        started, ended = self.call("put", first, count)
        if self.daemon:  # Its uploads to Kubo must not slow down OrbitDB's round.
            wait_until(lambda: self.daemon.call("system.info")["outbox"] == 0)
        return count / (ended - started)


def medians(rounds):
    return [statistics.median(of_one) for of_one in zip(*rounds)]


def puts_per_s(apps, keys):
    """Fills each store with so many keys, in alternating rounds."""
    count = keys // PUT_ROUNDS
    return medians([app.puts_per_s(first, count) for app in apps] for first in range(0, keys, count))


def reads_per_s(apps, keys, rounds):
    samples = (random.choices(range(keys), k=READS) for _ in range(rounds))
    return medians([READS / app.call("get", numbers) for app in apps] for numbers in samples)


def visible_us(pairs, count):
    """For each (writer, reader), the median time from the start of a put until the reader has read it."""

    def once(writer, reader, number):
        reader.call("expect", number)
        time.sleep(0.05)  # The work after the previous write ends meanwhile.
        started, _ = writer.call("put", number, 1)
        return (reader.call("arrived") - started) * 1e6

    return medians([once(*pair, number) for pair in pairs] for number in range(1, count + 1))


def resident_mib(owner):
    return int(pathlib.Path(f"/proc/{owner.process.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 2**20


def allocated_mib(folder):
    """Counts whole disk blocks, as `du` does, because Kubo stores many small files."""
    return sum(path.lstat().st_blocks for path in folder.rglob("*")) * 512 / 2**20
