"""A clock that jumps forward erases nothing until another member's clock or uptime confirms it.

Run it when you change `engine/turn/trusted_clock`, `engine/channel/redating`, `engine/services/maintenance`.
"""

import json
import os
import unittest

import kubo_nodes
from daemon import BUILD, Daemon, wait_until
from fixtures import FolderCase, identity, needs_kubo, share

DAY_S = 86400
ENTRIES = 20


class ClockJump(FolderCase):
    def machine(self, name, *extra, kubo=None):
        daemon = Daemon(
            self.folder / name,
            kubo=kubo,
            extra=extra,
            environment={
                "LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"),
                "PTWOP_WRONG_CLOCK": str(self.folder / f"{name}.clock"),
            },
        )
        self.stack.callback(daemon.kill)
        return daemon.start()

    def set_days(self, daemon, days):
        fresh = self.folder / "fresh.clock"
        fresh.write_text(str(days * DAY_S))
        fresh.replace(self.folder / f"{daemon.folder.name}.clock")

    def restart_at(self, daemon, days):
        daemon.stop()
        self.set_days(daemon, days)
        daemon.start()

    def carry(self, source, target, **more):
        path = str(self.folder / "carried.car")
        source.call("channel.export", channel="audit", to=path)
        target.call("channel.import", **{"from": path}, **more)

    def admin_with_log(self, *extra):
        """An admin whose log keeps entries for a year, and holds some from a writer that is gone."""
        admin, writer = self.machine("admin", *extra), self.machine("writer")
        admin.call("channel.create", name="audit", type="log", keep_ms=365 * DAY_S * 1000, history_ms=0)
        admin.call("channel.grant", channel="audit", id=identity(writer), role="write")
        self.carry(admin, writer, name="audit")
        for _ in range(ENTRIES):
            writer.call("log.add", channel="audit", value=os.urandom(1000).hex())
        self.carry(writer, admin)
        return admin

    def jump(self, daemon):
        return daemon.call("system.info").get("clock_jump")

    def compacted(self, daemon):
        return daemon.call("system.stats")["compaction"]["lists"]

    def clock_notes(self, daemon):
        return " ".join(one["text"] for one in json.loads(daemon.ctl("--json", "doctor").stdout) if one["check"] == "clock")

    def test_a_wrong_clock_only_hides_entries(self):
        admin = self.admin_with_log()
        self.set_days(admin, 1825)
        admin.call("channel.set", channel="audit", history_ms=0)  # makes it look for lists to compact
        wait_until(lambda: self.jump(admin)["uptime_left_ms"] < (DAY_S - 1) * 1000)
        self.assertEqual(admin.call("log.list", channel="audit")["entries"], [])
        self.assertRegex(self.clock_notes(admin), r"erasure is held back: the clock is 182\d days ahead")
        self.assertEqual(admin.refusal("channel.purge", channel="audit").data["kind"], "overloaded")
        self.set_days(admin, 0)
        self.assertEqual(len(admin.call("log.list", channel="audit")["entries"]), ENTRIES)
        self.assertNotIn("held back", self.clock_notes(admin))

    def test_a_board_without_a_clock_counts_on_from_its_data_folder(self):
        office, sensor = self.machine("office"), self.machine("sensor")
        office.call("channel.create", name="audit", type="log", keep_ms=DAY_S * 1000, history_ms=0)
        office.call("channel.grant", channel="audit", id=identity(sensor), role="send")
        self.carry(office, sensor, name="audit")
        for boot in range(2):
            self.restart_at(sensor, -20_000)
            sensor.call("log.add", channel="audit", value=boot)
            self.assertIn("not set", self.clock_notes(sensor))
        self.carry(sensor, office)
        self.assertEqual({one["value"] for one in office.call("log.list", channel="audit")["entries"]}, {0, 1})
        self.set_days(sensor, 0)
        wait_until(lambda: "not set" not in self.clock_notes(sensor))

    def test_a_board_that_was_off_for_longer_than_keep_ms_loses_no_reading(self):
        office, sensor = self.machine("office"), self.machine("sensor")
        office.call("channel.create", name="audit", type="log", keep_ms=DAY_S * 1000, history_ms=0)
        office.call("channel.grant", channel="audit", id=identity(sensor), role="send")
        self.carry(office, sensor, name="audit")
        self.restart_at(office, 5)
        self.restart_at(sensor, -20_000)
        sensor.call("log.add", channel="audit", value="without a clock")
        self.set_days(sensor, 5)
        sensor.call("log.add", channel="audit", value="with one")

        def readings():
            self.carry(sensor, office)
            return [one["value"] for one in office.call("log.list", channel="audit")["entries"]]

        wait_until(lambda: readings() == ["without a clock", "with one"])

    def test_a_board_without_a_clock_counts_on_from_its_last_write_after_a_power_cut(self):
        sensor = self.machine("sensor")
        sensor.call("channel.create", name="audit", type="log")
        (self.folder / "sensor.clock").write_text("7200")
        sensor.call("log.add", channel="audit", value=1)
        sensor.kill()
        self.set_days(sensor, -20_000)
        sensor.start().call("channel.create", name="later", type="log")
        sensor.call("log.add", channel="later", value=2)
        self.assertEqual(sensor.call("query.run", sql="SELECT later.time_ms >= audit.time_ms FROM later, audit")["rows"], [[1]])

    def test_a_board_without_a_clock_takes_an_admins_time_and_does_not_confirm_it(self):
        kubo = kubo_nodes.KuboNode(needs_kubo(), self.folder / "kubo")
        self.stack.callback(kubo.kill)
        kubo.start()
        office, sensor = self.machine("office", kubo=kubo), self.machine("sensor", kubo=kubo)
        share("audit", "log", office, sensor)
        sensor.stop()
        self.restart_at(office, 5)
        later = office.call("log.add", channel="audit", value="five days later")["at"]
        self.set_days(sensor, -20_000)
        sensor.start().call("channel.wait", channel="audit", at=later, timeout_ms=60_000)
        wait_until(lambda: "behind" in self.clock_notes(office))
        self.assertTrue(self.jump(office) and self.jump(sensor))
        office.stop()
        sensor.restart().call("log.add", channel="audit", value="after a reboot")
        self.assertTrue(self.jump(sensor))

    def test_uptime_confirms_the_time_over_restarts(self):
        admin = self.admin_with_log("--trust-clock-after", "1h")
        self.restart_at(admin, 400)
        wait_until(lambda: self.jump(admin)["uptime_left_ms"] < 3_600_000 - 300)
        for end in (admin.stop, admin.kill):
            left_ms = self.jump(admin)["uptime_left_ms"]
            if end == admin.kill:  # it saves its uptime every second
                wait_until(lambda left_ms=left_ms: self.jump(admin)["uptime_left_ms"] < left_ms - 1500)
                admin.call("system.info")  # the turn that saved it has ended
                left_ms -= 500
            end()
            admin.start()
            self.assertLessEqual(self.jump(admin)["uptime_left_ms"], left_ms)
        admin.extra = ["--trust-clock-after", "1s"]
        admin.restart()
        self.assertIsNone(self.jump(admin))

    def test_data_goes_once_the_time_is_confirmed(self):
        admin = self.admin_with_log("--trust-clock-after", "1s")
        self.set_days(admin, 400)
        wait_until(lambda: self.compacted(admin))

    def test_another_member_confirms_the_time(self):
        kubo = kubo_nodes.KuboNode(needs_kubo(), self.folder / "kubo")
        self.stack.callback(kubo.kill)
        kubo.start()
        one, member, stranger = (self.machine(name, kubo=kubo) for name in ("one", "member", "stranger"))
        address = share("c", "kv", one, member, public=True)
        stranger.call("channel.join", address=address, name="c")
        self.restart_at(one, 7)
        wait_until(lambda: one.call("channel.info", channel="c")["listening"])
        # An equal clock from one peer can keep the other silent for minutes. A daemon that starts always sends its own.
        self.restart_at(stranger, 7)
        self.restart_at(member, 0)

        def heard():
            return {peer["id"] for peer in one.call("channel.info", channel="c")["peers"]}

        wait_until(lambda: heard() == {identity(member), identity(stranger)})
        self.assertIsNotNone(self.jump(one))
        self.restart_at(member, 7)
        wait_until(lambda: not self.jump(one) and not self.jump(member))


if __name__ == "__main__":
    unittest.main()
