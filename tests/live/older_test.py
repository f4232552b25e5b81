"""A released daemon, built from git history, syncs with the current one. It is daemon b in the tests of `live sync`, `live members`
and `live offline`. Result fields that it lacks are left out by name.

Run it when you change formats, peer messages.
"""

import fixtures
import members_test
import offline_test
import older
import sync_test
from daemon import BUILD, wait_until
from fixtures import TrioCase, identity, share, wait_for

TIME_LIMIT_S = 3600  # it may have to be built, after the other release


def setUpModule():
    fixtures.set_up_trio(b=older.OlderDaemon)


class Types(sync_test.Types):
    def test_doc(self):
        """b does not know the type: it stays up, and shares all other channels."""
        share(self.name, "doc", self.a)
        share(f"{self.name} beside", "kv", self.a, self.b)
        address = self.a.call("channel.info", channel=self.name)["address"]
        self.b.call("channel.join", address=address, name=self.name)
        granted = self.a.call("channel.grant", channel=self.name, id=identity(self.b), role="write")["at"]
        wait_for(self.b, self.name, granted)
        self.a.call("doc.put", channel=self.name, id="d", value={"a": 1})
        at = self.a.call("kv.put", channel=f"{self.name} beside", key="k", value=1)["at"]
        wait_for(self.b, f"{self.name} beside", at)
        self.assertEqual(self.b.call("kv.get", channel=f"{self.name} beside", key="k")["value"], 1)


class Owned(TrioCase):
    def test_an_older_daemon_carries_the_channel_without_showing_it(self):
        """The second new daemon joins only after the first has stopped, so b is its only source."""
        first = self.trio.daemon("first", self.trio.k1)
        share(self.name, "owned", first, self.b, role="read", public=True)
        address, key = first.call("channel.info", channel=self.name)["address"], f"~{identity(first)}/post"
        at = first.call("kv.put", channel=self.name, key=key, value="hello")["at"]
        wait_for(first, self.name, at, peer=identity(self.b))  # b holds the node, but never applies it
        # To a read, that release reports an unknown type as a missing manifest.
        for method, params, kind in (
            ("kv.get", {"key": key}, "no_manifest"),
            ("kv.list", {}, "no_manifest"),
            ("kv.put", {"key": key, "value": "forged"}, "wrong_type"),
        ):
            self.assertEqual(self.b.refusal(method, channel=self.name, **params).data["kind"], kind)
        first.stop()
        self.c.call("channel.join", address=address, name=self.name)
        wait_for(self.c, self.name, at)
        found = self.c.call("kv.get", channel=self.name, key=key)
        self.assertEqual((found["value"], f"~{found['writer']}/post"), ("hello", key))


class Roles(sync_test.Roles):
    pass


class Waiting(sync_test.Waiting):
    pass


class InKubo(sync_test.InKubo):
    pass


class Companions(sync_test.Companions):
    pass


class Members(members_test.Members):
    test_who_was_revoked_is_told_that = None  # it was not, then


class Offline(offline_test.Offline):
    pass


class Forgetting(TrioCase):
    def test_an_older_daemon_is_named(self):
        share(self.name, "count", self.a, self.b)
        wait_for(self.a, self.name, self.b.call("count.add", channel=self.name)["at"])
        versions = {member["id"]: member["version"] for member in self.a.call("channel.members", channel=self.name)["members"]}
        self.assertEqual(versions, {identity(self.a): self.a.call("system.info")["version"], identity(self.b): "0.1.0"})
        self.assertNotIn("older", self.a.call("channel.info", channel=self.name))
        self.assertEqual(self.a.call("channel.set", channel=self.name, history_ms=0)["older"], [identity(self.b)])
        self.assertIn(f"the daemon of {identity(self.b)} runs an older version", " ".join(self.a.ctl("doctor").stdout.split()))

    def test_an_older_daemon_keeps_syncing_after_a_purge(self):
        def keys(daemon):
            return [one["key"] for one in daemon.call("kv.list", channel=self.name)["entries"]]

        share(self.name, "kv", self.a, self.b)
        for key in ("live", "password"):
            wait_for(self.a, self.name, self.b.call("kv.put", channel=self.name, key=key, value="hunter2")["at"])
        wait_for(self.b, self.name, self.a.call("kv.del", channel=self.name, key="password")["at"])
        purge = self.a.call("channel.purge", channel=self.name, timeout_ms=80_000)
        self.assertEqual((purge["done"], purge["older"]), (True, [identity(self.b)]))
        self.assertNotIn("hunter2", self.a.ctl("kv", "history", self.name, "password").stdout)
        for key, writer, reader in (("from a", self.a, self.b), ("from b", self.b, self.a)):
            wait_for(reader, self.name, writer.call("kv.put", channel=self.name, key=key, value=1)["at"])
        self.assertEqual([keys(self.a), keys(self.b)], [["from a", "from b", "live"]] * 2)

    def test_who_invites_is_told_once_an_older_daemon_would_lack_something(self):
        def invite():
            return self.a.ctl("channel", "invite", self.name, "read", "--raw")

        self.a.call("channel.create", name=self.name, type="count", history_ms=0)
        for _ in range(300):
            self.a.call("count.add", channel=self.name)
        self.assertEqual(invite().stderr, "")
        self.a.restart()  # which ends its list
        at = self.a.call("count.add", channel=self.name)["at"]
        wait_until(lambda: self.a.call("system.stats")["compaction"]["lists"], timeout_s=90)
        invited = invite()
        self.assertIn("update ptwopd first", invited.stderr)
        self.b.call("channel.join", address=invited.stdout.strip())
        wait_for(self.b, self.name, at)
        wait_until(lambda: self.b.call("channel.info", channel=self.name)["missing"] == 300)
        self.assertIn("sums that omit data compacted", " ".join(self.a.ctl("doctor").stdout.split()))


class Clocks(TrioCase):
    def test_a_clock_that_is_behind(self):
        """A write that carries a stamp of its own is void to b: that one value only, and until the next write."""
        clock = self.trio.folder / "clock"
        clock.write_text("0")
        wrong = self.trio.daemon(
            "wrong", self.trio.k1, environment={"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(clock)}
        )
        share(self.name, "kv", self.a, self.b, wrong)
        seen = self.a.call("kv.put", channel=self.name, key="k", value="before")["at"]
        wait_for(wrong, self.name, seen)
        clock.write_text("-3600")
        stamped = wrong.call("kv.put", channel=self.name, key="k", value="an hour behind")["at"]
        beside = wrong.call("kv.put", channel=self.name, key="other", value="beside it")["at"]
        for one in (self.a, self.b):
            wait_for(one, self.name, [stamped, beside])
            self.assertEqual(one.call("kv.get", channel=self.name, key="other")["value"], "beside it")
        self.assertEqual(
            [one.call("kv.get", channel=self.name, key="k")["value"] for one in (self.a, self.b)], ["an hour behind", "before"]
        )
        clock.write_text("0")
        at = wrong.call("kv.put", channel=self.name, key="k", value="right again")["at"]
        for one in (self.a, self.b):
            wait_for(one, self.name, at)
            found = one.call("kv.get", channel=self.name, key="k")
            self.assertEqual((found["value"], found["writer"]), ("right again", identity(wrong)))
