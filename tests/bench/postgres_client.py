"""Runs the same statements on each daemon and on PostgreSQL in turn. postgres.py starts it in a Python that has psycopg."""

import json
import random
import statistics
import sys
import time

import psycopg
from ptwop import dbapi

BATCH = 1_000
SCHEMA = (
    "CREATE TABLE account(id INTEGER PRIMARY KEY, name TEXT, balance INTEGER)",
    "CREATE TABLE payment(id INTEGER PRIMARY KEY, account INTEGER, amount INTEGER)",
)
FILL = (
    "WITH RECURSIVE n(i) AS (SELECT {} UNION ALL SELECT i + 1 FROM n WHERE i + 1 < {}) "
    "INSERT INTO account SELECT i, 'account ' || i, 0 FROM n"
)


class Database:
    """A connection that opens no transaction by itself. `mark` is its driver's placeholder."""

    def __init__(self, connection, mark, rows):
        self.connection, self.cursor, self.payments = connection, connection.cursor(), 0
        self.select = f"SELECT id, name, balance FROM account WHERE id = {mark}"
        self.insert = f"INSERT INTO payment VALUES ({mark}, {mark}, 1)"
        self.update = f"UPDATE account SET balance = {mark} WHERE id = {mark}"
        for sql in (*SCHEMA, *(FILL.format(first, min(first + BATCH, rows)) for first in range(0, rows, BATCH))):
            self.cursor.execute(sql)

    def read(self, key):
        (row,) = self.cursor.execute(self.select, (key,)).fetchall()
        return row

    def pay(self, key):
        self.payments += 1
        self.cursor.execute("BEGIN")
        _, _, balance = self.read(key)
        self.cursor.execute(self.insert, (self.payments, key))
        self.cursor.execute(self.update, (balance + 1, key))
        self.connection.commit()

    def check(self):
        totals = self.cursor.execute("SELECT sum(balance), (SELECT count(*) FROM payment) FROM account").fetchall()
        assert totals == [(self.payments, self.payments)], totals


def p50_us(work, database, keys):
    times = []
    for key in keys:
        started = time.perf_counter()
        work(database, key)
        times.append(time.perf_counter() - started)
    return statistics.median(times) * 1e6


def main():
    rows, rounds, reads, transactions = map(int, sys.argv[1:5])
    address, *sockets = sys.argv[5:]
    databases = [Database(dbapi.connect("bench", socket=socket, isolation_level=None), "?", rows) for socket in sockets]
    databases.append(Database(psycopg.connect(address, autocommit=True), "%s", rows))
    databases[-1].cursor.execute("VACUUM ANALYZE")
    found = {}
    for what, work, count in (
        ("a read by key", Database.read, reads),
        ("a transaction of a read, an insert and an update", Database.pay, transactions),
    ):
        samples = (random.choices(range(rows), k=count) for _ in range(rounds))
        times = [[p50_us(work, database, keys) for database in databases] for keys in samples]
        found[what] = [statistics.median(its) for its in zip(*times)]
    for database in databases:
        database.check()
        database.connection.close()
    print(json.dumps(found))


if __name__ == "__main__":
    main()
