"""HTTP routes, access tokens and cross-site requests.

Run it when you change `http`, `rpc/access_tokens`.
"""

import gzip
import http.client
import json
import os
import pathlib
import re
import socket
import struct
import subprocess
import time

import fixtures
from daemon import PTWOPCTL, Daemon, wait_until
from http_case import BYTES, JSON, PLAIN, HttpCase
from kubo_nodes import free_port
from slow import slow
from terminal import on_terminal


class Http(HttpCase):
    def test_values_are_what_they_are(self):
        for kind, sent, value in (
            (PLAIN, "grüße", "grüße"),
            (BYTES, b"\0\xff", {"/": {"bytes": "AP8"}}),
            (JSON, '{"a":[1.5,null]}', {"a": [1.5, None]}),
        ):
            sent = sent if isinstance(sent, bytes) else sent.encode()
            status, answer, written = self.ask("PUT", "/kv/kv/typed", sent, Content_Type=kind)
            self.assertEqual((status, answer.getheader("Ptwop-At")), (200, written["at"]))
            self.assertEqual(self.daemon.call("kv.get", channel="kv", key="typed")["value"], value)
            status, answer, read = self.ask("GET", "/kv/kv/typed")
            self.assertEqual((status, answer.getheader("Content-Type")), (200, kind))
            self.assertEqual(read, sent if kind != JSON else value)
            tag = answer.getheader("ETag")
            status, answer, read = self.ask("GET", "/kv/kv/typed", Accept=JSON)
            self.assertEqual((answer.getheader("Content-Type"), read), (JSON, value))
            self.assertNotEqual(answer.getheader("ETag"), tag)
            self.assertEqual(self.ask("GET", "/kv/kv/typed", If_None_Match=tag)[0], 304)
        self.refused(415, -32600, "PUT", "/kv/kv/typed", b"a=1", Content_Type="application/x-www-form-urlencoded")
        self.refused(400, -32602, "PUT", "/kv/kv/typed", b"\xff", Content_Type="text/plain")
        self.refused(400, -32602, "PUT", "/kv/kv/typed", b"{", Content_Type=JSON)
        self.refused(412, -32600, "PUT", "/kv/kv/typed", {}, If_Match='"1"')

    def test_keys_are_decoded_once(self):
        for path, key in (
            ("a/../b", "a/../b"),
            ("a%2F%2e%2e//b", "a/..//b"),
            ("%2525", "%25"),
            ("x%00y", "x\0y"),
            ("%C3%BC?ttl_ms=60000", "ü"),
        ):
            self.assertEqual(self.ask("PUT", f"/kv/kv/{path}", "1", Content_Type=JSON)[0], 200)
            self.assertEqual(self.daemon.call("kv.get", channel="kv", key=key)["value"], 1)
        address = self.daemon.call("channel.info", channel="kv")["address"]
        self.assertEqual(self.ask("GET", f"/kv/{address.replace('/', '%2F')}/%2525")[2], 1)
        for path in ("/kv/kv/%zz", "/kv/kv/%4", "/kv/%/a"):
            self.refused(400, -32602, "GET", path)

    def test_each_type(self):
        self.assertEqual(self.ask("POST", "/count/count/c", {"by": 4})[2]["value"], 4)
        self.assertEqual(self.ask("GET", "/count/count/c")[2], {"value": 4})
        entry = self.ask("POST", "/log/log", "line", Content_Type="text/plain")[2]["id"]
        self.assertEqual(self.ask("GET", f"/log/log/{entry}")[2], b"line")
        self.assertEqual([one["id"] for one in self.ask("GET", "/log/log?reverse=true")[2]["entries"]], [entry])
        self.assertEqual(self.ask("DELETE", f"/log/log/{entry}")[0], 200)
        self.refused(404, 102, "GET", f"/log/log/{entry}")
        self.ask("PUT", "/doc/doc/d", {"a": {"b": "text"}})
        self.assertEqual(self.ask("PATCH", "/doc/doc/d", '{"c": 1}', Content_Type="application/merge-patch+json")[0], 200)
        self.assertEqual(self.ask("GET", "/doc/doc/d")[2], {"a": {"b": "text"}, "c": 1})
        self.assertEqual(self.ask("GET", "/doc/doc/d?path=/a/b")[2], b"text")
        self.refused(404, 102, "GET", "/doc/doc/d?path=/x")
        self.assertEqual(self.ask("POST", "/query", {"sql": "SELECT id FROM doc WHERE id = :id", "args": {"id": "d"}})[2]["rows"], [["d"]])
        first = self.ask("POST", "/kv/kv", {})[1]
        self.assertEqual((first.status, first.getheader("Allow")), (405, "GET"))

    def test_a_version_that_all_agree_on(self):
        written = self.ask("PUT", "/raft/raft/k", {"a": 1})[2]
        tag = self.ask("GET", "/raft/raft/k")[1].getheader("ETag")
        self.assertIn(str(written["version"]), tag)
        self.assertEqual(self.ask("PUT", "/raft/raft/k", {"a": 2}, If_Match=tag)[0], 200)
        self.refused(412, 603, "PUT", "/raft/raft/k", {"a": 3}, If_Match=tag)
        self.refused(412, 603, "DELETE", "/raft/raft/k", If_Match=tag)
        self.refused(400, -32602, "PUT", "/raft/raft/k", {"a": 3}, If_Match="1")
        self.assertEqual(self.ask("GET", "/raft/raft?prefix=k")[2]["entries"][0]["value"], {"a": 2})

    def test_pages(self):
        for i in range(5):
            self.ask("PUT", f"/kv/kv/page%20{i}", {})
        found, target = [], "/kv/kv?limit=2&prefix=page+"
        while target:
            _, answer, page = self.ask("GET", target)
            found += [entry["key"] for entry in page["entries"]]
            link = re.fullmatch('<(.*)>; rel="next"', answer.getheader("Link") or "")
            target = link and link[1]
        self.assertEqual(found, [f"page {i}" for i in range(5)])
        self.refused(400, -32602, "GET", "/kv/kv?limit=x")
        self.refused(400, -32602, "GET", "/kv/kv?limits=1")
        self.refused(400, -32602, "GET", "/kv/kv/a?channel=doc")
        self.assertEqual(self.ask("GET", "/changes/kv?since=now")[2]["changes"], [])

    def test_the_past(self):
        for kind in ("kv", "doc"):
            self.ask("PUT", f"/{kind}/{kind}/then", {"n": 1})
            time.sleep(0.01)
            moment = time.time_ns() // 1_000_000
            time.sleep(0.01)
            self.ask("PUT", f"/{kind}/{kind}/then", {"n": 2})
            self.assertEqual(self.ask("GET", f"/{kind}/{kind}/then?as_of={moment}")[2], {"n": 1})
            self.assertEqual(self.ask("GET", f"/{kind}/{kind}/then")[2], {"n": 2})
            page = self.ask("GET", f"/{kind}/{kind}?prefix=then&as_of={moment}")[2]
            self.assertEqual([entry["value"] for entry in page["entries"]], [{"n": 1}])
            self.refused(404, 102, "GET", f"/{kind}/{kind}/then?as_of={moment - 60_000}")
            for wrong in ("10m", "5", moment + 3_600_000, ""):
                self.refused(400, -32602, "GET", f"/{kind}/{kind}/then?as_of={wrong}")

    def test_errors(self):
        self.refused(404, 101, "GET", "/kv/none/a")
        self.refused(404, 102, "GET", "/kv/kv/none")
        self.refused(409, 103, "GET", "/kv/doc/d")
        self.refused(413, 105, "PUT", "/kv/kv/large", b"x" * 950_000)
        self.refused(404, -32601, "GET", "/nothing")
        self.refused(404, -32601, "GET", "/kv")
        self.refused(412, 603, "PUT", "/kv/kv/a%20new?if_version=5", {})
        self.refused(504, 302, "GET", f"/kv/kv/a?at={self.later_token()}&wait_ms=30")

    def later_token(self):
        """Of a write that this channel never had."""
        return self.daemon.call("count.add", channel="count", key="x")["at"]

    def test_waits_for_what_was_written(self):
        written = [self.ask("PUT", f"/kv/kv/w{i}", {})[2]["at"] for i in range(2)]
        self.assertEqual(self.ask("GET", f"/kv/kv/w1?at={','.join(written)}&wait_ms=1000")[0], 200)
        once = [self.ask("POST", "/count/count/once", {}, Idempotency_Key="k")[2] for _ in range(2)]
        self.assertEqual(once[0], once[1])

    def test_connection_goes_on(self):
        one = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.addCleanup(one.close)
        self.ask("PUT", "/kv/kv/long", "x" * 5000, connection=one, Content_Type="text/plain")
        status, answer, body = self.ask("GET", "/kv/kv/long", connection=one, Accept_Encoding="br, gzip")
        self.assertEqual((answer.getheader("Content-Encoding"), gzip.decompress(body)), ("gzip", b"x" * 5000))
        status, answer, body = self.ask("HEAD", "/kv/kv/long", connection=one)
        self.assertEqual((status, answer.getheader("Content-Length"), body), (200, "5000", b""))
        self.refused(404, 102, "GET", "/kv/kv/none", connection=one)
        ask = f"GET /kv/kv/long HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self.token}\r\n\r\n".encode()
        self.assertEqual(self.raw(ask * 50).count(b"HTTP/1.1 200 OK"), 50)

    def test_bad_requests_are_bounded(self):
        good = f"Host: localhost\r\nAuthorization: Bearer {self.token}\r\n".encode()
        for sent, status in (
            (b"hello\r\n\r\n", b"400"),
            (b"GET / HTTP/1.1\r\n\r\n", b"400"),
            (b"GET / HTTP/1.1\r\nHost: a\r\nHost: localhost\r\n\r\n", b"400"),
            (b"GET / HTTP/1.1\r\nHost: localhost\r\nX: " + b"x" * 100_000, b"431"),
            (b"PUT /kv/kv/a HTTP/1.1\r\nContent-Length: 99999999\r\n" + good + b"\r\n", b"413"),
            (b"PUT /kv/kv/a HTTP/1.1\r\nContent-Length: -1\r\n" + good + b"\r\n", b"400"),
            (b"GET /%00 HTTP/1.1\r\nHost: localhost\r\n\r\n", b"401"),
        ):
            answer = self.raw(sent)
            self.assertTrue(answer.startswith(b"HTTP/1.1 " + status), (sent[:60], answer[:200]))
        self.assertEqual(self.raw(b"GET /kv"), b"")
        self.assertEqual(self.ask("GET", "/healthz", token="")[2], b"ready\n")

    def test_who_may(self):
        for target in ("/kv/kv/a", "/rpc", "/metrics", "/openapi.json", "/changes/kv"):
            self.assertEqual(self.refused(401, -32003, "GET", target, token="").getheader("WWW-Authenticate"), "Bearer")
        self.refused(401, -32003, "GET", "/kv/kv/a", token=self.token[:-1])
        self.assertEqual(self.ask("GET", f"/healthz?token={self.token}", token="")[0], 200)
        reader = self.daemon.call("token.add", name="reader", role="read", channels=["kv"])["token"]
        self.ask("PUT", "/kv/kv/a", {})
        self.assertEqual(self.ask("GET", "/kv/kv/a", token=reader)[0], 200)
        self.refused(403, -32003, "PUT", "/kv/kv/a", {}, token=reader)
        self.refused(404, 101, "GET", "/doc/doc/d", token=reader)
        self.refused(403, -32003, "GET", "/metrics", token=reader)
        rpc = lambda method, **params: self.ask(
            "POST", "/rpc", {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}, token=reader
        )[2]
        self.assertEqual([one["name"] for one in rpc("channel.list")["result"]["channels"]], ["kv"])
        self.assertEqual(rpc("query.run", sql="SELECT name FROM channels")["result"]["rows"], [["kv"]])
        pages = {"sql": "VALUES (1), (2), (3)", "limit": 1, "cursor": True}
        others = self.daemon.call("query.run", **pages)["cursor"]
        self.assertEqual(rpc("query.next", cursor=others)["error"]["data"]["kind"], "not_found")
        cursors = [rpc("query.run", **pages)["result"]["cursor"] for _ in range(33)]
        self.assertEqual(rpc("query.next", cursor=cursors[-1])["result"]["rows"], [[2], [3]])
        self.assertEqual(self.daemon.call("query.next", cursor=others)["rows"], [[2], [3]])  # tokens displace only each other's
        self.assertEqual(rpc("channel.info", channel="doc")["error"]["code"], 101)
        self.assertEqual(rpc("identity.show")["error"]["code"], -32003)
        self.daemon.call("token.remove", name="reader")
        self.refused(401, -32003, "GET", "/kv/kv/a", token=reader)
        short = self.daemon.call("token.add", name="short", role="read", ttl_ms=300)["token"]
        wait_until(lambda: self.ask("GET", "/kv/kv/a", token=short)[0] == 401)
        kept = (self.daemon.data / "http-tokens").read_text()
        self.assertNotIn(self.token[-20:], kept)
        self.assertEqual((self.daemon.data / "http-tokens").stat().st_mode & 0o777, 0o600)

    def test_rpc(self):
        call = lambda number, method, **params: {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
        for i in range(4):
            self.ask("PUT", f"/kv/kv/big{i}", "x" * 300_000, Content_Type="text/plain")
        answers = self.ask("POST", "/rpc", [call(i, "kv.get", channel="kv", key=f"big{i % 4}") for i in range(40)])[2]
        self.assertEqual(sorted((answer["id"], len(answer["result"]["value"])) for answer in answers), [(i, 300_000) for i in range(40)])
        for method, params in (
            ("system.backup", {"to": "/tmp/x"}),
            ("identity.rotate", {}),
            ("token.list", {}),
            ("doc.put", {"channel": "doc", "id": "a", "value": {}, "held": True}),
        ):
            self.assertEqual(self.ask("POST", "/rpc", call(1, method, **params))[2]["error"]["code"], -32003, method)
        self.assertEqual(self.ask("POST", "/rpc", {"jsonrpc": "2.0", "method": "system.ready"})[0], 204)
        self.refused(415, -32600, "POST", "/rpc", b"{}", Content_Type="text/plain")

    def test_the_absolute_form(self):
        """The target's authority replaces the Host header (RFC 9112, section 3.2.2)."""
        for target, host, status in (
            ("http://localhost/readyz", "localhost", 200),
            ("HTTP://DB.test:80/healthz?x=/", "evil.test", 200),
            ("http://[::1]:1", "evil.test", 200),
            ("http://localhost?x", "evil.test", 200),
            ("http://evil.test/healthz", "localhost", 421),
            ("http://localhost:1@evil.test/healthz", "localhost", 400),
            ("http:///healthz", "localhost", 400),
            ("http://:80/healthz", "localhost", 400),
            ("https://localhost/healthz", "localhost", 400),
        ):
            self.assertEqual(self.ask("GET", target, token="", Host=host)[0], status, target)
        for origin, status in (("http://db.test", 200), ("http://evil.test", 403)):
            self.assertEqual(self.ask("GET", "http://db.test/kv/kv", Host="evil.test", Origin=origin)[0], status, origin)
        self.assertIn(b" 400 ", self.raw(b"GET http://localhost/healthz HTTP/1.1\r\n\r\n"))  # Host is still required.

    def test_other_pages(self):
        """DNS rebinding, and pages that ask across sites."""
        for host, status in (("evil.test", 421), ("localhost:1", 200), ("[::1]:80", 200), ("DB.test", 200), ("127.0.0.1.evil.test", 421)):
            self.assertEqual(self.ask("GET", "/healthz", token="", Host=host)[0], status, host)
        for origin, status in (
            ("https://evil.test", 403),
            ("null", 403),
            (f"http://127.0.0.1:{self.port}", 200),
            ("https://other.test", 200),
        ):
            self.assertEqual(self.ask("GET", "/kv/kv", Origin=origin)[0], status, origin)
        status, answer, _ = self.ask("OPTIONS", "/kv/kv/a", token="", Origin="https://other.test", Access_Control_Request_Method="PUT")
        self.assertEqual((status, answer.getheader("Access-Control-Allow-Origin")), (204, "https://other.test"))
        self.assertIsNone(self.ask("GET", "/healthz", token="")[1].getheader("Access-Control-Allow-Origin"))

    def test_events(self):
        self.daemon.call("channel.create", name="followed", type="kv")
        self.ask("PUT", "/kv/followed/a", {"n": 1})
        answer = self.events("/changes/followed")
        first = self.next_event(answer)
        self.assertEqual([change["value"] for change in json.loads(first["data"])["changes"]], [{"n": 1}])
        self.ask("PUT", "/kv/followed/a", "text\n\ndata: x", Content_Type="text/plain")
        self.assertEqual([change["value"] for change in json.loads(self.next_event(answer)["data"])["changes"]], ["text\n\ndata: x"])
        answer.close()
        again = self.events("/changes/followed?since=now", **{"Last-Event-ID": first["id"]})
        self.assertEqual(len(json.loads(self.next_event(again)["data"])["changes"]), 1)
        self.refused(404, 101, "GET", "/changes/none", Accept="text/event-stream")

    def test_broken_bodies_do_nothing(self):
        for body in (b"ZZ\r\n", b"4\r\nhalf\r\nZZ\r\n", b"1;" + b"a" * 200_000):
            one = self.open(self.head("PUT /kv/kv/broken", "Transfer-Encoding: chunked") + body)
            self.assertIn(b" 400 ", one.recv(65536), body[:20])
        self.refused(404, 102, "GET", "/kv/kv/broken")
        for coding in ("gzip", "xchunked", "identity", "gzip, chunked"):
            answer = self.raw(self.head("PUT /kv/kv/broken", f"Transfer-Encoding: {coding}") + b"0\r\n\r\n" + self.head("GET /kv/kv"))
            self.assertEqual((answer.startswith(b"HTTP/1.1 501"), answer.count(b"HTTP/1.1")), (True, 1), coding)
        self.assertNotIn(b"\r\n\r\n:", self.raw(self.head("HEAD /changes/kv", "Accept: text/event-stream")))

    @slow
    def test_who_has_gone_holds_nothing(self):
        fixtures.needs_root("only root can count the daemon's open files")
        files = lambda: len(list(pathlib.Path(f"/proc/{self.daemon.process.pid}/fd").iterdir()))
        before = files()
        endless = json.dumps(
            {"sql": "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n", "timeout_ms": 600_000}
        )
        wait = json.dumps(
            {"jsonrpc": "2.0", "id": 1, "method": "channel.changes", "params": {"channel": "kv", "since": "now", "wait_ms": 500}}
        )
        body = lambda target, text: (
            self.head(f"POST {target}", "Content-Type: application/json", f"Content-Length: {len(text)}") + text.encode()
        )
        gone = [
            self.open(data)
            for data in (
                self.head(f"GET /kv/kv/gone?at={self.later_token()}&wait_ms=9000000000000"),
                body("/query", endless),
                body("/query", endless),
                body("/rpc", wait),
            )
            for _ in range(3)
        ]
        self.assertEqual(self.daemon.call("query.run", sql="SELECT 1")["rows"], [[1]])  # users of this machine need not wait for them
        for number, one in enumerate(gone):
            if number % 2:
                one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset
            one.close()
        wait_until(lambda: files() <= before)
        self.assertEqual(self.ask("POST", "/query", {"sql": "SELECT 1"})[2]["rows"], [[1]])

    def test_a_removed_token_gets_nothing_more(self):
        token = self.daemon.call("token.add", name="removed", role="write")["token"]
        head = lambda line, *more: self.head(line, *more).replace(self.token.encode(), token.encode())
        put = self.open(head("PUT /kv/kv/removed", "Content-Type: application/json", "Content-Length: 3") + b"1")
        waits = self.open(head("GET /changes/kv?since=now&wait_ms=60000"))
        time.sleep(0.2)
        self.daemon.call("token.remove", name="removed")
        put.sendall(b"11")
        self.assertIn(b" 403 ", put.recv(65536))
        self.refused(404, 102, "GET", "/kv/kv/removed")
        self.ask("PUT", "/kv/kv/after", "secret", Content_Type="text/plain")
        answer = waits.recv(65536)
        self.assertIn(b" 403 ", answer)
        self.assertNotIn(b"secret", answer)

    def check_the_end_of_a_token(self, ttl_ms: int | None) -> bool:
        """Removes the token if it has no lifetime. Returns False if it has expired before its requests were open."""
        name = f"ends-{ttl_ms}"
        token = self.daemon.call("token.add", name=name, role="write", ttl_ms=ttl_ms)["token"]

        def send(line: str, *headers: str, body: bytes = b"") -> socket.socket:
            return self.open(self.head(line, "Connection: close", *headers).replace(self.token.encode(), token.encode()) + body)

        since = self.ask("PUT", f"/kv/kv/{name}", "before", Content_Type=PLAIN)[2]["at"]
        params = {"channel": "kv", "since": [since], "wait_ms": 60_000}
        call = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "channel.changes", "params": params}).encode()
        put = send(f"PUT /kv/kv/{name}", f"Content-Type: {JSON}", "Content-Length: 3", body=b"1")
        waiting = (
            (send("GET /changes/kv?since=now", "Accept: text/event-stream"), b" 200 "),
            (send("GET /changes/kv?since=now&wait_ms=60000"), b" 403 "),
            (send("POST /rpc", f"Content-Type: {JSON}", f"Content-Length: {len(call)}", body=call), b"not_permitted"),
        )
        waiting[0][0].recv(1, socket.MSG_PEEK)
        if self.ask("GET", f"/kv/kv/{name}", token=token)[0] != 200:
            return False
        if not ttl_ms:
            self.daemon.call("token.remove", name=name)
        wait_until(lambda: self.ask("GET", f"/kv/kv/{name}", token=token)[0] == 401)
        put.sendall(b"11")
        self.assertIn(b" 403 ", put.recv(65536))
        self.ask("PUT", f"/kv/kv/{name}-secret", "secret", Content_Type=PLAIN)
        for one, expected in waiting:
            with self.subTest(expected), one.makefile("rb") as reader:
                response = reader.read()
                self.assertNotIn(b"secret", response)
                self.assertIn(expected, response)
        return True

    def test_expiry_ends_open_requests_as_removal_does(self) -> None:
        self.assertTrue(self.check_the_end_of_a_token(None))
        self.assertTrue(any(self.check_the_end_of_a_token(ttl_ms) for ttl_ms in (1000, 3000, 9000)))

    def test_large_answers_one_after_the_other(self):
        for i in range(5):
            self.ask("PUT", f"/kv/kv/huge{i}", "x" * 800_000, Content_Type="text/plain")
        self.assertEqual(self.raw(self.head("GET /kv/kv/huge1") * 20).count(b"HTTP/1.1 200 OK"), 20)
        batch = json.dumps([{"jsonrpc": "2.0", "id": i, "method": "kv.get", "params": ["kv", f"huge{i}"]} for i in range(5)])
        behind = self.head("POST /rpc", "Content-Type: application/json", f"Content-Length: {len(batch)}") + batch.encode()
        self.assertEqual(self.raw(self.head("GET /kv/kv/huge1") + behind).count(b'"value":"xxx'), 5)
        one = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.addCleanup(one.close)
        question = {"sql": "SELECT value FROM kv WHERE key LIKE 'huge%' LIMIT 4"}
        for headers in ({}, {"Accept_Encoding": "gzip"}) * 2:
            status, answer, body = self.ask("POST", "/query", question, connection=one, **headers)
            rows = json.loads(gzip.decompress(body)) if headers else body
            self.assertEqual((status, [len(row[0]) for row in rows["rows"]]), (200, [800_002] * 4))

    def test_slow_streams_are_bounded(self):
        self.daemon.call("channel.create", name="wide", type="kv")
        for i in range(60):
            self.ask("PUT", f"/kv/wide/{i}", "x" * 900_000, Content_Type="text/plain")
        before = self.daemon.resident_bytes()
        slow = self.open(self.head("GET /changes/wide", "Accept: text/event-stream"))
        for _ in range(200):
            slow.recv(65536)
            self.assertLess(self.daemon.resident_bytes() - before, 30 << 20)
            time.sleep(0.002)

    @slow
    def test_unread_answers_are_bounded(self):
        """Who reads nothing is cut off before it keeps others' memory."""
        self.ask("PUT", "/kv/kv/unread", "x" * 900_000, Content_Type="text/plain")
        before = self.daemon.resident_bytes()
        unread = [self.open(self.head("GET /kv/kv/unread") * 20) for _ in range(150)]
        for _ in range(20):
            self.assertLess(self.daemon.resident_bytes() - before, 150 << 20)
            time.sleep(0.05)
        self.assertEqual(self.ask("GET", "/healthz", token="")[0], 200)
        for one in unread:
            one.close()
        self.assertEqual(self.ask("GET", "/kv/kv")[0], 200)

    def test_tells_what_it_is(self):
        document = self.ask("GET", "/openapi.json")[2]
        self.assertEqual(document["openapi"], "3.1.0")
        self.assertLessEqual({"/kv/{channel}/{key}", "/rpc", "/changes/{channel}"}, set(document["paths"]))
        text = self.ask("GET", "/metrics")[2].decode()
        samples = [line for line in text.splitlines() if not line.startswith("#")]
        for line in samples:
            self.assertRegex(line, r'^ptwop_[a-z_]+(\{[a-z]+="[^"]*"(,[a-z]+="[^"]*")*\})? -?[0-9.]+$')
        self.assertIn(f"ptwop_channels {len(self.daemon.call('channel.list')['channels'])}\n", text)
        status, answer, page = self.ask("GET", "/", token="")
        self.assertEqual((status, answer.getheader("Content-Type")), (200, "text/html; charset=utf-8"))
        self.assertIn("default-src 'none'", answer.getheader("Content-Security-Policy"))

    def test_token_command(self):
        before = int(time.time() * 1000)
        made = subprocess.run(
            [
                PTWOPCTL,
                "--socket",
                self.daemon.socket_path,
                "--raw",
                "token",
                "add",
                "by hand",
                "--role",
                "read",
                "--channel",
                "kv",
                "--expires",
                "30d",
            ],
            check=True,
            capture_output=True,
            text=True,
        ).stdout
        listed = {one["name"]: one for one in self.daemon.call("token.list")["tokens"]}["by hand"]
        self.assertEqual((listed["role"], len(listed["channels"])), ("read", 1))
        self.assertTrue(before <= listed["expires_ms"] - 30 * 86_400_000 <= time.time() * 1000)
        self.assertEqual(self.ask("GET", "/kv/kv", token=made.strip())[0], 200)


