"""A daemon of release 0.2.0 (b), built from git history, works with current ones: Raft snapshots, and queries that are forwarded to
a daemon without cursors.

Run it when you change `engine/consensus`, `sql/remote/forwarding`.
"""

import contextlib
import os
import subprocess
import sys

import fixtures
import older
import web_sites
from daemon import PTWOPCTL, REPO, wait_until
from fixtures import TrioCase, share

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402

TIME_LIMIT_S = 3600  # it may have to be built, after the other release


def setUpModule():
    fixtures.set_up_trio(b=older.OlderSqlDaemon)


class LargeResults(TrioCase):
    def test_clients_read_all_rows_without_cursors(self):
        """b holds the partition and has no cursors. a forwards queries to it."""
        share("large", "sql", self.b, self.a)
        self.b.call(
            "sql.exec",
            channel="large",
            partition="p",
            timeout_ms=30_000,
            statements=[
                {"sql": "create table t(n, text)"},
                {
                    "sql": "with recursive c(n) as (select 1 union all select n + 1 from c where n < 100) insert into t select n, hex(zeroblob(50000)) from c"
                },
            ],
        )
        wait_until(lambda: [peer["lane"] for peer in self.a.call("channel.info", channel="large")["peers"]] == ["stream"])
        db = dbapi.connect("large", partition="p", socket=str(self.a.socket_path), timeout=30)
        self.assertEqual([n for n, _ in db.execute("select * from t order by -n")], list(range(100, 0, -1)))
        db.close()
        dump = subprocess.run(
            [PTWOPCTL, "--socket", self.a.socket_path, "sql", "large", "--partition", "p", ".dump"], capture_output=True, check=True
        )
        self.assertEqual(dump.stdout.count(b"INSERT"), 100)
        self.assertFalse(self.a.call("sql.partitions", channel="large")["entries"][-1]["here"])


class WriteLock(TrioCase):
    def test_immediate_transactions_work_under_either_leader(self):
        for name, daemons in (("old leader", (self.b, self.a)), ("new leader", (self.a, self.b))):
            share(name, "sql", *daemons)
            with contextlib.closing(dbapi.connect(name, socket=str(self.a.socket_path), timeout=30)) as db:
                for count in (2, 4, 6):
                    db.executescript("begin immediate; create table if not exists t(n); insert into t values (1); commit")
                    self.b.call("sql.exec", channel=name, statements=[{"sql": "insert into t values (1)"}], timeout_ms=30_000)
                    self.assertEqual(db.execute("select sum(n) from t").fetchall(), [(count,)])


class Retries(TrioCase):
    def test_a_released_daemon_does_not_report_a_failed_request_as_committed(self):
        share("retries", "sql", self.b, self.a)
        params = {"channel": "retries", "statements": [{"sql": "insert into t values (1)"}], "request": "key", "timeout_ms": 30_000}
        self.assertIn("no such table", self.a.refusal("sql.exec", **params).message)
        self.b.call("sql.exec", channel="retries", statements=[{"sql": "create table t(n)"}], timeout_ms=30_000)
        self.assertEqual(self.b.refusal("sql.exec", **params).code, -32602)
        self.a.call("sql.exec", **params)
        self.assertEqual(self.b.call("sql.query", channel="retries", sql="select n from t")["rows"], [[1]])


class Functions(TrioCase):
    def test_only_the_clients_daemon_must_be_new(self):
        """b holds the partition and cannot call back. a fetches the partition to do so."""
        share("functions", "sql", self.b, self.a)
        old, new = (dbapi.connect("functions", partition="p", socket=str(daemon.socket_path), timeout=30) for daemon in (self.b, self.a))
        for db in (old, new):
            self.addCleanup(db.close)
            for name in ("twice", "upper", "regexp"):
                db.create_function(name, 1, lambda value: value * 2)
        self.b.call(
            "sql.exec",
            channel="functions",
            partition="p",
            timeout_ms=30_000,
            statements=[{"sql": "create table twice(regexp)"}, {"sql": "insert into twice(regexp) values (1)"}],
        )
        for name in ("twice", "upper"):
            self.assertRaisesRegex(dbapi.NotSupportedError, "too old", old.execute, f"update twice set regexp = {name}(regexp)")
        old.rollback()
        wait_until(lambda: [peer["lane"] for peer in self.a.call("channel.info", channel="functions")["peers"]] == ["stream"])
        new.isolation_level = None
        new.execute("update twice set regexp = upper(regexp)")
        self.assertEqual(self.b.call("sql.query", channel="functions", partition="p", sql="select regexp from twice")["rows"], [[2]])

    def test_django_calls_back_if_the_holder_lacks_a_function(self):
        web_sites.make_importable()
        from ptwop.django.functions import register

        share("django", "sql", self.b, self.a)
        wait_until(lambda: [peer["lane"] for peer in self.a.call("channel.info", channel="django")["peers"]] == ["stream"])
        day = "django_date_extract('day', '2024-01-02')"
        for partition, sql in (("read", f"select n + {day} from t"), ("write", f"update t set n = n + {day} returning n")):
            self.b.call(
                "sql.exec",
                channel="django",
                partition=partition,
                timeout_ms=30_000,
                statements=[{"sql": "create table t as select 1 as n"}],
            )
            db = dbapi.connect("django", partition=partition, socket=str(self.a.socket_path), timeout=30, isolation_level=None)
            self.addCleanup(db.close)
            self.assertRaisesRegex(dbapi.OperationalError, "no such function", db.execute, sql)
            register(db)
            self.assertEqual(db.execute(sql).fetchall(), [(3,)])


