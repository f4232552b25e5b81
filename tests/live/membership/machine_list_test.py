"""The table of machines: `member.list`, its form on a terminal, the metric of last writes, and `ptwop_members`.

Run it when you change `engine/channel/last_writes`, `rpc/methods/member_list`, `ctl/machine_table`, `http/metrics`, `sql/query`.
"""

import contextlib
import fcntl
import json
import os
import pty
import struct
import subprocess
import termios
import time
import unittest

import health
from daemon import PATIENCE_S, PTWOPCTL, wait_until
from fixtures import identity
from own_schema_case import DevicesCase
from record_vectors import Key
from retention_case import DAY_MS, RetentionCase, Secret


def row_of(daemon, machine):
    return next(one for one in daemon.call("member.list")["members"] if one["id"] == identity(machine))


def wrote(daemon, machine):
    """The machine's last write in each channel, as `daemon` reports it."""
    return {one["channel"]: one.get("wrote_ms") for one in row_of(daemon, machine)["roles"]}


def on_terminal(daemon, columns):
    """The lines of `ptwopctl member list`."""
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
    process = subprocess.Popen([PTWOPCTL, "--socket", daemon.socket_path, "member", "list"], stdout=slave)
    os.close(slave)
    out = b""
    with open(master, "rb", buffering=0) as terminal, contextlib.suppress(OSError):  # EIO: the process has ended.
        while chunk := terminal.read(65536):
            out += chunk
    assert process.wait(PATIENCE_S) == 0
    return out.decode().splitlines()


def next_millisecond():
    time.sleep(0.002)


class Office(RetentionCase):
    """All data travels in files."""

    def setUp(self):
        super().setUp()
        self.office = self.machine("office")
        self.office.call("channel.create", name="readings", type="log", keep_ms=DAY_MS, history_ms=0)

    def member(self, name, role, channel="readings"):
        daemon = self.machine(name)
        self.office.call("channel.grant", channel=channel, id=identity(daemon), role=role)
        self.office.call("member.name", did=identity(daemon), name=name, share=True)
        self.carry(channel, self.office, daemon)
        return daemon

    def send(self, station):
        """Returns the time of the new entry."""
        station.call("log.add", channel="readings", value=1)
        self.carry("readings", station, self.office)
        return self.query("SELECT max(time_ms) FROM readings")[0][0]

    def query(self, sql):
        return self.office.call("query.run", sql=sql)["rows"]

    def serve_http(self):
        self.office.extra += health.with_http()["extra"]
        self.office.restart()


class LastWrite(Office):
    def test_it_outlasts_restarts_and_expiry_and_shows_on_a_hub(self):
        roof, hub = self.member("roof", "send"), self.member("hub", "relay")
        self.assertEqual(wrote(self.office, roof), {"readings": 0})
        self.assertNotIn("wrote_ms", row_of(self.office, roof))
        written = self.send(roof)
        self.carry("readings", self.office, hub)
        for daemon in (self.office, roof, hub):
            self.assertEqual(row_of(daemon, roof)["wrote_ms"], written)
        self.assertEqual(wrote(self.office, hub), {"readings": None})

        stored = len(self.export(self.office, "readings").read_bytes())
        self.restart_on_day(4)
        wait_until(lambda: len(self.export(self.office, "readings").read_bytes()) != stored)
        self.assertEqual(self.query("SELECT count(*) FROM readings"), [[0]])
        self.office.restart()
        late = self.member("late", "read")
        for daemon in (self.office, late):
            wait_until(lambda daemon=daemon: wrote(daemon, roof) == {"readings": written})
            self.assertEqual(wrote(daemon, self.office), {"readings": 0})

    def test_a_sensor_knows_only_its_own(self):
        sensor = self.machine("sensor")
        self.office.call("channel.grant", channel="readings", id=identity(sensor), role="send")
        sensor.call("channel.join", address=self.office.call("channel.info", channel="readings")["address"], name="readings", carry=False)
        self.carry("readings", self.office, sensor)
        self.assertEqual((wrote(sensor, sensor), wrote(sensor, self.office)), ({"readings": 0}, {"readings": None}))

    def test_copies_and_tombstones_are_no_writes(self):
        self.office.call("channel.create", name="settings", type="kv", history_ms=0, public=True)
        secret = Secret()
        for key in ("kept", "deleted"):
            self.office.call("kv.put", channel="settings", key=key, value=secret.value if key == "deleted" else 1)
        self.office.call("kv.del", channel="settings", key="deleted")
        before = wrote(self.office, self.office)
        self.restart_on_day(4)
        self.wait_erased(self.office, "settings", secret)
        self.assertEqual(wrote(self.office, self.office), before)

    def test_the_release_of_an_ephemeral_document_is_no_write(self):
        self.office.call("channel.create", name="present", type="doc")
        with self.office.connect() as client:
            client.call("doc.put", channel="present", id="me", value={}, held=True)
            before = wrote(self.office, self.office)
            next_millisecond()
        wait_until(lambda: self.query("SELECT id FROM present") == [])
        self.assertEqual(wrote(self.office, self.office), before)
        self.office.restart()
        self.assertEqual(wrote(self.office, self.office), before)
        self.office.call("doc.put", channel="present", id="other", value={})
        self.assertGreater(wrote(self.office, self.office)["present"], before["present"])

    def test_reappended_writes_keep_their_time(self):
        roof = self.member("roof", "write")
        self.send(roof)
        roll_back = self.snapshot(roof)
        self.send(roof)
        roll_back()
        roof.call("log.add", channel="readings", value=2)
        before = wrote(roof, roof)
        self.carry("readings", self.office, roof)

        def has_all_entries():
            self.carry("readings", roof, self.office)
            return self.query("SELECT count(*) FROM readings") == [[3]]

        wait_until(has_all_entries)
        self.assertTrue(any("cut" in one for one in self.office.call("channel.info", channel="readings")["lists"]))
        self.assertEqual((wrote(roof, roof), wrote(self.office, roof)), (before, before))

    def test_a_write_from_the_future_does_not_hide_later_ones(self):
        self.restart_on_day(1000)
        self.office.call("log.add", channel="readings", value=1)
        future = row_of(self.office, self.office)["wrote_ms"]
        self.restart_on_day(0)
        self.assertEqual(wrote(self.office, self.office), {"readings": 0})
        self.office.call("log.add", channel="readings", value=2)
        self.assertLess(row_of(self.office, self.office)["wrote_ms"], future - 999 * DAY_MS)

    def test_raft_and_sql_channels_count_writes_but_not_locks_or_expiries(self):
        for kind in ("raft", "sql"):
            self.office.call("channel.create", name=kind, type=kind)
        self.assertEqual(wrote(self.office, self.office), {"raft": 0, "readings": 0, "sql": 0})
        self.office.call("sql.exec", channel="sql", statements=[{"sql": "CREATE TABLE t(a)"}])
        self.office.call("raft.put", channel="raft", key="a", value=1, ttl_ms=100)
        before = wrote(self.office, self.office)
        self.assertTrue(before["raft"] and before["sql"])
        wait_until(lambda: self.office.call("raft.list", channel="raft")["entries"] == [])
        self.office.call("raft.lock", channel="raft", name="job", ttl_ms=60_000)
        self.assertEqual(wrote(self.office, self.office), before)
        self.office.call("raft.put", channel="raft", key="b", value=1)
        after = wrote(self.office, self.office)
        self.assertGreater(after["raft"], before["raft"])
        self.office.restart()
        wait_until(lambda: wrote(self.office, self.office) == after)


