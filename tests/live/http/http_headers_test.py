"""Conditional requests, ranges, charsets, encodings, `Accept` and query parameters are honoured or refused.

Run it when you change `http`.
"""

import concurrent.futures
import gzip
import json

from daemon import Daemon, wait_until
from http_case import BYTES, JSON, PLAIN, HttpCase

KEYED = ("kv", "doc", "raft")
DATE = "Sat, 01 Jan 2000 00:00:00 GMT"


class Conditions(HttpCase):
    def tag(self, target, **headers):
        return self.ask("GET", target, **headers)[1].getheader("ETag")

    def test_create_only(self):
        for kind in KEYED:
            target = f"/{kind}/{kind}/create"
            self.assertEqual(self.ask("PUT", target, {"n": 1}, If_None_Match="*")[0], 200, kind)
            self.refused(412, 603, "PUT", target, {"n": 2}, If_None_Match="*")
            self.refused(412, 603, "DELETE", target, If_None_Match="*")
            self.assertEqual(self.ask("GET", target)[2], {"n": 1})
        self.refused(412, 603, "PATCH", "/doc/doc/create", {"n": 2}, If_None_Match="*")

    def test_one_of_many_creates(self):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for kind in KEYED:
                target = f"/{kind}/{kind}/contended"
                statuses = list(pool.map(lambda n, target=target: self.ask("PUT", target, {"n": n}, If_None_Match="*")[0], range(8)))
                self.assertEqual(sorted(statuses), [200] + [412] * 7)
                self.assertEqual(self.ask("GET", target)[2], {"n": statuses.index(200)})

    def test_if_none_match_with_tags(self):
        for kind in KEYED:
            target = f"/{kind}/{kind}/unless"
            self.ask("PUT", target, {"n": 1})
            tag = self.tag(target)
            for value in (tag, f"W/{tag}", f'"a,b", {tag}'):
                self.refused(412, 603, "PUT", target, {"n": 2}, If_None_Match=value)
            self.assertEqual(self.ask("PUT", target, {"n": 3}, If_None_Match='"other"')[0], 200)
            self.assertEqual(self.ask("PUT", target, {"n": 4}, If_None_Match=tag)[0], 200)
            self.assertEqual(self.ask("GET", target)[2], {"n": 4})

    def test_if_match(self):
        target = "/raft/raft/match"
        self.refused(412, 603, "PUT", target, {}, If_Match="*")
        self.refused(404, 102, "GET", target)
        version = self.ask("PUT", target, {}, If_Match='"0"')[2]["version"]
        for form in ('"{}"', '"{}-j-z"'):  # the tags of earlier releases
            stale, version = version, self.ask("PUT", target, {}, If_Match=form.format(version))[2]["version"]
            self.refused(412, 603, "PUT", target, {}, If_Match=form.format(stale))
        self.refused(412, 603, "PUT", target, {}, If_Match=f"W/{self.tag(target)}")
        self.refused(412, 603, "PUT", target, {}, If_Match='"1000001", "1000002"')
        self.refused(412, 603, "PUT", target, {}, If_Match=self.tag(target), If_None_Match="*")
        self.refused(412, 603, "PUT", f"{target}?if_version=1000001", {}, If_Match=self.tag(target))
        for malformed in ("", "5", '"5', '*, "5"'):
            self.refused(400, -32602, "PUT", target, {}, If_Match=malformed)
            self.refused(400, -32602, "PUT", target, {}, If_None_Match=malformed)
        self.assertEqual(self.daemon.call("raft.get", channel="raft", key="match")["version"], version)
        self.assertEqual(self.ask("PUT", target, {}, If_Match=f'"1000001", {self.tag(target)}')[0], 200)
        two_lines = self.head(f"DELETE {target}", 'If-None-Match: "1000001"', f"If-None-Match: {self.tag(target)}")
        self.assertIn(b"HTTP/1.1 412 ", self.raw(two_lines))
        self.assertEqual(self.ask("DELETE", target, If_Match="*")[0], 200)

    def test_concurrent_updates_of_an_existing_key_all_succeed(self):
        self.ask("PUT", "/raft/raft/update", {})
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertEqual(list(pool.map(lambda n: self.ask("PUT", "/raft/raft/update", {"n": n}, If_Match="*")[0], range(8))), [200] * 8)

    def test_tags_differ_between_channels(self):
        for name in ("one", "two"):
            self.daemon.call("channel.create", name=name, type="raft")
        versions = {self.ask("PUT", f"/raft/{name}/k", {})[2]["version"] for name in ("one", "two")}
        self.assertEqual(len(versions), 1)
        self.assertNotEqual(self.tag("/raft/one"), self.tag("/raft/two"))
        tag = self.tag("/raft/one/k")
        self.assertEqual(self.ask("GET", "/raft/two/k", If_None_Match=tag)[0], 200)
        self.refused(412, 603, "PUT", "/raft/two/k", {}, If_Match=tag)
        limited = self.daemon.call("token.add", name="limited", role="write", channels=["one"])["token"]
        for value in (tag, "*"):
            self.refused(404, 101, "PUT", "/raft/two/k", {}, If_Match=value, token=limited)
        self.assertEqual(self.ask("PUT", "/raft/one/k", {}, If_Match=tag, token=limited)[0], 200)

    def test_conditional_reads(self):
        for kind in KEYED:
            self.ask("PUT", f"/{kind}/{kind}/read", {"n": 1})
        for target in (*(f"/{kind}/{kind}/read" for kind in KEYED), "/count/count/read", "/log/log", "/openapi.json"):
            tag = self.tag(target)
            for header, value, status in (
                ("If_None_Match", f'"x", W/{tag}', 304),
                ("If_None_Match", "*", 304),
                ("If_None_Match", '"x"', 200),
                ("If_Match", f'"x", {tag}', 200),
                ("If_Match", "*", 200),
                ("If_Match", f"W/{tag}", 412),
            ):
                for verb in ("GET", "HEAD"):
                    self.assertEqual(self.ask(verb, target, **{header: value})[0], status, (verb, target, header, value))
        self.refused(404, 102, "GET", "/kv/kv/missing", If_None_Match="*")
        self.refused(412, 603, "GET", "/metrics", If_Match='"x"')
        self.refused(412, -32600, "GET", "/changes/kv", Accept="text/event-stream", If_Match='"x"')
        self.assertEqual(self.ask("GET", "/kv/kv/read", If_Modified_Since=DATE, Range="bytes=0-1")[::2], (200, {"n": 1}))

    def test_conditions_that_cannot_be_evaluated(self):
        entry = self.ask("POST", "/log/log", {})[2]["id"]
        call = {"jsonrpc": "2.0", "id": 1, "method": "kv.put", "params": ["kv", "refused", 1]}
        routes = (
            ("POST", "/log/log", {}),
            ("DELETE", f"/log/log/{entry}", None),
            ("POST", "/count/count/refused", {}),
            ("POST", "/rpc", call),
            ("POST", "/sql/sql", {"statements": [{"sql": "CREATE TABLE t(a)"}]}),
            ("POST", "/query", {"sql": "SELECT 1"}),
        )
        clocks = lambda: [self.daemon.call("channel.clock", channel=name) for name in ("kv", "doc", "log", "count")]
        before = clocks()
        for route in routes:
            self.refused(400, -32600, *route, If_None_Match="*")
        routes += (("PUT", "/kv/kv/refused", {}), ("PATCH", "/doc/doc/refused", {}))
        for route in routes:
            self.refused(412, -32600, *route, If_Match="*")
        for route in (*routes, ("PUT", "/raft/raft/refused", {})):
            self.refused(400, -32600, *route, If_Unmodified_Since=DATE)
        self.assertEqual(clocks(), before)
        self.refused(404, 102, "GET", "/raft/raft/refused")

    def test_retries_with_an_idempotency_key(self):
        for kind in KEYED:
            target = f"/{kind}/{kind}/retried"
            first, again = (self.ask("PUT", target, {"n": 1}, If_None_Match="*", Idempotency_Key="put")[0] for _ in range(2))
            self.assertEqual((first, again), (200, 200))
            self.refused(400, -32602, "PUT", target, {"n": 2}, If_None_Match="*", Idempotency_Key="put")
            self.refused(400, -32602, "DELETE", target, Idempotency_Key="put")
            self.assertEqual(self.ask("DELETE", target, Idempotency_Key="delete")[0], 200)
            self.assertEqual(self.ask("DELETE", target, Idempotency_Key="delete")[0], 200)
            self.refused(404, 102, "DELETE", target, Idempotency_Key="another")
            self.ask("PUT", target, {"n": 2})
            self.assertEqual(self.ask("DELETE", target, Idempotency_Key="delete")[0], 200)
            self.assertEqual(self.ask("GET", target)[2], {"n": 2})
        self.refused(400, -32602, "PUT", "/raft/raft/retried", {}, If_Match="*", Idempotency_Key="any")

    def test_other_origins_may_send_conditions(self):
        allowed = self.ask("OPTIONS", "/raft/raft/k", token="", Origin="https://other.test")[1].getheader("Access-Control-Allow-Headers")
        self.assertLessEqual({"If-Match", "If-None-Match", "If-Unmodified-Since"}, set(allowed.split(", ")))
        answer = self.refused(412, 603, "GET", "/kv/kv", Origin="https://other.test", If_Match='"x"')
        self.assertIn("ETag", answer.getheader("Access-Control-Expose-Headers"))


