"""Followers of `channel.changes` miss nothing and see nothing twice when lists are compacted.

Run it when you change `engine/channel/change_feed`, `engine/channel/applier_feed`, `engine/compaction/eraser`.
"""

import base64
import json
import random
import subprocess

from daemon import BUILD, PTWOPCTL, Daemon, wait_until
from fixtures import FolderCase, identity
from slow import slow

LARGE = base64.b64encode(random.Random(1).randbytes(600_000)).decode()


class Compaction(FolderCase):
    """An admin and a laptop that exchange files. Their clocks can be moved past the retention period."""

    def setUp(self):
        super().setUp()
        self.clock = self.folder / "clock"
        self.office, self.laptop = self.machine("office"), self.machine("laptop")

    def machine(self, name):
        environment = {"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(self.clock)}
        daemon = Daemon(self.folder / name, environment=environment)
        self.stack.callback(daemon.kill)
        return daemon.start()

    def create(self, kind):
        self.office.call("channel.create", name="c", type=kind, history_ms=60_000)
        self.office.call("channel.grant", channel="c", id=identity(self.laptop), role="write")

    def carry(self, **more):
        path = str(self.folder / "carried.car")
        self.office.call("channel.export", channel="c", to=path)
        self.laptop.call("channel.import", **{"from": path}, **more)

    def end_list(self, kind):
        """Fills the admin's list with more than 16 MiB of superseded values."""
        for value in [LARGE] * 30 + [0]:
            if kind == "log":
                self.office.call("log.del", channel="c", id=self.office.call("log.add", channel="c", value=value)["id"])
            else:
                self.office.call("kv.put", channel="c", key="busy", value=value)

    def compact(self, lists=1):
        """The admin compacts its latest ended list, which makes `lists` in all."""
        self.clock.write_text(str(120 * lists))
        self.office.call("channel.set", channel="c", history_ms=30_000 + lists)  # makes it look at once
        wait_until(lambda: self.office.call("system.stats")["compaction"]["lists"] >= lists)

    def learn_late(self, lists=1):
        self.clock.write_text("3600")
        self.carry()
        wait_until(lambda: self.laptop.call("system.stats")["compaction"]["lists"] >= lists)

    def watch(self, daemon, *words):
        """Starts `ptwopctl watch`, and returns a function that gives the lines printed so far."""
        path = self.folder / f"{daemon.folder.name}.watched"
        with path.open("w") as out:
            process = subprocess.Popen([PTWOPCTL, "--socket", daemon.socket_path, "watch", "c", *words], stdout=out)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return lambda: [json.loads(line) for line in path.read_text().split("\n")[:-1]]

    @slow
    def test_no_log_entry_is_repeated(self):
        self.create("log")
        self.office.call("log.add", channel="c", value="first")
        self.end_list("log")
        self.carry(name="c")
        daemons = (self.office, self.laptop)
        watched = [self.watch(daemon) for daemon in daemons]
        wait_until(lambda: all(lines() for lines in watched))
        saved = [daemon.call("channel.changes", channel="c")["at"] for daemon in daemons]
        self.compact()
        self.learn_late()
        for daemon, lines, at in zip(daemons, watched, saved):
            for _ in range(2):  # The second token no longer names the dropped list.
                page = daemon.call("channel.changes", channel="c", since=at)
                self.assertEqual((page["changes"], page["anew"]), ([], False))
                at = page["at"]
            daemon.restart()
            daemon.call("log.add", channel="c", value="second")
            page = daemon.call("channel.changes", channel="c", since=at)
            self.assertEqual(([change["value"] for change in page["changes"]], page["anew"]), (["second"], False))
            wait_until(lambda lines=lines: lines()[-1].get("value") == "second")
            self.assertEqual([line.get("value") for line in lines()], ["first", "second"])

    def test_a_waiting_follower_learns_of_a_compacted_deletion(self):
        self.create("kv")
        self.office.call("kv.put", channel="c", key="mallory", value="employed")
        self.carry(name="c")
        lines = self.watch(self.laptop, "prefix=mallory")
        wait_until(lines)
        self.office.call("kv.del", channel="c", key="mallory")
        for lists in (1, 2):  # No round after the first has the original deletion.
            self.end_list("kv")
            self.compact(lists)
        self.learn_late(2)
        self.laptop.call("kv.put", channel="c", key="mallory2", value=1)
        wait_until(lambda: lines()[-1].get("key") == "mallory2")
        keys = [line.get("key", "anew") for line in lines()]
        self.assertEqual(keys[-2:], ["anew", "mallory2"])
