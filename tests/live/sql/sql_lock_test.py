"""`BEGIN IMMEDIATE` meets no conflict across machines. Holders that hang or die, timeouts, and commits whose response is lost.

Run it when you change `sql/partitions/write_arbiter`, `sql/partitions/writer`, `engine/consensus/leases`.
"""

import concurrent.futures
import contextlib
import signal
import subprocess
import sys
import time
import unittest
import unittest.mock

import fixtures
import voters
from daemon import PATIENCE_S, PTWOPCTL, REPO, wait_until
from kubo_nodes import free_port

sys.path.insert(0, str(REPO / "rpc-schema/python"))
import ptwop  # noqa: E402
from ptwop import dbapi  # noqa: E402
from slow import slow

TABLE = "create table t(id integer primary key, n); insert into t values (1, 0)"
ADD, READ = "update t set n = n + 1 where id = 1", "select n from t where id = 1"
ENDLESS = "with recursive c(n) as (select 1 union all select n + 1 from c) select count(*) from c"
LONG_MS = 60_000
NODE = """
const { Client } = await import(process.argv[1]);
const db = new Client(process.argv[2], { token: process.argv[3] });
const add = (ms) => db.transaction("shop", async (tx) => {
  const [[n]] = (await tx.exec("select n from t")).rows;
  await new Promise((resolve) => setTimeout(resolve, ms));
  await tx.exec("update t set n = ?", [n + 1]);
}, { immediate: true, tries: 1, waitMs: 60000 });
const calls = [add(Number(process.argv[4])), ...Array.from({ length: 19 }, () => add(0))];
await new Promise((resolve) => setTimeout(resolve, 200));
await Promise.all([...calls, ...Array.from({ length: 10 }, () => db.sql.exec("shop", [{ sql: "update t set n = n + 1" }], { timeout_ms: 60000 }))]);
await db.close();
"""


class Case(fixtures.FolderCase):
    channel = "shop"

    def connect(self, daemon, **options):
        db = dbapi.connect(self.channel, **{"socket": str(daemon.socket_path), "timeout": PATIENCE_S, "isolation_level": None, **options})
        return self.stack.enter_context(contextlib.closing(db))

    def begin(self, client, **params):
        """Uses the plain methods, so that no replay can hide a conflict."""
        return client.call("sql.begin", **{"channel": self.channel, "immediate": True, "wait_ms": LONG_MS, **params})["tx"]

    def run_sql(self, client, sql, **params):
        return client.call("sql.exec", channel=self.channel, statements=[{"sql": sql}], timeout_ms=LONG_MS, **params)["results"][0]

    def assert_locked(self, daemon, timeout):
        with self.assertRaisesRegex(dbapi.OperationalError, "^database is locked") as raised:
            self.connect(daemon, timeout=timeout).execute(ADD)
        return raised.exception


