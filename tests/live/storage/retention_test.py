"""Deleted values are erased on time or by a purge, and live ones never. These daemons exchange files.

Deleted values are erased on time or by a purge, also from batches and documents. Tombstones, late writes, old disk images and
restarts.

Run it when you change `engine/compaction`, `types/retention`.
"""

import contextlib
import json
import time

import advice
from daemon import RpcError, wait_until
from fixtures import identity
from retention_case import DAY_MS, RetentionCase, Secret


def put(key, value):
    return {"put": {"key": key, "value": value}}


class Erasure(RetentionCase):
    def setUp(self):
        super().setUp()
        self.one = self.machine("one")

    def write_secrets(self, **retention):
        """Fills a channel of each type with live data and dead secrets. Returns the secrets by channel and name."""
        call, secrets = self.one.call, {"kv": {}, "doc": {}, "log": {}}

        def secret(channel, name):
            return secrets[channel].setdefault(name, Secret()).value

        for kind in secrets:
            call("channel.create", name=kind, type=kind, public=True, **retention)
        call("kv.put", channel="kv", key="deleted", value=secret("kv", "deleted"))
        call("kv.del", channel="kv", key="deleted")
        call("kv.put", channel="kv", key="overwritten", value=secret("kv", "overwritten"))
        call("kv.put", channel="kv", key="overwritten", value="new")
        call("kv.put", channel="kv", key="expired", value=secret("kv", "expired"), ttl_ms=1)
        call("kv.batch", channel="kv", ops=[put("batched", secret("kv", "batched")), put("beside", "live")])
        batch_ms = call("kv.get", channel="kv", key="beside")["time_ms"]
        wait_until(lambda: time.time() * 1000 >= batch_ms + 1)  # so that as_of can tell the batch from the deletion
        call("kv.del", channel="kv", key="batched")

        call("doc.put", channel="doc", id="deleted", value={"password": secret("doc", "deleted")})
        call("doc.del", channel="doc", id="deleted")
        call("doc.put", channel="doc", id="expired", value={"password": secret("doc", "expired")}, ttl_ms=1)
        call(
            "doc.put",
            channel="doc",
            id="user",
            value={"name": "Ada", "password": secret("doc", "field"), "pin": secret("doc", "removed field")},
        )
        call("doc.patch", channel="doc", id="user", patch={"password": secret("doc", "patched field"), "city": "Oslo"})
        call("doc.patch", channel="doc", id="user", patch={"password": "new", "pin": None})
        with self.one.connect() as holder:
            holder.call("doc.put", channel="doc", id="ephemeral", value={"password": secret("doc", "ephemeral")}, held=True)
        wait_until(lambda: len(call("doc.list", channel="doc")["entries"]) == 1)

        call("log.add", channel="log", value="first")
        call("log.del", channel="log", id=call("log.add", channel="log", value=secret("log", "deleted"))["id"])
        call("log.add", channel="log", value="last")
        self.assertEqual(self.held(secrets), [(channel, name) for channel in secrets for name in secrets[channel]])
        return secrets

    def held(self, secrets):
        return [
            (channel, name) for channel in secrets for name, secret in secrets[channel].items() if self.holds(self.one, channel, secret)
        ]

    def shown(self, daemon):
        return {kind: daemon.call(f"{kind}.list", channel=kind)["entries"] for kind in ("kv", "doc", "log")}

    def assert_only_live_data(self, shown):
        newcomer = self.machine("newcomer")
        for channel in shown:
            verified = self.one.call("channel.verify", channel=channel)
            self.assertTrue(verified["ok"])
            self.assertLess(sum(one["bytes"] for one in verified["by_list"] if not one["control"]), len(Secret().bytes))
            self.carry(channel, self.one, newcomer)
        self.assertEqual(self.shown(self.one), shown)
        wait_until(lambda: self.shown(newcomer) == shown)
        self.assertEqual(self.shown(self.one.restart()), shown)

    def test_values_go_within_twice_the_window(self):
        secrets = self.write_secrets()
        shown, then_ms = self.shown(self.one), self.one.call("kv.get", channel="kv", key="beside")["time_ms"]
        cached = Secret()
        self.one.call("channel.create", name="cache", type="kv", public=True, history_ms=0)
        self.one.call("kv.put", channel="cache", key="k", value=cached.value)
        self.one.call("kv.del", channel="cache", key="k")
        self.restart_on_day(1)
        self.wait_erased(self.one, "cache", cached)
        self.assertEqual(self.one.call("kv.get", channel="kv", key="batched", as_of=then_ms)["value"], secrets["kv"]["batched"].value)

        self.restart_on_day(60)
        with contextlib.suppress(AssertionError):
            wait_until(lambda: not self.held(secrets), interval_s=0.1)
        self.assertEqual(self.held(secrets), [])
        self.assert_forgotten(self.one, "kv.get", channel="kv", key="batched", as_of=then_ms)
        self.assert_only_live_data(shown)

    def test_a_purge_erases_at_once_and_ends_the_history(self):
        secrets = self.write_secrets(history_ms=36_500 * DAY_MS)
        shown = self.shown(self.one)
        followed = {channel: self.one.call("channel.changes", channel=channel)["at"] for channel in secrets}
        purges = {channel: self.one.call("channel.purge", channel=channel, timeout_ms=80_000) for channel in secrets}
        self.assertEqual([(one["done"], one.get("stays")) for one in purges.values()], [(True, None)] * 3)
        self.assertEqual(self.held(secrets), [])
        before_ms = purges["kv"]["before_ms"]
        self.assert_forgotten(self.one, "kv.get", channel="kv", key="beside", as_of=before_ms - 1)
        self.assertEqual(self.one.call("kv.get", channel="kv", key="beside", as_of=before_ms)["value"], "live")
        for channel, at in followed.items():
            page = self.one.call("channel.changes", channel=channel, since=at)
            self.assertEqual((channel, page["changes"], page["anew"]), (channel, [], False))
        self.assert_only_live_data(shown)

    def test_a_purge_shrinks_the_data_folder(self):
        def folder_bytes():
            with contextlib.suppress(FileNotFoundError):  # The store deletes files meanwhile.
                return sum(path.stat().st_size for path in self.one.data.rglob("*"))
            return float("inf")

        empty_bytes, secret = folder_bytes(), Secret(800_000)
        self.one.call("channel.create", name="c", type="kv")
        self.one.call("kv.put", channel="c", key="k", value=secret.value)
        self.one.restart()  # moves the value from the write-ahead log into a table file
        self.one.call("kv.del", channel="c", key="k")
        self.assertGreater(folder_bytes(), empty_bytes + len(secret.bytes))
        purged = self.one.ctl("channel", "purge", "c")
        self.assertEqual(purged.returncode, 0, purged.stderr)
        self.assertTrue(json.loads(purged.stdout)["done"])
        self.assertIn("Backups and exports keep", purged.stderr)
        wait_until(lambda: folder_bytes() < empty_bytes + len(secret.bytes))

    def test_log_entries_go_after_keep_ms(self):
        old, recent = Secret(), Secret()
        self.one.call("channel.create", name="c", type="log", public=True, history_ms=0, keep_ms=7 * DAY_MS)
        self.one.call("log.add", channel="c", value=old.value)
        self.restart_on_day(2)
        self.one.call("log.add", channel="c", value=recent.value)
        self.assertTrue(self.holds(self.one, "c", old))
        self.restart_on_day(8)
        self.wait_erased(self.one, "c", old)
        self.assertEqual([one["value"] for one in self.one.call("log.list", channel="c")["entries"]], [recent.value])

    def test_restarts_do_not_defeat_the_space_bound(self):
        self.one.call("channel.create", name="c", type="kv", history_ms=0)
        for day in range(1, 9):
            live = Secret(100_000)
            for value in (Secret(100_000).value, live.value):
                self.one.call("kv.put", channel="c", key="k", value=value)
            self.restart_on_day(day)
        wait_until(lambda: self.one.call("channel.verify", channel="c")["bytes"] < 2 * len(live.bytes), interval_s=0.1)
        self.assertEqual(self.values(self.one, "c"), {"k": live.value})

    def test_settings(self):
        def settings(channel):
            info = self.one.call("channel.info", channel=channel)
            return info.get("history_ms"), info.get("tombstone_ms")

        self.one.call("channel.create", name="kv", type="kv")
        self.assertEqual(settings("kv"), (30 * DAY_MS, 365 * DAY_MS))
        self.assertEqual(self.one.ctl("channel", "set", "kv", "tombstone_ms=2d").returncode, 0)
        self.assertEqual(settings("kv"), (30 * DAY_MS, 2 * DAY_MS))
        self.one.call("channel.set", channel="kv", history_ms=0)
        self.assertEqual(settings("kv"), (0, 2 * DAY_MS))
        self.one.call("channel.create", name="doc", type="doc", tombstone_ms=0)
        self.assertEqual(settings("doc"), (30 * DAY_MS, 0))
        self.one.call("channel.create", name="count", type="count", history_ms=0)
        self.assertEqual(settings("count"), (0, None))
        for refusal in (
            self.one.refusal("channel.set", channel="count", tombstone_ms=1),
            self.one.refusal("channel.purge", channel="count"),
            self.one.refusal("channel.create", name="raft", type="raft", tombstone_ms=1),
        ):
            self.assertEqual(refusal.data["kind"], "wrong_type")


