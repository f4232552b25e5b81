"""What a small device pays in flash writes, space and idle traffic. Needs root, for loop devices and network namespaces."""

import contextlib
import json
import os
import pathlib
import signal
import sqlite3
import subprocess
import time

from daemon import PTWOPCTL, wait_until
from networks import World, invite
from wide_area import BACK_OFF_S, BASELINE_S, IDLE_S, megabytes_per_hour, new_world

# The first dozen roots of a list are stored at once, and later ones every ten minutes.
WARM_UP_READINGS, READINGS = 180, 600
BATCH_S = 10


class Card:
    """An ext4 file system on a loop device, mounted at `folder`."""

    def __init__(self, stack, folder):
        self.folder = folder
        folder.mkdir(parents=True)
        image = folder.with_suffix(".image")
        subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "2G"], check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop,noatime", image, folder], check=True)
        stack.callback(subprocess.run, ["umount", "--lazy", folder], check=True)

    def usage(self):
        """The bytes written to the device, and the size of all files."""
        subprocess.run(["sync", "--file-system", self.folder], check=True)
        device = self.folder.stat().st_dev
        sectors = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()[6]
        return int(sectors) * 512, sum(path.stat().st_size for path in self.folder.rglob("*") if path.is_file())


def start_sensor(world, name, office):
    card = Card(world.stack, world.folder / name)
    sensor = world.behind_nat(name).daemon()
    office.call("channel.create", name=name, type="log")
    invite(office, name, sensor, role="send")
    return card, sensor


def measure_wear(fresh, table, scale):
    """Each sensor has its daemon and its Kubo on a card, and a stream to the only other member."""
    with new_world(fresh("world")) as world:
        office = world.public("office").daemon()
        (single_card, single), (batch_card, batched) = (start_sensor(world, name, office) for name in ("single", "batched"))
        cards = single_card, batch_card, Card(world.stack, world.folder / "sqlite")
        db = world.stack.enter_context(contextlib.closing(sqlite3.connect(cards[2].folder / "db", isolation_level=None)))
        db.executescript("pragma journal_mode=wal; pragma synchronous=full; create table readings(value)")
        for _ in range(2_000):  # until the WAL is reused, as in a long run
            db.execute("insert into readings values ('')")
        follow = [PTWOPCTL, "--socket", batched.socket_path, "load", "batched", "-", "--follow", "--max-delay", f"{BATCH_S}s"]
        pipe = world.spawn(follow).stdin

        def record(count):
            for number in range(count):
                reading = {"sensor": "greenhouse-7", "celsius": 20 + number % 50 / 10, "n": 10_000 + number}
                single.call("log.add", channel="single", value=reading)
                os.write(pipe.fileno(), f"{json.dumps(reading)}\n".encode())
                db.execute("insert into readings values (?)", (json.dumps(reading),))
                time.sleep(1)
            return [card.usage() for card in cards]

        warm_up, count = WARM_UP_READINGS // scale, READINGS // scale
        before, after = record(warm_up), record(count)
        counts = "SELECT count(*) FROM single UNION SELECT count(*) FROM batched"
        wait_until(lambda: office.call("query.run", sql=counts)["rows"] == [[warm_up + count]], interval_s=0.5)
    written, space = ([(end[kind] - start[kind]) / count for start, end in zip(before, after)] for kind in (0, 1))
    for what, ours, goal in (("one a second", written[0], 1.5), (f"in batches of {BATCH_S} s", written[1], 0.25)):
        table.compare(f"device writes per reading, {what}", (ours, written[2]), "SQLite", lambda size: f"{size / 1e3:.1f} KB", at_most=goal)
    table.add("space per reading in batches", f"{space[1]:.0f} B", f"singly {space[0]:.0f} B", "", "≤ 300 B", space[1] <= 300)


def start_group(world, name, devices):
    """A hub on TCP and QUIC, and devices behind NAT. Returns the hosts and the daemons, the hub's first."""
    hosts = [world.public(name), *(world.behind_nat(f"{name}{number}") for number in range(devices))]
    for host in hosts:
        host.kubo.config("Addresses.Swarm", [f"/ip4/0.0.0.0/{transport}" for transport in (World.TCP, World.QUIC)])
    hub, *others = daemons = [host.daemon() for host in hosts]
    hub.call("channel.create", name="c", type="log")
    invite(hub, "c", *others, role="send")
    return hosts, daemons


def measure_idle(fresh, table, scale):
    with new_world(fresh("world")) as world:
        (off, alone), _ = start_group(world, "off", 1)
        (_, *devices), daemons = start_group(world, "hub", 3)
        world.run(f"ip link set {off.cable} down")
        time.sleep(BACK_OFF_S / scale)
        without_peer, with_hub = megabytes_per_hour([[alone], devices], IDLE_S / scale)
        for daemon in daemons:
            daemon.process.send_signal(signal.SIGSTOP)
        (kubo,) = megabytes_per_hour([devices], BASELINE_S / scale)
    table.add("idle traffic while the other member is switched off", f"{without_peer:.2f} MB/h", "", "", "≤ 0.1 MB/h", without_peer <= 0.1)
    ours = with_hub - kubo
    table.add(
        "idle traffic above Kubo's, one of three members behind NAT with a hub",
        f"{ours:.2f} MB/h",
        f"Kubo alone {kubo:.2f} MB/h",
        "",
        "≤ 0.1 MB/h",
        ours <= 0.1,
    )
