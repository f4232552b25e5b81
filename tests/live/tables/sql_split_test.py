"""The shell and the clients offer `split`, with which a transaction may exceed the size limit of a `tables` channel.

Run it when you change `ctl/sql/session`, `rpc-schema/python/ptwop/transactions.py`, `rpc-schema/typescript/transaction.js`.
"""

import concurrent.futures
import contextlib
import json
import subprocess
import sys
import unittest

import fixtures
from daemon import PATIENCE_S, REPO, Daemon
from slow import slow

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402

LARGE = "INSERT INTO t(v) VALUES (zeroblob(500000)), (zeroblob(500000))"
WITH_NODE = """
const [client, socket, sql] = process.argv.slice(1);
const db = new (await import(client)).Client(socket), outcomes = [];
for (const options of [{}, { split: false }, { split: true }, { split: true, immediate: true }])
  outcomes.push(await db.transaction("shop", (tx) => tx.exec(sql), options).then(() => "done", (error) => error.kind));
console.log(JSON.stringify(outcomes));
await db.close();
"""
WITH_SQLALCHEMY = """
import sys
import sqlalchemy as sa
sa.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")
for split in ("false", "true"):
    try:
        with sa.create_engine(f"sqlite+ptwop:///shop?socket={sys.argv[1]}&split={split}").begin() as connection:
            connection.exec_driver_sql(sys.argv[2])
    except sa.exc.DatabaseError:
        print(split)
"""


class Split(fixtures.FolderCase):
    def setUp(self) -> None:
        super().setUp()
        self.one = self.stack.enter_context(Daemon(self.folder / "one"))
        self.socket = str(self.one.socket_path)
        self.one.call("channel.create", name="shop", type="tables")
        self.one.call("sql.exec", channel="shop", statements=[{"sql": "CREATE TABLE t(id INTEGER PRIMARY KEY, v)"}])

    def assert_committed(self, transactions: int) -> None:
        self.assertEqual(self.one.call("sql.query", channel="shop", sql="SELECT count(*) FROM t")["rows"], [[2 * transactions]])

    @slow
    def test_the_feed_has_more_until_a_large_local_transaction_is_complete(self) -> None:
        sql = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 60000) INSERT INTO t SELECT i, hex(zeroblob(20)) FROM n"
        ends = []
        with self.one.connect() as writer, concurrent.futures.ThreadPoolExecutor() as pool:
            written = pool.submit(writer.call, "sql.exec", channel="shop", statements=[{"sql": sql}], split=True, timeout_ms=120_000)
            while not concurrent.futures.wait([written], timeout=0.02).done:
                page = self.one.call("channel.changes", channel="shop", since="now")
                ends += [] if page["more"] else [page["at"]]
            written.result()
        pages = [self.one.call("channel.changes", channel="shop", since=at, limit=1) for at in ends]
        self.assertEqual({change["key"] for page in pages for change in page["changes"]}, {1}, "a position lies inside the transaction")

    def test_the_shell(self) -> None:
        self.assertIn(".split on", self.one.ctl("sql", "shop", LARGE).stderr)
        self.assertEqual(self.one.ctl("sql", "shop", "split=yes", LARGE).returncode, 3)
        self.one.ctl("sql", "shop", "split=true", LARGE).check_returncode()
        self.one.ctl("sql", "shop", "split=true", stdin=f"BEGIN IMMEDIATE; {LARGE}; COMMIT;").check_returncode()
        self.assertIn("line 4", self.one.ctl("sql", "shop", stdin=f".split on\n{LARGE};\n.split off\n{LARGE};").stderr)
        self.assert_committed(3)

    def test_python(self) -> None:
        for level in ("", "IMMEDIATE", None):
            with contextlib.closing(dbapi.connect("shop", socket=self.socket, isolation_level=level, split=True)) as db:
                with db:
                    db.execute(LARGE)
                db.split = False
                with self.assertRaisesRegex(dbapi.DatabaseError, "split"), db:
                    db.execute(LARGE)
        self.assert_committed(3)

    @slow
    def test_sqlalchemy(self) -> None:
        command = [fixtures.python_with("sqlalchemy==2.1.10"), "-B", "-c", WITH_SQLALCHEMY, self.socket, LARGE]
        environment = {"PYTHONPATH": str(REPO / "rpc-schema/python")}
        self.assertEqual(subprocess.check_output(command, text=True, timeout=PATIENCE_S, env=environment), "false\n")
        self.assert_committed(1)

    def test_node(self) -> None:
        command = ["node", "--input-type=module", "-e", WITH_NODE, str(REPO / "rpc-schema/typescript/index.js"), self.socket, LARGE]
        self.assertEqual(json.loads(subprocess.check_output(command, timeout=PATIENCE_S)), ["too_large", "too_large", "done", "done"])
        self.assert_committed(2)


if __name__ == "__main__":
    unittest.main()
