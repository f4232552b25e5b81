"""SQL queries can read channels, and can do nothing else.

Run it when you change `query`, `sql/sqlite/statement`.
"""

import itertools
import json
import select
import time

from daemon import PATIENCE_S, Daemon, wait_until
from fixtures import OfflineCase
from slow import slow


class Questions(OfflineCase):
    def ask(self, sql, *args, **more):
        answer = self.connection.call("query.run", sql=sql, **({"args": list(args)} if args else {}), **more)
        return answer["rows"]

    def create(self, kind, name):
        return self.daemon.call("channel.create", name=name, type=kind)["address"]

    def test_each_type_is_a_table(self):
        for kind, name in (("kv", "t_kv"), ("doc", "t_doc"), ("log", "t_log"), ("count", "t_count")):
            self.create(kind, name)
        self.connection.call(
            "kv.batch",
            channel="t_kv",
            ops=[{"put": {"key": key, "value": value}} for key, value in (("a", {"n": 1}), ("b", "text"), ("c", [1.5, None]))],
        )
        self.connection.call("kv.put", channel="t_kv", key="gone", value=1, ttl_ms=1)
        self.connection.call("doc.put", channel="t_doc", id="a", value={"port": 80})
        entry = self.connection.call("log.add", channel="t_log", value={"x": 1})["id"]
        self.connection.call("count.add", channel="t_count", key="a", by=2**40)
        time.sleep(0.01)
        self.assertEqual(self.ask("SELECT key, value FROM t_kv"), [["a", '{"n":1}'], ["b", '"text"'], ["c", "[1.5,null]"]])
        me = self.connection.call("identity.show")["id"]
        self.assertEqual(self.ask("SELECT DISTINCT writer FROM t_kv"), [[me]])
        self.assertEqual(self.ask("SELECT id FROM t_log WHERE id = ? AND time_ms > 0", entry), [[entry]])
        self.assertEqual(
            self.ask("SELECT d.id, json_extract(d.value, '$.port'), c.value FROM t_doc d JOIN t_count c ON c.key = d.id"),
            [["a", 80, 2**40]],
        )
        self.assertEqual(self.ask("SELECT type, columns FROM channels WHERE name = 't_count'"), [["count", "key TEXT, value INT"]])

    def test_keys_are_looked_up(self):
        self.create("kv", "keys")
        keys = [f"k{i:04}" for i in range(1500)] + ["ü", "k"]
        self.connection.call("kv.batch", channel="keys", ops=[{"put": {"key": key, "value": 0}} for key in keys])
        for where, expected in (
            ("key = 'k0007'", ["k0007"]),
            ("key >= 'k1498'", ["k1498", "k1499", "ü"]),
            ("key < 'k0001'", ["k", "k0000"]),
            ("key > 'k0001' AND key <= 'k0003'", ["k0002", "k0003"]),
            ("key = 5", []),
            ("key = NULL", []),
            ("key > x'00'", []),
            ("key BETWEEN 'k0300' AND 'k0900'", keys[300:901]),
            ("key > 'z' AND key < 'a'", []),
        ):
            for order in ("", " DESC"):
                found = [row[0] for row in self.ask(f"SELECT key FROM keys WHERE {where} ORDER BY key{order}", limit=5000)]
                self.assertEqual(found, expected[::-1] if order else expected, where)
        for where in (
            "key IN ('k0001', 'k0002') OR key > 'k1498'",
            "key = 'k0002' OR key > 'k1497'",
            "key >= 'k1499' OR key < 'k0001' OR key = 'k0500'",
        ):
            self.assertCountEqual(
                self.ask(f"SELECT key FROM keys WHERE {where}"),
                self.ask(f"SELECT key FROM keys WHERE {where.replace('key', '+key')}"),
                where,
            )
        plan = self.ask("EXPLAIN QUERY PLAN SELECT * FROM keys WHERE key = 'a'")[0][3]
        self.assertIn("key=", plan)
        self.assertEqual(len(self.ask("SELECT * FROM keys ORDER BY key", limit=5000)), len(keys))

    def test_indexed_paths(self):
        self.create("doc", "services")
        puts = [{"put": {"id": f"s{i}", "value": {"port": i % 300, "tags": {"Zone": f"z{i % 7}"}}}} for i in range(3000)]
        odd = {
            "a": 7.5,
            "b": "7",
            "c": None,
            "d": True,
            "e": [7],
            "f": 2**53 + 1,
            "j": 2**53,
            "g": -3,
            "h": "x" * 300 + "1",
            "i": "x" * 300 + "2",
        }
        self.connection.call("doc.batch", channel="services", ops=puts)
        for path in ("/port", "/tags/Zone"):
            paths = self.connection.call("doc.index", channel="services", path=path)["paths"]
        self.assertEqual(paths, ["/port", "/tags/Zone"])
        self.connection.call(
            "doc.batch", channel="services", ops=[{"put": {"id": key, "value": {"port": value}}} for key, value in odd.items()]
        )
        self.connection.call("doc.del", channel="services", id="s7")
        self.connection.call("doc.patch", channel="services", id="s8", patch={"port": 7})
        whole = "json_extract(value, '$.port')"
        for where in (
            "{} = 7",
            "{} = 7.5",
            "{} = '7'",
            "{} = 1",
            "{} > 298",
            "{} >= 299 AND {} < 'x'",
            "{} < 0",
            "{} <= 1",
            "{} = 9007199254740993",
            "{} = 9007199254740992",
            "{} > 5 AND {} < 4",
            "{} IN (1, 2, '7')",
            "{} = NULL",
            "{} IS NULL",
            "{} = x'07'",
            "{} < x'07'",
            "{} > 'x'",
            f"{{}} = '{'x' * 300}1'",
            "{} = '[7]'",
        ):
            found, expected = (
                self.ask(f"SELECT id, {column} FROM services WHERE {where.replace('{}', column)} ORDER BY id", limit=5000)
                for column in ('"/port"', whole)
            )
            self.assertEqual(found, expected, where)
        self.assertEqual(
            self.ask('SELECT count(*) FROM services WHERE "/tags/Zone" = ? AND "/port" = 8', "z1"),
            self.ask("SELECT count(*) FROM services WHERE value LIKE '%z1%' AND value LIKE '%:8,%'"),
        )
        for order in ("", " DESC"):
            for where in ("", "WHERE {} > 298", "WHERE {} < 2", "WHERE {} IS NOT NULL", "WHERE {} = 7", "WHERE id < 's2'"):
                for end in ("", " LIMIT 20"):
                    sql = f"SELECT {{}}, {whole} IS NULL FROM services {where} ORDER BY {{}}{order}{end}"
                    found, expected = (self.ask(sql.replace("{}", column), limit=5000) for column in ('"/port"', whole))
                    self.assertEqual(found, expected, sql)
        plan = self.ask('EXPLAIN QUERY PLAN SELECT * FROM services ORDER BY "/port" DESC')
        self.assertEqual(len(plan), 1, plan)  # nothing is sorted
        self.assertIn("/port=", self.ask('EXPLAIN QUERY PLAN SELECT * FROM services WHERE "/port" = 8')[0][3])
        self.assertIn('"/tags/Zone"', self.ask("SELECT columns FROM channels WHERE name = 'services'")[0][0])
        for path, drop in (("port", False), ("/a~2", False), ("", True), ("/PORT", False), ("/a\0", False)):
            self.refused("invalid_params", "doc.index", {"channel": "services", "path": path, "drop": drop})
        self.assertEqual(self.connection.call("doc.index", channel="services", path="/port", drop=True)["paths"], ["/tags/Zone"])
        self.assertEqual(self.ask('SELECT count(*) FROM services WHERE services."/port" = 1'), [[11]])
        self.assertIn("id: all", self.plan('SELECT id FROM services WHERE "/port" = 1'))
        self.assertEqual(self.connection.call("doc.index", channel="services")["paths"], ["/tags/Zone"])

    def test_a_log_is_read_in_its_order(self):
        self.create("log", "ordered")
        self.connection.call("log.batch", channel="ordered", ops=[{"add": {"value": n}} for n in range(700)])
        self.assertEqual(self.connection.call("query.run", sql="SELECT * FROM ordered")["columns"], ["id", "value", "writer", "time_ms"])
        for order, step in (("log_order", 1), ("time_ms DESC", -1), ("time_ms DESC, log_order DESC", -1)):
            sql = f"SELECT value + 0 FROM ordered WHERE time_ms > 0 ORDER BY {order}"
            self.assertEqual(self.ask(sql, limit=1000), [[n] for n in range(700)][::step])
            self.assertRegex(self.plan(sql), "time_ms in a range$")

    def test_log_list_takes_a_time_range(self):
        self.create("log", "timed")
        for _ in range(3):
            self.connection.call("log.batch", channel="timed", ops=[{"add": {"value": n}} for n in range(3)])
            time.sleep(0.002)
        entries = self.connection.call("log.list", channel="timed")["entries"]
        times = [None, 10**12, *{entry["time_ms"] + more for entry in entries for more in (0, 1)}, 2**48, 2**63 - 1]
        for since, until, reverse in itertools.product(times, times, (False, True)):
            params = {name: value for name, value in (("since", since), ("until", until), ("reverse", reverse)) if value}
            found = []
            while params.get("after", True):
                page = self.connection.call("log.list", channel="timed", limit=2, **params)
                found += page["entries"]
                params["after"] = page["next"]
            expected = [entry for entry in entries if (since or 0) <= entry["time_ms"] < (until or 2**63)]
            self.assertEqual(found, expected[::-1] if reverse else expected, params)
        for bound in ({"since": 1_800_000_000}, {"until": -1}):
            self.assertIn("milliseconds", self.refused("invalid_params", "log.list", {"channel": "timed", **bound})["message"])

    def test_logs_have_paths_and_indexes(self):
        self.create("log", "readings")
        self.documents("sensors", {"s1": {"n": -1, "room": "hall"}})
        self.connection.call("log.batch", channel="readings", ops=[{"add": {"value": {"sensor": f"s{n % 12}", "n": n}}} for n in range(48)])
        latest = """SELECT "/n" FROM readings WHERE "/sensor" = 's1' AND time_ms > 0 ORDER BY time_ms DESC LIMIT 2"""
        cases = {
            latest: [[37], [25]],
            'SELECT id FROM sensors WHERE id IN (SELECT "/sensor" FROM readings)': [["s1"]],
            'SELECT "/sensor" || 1 FROM readings LIMIT 1': [["s01"]],
            'SELECT DISTINCT s."/n", s."/room" FROM sensors AS s, readings': [[-1, "hall"]],
            'SELECT (SELECT "/room" FROM readings) FROM sensors': [[None]],
            'SELECT DISTINCT 1 || "/s" FROM readings': [[None]],
        }
        for indexed in (False, True):
            for sql, expected in cases.items():
                self.assertEqual(self.ask(sql), expected, (sql, indexed))
            self.assertEqual(self.connection.call("log.index", channel="readings", path="/sensor"), {"paths": ["/sensor"]})
        self.assertRegex(self.plan(latest), "/sensor=$")
        self.assertEqual(self.connection.call("log.index", channel="readings", path="/sensor", drop=True), {"paths": []})
        self.assertEqual(self.ask(latest), cases[latest])

    def test_a_quoted_name_in_a_query_on_a_log_is_always_a_path(self):
        self.create("log", "visits")
        self.documents("pages", {"/status": {"title": "Status"}})
        self.connection.call("log.add", channel="visits", value={"page": "/status", "from": "/other", "status": 200, "limit": 200})
        self.assertIn("ambiguous", self.refused("invalid_params", "query.run", {"sql": 'SELECT "/title" FROM pages, visits'})["message"])
        for condition, count, warning in (
            ("""value ->> 'page' = "/status" """, 0, "^$"),
            ("""value ->> 'page' = '/status' """, 1, "^$"),
            ("""value ->> 'status' = "/limit" """, 1, "^$"),
            ("""value ->> 'page' = visits."/status" """, 0, "^$"),
            ("""value ->> 'from' = "/other" """, 0, 'has a value at "/other". Write a string in single quotes'),
            ('"/limit" = "/status"', 1, "^$"),
        ):
            result = self.connection.call("query.run", sql=f"SELECT count(*) FROM visits WHERE {condition}")
            self.assertEqual(result["rows"], [[count]], condition)
            self.assertRegex(result.get("warning", ""), warning, condition)

    def test_an_index_omits_entries_beyond_keep_ms(self):
        self.connection.call("channel.create", name="brief", type="log", keep_ms=1000)
        self.connection.call("log.index", channel="brief", path="/n")
        self.connection.call("log.add", channel="brief", value={"n": 1})
        wait_until(lambda: self.ask('SELECT id FROM brief WHERE "/n" = 1') == [])

    @slow
    def test_nearly_equal_values_are_sorted_in_several_passes(self):
        self.create("doc", "nearly")
        self.connection.call("doc.index", channel="nearly", path="/n")
        rows = [[2**62 + n % 7, str(n)] for n in range(280)]
        for number, key in rows:
            self.connection.call("doc.put", channel="nearly", id=key, value={"n": number, "pad": "x" * 250_000})
        for direction in ("ASC", "DESC"):
            sql = f'SELECT "/n", id FROM nearly ORDER BY "/n" {direction}, id {direction}'
            self.assertEqual(self.ask(sql, limit=1000, timeout_ms=60_000), sorted(rows, reverse=direction == "DESC"))
            self.assertRegex(self.plan(sql), "/n: all$")
        self.connection.call("channel.leave", channel="nearly")

    def documents(self, name, documents):
        self.create("doc", name)
        self.connection.call("doc.batch", channel=name, ops=[{"put": {"id": key, "value": value}} for key, value in documents.items()])

    def test_paths_need_no_index(self):
        self.documents("hosts", {"web": {"port": 8080, "name": "web"}, "db": {"port": 5432, "on": "web"}, "/etc/hosts": {"url": "/api"}})
        self.documents("rules", {"web": {"port": 1}})
        address = self.daemon.call("channel.info", channel="hosts")["address"]
        cases = {
            'SELECT id FROM hosts WHERE "/port" = 8080': [["web"]],
            'SELECT id FROM hosts WHERE 6000 < [/port] -- "/x"': [["web"]],
            f'SELECT max("/port"), count("/none") FROM "{address}"': [[8080, 0]],
            'SELECT id FROM hosts WHERE id = "/name"': [["web"]],
            'SELECT a.id FROM hosts a JOIN hosts b ON a."/on" = b.id': [["db"]],
            'SELECT "/port" FROM (SELECT * FROM hosts) ORDER BY "/port" DESC': [[8080], [5432], [None]],
            "WITH r AS (SELECT * FROM rules) SELECT (SELECT 1 + \"/port\" FROM r) FROM hosts WHERE id = 'db'": [[2]],
            'SELECT count(*) FROM hosts WHERE EXISTS (SELECT * FROM rules WHERE "/port" = 1)': [[3]],
            'SELECT count(*) FROM hosts JOIN rules USING ("/port")': [[0]],
            # No document has these paths, and they stand where a string would.
            'SELECT id FROM hosts WHERE id = "/etc/hosts" AND id LIKE "/etc/%" AND "/url" IN ("/api", "/API")': [["/etc/hosts"]],
            'SELECT id || "/" FROM hosts WHERE id = "db"': [["db/"]],
        }
        stars = {
            'SELECT * FROM hosts WHERE "/port" = 8080': 5,
            'SELECT * FROM hosts h JOIN rules r ON h."/port" > length(r.id) ORDER BY h.id': 9,
        }
        without_index = {sql: self.connection.call("query.run", sql=sql) for sql in stars}
        self.assertEqual({sql: len(result["columns"]) for sql, result in without_index.items()}, stars)
        self.assertEqual(len(self.ask(f'SELECT * FROM "{address}"')[0]), 4)
        joined = 'SELECT "/port" FROM hosts JOIN rules USING (id)'
        self.assertIn("ambiguous", self.refused("invalid_params", "query.run", {"sql": joined})["message"])
        for indexed in (False, True):
            for sql, expected in cases.items():
                self.assertEqual(self.ask(sql), expected, (sql, indexed))
            self.connection.call("doc.index", channel="hosts", path="/port")
        self.assertEqual({sql: self.connection.call("query.run", sql=sql) for sql in stars}, without_index)
        self.assertEqual(self.ask(joined), [[8080]])
        for sql in ('SELECT "/PORT" FROM hosts', 'SELECT "/a", "/A" FROM hosts'):
            self.assertIn("differ only in case", self.refused("invalid_params", "query.run", {"sql": sql})["message"])

    def test_unknown_names_are_strings_only_where_that_makes_sense(self):
        self.create("kv", "quoted")
        self.connection.call("kv.put", channel="quoted", key="/a", value={"port": 1})
        for rest in (
            '"/port" = 1',
            '1 = "/port"',
            '"/port" = key',
            '"kye" = ?1',
            '"kye" = "a"',
            '"kye" IN (1, 2)',
            '"kye" IS NULL',
            "\"kye\" NOT LIKE 'a%'",
            '1 ORDER BY "kye"',
            '1 GROUP BY "kye"',
            'length("/port")',
            '(SELECT sum("vlaue"))',
        ):
            error = self.refused("invalid_params", "query.run", {"sql": f"SELECT key FROM quoted WHERE {rest}"})
            self.assertIn("no such column", error["message"], rest)
        self.assertIn("no such column", self.refused("invalid_params", "query.run", {"sql": 'SELECT key, "/port" FROM quoted'})["message"])
        for where in (
            'key = "/a"',
            '"key" != "/b"',
            'key IN ("/a", "/b")',
            'key BETWEEN "/" AND "/b"',
            'key LIKE "/%"',
            "\"key\" = '/a'",
            '"x" != key',
            'replace(key, "/a", "b") = "b"',
            'value ->> "port" = 1',
            '"/" || "a" = key',
            "value != '\"kye\" = 1'",
        ):
            self.assertEqual(self.ask(f'SELECT "found" FROM quoted WHERE {where}'), [["found"]], where)
        self.assertEqual(self.ask('SELECT key FROM quoted WHERE ? = "all"', "all"), [["/a"]])

    def test_comparing_a_number_with_text_has_a_warning(self):
        self.create("doc", "prices")
        for name, price, size in (("a", "19.90", 1), ("b", "5.00", "XL")):
            self.daemon.call("doc.put", channel="prices", id=name, value={"price": price, "size": size})
        for indexed in (False, True):
            for condition, args, warns in (
                ('"/price" > 100', [], True),
                ('"/price" = 19.90', [], True),
                ('p."/price" NOT BETWEEN -1 AND 9', [], True),
                ('100 > p."/price"', [], True),
                ('"/price" IN (5, 6)', [], True),
                ('"/price" < ?', [100], True),
                ('"/price" < ?', ["100"], False),
                ('CAST("/price" AS REAL) > 100', [], False),
                ('0 + "/price" > 100 OR 100 < "/price" * 1', [], False),
                ('length("/price") > 1', [], False),
                ('"/price" LIKE 19', [], False),
                ('"/size" > 100', [], False),
            ):
                result = self.daemon.call("query.run", sql=f"SELECT count(*) FROM prices p WHERE {condition}", args=args)
                expected = r'^"/price" is compared with a number.*CAST\("/price" AS REAL\)\.$' if warns else "^$"
                self.assertRegex(result.get("warning", ""), expected, (condition, indexed))
            partial = self.daemon.call("query.run", sql='SELECT id FROM prices WHERE "/price" > 100', limit=1)
            self.assertEqual((partial["more"], "only text" in partial["warning"]), (True, True))
            for path in ("/price", "/size"):
                self.connection.call("doc.index", channel="prices", path=path)

    def test_an_unknown_column_suggests_a_path(self):
        self.create("doc", "ports")
        self.create("kv", "pathless")
        for sql, suggests in (
            ("SELECT port FROM ports", True),
            ('SELECT "/host" FROM ports p WHERE p.port = 80', True),
            ('SELECT id FROM ports WHERE "port" = 80', True),
            ("SELECT port FROM pathless", False),
        ):
            message = self.refused("invalid_params", "query.run", {"sql": sql})["message"]
            self.assertEqual('write "/port"' in message, suggests, message)

    def test_doubtful_queries_run_with_a_warning(self):
        self.create("doc", "routes")
        for name, value in (("/api/a", {}), ("/api/b", {"port": 80})):
            self.daemon.call("doc.put", channel="routes", id=name, value=value)
        for sql, count, warning in (
            ("count(DISTINCT rowid) FROM routes", 2, "hash of the key"),
            ('count(*) FROM routes WHERE instr(id, "/api")', 0, '"/api".*single quotes'),
            ('count("/port") FROM routes', 1, "^$"),
        ):
            result = self.daemon.call("query.run", sql=f"SELECT {sql}")
            self.assertEqual(result["rows"], [[count]])
            self.assertRegex(result.get("warning", ""), warning)

    def test_rowid_is_right_or_refused(self):
        self.create("sql", "ids")
        self.execute(
            "ids",
            "create table t(a)",
            "insert into t(rowid, a) values (2, 'x'), (7, 'y')",
            "create view v as select a from t",
            "create table w(a primary key) without rowid",
        )
        self.assertEqual(self.ask('SELECT rowid FROM "ids.t"'), [[2], [7]])
        self.assertEqual(self.ask('SELECT count(*) FROM "ids.t" WHERE oid = 7'), [[1]])
        self.execute("ids", "create table t(a)", partition="second")
        for table in ("ids.t", "ids.v", "ids.w"):
            self.assertIn(
                "has no rowid", self.refused("invalid_params", "query.run", {"sql": f'SELECT 1 FROM "{table}" ORDER BY rowid'})["message"]
            )
        self.refused("invalid_params", "sql.query", {"channel": "ids", "partition": "*", "sql": "SELECT rowid FROM t"})

    def test_columns_of_databases(self):
        self.create("sql", "typed")
        self.execute(
            "typed",
            "create table s(a any) strict",
            "insert into s values ('1')",
            "create table b(a blob)",
            "insert into b values (x'00ff')",
            "create view v as select 1 + 1 as n",
            "create table m(a text)",
            "insert into m values ('2')",
        )
        self.assertEqual(self.ask('SELECT count(*) FROM "typed.s" WHERE a = 1'), [[0]])
        self.assertEqual(self.ask('SELECT count(*) FROM "typed.b" WHERE a = ?', {"/": {"bytes": "AP8"}}), [[1]])
        self.assertEqual(self.ask('SELECT * FROM "typed.v" JOIN "typed.m" ON n = a'), [[2, "2"]])
        self.assertEqual(self.ask('SELECT partition, * FROM "typed.v"'), [["main", 2]])
        many = "WITH RECURSIVE i(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM i LIMIT ?) SELECT a FROM \"typed.m\" WHERE a IN (SELECT '' || x FROM i)"
        for count in (20_000, 20_001):  # the longest list that a partition is given, and one more
            self.assertEqual(self.ask(many, count, timeout_ms=60_000), [["2"]])

    def test_names(self):
        """Of names that differ in case only, and of SQLite's own, the address is the table's name."""
        addresses = [self.create("kv", name) for name in ("Same", "same", "json_each", 'a "quoted" name; --')]
        named = dict(self.ask("SELECT address, name FROM channels"))
        self.assertEqual([named[address] for address in addresses], [*addresses[:3], 'a "quoted" name; --'])
        for table in (addresses[0], addresses[3], 'a ""quoted"" name; --'):
            self.assertEqual(self.ask(f'SELECT count(*) FROM "{table}"'), [[0]])
        self.assertEqual(self.ask("SELECT value FROM json_each('[1]')"), [[1]])

    def execute(self, channel, *statements, **more):
        return self.connection.call("sql.exec", channel=channel, statements=[{"sql": sql} for sql in statements], **more)

    def plan(self, sql):
        return " ".join(row[3] for row in self.ask("EXPLAIN QUERY PLAN " + sql))

    def test_tables_of_databases(self):
        self.create("sql", "shop")
        self.create("kv", "cities")
        self.execute(
            "shop",
            "create table people(id integer primary key, name text collate nocase, city text, photo blob, odd)",
            "create index by_name on people(name)",
            "insert into people values (1, 'Ada', 'oslo', x'00ff', 7), (2, 'bob', 'rome', null, '7'), (3, 'Eve', 'oslo', null, 7.5)",
            "create view initials as select substr(name, 1, 1) as letter, id from people",
            'create table "a.b ""c"""("x y" primary key) without rowid',
            'insert into "a.b ""c""" values (1), (2), (3)',
        )
        self.connection.call("kv.put", channel="cities", key="oslo", value="Norway")
        self.assertEqual(
            self.ask('SELECT p.name, c.value FROM "shop.people" p JOIN cities c ON c.key = p.city ORDER BY p.id DESC'),
            [["Eve", '"Norway"'], ["Ada", '"Norway"']],
        )
        self.assertEqual(self.ask('SELECT * FROM "Shop.People" WHERE id = 1'), [[1, "Ada", "oslo", {"/": {"bytes": "AP8"}}, 7]])
        self.assertEqual(self.ask('SELECT "x y" FROM "shop.a.b ""c""" WHERE "x y" = 1 OR "x y" >= 3'), [[1], [3]])
        self.assertEqual(self.ask("SELECT letter FROM \"shop.initials\" WHERE id = 2 OR letter = 'E'"), [["b"], ["E"]])
        self.assertEqual(self.ask("""SELECT name FROM "shop.sqlite_schema" WHERE type = 'view'"""), [["initials"]])
        self.execute(
            "shop",
            "create table people(id integer primary key, name text collate nocase, city text, photo blob, odd)",
            "insert into people(name) values ('Zoe')",
            partition="south",
        )
        self.assertEqual(
            self.ask('SELECT partition, name FROM "shop.people" WHERE id = 1 ORDER BY partition'), [["main", "Ada"], ["south", "Zoe"]]
        )
        self.assertEqual(self.ask("""SELECT name FROM "shop.people" WHERE partition = 'south'"""), [["Zoe"]])
        self.connection.call("sql.place", channel="shop", partition="south", drop=True)
        address = self.daemon.call("channel.info", channel="shop")["address"]
        self.assertEqual(self.ask(f'SELECT count(*), count(photo) FROM "{address}.people"'), [[3, 1]])
        self.refused("invalid_params", "query.run", {"sql": 'SELECT * FROM "shop.nobody"'})
        self.assertIn('"shop.people"', self.refused("invalid_params", "query.run", {"sql": "SELECT * FROM shop.people"})["message"])
        self.refused("invalid_params", "query.run", {"sql": 'DELETE FROM "shop.people"'})
        self.create("kv", "people")
        self.assertIn('"shop.people"', self.refused("invalid_params", "query.run", {"sql": "SELECT * FROM shop.people"})["message"])
        self.assertEqual(self.ask("SELECT count(*) FROM main.people"), [[0]])

    @slow
    def test_databases_look_up_rows(self):
        """What is handed down to them finds what SQLite finds where it looks at every row."""
        self.create("sql", "deep")
        self.execute(
            "deep",
            "create table n(id integer primary key, t text, c text collate nocase, r real, b, d decimal)",
            "create index t on n(t)",
            "create index c on n(c)",
            "create index b on n(b)",
            "with recursive i(x) as (select 1 union all select x + 1 from i where x < 20000) insert into n select x, x % 100, char(65 + x % 26 + x % 2 * 32), x / 8.0, case x % 3 when 0 then x % 50 when 1 then '' || x % 50 end, x % 9 from i",
        )
        values = (
            "5",
            "'5'",
            "'x'",
            "5.0",
            "x'35'",
            "null",
            "cast(5 as int)",
            "cast('5' as text)",
            "cast('5' as blob)",
            "(select 5)",
            "' 5'",
        )
        for column in ("id", "t", "c", "r", "b", "d"):
            for operation in ("=", "<", ">=", "is"):
                sql = " UNION ALL ".join(f"SELECT count(*), total(id) FROM n WHERE {column} {operation} {value}" for value in values)
                self.assertEqual(
                    self.ask(sql.replace(" n ", ' "deep.n" ')),
                    self.connection.call("sql.query", channel="deep", sql=sql)["rows"],
                    (column, operation),
                )
        for where in (
            "c = 'E'",
            "c = 'E' COLLATE BINARY",
            "c > 'y' AND c < 'Z'",
            "t IN ('5', '7', 8) AND id < 1000",
            "id BETWEEN 5 AND 7 OR t = '99'",
        ):
            for order in ("id", "id DESC", "t, id", "c DESC, id", "r"):
                inside = self.connection.call("sql.query", channel="deep", sql=f"SELECT id FROM n WHERE {where} ORDER BY {order} LIMIT 50")[
                    "rows"
                ]
                self.assertEqual(self.ask(f'SELECT id FROM "deep.n" WHERE {where} ORDER BY {order} LIMIT 50'), inside, (where, order))
        self.assertNotIn("B-TREE", self.plan('SELECT * FROM "deep.n" ORDER BY id DESC LIMIT 1'))
        self.assertIn("t=", self.plan("""SELECT * FROM "deep.n" WHERE t = 'a'"""))
        join = 'SELECT count(*) FROM "deep.n" a JOIN "deep.n" b ON b.id = a.id + 1'
        self.assertIn("id=", self.plan(join))
        self.assertEqual(self.ask(join, timeout_ms=60_000), [[19999]])

    def test_bounds_hold_in_databases(self):
        self.create("sql", "large")
        self.execute(
            "large",
            "create table t(a)",
            "with recursive i(x) as (select 1 union all select x + 1 from i where x < 3000) insert into t select x from i",
            "create view endless as with recursive i(x) as (select 1 union all select x + 1 from i) select max(x) from i",
            "create view wide as select a.a, randomblob(10000) as b from t a, t c order by 2",
        )
        for sql, reason in (
            ('SELECT * FROM "large.endless"', "timed_out"),
            ('SELECT count(*) FROM "large.t" a, "large.t" b, "large.t" c', "timed_out"),
            ('SELECT a FROM "large.wide"', "too_large"),
        ):
            self.refused(reason, "query.run", {"sql": sql, "timeout_ms": 5000 if reason == "too_large" else 100})
        answer = self.connection.call("query.run", sql='SELECT a.a FROM "large.t" a, "large.t" b')
        self.assertEqual((len(answer["rows"]), answer["more"]), (1000, True))

    def test_does_nothing_but_read(self):
        self.create("kv", "kept")
        for sql in (
            "ATTACH '/tmp/x' AS x",
            "PRAGMA journal_mode",
            "CREATE TABLE x(a)",
            "INSERT INTO kept VALUES (1, 2, 3, 4)",
            "DELETE FROM kept",
            "DROP TABLE kept",
            "SELECT load_extension('x')",
            "VACUUM INTO '/tmp/x'",
            "BEGIN",
            "UPDATE sqlite_master SET sql = ''",
            "SELECT * FROM pragma_database_list",
            "SELECT 1; SELECT 2",
            "",
            " ; ",
            "-- nothing",
            "SELECT ?",
            "SELECT * FROM nowhere",
            "CREATE VIRTUAL TABLE v USING kept",
        ):
            self.refused("invalid_params", "query.run", {"sql": sql})
        error = self.refused("invalid_params", "query.run", {"sql": "SELECT key FRM kept"})
        self.assertEqual(error["data"]["offset"], 15)
        for args in (["a", 1], {"b": 1}, 5):
            self.refused("invalid_params", "query.run", {"sql": "SELECT :a", "args": args})
        self.assertEqual(self.ask("SELECT ?, ?, ?, ?, ?", None, True, 2**62, 1.5, {"a": ["ü"]}), [[None, 1, 2**62, 1.5, '{"a":["ü"]}']])
        self.assertEqual(
            self.ask("SELECT x'00ff', CAST(x'ff' AS TEXT), 9e999"), [[{"/": {"bytes": "AP8"}}, {"/": {"bytes": "/w"}}, float("inf")]]
        )

    def test_bounds(self):
        endless = "WITH RECURSIVE t(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM t) SELECT "
        self.refused("timed_out", "query.run", {"sql": endless + "max(x) FROM t", "timeout_ms": 50})
        answer = self.connection.call("query.run", sql=endless + "x FROM t")
        self.assertEqual((len(answer["rows"]), answer["more"]), (1000, True))
        answer = self.connection.call("query.run", sql=endless + "hex(zeroblob(500000)) FROM t", limit=100000)
        self.assertTrue(len(answer["rows"]) < 10 and answer["more"])
        self.refused("too_large", "query.run", {"sql": "SELECT randomblob(100000000)"})
        self.refused("too_large", "query.run", {"sql": "SELECT " + ", ".join(["?1"] * 50), "args": ["x" * 600_000]})
        self.assertEqual(self.ask("SELECT 1;; -- x\n ;"), [[1]])
        # Others go on meanwhile.
        with self.daemon.connect(validate=False) as slow:
            before = self.daemon.cpu_seconds()
            params = {"sql": endless + "max(x) FROM t", "timeout_ms": 600_000}
            slow.send(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "query.run", "params": params}).encode() + b"\n")
            wait_until(lambda: self.daemon.cpu_seconds() > before + 0.1)
            self.create("count", "meanwhile")
            self.connection.call("count.add", channel="meanwhile")
            self.assertEqual(self.ask("SELECT value FROM meanwhile"), [[1]])
            self.assertEqual(select.select([slow.socket], [], [], 0)[0], [], "the slow query ended first")


