"""A transaction that does not fit into the daemon's memory is refused, and the daemon keeps working.

Run it when you change `sql/sqlite/free_memory`, or what a transaction keeps for each row.
"""

import pathlib
import re
import resource
import unittest

import fixtures
from daemon import PATIENCE_S, Daemon, RpcError
from memory_limit import LimitedDaemon
from slow import slow

TIMEOUT_MS = int(PATIENCE_S * 1000)
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)"


def insert(rows, value="1"):
    return f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows}) INSERT INTO t SELECT i, {value} FROM n"


class SmallMemory(fixtures.FolderCase):
    def start(self, channel_type, daemon=None, **options):
        self.one = daemon or self.stack.enter_context(Daemon(self.folder / "one"))
        self.one.call("channel.create", name="shop", type=channel_type, **options)
        self.run_sql(TABLE, migration=bool(options))

    def leave(self, mib, limit=resource.RLIMIT_DATA):
        pid, field = self.one.process.pid, "VmData" if limit == resource.RLIMIT_DATA else "VmSize"
        used = int(re.search(rf"{field}:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1]) << 10
        resource.prlimit(pid, limit, (used + (mib << 20), resource.RLIM_INFINITY))

    def run_sql(self, *statements, **options):
        options = {name: value for name, value in options.items() if value}
        self.one.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements], timeout_ms=TIMEOUT_MS, **options)

    def count(self, condition="1"):
        return self.one.call("sql.query", channel="shop", sql=f"SELECT count(*) FROM t WHERE {condition}", timeout_ms=TIMEOUT_MS)["rows"][
            0
        ][0]

    def assert_refused(self, *statements, **options):
        with self.assertRaisesRegex(RpcError, "does not fit into memory.*fewer rows") as refusal:
            self.run_sql(*statements, **options)
        self.assertEqual(refusal.exception.data["kind"], "too_large")

    def assert_works(self):
        self.assertEqual(self.count(), 0)
        self.run_sql(insert(100))
        self.assertEqual(self.count(), 100)

    def test_many_rows(self):
        self.start("tables")
        self.leave(64)
        self.assert_refused(insert(900_000), split=True)
        self.assert_works()

    def test_large_rows_under_a_limit_on_the_address_space(self):
        self.start("tables")
        self.leave(100, resource.RLIMIT_AS)
        self.assert_refused(insert(600, "zeroblob(100000)"), split=True)
        self.assert_works()

    def test_a_sort_goes_to_a_file(self):
        self.start("tables")
        numbers = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 10000)"
        sql = f"{numbers} SELECT count(*) FROM (SELECT i || hex(zeroblob(2000)) FROM n GROUP BY 1)"  # 40 MB
        self.count()
        self.leave(24)
        for method, params in (("query.run", {}), ("sql.query", {"channel": "shop"}), ("sql.query", {"channel": "shop", "cursor": True})):
            self.assertEqual(self.one.call(method, sql=sql, timeout_ms=TIMEOUT_MS, **params)["rows"], [[10000]])

    def test_an_interactive_transaction(self):
        self.start("tables")
        self.leave(64)
        with self.one.connect() as connection:
            tx = connection.call("sql.begin", channel="shop", split=True)["tx"]
            with self.assertRaisesRegex(RpcError, "does not fit into memory"):
                connection.call("sql.exec", channel="shop", tx=tx, statements=[{"sql": insert(900_000)}], timeout_ms=TIMEOUT_MS)
            with self.assertRaises(RpcError):
                connection.call("sql.commit", tx=tx)
        self.assert_works()

    def test_a_sql_channel(self):
        self.start("sql")
        self.leave(100)
        for rows in (300, 400):  # The second is staged.
            self.assert_refused(insert(rows, "randomblob(100000)"))
        self.assert_works()

    @slow
    def test_a_cgroup(self):
        daemon = LimitedDaemon(self.folder / "one", 128 << 20)
        self.stack.callback(daemon.close)
        if not daemon.cgroup:
            self.skipTest("this user cannot create a memory cgroup")
        self.start("tables", daemon.start())
        self.assert_refused(insert(900_000), split=True)
        self.assert_works()
        daemon.check_memory()

    @slow
    def test_a_migration_is_refused_and_then_runs_with_more_memory(self):
        self.start("tables", schema="own")
        self.run_sql(insert(100_000))
        self.one.restart()
        for script in ("DELETE FROM t", "UPDATE t SET v = v * 100"):
            self.leave(64)
            self.assert_refused(script, "PRAGMA user_version = 2", migration=True)
            self.assertEqual(self.count("v = 1"), 100_000)
        self.leave(250)
        self.run_sql(script, "PRAGMA user_version = 2", migration=True)
        self.assertEqual(self.count("v = 100"), 100_000)


if __name__ == "__main__":
    unittest.main()