class Metric(Office):
    def test_each_member_that_may_write_has_a_series(self):
        roof, _ = self.member("roof", "send"), self.member("hub", "relay")
        unused, name = Key("unused").did, 'a "b" \\ ü'
        self.office.call("channel.grant", channel="readings", id=unused, role="send")
        self.office.call("member.name", did=unused, name=name)
        written = self.send(roof)
        self.serve_http()

        def series(did, name, role):
            return f'ptwop_member_last_write_timestamp_seconds{{channel="readings",id="{did}",name="{name}",role="{role}"}}'

        self.assertEqual(
            {key: value for key, value in health.metrics(self.office).items() if key.startswith("ptwop_member_")},
            {
                series(identity(roof), "roof", "send"): written // 1000,
                series(unused, r"a \"b\" \\ ü", "send"): 0,
                series(identity(self.office), "", "admin"): 0,
            },
        )
        token = self.office.call("token.add", name="limited", role="read", channels=["readings"])["token"]
        self.assertEqual(health.get(self.office, "/metrics", Authorization=f"Bearer {token}")[0], 403)


class Names(Office):
    JOIN = "SELECT name, roles FROM readings JOIN ptwop_members USING (writer)"

    def test_a_writer_keeps_its_name_after_a_revocation(self):
        roof = self.member("roof", "send")
        self.send(roof)
        self.assertEqual(self.query(self.JOIN), [["roof", '{"readings":"send"}']])
        self.office.call("member.revoke", member="roof", now=True)
        self.assertEqual(self.query(self.JOIN), [["roof", "{}"]])
        self.office.call("member.name", did=identity(roof), name="old roof")
        self.assertEqual(self.query(self.JOIN), [["old roof", "{}"]])
        self.assertEqual(self.query("SELECT writer FROM main.PTWOP_MEMBERS WHERE name IS NULL"), [[identity(self.office)]])

    def test_a_join_scans_the_channel_once(self):
        for tables in ("readings JOIN ptwop_members", "ptwop_members JOIN readings", "readings LEFT JOIN ptwop_members"):
            for rest in ("", "WHERE name = 'roof'", "WHERE time_ms > 5", "GROUP BY writer", "ORDER BY name"):
                plan = self.query(f"EXPLAIN QUERY PLAN SELECT name, value FROM {tables} USING (writer) {rest}")
                self.assertRegex("\n".join(step[-1] for step in plan), "^SCAN readings.*\nSEARCH ptwop_members USING PRIMARY KEY")

    def test_a_client_sees_only_the_names_in_its_channels(self):
        self.office.call("channel.create", name="payroll", type="kv")
        self.office.call("channel.create", name="board", type="kv", public=True)
        roof = self.member("roof", "send")
        self.member("accountant", "write", "payroll")
        self.office.call("channel.grant", channel="payroll", id=identity(roof), role="read")
        self.office.call("member.name", did=identity(roof), name="local name")
        self.serve_http()
        self.office.call("gateway.open", channel="board")

        def names(**limits):
            token = self.office.call("token.add", name=str(len(limits)), role="read", **limits)["token"]
            return post({"Authorization": f"Bearer {token}"})

        def post(headers):
            sql = "SELECT name, roles FROM ptwop_members WHERE writer != ? ORDER BY name"
            status, body = health.post(self.office, "/query", {"sql": sql, "args": [identity(self.office)]}, **headers)
            return json.loads(body)["rows"] if status == 200 else status

        self.assertEqual(names(), [["accountant", '{"payroll":"write"}'], ["local name", '{"payroll":"read","readings":"send"}']])
        self.assertEqual(names(channels=["readings"]), [["roof", '{"readings":"send"}']])
        self.assertEqual(names(channels=["payroll"], prefixes=["a/"]), 403)
        self.assertEqual(post({}), 401)

    def test_a_channel_of_that_name_stays_readable(self):
        self.office.call("channel.create", name="ptwop_members", type="kv")
        self.office.call("kv.put", channel="ptwop_members", key="a", value=1)
        self.assertEqual(self.query("SELECT key FROM ptwop_members"), [["a"]])


