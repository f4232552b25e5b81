"""`status`, `doctor` and the console name the members that have gone silent, without reading every list.

Run it when you change `engine/channel/member_activity`, `ctl/status`, `rpc/health`, `http/metrics`.
"""

import json

import health
from daemon import wait_until
from fixtures import identity
from kubo_nodes import free_port
from page_case import BrowserCase
from record_vectors import Key
from retention_case import DAY_MS, RetentionCase
from slow import slow


class Fleet(RetentionCase):
    def setUp(self):
        """All data travels in files. On day 5, only `alive` has written within three days."""
        super().setUp()
        self.office = self.machine("office")
        self.office.call("channel.create", name="readings", type="log", keep_ms=DAY_MS, history_ms=0)
        roles = {"first": "send", "second": "send", "alive": "send", "unused": "write", "reader": "write"}
        self.devices = {name: self.machine(name) for name in roles}
        self.ids = {name: identity(daemon) for name, daemon in self.devices.items()}
        for name, role in roles.items():
            self.office.call("channel.grant", channel="readings", id=self.ids[name], role=role)
            self.office.call("member.name", did=self.ids[name], name=name)
            self.carry("readings", self.office, self.devices[name])
        for name in ("first", "second", "alive", "reader"):
            self.send(name)
        self.office.call("channel.revoke", channel="readings", id=self.ids["reader"], now=True)
        self.office.call("channel.grant", channel="readings", id=self.ids["reader"], role="read")
        self.restart_on_day(2)
        self.assertNotIn("silent", self.info())
        self.restart_on_day(4)
        self.send("alive")
        self.restart_on_day(5)

    def send(self, name):
        self.devices[name].call("log.add", channel="readings", value=1)
        self.carry("readings", self.devices[name], self.office)

    def info(self, **more):
        return self.office.call("channel.info", channel="readings", **more)


class SilentMembers(Fleet):
    def test_they_are_named_until_they_write(self):
        first, second = self.ids["first"], self.ids["second"]
        self.assertEqual(self.info()["silent"], [second, first])
        members = {one["id"]: one for one in self.office.call("channel.members", channel="readings")["members"]}
        self.assertEqual([one for one in members if "active_ms" not in members[one]], [identity(self.office), self.ids["unused"]])
        self.assertEqual(self.office.call("channel.members", channel="readings", silent=True)["members"], [members[first], members[second]])
        self.assertIs(members[first]["silent"], True)

        names = f"second ({second}), first ({first})"
        status = " ".join(self.office.ctl("status").stdout.split())
        self.assertIn(f"Silent 2 members of readings: {names} ptwopctl channel members readings silent=true", status)
        doctor = self.office.ctl("doctor")
        self.assertIn(f"2 members silent for more than three days: {names}", " ".join(doctor.stdout.split()))
        self.assertEqual(doctor.returncode, 0, doctor.stdout)
        listed = self.office.ctl("channel", "members", "readings", "silent=true").stdout
        self.assertEqual([name for name, did in self.ids.items() if did in listed], ["first", "second"])

        self.send("first")
        self.assertEqual(self.info()["silent"], [second])
        self.office.call("channel.revoke", channel="readings", id=second, now=True)
        self.assertNotIn("Silent", self.office.ctl("status").stdout)

    def test_a_metric_counts_them(self):
        self.office.extra += health.with_http()["extra"]
        self.office.restart()
        gauge = 'ptwop_channel_silent_members{channel="readings"}'
        self.assertEqual(health.metrics(self.office)[gauge], 2)
        self.send("first")
        self.send("second")
        self.assertEqual(health.metrics(self.office)[gauge], 0)

    def test_info_can_leave_out_the_lists_that_are_not_cut_off(self):
        self.office.call("channel.revoke", channel="readings", id=self.ids["alive"], now=True)
        whole = self.info()
        cut_off = [one for one in whole["lists"] if "cut" in one]
        self.assertTrue(0 < len(cut_off) < len(whole["lists"]))
        for wait in (True, False):
            short = self.info(all_lists=False, wait=wait)
            self.assertEqual((short["lists"], short["nodes"], short["silent"]), (cut_off, whole["nodes"], whole["silent"]))
        self.assertEqual(json.loads(self.office.ctl("--json", "status").stdout)["channels"][0]["lists"], whole["lists"])


@slow
class Console(Fleet, BrowserCase):
    def test_silent_members_come_first(self):
        for number in range(100):
            self.office.call("channel.grant", channel="readings", id=Key(number).did, role="send")
        self.office.extra += ["--http", f"127.0.0.1:{free_port()}"]
        self.office.restart()
        self.open_console(self.office)
        self.has("2 members silent for more than three days: second, first.")
        silent = [["second", "Silent"], ["first", "Silent"]]
        wait_until(lambda: [row[:2] for row in self.rows("[aria-label=Machines]")[:2]] == silent)
        self.page.wait("(document.querySelector('.findings a[href$=members]').click(), true)")
        wait_until(lambda: len(self.rows("[aria-label=Members]")) == 100)
        self.assertEqual([[row[0], row[2]] for row in self.rows("[aria-label=Members]")[:2]], silent)
        self.page.click("Show all 106 members")
        wait_until(lambda: len(self.rows("[aria-label=Members]")) == 106)
