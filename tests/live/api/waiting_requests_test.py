"""Requests that wait: many on one connection, and behind a program that holds the write lock."""

import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import select
import unittest

import advice
import fixtures
from daemon import PATIENCE_S, RpcError, wait_until
from http_case import JSON, HttpCase
from slow import slow

INSERT = [{"sql": "INSERT INTO jobs VALUES (1)"}]
LONG_MS = 600_000


class Shared:
    """A connection on which requests are sent without waiting for their responses."""

    def __init__(self, connection):
        self.connection, self.responses, self.sent = connection, {}, 0

    def request(self, method, **params):
        self.sent += 1
        return {"jsonrpc": "2.0", "id": self.sent, "method": method, "params": params}

    def write(self, document):
        self.connection.send(json.dumps(document).encode() + b"\n")

    def send(self, method, **params):
        self.write(self.request(method, **params))
        return self.sent

    def response(self, number):
        while number not in self.responses:
            reply = self.connection.read_reply()
            self.responses.update((one["id"], one) for one in (reply if isinstance(reply, list) else [reply]))
        return self.responses[number]

    def call(self, method, **params):
        return self.response(self.send(method, **params))["result"]

    def outcomes(self, numbers):
        return collections.Counter(self.response(number).get("error", {"data": {"kind": "ok"}})["data"]["kind"] for number in numbers)


class Case(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)
        for kind in ("sql", "tables", "kv", "raft"):
            self.one.call("channel.create", name=kind, type=kind)
        self.one.call("sql.exec", channel="sql", statements=[{"sql": "CREATE TABLE jobs(n)"}])
        self.one.call("sql.exec", channel="tables", statements=[{"sql": "CREATE TABLE jobs(n PRIMARY KEY ON CONFLICT REPLACE)"}])
        self.shared = Shared(self.stack.enter_context(self.one.connect()))

    def begin(self, channel="sql"):
        return self.shared.call("sql.begin", channel=channel, immediate=True)["tx"]

    def insert(self, channel="sql", n=1, **params):
        statements = [{"sql": "INSERT OR REPLACE INTO jobs VALUES (?)", "args": [n]}]
        return self.shared.send("sql.exec", channel=channel, statements=statements, **{"timeout_ms": LONG_MS, **params})


