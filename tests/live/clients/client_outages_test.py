"""The Python client notices a frozen daemon, and finds out whether a write has committed. node/outages.mjs has the same for Node.

Run it when you change `rpc-schema/python`.
"""

import asyncio
import concurrent.futures
import contextlib
import signal
import subprocess
import sys
import threading
import time
import unittest
from unittest import mock

import fixtures
from daemon import PATIENCE_S, REPO, wait_until
from kubo_nodes import free_port
from slow import slow

sys.path.insert(0, str(REPO / "rpc-schema/python"))
import ptwop  # noqa: E402
from ptwop import dbapi, errors  # noqa: E402

ENDLESS = "with recursive c(n) as (select 1 union all select n + 1 from c) select count(*) from c"
INSERT = "insert into t values (1)"
LONG_MS = 600_000


def error(kind):
    return kind({"code": 0, "message": kind.__name__, "data": {"retryable": kind is not errors.NoChannel}})


def in_thread(work, *arguments):
    """Returns a future. Its thread does not keep a failed suite from ending."""
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(work(*arguments))
        except Exception as failure:
            future.set_exception(failure)

    threading.Thread(target=run, daemon=True).start()
    return future


class Case(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        address = f"127.0.0.1:{free_port()}"
        self.one = self.daemon("d", None, extra=["--http", address])
        self.one.call("channel.create", name="shop", type="sql")
        self.one.call("sql.exec", channel="shop", statements=[{"sql": "create table t(a)"}])
        self.ways = [(str(self.one.socket_path), ""), (f"http://{address}", self.one.call("token.add", name="x", role="admin")["token"])]

    def connect(self, **options):
        db = dbapi.connect("shop", socket=str(self.one.socket_path), **options)
        return self.stack.enter_context(contextlib.closing(db))

    def count(self):
        return self.one.call("sql.query", channel="shop", sql="select count(*) from t")["rows"][0][0]


@slow
class Frozen(Case):
    def start_calls(self, method, timeout_s, **params):
        """Makes the call with each kind of client and connection. Returns the futures."""

        def blocking(where, token):
            with ptwop.Client(where, token=token, timeout_s=timeout_s) as db:
                return db.call(method, {"channel": "shop", **params})

        async def awaited(where, token):
            async with ptwop.AsyncClient(where, token=token, timeout_s=timeout_s) as db:
                return await db.call(method, {"channel": "shop", **params})

        return [in_thread(call, *way) for way in self.ways for call in (blocking, lambda *way: asyncio.run(awaited(*way)))]

    def test_long_calls_end_with_an_unknown_outcome(self):
        calls = self.start_calls("sql.query", 1, sql=ENDLESS, timeout_ms=LONG_MS)
        wait_until(lambda: self.one.call("system.stats")["queues"]["in_flight"] >= len(calls))
        self.one.process.send_signal(signal.SIGSTOP)
        for size in (1, 3_000_000):  # The larger request does not fit into a socket's buffer.
            calls += self.start_calls("sql.exec", 1, statements=[{"sql": INSERT + " " * size}], timeout_ms=LONG_MS)
        for call in calls:
            with self.assertRaisesRegex(ptwop.Disconnected, "not responded.*not known"):
                call.result(PATIENCE_S)

    def test_long_calls_outlast_the_probes_of_a_live_daemon(self):
        for call in self.start_calls("sql.query", 0.1, sql=ENDLESS, timeout_ms=8000):
            self.assertRaises(errors.TimedOut, call.result, PATIENCE_S)

    def test_dbapi(self):
        reader, writer, committer = (self.connect(outcome_timeout=1, isolation_level=level) for level in (None, None, "IMMEDIATE"))
        committer.execute(INSERT)
        for db in (reader, writer, committer):
            db._client._timeout_s = 1
        self.one.process.send_signal(signal.SIGSTOP)
        for call in [in_thread(reader.execute, "select 1"), in_thread(writer.execute, INSERT), in_thread(committer.commit)]:
            self.assertRaisesRegex(dbapi.OperationalError, "not known", call.result, PATIENCE_S)


class Outcomes(Case):
    """The daemon applies the write, but cannot confirm it for a while."""

    def unconfirmed(self, db, method, failures):
        """Each failure takes 20 s on the client's clock."""
        real, now, skipped = getattr(db._client.sql, method), time.monotonic, []

        def call(*arguments, **params):
            result = real(*arguments, **params)
            if failures:
                skipped.append(20)
                raise failures.pop(0)
            return result

        self.enterContext(mock.patch.object(db._client.sql, method, call))
        self.enterContext(mock.patch("time.monotonic", lambda: now() + sum(skipped)))

    def outage(self):
        return [error(errors.OutcomeUnknown), ptwop.Disconnected("Gone", sent=False), error(errors.Starting), error(errors.Overloaded)]

    def test_a_commit_waits_longer_than_the_lock_timeout(self):
        db = self.connect(timeout=1)
        db.execute(INSERT)
        self.unconfirmed(db, "commit", [error(errors.OutcomeUnknown)])
        self.unconfirmed(db, "outcome", self.outage())
        db.commit()
        self.assertEqual(self.count(), 1)

    def test_a_statement_outside_a_transaction_does_too(self):
        db = self.connect(timeout=1, isolation_level=None)
        self.unconfirmed(db, "exec", self.outage())
        self.assertEqual(db.execute(f"{INSERT} returning a").fetchall(), [(1,)])
        self.assertEqual(self.count(), 1)

    def test_a_retry_that_fails_does_not_mean_that_nothing_was_written(self):
        for failures in ([error(errors.NoMajority)] * 9, [error(errors.NoChannel)]):
            db = self.connect(isolation_level=None)
            self.unconfirmed(db, "exec", [error(errors.OutcomeUnknown), *failures])
            self.assertRaisesRegex(dbapi.OperationalError, "not known", db.execute, INSERT)


class MissingDaemon(Case):
    def test_it_is_reported_once_per_outage(self):
        for _ in range(2):
            self.one.stop()
            with self.assertLogs("ptwop", "WARNING") as logged:
                clients = [
                    self.stack.enter_context(ptwop.Client(where, token=token, timeout_s=PATIENCE_S)) for where, token in self.ways * 2
                ]
                calls = [in_thread(client.channel.list) for client in clients]
                wait_until(lambda: len(logged.output) >= 2)
                self.one.start()
                for call in calls:
                    call.result(PATIENCE_S)
            on_socket, over_http = sorted(logged.output, reverse=True)
            self.assertRegex(on_socket, f"(?s){self.one.socket_path}.*Start ptwopd")
            self.assertRegex(over_http, "(?s)127.0.0.1, port.*Start ptwopd")

    def test_a_program_shows_that_without_any_setup(self):
        self.one.stop()
        program = "import sys, ptwop.dbapi; ptwop.dbapi.connect('shop', socket=sys.argv[1]).execute('select * from t')"
        command = [sys.executable, "-Bc", program, self.one.socket_path]
        with subprocess.Popen(command, cwd=REPO / "rpc-schema/python", stderr=subprocess.PIPE, text=True) as process:
            first_line = process.stderr.readline()
            self.one.start()
            self.assertIn("Waiting for the daemon", first_line)
            self.assertEqual(process.wait(PATIENCE_S), 0)


if __name__ == "__main__":
    unittest.main()
