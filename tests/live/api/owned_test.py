"""`owned` channels: only a key's author can write it, and every replica checks that. The daemons exchange files.

`owned` channels: ownership, replays, moderation, changes of role, and compaction.

Run it when you change `types/owned`, `types/record`, `rpc/methods/owned`.
"""

import base64
import hashlib
import json
import sys
import time
import unittest
import urllib.parse

from daemon import REPO, wait_until
from fixtures import identity
from http_case import HttpCase
from retention_case import DAY_MS, RetentionCase, Secret

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import Author, Record  # noqa: E402

MINUTE_MS = 60_000


def now_ms():
    return time.time_ns() // 1_000_000


def hash_of(record):
    return hashlib.sha256(base64.urlsafe_b64decode(record + "==")).digest()


class Board:
    """A channel `self.name` of the daemon `self.admin`, and two authors. A `daemon` of None means the admin's."""

    def create(self, admin, name, **options):
        self.admin, self.name = admin, name
        self.address = admin.call("channel.create", name=name, type="owned", **options)["address"]
        self.ada, self.bob = Author.create(), Author.create()
        self.post, self.own = self.ada.prefix + "post", f"~{identity(admin)}/"
        self.past_ms = now_ms() - 10 * MINUTE_MS

    def call(self, method, daemon=None, **params):
        return (daemon or self.admin).call(method, channel=self.name, **params)

    def refusal(self, method, daemon=None, **params):
        return (daemon or self.admin).refusal(method, channel=self.name, **params).data["kind"]

    def signed(self, value, time=0, key=None, author=None):
        """By default Ada's post. `time` counts from ten minutes ago."""
        return (author or self.ada).sign(self.address, key or self.post, value, self.past_ms + time)

    def deletion(self, time):
        return self.ada.sign_deletion(self.address, self.post, self.past_ms + time)

    def relay(self, record, daemon=None):
        return self.call("owned.relay", daemon, record=record)["status"]

    def shown(self, daemon=None, **params):
        return {entry["key"]: entry["value"] for entry in self.call("kv.list", daemon, **params)["entries"]}

    def position(self, daemon=None):
        return self.call("channel.changes", daemon, since="now")["at"]

    def changes(self, since, daemon=None, **params):
        page = self.call("channel.changes", daemon, since=since, **params)
        self.assertEqual((page["anew"], page["more"]), (since is None, False))
        return {change.pop("key"): change for change in page["changes"]}