class Door(fixtures.FolderCase):
    def test_unix_socket(self):
        folder = self.folder / "web"
        folder.mkdir(mode=0o700)
        with Daemon(self.folder / "d", extra=["--http", f"unix:{folder}/http.sock"]) as daemon:
            token = daemon.call("token.add", name="x", role="read")["token"]
            with socket.socket(socket.AF_UNIX) as one:
                one.settimeout(30)
                one.connect(f"{folder}/http.sock")
                one.sendall(f"GET /metrics HTTP/1.0\r\nAuthorization: Bearer {token}\r\n\r\n".encode())
                self.assertTrue(b"".join(iter(lambda: one.recv(65536), b"")).startswith(b"HTTP/1.1 200 OK"))

    def test_page_opens_without_a_secret_in_sight(self):
        """What a program is called with all users of the machine can read."""
        browser, seen = self.folder / "xdg-open", self.folder / "seen"
        browser.write_text(f'#!/bin/sh\nprintf %s "$*" >{seen}\n')
        browser.chmod(0o755)
        with Daemon(self.folder / "d", extra=["--http", f"127.0.0.1:{free_port()}"]) as daemon:
            code, shown = on_terminal(
                [PTWOPCTL, "--socket", daemon.socket_path, "page"],
                [],
                {"PATH": f"{self.folder}:{os.environ['PATH']}", "DISPLAY": ":9", "XDG_RUNTIME_DIR": str(self.folder)},
            )
        self.assertEqual(code, 0, shown)
        page = pathlib.Path(seen.read_text())
        self.assertEqual((page.parent, page.stat().st_mode & 0o777), (self.folder, 0o600))
        self.assertIn(shown.strip(), page.read_text())

    def test_tokens_outlast_a_start(self):
        daemon = Daemon(self.folder / "d")
        with daemon:
            token = daemon.call("token.add", name="x", role="read")["token"]  # while there is no door
            port = free_port()
            daemon.extra = ["--http", f"127.0.0.1:{port}"]
            daemon.restart()
            one = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
            one.request("GET", "/openapi.json", headers={"Authorization": f"Bearer {token}"})
            self.assertEqual(one.getresponse().status, 200)
            one.close()
