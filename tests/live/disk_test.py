"""On a full disk, writes are refused and reads continue. Writes resume once there is space.

Run it when you change `store`, `engine/talk/talk`, `engine/talk/topics`, `kubo`.
"""

import contextlib
import errno
import os
import pathlib
import secrets
import sqlite3
import unittest

import advice
import fixtures
import health
import voters
from daemon import Daemon, RpcError, wait_until

DISK_BYTES = 32 << 20


def store_bytes(data):
    """Of files that come and go."""
    total = 0
    for path in (data / "rocksdb").iterdir():
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


class SmallDisk(Daemon):
    """Its data folder is a file system of `size` bytes."""

    size = DISK_BYTES

    def command(self):
        return fixtures.on_small_disk(self.data, self.size, super().command())

    @property
    def seen(self):
        """The data folder as the daemon sees it."""
        return pathlib.Path(f"/proc/{self.process.pid}/root{self.data}")

    def fill(self):
        """A file that takes all that is free."""
        with open(self.seen / "filler", "ab", buffering=0) as filler:
            try:
                while True:
                    filler.write(bytes(1 << 16))
            except OSError as error:
                assert error.errno == errno.ENOSPC, error

    def free(self):
        (self.seen / "filler").unlink()


class FullFromTheStart(SmallDisk):
    """It finds a copy of a data folder on its disk, and no room."""

    def __init__(self, folder, data):
        super().__init__(folder)
        self.copied = data

    def command(self):
        fill = 'cp -a "$0/." "$1" && { cat /dev/zero >"$1/filler" 2>/dev/null; shift; exec "$@"; }'
        full = ["sh", "-c", fill, str(self.copied), str(self.data), *Daemon.command(self)]
        return fixtures.on_small_disk(self.data, DISK_BYTES, full)


class StartOnFullDisk(fixtures.FolderCase):
    def test_reads_and_writes_once_there_is_room(self):
        fixtures.needs_small_disk()
        before = Daemon(self.folder / "before")
        self.stack.callback(before.kill)
        before.start()
        before.call("channel.create", name="kv", type="kv")
        before.call("kv.put", channel="kv", key="before", value="still here")
        before.stop()
        daemon = FullFromTheStart(self.folder / "full", before.data)
        daemon.data.mkdir()
        self.stack.callback(daemon.kill)
        daemon.start()
        self.assertEqual(daemon.call("kv.get", channel="kv", key="before")["value"], "still here")
        refusal = daemon.refusal("kv.put", channel="kv", key="no", value=1)
        self.assertEqual((refusal.code, refusal.data["retryable"]), (501, True))
        self.assertIn("disk is full", refusal.message)
        daemon.free()
        put = [("kv.put", {"channel": "kv", "key": "after", "value": 1})]
        wait_until(lambda: isinstance(daemon.pipeline(put)[0], dict), 30, 0.2)
        entries = daemon.call("kv.list", channel="kv")["entries"]
        self.assertEqual([entry["key"] for entry in entries], ["after", "before"])
        daemon.stop()

    def test_raft_and_sql_channels_can_be_read_and_saved(self):
        fixtures.needs_small_disk()
        before = self.daemon("before", None)
        before.call("channel.create", name="seats", type="raft")
        before.call("raft.put", channel="seats", key="k", value=1)
        before.call("channel.create", name="shop", type="sql")
        for partition in ("main", "north"):
            statements = [{"sql": "CREATE TABLE t(n)"}, {"sql": f"INSERT INTO t VALUES ('{partition}')"}]
            before.call("sql.exec", channel="shop", partition=partition, statements=statements)
        before.stop()
        before.disk_snapshot(self.folder / "same")  # It stands for the same folder, whose disk has filled up.
        daemon = FullFromTheStart(self.folder / "full", self.folder / "same")
        daemon.data.mkdir()
        self.stack.callback(daemon.kill)
        daemon.start()
        self.assertIn("disk_full", health.problems(daemon))
        self.assertEqual(daemon.call("raft.get", channel="seats", key="k", stale=True)["value"], 1)
        self.assertRegex(daemon.ctl("sql", "shop", "--stale", ".dump").stdout, "INSERT INTO .*'main'")
        for partition in ("main", "north"):
            where, path = {"channel": "shop", "partition": partition, "stale": True}, self.folder / f"{partition}.db"
            self.assertEqual(daemon.call("sql.query", sql="SELECT n FROM t", **where)["rows"], [[partition]])
            daemon.call("sql.export", file=str(path), **where)
            with contextlib.closing(sqlite3.connect(path)) as file:
                self.assertEqual(file.execute("SELECT n FROM t").fetchall(), [(partition,)])

        daemon.free()
        wait_until(lambda: health.problems(daemon) == ["disk_low"], interval_s=0.1)
        daemon.call("raft.put", channel="seats", key="k", value=2, timeout_ms=60_000)
        for partition in ("main", "north"):
            where = {"channel": "shop", "partition": partition, "timeout_ms": 60_000}
            daemon.call("sql.exec", statements=[{"sql": "INSERT INTO t VALUES ('after')"}], **where)
            self.assertEqual(daemon.call("sql.query", sql="SELECT n FROM t", **where)["rows"], [[partition], ["after"]])


