"""Roles, revocations and new keys on real daemons. Daemons a and c share one Kubo, and b has another.

Run it when you change `access`, `engine`, `sync`, `lane`, `kubo`.
"""

import unittest

import fixtures
from daemon import PATIENCE_S, wait_until
from fixtures import TrioCase, identity, share, wait_for

setUpModule = fixtures.set_up_trio


def roles(daemon, channel):
    return {member["id"]: member["role"] for member in daemon.call("channel.members", channel=channel)["members"]}


def info(daemon, channel):
    return daemon.call("channel.info", channel=channel)


class Members(TrioCase):
    def test_a_writer_is_revoked(self):
        share(self.name, "kv", self.a, self.b, self.c)
        wait_for(self.c, self.name, self.b.call("kv.put", channel=self.name, key="early", value=1)["at"])
        wait_for(self.a, self.name, self.b.call("channel.clock", channel=self.name)["at"])
        at = self.a.call("channel.revoke", channel=self.name, id=identity(self.b))["at"]
        for one in (self.b, self.c):
            wait_for(one, self.name, at)
            self.assertNotIn(identity(self.b), roles(one, self.name))
        # The revoked one is told so, and reads nothing of what comes now.
        self.assertFalse(info(self.b, self.name)["writable"])
        self.assertFalse(info(self.b, self.name)["readable"])
        self.refused(402, self.b, "kv.put", channel=self.name, key="late", value=2)
        self.assertEqual([one["cut"] for one in info(self.c, self.name)["lists"] if one["writer"] == identity(self.b)],
                         ["revoked"])
        put = self.c.call("kv.put", channel=self.name, key="secret", value="new")
        wait_for(self.a, self.name, put["at"])
        self.assertEqual(self.a.call("kv.get", channel=self.name, key="early")["value"], 1)
        self.assertEqual(self.a.call("kv.get", channel=self.name, key="secret")["value"], "new")
        self.refused(401, self.b, "kv.get", channel=self.name, key="secret")
        self.assertEqual(info(self.a, self.name)["epoch"], 2)
        # The history says it, the same everywhere.
        wait_for(self.c, self.name, self.a.call("channel.clock", channel=self.name)["at"])
        histories = [one.call("channel.members", channel=self.name, history=True)["history"]
                     for one in (self.a, self.c)]
        self.assertEqual(histories[0], histories[1])
        self.assertEqual([(event["id"], event["role"]) for event in histories[0]],
                         [(identity(self.a), "admin"), (identity(self.b), "write"), (identity(self.c), "write"),
                          (identity(self.b), None)])
        self.refused(102, self.a, "channel.revoke", channel=self.name, id=identity(self.b))
        self.refused(403, self.a, "channel.revoke", channel=self.name, id=identity(self.a))
        # Granted again it is in again, with all that was written meanwhile.
        at = self.a.call("channel.grant", channel=self.name, id=identity(self.b), role="write")["at"]
        wait_for(self.b, self.name, at)
        wait_until(lambda: info(self.b, self.name)["readable"])
        wait_for(self.b, self.name, put["at"])
        self.assertEqual(self.b.call("kv.get", channel=self.name, key="secret")["value"], "new")
        wait_for(self.a, self.name, self.b.call("kv.put", channel=self.name, key="late", value=3)["at"])
        self.assertEqual(self.a.call("kv.get", channel=self.name, key="late")["value"], 3)

    def test_who_was_revoked_is_told_that(self):
        """Also who wrote nothing, and by doctor too."""
        share(self.name, "kv", self.a, self.b, role="read")
        self.a.call("channel.revoke", channel=self.name, id=identity(self.b))
        wait_until(lambda: not info(self.b, self.name)["readable"], 60)
        for code, method, more in ((401, "kv.get", {}), (402, "kv.put", {"value": 1})):
            refusal = self.b.refusal(method, channel=self.name, key="k", **more)
            self.assertEqual(refusal.code, code)
            self.assertIn("was revoked", refusal.message)
        self.assertRegex(self.b.ctl("doctor", timeout_s=90).stdout, r"(?s)role was revoked.*identity rotate has replaced")

    def test_a_new_key_has_the_roles_of_the_old_one(self):
        share(self.name, "kv", self.a, self.b, self.c)
        for daemon in (self.b, self.a):  # who may write, and the creator
            old = identity(daemon)
            fresh = daemon.call("identity.rotate")["id"]
            daemon.process.wait(PATIENCE_S)
            daemon.start()
            self.assertEqual(identity(daemon), fresh)
            wait_until(lambda daemon=daemon: info(daemon, self.name)["writable"])
            wait_for(self.c, self.name, daemon.call("kv.put", channel=self.name, key=fresh, value=1)["at"])
            self.assertEqual(self.c.call("kv.get", channel=self.name, key=fresh)["value"], 1)
            self.assertIn(fresh, roles(self.c, self.name))
            self.assertNotIn(old, roles(self.c, self.name))

    def test_what_was_cut_off_is_adopted(self):
        share(self.name, "kv", self.a, self.b, self.c)
        wait_for(self.c, self.name, self.b.call("kv.put", channel=self.name, key="early", value=1)["at"])
        wait_for(self.a, self.name, self.b.call("channel.clock", channel=self.name)["at"])
        kubo, self.a.kubo = self.a.kubo, None
        self.a.stop()
        late = self.b.call("kv.put", channel=self.name, key="late", value=2)
        wait_for(self.c, self.name, late["at"])
        self.a.start()  # without Kubo: it does not hear of that
        at = self.a.call("channel.revoke", channel=self.name, id=identity(self.b))["at"]
        self.a.stop()
        self.a.kubo = kubo
        self.a.start()
        wait_for(self.c, self.name, at)
        self.refused(102, self.c, "kv.get", channel=self.name, key="late")
        self.refused(303, self.c, "channel.wait", channel=self.name, at=late["at"])
        at = self.a.call("channel.grant", channel=self.name, id=identity(self.b), role="write", adopt=True)["at"]
        for one in (self.a, self.b, self.c):
            wait_for(one, self.name, at)  # until then that write does not count there
            wait_for(one, self.name, late["at"])
            self.assertEqual(one.call("kv.get", channel=self.name, key="late")["value"], 2)

    def test_a_second_admin(self):
        share(self.name, "count", self.a, self.b, role="admin")
        self.c.call("channel.join", address=info(self.a, self.name)["address"], name=self.name)
        at = self.b.call("channel.grant", channel=self.name, id=identity(self.c), role="write")["at"]
        wait_for(self.c, self.name, at)
        wait_until(lambda: info(self.c, self.name)["writable"])
        self.refused(403, self.c, "channel.grant", channel=self.name, id=identity(self.c), role="admin")
        wait_for(self.a, self.name, self.c.call("count.add", channel=self.name, by=5)["at"])
        self.assertEqual(self.a.call("count.get", channel=self.name)["value"], 5)
        self.refused(403, self.b, "channel.revoke", channel=self.name, id=identity(self.a))
        # What the admin granted ends with the admin, where the revocation does not know of it.
        at = self.a.call("channel.revoke", channel=self.name, id=identity(self.b))["at"]
        wait_for(self.b, self.name, at)
        self.refused(403, self.b, "channel.grant", channel=self.name, id=identity(self.c), role="read")
        self.assertEqual(roles(self.a, self.name), {identity(self.a): "admin", identity(self.c): "write"})

    def test_a_reader_is_named_to_readers_only(self):
        share(self.name, "kv", self.a, self.b, role="read")
        self.c.call("channel.join", address=info(self.a, self.name)["address"], name=self.name)
        wait_for(self.c, self.name, self.a.call("channel.clock", channel=self.name)["at"])
        self.assertEqual(roles(self.b, self.name), {identity(self.a): "admin", identity(self.b): "read"})
        self.assertEqual(roles(self.c, self.name), {identity(self.a): "admin"})
        at = self.a.call("channel.rekey", channel=self.name)["at"]
        put = self.a.call("kv.put", channel=self.name, key="k", value="v")["at"]
        for token in (at, put):
            wait_for(self.b, self.name, token)
        self.assertEqual(self.b.call("kv.get", channel=self.name, key="k")["value"], "v")
        wait_for(self.b, self.name, self.a.call("channel.revoke", channel=self.name, id=identity(self.b))["at"])
        self.assertFalse(info(self.b, self.name)["readable"])

    def test_a_sensor_writes_and_does_not_read(self):
        share(self.name, "count", self.a, self.b, role="send")
        added = self.b.call("count.add", channel=self.name, key="rain", by=3)
        self.assertNotIn("value", added)
        self.assertTrue(info(self.b, self.name)["writable"])
        self.assertFalse(info(self.b, self.name)["readable"])
        wait_for(self.a, self.name, added["at"])
        self.assertEqual(self.a.call("count.get", channel=self.name, key="rain")["value"], 3)
        self.refused(401, self.b, "count.get", channel=self.name, key="rain")
        self.b.restart()
        wait_for(self.a, self.name, self.b.call("count.add", channel=self.name, key="rain", by=4)["at"])
        self.assertEqual(self.a.call("count.get", channel=self.name, key="rain")["value"], 7)
        wait_for(self.b, self.name,
                 self.a.call("channel.grant", channel=self.name, id=identity(self.b), role="read")["at"])
        wait_until(lambda: info(self.b, self.name)["readable"])
        self.assertEqual(self.b.call("count.get", channel=self.name, key="rain")["value"], 7)

    def test_a_ticket(self):
        self.a.call("channel.create", name=self.name, type="kv")
        put = self.a.call("kv.put", channel=self.name, key="k", value="v")["at"]
        made = self.a.call("channel.invite", channel=self.name, role="write", once=True)
        joined = self.b.call("channel.join", address=made["ticket"])
        self.assertEqual(joined["name"], self.name)
        wait_until(lambda: info(self.b, self.name)["writable"])
        wait_for(self.b, self.name, put)
        self.assertEqual(self.b.call("kv.get", channel=self.name, key="k")["value"], "v")
        self.assertEqual(self.a.call("channel.members", channel=self.name, history=True)["invitations"], [])
        # It was good once: whoever comes later is left without a role.
        self.c.call("channel.join", address=made["ticket"], name=self.name)
        # The wait does not use up its timeout for a grant that never comes.
        at = self.a.call("channel.clock", channel=self.name)["at"]
        self.assertEqual(self.c.call("channel.wait", channel=self.name, at=at, timeout_ms=600_000),
                         {"reached": True, "first_sync": True})
        again = self.a.call("channel.invite", channel=self.name, role="read")
        opened = self.a.call("channel.members", channel=self.name, history=True)["invitations"]
        self.assertEqual([(one["id"], one["role"], one["once"]) for one in opened], [(again["id"], "read", False)])
        self.assertFalse(info(self.c, self.name)["readable"])
        self.c.call("channel.join", address=again["ticket"])
        wait_until(lambda: info(self.c, self.name)["readable"])
        self.assertEqual(roles(self.a, self.name),
                         {identity(self.a): "admin", identity(self.b): "write", identity(self.c): "read"})
        self.a.call("channel.revoke", channel=self.name, id=again["id"])
        self.refused(102, self.a, "channel.revoke", channel=self.name, id=again["id"])
        self.refused(403, self.b, "channel.invite", channel=self.name, role="read")
        self.refused(-32602, self.c, "channel.join", address=again["ticket"][:-3])
        self.refused(-32602, self.c, "channel.join", address=info(self.a, self.name)["address"])
        # What a ticket holds is in nobody's log.
        for daemon in (self.a, self.b, self.c):
            self.assertNotIn(made["ticket"][-60:], daemon.log_tail(1 << 24))


if __name__ == "__main__":
    unittest.main()
