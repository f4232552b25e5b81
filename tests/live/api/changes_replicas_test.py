"""A change feed that resumes on a daemon started from a disk snapshot, or on a replica that is behind.

Run it when you change `engine/channel/change_feed`, `rpc/feed_cursor`.
"""

import base64
import shutil
import subprocess

import fixtures
from daemon import BUILD, PTWOPCTL, Daemon

WRITES = {
    "kv": lambda name: ("kv.put", {"key": name, "value": 1}),
    "log": lambda name: ("log.add", {"value": name}),
    "raft": lambda name: ("raft.put", {"key": name, "value": 1}),
    "sql": lambda name: ("sql.exec", {"statements": [{"sql": f"CREATE TABLE {name}(a)"}]}),
}


def as_released(at):
    """Removes what release 0.3.0 did not put into a cursor."""
    return base64.urlsafe_b64encode(base64.urlsafe_b64decode(at + "==")[:-17]).decode().rstrip("=")


def flags(daemon, channel, since, **more):
    page = daemon.call("channel.changes", channel=channel, since=since, **more)
    return [name for name in ("anew", "behind") if page.get(name)]


class Resume(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.daemon = self.stack.enter_context(Daemon(self.folder / "first"))
        for kind in WRITES:
            self.daemon.call("channel.create", name=kind, type=kind, public=True)

    def write(self, name):
        """Writes to each channel, and returns their cursors."""
        for kind, write in WRITES.items():
            method, params = write(name)
            self.daemon.call(method, channel=kind, **params)
        return {kind: self.daemon.call("channel.changes", channel=kind)["at"] for kind in WRITES}

    def test_a_disk_snapshot_resets_only_the_followers_that_saw_more(self):
        before = self.write("kept")
        self.daemon.stop()
        self.daemon.disk_snapshot(self.folder / "image")
        self.daemon.start()
        after = self.write("lost")
        self.daemon.stop()
        shutil.rmtree(self.daemon.data)
        (self.folder / "image").rename(self.daemon.data)
        self.daemon.start()
        for name in ("fewer", "as_many", "more"):
            for kind in WRITES:
                with self.subTest(kind=kind, writes=name):
                    self.assertEqual(flags(self.daemon, kind, after[kind]), ["anew"])
                    self.assertEqual(flags(self.daemon, kind, before[kind]), [])
                    self.assertEqual(flags(self.daemon, kind, as_released(before[kind])), [])
            self.write(name)

    def test_a_disk_snapshot_is_noticed_at_the_empty_entry_of_a_new_leader(self):
        self.daemon.stop()
        self.daemon.disk_snapshot(self.folder / "image")
        cursors = []
        for name in ("lost", "other"):
            shutil.rmtree(self.daemon.data)
            shutil.copytree(self.folder / "image", self.daemon.data)
            self.daemon.start()
            self.write(name)
            self.daemon.restart().call("raft.get", channel="raft", key=name)
            cursors.append(self.daemon.call("channel.changes", channel="raft")["at"])
            self.assertEqual([flags(self.daemon, "raft", at) for at in reversed(cursors)], [[], ["anew"]][: len(cursors)])
            self.daemon.stop()

    def test_a_cursor_that_awaits_too_many_positions_is_reset(self):
        at = base64.urlsafe_b64decode(self.write("one")["kv"] + "==")
        forged = at[:-17] + (b"\1" * 16 + b"\0") * 150_000 + at[-17:]
        self.assertEqual(flags(self.daemon, "kv", base64.urlsafe_b64encode(forged).decode().rstrip("=")), ["anew"])

    def start_spare(self):
        """Returns a replica that lacks the last write, and a cursor that covers that write."""
        clock = {"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(self.folder / "clock")}
        self.spare = self.stack.enter_context(Daemon(self.folder / "spare", environment=clock))
        self.write("old")
        self.copy_to_spare()
        self.daemon.stop()
        self.daemon.disk_snapshot(self.folder / "image")
        self.daemon.start()
        return self.spare, self.write("new")["kv"]

    def copy_to_spare(self):
        self.daemon.call("channel.export", channel="kv", to=str(self.folder / "kv.car"))
        self.spare.call("channel.import", name="kv", **{"from": str(self.folder / "kv.car")})

    def test_a_spare_reports_that_it_is_behind(self):
        spare, at = self.start_spare()
        self.assertEqual(flags(spare, "kv", at), ["behind"])
        self.assertEqual(flags(spare, "kv", as_released(at), wait_ms=60_000), ["behind"])
        self.assertEqual(flags(spare, "kv", self.daemon.call("channel.changes", channel="kv", limit=1)["at"]), ["anew", "behind"])
        accepted = spare.call("channel.changes", channel="kv", since=at)["at"]
        self.assertEqual(flags(spare, "kv", accepted), [])
        self.copy_to_spare()
        self.assertEqual(flags(spare, "kv", at), [])
        self.assertEqual([one["key"] for one in spare.call("channel.changes", channel="kv", since=accepted)["changes"]], ["new"])
        (self.folder / "clock").write_text("600")
        self.assertEqual(flags(spare, "kv", accepted), [])

    def test_watch_warns_of_a_spare_that_is_behind(self):
        spare, at = self.start_spare()
        command = [PTWOPCTL, "--socket", spare.socket_path, "watch", "kv", f"since={at}"]
        watch = self.stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.stack.callback(watch.kill)
        self.assertIn("lacks writes", watch.stdout.readline())

    def test_a_follower_that_continues_on_a_spare_is_reset_if_the_writes_never_arrive(self):
        spare, at = self.start_spare()
        for _ in range(2):
            at = spare.call("channel.changes", channel="kv", since=at)["at"]
        self.assertEqual(flags(spare, "kv", at), [])
        (self.folder / "clock").write_text("600")
        page = spare.call("channel.changes", channel="kv", since=at)
        self.assertEqual((page["anew"], [one["key"] for one in page["changes"]]), (True, ["old"]))
        self.assertEqual(flags(spare, "kv", page["at"]), [])

    def test_a_follower_that_continues_on_a_spare_is_reset_if_other_writes_arrive(self):
        spare, at = self.start_spare()
        at = spare.call("channel.changes", channel="kv", since=at)["at"]
        self.daemon.stop()
        shutil.rmtree(self.daemon.data)
        (self.folder / "image").rename(self.daemon.data)
        self.daemon.start()
        self.write("other")
        self.copy_to_spare()
        self.assertEqual(flags(spare, "kv", at), ["anew"])