class OneDaemon(Board, HttpCase):
    def setUp(self):
        super().setUp()
        self.create(self.daemon, self._testMethodName[5:65])

    def path(self, key):
        return f"/kv/{self.name}/{urllib.parse.quote(key)}"

    def test_the_deepest_value_does_not_break_readers(self):
        value = 2**63 - 1
        for _ in range(62):
            value = [value]
        self.assertEqual(self.relay(self.signed(value)), "stored")
        self.assertEqual(self.shown(), {self.post: value})
        for command in (["kv", "list"], ["channel", "changes"]):
            self.assertIn(str(2**63 - 1), self.daemon.ctl("--json", *command, self.name).stdout)
        self.assertEqual(self.daemon.call("query.run", sql=f'SELECT json_array_length(value) FROM "{self.name}"')["rows"], [[1]])

    def test_reads_name_the_author_and_the_signed_time(self):
        result = self.call("owned.relay", record=self.signed("hello"))
        self.assertEqual((result["status"], result["time_ms"]), ("stored", self.past_ms))
        self.call("channel.wait", at=result["at"])
        expected = {"value": "hello", "writer": self.ada.did, "time_ms": self.past_ms}
        found = self.call("kv.get", key=self.post, siblings=True)
        self.assertEqual(found["siblings"], [])
        for entry in (found, *self.call("kv.list", details=True)["entries"]):
            self.assertEqual({field: entry[field] for field in expected}, expected)
        rows = self.daemon.call(
            "query.run", sql=f'SELECT key, value, writer, time_ms FROM "{self.name}" WHERE writer = ?', args=[self.ada.did]
        )["rows"]
        self.assertEqual(rows, [[self.post, '"hello"', self.ada.did, self.past_ms]])

    def test_the_daemon_signs_with_its_identity(self):
        for key in (self.own + "a", "title"):
            self.call("kv.put", key=key, value=1)
            record = Record.verify(self.address, self.changes(None, records=True)[key]["record"], admin=identity(self.admin))
            self.assertEqual((record.key, record.value, record.author), (key, 1, identity(self.admin)))
            self.call("kv.del", key=key)
            self.assertEqual(self.refusal("kv.del", key=key), "not_found")
        self.assertEqual(self.shown(), {})

    def test_an_admin_cannot_write_under_another_name(self):
        self.assertEqual(self.refusal("kv.put", key=self.post, value="first"), "not_author")
        self.relay(self.signed("mine"))
        self.assertEqual(self.refusal("kv.put", key=self.post, value="forged"), "not_author")
        for key in ("~", "~ada/post", self.own[:-1]):
            self.assertEqual(self.refusal("kv.put", key=key, value=1), "invalid_params", key)
        self.assertEqual(self.shown(), {self.post: "mine"})

    def test_the_record_of_an_admins_key_cannot_be_relayed(self):
        self.call("kv.put", key="title", value=1)
        self.assertEqual(self.refusal("owned.relay", record=self.changes(None, records=True)["title"]["record"]), "not_author")

    def test_other_types_take_no_records(self):
        self.assertEqual(self.daemon.refusal("owned.relay", channel="kv", record=self.signed(1)).data["kind"], "wrong_type")

    def test_a_batch_is_atomic(self):
        self.relay(self.signed("spam"))
        ops = [{"put": {"key": self.own + "a", "value": 1}}, {"put": {"key": "title", "value": 2}}, {"del": {"key": self.post}}]
        self.assertEqual(self.refusal("kv.batch", ops=[*ops, {"put": {"key": self.bob.prefix, "value": 3}}]), "not_author")
        self.assertEqual(self.shown(), {self.post: "spam"})
        self.call("kv.batch", ops=ops)
        self.assertEqual(self.shown(), {self.own + "a": 1, "title": 2})

    def test_the_last_write_to_a_key_wins_within_a_millisecond(self):
        self.call("kv.batch", ops=[{"put": {"key": self.own, "value": i}} for i in range(20)])
        self.daemon.pipeline([("kv.put", {"channel": self.name, "key": "title", "value": i}) for i in range(20)])
        self.assertEqual(self.shown(), {self.own: 19, "title": 19})

    def test_expiry(self):
        old = self.signed("for good")
        self.relay(old)
        self.relay(self.ada.sign(self.address, self.post, "briefly", expires_ms=now_ms() + 100))
        self.call("kv.put", key=self.own + "brief", value=1, ttl_ms=100)
        self.call("kv.put", key=self.own + "long", value=1, ttl_ms=DAY_MS)
        expires_ms = self.call("kv.get", key=self.own + "long")["expires_ms"]
        self.call("kv.put", key=self.own + "long", value=2, keep_ttl=True)
        wait_until(lambda: self.shown() == {self.own + "long": 2})
        self.assertEqual(Record.verify(self.address, self.changes(None, records=True)[self.own + "long"]["record"]).expires_ms, expires_ms)
        self.assertEqual(self.relay(old), "superseded")

    def test_if_version_and_idempotency_keys(self):
        self.call("kv.put", key=self.own, value=1, if_version=0, request=self.name)
        version = self.call("kv.get", key=self.own)["version"]
        self.assertEqual(self.refusal("kv.put", key=self.own, value=2, if_version=0), "other_version")
        self.call("kv.put", key=self.own, value=2, if_version=version)
        self.assertEqual(self.refusal("kv.del", key=self.own, if_version=version), "other_version")
        self.call("kv.put", key=self.own, value=1, if_version=0, request=self.name)
        self.assertEqual(self.shown(), {self.own: 2})

    def test_replays_write_nothing(self):
        first, second, deletion = self.signed(1), self.signed(2, time=2), self.deletion(time=3)
        self.assertEqual([self.relay(first), self.relay(second)], ["stored", "stored"])
        nodes = self.call("channel.info")["nodes"]
        self.assertEqual(self.call("owned.relay", record=first), {"status": "superseded", "time_ms": self.past_ms + 2})
        self.assertEqual([self.relay(second), self.relay(self.deletion(time=1))], ["duplicate", "superseded"])
        self.assertEqual((self.shown(), self.call("channel.info")["nodes"]), ({self.post: 2}, nodes))
        self.assertEqual([self.relay(deletion), self.relay(deletion), self.relay(second)], ["stored", "duplicate", "superseded"])
        self.assertEqual(self.shown(), {})

    def test_a_time_may_be_only_slightly_ahead(self):
        before_ms = now_ms()
        error = self.daemon.refusal(
            "owned.relay", channel=self.name, record=self.ada.sign(self.address, self.post, 1, before_ms + 60 * MINUTE_MS)
        )
        self.assertEqual(error.data["kind"], "future_time")
        self.assertTrue(before_ms <= error.data["now_ms"] <= now_ms())
        self.assertEqual(self.relay(self.ada.sign(self.address, self.post, 2, now_ms() + 4 * MINUTE_MS)), "stored")
        self.assertEqual(self.shown(), {self.post: 2})
        self.call("kv.del", key=self.post)
        self.assertEqual(self.shown(), {})

    def test_an_admins_deletion_hides_records_up_to_its_time(self):
        self.relay(self.signed("spam"))
        self.call("kv.del", key=self.post)
        result = self.call("owned.relay", record=self.signed("signed before the deletion", time=1))
        self.assertEqual(result["status"], "superseded")
        self.assertEqual(self.relay(self.ada.sign(self.address, self.post, "at its time", result["time_ms"])), "superseded")
        self.assertEqual(self.shown(), {})
        self.assertEqual(self.relay(self.ada.sign(self.address, self.post, "after it", result["time_ms"] + 1)), "stored")
        self.assertEqual(self.shown(), {self.post: "after it"})

    def test_block_and_unblock(self):
        everything = {self.post: 1, self.post + "2": 2, self.bob.prefix: 3}
        for key, value in everything.items():
            self.relay(self.signed(value, key=key, author=self.bob if value == 3 else self.ada))
        since = self.position()
        self.call("owned.block", author=self.ada.did)
        self.assertEqual(self.shown(), {self.bob.prefix: 3})
        self.assertEqual(self.refusal("kv.get", key=self.post), "not_found")
        self.assertEqual(self.daemon.call("query.run", sql=f'SELECT key FROM "{self.name}"')["rows"], [[self.bob.prefix]])
        self.assertEqual(self.refusal("owned.relay", record=self.ada.sign(self.address, self.post, 4, now_ms() + MINUTE_MS)), "blocked")
        self.assertEqual(
            [(one["author"], one["writer"]) for one in self.call("owned.blocked")["entries"]], [(self.ada.did, identity(self.admin))]
        )
        self.assertEqual(
            {key: (change["deleted"], "record" in change) for key, change in self.changes(since, records=True).items()},
            dict.fromkeys([self.post, self.post + "2"], (True, False)),
        )
        since = self.position()
        self.call("owned.unblock", author=self.ada.did)
        self.assertEqual((self.shown(), self.call("owned.blocked")["entries"]), (everything, []))
        self.assertEqual({key: change["value"] for key, change in self.changes(since).items()}, {self.post: 1, self.post + "2": 2})

    def test_history_and_past_states(self):
        self.relay(self.signed("first"))
        moment_ms = now_ms()
        wait_until(lambda: now_ms() > moment_ms)
        self.relay(self.ada.sign(self.address, self.post, "second"))
        self.relay(self.ada.sign_deletion(self.address, self.post))
        history = self.call("kv.history", key=self.post)["entries"]
        self.assertEqual(
            [(one.get("put"), one["writer"]) for one in history], [(value, self.ada.did) for value in (None, "second", "first")]
        )
        self.assertEqual(history[-1]["time_ms"], self.past_ms)
        self.assertEqual((self.shown(), self.shown(as_of=moment_ms)), ({}, {self.post: "first"}))
        self.assertEqual(self.call("kv.get", key=self.post, as_of=moment_ms)["writer"], self.ada.did)

    def test_the_change_feed(self):
        record, deletion, since = self.signed("hello"), self.deletion(time=1), self.position()
        self.relay(record)
        self.relay(self.signed("spam", key=self.bob.prefix, author=self.bob))
        signed = {"writer": self.ada.did, "time_ms": self.past_ms}
        for start in (None, since):
            self.assertEqual(self.changes(start, prefix=self.ada.prefix), {self.post: {"value": "hello", **signed}})
            self.assertEqual(self.changes(start, prefix=self.ada.prefix, records=True), {self.post: {"record": record, **signed}})
        since = self.position()
        self.relay(deletion)
        self.call("kv.del", key=self.bob.prefix)
        for records in (False, True):
            self.assertEqual(
                {key: (change["deleted"], change.get("record")) for key, change in self.changes(since, records=records).items()},
                {self.post: (True, deletion if records else None), self.bob.prefix: (True, None)},
            )
        self.assertEqual(self.changes(None, records=True), {})

    def test_http_routes(self):
        status, _, result = self.ask("POST", f"/owned/{self.name}", {"record": self.signed({"text": "hello"})})
        self.assertEqual((status, result["status"]), (200, "stored"))
        _, response, value = self.ask("GET", self.path(self.post))
        self.assertEqual(value, {"text": "hello"})
        tag = response.getheader("ETag")
        self.assertEqual(self.ask("GET", self.path(self.post), If_None_Match=tag)[0], 304)
        self.refused(403, 404, "PUT", self.path(self.post), {"text": "forged"})
        self.assertLess(self.ask("PUT", self.path(self.own), [1], If_None_Match="*")[0], 300)
        self.refused(412, 603, "PUT", self.path(self.own), [2], If_None_Match="*")
        self.assertLess(self.ask("DELETE", self.path(self.post))[0], 300)
        self.assertEqual([entry["key"] for entry in self.ask("GET", f"/kv/{self.name}")[2]["entries"]], [self.own])

    def test_the_winner_of_a_tie_has_another_etag(self):
        tags = []
        for record in sorted((self.signed("heads"), self.signed("tails")), key=hash_of):
            self.assertEqual(self.relay(record), "stored")
            tags.append(self.ask("GET", self.path(self.post))[1].getheader("ETag"))
        self.assertNotEqual(*tags)

    def test_ptwopctl(self):
        def ctl(*arguments):
            done = self.daemon.ctl(*arguments)
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout.strip()

        self.assertEqual(json.loads(ctl("--json", "owned", "relay", self.name, self.signed("hello")))["status"], "stored")
        self.assertEqual(ctl("--raw", "kv", "get", self.name, self.post), "hello")
        forged = self.daemon.ctl("kv", "put", self.name, self.post, "forged")
        self.assertNotEqual(forged.returncode, 0)
        self.assertIn("author", forged.stderr)
        ctl("owned", "block", self.name, self.ada.did)
        self.assertIn(self.ada.did, ctl("--json", "owned", "blocked", self.name))
        ctl("owned", "unblock", self.name, self.ada.did)
        self.assertEqual(self.shown(), {self.post: "hello"})


