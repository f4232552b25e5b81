"""A change feed that resumes on a daemon started from a disk snapshot, or on a replica that is behind."""

import base64
import shutil

import fixtures
from daemon import Daemon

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
        shutil.copytree(self.daemon.data, self.folder / "image")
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

    def test_a_spare_reports_that_it_is_behind(self):
        spare = self.stack.enter_context(Daemon(self.folder / "spare"))

        def copy(file):
            self.daemon.call("channel.export", channel="kv", to=str(self.folder / file))
            spare.call("channel.import", name="kv", **{"from": str(self.folder / file)})

        self.write("old")
        copy("old.car")
        at = self.write("new")["kv"]
        self.assertEqual(flags(spare, "kv", at), ["behind"])
        self.assertEqual(flags(spare, "kv", as_released(at), wait_ms=60_000), ["behind"])
        self.assertEqual(flags(spare, "kv", self.daemon.call("channel.changes", channel="kv", limit=1)["at"]), ["anew", "behind"])
        accepted = spare.call("channel.changes", channel="kv", since=at)["at"]
        self.assertEqual(flags(spare, "kv", accepted), [])
        copy("new.car")
        self.assertEqual(flags(spare, "kv", at), [])
        self.assertEqual([one["key"] for one in spare.call("channel.changes", channel="kv", since=accepted)["changes"]], ["new"])
