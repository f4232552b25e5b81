"""What clients see after a restore from backup or `raft.restore`: rising versions, reset feeds, writable partitions.

Run it when you change `engine/consensus/group_restore`, `types/version_jump`, `engine/channel/change_feed`, `store/backup`.
"""

import concurrent.futures
import json
import unittest

import fixtures
import mishaps
import voters
from daemon import RpcError, wait_until
from fixtures import identity

SOMEBODY = "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"
WRITES = {
    "log": lambda value: ("log.add", {"value": value}),
    "count": lambda value: ("count.add", {"key": "k", "by": value}),
    "kv": lambda value: ("kv.put", {"key": "k", "value": value}),
    "doc": lambda value: ("doc.put", {"id": "k", "value": {"n": value}}),
    "raft": lambda value: ("raft.put", {"key": "k", "value": value}),
    "sql": lambda value: ("sql.exec", {"statements": [{"sql": f"create table t{value}(n)"}]}),
}


def write(daemon, kind, value, **more):
    method, params = WRITES[kind](value)
    return daemon.call(method, channel=kind, **params, **more)


class Alone(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)

    def create(self, kind, shared=False):
        self.one.call("channel.create", name=kind, type=kind)
        if shared:
            self.one.call("channel.grant", channel=kind, id=SOMEBODY, role="write")

    def back_up(self, name="backup"):
        self.one.call("system.backup", to=str(self.folder / name))
        return self.folder / name

    def check_numbers_rise(self, shared, resume):
        self.create("raft", shared)
        issued = []

        def issue():
            version = write(self.one, "raft", 1)["version"]
            token = self.one.call("raft.lock", channel="raft", name=f"l{len(issued)}", ttl_ms=60_000)["token"]
            now = (version, token, self.one.call("raft.status", channel="raft")["committed"])
            for before in issued:
                self.assertGreater(version, before[1])
                self.assertGreater(now[2], before[2])
            self.assertLess(max(now), 2**53)
            issued.append(now)

        def restore(backup):
            mishaps.restore(self.one, backup)
            resume()
            issue()

        issue()
        first = self.back_up()
        issue()
        restore(first)
        second = self.back_up("second")
        for backup in (first, second, second, first):
            restore(backup)
        self.one.restart()
        issue()
        self.assertLess(self.one.call("channel.list")["channels"][0]["nodes"], 100, "the jump is not counted as writes")

    def test_the_jump_is_not_counted_as_batches(self):
        for kind in ("raft", "sql"):
            self.create(kind)
            for value in range(3):
                write(self.one, kind, value)
        self.one.call("sql.place", channel="sql", partition="north", voters=[identity(self.one)])
        write(self.one, "sql", 1, partition="north")
        for _ in range(2):
            mishaps.restore(self.one, self.back_up())
            write(self.one, "raft", 1)
            for _ in ("with a loaded partition", "with an idle one"):
                for kind in ("raft", "sql"):
                    self.assertIn(self.one.call("channel.info", channel=kind)["only_here"], range(4, 20))
                self.one.restart()

    def test_the_key_is_known_to_have_a_backup(self):
        self.create("log", shared=True)
        self.assertIn("no backup of its key", str(self.one.call("system.health")))
        mishaps.restore(self.one, self.back_up())
        self.assertNotIn("no backup of its key", str(self.one.call("system.health")))

    def test_numbers_rise_for_a_sole_member(self):
        self.check_numbers_rise(False, lambda: None)

    def test_numbers_rise_after_raft_add(self):
        def resume():
            self.assertEqual(self.one.refusal("raft.put", channel="raft", key="k", value=0, timeout_ms=1).code, 601)
            self.one.call("raft.add", channel="raft", id=identity(self.one))

        self.check_numbers_rise(True, resume)

    def test_numbers_rise_after_raft_restore(self):
        self.check_numbers_rise(True, lambda: self.one.call("raft.restore", channel="raft", timeout_ms=1))

    def test_a_lost_position_resets_the_feed_of_every_type(self):
        def follow(kind, since=None):
            return self.one.call("channel.changes", channel=kind, since=since)

        def versions():
            return {self.one.call("kv.get", channel="kv", key="k")["version"], self.one.call("doc.get", channel="doc", id="k")["version"]}

        for kind in WRITES:
            self.create(kind)
            write(self.one, kind, 1)
        backup = self.back_up()
        kept = {kind: follow(kind) for kind in WRITES}
        for kind in WRITES:
            write(self.one, kind, 2)
        lost_versions = versions()
        lost = {kind: follow(kind)["at"] for kind in WRITES}
        mishaps.restore(self.one, backup)
        for kind in WRITES:
            with self.subTest(kind):
                page = follow(kind, lost[kind])
                self.assertEqual((page["anew"], page["changes"]), (True, kept[kind]["changes"]))
                self.assertEqual(follow(kind, kept[kind]["at"])["anew"], kind in ("raft", "sql"))
                write(self.one, kind, 2)
                page = follow(kind, page["at"])
                self.assertFalse(page["anew"])
                self.assertTrue(page["changes"])
        self.assertFalse(versions() & lost_versions, "repeating a lost write gives it a new version")

    def restored_partitions(self):
        self.create("sql", shared=True)
        for partition in ("main", "north", "south"):
            write(self.one, "sql", 1, partition=partition)
        mishaps.restore(self.one, self.back_up())

    def test_raft_add_resumes_every_partition(self):
        self.restored_partitions()
        self.one.call("raft.add", channel="sql", id=identity(self.one))
        for partition in ("main", "north", "south", "new"):
            write(self.one, "sql", 2, partition=partition)

    def test_all_partitions_are_restored_with_one_call(self):
        self.restored_partitions()
        self.one.call("raft.restore", channel="sql", partition="south", timeout_ms=1)
        write(self.one, "sql", 3, partition="south")
        for expected in (["restored", "restored", "has_quorum"], ["has_quorum"] * 3):
            result = self.one.call("raft.restore", channel="sql", partition="*", timeout_ms=500)
            self.assertEqual(
                [(one["partition"], one["outcome"]) for one in result["partitions"]], list(zip(("main", "north", "south"), expected))
            )
            self.assertTrue(result["ok"])
        for partition in ("main", "north", "south", "new"):
            write(self.one, "sql", 2, partition=partition)

    def test_a_waiting_follower_is_reset(self):
        self.restored_partitions()
        pool = self.stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        for partition in ("north", "main"):
            follower = self.stack.enter_context(self.one.connect(timeout_s=50))  # fails before the wait ends by itself
            at = follower.call("channel.changes", channel="sql", prefix=partition)["at"]
            page = pool.submit(follower.call, "channel.changes", channel="sql", prefix=partition, since=at, wait_ms=60_000)
            self.one.call("raft.restore", channel="sql", partition=partition, timeout_ms=300)
            self.assertTrue(page.result()["anew"])
            self.assertEqual([change["partition"] for change in page.result()["changes"]], [partition])
        self.one.stop()

    def test_access_tokens_are_restored(self):
        self.one.call("token.add", name="dashboard", role="read")
        tokens = (self.one.data / "http-tokens").read_bytes()
        listed = self.one.call("token.list")
        mishaps.restore(self.one, self.back_up(), "--access", "keep")
        self.assertEqual(self.one.call("token.list"), listed)
        self.assertEqual((self.one.data / "http-tokens").read_bytes(), tokens)

    def test_healthy_channels_verify(self):
        for kind in ("raft", "sql"):
            self.create(kind)
            write(self.one, kind, 1)
            done = self.one.ctl("channel", "verify", kind)
            self.assertEqual(done.returncode, 0, done.stdout)


