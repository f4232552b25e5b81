"""A client that closes its socket releases what it held. One that only stops sending still gets its responses.

Run it when you change `net/unix_stream`, `rpc/session`, `http/connection`.
"""

import json
import socket
import time

from daemon import wait_until
from fixtures import NO_TOKEN
from http_case import HttpCase

HOUR_MS = 3_600_000
BEFORE_WAITS_END_S = 45  # the daemon itself ends some waits after 60 s
CHANGES = ("channel.changes", {"channel": "kv", "since": "now", "wait_ms": 60_000})
WAIT = ("channel.wait", {"channel": "kv", "at": NO_TOKEN, "timeout_ms": HOUR_MS})
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"


def request(method, params, **more):
    return json.dumps({"jsonrpc": "2.0", "method": method, "params": params, **more}).encode() + b"\n"


class Disconnect(HttpCase):
    def wait_for(self, **expected):
        """Until system.stats shows these queues."""
        wait_until(lambda: expected.items() <= self.daemon.call("system.stats")["queues"].items(), BEFORE_WAITS_END_S)

    def client(self, data):
        one = self.stack.enter_context(self.daemon.connect())
        one.send(data)
        return one

    def test_closed_sockets_release_their_waits(self):
        lock = {"channel": "raft", "name": "lock", "ttl_ms": HOUR_MS}
        held = self.daemon.call("raft.lock", **lock)["token"]
        calls = (CHANGES, WAIT, ("raft.lock", {**lock, "wait_ms": HOUR_MS}), ("query.run", {"sql": ENDLESS, "timeout_ms": 600_000}))
        clients = [self.client(request(*call, id=1)) for call in calls]
        clients.append(self.client(request(*WAIT, id=1) * 1100))  # at most 1,024 may wait
        clients.append(self.client(request(*CHANGES, id=1)))
        clients[-1].shut_down_sending()
        self.wait_for(in_flight=len(calls) + 1024 + 1)
        for one in clients:
            one.close()
        self.wait_for(connections=1, in_flight=0, waiters=0)
        self.daemon.call("raft.unlock", channel="raft", name="lock", token=held)
        self.daemon.call("raft.lock", **lock)  # the client that closed did not get it

    def test_writes_of_a_closed_socket_complete(self):
        self.daemon.call("sql.exec", channel="sql", statements=[{"sql": "CREATE TABLE t(n)"}])
        slow = "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) SELECT max(i) FROM n"
        insert = ("sql.exec", {"channel": "sql", "statements": [{"sql": slow}], "timeout_ms": 60_000})
        add = request("count.add", {"channel": "count", "key": "sent"})
        self.client(request(*insert, id=1)).close()
        self.client(request(*CHANGES, id=1) + request(*insert) * 6 + add * 300).close()
        wait_until(lambda: self.daemon.call("count.get", channel="count", key="sent")["value"] == 300)
        wait_until(lambda: self.daemon.call("sql.query", channel="sql", sql="SELECT count(*) FROM t")["rows"] == [[7]])

    def test_cancel_on_close_stops_a_write(self):
        self.daemon.call("sql.exec", channel="sql", statements=[{"sql": "CREATE TABLE stopped(n)"}])
        statements = [{"sql": "INSERT INTO stopped VALUES (1)"}, {"sql": ENDLESS}]
        params = {"channel": "sql", "statements": statements, "timeout_ms": 600_000, "cancel_on_close": True}
        one = self.client(request("sql.exec", params, id=1))
        self.wait_for(in_flight=1)
        one.close()
        done = self.daemon.call("sql.exec", channel="sql", statements=[{"sql": "SELECT count(*) FROM stopped"}], timeout_ms=60_000)
        self.assertEqual(done["results"][0]["rows"], [[0]])

    def test_cancel_on_close_ends_a_transaction_until_its_next_request(self):
        def begin(is_used, **params):
            with self.daemon.connect() as one:
                tx = one.call("sql.begin", channel="sql", cancel_on_close=True, wait_ms=60_000, **params)["tx"]
                if is_used:
                    one.call("sql.exec", channel="sql", tx=tx, statements=[{"sql": "SELECT 1"}])
            self.wait_for(connections=1)
            return tx

        for mode in ({"immediate": True}, {"read_only": True}):
            cancelled = begin(False, **mode)
            self.daemon.call("sql.commit", tx=begin(True, **mode))
            self.assertEqual(self.daemon.refusal("sql.commit", tx=cancelled).data["kind"], "not_found")

    def test_half_closed_socket_gets_its_response(self):
        one = self.client(request(*CHANGES, id=1))
        one.shut_down_sending()
        other = self.client(request(*CHANGES, id=1))
        self.wait_for(in_flight=2)
        other.close()
        self.wait_for(in_flight=1)
        self.daemon.call("kv.put", channel="kv", key="socket", value=1)
        self.assertEqual(one.read_reply()["result"]["changes"][0]["key"], "socket")
        self.assertIsNone(one.read_line())

    def test_a_failed_request_runs_again_only_while_its_client_waits(self):
        params = {"channel": "sql", "request": "again", "statements": [{"sql": "INSERT INTO again VALUES (1)"}]}
        self.daemon.refusal("sql.exec", **params)
        self.daemon.call("sql.exec", channel="sql", statements=[{"sql": "CREATE TABLE again(n)"}])
        body = request("sql.exec", params, id=1)
        data = self.head("POST /rpc", "Content-Type: application/json", f"Content-Length: {len(body)}") + body

        def count():
            return self.daemon.call("sql.query", channel="sql", sql="SELECT count(*) FROM again")["rows"][0][0]

        self.open(data).close()
        time.sleep(0.5)
        self.wait_for(in_flight=0)
        self.assertEqual(count(), 0)
        with self.open(data) as one, one.makefile("rb") as response:
            one.shutdown(socket.SHUT_WR)
            self.assertRegex(response.read(), rb'(?s)^(HTTP/1.1 100 Continue\s+)*HTTP/1.1 200 OK.*"result"')
        self.assertEqual(count(), 1)

    def test_http(self):
        body = request(*CHANGES, id=1)
        polls = (
            self.head("GET /changes/kv?since=now&wait_ms=60000"),
            self.head("GET /changes/kv?since=now", "Accept: text/event-stream"),
            self.head("POST /rpc", "Content-Type: application/json", f"Content-Length: {len(body)}") + body,
        )
        closing = [
            self.open(data)
            for data in (*polls, self.head(f"GET /kv/kv/k?at={NO_TOKEN}&wait_ms=60000"), polls[0].replace(b"HTTP/1.1", b"HTTP/1.0"))
        ]
        staying = [self.open(data) for data in polls]
        for one in (*staying, closing[0]):
            one.shutdown(socket.SHUT_WR)
        self.wait_for(in_flight=len(closing) + len(staying))
        self.assertEqual(closing[0].recv(25), b"HTTP/1.1 100 Continue\r\n\r\n")
        for one in closing:
            one.close()
        self.wait_for(in_flight=len(staying), waiters=0)
        self.daemon.call("kv.put", channel="kv", key="http", value=1)
        for one in staying:
            with one, one.makefile("rb") as lines:
                self.assertTrue(any(b'"key":"http"' in line for line in lines))
        self.daemon.call("kv.put", channel="kv", key="http", value=2)
        self.wait_for(in_flight=0)
