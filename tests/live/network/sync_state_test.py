"""`status`, `doctor`, `channel.info` and the metrics agree on whether a replica is behind, and on what exists only here.

Run it when you change `engine/common/sync_state.h`, `rpc/health` or `ctl/status.cpp`.
"""

import json
import unittest

import fixtures
import health
import voters
from daemon import wait_until


def is_deserted(daemon):
    return "deserted: all other members have left" in " ".join(daemon.ctl("doctor").stdout.split())


class SyncState(fixtures.FolderCase):
    def pair(self):
        nodes = voters.start_nodes(self.stack, self.folder, count=2)
        return self.daemon("one", nodes[0], **health.with_http()), self.daemon("two", nodes[1], **health.with_http())

    def assert_everywhere(self, daemon, channel, sync, only_here):
        def facts(info):
            return info["sync"], info["only_here"]

        wait_until(lambda: facts(daemon.call("channel.info", channel=channel)) == (sync, only_here))
        self.assertEqual(facts(daemon.call("channel.info", channel=channel, wait=False)), (sync, only_here))
        (reported,) = (one for one in daemon.call("system.health")["replication"] if one["channel"] == channel)
        self.assertEqual(facts(reported), (sync, only_here))
        metrics = health.metrics(daemon)
        self.assertEqual(
            [metrics[f'ptwop_channel_{name}{{channel="{channel}"}}'] for name in ("caught_up", "behind", "only_here_nodes")],
            [sync in ("caught_up", "local"), sync == "behind", only_here],
        )
        status = daemon.ctl("status").stdout
        self.assertRegex(status, rf"\n{channel} +\w+ +\d+ +{sync.replace('_', ' ')} ")
        self.assertIn(f"Only here {only_here or 'nothing'}", status)
        notes = [one for one in json.loads(daemon.ctl("--json", "doctor").stdout) if one["check"] == "sync"]
        self.assertEqual([one["verdict"] for one in notes], ["note"] * ((sync in ("behind", "unknown")) + (only_here > 0)))
        if notes:
            self.assertNotIn("No problems", daemon.ctl("doctor").stdout)

    def test_a_channel_without_another_member(self):
        daemon = self.daemon("one", None, **health.with_http())
        daemon.call("channel.create", name="notes", type="kv")
        self.assert_everywhere(daemon, "notes", "local", 0)
        daemon.call("kv.put", channel="notes", key="k", value=1)
        self.assert_everywhere(daemon, "notes", "local", 1)
        self.assertEqual(daemon.ctl("doctor").returncode, 0)
        self.assertEqual(
            daemon.refusal("channel.info", channel="none", wait=False).code, daemon.refusal("channel.info", channel="none").code
        )
        metrics = health.metrics(daemon)
        self.assertLessEqual({"ptwop_turn_ms_max", "ptwop_open_jobs", "ptwop_queued_messages"}, set(metrics))

    def test_an_absent_member_and_a_restart(self):
        one, two = self.pair()
        fixtures.share("notes", "kv", one, two)
        one.call("kv.put", channel="notes", key="shared", value=1)
        for daemon in (one, two):
            self.assert_everywhere(daemon, "notes", "caught_up", 0)
        two.stop()
        one.call("kv.put", channel="notes", key="plan", value="the only copy")
        self.assert_everywhere(one, "notes", "caught_up", 1)
        self.assertEqual(one.ctl("doctor").returncode, 0)
        lists = one.call("channel.info", channel="notes")["lists"]
        self.assertEqual([(its["writer"], its["only_here"]) for its in lists if "only_here" in its], [(fixtures.identity(one), 1)])
        one.restart()
        self.assert_everywhere(one, "notes", "unknown", 2)
        two.start()
        for daemon in (one, two):
            self.assert_everywhere(daemon, "notes", "caught_up", 0)

    def test_leaving_keeps_writes_that_nobody_has_confirmed(self):
        one, two = self.pair()
        two_id = fixtures.identity(two)
        for channel in ("confirmed", "deserted", "revoked"):
            fixtures.share(channel, "kv", one, two)
            fixtures.wait_for(two, channel, one.call("kv.put", channel=channel, key="k", value=1)["at"])
        self.assert_everywhere(two, "confirmed", "caught_up", 0)
        self.assertNotIn("warning", two.call("channel.leave", channel="confirmed"))
        address = two.call("channel.info", channel="deserted")["address"]
        wait_until(lambda: one.call("channel.info", channel="deserted")["only_here"] == 0)
        two.call("channel.leave", channel="deserted")
        wait_until(lambda: is_deserted(one))
        one.stop()
        two.call("kv.put", channel="revoked", key="k", value=2)
        two.stop()
        self.assertRegex(one.start().refusal("channel.leave", channel="deserted").message, "1 batch .* members have left")
        revoked = one.call("channel.revoke", channel="revoked", id=two_id, now=True)["at"]
        two.start()
        fixtures.wait_for(two, "revoked", revoked)
        self.assertEqual(two.refusal("channel.leave", channel="revoked").data["kind"], "would_lose_data")

        two.call("channel.join", address=address, name="deserted")
        wait_until(lambda: one.call("channel.info", channel="deserted")["only_here"] == 0)
        two.stop()
        self.assertFalse(is_deserted(one.restart()))

    def test_a_raft_follower_needs_its_leader(self):
        one, two = self.pair()
        fixtures.share("seats", "raft", one, two)
        one.call("raft.put", channel="seats", key="k", value=1)
        for daemon in (one, two):
            self.assert_everywhere(daemon, "seats", "caught_up", 0)
        one.stop()
        two.restart()
        self.assert_everywhere(two, "seats", "unknown", 0)
        one.start()
        self.assert_everywhere(two, "seats", "caught_up", 0)

    def test_an_idle_partition_with_one_voter_exists_only_here(self):
        one, two = self.pair()
        fixtures.share("shop", "sql", one, two)
        self.assert_everywhere(one, "shop", "caught_up", 0)
        one.call("sql.exec", channel="shop", partition="north", statements=[{"sql": "create table t(a)"}])
        one.restart()
        wait_until(lambda: two.call("channel.info", channel="shop")["sync"] == "caught_up")
        fixtures.wait_for(one, "shop", one.call("sql.exec", channel="shop", statements=[{"sql": "create table u(a)"}])["at"], peer="any")
        self.assertGreater(one.call("channel.info", channel="shop")["only_here"], 0)

    def test_tables_catch_up_without_a_query(self):
        one, two = self.pair()
        for schema in ("shared", "own"):
            fixtures.share(schema, "tables", one, two, schema=schema)
            self.assert_everywhere(two, schema, "caught_up", 0)
            for sql in ("create table t(id integer primary key)", "insert into t values (1)"):
                at = one.call("sql.exec", channel=schema, statements=[{"sql": sql}])["at"]
            fixtures.wait_for(two, schema, at)
            for daemon in (one, two):
                self.assert_everywhere(daemon, schema, "caught_up", 0)


if __name__ == "__main__":
    unittest.main()