class Together(fixtures.TrioCase):
    @classmethod
    def setUpClass(cls):
        fixtures.set_up_trio()

    def test_a_reader_follows_each_restore_of_one_backup(self):
        """Each restore draws its era at random, so some of these draw an earlier one than the reader has seen."""
        fixtures.share(self.name, "raft", self.a, self.b, role="read")
        self.a.call("system.backup", to=str(self.a.folder / "backup"))

        def read():
            try:
                return self.b.call("raft.get", channel=self.name, key="k", timeout_ms=500)["value"]
            except RpcError as error:
                if error.code not in (102, 601):
                    raise

        for number in range(5):
            mishaps.restore(self.a, self.a.folder / "backup")
            if number > 0:  # The reader has the write of the last round.
                self.a.call("raft.restore", channel=self.name, timeout_ms=1, force=True)
            self.a.call("raft.put", channel=self.name, key="k", value=number)
            wait_until(lambda: read() == number)  # noqa: B023

    def test_partitions_that_are_elsewhere(self):
        """`far` has one voter, which is no admin."""
        a, b = self.a, self.b
        fixtures.share("sql", "sql", a, b)
        write(b, "sql", 1)
        b.call("sql.place", channel="sql", partition="far", voters=[identity(b)], timeout_ms=60_000)
        write(b, "sql", 1, partition="far")
        wait_until(lambda: a.call("sql.partitions", channel="sql")["entries"][1]["voters"] == [identity(b)])
        for _ in ("without a temporary copy", "with one"):
            self.assertIn("replicate: far in the channel sql.", a.ctl("backup", a.folder / "partial").stderr)
            tx = a.call("sql.begin", channel="sql", partition="far", wait_ms=60_000)["tx"]
            a.call("sql.rollback", tx=tx)
        self.assertNotIn("warning", b.call("system.backup", to=str(b.folder / "backup")))
        mishaps.restore(b, b.folder / "backup")
        wait_until(lambda: voters.states(b, "sql") == ["leader"])
        b.call("raft.restore", channel="sql", partition="far", timeout_ms=300)
        write(b, "sql", 2, partition="far")

        self.c.call("channel.join", address=a.call("channel.info", channel="sql")["address"], name="sql")
        fixtures.wait_for(self.c, "sql", a.call("channel.grant", channel="sql", id=identity(self.c), role="admin")["at"])

        def restore_all():
            done = self.c.ctl("--json", "raft", "restore", "sql", "partition=*", "timeout_ms=60000")
            return done.returncode, [one["outcome"] for one in json.loads(done.stdout)["partitions"]]

        b.kill()
        self.addCleanup(b.start)
        wait_until(lambda: restore_all() == (1, ["has_quorum", "failed"]))


if __name__ == "__main__":
    unittest.main()