class Cursors(OfflineCase):
    ENDLESS = "WITH RECURSIVE t(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM t) "

    def first_page(self, sql, limit=1, **more):
        return self.connection.call("query.run", sql=sql, limit=limit, cursor=True, **more)

    def read_all(self, page, limit):
        pages = [page]
        while page["more"]:
            page = self.connection.call("query.next", cursor=page["cursor"], limit=limit)
            self.assertEqual(page["columns"], pages[0]["columns"])
            pages.append(page)
        self.assertNotIn("cursor", page)
        return [row for page in pages for row in page["rows"]], len(pages)

    def test_pages_come_from_one_snapshot(self):
        keys = [f"k{i:04}" for i in range(900)]
        self.connection.call("kv.batch", channel="kv", ops=[{"put": {"key": key, "value": 0}} for key in keys])
        self.connection.call(
            "sql.exec", channel="sql", statements=[{"sql": "create table t(a)"}, {"sql": "insert into t values ('x'), ('y')"}]
        )
        page = self.first_page('SELECT key FROM kv UNION ALL SELECT a FROM "sql.t"', limit=2)
        self.connection.call("kv.del", channel="kv", key="k0800")
        self.connection.call("kv.put", channel="kv", key="new", value=1)
        self.connection.call("sql.exec", channel="sql", statements=[{"sql": "delete from t"}])
        self.assertEqual(self.read_all(page, 300), ([[key] for key in [*keys, "x", "y"]], 4))

    def test_no_row_is_lost_at_the_size_limit(self):
        """Row 3 is left out of a page after it was rendered; the others end a page before that."""
        wide = ", ".join(["CASE x WHEN 3 THEN ?1 END"] * 7)
        page = self.first_page(f"{self.ENDLESS} SELECT x, ?1, {wide} FROM t LIMIT 12", limit=100, args=["x" * 900_000])
        rows, pages = self.read_all(page, 100)
        self.assertEqual([row[0] for row in rows], list(range(1, 13)))
        self.assertEqual(pages, 4)

    def test_a_cursor_is_returned_only_on_request(self):
        self.assertNotIn("cursor", self.connection.call("query.run", sql="VALUES (1), (2)", limit=1))
        self.assertNotIn("cursor", self.first_page("VALUES (1), (2)", limit=2))

    def test_a_cursor_works_once(self):
        first = self.first_page(self.ENDLESS + "SELECT x FROM t")["cursor"]
        self.refused("invalid_params", "query.next", {"cursor": first, "limit": 0})
        second = self.daemon.call("query.next", cursor=first)["cursor"]
        self.assertIn("Run the query again", self.refused("not_found", "query.next", {"cursor": first})["message"])
        self.assertEqual([self.connection.call("query.close", cursor=second)["closed"] for _ in range(2)], [True, False])
        self.refused("not_found", "query.next", {"cursor": second})

    def test_a_failed_page_closes_the_cursor(self):
        for kind, rest in (
            ("timed_out", "SELECT x FROM t WHERE x < 3"),
            ("too_large", "SELECT length(randomblob(iif(x < 3, 1, 1e8))) FROM t"),
        ):
            cursor = self.first_page(self.ENDLESS + rest)["cursor"]
            self.refused(kind, "query.next", {"cursor": cursor, "timeout_ms": 50 if kind == "timed_out" else 60_000})
            self.refused("not_found", "query.next", {"cursor": cursor})

    def test_the_oldest_cursor_gives_way(self):
        cursors = [self.first_page("VALUES (1), (2)")["cursor"] for _ in range(33)]
        self.refused("not_found", "query.next", {"cursor": cursors[0]})
        for cursor in cursors[1:]:
            self.assertEqual(self.connection.call("query.next", cursor=cursor)["rows"], [[2]])

    def test_the_daemon_stops_with_open_cursors(self):
        with Daemon(self.folder / "stopping") as daemon:
            self.assertIn("cursor", daemon.call("query.run", sql="VALUES (1), (2)", limit=1, cursor=True))
            daemon.call("system.stop")
            self.assertEqual(daemon.process.wait(PATIENCE_S), 0)