class Replicas(Board, RetentionCase):
    def start(self, role="write", **options):
        self.create(self.machine("admin"), "board", **options)
        self.gateway = self.member("gateway", role)

    def member(self, name, role):
        daemon = self.machine(name)
        self.call("channel.grant", id=identity(daemon), role=role)
        self.carry(self.name, self.admin, daemon)
        return daemon

    def exchange(self):
        self.carry(self.name, self.gateway, self.admin)
        self.carry(self.name, self.admin, self.gateway)

    def assert_both_show(self, expected):
        self.exchange()
        self.assertEqual([self.shown(), self.shown(self.gateway)], [expected] * 2)

    def test_a_writer_has_only_its_own_prefix(self):
        self.start()
        mine = f"~{identity(self.gateway)}/a"
        self.call("kv.put", key="title", value="Board")
        self.call("kv.put", self.gateway, key=mine, value=1)
        self.relay(self.signed("hello"), self.gateway)
        self.exchange()
        for key, kind in ((self.post, "not_author"), ("title", "not_admin")):
            self.assertEqual(
                [self.refusal("kv.put", self.gateway, key=key, value=2), self.refusal("kv.del", self.gateway, key=key)], [kind] * 2
            )
        for method in ("owned.block", "owned.unblock"):
            self.assertEqual(self.refusal(method, self.gateway, author=self.ada.did), "not_admin")
        self.assert_both_show({"title": "Board", mine: 1, self.post: "hello"})
        self.assertEqual(self.call("kv.get", key=self.post)["writer"], self.ada.did)

    def test_the_signed_time_and_then_the_hash_decide(self):
        self.start()
        loser, winner = sorted((self.signed(side, key=self.post + "/tie") for side in ("heads", "tails")), key=hash_of)
        self.relay(self.signed("newer", time=1))
        self.relay(winner)
        self.assertEqual([self.relay(record, self.gateway) for record in (self.signed("older, but relayed later"), loser)], ["stored"] * 2)
        self.assert_both_show({self.post: "newer", self.post + "/tie": Record.verify(self.address, winner).value})
        self.assertEqual([self.relay(loser, self.gateway), self.relay(winner, self.gateway)], ["superseded", "duplicate"])

    def test_a_gateway_that_is_behind_undoes_no_deletion_or_moderation(self):
        self.start()
        hidden = self.signed("spam", key=self.post + "/hidden")
        self.relay(self.deletion(time=1))
        self.relay(hidden)
        self.call("kv.del", key=self.post + "/hidden")
        self.call("owned.block", author=self.bob.did)
        for record in (self.signed("deleted"), hidden, self.bob.sign(self.address, self.bob.prefix, "signed after the block")):
            self.assertEqual(self.relay(record, self.gateway), "stored")
        self.assert_both_show({})
        for daemon in self.machines:
            daemon.restart()
        self.assertEqual([self.relay(hidden), self.relay(self.signed("deleted"), self.gateway)], ["superseded"] * 2)
        self.assert_both_show({})
        self.call("owned.unblock", author=self.bob.did)
        self.assert_both_show({self.bob.prefix: "signed after the block"})

    def test_revoking_a_gateway_takes_back_what_it_relayed_beyond_the_cut(self):
        self.start(public=True)
        reader = self.member("reader", "read")
        late, new = self.signed("after the cut", time=1), self.signed("new", key=self.post + "2")
        self.relay(self.signed("before the cut"), self.gateway)
        self.exchange()
        self.relay(late, self.gateway)
        self.relay(new, self.gateway)
        self.carry(self.name, self.gateway, reader)
        self.assertEqual(self.shown(reader), {self.post: "after the cut", self.post + "2": "new"})
        self.assertEqual(self.refusal("owned.relay", reader, record=self.signed(1, time=2)), "no_write_role")
        self.call("channel.revoke", id=identity(self.gateway))
        self.carry(self.name, self.admin, reader)
        self.assertEqual(self.shown(reader), {self.post: "before the cut"})
        self.assertEqual([self.relay(late), self.relay(new)], ["stored"] * 2)
        self.carry(self.name, self.admin, reader)
        self.assertEqual(self.shown(reader), {self.post: "after the cut", self.post + "2": "new"})

    def test_a_demoted_admin_keeps_its_earlier_writes_and_loses_its_rights(self):
        self.start(role="admin", public=True)
        self.relay(self.signed("hello"))
        self.call("kv.put", self.gateway, key="title", value="as an admin")
        self.exchange()
        self.call("channel.revoke", id=identity(self.gateway))
        self.call("channel.grant", id=identity(self.gateway), role="write")
        self.call("kv.put", self.gateway, key="title", value="after the demotion")
        self.call("kv.del", self.gateway, key=self.post)
        self.call("owned.block", self.gateway, author=self.ada.did)
        self.assert_both_show({"title": "as an admin", self.post: "hello"})
        self.assertEqual(self.refusal("kv.put", self.gateway, key="title", value=1), "not_admin")
        self.relay(self.signed("still a gateway", time=1), self.gateway)
        self.assert_both_show({"title": "as an admin", self.post: "still a gateway"})

    def test_a_promoted_writer_can_moderate_at_once(self):
        self.start()
        self.relay(self.signed("spam"), self.gateway)
        self.call("channel.grant", id=identity(self.gateway), role="admin")
        self.exchange()
        self.call("kv.put", self.gateway, key="title", value="Board")
        self.call("kv.del", self.gateway, key=self.post)
        self.assert_both_show({"title": "Board"})

    def test_a_sender_relays_to_a_private_channel_without_reading_it(self):
        self.start(role="send")
        secret, mine = Secret(), f"~{identity(self.gateway)}/a"
        self.assertEqual(self.relay(self.signed(secret.bytes), self.gateway), "stored")
        for value in (1, 2):
            self.call("kv.put", self.gateway, key=mine, value=value)
        self.assertEqual(self.refusal("kv.get", self.gateway, key=self.post), "no_read_key")
        self.assertFalse(self.holds(self.gateway, self.name, secret))
        self.exchange()
        self.assertEqual(self.shown(), {self.post: secret.value, mine: 2})

    def test_a_rotated_identity_leaves_its_prefix_behind(self):
        self.start()
        for key in (self.own, "title"):
            self.call("kv.put", key=key, value="old")
        new = f"~{self.admin.call('identity.rotate')['id']}/"
        wait_until(lambda: not self.admin.running())
        self.admin.kill()
        self.admin.start()
        self.assertEqual(self.refusal("kv.put", key=self.own, value="new"), "not_author")
        for key in (new, "title"):
            self.call("kv.put", key=key, value="new")
        self.assert_both_show({self.own: "old", new: "new", "title": "new"})
        self.call("kv.del", key=self.own)
        self.assert_both_show({new: "new", "title": "new"})

    def write_and_remove_secrets(self):
        """Ada replaces one secret and deletes another, and an admin hides a third. Returns the secrets and their records."""
        secrets = [Secret() for _ in range(3)]
        records = [self.signed(secret.bytes, key=self.post + rest) for secret, rest in zip(secrets, ("/replaced", "", "/hidden"))]
        for record in (*records, self.signed("live", time=1, key=self.post + "/replaced"), self.deletion(time=1)):
            self.relay(record)
        self.relay(self.signed("blocked", key=self.bob.prefix, author=self.bob))
        self.call("kv.del", key=self.post + "/hidden")
        self.call("owned.block", author=self.bob.did)
        self.call("kv.put", key="title", value="Board")
        self.assertTrue(all(self.holds(self.admin, self.name, secret) for secret in secrets))
        return secrets, records

    def assert_replays_change_nothing(self, records):
        self.gateway = self.member("newcomer", "write")
        for daemon in (self.admin, self.gateway):
            self.assertEqual([self.relay(record, daemon) for record in records], ["superseded"] * 3)
            self.assertEqual(self.refusal("owned.relay", daemon, record=self.bob.sign(self.address, self.bob.prefix, 1)), "blocked")
            live = self.changes(None, daemon, records=True)[self.post + "/replaced"]
            self.assertEqual(Record.verify(self.address, live["record"]).author, live["writer"])
        self.assert_both_show({"title": "Board", self.post + "/replaced": "live"})

    def test_a_purge_erases_values_and_keeps_tombstones(self):
        self.create(self.machine("admin"), "board", public=True)
        secrets, records = self.write_and_remove_secrets()
        self.assertTrue(self.call("channel.purge", timeout_ms=80_000)["done"])
        self.wait_erased(self.admin, self.name, *secrets)
        self.assert_replays_change_nothing(records)

    def test_tombstones_outlast_every_retention_period(self):
        self.create(self.machine("admin"), "board", public=True, history_ms=DAY_MS)
        secrets, records = self.write_and_remove_secrets()
        self.restart_on_day(800)
        self.wait_erased(self.admin, self.name, *secrets)
        self.assert_replays_change_nothing(records)


if __name__ == "__main__":
    unittest.main()