class Content(HttpCase):
    def test_partial_writes(self):
        self.assertEqual(self.ask("PUT", "/kv/kv/file", b"abcdef", Content_Range="bytes 0-5/6")[0], 200)
        for part in ("bytes 3-5/6", "bytes 0-2/6", "bytes 0-2/*"):
            self.refused(400, -32600, "PUT", "/kv/kv/file", b"xyz", Content_Range=part)
        self.refused(400, -32600, "PUT", "/kv/kv/file", b"xyz", Range="bytes=3-5")
        self.assertEqual(self.ask("GET", "/kv/kv/file")[2], b"abcdef")

    def test_charsets(self):
        for kind, body, status in (
            ("text/plain; charset=UTF-8", "ü".encode(), 200),
            ('text/plain;CharSet="utf-8"', "ü".encode(), 200),
            ("text/plain; charset=ISO-8859-1", b"ascii", 200),
            ("text/plain; charset=ISO-8859-1", "Ã¼".encode("latin-1"), 415),
            ("text/plain; charset=utf-16le", "hi".encode("utf-16le"), 415),
            (f"{BYTES}; charset=utf-16le", b"h\0", 200),
            (f"{JSON}; charset=windows-1252", '"Ã¼"'.encode("cp1252"), 415),
            (f"image/png, {JSON}", b"1", 415),
        ):
            self.assertEqual(self.ask("PUT", "/kv/kv/charset", body, Content_Type=kind)[0], status, kind)
        for verb, target in (("POST", "/rpc"), ("POST", "/query"), ("PATCH", "/doc/doc/charset")):
            self.refused(415, -32600, verb, target, '{"Ã¼": 1}'.encode("latin-1"), Content_Type=f"{JSON}; charset=latin1")

    def test_encoded_bodies(self):
        for verb, target in (("PUT", "/kv/kv/packed"), ("POST", "/log/log"), ("POST", "/rpc")):
            answer = self.refused(415, -32600, verb, target, gzip.compress(b"{}"), Content_Encoding="gzip")
            self.assertEqual(answer.getheader("Accept-Encoding"), "identity")
        two_codings = self.head("PUT /kv/kv/packed", "Transfer-Encoding: chunked", "Transfer-Encoding: gzip") + b"0\r\n\r\n"
        self.assertRegex(self.raw(two_codings), b"^HTTP/1.1 (400|501) ")
        self.refused(404, 102, "GET", "/kv/kv/packed")
        self.assertEqual(self.ask("PUT", "/kv/kv/packed", b"plain", Content_Encoding="identity")[0], 200)

    def test_trailers_do_not_act_as_headers(self):
        head = self.head("PUT /kv/kv/trailed", "Transfer-Encoding: chunked")
        self.assertRegex(self.raw(head + b"2\r\n42\r\n0\r\nContent-Type: application/json\r\n\r\n"), b"^HTTP/1.1 200 ")
        self.assertEqual(self.ask("GET", "/kv/kv/trailed")[2], b"42")

    def test_accept(self):
        self.ask("PUT", "/kv/kv/text", "hello", Content_Type=PLAIN)
        for accept, kind in (
            ("*/*", PLAIN),
            (f"text/plain, {JSON};q=0.5", PLAIN),
            (f"{JSON};q=0.1, */*", PLAIN),
            (f"{JSON};q=0.5, text/*;q=0.6", PLAIN),
            (f"{JSON}, text/plain, */*", JSON),
            (f"text/plain;q=0.2, {JSON};Q=0.8", JSON),
            ("text/plain;q=0, */*", JSON),
            ("application/*", JSON),
            ("text/html, *; q=.2", PLAIN),
            ("image/png", PLAIN),
        ):
            self.assertEqual(self.ask("GET", "/kv/kv/text", Accept=accept)[1].getheader("Content-Type"), kind, accept)
        self.refused(406, -32600, "GET", "/kv/kv/text", Accept="image/png, */*;q=0")
        self.refused(406, -32600, "GET", "/kv/kv", Accept=f"{JSON};q=0")
        self.assertEqual(self.ask("GET", "/changes/kv?since=now", Accept=f"{JSON}, text/event-stream;q=0.5")[2]["changes"], [])

    def test_accept_encoding(self):
        self.ask("PUT", "/kv/kv/long", "x" * 5000, Content_Type=PLAIN)
        self.ask("PUT", "/kv/kv/short", "x", Content_Type=PLAIN)
        for key, codings, coding in (
            ("long", "gzip;q=0.5", "gzip"),
            ("long", "gzip;q=0.5, identity", None),
            ("long", "gzip;q=0, *", None),
            ("long", "*", None),
            ("long", "identity;q=0, *", "gzip"),
            ("short", "gzip", None),
            ("short", "gzip, *;q=0", "gzip"),
        ):
            _, answer, body = self.ask("GET", f"/kv/kv/{key}", Accept_Encoding=codings)
            self.assertEqual(answer.getheader("Content-Encoding"), coding, codings)
            self.assertEqual(set(gzip.decompress(body) if coding else body), set(b"x"))
        self.refused(406, -32600, "GET", "/kv/kv/long", Accept_Encoding="br, identity;q=0")