class Members(RetentionCase):
    def setUp(self):
        super().setUp()
        self.office, self.laptop = self.machine("office"), self.machine("laptop")

    def share(self, role="write", **retention):
        self.office.call("channel.create", name="c", type="kv", public=True, history_ms=0, **retention)
        self.office.call("channel.grant", channel="c", id=identity(self.laptop), role=role)
        self.carry("c", self.office, self.laptop)

    def return_after_a_deletion(self, **retention):
        """The laptop edits a key offline. The office deletes it later, and has compacted when the laptop returns."""
        self.share(**retention)
        secret = Secret()
        self.office.call("kv.put", channel="c", key="mallory", value=secret.value)
        self.carry("c", self.office, self.laptop)
        self.laptop.call("kv.put", channel="c", key="mallory", value="edited")
        self.restart_on_day(1)
        self.office.call("kv.del", channel="c", key="mallory")
        self.office.call("kv.put", channel="c", key="day", value=1)
        self.restart_on_day(100)
        self.wait_erased(self.office, "c", secret)
        self.office.call("kv.put", channel="c", key="day", value=100)
        self.office.call("channel.purge", channel="c", timeout_ms=80_000)  # compacts the first compaction's copies
        self.carry("c", self.laptop, self.office)
        self.carry("c", self.office, self.laptop)
        self.wait_erased(self.laptop, "c", secret)

    def test_a_tombstone_hides_an_older_write(self):
        self.return_after_a_deletion()
        for daemon in (self.office, self.laptop):
            self.assertEqual(self.values(daemon, "c"), {"day": 100})
            self.assertNotIn("late", daemon.call("channel.info", channel="c"))

    def test_a_write_after_the_tombstone_applies_everywhere_and_is_reported(self):
        self.return_after_a_deletion(tombstone_ms=7 * DAY_MS)
        for daemon in (self.office, self.laptop):
            self.assertEqual(self.values(daemon, "c"), {"day": 100, "mallory": "edited"})
        late = self.office.restart().call("channel.info", channel="c")["late"]
        self.assertEqual((late["nodes"], late["writer"]), (1, identity(self.laptop)))
        self.assertIn("c: 1 late write ", self.findings(self.office, "note"))

    def test_an_export_carries_the_writes_that_an_old_image_lost(self):
        self.share(role="read")
        self.office.call("kv.put", channel="c", key="cancelled", value="paid")
        roll_back = self.snapshot(self.office)
        self.office.call("kv.put", channel="c", key="order", value="paid")
        self.office.call("kv.del", channel="c", key="cancelled")
        self.carry("c", self.office, self.laptop)
        roll_back()
        for status in ("opening", "open"):
            self.office.call("kv.put", channel="c", key="status", value=status)
        self.office.call("channel.purge", channel="c", timeout_ms=80_000)
        self.carry("c", self.office, self.laptop)
        expected = {"order": "paid", "status": "open"}
        wait_until(lambda: "unconfirmed" in self.stays(self.laptop, "c"))
        self.assertEqual(self.values(self.laptop.restart(), "c"), expected)
        wait_until(lambda: "a compaction did not cover" in self.findings(self.laptop, "problem"))

        export, take, _leave = advice.commands(advice.problem(self.laptop, "unconfirmed")["advice"])
        advice.run(self.laptop, export, FILE=self.folder / "kept.car")
        advice.run(self.office, take, FILE=self.folder / "kept.car")
        wait_until(lambda: self.values(self.office, "c") == expected)
        self.carry("c", self.office, self.laptop)
        wait_until(lambda: not self.stays(self.laptop, "c"))
        self.assertEqual(self.values(self.laptop, "c"), expected)
        self.assertEqual(self.findings(self.laptop, "problem"), "")

    def test_a_batch_of_an_absent_writer_is_named(self):
        self.share()
        secret = Secret()
        self.laptop.call("kv.batch", channel="c", ops=[put("password", secret.value), put("beside", "live")])
        self.carry("c", self.laptop, self.office)
        self.office.call("kv.del", channel="c", key="password")
        with self.assertRaises(RpcError) as caught:
            self.laptop.call("channel.purge", channel="c")
        self.assertEqual(caught.exception.data["kind"], "not_admin")
        error = self.office.refusal("channel.purge", channel="c", timeout_ms=80_000)
        self.assertEqual((error.data["kind"], error.data["causes"]), ("not_erased", ["writer_away"]))
        stays = error.data["stays"]
        self.assertIn((identity(self.laptop), "writer_away"), [(one["writer"], one["why"]) for one in stays])
        self.assertTrue(self.holds(self.office, "c", secret))
        self.assertIn("separated dead values", self.findings(self.office, "note"))

        self.office.call("kv.put", channel="c", key="beside", value="live")  # doctor's remedy
        self.assertNotIn("stays", self.office.call("channel.purge", channel="c", timeout_ms=80_000))
        self.assertFalse(self.holds(self.office, "c", secret))
        self.assertEqual(self.values(self.office, "c"), {"beside": "live"})
