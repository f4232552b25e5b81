"""The schema of a random app, and the queries that describe its data without the values of generated keys.

Each row has a number `n`, by which statements find it. Only equal rows share one. Its range tells how the row got its key.
"""

import dataclasses

RISING, HASHED, GIVEN = 0, 10_000, 20_000
KEY_STEP = 1000  # Keys that statements give are multiples of this, and SQLite's generated ones never are.
START = 5 * 10**12  # For sqlite_sequence.
KEYS = {
    "integer": ("id INTEGER PRIMARY KEY", "", ""),
    "autoincrement": ("id INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT", "", ""),
    "text": ("k TEXT NOT NULL PRIMARY KEY", "", ""),
    "pair": ("k TEXT NOT NULL", "PRIMARY KEY (k, n)", " WITHOUT ROWID"),
    "none": ("", "", ""),
}


@dataclasses.dataclass(eq=False)
class Column:
    name: str
    type: str = ""
    constraint: str = ""
    unique: str = ""
    generated: str = ""
    parent: "Table | None" = None
    is_edited: bool = False  # A user may have overwritten one of its values.
    was_converted: bool = False  # Between generated and ordinary.

    def sql(self):
        reference = f"REFERENCES {self.parent.name}" if self.parent else ""
        return " ".join(part for part in (self.name, self.type, self.generated, self.unique, reference, self.constraint) if part)


@dataclasses.dataclass(eq=False)
class Search:
    """An FTS5 table with the usual three triggers."""

    name: str
    has_content: bool
    condition: str  # In these two, {0} stands for the row.
    text: str


@dataclasses.dataclass(eq=False)
class Table:
    name: str
    key: str
    columns: list  # Besides the key, `n`, `hits` and `body`.
    triggers: dict = dataclasses.field(default_factory=dict)  # By name. In their text, {0} stands for the table.
    dropped: list = dataclasses.field(default_factory=list)  # The names of former columns.
    search: Search | None = None
    has_start: bool = False
    is_pruned: bool = False  # A migration has deleted rows.

    @property
    def key_column(self):
        return KEYS[self.key][0].partition(" ")[0]

    def ordinary(self):
        return [column for column in self.columns if not column.generated]

    def names(self):
        """Of all columns, in their order."""
        return [name for name in (self.key_column, "n", "hits", "body") if name] + [column.name for column in self.columns]

    def stored_names(self):
        return [name for name in self.names() if not any(column.generated for column in self.columns if column.name == name)]

    def create(self, name=None):
        key, constraint, options = KEYS[self.key]
        parts = [key, "n INT NOT NULL", "hits INT DEFAULT 0", "body TEXT", *(column.sql() for column in self.columns), constraint]
        return f"CREATE TABLE {name or self.name}({', '.join(filter(None, parts))}){options}"

    def all_triggers(self):
        triggers = {name: text.format(self.name) for name, text in self.triggers.items()}
        if not (search := self.search):
            return triggers
        add = f"INSERT INTO {search.name}(rowid, body) SELECT new.rowid, {search.text} WHERE {search.condition or 1};".format("new")
        remove = (
            f"DELETE FROM {search.name} WHERE rowid = old.rowid;"
            if search.has_content
            else f"INSERT INTO {search.name}({search.name}, rowid, body) SELECT 'delete', old.rowid, {search.text} "
            f"WHERE {search.condition or 1};".format("old")
        )
        when = f"WHEN {search.condition}" if search.condition else ""
        first = f"{when} BEGIN INSERT INTO {search.name}(rowid, body) VALUES (new.rowid, {search.text}); END".format("new")
        return triggers | {
            f"{search.name}_insert": f"AFTER INSERT ON {self.name} {first}",
            f"{search.name}_delete": f"AFTER DELETE ON {self.name} BEGIN {remove} END",
            f"{search.name}_update": f"AFTER UPDATE OF {self.key_column or 'n'}, n, body ON {self.name} BEGIN {remove} {add} END",
        }

    def row_text(self, exact):
        """An expression for a whole row. Unless it is `exact`, a reference is shown as the number of its parent."""
        parts = [f"quote({name})" for name in self.names()]
        if not exact and self.key_column == "id":
            parts[0] = f"iif(id % {KEY_STEP} = 0 AND id < 1e7, id, 'generated')"
        for at, column in enumerate(self.columns, len(parts) - len(self.columns)):
            if not exact and column.parent and column.parent.key_column == "id":
                parent = f"SELECT 'to ' || p.n FROM {column.parent.name} p WHERE p.id = {self.name}.{column.name}"
                parts[at] = f"coalesce(({parent}), iif({column.name} IS NULL, 'NULL', 'dangling'))"
        return " || ',' || ".join(parts)


def description(tables, kind):
    """A query whose rows, in any order, must be the same in SQLite and in a channel of this kind."""
    exact = kind == "sql"
    parts = [
        "SELECT 'schema', sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'",
        "SELECT 'version', user_version FROM pragma_user_version",
    ]
    if tables:
        parts.append(f"SELECT 'log', {'rowid || ' if exact else ''}quote(n) || ' ' || what FROM log")
    for table in tables:
        parts.append(f"SELECT '{table.name}', {table.row_text(exact)} FROM {table.name}")
        if kind != "shared" and table.key_column != "k":
            numbered = f"n || iif({table.has_start:d} AND rowid <= {START}, ' below the start', '')"
            rising = f"SELECT {numbered} AS n FROM {table.name} WHERE n < {HASHED} ORDER BY rowid"
            parts.append(f"SELECT 'order of {table.name}', group_concat(n) FROM ({rising})")
        if search := table.search:
            number = f"(SELECT n FROM {table.name} WHERE rowid = f.rowid)"
            parts.append(f"SELECT '{search.name}', printf('%s %.9g %s', {number}, rank, body) FROM {search.name}('tea') f")
    return " UNION ALL ".join(parts)
