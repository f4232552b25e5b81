"""Random data and queries from a seed, to compare a daemon's results with those of plain SQLite."""

import base64
import collections
import json
import random
import re
import sqlite3

from daemon import RpcError

NUMBERS = [0, 1, 1, 2, 5, -1, 10, 1.0, 1.5, -0.5, 2**53, 2**53 + 1, float(2**53), 2**63 - 1, float(2**63), 1e300]
TEXTS = [
    "1",
    "1",
    "01",
    "1.0",
    " 1",
    "1 ",
    "+1",
    "1e0",
    "2",
    "5",
    "10",
    "-1",
    ".5",
    "1.5",
    "1x",
    "!",
    "a",
    "a",
    "A",
    "a ",
    "ab",
    "Ab",
    "b",
    "ü",
    "[1]",
    "x" * 300 + "1",
    "x" * 300 + "2",
]
SCALARS = [*NUMBERS, *TEXTS, "", None, None]
VALUES = [*SCALARS, b"1", b"a", b""]
JSON_VALUES = [*SCALARS, True, False, [1], [], {"x": 1}, {"x": "1"}, ["a", None]]
PATHS = ("/a", "/b", "/b/x")
TYPES = ("INTEGER", "TEXT", "TEXT", "REAL", "NUMERIC", "BLOB", "", "VARCHAR(9)", "ANY")
COLLATIONS = ("BINARY", "NOCASE", "RTRIM")
COMPARISONS = ("=", "=", "=", "<", "<=", ">", ">=", "!=", "IS", "IS NOT")
JOINS = ("JOIN", "CROSS JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
PARTITIONS = ("main", "a", "A", "1", "01")
# In the reference, all partitions are one table, and {p} stands for its column `partition`.
VIEWS = {
    "plain": ("SELECT {p} a, b, c FROM {t}", "abc"),
    "computed": (
        "SELECT {p} a + 0 AS a, b COLLATE NOCASE AS b, CAST(c AS TEXT) AS c, CAST(a AS INT) AS d, CAST(b AS REAL) AS e, +c AS f FROM {u}",
        "abcdef",
    ),
    "grouped": ("SELECT {p} id % 3 AS a, count(*) AS b FROM {t} GROUP BY {p} id % 3", "ab"),
    "doubled": ("SELECT {p} a, b FROM {t} UNION ALL SELECT {p} a, b FROM {t}", "ab"),
}

Source = collections.namedtuple("Source", "name columns")


def to_json(value):
    return {"/": {"bytes": base64.b64encode(value).decode().rstrip("=")}} if isinstance(value, bytes) else value


def literal(value):
    if isinstance(value, bytes):
        return f"x'{value.hex()}'"
    return "NULL" if value is None else f"'{value}'" if isinstance(value, str) else repr(value)


def at_path(document, path):
    """The SQL value that a document has at a path."""
    for name in path.split("/")[1:]:
        document = document.get(name) if isinstance(document, dict) else None
    return json.dumps(document, separators=(",", ":")) if isinstance(document, (list, dict)) else document


class World:
    """The same random rows in a daemon's channels and in a SQLite database that has no indexes."""

    def __init__(self, seed, connection, remote=False):
        """`remote`: every scan costs a round trip, so loops are nested only once."""
        self.remote = remote
        self.seed, self.connection, self.random = seed, connection, random.Random(seed)
        self.reference = sqlite3.connect(":memory:")
        self.reference.execute("PRAGMA automatic_index = OFF")
        self.channels, self.tables, self.args = [], [], None
        self.paged = []  # The sources for page_query. Their first column is unique.

    def close(self):
        self.reference.close()

    def copy(self, name, declared, rows):
        self.reference.execute(f'CREATE TABLE "{name}"({", ".join(declared)})')
        self.reference.executemany(f'INSERT INTO "{name}" VALUES ({", ".join("?" * len(declared))})', rows)
        self.channels.append(Source(f'"{name}"', [column.split()[0] for column in declared]))

    def add_channels(self):
        call, choice = self.connection.call, self.random.choice
        keys = self.random.sample(sorted(set(TEXTS)), 14)
        names = {kind: f"{kind}{self.seed}" for kind in ("kv", "count", "doc", "doc_indexed")}
        for kind, name in names.items():
            call("channel.create", name=name, type=kind.split("_")[0])
        values = {key: choice([1, 2, 10, 1.5, "a", None, [1]]) for key in keys}
        call("kv.batch", channel=names["kv"], ops=[{"put": {"key": key, "value": value}} for key, value in values.items()])
        self.copy(names["kv"], ["key TEXT", "value TEXT"], [(key, json.dumps(value)) for key, value in values.items()])
        sums = {key: choice([1, 2, 5, -1, 10]) for key in keys[:5]}
        for key, by in sums.items():
            call("count.add", channel=names["count"], key=key, by=by)
        self.copy(names["count"], ["key TEXT", "value INT"], sums.items())
        documents = {key: {name: choice(JSON_VALUES) for name in "ab" if self.random.random() < 0.85} for key in keys}
        documents["all paths"] = {"a": 1, "b": {"x": "1"}}
        rows = [(key, *(at_path(document, path) for path in PATHS)) for key, document in documents.items()]
        for path in PATHS:
            call("doc.index", channel=names["doc_indexed"], path=path)
        for name in (names["doc"], names["doc_indexed"]):
            call("doc.batch", channel=name, ops=[{"put": {"id": key, "value": value}} for key, value in documents.items()])
            self.copy(name, ["id TEXT", *(f'"{path}"' for path in PATHS)], rows)
            self.paged.append(self.channels[-1])
        self.add_log(f"log{self.seed}", ())
        self.add_log(f"log_indexed{self.seed}", PATHS)

    def add_log(self, name, indexed):
        call, choice = self.connection.call, self.random.choice
        call("channel.create", name=name, type="log")
        # Values repeat. Only /b mixes numbers with texts that look like numbers.
        pools = {"a": [1, 1.0, 2**53, 2**53 + 1, "a", "ab", "A", None], "b": [1, "1", "01", {"x": 1}, *TEXTS[-2:], choice(JSON_VALUES)]}
        for size in (1, 6, 2, 9, 1, 3):
            values = [{key: choice(pool) for key, pool in pools.items() if self.random.random() < 0.85} for _ in range(size)]
            call("log.batch", channel=name, ops=[{"add": {"value": value}} for value in values])
        for path in indexed:
            call("log.index", channel=name, path=path)
        for value in (1, "a", {"a": 1, "b": {"x": "1"}}):
            call("log.add", channel=name, value=value)
        for entry in self.random.sample(call("log.list", channel=name)["entries"][:-1], 3):
            call("log.del", channel=name, id=entry["id"])
        orders = sorted(order for (order,) in call("query.run", sql=f"SELECT log_order FROM {name}")["rows"])
        entries = zip(orders, call("log.list", channel=name)["entries"], strict=True)
        rows = [(order, entry["id"], entry["time_ms"], *(at_path(entry["value"], path) for path in PATHS)) for order, entry in entries]
        self.copy(name, ["log_order TEXT", "id TEXT", "time_ms INT", *(f'"{path}"' for path in PATHS)], rows)
        self.paged.append(self.channels[-1])

    def add_database(self, channel, partitions):
        """Fills an empty `sql` channel, and returns its tables and views."""
        choice = self.random.choice
        statements = {partition: [] for partition in partitions}
        for table in "tu":
            columns = ", ".join(f"{name} {choice(TYPES)} COLLATE {choice(COLLATIONS)}" for name in "abc")
            options = choice(["", "", "WITHOUT ROWID"])
            self.reference.execute(f'CREATE TABLE "{channel}.{table}"(partition TEXT, id INTEGER, {columns})')
            for partition, its in statements.items():
                rows = [(i, choice(VALUES), choice(VALUES), choice(VALUES)) for i in range(1, 2 + 14 // len(partitions))]
                self.reference.executemany(f'INSERT INTO "{channel}.{table}" VALUES (?, ?, ?, ?, ?)', [(partition, *row) for row in rows])
                its.append({"sql": f"CREATE TABLE {table}(id INTEGER PRIMARY KEY, {columns}) {options}"})
                its.extend({"sql": f"CREATE INDEX {table}_{name} ON {table}({name})"} for name in "abc" if self.random.random() < 0.5)
                its.extend({"sql": f"INSERT INTO {table} VALUES (?, ?, ?, ?)", "args": [to_json(value) for value in row]} for row in rows)
        sources = [Source(f'"{channel}.{table}"', ["partition", "id", *"abc", *"abc"]) for table in "tu"]
        for name, (select, columns) in VIEWS.items():
            self.reference.execute(
                f'CREATE VIEW "{channel}.{name}" AS ' + select.format(p="partition,", t=sources[0].name, u=sources[1].name)
            )
            for its in statements.values():
                its.append({"sql": f"CREATE VIEW {name} AS " + select.format(p="", t="t", u="u")})
            sources.append(Source(f'"{channel}.{name}"', ["partition", *columns, *columns]))
        for partition, its in statements.items():
            self.connection.call("sql.exec", channel=channel, partition=partition, statements=its, timeout_ms=60_000)
        self.tables += sources
        return sources

    def constant(self, values):
        value = self.random.choice(values)
        # Blobs are left out: query.run binds them as JSON text where it reads other channels.
        if self.random.random() < 0.35 and not isinstance(value, bytes):
            name = f"p{len(self.args)}"
            self.args[name] = value
            return f":{name}"
        return literal(value)

    def operand(self, columns):
        choice = self.random.choice
        text = choice(columns) if columns and self.random.random() < 0.8 else self.constant(VALUES)
        return choice(
            [text] * 12
            + [f"+{text}", f"CAST({text} AS {choice(['INT', 'TEXT', 'REAL', 'NUMERIC'])})", f"{text} COLLATE {choice(COLLATIONS)}"]
        )

    def condition(self, columns, others, sources, depth=2):
        """Compares one of `columns` with `others` or with constants."""
        choice, kind = self.random.choice, self.random.randrange(20 if depth else 14)
        left = self.operand(columns)
        if kind < 7:
            return f" {choice(COMPARISONS)} ".join(self.random.sample([left, self.operand(others)], 2))
        if kind < 9:
            return f"{left} {choice(['IN', 'IN', 'NOT IN'])} ({', '.join(self.operand(others) for _ in range(self.random.randint(1, 4)))})"
        if kind < 10:
            return f"{left} BETWEEN {self.operand(others)} AND {self.operand(others)}"
        if kind < 11:
            return f"{left} {choice(['LIKE', 'GLOB'])} {self.constant(['a%', 'A%', '1%', '-%', 'a*', '1*', 'x*', 'a', '%1', ' %'])}"
        if kind < 12:
            return f"{left} {choice(['IS NULL', 'IS NOT NULL'])}"
        source = choice(sources)
        inner = [f"s{depth}.{column}" for column in source.columns]
        if kind < 13 and self.random.random() < 0.5:
            pair = f"{self.operand(inner)}, {self.operand(inner)}"
            right = choice(
                [
                    f"IN (SELECT {pair} FROM {source.name} s{depth})",
                    f"{choice(COMPARISONS)} ({self.operand(others)}, {self.operand(others)})",
                ]
            )
            return f"({left}, {self.operand(columns)}) {right}"
        if kind < 14:
            return f"{left} {choice(['IN', 'IN', 'NOT IN'])} (SELECT {self.operand(inner)} FROM {source.name} s{depth})"
        if kind < 15:
            return f"EXISTS (SELECT * FROM {source.name} s{depth} WHERE {self.condition(inner, columns, sources, depth - 1)})"
        parts = [self.condition(columns, others, sources, depth - 1) for _ in range(2)]
        return f"({parts[0]} {choice(['AND', 'OR'])} {parts[1]})" if kind < 19 else f"NOT ({parts[0]})"

    def query(self, sources):
        """The text, and whether the order of its rows is defined."""
        choice = self.random.choice
        self.args = {}
        source = choice(sources)
        tables = f"{source.name} x"
        joins = choice([0, 0, 0, 1, 1, 1, 1, 1 if self.remote else 2])
        prefix = "x." if joins or self.random.random() < 0.5 else ""
        columns = [prefix + column for column in source.columns]
        for alias in "yz"[:joins]:
            source = choice(sources)
            added = [f"{alias}.{column}" for column in source.columns]
            tables += f" {choice(JOINS)} {source.name} {alias} ON {self.condition(added, columns, sources, 0 if self.remote else 1)}"
            columns += added
        # An unqualified name would refer to a subquery's table.
        outer = [column if prefix else f"x.{column}" for column in columns]
        if not joins or self.random.random() < 0.4:
            where = self.condition(outer, [], sources, 1 - joins if self.remote else 2)
            tables += " WHERE " + (where if prefix or "SELECT" in where else where.replace("x.", ""))
        column, kind = choice(columns), self.random.randrange(10)
        if may_equal_a_number(column, tables):
            column = f"+{column}"
        if kind < 1:
            return f"SELECT count(*) FROM {tables}", False
        if kind < 2:
            return f"SELECT count(*) FROM {tables} GROUP BY {column}", False
        if kind < 3:
            return f"SELECT count(*) FROM (SELECT DISTINCT {column} FROM {tables})", False
        if kind < 6:
            order = choice(["", " DESC", " DESC", " NULLS LAST", " COLLATE NOCASE"])
            return f"SELECT {column} FROM {tables} ORDER BY {column}{order}{choice(['', ' LIMIT 3', ' LIMIT 4 OFFSET 2'])}", True
        return f"SELECT {column}, {choice(columns)}, {self.operand(columns)} FROM {tables}", False

    def near(self, source, column):
        """An operand at or near one of the column's values."""
        choice = self.random.choice
        (value,) = choice(self.reference.execute(f"SELECT {column} FROM {source.name}").fetchall())
        values = [value] * 6 + [choice(VALUES)]
        if column == "time_ms":
            values += [value - 1, value + 1, value - 0.5, value + 0.5, str(value), 2**48]
        elif isinstance(value, str):
            values += [value[:-1], value[:-2], value.upper(), value + "00"]
        text = self.constant(values)
        return choice([text] * 8 + [f"CAST({text} AS NUMERIC)", f"{text} COLLATE {choice(COLLATIONS)}"])

    def page_query(self):
        """A query with ranges whose rows have exactly one correct order."""
        choice = self.random.choice
        self.args = {}
        source = choice(self.paged)
        unique, conditions = source.columns[0], ["1"]
        time = ["time_ms"] if "time_ms" in source.columns else []
        for column in self.random.choices(source.columns + time, k=choice([0, 1, 1, 2, 2, 3])):
            one, other = self.near(source, column), self.near(source, column)
            forms = [f"{column} {comparison} {one}" for comparison in COMPARISONS]
            forms += [f"{column} IN ({one}, {other})", f"{column} IS NOT NULL", f"({column} < {one} OR {column} = {other})"]
            conditions.append(choice([*forms, f"({column}, {unique}) {choice('<>')} ({one}, {self.near(source, unique)})"]))
        where = " AND ".join(conditions)
        terms = [*choice([[], [choice(source.columns)]]), *choice([[], time]), unique]
        direction = choice(["", " DESC"])
        endings = [direction] * 16 + [" DESC", " NULLS LAST"]
        order = ", ".join("+" * bool(may_equal_a_number(term, where)) + term + choice(endings) for term in terms)
        return f"SELECT id FROM {source.name} WHERE {where} ORDER BY {order}{choice(['', ' LIMIT 1', ' LIMIT 9 OFFSET 2'])}"

    def compare_pages(self, test, count, run):
        for number in range(count):
            sql = self.page_query()
            args = {name: self.args[name] for name in re.findall(r":(p\d+)", sql)}
            expected = [list(row) for row in self.reference.execute(sql, args)]
            test.assertEqual(run(sql, args), expected, f"seed {self.seed}, page {number}: {sql} {args}")

    def compare(self, test, sources, count, run):
        """`run(sql, args)` returns the daemon's rows."""
        for number in range(count):
            sql, ordered = self.query(sources)
            args = {name: self.args[name] for name in re.findall(r":(p\d+)", sql)}
            where = f"seed {self.seed}, query {number}: {sql} {args}"
            expected = [[to_json(value) for value in row] for row in self.reference.execute(sql, args)]
            try:
                found = run(sql, args)
            except RpcError as error:
                test.fail(f"{where}: {error}")
            if ordered:
                test.assertEqual([sort_class(row[0]) for row in found], [sort_class(row[0]) for row in expected], where)
            if "LIMIT" not in sql:
                test.assertEqual(sorted(map(repr, found)), sorted(map(repr, expected)), where)


def may_equal_a_number(column, sql):
    """SQLite does not sort by a column that equals an expression, although '1' and '01' both equal CAST(1 AS INT).

    Its result then depends on the order of the scan. A unary plus on the column makes it sort."""
    name = r"(?:\w\.)?" + re.escape(column.split(".")[-1])
    operand = rf"(?<![\w.]){name}(?: COLLATE \w+)?"
    return re.search(rf"{operand} (=|IS) (CAST|\w\.)|(\)|\w\.\S+|COLLATE \w+) (=|IS) {operand}|\) (=|IS) \(", sql)


def sort_class(value):
    """Equal for values that a collation may put in either order."""
    return value.lower().rstrip(" ") if isinstance(value, str) else value


def query_run(connection):
    return lambda sql, args: connection.call("query.run", sql=sql, args=args, limit=100_000, timeout_ms=60_000)["rows"]


def all_partitions(connection, channel):
    return lambda sql, args: connection.call(
        "sql.query", channel=channel, partition="*", sql=sql.replace(f'"{channel}.', '"'), args=args, limit=100_000, timeout_ms=60_000
    )["rows"]
