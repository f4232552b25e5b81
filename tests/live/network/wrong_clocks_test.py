"""With system clocks that are wrong by hours, writes still win and expire as usual.

Run it when you change `types/lww`, `types/lww_type`, `engine/channel/stamps`.
"""

import time
import unittest

from daemon import BUILD, Daemon, RpcError, wait_until
from fixtures import FolderCase, identity
from slow import slow

SHIM = BUILD / "tests/live/libwrong_clock.so"
HOUR_S = 3600


class Clocks(FolderCase):
    """Two machines that hand each other files, so that nothing waits for a network."""

    def setUp(self):
        super().setUp()
        self.one, self.two = self.machine("one"), self.machine("two")
        address = self.one.call("channel.create", name="c", type="kv", public=True)["address"]
        self.one.call("channel.grant", channel="c", id=identity(self.two), role="write")
        self.carry(self.one, self.two, name="c")
        self.assertEqual(self.two.call("channel.info", channel="c")["address"], address)

    def machine(self, name):
        environment = {"LD_PRELOAD": str(SHIM), "PTWOP_WRONG_CLOCK": str(self.folder / f"{name}.clock")}
        daemon = Daemon(self.folder / name, environment=environment)
        self.stack.callback(daemon.kill)
        return daemon.start()

    def set_clock(self, daemon, offset_s, down=False):
        """`down`: it is wrong from a start on, as on a board without a battery."""
        if down:
            daemon.stop()
        (self.folder / f"{daemon.folder.name}.clock").write_text(str(offset_s))
        if down:
            daemon.start()

    def carry(self, source, target, **more):
        path = str(self.folder / "carried.car")
        source.call("channel.export", channel="c", to=path)
        target.call("channel.import", **{"from": path}, **more)

    def value(self, daemon, key="k"):
        try:
            return daemon.call("kv.get", channel="c", key=key)["value"]
        except RpcError as error:
            self.assertEqual(error.code, 102)
            return None

    def put(self, daemon, value, **more):
        daemon.call("kv.put", channel="c", key="k", value=value, **more)
        self.assertEqual(self.value(daemon), value)  # what was answered is what the next read shows

    def test_raft_ttls_count_downtime_and_ignore_the_wall_clock(self):
        self.one.call("channel.create", name="r", type="raft")
        self.one.call("raft.put", channel="r", key="long", value=1, ttl_ms=HOUR_S * 1000)
        self.one.call("raft.put", channel="r", key="short", value=1, ttl_ms=1000)
        self.one.kill()
        time.sleep(1)  # the short TTL ends while the daemon is down
        self.set_clock(self.one, 365 * 24 * HOUR_S)
        self.one.start()
        self.assertEqual([entry["key"] for entry in self.one.call("raft.list", channel="r")["entries"]], ["long"])

    def test_a_clock_that_is_an_hour_behind(self):
        self.put(self.one, "first")
        self.one.call("kv.put", channel="c", key="gone", value=1)
        self.carry(self.one, self.two)
        self.set_clock(self.two, -HOUR_S, down=True)
        self.put(self.two, "second")
        self.two.call("kv.del", channel="c", key="gone")
        self.assertIsNone(self.value(self.two, "gone"))
        self.carry(self.two, self.one)
        self.assertEqual(self.value(self.one), "second")
        self.assertIsNone(self.value(self.one, "gone"))
        self.assertEqual(self.one.call("kv.get", channel="c", key="k", siblings=True)["siblings"], [])
        self.set_clock(self.two, 0)
        self.put(self.two, "third")
        self.carry(self.two, self.one)
        self.assertEqual(self.value(self.one), "third")

    @slow
    def test_a_clock_that_was_two_hours_ahead_for_a_moment(self):
        self.put(self.one, "first")
        self.carry(self.one, self.two)
        self.set_clock(self.two, 2 * HOUR_S)
        self.put(self.two, "ahead")
        self.set_clock(self.two, 0)
        self.put(self.two, "second")
        self.carry(self.two, self.one)
        wait_until(lambda: self.value(self.one) == "second", 60)  # it waits for what its writer had seen
        self.put(self.one, "third")
        self.carry(self.one, self.two)
        self.assertEqual(self.value(self.two), "third")
        for daemon in (self.one, self.two):  # two hours later
            self.set_clock(daemon, 2 * HOUR_S)
        self.carry(self.two, self.one)
        nodes = self.two.call("channel.info", channel="c")["nodes"]
        wait_until(lambda: self.one.call("channel.info", channel="c")["nodes"] == nodes, 60)
        self.assertEqual([self.value(daemon) for daemon in (self.one, self.two)], ["third", "third"])

    def test_a_value_lives_as_long_as_was_said(self):
        self.set_clock(self.two, 2 * HOUR_S)
        self.put(self.two, "ahead")
        self.set_clock(self.two, -HOUR_S)
        started = time.monotonic()
        self.put(self.two, "short", ttl_ms=3000)
        wait_until(lambda: self.value(self.two) is None, 60)
        self.assertGreater(time.monotonic() - started, 2.9)


if __name__ == "__main__":
    unittest.main()