class ThreeMachines(Case):
    @classmethod
    def setUpClass(cls):
        stack = cls.enterClassContext(contextlib.ExitStack())
        cls.nodes = voters.start_nodes(stack, fixtures.temporary_folder(stack))

    def setUp(self):
        super().setUp()
        self.daemons = [self.daemon(f"d{number}", node) for number, node in enumerate(self.nodes)]
        voters.begin(self.daemons, "shop", "sql")
        self.leader = wait_until(lambda: voters.leader_of(self.daemons, "shop"))
        self.a, self.b = (daemon for daemon in self.daemons if daemon is not self.leader)
        self.connect(self.leader).executescript(TABLE)

    def test_no_commit_conflicts_with_any_other_writer(self):
        def add(daemon, partition, immediate):
            with daemon.connect() as client:
                for _ in range(20):
                    if not immediate:
                        self.run_sql(client, ADD, partition=partition)
                        continue
                    tx = self.begin(client, partition=partition)
                    [[n]] = self.run_sql(client, READ, tx=tx)["rows"]
                    self.run_sql(client, f"update t set n = {n + 1}", tx=tx)
                    client.call("sql.commit", tx=tx, timeout_ms=LONG_MS)

        self.connect(self.a, partition="new").executescript(f"begin immediate; {TABLE}; commit")
        for partition in ("main", "new"):
            with concurrent.futures.ThreadPoolExecutor(9) as pool:
                for job in [pool.submit(add, daemon, partition, immediate) for immediate in (False, True, True) for daemon in self.daemons]:
                    job.result()
            self.assertEqual(self.connect(self.b, partition=partition).execute(READ).fetchall(), [(180,)])

    @slow
    def test_the_holder_wins_against_earlier_and_later_writers(self):
        earlier = self.begin(self.leader, immediate=False)
        self.run_sql(self.leader, ADD, tx=earlier)
        tx = self.begin(self.a)
        self.assertIn("IMMEDIATE", str(self.leader.refusal("sql.commit", tx=earlier, timeout_ms=LONG_MS)))
        self.assertEqual(self.run_sql(self.a, READ, tx=tx)["rows"], [[0]])
        for waiter in (self.leader, self.b):  # Together, longer than a lease and than the limits of a plain transaction.
            self.assertIn(fixtures.identity(self.a), str(self.assert_locked(waiter, 3)))
        self.assertIn("this daemon", self.assert_locked(self.a, 1).__notes__[0])
        self.assertEqual(self.connect(self.b).execute(READ).fetchall(), [(0,)])
        self.run_sql(self.a, ADD, tx=tx)
        self.assertFalse(self.leader.call("sql.outcome", channel="shop", tx=earlier, timeout_ms=LONG_MS)["committed"])
        self.a.call("sql.commit", tx=tx, timeout_ms=LONG_MS)

        plain = self.begin(self.b, immediate=False)
        later = self.begin(self.a)
        self.assertTrue(self.a.call("sql.outcome", channel="shop", tx=tx, timeout_ms=LONG_MS)["committed"])
        self.run_sql(self.b, ADD, tx=plain)
        self.assertEqual(self.b.refusal("sql.commit", tx=plain).data["kind"], "other_version")
        self.a.call("sql.commit", tx=later, timeout_ms=LONG_MS)

    @slow
    def test_a_holder_that_hangs_or_dies_loses_the_lock(self):
        stale = self.begin(self.a)
        self.run_sql(self.a, "update t set n = 100", tx=stale)
        self.a.process.send_signal(signal.SIGSTOP)
        tx = self.begin(self.b)
        self.a.process.send_signal(signal.SIGCONT)
        self.assertEqual(self.a.refusal("sql.commit", tx=stale, timeout_ms=LONG_MS).data["kind"], "other_version")
        self.run_sql(self.b, ADD, tx=tx)
        self.b.call("sql.commit", tx=tx, timeout_ms=LONG_MS)

        self.run_sql(self.leader, "update t set n = 100", tx=self.begin(self.leader))
        self.leader.kill()
        self.connect(self.a).executescript(f"begin immediate; {ADD}; commit")
        self.assertEqual(self.connect(self.b).execute(READ).fetchall(), [(2,)])

        self.b.kill()
        for sql in (READ, ADD, "begin immediate"):
            self.assertRaises(
                dbapi.OperationalError, self.connect(self.a, timeout=1, statement_timeout=600, outcome_timeout=1).execute, sql
            )

    @slow
    def test_the_shell_waits_for_a_quorum_until_its_timeout(self):
        for daemon in (self.leader, self.b):
            daemon.process.send_signal(signal.SIGSTOP)
        # A command between the statements makes the shell use an interactive transaction.
        script = f"begin; {ADD}; {READ};\n.headers off\ncommit;"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            shell = pool.submit(self.a.ctl, "--timeout", "60", "--raw", "sql", "shop", stdin=script)
            time.sleep(6)  # Longer than the default of `sql.begin`.
            for daemon in (self.leader, self.b):
                daemon.process.send_signal(signal.SIGCONT)
        self.assertEqual((shell.result().returncode, shell.result().stdout), (0, "1\n"), shell.result().stderr)


