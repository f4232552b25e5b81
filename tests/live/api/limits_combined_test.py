"""Under a 256 MiB memory limit: HTTP routes, large responses, patches with long paths, stored values of tiny elements, and 63
clients at once. `live limits` covers what one parameter's schema can express.

Run it when you change `rpc-schema/`, `rpc`, `base/json_lazy`, `rpc/input_budget`, `types/document`.
"""

import itertools
import json

import limit_case
from daemon import PATIENCE_S
from limit_case import request_text
from limit_inputs import ROOM, ZEROS, dumps, names, repeated, value_of

VALUE_BYTES_MAX = 900 << 10


class Combined(limit_case.LimitCase):
    def test_request_bodies_of_http_routes(self):
        self.create(*self.document["components"]["schemas"]["type"]["enum"])
        for method in self.document["methods"]:
            if "body" not in method.get("x-http", {}):
                continue
            verb, path = method["x-http"]["route"].split()
            kind = method["name"].partition(".")[0]
            for body, expected in ((value_of("zeros", VALUE_BYTES_MAX), 200), (ZEROS, 413)):
                with self.subTest(method["name"], bytes=len(body)):
                    statuses = self.together(
                        lambda client: client.http(verb, path.format(channel=client.channel(kind), key="k", id="k"), body)[0]
                    )
                    self.assertEqual(set(statuses), {400 if method["x-http"]["body"] == "*" else expected})

    def test_values_of_tiny_elements_are_read_patched_and_copied(self):
        self.create("kv", "doc")
        stored = {shape: json.loads(value_of(shape, VALUE_BYTES_MAX - 100)) for shape in ("zeros", "fields")}

        def use(client):
            kv, doc = client.channel("kv"), client.channel("doc")
            for shape, value in stored.items():
                client.call("kv.put", channel=kv, key=shape, value=value)
                client.call("doc.patch", channel=doc, id=shape, patch=value)
                before = client.call("doc.get", channel=doc, id=shape)["time_ms"]
                client.call("doc.patch", channel=doc, id=shape, patch={"added": 1})
                self.assertTrue(client.call("kv.get", channel=kv, key=shape)["value"] == value)
                self.assertTrue(client.call("doc.list", channel=doc, prefix=shape)["entries"][0]["value"] == {**value, "added": 1})
                self.assertTrue(client.call("doc.get", channel=doc, id=shape, as_of=before)["value"] == value)
                self.assertEqual(client.call("channel.revert", channel=doc, to=before, prefix=shape)["changed"], 1)
            client.call("doc.index", channel=doc, path="/a/0")
            client.call("channel.changes", channel=doc)
            client.call("doc.history", channel=doc, id="fields")
            self.assertEqual(client.call("query.run", sql=f'select id from {doc} where "/a/0" = 0')["rows"], [["zeros"]])

        self.together(use)
        # Another replica applies the same nodes.
        replica, file = self.limited_daemon("replica"), str(self.folder / "doc.car")
        self.daemon.call("channel.export", channel=self.clients[0].channel("doc"), to=file)
        replica.call("channel.import", **{"from": file, "name": "doc"})
        replica.call(
            "channel.wait",
            channel="doc",
            at=self.daemon.call("channel.clock", channel=self.clients[0].channel("doc"))["at"],
            timeout_ms=int(PATIENCE_S * 1000),
        )
        self.assertTrue(replica.call("doc.get", channel="doc", id="fields")["value"] == stored["fields"])
        replica.check_memory()

    def test_batches_of_distinct_keys(self):
        self.create("kv", "doc")
        keys = list(itertools.islice(names(), 96_000))
        self.assertEqual(self.outcomes("kv.batch", ops=dumps([{"put": {"key": key, "value": 0}} for key in keys])), {None})
        self.assertEqual(self.outcomes("doc.batch", ops=dumps([{"put": {"id": key, "value": {}}} for key in keys])), {None})
        self.assertEqual(self.outcomes("doc.batch", ops=dumps([{"patch": {"id": key, "patch": {"": 0}}} for key in keys[:40_000]])), {None})

    def test_a_batch_with_many_conditions_on_a_large_value(self):
        self.create("kv")
        client, channel = self.clients[0], self.clients[0].channel("kv")
        client.call("kv.put", channel=channel, key="k", value="x" * 900_000)
        version = client.call("kv.get", channel=channel, key="k")["version"]
        client.call("kv.batch", channel=channel, ops=[{"del": {"key": "k", "if_version": version}}] * 70_000)

    def test_a_token_for_a_long_list_of_channels_survives_a_restart(self):
        """tearDown restarts the daemon and uses its tokens."""
        self.clients[0].call("token.add", name="long", role="read", channels=["bystander"] * 100_000)

    def test_patches_with_long_paths(self):
        """Each patched field is stored under its document's ID and its whole path."""
        self.create("doc")
        fields = lambda count: dict.fromkeys(itertools.islice(names(), count), 0)
        self.assertEqual(self.outcomes("doc.patch", id='"d"', patch=dumps({"p" * 2000: fields(8_000)})), {None})
        self.assertEqual(self.outcomes("doc.patch", id='"d"', patch=dumps({"p" * 2000: fields(150_000)})), {"too_large"})
        self.assertEqual(self.outcomes("doc.patch", id=dumps("d" * 1024), patch=dumps(fields(150_000))), {"too_large"})
        patch = {"patch": {"id": "d" * 1024, "patch": fields(10_000)}}
        self.assertEqual(self.outcomes("doc.batch", ops=dumps([patch] * 15)), {"too_large"})

    def test_sql_arguments(self):
        self.create("sql")
        most = 32_766  # the least that SQLite is built with
        statement = {"sql": f"select ?{most}", "args": [0] * most}
        self.assertEqual(self.outcomes("sql.exec", statements=dumps([statement] * 60)), {None})
        self.assertEqual(self.outcomes("sql.exec", statements=dumps([{"sql": "select ?2000", "args": [0] * 2000}] * 1000)), {None})
        for method in ("sql.query", "query.run"):
            self.assertEqual(self.outcomes(method, **{name: dumps(value) for name, value in statement.items()}), {None})
            self.assertEqual(self.outcomes(method, sql='"select length(?)"', args=f"[{repeated('0', 500_000)}]"), {None})
            self.assertEqual(self.outcomes(method, sql='"select length(?)"', args=f"[{ZEROS}]"), {"too_large"})
            self.assertEqual(self.outcomes(method, sql=dumps(f"select 1 in ({'0,' * (ROOM // 2)}0)")), {"too_large"})

    def test_small_requests_for_large_responses(self):
        self.create("sql", "raft")
        self.assertEqual(self.outcomes("raft.put", key='"k"', value=value_of("zeros", VALUE_BYTES_MAX)), {None})
        self.assertEqual(self.outcomes("raft.txn", **{"if": "[]", "then": repeated('{"get":{"key":"k"}}', 1000)}), {"too_large"})
        self.assertEqual(self.outcomes("raft.txn", **{"if": repeated('{"key":"k","version":0}', 1000), "then": "[]"}), {None})
        for count, expected in ((12, None), (1000, "too_large")):
            self.assertEqual(self.outcomes("sql.exec", statements=dumps([{"sql": "select zeroblob(1000000)"}] * count)), {expected})
        endless = "with recursive n(i) as (select 1 union all select i + 1 from n) select printf('%.*c', 1000000, char(1)) from n"
        for method in ("sql.query", "query.run"):
            self.assertEqual(self.outcomes(method, sql=dumps(endless), limit="100000"), {None})
            self.assertEqual(self.outcomes(method, sql=dumps("select " + ",".join(["zeroblob(1000000)"] * 2000))), {"too_large"})

    def test_many_clients_send_large_requests(self):
        """Together they send twice the memory limit, without waiting for responses."""
        self.create("sql")
        params = {
            "channel": dumps(self.clients[0].channel("sql")),
            "timeout_ms": "600000",
            "statements": dumps([{"sql": "select length(?)", "args": ["x" * 1_000_000]}] * 4),
        }
        line = request_text("sql.exec", params).encode() + b"\n"

        def send(_):
            with self.daemon.connect() as connection:
                connection.send(line * 2)
                return [connection.read_reply()["result"]["results"][0]["rows"] for _ in range(2)]

        self.assertEqual(self.together(send, range(63)), [[[[1_000_000]]] * 2] * 63)

    def test_unfinished_requests_do_not_block_other_large_ones(self):
        stalled = [self.stack.enter_context(self.daemon.connect()) for _ in range(7)]
        for connection in stalled:
            connection.send(b" " * (ROOM - 100_000) + b"[")
        self.create("kv")
        self.assertEqual(self.outcomes("kv.put", key='"k"', value=value_of("text", VALUE_BYTES_MAX)), {None})
        self.assertEqual(stalled[-1].read_reply()["error"]["data"]["kind"], "overloaded")
