"""Results of `sql` channels that take several responses: one execution, one snapshot, every row or an error.

Results that take several responses come from one execution and snapshot, also in a transaction, in the shell and in a dump.

Run it when you change `sql/common/cursors`, `sql/common/cursor_places`, `sql/databases/readers`, `sql/sqlite/spool`,
`ctl/sql/shell`, `ctl/sql/dump`.
"""

import json
import resource
import subprocess
import unittest

import fixtures
from daemon import PATIENCE_S, PTWOPCTL, wait_until


def numbers(count, columns="n"):
    return f"with recursive c(n) as (select 1 union all select n + 1 from c where n < {count}) select {columns} from c"


def read_all(daemon, rows, cursor, limit=100_000):
    while cursor:
        page = daemon.call("query.next", cursor=cursor, limit=limit, timeout_ms=60_000)
        rows, cursor = rows + page["rows"], page.get("cursor")
        assert page["more"] == bool(cursor)
    return rows


class Cursors(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)
        self.one.call("channel.create", name="shop", type="sql")
        self.execute("create table t(n)", f"insert into t {numbers(500)}")

    def execute(self, *statements, **params):
        return self.one.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements], timeout_ms=60_000, **params)

    def query(self, sql, limit=1, **params):
        return self.one.call("sql.query", channel="shop", sql=sql, limit=limit, cursor=True, timeout_ms=60_000, **params)

    def shell(self, script, *flags):
        command = [PTWOPCTL, "--socket", self.one.socket_path, "--timeout", "60", *flags, "sql", "shop"]
        done = subprocess.run(command, input=script, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout

    def test_pages_come_from_one_execution_and_snapshot(self):
        pages = [
            self.query("select n from t" + order, 7, **params)
            for order in ("", " order by random()")
            for params in ({}, {"stale": True}, {"partition": "*"})
        ]
        self.execute("drop table t")
        for page in pages:
            self.assertEqual(sorted(read_all(self.one, page["rows"], page["cursor"], 200)), [[n] for n in range(1, 501)])

    def test_a_cursor_is_returned_only_on_request_and_if_rows_remain(self):
        for partition in ("main", "*"):
            self.assertNotIn("cursor", self.query("select n from t", 500, partition=partition))
            self.assertNotIn("cursor", self.one.call("sql.query", channel="shop", sql="select n from t", limit=1, partition=partition))

    def test_a_failed_page_closes_the_cursor(self):
        endless = numbers(1 << 60) + " where n < 3"
        for kind, sql in (("timed_out", endless), ("invalid_params", "select json(iif(n < 3, n, '{')) from t")):
            cursor = self.query(sql)["cursor"]
            refusal = self.one.refusal("query.next", cursor=cursor, timeout_ms=50 if sql == endless else 60_000)
            self.assertEqual(refusal.data["kind"], kind)
            self.assertEqual(self.one.refusal("query.next", cursor=cursor).data["kind"], "not_found")

    def test_a_sort_may_exceed_the_memory_of_queries(self):
        sql = numbers(8000, "n, zeroblob(10000)") + " order by -n"
        self.assertEqual(self.one.refusal("sql.query", channel="shop", sql=sql, timeout_ms=60_000).data["kind"], "too_large")
        page = self.query(sql, 2)
        page = self.one.call("query.next", cursor=page["cursor"], limit=2)
        self.assertEqual([n for n, _ in page["rows"]], [7998, 7997])
        self.assertTrue(self.one.call("query.close", cursor=page["cursor"])["closed"])

    def test_abandoned_sorts_leave_memory_for_other_queries(self):
        sql = numbers(300, "n, zeroblob(10000)") + " order by -n"
        cursors = [self.query(sql)["cursor"] for _ in range(32)]
        self.assertEqual(self.query(numbers(20_000, "count(*)"))["rows"], [[20_000]])
        self.assertIn("Run the query again", str(self.one.refusal("query.next", cursor=cursors[0])))
        self.assertEqual(self.one.call("query.next", cursor=cursors[-8], limit=1)["rows"][0][0], 299)

    def test_a_query_with_a_busy_timeout_waits_its_turn(self):
        def endless(**params):
            """It can be neither stored nor finished, so it returns only with a place."""
            return self.query(numbers(1 << 60), busy_timeout_ms=60_000, **params)["cursor"]

        cursors = [endless() for _ in range(32)]
        for partition in ("main", "*"):
            client = self.stack.enter_context(self.one.connect())
            params = {"channel": "shop", "partition": partition, "sql": numbers(1 << 60), "limit": 1, "cursor": True}
            params |= {"timeout_ms": 60_000, "busy_timeout_ms": 60_000}
            client.send(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.query", "params": params}).encode() + b"\n")
            wait_until(lambda: self.one.call("system.stats")["queues"]["in_flight"] == 1)
            self.assertEqual(self.query("select 1", busy_timeout_ms=60_000)["rows"], [[1]])
            self.one.call("query.close", cursor=cursors.pop(0))
            cursors.append(client.read_reply()["result"]["cursor"])
        for _ in range(40):
            self.query("select n from t")
        for cursor in cursors:
            self.assertEqual(self.one.call("query.next", cursor=cursor, limit=1)["rows"], [[2]])

    def test_nested_cursors_beyond_the_places_are_stored(self):
        count = 300 if resource.getrlimit(resource.RLIMIT_NOFILE)[1] >= 4096 else 60
        pages = [self.query("select n from t", busy_timeout_ms=100) for _ in range(count)]
        self.execute("delete from t")
        for page in pages:
            self.assertEqual(read_all(self.one, page["rows"], page["cursor"]), [[n] for n in range(1, 501)])

    def test_a_transaction_goes_on_while_its_rows_are_read(self):
        tx = self.one.call("sql.begin", channel="shop")["tx"]
        wide = "printf('%.*c', 20000, 'é'), char(10)"
        selected = self.execute("update t set n = -n", f"select n, {wide} from t where n >= -150 order by n", tx=tx, cursor=True)
        deleted = self.execute(f"delete from t returning n, {wide}", tx=tx, cursor=True)
        self.assertNotIn("cursor", self.execute("select 1", tx=tx, cursor=True))
        self.one.call("sql.commit", tx=tx)
        for response, expected in ((selected, range(-150, 0)), (deleted, range(-1, -501, -1))):
            rows = read_all(self.one, response["results"][-1]["rows"], response["cursor"])
            self.assertEqual([row[0] for row in rows], list(expected))
            self.assertEqual({tuple(row[1:]) for row in rows}, {("é" * 20000, "\n")})

    def test_a_row_that_fits_no_page_is_an_error(self):
        tx = self.one.call("sql.begin", channel="shop")["tx"]
        wide = ", ".join(["iif(n = 3, printf('%.*c', 1000000, 'x'), 0)"] * 9)
        response = self.execute(f"select {wide} from t", tx=tx, cursor=True)
        self.assertEqual(self.one.refusal("query.next", cursor=response["cursor"]).data["kind"], "too_large")

    def test_exec_has_a_cursor_only_in_a_transaction(self):
        refusal = self.one.refusal("sql.exec", channel="shop", statements=[{"sql": "delete from t"}], cursor=True)
        self.assertIn('requires "tx"', str(refusal))
        self.assertEqual(self.query("select count(*) from t")["rows"], [[500]])

    def test_the_daemon_stops_with_open_cursors(self):
        self.query("select n from t")
        self.query("select n from t", partition="*")
        for read_only in (False, True):
            self.execute(numbers(100_001), tx=self.one.call("sql.begin", channel="shop", read_only=read_only)["tx"], cursor=True)
        params = {"channel": "shop", "sql": "select n from t", "limit": 1, "cursor": True, "timeout_ms": 60_000, "busy_timeout_ms": 60_000}
        for _ in range(32):
            self.one.call("sql.query", **params)
        waiter = self.stack.enter_context(self.one.connect())
        waiter.send(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.query", "params": params}).encode() + b"\n")
        self.one.call("system.stop")
        self.assertEqual(self.one.process.wait(PATIENCE_S), 0)

    def test_the_shell_prints_every_row(self):
        text = "x" * 100_000
        sql, rows = numbers(45, "n, printf('%.*c', 100000, 'x') as text") + ";", [[n, text] for n in range(1, 46)]
        result = json.loads(self.shell(sql))
        self.assertEqual((result.keys(), result["more"]), ({"columns", "rows", "more", "at"}, False))
        self.assertTrue(result["rows"] == rows)
        self.assertTrue(json.loads(self.shell(".mode json\n" + sql)) == [{"n": n, "text": text} for n, _ in rows])
        self.assertTrue(self.shell(sql, "--csv").splitlines() == ["n,text"] + [f"{n},{text}" for n, _ in rows])

    def test_a_dump_reads_each_table_from_one_snapshot(self):
        self.execute(
            "drop table t",
            "create table w(n primary key, text) without rowid",
            "insert into w " + numbers(45, "n, printf('%.*c', 100000, 'x')"),
        )
        with subprocess.Popen(
            [PTWOPCTL, "--socket", self.one.socket_path, "--timeout", "60", "sql", "shop", ".dump"], stdout=subprocess.PIPE
        ) as dump:
            while not dump.stdout.readline().startswith(b"INSERT"):  # The pipe holds less than the first page.
                self.assertIsNone(dump.poll())
            self.execute("delete from w")
            self.assertEqual(sum(line.startswith(b"INSERT") for line in dump.stdout), 44)
            self.assertEqual(dump.wait(PATIENCE_S), 0)


if __name__ == "__main__":
    unittest.main()
