"""A `sql` channel compared with dqlite, and its export for the comparison with plain SQLite."""

import generator

ROWS = 10_000  # and ten times as many
CLIENTS = 64
ROWS_PER_FILL = 10_000


def fill(rows):
    """SQL that appends rows like the load generator's."""
    return (
        f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows}) "
        f"INSERT INTO t(key, value) SELECT printf('key-%08d', i), hex(randomblob({generator.VALUE_BYTES // 2})) FROM n"
    )


def refill(rows):
    """The transactions that leave the table with so many rows."""
    return [
        "CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, key, value)",
        "DELETE FROM t",
        *(fill(min(ROWS_PER_FILL, rows - done)) for done in range(0, rows, ROWS_PER_FILL)),
    ]


def execute(ours, sql):
    ours.leader().call("sql.exec", channel=ours.channel, statements=[{"sql": sql}], timeout_ms=60_000)


def beside_dqlite(ours, dqlite, rounds, scale):
    """Yields (rows at the start, figures of single inserts, of concurrent inserts)."""
    both = ours, dqlite
    for rows in (ROWS // scale, 10 * ROWS // scale):
        for sql in refill(rows):
            execute(ours, sql)
            generator.run(dqlite, 1, op="insert", setup=sql)
        yield (
            rows,
            generator.compare(both, rounds, 300 // scale, op="insert"),
            generator.compare(both, rounds, 1_280 // scale, op="insert", clients=CLIENTS),
        )


def export(ours, rows, file):
    """Gives every daemon a table of so many rows, and writes it to a plain SQLite file."""
    for sql in refill(rows):
        execute(ours, sql)
    ours.leader().call("sql.export", channel=ours.channel, file=str(file))
    for daemon in ours.daemons:
        daemon.call("sql.query", channel=ours.channel, sql="SELECT 1")
    return file
