"""A used idempotency key refuses every other write, and still answers its retries, in each channel type.

Run it when you change `rpc/fingerprint.cpp`, `engine/channel/writer`, `types/consensus_type`.
"""

import json

from daemon import RpcError
from fixtures import OfflineCase, identity

HOUR_MS = 3_600_000


def put(**params):
    return [{"put": params}]


def insert(value):
    return [{"sql": "CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, v)"}, {"sql": "INSERT INTO t(v) VALUES (?)", "args": [value]}]


class Idempotency(OfflineCase):
    def check(self, channel, method, first, *changes):
        """Each of the `changes` to the parameters `first` makes it another write. Returns the first write's parameters and result."""
        first = {**first, "channel": channel, "request": f"{self.name[:40]} {method}"}
        others = [(method, {**first, **change}) for change in changes]
        result = self.connection.call(method, **first)
        before = self.contents(channel)
        for other, outcome in zip(others, self.connection.pipeline(others), strict=True):
            self.assertIsInstance(outcome, RpcError, other)
            self.assertIn("already used for a different request, so nothing was written", outcome.message, other)
        self.assertEqual(self.contents(channel), before)
        self.assert_retries(method, first, result)
        return first, result

    def contents(self, channel):
        if channel in ("sql", "tables"):
            return self.connection.call("sql.query", channel=channel, sql="SELECT * FROM t")["rows"]
        return self.connection.call("kv.list" if channel == "owned" else f"{channel}.list", channel=channel)["entries"]

    def assert_retries(self, method, params, result):
        # In a Raft group, the position is that of the retry.
        unstable = {"at": None, "left_ms": None} if params["channel"] in ("raft", "sql") else {}
        self.assertEqual({**self.connection.call(method, **params), **unstable}, {**result, **unstable})

    def test_log_and_count(self):
        self.check("log", "log.add", {"value": 1}, {"value": 2}, {"value": 1.0}, {"value": "1"})
        self.check("log", "log.batch", {"ops": [{"add": {"value": 1}}]}, {"ops": [{"add": {"value": 1}}] * 2})
        self.check("count", "count.add", {"key": "a"}, {"key": "b"}, {"by": 2})
        self.check("count", "count.batch", {"ops": [{"add": {"key": "a", "by": 1}}]}, {"ops": [{"add": {"key": "a", "by": 2}}]})

    def test_kv_and_owned(self):
        for channel, key in (("kv", "a"), ("owned", f"{identity(self.daemon)}/a")):
            self.check(
                channel, "kv.put", {"key": key, "value": 1}, {"key": key + "b"}, {"value": 2}, {"ttl_ms": HOUR_MS}, {"keep_ttl": True}
            )
            others = put(key=key, value=2), put(key=key, value=1, ttl_ms=HOUR_MS), [{"del": {"key": key}}]
            self.check(channel, "kv.batch", {"ops": put(key=key, value=1)}, *({"ops": ops} for ops in others))

    def test_doc(self):
        first, _ = self.check("doc", "doc.put", {"id": "a", "value": {"n": 1}}, {"id": "b"}, {"value": {"n": 2}}, {"held": True})
        self.assertIn("already used", self.connection.refusal("doc.resolve", channel="doc", id="a", request=first["request"]).message)
        self.check("doc", "doc.patch", {"id": "a", "patch": {"if_version": 1}}, {"patch": {"if_version": 2}})
        self.check("doc", "doc.batch", {"ops": put(id="a", value={})}, {"ops": [{"patch": {"id": "a", "patch": {}}}]})

    def test_raft(self):
        first, result = self.check("raft", "raft.put", {"key": "a", "value": 1}, {"value": 2}, {"key": "b"}, {"ttl_ms": HOUR_MS})
        self.assert_retries("raft.put", {**first, "timeout_ms": 12_345}, result)
        txn = {"if": [{"key": "b", "version": 0}], "then": put(key="b", value=1)}
        self.check("raft", "raft.txn", txn, {"then": put(key="b", value=2)}, {"if": []}, {"then": [], "else": txn["then"]})
        first, result = self.check("raft", "raft.lock", {"name": "a", "ttl_ms": HOUR_MS}, {"name": "b"}, {"ttl_ms": 2 * HOUR_MS})
        self.assert_retries("raft.lock", {**first, "wait_ms": 5_000}, result)

    def test_sql_and_tables(self):
        for channel in ("sql", "tables"):
            first, result = self.check(channel, "sql.exec", {"statements": insert(1)}, {"statements": insert(2)})
            self.assert_retries("sql.exec", {**first, "timeout_ms": 12_345}, result)

    def test_a_log_batch_is_the_same_write_with_escaped_names(self):
        """The daemon reads a plainly written batch in another way."""
        values = [None, -1.5, "é\n", [1, {}], {"bb": 2**40, "c": {"/": {"bytes": "AQ"}}, "a": {"z": [True]}}]
        first, result = self.check("log", "log.batch", {"ops": [{"add": {"value": value}} for value in values]})
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "log.batch", "params": first})
        for name, escaped in (('"add"', r'"\u0061dd"'), ('"value"', r'"valu\u0065"')):
            self.connection.send(request.replace(name, escaped).encode() + b"\n")
            self.assertEqual(self.connection.read_reply().get("result"), result)
        self.assertEqual([entry["value"] for entry in self.contents("log")][-len(values) :], values)

    def test_a_retry_need_not_be_spelled_the_same(self):
        address = self.connection.call("channel.info", channel="kv")["address"]
        first, result = self.check("kv", "kv.put", {"key": "s", "value": {"a": 1, "b": 2}, "ttl_ms": HOUR_MS, "if_version": 0})
        for change in ({"channel": address}, {"value": {"b": 2, "a": 1}}, {"keep_ttl": False}, {"if_version": 7}):
            self.assert_retries("kv.put", {**first, **change}, result)
        first, result = self.check("kv", "kv.batch", {"ops": put(key="t", value=1, ttl_ms=HOUR_MS, if_version=0)})
        self.assert_retries("kv.batch", {**first, "ops": put(ttl_ms=HOUR_MS, value=1, key="t")}, result)