class OneMachine(Case):
    def start(self, *extra):
        address = f"127.0.0.1:{free_port()}"
        self.one = self.daemon("d", None, extra=["--http", address, *extra])
        self.one.call("channel.create", name="shop", type="sql")
        self.http = {"url": f"http://{address}", "token": self.one.call("token.add", name="site", role="write", channels=["shop"])["token"]}
        db = self.connect(self.one)
        db.executescript(TABLE)
        return db

    @slow
    def test_only_a_live_client_keeps_its_transaction(self):
        db = self.start()
        live = self.connect(self.one, isolation_level="IMMEDIATE", **self.http)
        live.execute(ADD)
        self.assert_locked(self.one, 4)
        live.commit()
        with self.one.connect() as closed:
            self.run_sql(closed, ADD, tx=self.begin(closed))
        with ptwop.Client(self.http["url"], token=self.http["token"]) as silent:
            silent.sql.exec("shop", [{"sql": ADD}], tx=silent.sql.begin("shop", immediate=True, wait_ms=LONG_MS)["tx"])
            self.assertEqual(db.execute(f"{ADD} returning n").fetchall(), [(2,)])

    def test_a_forgotten_transaction_ends_at_the_limit(self):
        db = self.start("--transaction-limit", "500ms")
        tx = self.begin(self.one)
        db.execute(ADD)
        self.assertIn("transaction-limit", str(self.one.refusal("sql.commit", tx=tx)))

    @slow
    def test_many_other_transactions_do_not_displace_the_holder(self):
        self.start()
        tx = self.begin(self.one)
        with self.one.connect(validate=False) as client:
            client.call("channel.create", name="other", type="sql")
            for _ in range(10_001):
                client.call("sql.rollback", tx=self.begin(client, channel="other", immediate=False))
        self.assertIn("at", self.one.call("sql.commit", tx=tx, timeout_ms=LONG_MS))

    def test_a_replay_holds_the_lock_until_it_is_idle(self):
        db = self.start()
        db.executescript(f"begin; {ADD}")
        self.run_sql(self.one, ADD)
        db.execute(ADD)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            other = pool.submit(self.run_sql, self.one, ADD)
            until = time.monotonic() + 6  # Without the lock, it would expire after 5 s.
            while time.monotonic() < until:
                db.execute("select 1")
                time.sleep(0.05)
            self.assertFalse(other.done())
        other.result()
        db.commit()
        self.assertEqual(db.execute(READ).fetchall(), [(4,)])

    def test_a_commit_happens_once_if_the_daemon_dies_before_or_after_it(self):
        db = self.start()
        commit, arrivals = db._client.sql.commit, []

        def crash(*arguments, **params):
            if not arrivals:
                return commit(*arguments, **params)
            if arrivals.pop():
                commit(*arguments, **params)
            self.one.kill()
            self.one.start()
            raise ptwop.Disconnected("Gone", sent=True)

        for count, arrives in enumerate((True, False), 1):
            arrivals.append(arrives)
            with unittest.mock.patch.object(db._client.sql, "commit", crash):
                db.executescript(f"begin immediate; {ADD}; commit")
            self.assertEqual(db.execute(READ).fetchall(), [(count,)])

    def test_statements_have_their_own_timeout(self):
        self.start()
        with self.assertRaisesRegex(dbapi.OperationalError, "`statement_timeout`"):
            self.connect(self.one, statement_timeout=0.1).execute(ENDLESS)

        def slow(**options):
            with contextlib.closing(dbapi.connect("shop", socket=str(self.one.socket_path), **options)) as db:
                db.create_function("slow", 0, lambda: time.sleep(6))
                return db.execute("select slow()").fetchall()

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            default, limited = pool.submit(slow), pool.submit(slow, timeout=5)
        self.assertEqual(default.result(), [(None,)])
        self.assertRaisesRegex(dbapi.OperationalError, "`statement_timeout`", limited.result)

    def test_the_shell(self):
        db = self.start()
        command = [PTWOPCTL, "--socket", self.one.socket_path, "--raw", "sql", "shop"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as shell:
            print(f"begin immediate; {READ};", file=shell.stdin, flush=True)
            self.assertEqual(shell.stdout.readline(), "0\n")
            self.assert_locked(self.one, 2)
            self.assertIn("write lock is held", self.one.ctl("--timeout", "1", "sql", "shop", "begin immediate; commit").stderr)
            shell.communicate(f"{ADD}; commit;")
        self.assertEqual((shell.returncode, db.execute(READ).fetchall()), (0, [(1,)]))

    def test_javascript(self):
        db = self.start()
        for arguments in ((self.one.socket_path, "", "500"), (*self.http.values(), "4000")):
            command = ["node", "--input-type=module", "-e", NODE, REPO / "rpc-schema/typescript/index.js", *arguments]
            subprocess.run(command, check=True, timeout=PATIENCE_S)
        self.assertEqual(db.execute(READ).fetchall(), [(60,)])


if __name__ == "__main__":
    unittest.main()
