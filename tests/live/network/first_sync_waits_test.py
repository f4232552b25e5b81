"""During its first sync, a replica reports no missing data as absent.

Run it when you change `rpc/first_sync`, or a method's `x-first-sync`.
"""

import concurrent.futures
import contextlib
import http.client
import json
import subprocess
import sys
import unittest

import fixtures
import kubo_nodes
from caches import check_caches, node_command
from daemon import PATIENCE_S, PTWOPCTL, REPO, Daemon, RpcError, wait_until

sys.path.insert(0, str(REPO / "rpc-schema" / "python"))
import ptwop

PATIENT = {"timeout_ms": 60_000}
# The first write of each type arrives at once, and the second only with `finish`.
WRITES = {
    "kv": [("kv.put", {"key": key, "value": 1}) for key in ("early", "late")],
    "doc": [("doc.put", {"id": key, "value": {"n": 1}}) for key in ("early", "late")],
    "log": [("log.add", {"value": value}) for value in ("early", "late")],
    "count": [("count.add", {"key": "n", "by": by}) for by in (100, 900)],
    "tables": [
        ("sql.exec", {"statements": [{"sql": sql}]}) for sql in ("create table t(n integer primary key)", "insert into t values (1), (3)")
    ],
}
FOLLOWER = """
const { Client } = await import(`${process.argv[1]}/index.js`);
console.log("started");
for await (const { key } of new Client(process.argv[2]).changes(process.argv[3])) console.log(key);
"""


