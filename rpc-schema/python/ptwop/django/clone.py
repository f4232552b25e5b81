"""Copies a test database with SQL alone, because the daemon may not share a file system with the tests.

`iterdump` cannot do this: it writes to sqlite_schema and to shadow tables, which the daemon refuses.
"""

import re

from ptwop.dbapi import Connection

VIRTUAL_TABLES = "SELECT name, sql FROM sqlite_schema WHERE sql LIKE 'CREATE VIRTUAL TABLE %'"
OBJECTS = "SELECT type, name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' ORDER BY type != 'table', rowid"
CONTENT_OPTION = re.compile(r"\bcontent\s*=", re.IGNORECASE)  # Such an FTS5 table stores only an index.


def can_copy(source: Connection) -> bool:
    """Returns False if an FTS5 table has indexed text that it does not store."""
    return not any(
        source.execute(f"SELECT 1 FROM {quoted(name + '_idx')} LIMIT 1").fetchone()
        for name, sql in source.execute(VIRTUAL_TABLES)
        if CONTENT_OPTION.search(sql)
    )


def copy(source: Connection, target: Connection) -> None:
    """Copies the schema and the rows into the empty `target`, in one transaction. Requires `can_copy`."""
    target.execute("PRAGMA foreign_keys = OFF")
    target.execute("BEGIN")
    virtual = source.execute(VIRTUAL_TABLES).fetchall()
    for _, sql in virtual:
        target.execute(sql)
    created = {name for _, name, _ in target.execute(OBJECTS)}  # Includes the shadow tables, which show each module.
    for name, sql in virtual:
        is_fts5, is_rtree = f"{name}_config" in created, f"{name}_node" in created
        if is_fts5:
            settings = source.execute(f"SELECT k, v FROM {quoted(name + '_config')} WHERE k != 'version'")
            target.executemany(f"INSERT INTO {quoted(name)}({quoted(name)}, rank) VALUES (?, ?)", settings)
        if is_rtree or (is_fts5 and not CONTENT_OPTION.search(sql)):
            copy_rows(source, target, name)
    for kind, name, sql in source.execute(OBJECTS):  # Tables come first, so no trigger fires.
        if kind != "table":
            target.execute(sql)
        elif name not in created:
            target.execute(sql)
            copy_rows(source, target, name)
    if target.execute("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'").fetchone():
        target.execute("DELETE FROM sqlite_sequence")
        copy_rows(source, target, "sqlite_sequence")
    target.commit()


def copy_rows(source: Connection, target: Connection, table: str) -> None:
    """Keeps the rowids, by which virtual tables refer to rows."""
    names = source.execute(
        "SELECT '_rowid_' FROM pragma_table_list(?1) WHERE NOT wr UNION ALL SELECT name FROM pragma_table_info(?1)", [table]
    )
    columns = [quoted(name) for (name,) in names]
    rows = source.execute(f"SELECT {', '.join(columns)} FROM {quoted(table)}")
    target.executemany(f"INSERT INTO {quoted(table)}({', '.join(columns)}) VALUES ({', '.join('?' * len(columns))})", rows)


def quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
