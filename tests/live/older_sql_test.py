"""A daemon of the release with `raft` and `sql` channels (b) works beside those of today."""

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