class OneConnection(Case):
    def test_waiting_writes_hold_up_neither_the_transaction_nor_other_requests(self):
        for channel in ("sql", "tables"):
            with self.subTest(channel):
                tx = self.begin(channel)
                waiting = [self.insert(channel, n) for n in range(200)]
                self.shared.call("kv.put", channel="kv", key="k", value=1)
                self.assertEqual(self.shared.call("sql.query", channel=channel, sql="SELECT count(*) FROM jobs")["rows"], [[0]])
                self.shared.call("sql.exec", channel=channel, tx=tx, statements=[{"sql": "INSERT INTO jobs VALUES (-1)"}])
                self.shared.call("sql.commit", tx=tx)
                self.assertEqual(self.shared.outcomes(waiting), {"ok": 200})
        rows = self.shared.call("sql.query", channel="sql", sql="SELECT n FROM jobs ORDER BY rowid")["rows"]
        self.assertEqual(rows, [[n] for n in range(-1, 200)])

    def test_a_batch_of_waiting_writes_does_not_hold_up_the_commit(self):
        tx = self.begin()
        batch = [self.shared.request("sql.exec", channel="sql", statements=INSERT, timeout_ms=LONG_MS) for _ in range(100)]
        self.shared.write(batch)
        self.shared.call("sql.commit", tx=tx)
        self.assertEqual(self.shared.outcomes(one["id"] for one in batch), {"ok": 100})

    def test_waiting_locks_do_not_hold_up_the_unlock(self):
        lock = {"channel": "raft", "name": "job"}
        token = self.shared.call("raft.lock", **lock, ttl_ms=LONG_MS)["token"]
        waiting = {self.shared.send("raft.lock", **lock, ttl_ms=LONG_MS, wait_ms=LONG_MS) for _ in range(100)}
        while waiting:
            self.shared.call("raft.unlock", **lock, token=token)
            while not waiting & set(self.shared.responses):
                reply = self.shared.connection.read_reply()
                self.shared.responses[reply["id"]] = reply
            (granted,) = waiting & set(self.shared.responses)
            waiting.remove(granted)
            token = self.shared.response(granted)["result"]["token"]

    def test_waits_for_positions_do_not_hold_up_a_write(self):
        at = self.shared.call("channel.changes", channel="kv")["at"]
        for _ in range(100):
            self.shared.send("channel.wait", channel="kv", at=fixtures.NO_TOKEN, timeout_ms=LONG_MS)
        following = [self.shared.send("channel.changes", channel="kv", since=at, wait_ms=60_000) for _ in range(100)]
        self.shared.call("kv.put", channel="kv", key="k", value=1)
        self.assertTrue(all(self.shared.response(number)["result"]["changes"] for number in following))

    def test_the_excess_is_refused_and_the_commit_is_served(self):
        tx = self.begin()
        waiting = [self.insert() for _ in range(1100)]
        self.shared.call("sql.commit", tx=tx)
        self.assertEqual(self.shared.outcomes(waiting), {"ok": 1024, "overloaded": 76})
        self.assertEqual(self.shared.call("sql.query", channel="sql", sql="SELECT count(*) FROM jobs")["rows"], [[1024]])

    def test_large_waiting_requests_are_bounded_by_their_size(self):
        tx = self.begin()
        large = "x" * 1_000_000
        waiting = [self.insert(n=large) for _ in range(12)]
        self.shared.call("sql.exec", channel="sql", tx=tx, statements=[{"sql": "INSERT INTO jobs VALUES (?)", "args": [large]}])
        self.shared.call("sql.commit", tx=tx)
        self.assertEqual(self.shared.outcomes(waiting), {"ok": 9, "overloaded": 3})

    def test_a_bulk_load_behind_another_clients_lock_is_not_refused(self):
        tx = self.begin()
        with self.one.connect() as connection:
            calls = [("sql.exec", {"channel": "sql", "statements": INSERT, "timeout_ms": LONG_MS})] * 1100
            with concurrent.futures.ThreadPoolExecutor() as threads:
                load = threads.submit(connection.pipeline, calls, window=len(calls))
                self.one.refusal("sql.exec", channel="sql", statements=INSERT, timeout_ms=1000)  # Longer than a stall.
                self.shared.call("sql.commit", tx=tx)
                self.assertEqual([one for one in load.result() if isinstance(one, RpcError)], [])

    @slow
    def test_large_waiting_requests_of_many_connections_do_not_hold_up_others(self):
        tx, large = self.begin(), [{"sql": "INSERT INTO jobs VALUES (length(?))", "args": ["x" * 1_000_000]}]
        others = [Shared(self.stack.enter_context(self.one.connect())) for _ in range(30)]
        waiting = [other.send("sql.exec", channel="sql", statements=large, timeout_ms=LONG_MS) for other in others]
        self.one.call("kv.put", channel="kv", key="k", value="x" * 200_000)
        self.shared.call("sql.exec", channel="sql", tx=tx, statements=large)
        self.shared.call("sql.commit", tx=tx)
        outcomes = sum((other.outcomes([number]) for other, number in zip(others, waiting, strict=True)), collections.Counter())
        self.assertEqual(set(outcomes), {"ok", "overloaded"})

    def test_a_parked_request_keeps_its_timeout(self):
        tx = self.begin()
        patient = [self.insert() for _ in range(4)]
        error = self.shared.response(self.insert(busy_timeout_ms=100))["error"]
        self.assertEqual((error["data"]["kind"], error["data"]["locked"]), ("timed_out", True))
        self.shared.call("sql.rollback", tx=tx)
        self.assertEqual(self.shared.outcomes(patient), {"ok": 4})

    def test_parked_writes_of_a_client_that_has_closed_its_socket_complete(self):
        tx = self.begin()
        with self.one.connect() as connection:
            other = Shared(connection)
            for _ in range(20):
                request = other.request("sql.exec", channel="sql", statements=INSERT, timeout_ms=LONG_MS)
                other.write({name: value for name, value in request.items() if name != "id"})
            other.call("system.ready")
        self.shared.call("sql.commit", tx=tx)
        wait_until(lambda: self.one.call("sql.query", channel="sql", sql="SELECT count(*) FROM jobs")["rows"] == [[20]])


class OverHttp(HttpCase):
    def test_waiting_requests_leave_a_connection_for_the_commit(self):
        command = self.daemon.command()
        self.daemon.command = lambda: ["sh", "-c", 'ulimit -n 256 && exec "$@"', "sh", *command]
        self.daemon.restart()
        self.daemon.call("sql.exec", channel="sql", statements=[{"sql": "CREATE TABLE jobs(n)"}])

        def post(method, **params):
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
            self.stack.callback(connection.close)
            body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
            connection.request("POST", "/rpc", body, {"Authorization": f"Bearer {self.token}", "Content-Type": JSON})
            return connection

        def response(connection):
            with contextlib.closing(connection):
                return json.load(connection.getresponse())

        tx = self.daemon.call("sql.begin", channel="sql", immediate=True)["tx"]
        waiting = []
        while not (refused := [one for one in waiting if select.select([one.sock], [], [], 0)[0]]):
            waiting.append(post("sql.exec", channel="sql", statements=INSERT, timeout_ms=LONG_MS))
            response(post("system.ready"))
        self.assertEqual(response(refused[0])["error"]["data"]["kind"], "overloaded")
        self.assertIn("result", response(post("sql.commit", tx=tx)))
        self.assertIn("result", response(waiting[0]))