class LowDisk(fixtures.FolderCase):
    def test_the_problem_ends_once_there_is_space(self):
        fixtures.needs_small_disk()
        daemon = SmallDisk(self.folder / "d")
        daemon.size = (512 << 20) + DISK_BYTES
        daemon.data.mkdir()
        self.stack.callback(daemon.kill)
        daemon.start().call("channel.create", name="kv", type="kv")
        (daemon.seen / "filler").write_bytes(bytes(DISK_BYTES))
        self.assertIn("Free some space", advice.problem(daemon, "disk_low")["advice"])
        daemon.call("kv.put", channel="kv", key="k", value=1)
        daemon.free()
        advice.wait_until_ended(daemon, "disk_low")
        self.assertEqual(daemon.call("kv.get", channel="kv", key="k")["value"], 1)


class FullDisk(fixtures.FolderCase):
    def setUp(self):
        fixtures.needs_small_disk()
        super().setUp()
        self.daemon = SmallDisk(self.folder / "d")
        self.daemon.data.mkdir()
        self.stack.callback(self.daemon.kill)
        self.daemon.start()
        for kind in ("log", "count", "kv"):
            self.daemon.call("channel.create", name=kind, type=kind)

    def fill_up(self):
        """Until writes are refused; the refusal. What is acknowledged meanwhile goes into self.written."""
        self.daemon.fill()
        for number in range(3000):
            key = f"k{number}"
            (outcome,) = self.daemon.pipeline([("kv.put", {"channel": "kv", "key": key, "value": "x" * 10_000})])
            if isinstance(outcome, RpcError):
                return outcome
            self.written.add(key)
        self.fail("writes went on on a full disk")

    def keys(self):
        entries = self.daemon.call("kv.list", channel="kv", limit=1000)["entries"]
        return {entry["key"] for entry in entries}

    def test_refused_and_recovered(self):
        self.written = {"before"}
        self.daemon.call("kv.put", channel="kv", key="before", value="still here")
        counted = self.daemon.call("count.add", channel="count", by=5)["value"]
        refusal = self.fill_up()
        self.assertEqual((refusal.code, refusal.data["kind"], refusal.data["retryable"]), (501, "disk_full", True))
        for method, params in (("kv.put", {"channel": "kv", "key": "no", "value": "x" * 10_000}),
                               ("count.add", {"channel": "count", "by": 1}),
                               ("log.add", {"channel": "log", "value": 1}),
                               ("kv.batch", {"channel": "kv", "ops": [{"del": {"key": "before"}}]}),
                               ("channel.create", {"name": "new", "type": "kv"})):
            with self.subTest(method=method):
                self.assertEqual(self.daemon.refusal(method, **params).code, 501)
        # The log of a full disk must not fill another.
        for _ in range(100):
            self.daemon.refusal("count.add", channel="count")
        self.assertLess(self.daemon.log_path.read_text().count("a commit failed"), 3)
        # Nothing of what was refused shows, and the rest is read as before.
        self.assertEqual(self.daemon.call("kv.get", channel="kv", key="before")["value"], "still here")
        self.assertEqual(self.daemon.call("count.get", channel="count")["value"], counted)
        self.assertEqual(self.daemon.call("log.list", channel="log")["entries"], [])
        self.assertEqual(self.keys(), self.written)
        self.assertNotIn("new", [one["name"] for one in self.daemon.call("channel.list")["channels"]])
        self.assertGreater(self.daemon.call("system.stats")["refused"]["disk_full"], 0)

        self.daemon.free()
        add = [("count.add", {"channel": "count", "by": 2})]
        wait_until(lambda: isinstance(self.daemon.pipeline(add)[0], dict), interval_s=0.2)
        self.assertEqual(self.daemon.call("count.get", channel="count")["value"], counted + 2)
        self.daemon.call("kv.put", channel="kv", key="after", value=1)
        self.assertEqual(self.keys(), self.written | {"after"})
        self.daemon.call("log.add", channel="log", value=1)

    def test_leaving_a_channel_makes_room(self):
        self.daemon.call("kv.put", channel="kv", key="kept", value=1)
        self.daemon.call("channel.create", name="large", type="log")
        for _ in range(20):
            self.daemon.call("log.add", channel="large", value=secrets.token_hex(60_000))
        used = store_bytes(self.daemon.seen)
        self.assertGreater(used, 20 * 60_000)
        with open(self.daemon.seen / "filler", "wb") as filler:
            free = os.statvfs(self.daemon.seen).f_bavail * os.statvfs(self.daemon.seen).f_frsize
            filler.write(bytes(free - (8 << 20)))
        put = [("kv.put", {"channel": "kv", "key": "after", "value": 1})]
        wait_until(lambda: isinstance(self.daemon.pipeline(put)[0], RpcError))
        self.assertEqual(self.daemon.call("channel.leave", channel="large"), {"left": True, "only_here": 20})
        wait_until(lambda: store_bytes(self.daemon.seen) < used / 4, 60)
        os.truncate(self.daemon.seen / "filler", 0)
        wait_until(lambda: isinstance(self.daemon.pipeline(put)[0], dict), 60, 0.2)
        self.assertEqual(self.daemon.call("kv.get", channel="kv", key="kept")["value"], 1)

    def test_ends_cleanly(self):
        self.written = set()
        self.fill_up()
        self.daemon.stop()