class Snapshots(TrioCase):
    def check_snapshot(self, name, leader, newcomer):
        """The leader writes more than its log keeps before the newcomer joins."""
        address = leader.call("channel.create", name=name, type="raft")["address"]
        values = {f"key {number}": os.urandom(400_000).hex() for number in range(15)}
        for key, value in values.items():
            leader.call("raft.put", channel=name, key=key, value=value)
        leader.call("channel.grant", channel=name, id=fixtures.identity(newcomer), role="write")
        newcomer.call("channel.join", address=address, name=name)
        wait_until(lambda: newcomer.call("channel.info", channel=name)["writable"])
        for key, value in values.items():
            self.assertEqual(newcomer.call("raft.get", channel=name, key=key, timeout_ms=60_000)["value"], value)

    def test_from_the_released_daemon(self):
        self.check_snapshot("from", self.b, self.a)

    def test_to_the_released_daemon(self):
        self.check_snapshot("to", self.a, self.b)


class Revocations(TrioCase):
    def test_a_revocation_catches_up_with_a_released_daemon(self):
        share(self.name, "kv", self.a, self.b, self.c)
        fixtures.wait_for(self.b, self.name, self.c.call("kv.put", channel=self.name, key="k", value=1)["at"])
        wait_until(lambda: self.a.ctl("channel", "revoke", self.name, fixtures.identity(self.c), "only_if_safe=true").returncode == 0)
        self.assertEqual(self.a.call("kv.get", channel=self.name, key="k")["value"], 1)


class Upgrades(TrioCase):
    def upgraded(self, daemon, kubo):
        daemon.stop()
        return self.trio.daemon(daemon.folder.name, kubo)

    def test_a_released_daemon_carries_tables_and_shows_them_after_an_upgrade(self):
        """c joins only after the writer has stopped, so the released daemon is its only source."""
        first = self.trio.daemon("first", self.trio.k1)
        carrier = self.trio.daemon("carrier", self.trio.k2, kind=older.OlderSqlDaemon)
        share(self.name, "tables", first, carrier, role="read")
        first.call("channel.grant", channel=self.name, id=fixtures.identity(self.c), role="read")
        statements = [{"sql": "create table t(k primary key, v)"}, {"sql": "insert into t values (1, 'one')"}]
        at = first.call("sql.exec", channel=self.name, statements=statements)["at"]
        fixtures.wait_for(first, self.name, at, peer=fixtures.identity(carrier))
        self.assertEqual(carrier.refusal("sql.exec", channel=self.name, statements=statements).data["kind"], "wrong_type")
        address = first.call("channel.info", channel=self.name)["address"]
        first.stop()
        self.c.call("channel.join", address=address, name=self.name)
        fixtures.wait_for(self.c, self.name, at)
        for replica in (self.c, self.upgraded(carrier, self.trio.k2)):
            fixtures.wait_for(replica, self.name, at)
            self.assertEqual(replica.call("sql.query", channel=self.name, sql="select * from t")["rows"], [[1, "one"]])

    def test_an_upgrade_lists_the_conflicts_that_a_released_daemon_has_merged(self):
        old = self.trio.daemon("old", self.trio.k2, kind=older.OlderSqlDaemon)
        share(self.name, "doc", self.a, old)
        orders = [{"put": {"id": key, "value": {"status": "open"}}} for key in ("contested", "quiet")]
        fixtures.wait_for(old, self.name, self.a.call("doc.batch", channel=self.name, ops=orders)["at"])
        self.a.stop()
        old.call(
            "doc.batch", channel=self.name, ops=[{"patch": {"id": key, "patch": {"status": "paid"}}} for key in ("contested", "quiet")]
        )
        old.stop()
        self.a.start()
        at = self.a.call("doc.patch", channel=self.name, id="contested", patch={"status": "cancelled"})["at"]
        old.start()
        fixtures.wait_for(old, self.name, at)
        (entry,) = self.upgraded(old, self.trio.k2).entries("doc.conflicts", channel=self.name)
        self.assertEqual((entry["id"], [one["value"] for one in entry["conflicts"]]), ("contested", ["paid"]))