class Parameters(HttpCase):
    def test_unknown_and_contradicting(self):
        self.ask("PUT", "/kv/kv/k", {})
        for target in ("/kv/kv?limit=1&limit=2", "/kv/kv/k?wait_ms=1&wait_ms=2", "/kv/kv/k?wait_ms=soon", "/kv/kv/k?siblings", "/kv/kv?=k"):
            self.refused(400, -32602, "GET", target)
        for query in ("prefix=a&prefix=b", "limit=0"):
            self.refused(400, -32602, "GET", f"/changes/kv?{query}", Accept="text/event-stream")
        self.refused(400, -32602, "POST", "/count/count/a", {"key": "b"})
        self.refused(400, -32602, "POST", "/count/count/a?request=one", {}, Idempotency_Key="two")
        self.assertEqual(self.ask("POST", "/count/count/a", {"key": "a"})[2]["value"], 1)
        self.refused(400, -32600, "DELETE", "/kv/kv/k", {"if_version": 1})
        self.assertIn(b"HTTP/1.1 400 ", self.raw(self.head("DELETE /kv/kv/k", "Idempotency-Key: one", "Idempotency-Key: two")))
        self.assertEqual(self.ask("DELETE", "/kv/kv/k", {})[0], 200)

    def test_harmless_additions_of_libraries_are_accepted(self):
        self.assertEqual(self.ask("GET", "/metrics?module=x")[0], 200)
        self.assertEqual(self.ask("POST", "/rpc?_=1", {"jsonrpc": "2.0", "id": 1, "method": "system.ready"})[0], 200)
        since = self.ask("GET", "/changes/kv?since=now")[2]["at"]
        for header in ({"If_Modified_Since": DATE}, {"If_Range": DATE}, {"Content_Encoding": "UTF-8"}):
            self.assertEqual(self.ask("PUT", "/kv/kv/added", {}, **header)[0], 200)
        event = self.next_event(self.events(f"/changes/kv?since=now&lastEventId={since}&_=1"))
        self.assertEqual([change["key"] for change in json.loads(event["data"])["changes"]], ["added"])

    def test_event_streams_take_the_parameters_of_the_route(self):
        for key in "ab":
            self.ask("PUT", f"/doc/doc/{key}", {})
        stream = self.events("/changes/doc?limit=1")
        self.assertEqual(stream.getheader("X-Accel-Buffering"), "no")
        self.assertEqual([len(json.loads(self.next_event(stream)["data"])["changes"]) for _ in "ab"], [1, 1])
        here, elsewhere = self.ask("PUT", "/kv/kv/at", {})[2]["at"], self.ask("POST", "/log/log", {})[2]["at"]
        self.refused(504, 302, "GET", f"/changes/kv?at={elsewhere}&wait_ms=0", Accept="text/event-stream")
        self.refused(504, 302, "GET", f"/kv/kv/at?at={here}&at={elsewhere}&wait_ms=0")

    def test_at_waits_by_default(self):
        with Daemon(self.folder / "writer") as writer, concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer.call("channel.create", name="carried", type="kv", public=True)
            writer.call("channel.export", channel="carried", to=str(self.folder / "empty.car"))
            self.daemon.call("channel.import", **{"from": str(self.folder / "empty.car")}, name="carried")
            at = writer.call("kv.put", channel="carried", key="k", value="arrived")["at"]
            writer.call("channel.export", channel="carried", to=str(self.folder / "full.car"))
            read = pool.submit(self.ask, "GET", f"/kv/carried/k?at={at}")
            wait_until(lambda: read.done() or self.daemon.call("system.stats")["queues"]["waiters"])
            self.daemon.call("channel.import", **{"from": str(self.folder / "full.car")})
            self.assertEqual(read.result()[::2], (200, b"arrived"))