class FullVoters(fixtures.FolderCase):
    def test_a_full_disk_is_named_on_every_daemon(self):
        fixtures.needs_small_disk()
        daemons = [SmallDisk(self.folder / f"d{number}", kubo=node, **health.with_http())
                   for number, node in enumerate(voters.start_nodes(self.stack, self.folder))]
        for daemon in daemons:
            daemon.data.mkdir()
            self.stack.callback(daemon.kill)
            daemon.start()
            health.metrics(daemon)  # stores a token
        voters.begin(daemons, "seats")
        a, b, c = daemons
        put = {"channel": "seats", "key": "k", "value": 1}

        c.fill()  # nothing has tried to write there yet
        wait_until(lambda: health.get(c, "/readyz") == (503, "cannot write: disk_full\n"))
        self.assertEqual(health.get(c, "/healthz")[0], 200)
        self.assertEqual(c.refusal("raft.put", **put).code, 501)
        a.call("raft.put", **put)
        self.assertFalse(c.call("raft.status", channel="seats")["can_write"])
        self.assertIn("disk is full", health.doctor(c, "disk")[0]["text"])
        self.assertEqual(health.metrics(c)['ptwop_problems{kind="disk_full"}'], 1)
        for daemon in (a, b):
            self.assertEqual(health.problems(daemon), ["disk_full", "disk_low", "no_fault_tolerance"])
            self.assertEqual(health.get(daemon, "/readyz")[0], 200)

        b.fill()
        wait_until(lambda: health.get(b, "/readyz")[0] == 503)
        unknown = a.refusal("raft.put", **put, timeout_ms=3000)
        self.assertIn(f"the disk is full on voter {fixtures.identity(b)}", unknown.message)
        self.assertEqual(health.get(a, "/readyz"), (503, "cannot write: disk_full\n"))
        self.assertEqual(a.refusal("raft.put", **put, timeout_ms=300).code, 501)
        self.assertNotIn("restore", str(health.doctor(a, "channel")))

        for daemon in (b, c):
            daemon.free()
        wait_until(lambda: all(health.problems(daemon) == ["disk_low"] for daemon in daemons))  # These disks are small.
        c.call("raft.put", **put, timeout_ms=20_000)
        self.assertFalse([one for one in health.doctor(c, "disk") if "full" in one["text"]])


if __name__ == "__main__":
    unittest.main()