class LockHolder(Case):
    def test_an_admin_ends_the_transaction(self):
        for channel in ("sql", "tables"):
            with self.subTest(channel):
                self.assertEqual(self.one.refusal("sql.unlock", channel=channel).data["kind"], "not_found")
                tx = self.begin(channel)
                refusal = self.one.refusal("sql.exec", channel=channel, statements=INSERT, timeout_ms=1)
                self.assertIn(f"process {os.getpid()}", refusal.message)
                waiting = self.insert(channel)
                self.assertEqual(self.one.call("sql.unlock", channel=channel), {"client": f"process {os.getpid()}"})
                self.assertEqual(self.shared.outcomes([waiting]), {"ok": 1})
                self.assertEqual(self.shared.outcomes([self.shared.send("sql.commit", tx=tx)]), {"not_permitted": 1})


@slow
class TwoMachines(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.trio = fixtures.Trio()
        cls.addClassCleanup(cls.trio.close)

    def test_both_report_a_long_held_lock_and_the_advice_ends_it(self):
        a, b = self.trio.a, self.trio.b
        fixtures.share("shop", "sql", a, b)
        a.call("sql.exec", channel="shop", statements=[{"sql": "CREATE TABLE jobs(n)"}])
        with a.connect() as holder, b.connect() as connection:
            holder.call("sql.begin", channel="shop", immediate=True)
            other = Shared(connection)
            waiting = other.send("sql.exec", channel="shop", statements=INSERT, timeout_ms=LONG_MS)
            self.assertIn(fixtures.identity(a), advice.problem(b, "lock_held")["message"])
            problem = advice.problem(a, "lock_held")
            self.assertIn(f"process {os.getpid()}", problem["message"])
            advice.run(a, *advice.commands(problem["advice"]))
            self.assertEqual(other.outcomes([waiting]), {"ok": 1})
        for daemon in (a, b):
            advice.wait_until_ended(daemon, "lock_held")

    def share_partition(self, name):
        """Returns the parameters for a partition that only `a` holds."""
        a, b = self.trio.a, self.trio.b
        fixtures.share(name, "sql", a, b)
        where = {"channel": name, "partition": "far"}
        a.call("sql.exec", **where, statements=[{"sql": "CREATE TABLE jobs(n)"}])
        b.call("channel.sync", channel=name)
        wait_until(lambda: [peer["lane"] for peer in b.call("channel.info", channel=name)["peers"]] == ["stream"])
        return where

    def test_a_forwarded_write_waits_for_the_lock_no_longer_than_its_busy_timeout(self):
        where = self.share_partition("busy")
        with self.trio.a.connect() as holder:
            holder.call("sql.begin", **where, immediate=True)
            refusal = self.trio.b.refusal("sql.exec", **where, statements=INSERT, timeout_ms=LONG_MS, busy_timeout_ms=100)
        self.assertIn("the daemon that ran this request", refusal.message)

    def test_a_forwarded_statement_that_outlasts_its_busy_timeout_runs_once(self):
        """A second run would see the row that is inserted during the first."""
        a, where = self.trio.a, self.share_partition("long")
        count = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ?) SELECT (SELECT count(*) FROM jobs) FROM c ORDER BY -n LIMIT 1"
        before = a.cpu_seconds()
        a.call("sql.query", **where, sql=count, args=[2_000_000], timeout_ms=LONG_MS)
        after = a.cpu_seconds()
        rows_for_seven_seconds = int(7 * 2_000_000 / (after - before))
        with self.trio.b.connect(timeout_s=LONG_MS / 1000) as connection:
            other = Shared(connection)
            query = other.send("sql.query", **where, sql=count, args=[rows_for_seven_seconds], timeout_ms=LONG_MS, busy_timeout_ms=1000)
            wait_until(lambda: a.cpu_seconds() > after + 0.5)
            a.call("sql.exec", **where, statements=INSERT)
            self.assertEqual(other.response(query)["result"]["rows"], [[0]])


if __name__ == "__main__":
    unittest.main()
