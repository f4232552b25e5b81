"""Queries over many rows sort in temporary files, and use an index only where it helps.

Run it when you change `sql/query`, `sql/sqlite/files`, `sql/sqlite/page_cache`.
"""

import itertools
import json
import unittest

from fixtures import OfflineCase

ROWS = 30_000


class ManyRows(OfflineCase):
    def ask(self, sql, **more):
        return self.connection.call("query.run", sql=sql, limit=100_000, timeout_ms=120_000, **more)["rows"]

    def readings(self):
        log = self.channel("log")
        lines = "".join(json.dumps({"n": n, "sensor": f"s{n % 3}"}) + "\n" for n in range(ROWS))
        self.assertEqual(self.daemon.ctl("load", log, "-", stdin=lines).returncode, 0)
        return log

    def test_a_sort_may_exceed_the_memory_for_sql(self):
        log = self.readings()
        wide = f"""SELECT printf('%.4000c', 'x') || "/sensor" AS name, count(*) AS entries FROM {log} GROUP BY 1"""  # 120 MB
        self.assertEqual(self.ask(f"SELECT substr(name, -2), entries FROM ({wide})"), [[f"s{n}", ROWS // 3] for n in range(3)])

    def test_an_index_gives_the_order_only_if_the_first_rows_may_suffice(self):
        log = self.channel("log")
        self.connection.call("log.index", channel=log, path="/sensor")
        for sql, cursor, uses_index in (
            ('SELECT "/sensor", max(time_ms) FROM {} GROUP BY 1', False, False),
            ('SELECT DISTINCT "/sensor" FROM {}', False, False),
            ('SELECT row_number() OVER (PARTITION BY "/sensor" ORDER BY time_ms) FROM {}', False, False),
            ('SELECT * FROM {} ORDER BY "/sensor"', True, False),
            ('SELECT * FROM {} ORDER BY "/sensor"', False, True),
            ('SELECT * FROM {} ORDER BY "/sensor" LIMIT 10', True, True),
            ('SELECT max("/sensor") FROM {}', True, True),
            ("""SELECT "/sensor", count(*) FROM {} WHERE "/sensor" = 's1' GROUP BY 1""", True, True),
        ):
            plan = " ".join(row[3] for row in self.ask("EXPLAIN QUERY PLAN " + sql.format(log), cursor=cursor))
            self.assertEqual("/sensor" in plan, uses_index, f"{sql}: {plan}")
        page = self.connection.call("query.run", sql=f'EXPLAIN QUERY PLAN SELECT * FROM {log} ORDER BY "/sensor"', cursor=True, limit=50)
        self.assertIn("/sensor", page["rows"][0][3])

    def test_the_flag_timeout_limits_a_query(self):
        endless = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s) SELECT max(i) FROM s"
        self.assertIn("The statement took too long", self.daemon.ctl("--timeout", "4", "query", endless).stderr)

    def test_a_scan_that_leaves_its_index_returns_each_row_once(self):
        log = self.readings()
        for path in ("/n", "/sensor"):
            self.connection.call("log.index", channel=log, path=path)
        conditions = {
            """"/sensor" = 's1'""": lambda n: n % 3 == 1,
            """"/sensor" IN ('s2', 's0')""": lambda n: n % 3 != 1,
            """"/sensor" > 's0'""": lambda n: n % 3 > 0,
            '"/n" >= 700': lambda n: n >= 700,
            '"/n" BETWEEN 5000 AND 6500': lambda n: 5000 <= n <= 6500,
        }
        for (where, holds), order in itertools.product(conditions.items(), ("", "ORDER BY log_order", "ORDER BY log_order DESC")):
            found = [row[0] for row in self.ask(f'SELECT "/n" FROM {log} WHERE {where} {order}')]
            expected = sorted(filter(holds, range(ROWS)), reverse=order.endswith("DESC"))
            self.assertTrue((found if order else sorted(found)) == expected, f"{where} {order}")
        by_index = [row[0] for row in self.ask(f"""SELECT "/sensor" FROM {log} WHERE "/sensor" >= 's0'""")]
        self.assertNotEqual(by_index, sorted(by_index), "it has stayed with an index that selects all rows")

    def test_pages_that_a_query_reads_again_are_not_kept_for_the_next_query(self):
        shop = self.channel("sql")

        def run(sql):
            self.connection.call("sql.exec", channel=shop, statements=[{"sql": sql}], timeout_ms=120_000)

        def sums():
            sql = "SELECT sum(n) FROM t GROUP BY kind"
            return self.connection.call("sql.query", channel=shop, sql=sql, timeout_ms=120_000)["rows"]

        run("CREATE TABLE t(kind, n, filler)")
        run("CREATE INDEX by_kind ON t(kind)")
        numbers = "WITH RECURSIVE s(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < 9999)"
        run(f"{numbers} INSERT INTO t SELECT i % 4, 1, zeroblob(500) FROM s")  # 5 MB
        self.assertEqual(sums(), [[2500]] * 4)
        run("UPDATE t SET n = 2")
        self.assertEqual(sums(), [[5000]] * 4)


if __name__ == "__main__":
    unittest.main()