class Terminal(Office):
    def test_each_machine_has_a_row_that_fits(self):
        roof = self.member("roof", "send")
        self.send(roof)
        twins = [Key(number).did for number in range(2)]
        for channel in ("inspections", "maintenance-notes"):
            self.office.call("channel.create", name=channel, type="doc")
            self.office.call("channel.grant", channel=channel, id=identity(roof), role="write")
        for did, share in zip(twins, (True, False)):
            self.office.call("channel.grant", channel="readings", id=did, role="read")
            self.office.call("member.name", did=did, name="twin", share=share)
            self.office.call("member.name", did=twins[0], name="aside")  # Otherwise the second name is refused.
        self.office.call("member.name", did=twins[0])
        self.office.call("member.invite", name="barn", roles=["readings:send"])
        for columns in (80, 120):
            lines = on_terminal(self.office, columns)
            text = "\n".join(lines)
            self.assertLessEqual(max(map(len, lines)), columns, text)
            self.assertRegex(lines[0], "^NAME +ROLES +LAST WRITE +LAST HEARD +RELEASE")
            self.assertRegex(lines[1], r"^roof +inspections:write.* \d+ (s|min) ago +\d+ (s|min) ago +-")
            self.assertRegex(text, f"{identity(self.office)}\n +inspections:admin.* - +this machine +\\d")
            self.assertRegex(text, "Open invitations:\nNAME +ROLES +EXPIRES\nbarn +readings:send +in \\d days$")
            for shown in ("maintenance-notes:write", *(f"twin ({did})" for did in twins)):
                self.assertIn(shown, text)
            self.assertNotIn(identity(roof), text)
            self.assertEqual(identity(roof)[-8:] in text, columns == 120)


class AppBehind(DevicesCase):
    INSTALL = "CREATE TABLE item(id INTEGER PRIMARY KEY, price INTEGER); PRAGMA user_version = 1;"
    CONVERT = "UPDATE item SET price = price * 100; PRAGMA user_version = 2;"

    def migrate(self, daemon, sql):
        daemon.ctl("sql", "shop", "--migration", sql).check_returncode()

    def wait_behind(self, daemon, *machines):
        def behind():
            return {one["id"] for one in daemon.call("member.list")["members"] if one.get("app_behind")}

        wait_until(lambda: behind() == set(map(identity, machines)))
        self.assertEqual(daemon.call("channel.info", channel="shop").get("app_behind", False), daemon in machines)

    def test_all_devices_agree_until_the_upgrade(self):
        van, viewer = self.device("van"), self.device("viewer", "read")
        for daemon in (self.till, van, viewer):
            self.migrate(daemon, self.INSTALL)
        self.write(self.till, "INSERT INTO item VALUES (1, 4)")
        self.sync(van)
        self.wait_behind(self.till)
        self.assertEqual(wrote(self.till, van), {"shop": 0}, "publishing a version is no write of data")
        self.assertTrue(wrote(van, self.till)["shop"])

        self.migrate(self.till, self.CONVERT)
        self.sync(van)
        self.sync(viewer)
        self.wait_behind(self.till, van)
        self.wait_behind(van, van)
        self.wait_behind(viewer, van, viewer)
        lines = on_terminal(self.till, 80)
        self.assertRegex("\n".join(lines), f"(?s) APP\n.*{identity(van)}\n[^\n]* behind(\n|$)")

        self.migrate(van, self.CONVERT)
        self.sync(van)
        for daemon in (self.till, van):
            self.wait_behind(daemon)


if __name__ == "__main__":
    unittest.main()
