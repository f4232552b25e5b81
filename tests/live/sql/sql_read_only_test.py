"""A read-only transaction reads one snapshot, takes no lock, refuses writes, and ends at the daemon's limit.

Run it when you change `sql/databases/read_transactions`, `sql/databases/readers`.
"""

import unittest

import fixtures
from daemon import RpcError, wait_until


class ReadOnly(fixtures.FolderCase):
    channels = ("sql", "tables")

    def start(self, *flags):
        self.one = self.daemon("one", None, extra=list(flags))
        for channel in self.channels:
            self.one.call("channel.create", name=channel, type=channel)
            self.execute(channel, "create table t(id integer primary key)", "insert into t values (1), (2)")

    def execute(self, channel, *statements, **params):
        return self.one.call("sql.exec", channel=channel, statements=[{"sql": sql} for sql in statements], timeout_ms=60_000, **params)

    def rows(self, channel, sql, **params):
        return self.execute(channel, sql, **params)["results"][0]["rows"]

    def begin(self, channel):
        return self.one.call("sql.begin", channel=channel, read_only=True, wait_ms=60_000)["tx"]

    def test_each_transaction_keeps_its_snapshot_through_writes_and_schema_changes(self):
        self.start()
        for channel in self.channels:
            first = self.begin(channel)
            writer = self.one.call("sql.begin", channel=channel, immediate=True)["tx"]
            self.execute(channel, "delete from t where id = 1", tx=writer)
            during = self.begin(channel)
            self.one.call("sql.commit", tx=writer)
            after = self.begin(channel)
            self.execute(channel, "alter table t add column note")
            expected = {first: [[1], [2]], during: [[1], [2]], after: [[2]], self.begin(channel): [[2, None]]}
            for tx in [*expected, *reversed(expected)]:
                self.assertEqual(self.rows(channel, "select * from t", tx=tx), expected[tx])
            self.assertIn("at", self.one.call("sql.commit", tx=first))
            self.assertTrue(self.one.call("sql.rollback", tx=during)["ended"])
            for tx in (first, during):
                self.assertRaisesRegex(RpcError, "not open", self.rows, channel, "select 1", tx=tx)
        self.assertEqual(self.rows("tables", "select count(*) from ptwop_conflicts", tx=after), [[0]])

    def test_writes_are_refused_and_leave_the_transaction_open(self):
        self.start()
        for channel, other in (self.channels, reversed(self.channels)):
            tx = self.begin(channel)
            for sql in ("delete from t", "delete from t returning id", "drop table t", "pragma user_version = 1", "savepoint s"):
                self.assertRaisesRegex(RpcError, "is read-only", self.execute, channel, sql, tx=tx)
            self.assertRaisesRegex(RpcError, "another channel", self.execute, other, "select 1", tx=tx)
            self.assertEqual(
                self.rows(channel, "select count(*), last_insert_rowid() from t", tx=tx, session={"last_insert_rowid": 7}), [[2, 7]]
            )
            self.one.call("sql.commit", tx=tx)
            self.assertEqual(self.rows(channel, "select count(*) from t"), [[2]])
            self.assertIn("takes no lock", str(self.one.refusal("sql.begin", channel=channel, read_only=True, immediate=True)))

    def test_a_statement_that_waits_for_its_client_leaves_room_for_queries(self):
        self.start()
        waiting = [self.execute("sql", "select f()", tx=self.begin("sql"), functions=[{"name": "f"}]) for _ in range(3)]
        for response in waiting:
            resumed = self.one.call("query.resume", continuation=response["callback"]["continuation"], value=5)
            self.assertEqual(resumed["result"]["results"][0]["rows"], [[5]])

    def test_the_number_of_transactions_is_limited(self):
        self.start()
        begun = [self.begin("sql") for _ in range(1024)]
        self.assertEqual(self.one.refusal("sql.begin", channel="sql", read_only=True).data["kind"], "overloaded")
        self.one.call("sql.rollback", tx=begun[0])
        self.assertEqual(self.rows("sql", "select count(*) from t", tx=self.begin("sql")), [[2]])

    def test_the_transaction_limit_ends_it(self):
        self.start("--transaction-limit", "1s")
        tx = self.begin("sql")

        def has_ended():
            try:
                self.rows("sql", "select 1", tx=tx)
            except RpcError as error:
                return error.data["kind"] == "not_found"

        wait_until(has_ended)


if __name__ == "__main__":
    unittest.main()