class Waits(unittest.TestCase):
    """The owner is offline. The newcomer gets part of the data from a carrier that is no member, which cannot end its first sync."""

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder = fixtures.temporary_folder(stack)
        kubo = kubo_nodes.KuboNode(fixtures.needs_kubo(), cls.folder / "kubo")
        stack.callback(kubo.kill)
        kubo.start()
        cls.port = kubo_nodes.free_port()
        cls.owner = stack.enter_context(Daemon(cls.folder / "owner"))
        cls.carrier = stack.enter_context(Daemon(cls.folder / "carrier", kubo=kubo))
        cls.newcomer = stack.enter_context(Daemon(cls.folder / "newcomer", kubo=kubo, extra=["--http", f"127.0.0.1:{cls.port}"]))
        wait_until(lambda: fixtures.connected(cls.carrier) and fixtures.connected(cls.newcomer))
        cls.token = cls.newcomer.call("token.add", name="t", role="write")["token"]

    def join(self, *kinds, role="write"):
        """Returns the names of channels that stay in their first sync."""
        early = {}
        for kind in kinds:
            name = f"{self._testMethodName[-30:]}_{kind}"
            address = self.owner.call("channel.create", name=name, type=kind)["address"]
            self.owner.call("channel.grant", channel=name, id=fixtures.identity(self.newcomer), role=role)
            (method, first), (_, second) = WRITES[kind]
            early[name] = self.owner.call(method, channel=name, **first)["at"]
            self.carrier.call("channel.import", name=name, **self.export(name, "early"))
            self.late = self.owner.call(method, channel=name, **second)
            self.newcomer.call("channel.join", address=address, name=name)
        for name, at in early.items():
            fixtures.wait_for(self.newcomer, name, at)
            self.assertTrue(self.newcomer.call("channel.info", channel=name)["first_sync"])
        return list(early)

    def export(self, name, stage):
        file = str(self.folder / f"{name}.{stage}.car")
        self.owner.call("channel.export", channel=name, to=file)
        return {"from": file}

    def finish(self, *names):
        for name in names:
            self.newcomer.call("channel.import", **self.export(name, "late"))

    def start(self, calls):
        """Pipelines calls that must wait. Returns a function that reads their replies in the same order."""
        connection = self.newcomer.connect()
        self.addCleanup(connection.close)
        for number, (method, params) in enumerate([*calls, ("identity.show", {})]):
            connection.send(json.dumps({"jsonrpc": "2.0", "id": number, "method": method, "params": params}).encode() + b"\n")
        self.assertEqual(connection.read_reply()["id"], len(calls), "only the unrelated call has a response")
        return lambda: sorted((connection.read_reply() for _ in calls), key=lambda reply: reply["id"])

    def send(self, verb, target, body=None, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request(verb, target, body, {"Authorization": f"Bearer {self.token}", **headers})
        return connection

    def spawn(self, command):
        """Returns the output of a process that runs until the test ends."""
        process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process.stdout

    def test_dumps_of_tables_wait(self):
        (tables,) = self.join("tables")
        for command in (["sql", tables, ".dump"], ["dump", tables, "table=t"]):
            early = self.newcomer.ctl(*command, "--timeout", "0.5")
            self.assertEqual((early.returncode, early.stdout), (1, ""), early.stderr)
            self.assertIn("--stale", early.stderr)
        self.finish(tables)
        self.assertIn('INSERT INTO "t" VALUES(3);', self.newcomer.ctl("sql", tables, ".dump").stdout)

    def test_requests_wait_and_then_see_all_data(self):
        names = kv, doc, count, tables, log = self.join("kv", "doc", "count", "tables", "log")

        def size(result):
            return len(result["entries"])

        def rows(result):
            return result["rows"]

        expected = [
            ("kv.get", {"channel": kv, "key": "late"}, lambda result: result["value"], 1),
            ("kv.get", {"channel": kv, "key": "never"}, None, "not_found"),
            ("kv.get_many", {"channel": kv, "keys": ["early", "late"]}, size, 2),
            ("kv.history", {"channel": kv, "key": "late"}, size, 1),
            *[("kv.list", {"channel": kv}, size, 2)] * 10,
            ("kv.put", {"channel": kv, "key": "late", "value": 2, "if_version": 0}, None, "other_version"),
            ("channel.changes", {"channel": kv}, lambda result: len(result["changes"]), 2),
            ("doc.get", {"channel": doc, "id": "late"}, lambda result: result["value"], {"n": 1}),
            ("doc.list", {"channel": doc}, size, 2),
            ("doc.conflicts", {"channel": doc}, size, 0),
            ("doc.patch", {"channel": doc, "id": "early", "patch": {"n": 2}}, list, ["at"]),
            ("log.get", {"channel": log, "id": self.late["id"]}, lambda result: result["value"], "late"),
            ("log.list", {"channel": log}, size, 2),
            ("count.get", {"channel": count, "key": "n"}, lambda result: result["value"], 1000),
            ("count.list", {"channel": count}, lambda result: result["entries"][0]["value"], 1000),
            ("sql.query", {"channel": tables, "sql": "select n from t where n = 1", **PATIENT}, rows, [[1]]),
            (
                "sql.exec",
                {"channel": tables, "statements": [{"sql": "delete from t where n = 3"}], **PATIENT},
                lambda result: result["results"][0]["changed"],
                1,
            ),
            ("query.run", {"sql": f'select value from {count}, "{tables}.t" where n = 1', **PATIENT}, rows, [[1000]]),
        ]
        replies = self.start([one[:2] for one in expected])
        self.finish(*names)
        for (method, _, shown, wanted), reply in zip(expected, replies(), strict=True):
            with self.subTest(method):
                self.assertEqual(shown(reply["result"]) if shown and "result" in reply else reply["error"]["data"]["kind"], wanted)

    def test_writes_keep_their_order(self):
        (kv,) = self.join("kv")
        replies = self.start([("kv.del", {"channel": kv, "key": "late"}), ("kv.put", {"channel": kv, "key": "late", "value": 2})])
        self.newcomer.call("kv.put", channel=kv, key="other", value="Another connection does not wait.")
        self.finish(kv)
        self.assertEqual([list(reply["result"]) for reply in replies()], [["at"], ["at"]])
        self.assertEqual(self.newcomer.call("kv.get", channel=kv, key="late")["value"], 2)

    def test_a_wait_times_out_and_stale_reads_what_is_there(self):
        kv, tables = self.join("kv", "tables")
        insert = {"channel": tables, "statements": [{"sql": "insert into t values (2)"}]}
        query = {"sql": f"select key from {kv}"}
        calls = [("sql.exec", insert | {"timeout_ms": 20})] * 10 + [("query.run", query | {"timeout_ms": 500})]
        for (method, _), refusal in zip(calls, self.newcomer.pipeline(calls), strict=True):
            self.assertIsInstance(refusal, RpcError, method)
            self.assertTrue(refusal.data["retryable"])
        self.assertEqual((refusal.data["kind"], refusal.data["first_sync"]), ("not_reached", True))
        self.assertIn("stale=true", refusal.message)

        self.assertEqual(self.newcomer.call("kv.get", channel=kv, key="early")["value"], 1)
        self.assertEqual(self.newcomer.call("query.run", sql="select 1")["rows"], [[1]])
        self.assertEqual(self.newcomer.call("query.run", **query, stale=True)["rows"], [["early"]])
        self.assertEqual(self.newcomer.refusal("kv.get", channel=kv, key="late", stale=True).data["kind"], "not_found")
        self.newcomer.call("sql.exec", **insert, stale=True)
        self.assertEqual(self.newcomer.call("sql.query", channel=tables, sql="select n from t", stale=True)["rows"], [[2]])

    def test_a_member_that_cannot_read_does_not_wait(self):
        (doc,) = self.join("doc", role="send")
        self.newcomer.call("doc.patch", channel=doc, id="late", patch={"n": 2})
        self.assertEqual(self.newcomer.refusal("doc.list", channel=doc).data["kind"], "no_read_key")

    def test_a_wait_ends_with_its_channel(self):
        (kv,) = self.join("kv")
        replies = self.start([("kv.put", {"channel": kv, "key": "late", "value": 2, "if_version": 0})])
        self.newcomer.call("channel.leave", channel=kv, force=True)
        self.assertEqual(replies()[0]["error"]["data"]["kind"], "no_channel")

    def test_http_and_visitors_wait(self):
        (kv,) = self.join("kv")
        self.newcomer.call("gateway.open", channel=kv, allow_private=True)
        self.assertEqual(self.send("GET", f"/kv/{kv}/late?stale=true").getresponse().status, 404)
        visitor = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        self.addCleanup(visitor.close)
        visitor.request("GET", f"/kv/{kv}/late")
        waiting = [visitor, self.send("PUT", f"/kv/{kv}/late", b"2", **{"If-None-Match": "*", "Content-Type": "application/json"})]
        self.assertEqual(self.send("GET", f"/kv/{kv}/early").getresponse().status, 200)
        self.finish(kv)
        self.assertEqual([one.getresponse().status for one in waiting], [200, 412])

    def test_followers_outlast_the_wait(self):
        (kv,) = self.join("kv")
        socket = str(self.newcomer.socket_path)
        script = self.spawn(node_command(FOLLOWER, self.newcomer, kv))
        watch = self.spawn([PTWOPCTL, "--socket", socket, "watch", kv])
        self.assertEqual(script.readline(), "started\n")
        self.assertEqual(json.loads(self.spawn([PTWOPCTL, "--socket", socket, "watch", kv, "--stale"]).readline())["key"], "early")
        with ptwop.Client(socket) as client, concurrent.futures.ThreadPoolExecutor(1) as pool:
            feed = client.changes(kv)
            followed = pool.submit(lambda: [next(feed).key for _ in range(2)])
            try:
                stream, listing = self.send("GET", f"/changes/{kv}", Accept="text/event-stream"), self.send("GET", f"/kv/{kv}")
                self.assertEqual(listing.getresponse().status, 504)
                ended = stream.getresponse()
                self.assertEqual((ended.status, b"data:" in ended.read()), (200, False))
            finally:
                self.finish(kv)
            self.assertEqual(followed.result(), ["early", "late"])
            feed.close()
        self.assertEqual([script.readline() for _ in range(2)], ["early\n", "late\n"])
        self.assertEqual([json.loads(watch.readline())["key"] for _ in range(2)], ["early", "late"])

    def test_the_caches_do_not_wait(self):
        (kv,) = self.join("kv")
        check_caches(self, self.newcomer, kv)


if __name__ == "__main__":
    unittest.main()
