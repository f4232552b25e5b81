"""Reads a log's SQLite file and the same rows in PostgreSQL by key. postgres.py starts it in a Python that has psycopg."""

import json
import random
import sqlite3
import statistics
import sys
from typing import Any

import psycopg
from postgres_client import p50_us

SELECT = "SELECT id, time_ms, writer, value FROM cells"


def read(reader: tuple[Any, str], key: str) -> None:
    cursor, sql = reader
    (row,) = cursor.execute(sql, (key,)).fetchall()
    assert row[0] == key


def main() -> None:
    file, rounds, reads, address = sys.argv[1:]
    ours, theirs = sqlite3.connect(file).cursor(), psycopg.connect(address, autocommit=True).cursor()
    theirs.execute("CREATE TABLE cells(id TEXT, time_ms BIGINT, writer TEXT, value TEXT)")
    keys = []
    with theirs.copy("COPY cells FROM STDIN") as copy:
        for row in ours.execute(SELECT):
            copy.write_row(row)
            keys.append(row[0])
    theirs.execute("ALTER TABLE cells ADD PRIMARY KEY (id)")
    theirs.execute("VACUUM ANALYZE")
    readers = ((ours, f"{SELECT} WHERE id = ?"), (theirs, f"{SELECT} WHERE id = %s"))
    samples = (random.choices(keys, k=int(reads)) for _ in range(int(rounds)))
    times = [[p50_us(read, reader, sample) for reader in readers] for sample in samples]
    print(json.dumps([statistics.median(its) for its in zip(*times)]))


if __name__ == "__main__":
    main()
