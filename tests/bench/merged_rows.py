"""A `tables` channel compared with plain SQLite, a `sql` channel and a `doc` channel."""

import contextlib
import json
import pathlib
import random
import re
import sqlite3
import statistics
import time

SIZES = (100_000, 1_000_000)
BATCH, ITEMS, QUERIES = 1_000, 1_000, 2_000
SCHEMA = (
    "CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT)",
    "CREATE TABLE sale(id INTEGER PRIMARY KEY, item INT, pieces INT, note TEXT)",
    "CREATE INDEX sale_by_item ON sale(item)",
    f"WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT {ITEMS}) INSERT INTO item SELECT i, 'item ' || i FROM n",
)
# As migration tools rename a column and add a constraint.
REBUILD = (
    "CREATE TABLE new_sale(id INTEGER PRIMARY KEY, item INT, pieces INT NOT NULL, remark TEXT)",
    "INSERT INTO new_sale(id, item, pieces, remark) SELECT id, item, pieces, note FROM sale",
    "DROP TABLE sale",
    "ALTER TABLE new_sale RENAME TO sale",
    "CREATE INDEX sale_by_item ON sale(item)",
)
DURABLE = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
INSERT = "INSERT INTO sale VALUES (?, ?, ?, ?)"


def batches(rows):
    for first in range(0, rows, BATCH):
        yield [(n, n * 7_919 % ITEMS, n % 9, f"sold at the market, receipt {n}") for n in range(first, first + BATCH)]


def fill(daemons, file, rows):
    """Writes each transaction to all in turn. Returns each daemon's seconds and then SQLite's, without Python's time for JSON."""
    seconds = [0] * (len(daemons) + 1)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(daemon.connect(validate=False)) for daemon in daemons]
        for connection in connections:
            connection.call("sql.exec", channel="bench", statements=[{"sql": sql} for sql in SCHEMA])
        plain = stack.enter_context(contextlib.closing(sqlite3.connect(file)))
        plain.executescript(DURABLE + ";".join(SCHEMA))
        for batch in batches(rows):
            params = {"channel": "bench", "statements": [{"sql": INSERT, "args": row} for row in batch]}
            request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.exec", "params": params}).encode() + b"\n"
            for index, connection in enumerate(connections):
                started = time.monotonic()
                connection.send(request)
                response = connection.read_line()
                seconds[index] += time.monotonic() - started
                assert b'"results"' in response, response
            started = time.monotonic()
            with plain:
                plain.executemany(INSERT, batch)
            seconds[-1] += time.monotonic() - started
    return seconds


def rebuild(daemon, file, rows):
    """Returns our seconds and SQLite's for the migration and one read."""
    read = f"SELECT remark FROM sale WHERE id = {rows - 1}"
    with daemon.connect(timeout_s=600) as connection, contextlib.closing(sqlite3.connect(file)) as plain:
        plain.executescript(DURABLE)
        started = time.monotonic()
        connection.call("sql.exec", channel="bench", statements=[{"sql": sql} for sql in REBUILD], migration=True, timeout_ms=600_000)
        ours = connection.call("sql.query", channel="bench", sql=read, timeout_ms=600_000)["rows"]
        between = time.monotonic()
        plain.executescript(";".join(("BEGIN", *REBUILD, "COMMIT")))
        assert ours == [list(plain.execute(read).fetchone())]
        return between - started, time.monotonic() - between


def fill_documents(daemon, rows):
    daemon.call("channel.create", name="bench", type="doc")
    with daemon.connect(validate=False) as connection:
        for batch in batches(rows):
            ops = [{"put": {"id": f"sale/{n}", "value": {"item": item, "pieces": pieces, "note": note}}} for n, item, pieces, note in batch]
            connection.call("doc.batch", channel="bench", ops=ops)


def reads(daemons, rows, rounds):
    """Returns {query: [the median in microseconds for each daemon]}."""
    queries = {
        "a row by its key": ("SELECT * FROM sale WHERE id = ?", rows),
        "a join of 20 rows by an index": (
            "SELECT name, pieces FROM item JOIN sale ON sale.item = item.id WHERE item.id = ? LIMIT 20",
            ITEMS,
        ),
    }

    def microseconds(daemon, sql, keys):
        calls = [("sql.query", {"channel": "bench", "sql": sql, "args": [key], "stale": True}) for key in keys]
        with daemon.connect(validate=False) as connection:
            started = time.monotonic()
            assert all(result["rows"] for result in connection.pipeline(calls, window=1))
            return (time.monotonic() - started) / len(keys) * 1e6

    found = {}
    for what, (sql, count) in queries.items():
        samples = (random.choices(range(count), k=QUERIES) for _ in range(rounds))
        times = [[microseconds(daemon, sql, keys) for daemon in daemons] for keys in samples]
        found[what] = [statistics.median(its) for its in zip(*times)]
    return found


def is_complete(rows):
    def ask(daemon):
        with daemon.connect(timeout_s=600) as connection:
            assert connection.call("sql.query", channel="bench", sql="SELECT count(*) FROM sale", timeout_ms=600_000)["rows"] == [[rows]]

    return ask


def peak_mib(daemon):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{daemon.process.pid}/status").read_text())[1]) / 1024
