"""The three versions of an app, which runs alike on plain SQLite and on a daemon.

A database is any object whose `execute(sql, arguments)` returns rows. A *row* is named by the pair of its table and key, and its
*cells* map columns to values. Both use the names from before any rename.
"""

import contextlib
import hashlib
import sqlite3

from .shapes import CREATE_ENTRY, FIRST_STEP, REFERENCES

LAST_VERSION = 3


def plain_sqlite():
    def hashed_key(*values):
        return int(hashlib.sha256(repr(values).encode()).hexdigest()[:12], 16)

    db = sqlite3.connect(":memory:", isolation_level=None)
    db.create_function("hkey", -1, hashed_key)
    return contextlib.closing(db)


def parent_of(row, cells):
    """Returns the row that this one refers to, or None."""
    column, table = REFERENCES.get(row[0], (None, None))
    return (table, cells[column]) if cells.get(column) else None


class App:
    """Version 1 creates the tables, and versions 2 and 3 have the shape's steps. A single step goes into `version_of_single_step`."""

    def __init__(self, shape, version_of_single_step):
        self.shape = shape
        self.first_change = version_of_single_step if len(shape.steps) == 1 else 2
        self.last_change = self.first_change + len(shape.steps) - 1
        self.steps = {1: FIRST_STEP + (CREATE_ENTRY if shape.writes_entries else ()), 2: shape.harmless_step, 3: shape.harmless_step}
        self.steps.update(enumerate(shape.steps, self.first_change))
        self.columns = {0: {}}  # by version and table, without the key
        with plain_sqlite() as db:
            for version in self.steps:
                self.run_step(db, version)
                self.columns[version] = self._read_columns(db, version)

    def steps_done(self, version):
        """Returns how many of the shape's steps this version has."""
        return max(0, min(version, self.last_change) - self.first_change + 1)

    def form(self, version, cells):
        """Returns what this version writes where version 1 would write `cells`."""
        return self.shape.form(self.steps_done(version), dict(cells))

    def run_step(self, db, version):
        for part in self.steps[version]:
            if callable(part):
                part(db)
            else:
                db.execute(part)
        db.execute(f"PRAGMA user_version = {version}")

    def write(self, db, version, row, kind, cells):
        """`kind` is "insert", "update" or "delete". The cells have the version's form."""
        table, key = row
        name = self._sql_name(version, table)
        columns = [self._sql_name(version, table, column) for column in cells]
        if kind == "insert":
            db.execute(f"INSERT INTO {name}(id, {', '.join(columns)}) VALUES (?{', ?' * len(columns)})", (key, *cells.values()))
        elif kind == "update":
            db.execute(f"UPDATE {name} SET {', '.join(f'{column} = ?' for column in columns)} WHERE id = ?", (*cells.values(), key))
        else:
            db.execute(f"DELETE FROM {name} WHERE id = ?", (key,))

    def read_items(self, db, version):
        db.execute(f"SELECT * FROM {self._sql_name(version, 'item')}")

    def rows(self, db, version):
        """Returns {row: cells} for all tables, ordered by table and key."""
        rows = {}
        for table, columns in sorted(self.columns[version].items()):
            names = ", ".join(self._sql_name(version, table, column) for column in columns)
            for key, *values in db.execute(f"SELECT id, {names} FROM {self._sql_name(version, table)} ORDER BY id"):
                rows[table, key] = dict(zip(columns, values))
        return rows

    def view(self, db):
        """Returns {row: values} for the shape's views. The database must have the last version."""
        return {(table, key): tuple(values) for query in self.shape.views for table, key, *values in db.execute(query)}

    def old_name(self, version, table, column=None):
        """Returns the name from before the rename, for a table or for one of its columns."""
        rename = self._rename_in(version)
        if rename and rename.column is None and column is None and table == rename.to:
            return rename.table
        if rename and rename.column and (table, column) == (rename.table, rename.to):
            return rename.column
        return column or table

    def _sql_name(self, version, table, column=None):
        rename = self._rename_in(version)
        return rename.to if rename and (table, column) == (rename.table, rename.column) else column or table

    def _rename_in(self, version):
        rename = self.shape.rename
        return rename if rename and self.steps_done(version) >= rename.step else None

    def _read_columns(self, db, version):
        columns = {}
        for (table,) in list(db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")):
            names = db.execute("SELECT name FROM pragma_table_info(?) WHERE name <> 'id'", (table,))
            columns[self.old_name(version, table)] = [self.old_name(version, table, name) for (name,) in names]
        return columns
