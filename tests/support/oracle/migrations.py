"""Random migrations, in the forms that Django, Alembic and hand-written scripts use."""

import copy

from .model import GIVEN, HASHED, KEY_STEP, START, Column, Search, Table
from .writes import BODIES, Writes

TYPES = ("", "INTEGER", "TEXT", "VARCHAR(9)", "REAL", "NUMERIC", "BLOB")
ACTIONS = ("", "ON DELETE CASCADE ON UPDATE CASCADE", "ON DELETE SET NULL", "DEFERRABLE INITIALLY DEFERRED")
GENERATED = ("AS (n * 2)", "AS (upper(body)) STORED", "AS (coalesce(body, '') || n)")
# The oracle suppresses the triggers named `updated…` in a migration with schema=own, as the manual says.
TRIGGERS = {
    "added": "AFTER INSERT ON {0} BEGIN INSERT INTO log(n, what) VALUES (new.n, 'added'); END",
    "adding": "BEFORE INSERT ON {0} WHEN new.rowid < 0 BEGIN INSERT INTO log(n, what) VALUES (new.n, 'no key'); END",
    "checked": "BEFORE INSERT ON {0} WHEN new.body = 'cake' BEGIN SELECT RAISE(ABORT, 'no cake'); END",
    "skipped": "BEFORE INSERT ON {0} WHEN new.n % 7 = 0 BEGIN SELECT RAISE(IGNORE); END",
    "counted": "AFTER INSERT ON {0} BEGIN UPDATE {0} SET hits = hits + 1 WHERE rowid = new.rowid; END",
    "removed": "AFTER DELETE ON {0} BEGIN INSERT INTO log(n, what) VALUES (old.n, 'removed'); END",
    "updated": "AFTER UPDATE ON {0} BEGIN INSERT OR IGNORE INTO log(n, what) VALUES (new.n, 'updated'); END",
}


class Migrations(Writes):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.seeds = []  # Tables and statements that can be repeated, with the number of their rows.
        self.is_full = self.kind != "shared"  # A shared schema has fewer features.

    def saved(self):
        return copy.deepcopy((self.tables, self.seeds))

    def restore(self, saved):
        self.tables, self.seeds = saved

    def column(self, is_added=False):
        parents = [table for table in self.tables if table.key in ("integer", "autoincrement", "text")]
        if parents and self.chance(25):
            parent = self.random.choice(parents)
            return Column(f"r{self.fresh()}", "INT" if parent.key_column == "id" else "TEXT", self.random.choice(ACTIONS), parent=parent)
        column = Column(f"c{self.fresh()}", self.random.choice(TYPES))
        if self.is_full and self.chance(15):
            column.generated = self.random.choice(GENERATED[::2] if is_added else GENERATED)
        elif self.is_full and not is_added and self.chance(30):
            column.unique = self.one_of("UNIQUE", "UNIQUE", "UNIQUE", "COLLATE NOCASE UNIQUE", "UNIQUE ON CONFLICT IGNORE")
        else:
            checks = ("", "", "DEFAULT 1", "DEFAULT '02'", "NOT NULL DEFAULT 'd'", f"CHECK ({column.name} IS NOT 3)")
            column.constraint = self.random.choice(checks)
        return column

    def create_table(self, _=None):
        keys = ["integer", "integer", "autoincrement", "autoincrement", "text", "pair", *["none"] * self.is_full]
        table = Table(f"t{self.fresh()}", self.random.choice(keys), [self.column() for _ in range(self.random.randint(1, 4))])
        yield table.create()
        self.tables.append(table)
        if table.key == "autoincrement" and self.chance(20):
            table.has_start = True
            yield f"INSERT INTO sqlite_sequence VALUES ('{table.name}', {START})"

    def seed_value(self, column):
        if column.parent:  # A script that assumes SQLite's keys writes them as literals.
            keys = self.read(f"SELECT quote({column.parent.key_column}) FROM {column.parent.name} ORDER BY 1")
            is_literal = keys and self.kind != "shared" and self.chance(12)
            return self.random.choice(keys)[0] if is_literal else self.reference_to(column.parent)
        return self.one_of("NULL", str(100 + self.fresh())) if column.unique else self.value()

    def seed(self, table):
        gives_key = table.key_column == "k" or (table.key_column == "id" and self.chance(25))
        number, count = (GIVEN if gives_key else HASHED) + self.fresh(), 1 if gives_key else self.one_of(1, 1, 2)
        columns = [column for column in table.ordinary() if self.chance(70)]
        if any("IGNORE" in column.unique for column in columns):  # A late device would list the second row as a duplicate.
            count = 1
        names = ["n", "body", *(column.name for column in columns)]
        values = [str(number), self.random.choice(BODIES[:3]), *map(self.seed_value, columns)]
        if gives_key:
            names.append(table.key_column)
            values.append(str((10 + self.fresh()) * KEY_STEP))
        rows = ", ".join([f"({', '.join(values)})"] * count)
        statement = f"INSERT {self.one_of('', '', 'OR IGNORE')} INTO {table.name}({', '.join(names)}) VALUES {rows}"
        yield statement + self.returning(table)
        if not gives_key and self.chance(15):  # As Wagtail replaces its first page.
            yield f"DELETE FROM {table.name} WHERE n = {number}"
        elif not any(column.parent or column.unique for column in columns):
            self.seeds.append((table, statement, number, count))

    def repeat_seed(self, _):
        """A later migration adds an equal row, or replaces a default."""
        if not self.seeds:
            return
        table, statement, number, count = self.seeds.pop(self.random.randrange(len(self.seeds)))
        # A default row that a user has deleted does not return. The manual lists that difference.
        if f" {table.name}(" not in statement or self.read(f"SELECT count(*) FROM {table.name} WHERE n = {number}") != [(count,)]:
            return
        if number < GIVEN:
            yield statement
        elif not table.search and table.key != "pair" and not any(column.is_edited for column in table.columns):
            yield "REPLACE " + statement[statement.index("INTO") :].replace(f"({number},", f"({GIVEN + self.fresh()},")

    def seed_for_each(self, table):
        """As a migration gives each user a profile."""
        if table.key_column != "k" and (columns := [column for column in table.columns if column.parent not in (None, table)]):
            name, parent = (column := self.random.choice(columns)).name, column.parent
            yield f"INSERT INTO {table.name}(n, {name}) SELECT n + {self.fresh() * 100_000}, {parent.key_column} FROM {parent.name}"

    def add_column(self, table, may_fill=True):
        column = self.column(is_added=True)
        if may_fill and table.dropped and not column.parent and self.chance(70):
            name = table.dropped.pop()
            column.name, column.constraint = name, column.constraint.replace(column.name, name)
        yield f"ALTER TABLE {table.name} ADD COLUMN {column.sql()}"
        table.columns.append(column)
        if may_fill and not column.generated and self.chance(60):
            value = self.reference_to(column.parent) if column.parent else self.one_of("'x'", "n + 10", "upper(body)", "body")
            yield f"UPDATE {table.name} SET {column.name} = {value}{self.one_of('', '', ' WHERE n % 2')}"

    def fill_or_change(self, table):
        if columns := [column for column in table.ordinary() if not (column.parent or column.unique)]:
            name = self.random.choice(columns).name
            yield f"UPDATE {table.name} SET {name} = 'f{self.fresh()}'{f' WHERE {name} IS NULL' if self.chance(75) else ''}"

    def convert(self, table):
        """A second run would give another result."""
        names = [column.name for column in table.ordinary() if not (column.parent or column.unique)]
        change = "{0} = {0} || '.'".format(self.random.choice(names)) if names and self.chance(60) else "hits = hits * 2 + 1"
        yield f"UPDATE {table.name} SET {change}{self.one_of('', ' WHERE n % 2')}"

    def prune(self, table):
        if not self.has_children(table):
            table.is_pruned = True
            yield f"DELETE FROM {table.name} WHERE n % 3 = {self.random.randrange(3)}"

    def create_index(self, table):
        forms = ["INDEX {} ON {}(n DESC, body)", "INDEX {} ON {}(body) WHERE n > 3"]
        if self.is_full:
            forms += ["INDEX {} ON {}(lower(body))", "UNIQUE INDEX {} ON {}(n) WHERE body = 'cake'"][: 1 if table.search else 2]
        yield "CREATE " + self.random.choice(forms).format(f"i{self.fresh()}", table.name)

    def create_trigger(self, table):
        kind = self.random.choice(list(TRIGGERS))
        # SQLite does not define the order of two triggers for one event.
        is_free = not any(text.split()[:2] == TRIGGERS[kind].split()[:2] for text in table.triggers.values())
        if is_free and table.key != "pair":
            table.triggers[name := f"{kind}{self.fresh()}"] = TRIGGERS[kind]
            yield f"CREATE TRIGGER {name} {TRIGGERS[kind].format(table.name)}"

    def fill_search(self, table):
        search = table.search
        yield f"DELETE FROM {search.name}" if search.has_content else f"INSERT INTO {search.name}({search.name}) VALUES ('delete-all')"
        rows = f"SELECT rowid, {search.text} FROM {table.name} WHERE {search.condition or 1}".format(table.name)
        yield f"INSERT INTO {search.name}(rowid, body) {rows}"

    def create_search(self, table):
        if table.search or table.key == "pair":
            return
        condition, text = self.one_of("", "{0}.n % 3"), self.one_of("{0}.body", "{0}.body", "ifnull({0}.body, 'tea') || ' x'")
        table.search = Search(name := f"f{self.fresh()}", self.chance(50), condition, text)
        yield f"CREATE VIRTUAL TABLE {name} USING fts5(body{'' if table.search.has_content else f', content={table.name}'})"
        yield from self.fill_search(table)
        for trigger, text in table.all_triggers().items():
            if trigger.startswith(name):
                yield f"CREATE TRIGGER {trigger} {text}"
        if self.chance(50):
            yield from self.set_rank(table)

    def set_rank(self, table):
        if table.search:
            yield f"INSERT INTO {table.search.name}({table.search.name}, rank) VALUES ('rank', 'bm25({self.random.randint(2, 9)}.0)')"

    def rename(self, table):
        if table.columns and self.chance(60):
            column = self.random.choice(table.columns)
            name = f"{column.name[0]}{self.fresh()}"
            yield f"ALTER TABLE {table.name} RENAME COLUMN {column.name} TO {name}"
            column.name, column.constraint = name, column.constraint.replace(column.name, name)
        elif not table.search:
            yield f"ALTER TABLE {table.name} RENAME TO {(name := f't{self.fresh()}')}"
            table.name = name

    def replace_column(self, table):
        if columns := [column for column in table.ordinary() if not column.unique and not column.parent]:
            old, new = self.random.choice(columns), Column(f"c{self.fresh()}", self.random.choice(TYPES), is_edited=True)
            yield f"ALTER TABLE {table.name} ADD COLUMN {new.sql()}"
            value = self.one_of(old.name, old.name, f"CAST({old.name} AS TEXT)", f"{old.name} || 'x'")
            yield from (f"UPDATE {table.name} SET {new.name} = {value}", f"ALTER TABLE {table.name} DROP COLUMN {old.name}")
            table.columns.remove(old)
            table.columns.append(new)

    def move_table(self, table):
        if not table.search and not table.triggers and not self.has_children(table):
            old, table.name, table.has_start = table.name, f"t{self.fresh()}", False
            names = ", ".join(table.stored_names())
            yield from (table.create(), f"INSERT INTO {table.name}({names}) SELECT {names} FROM {old}", f"DROP TABLE {old}")

    def drop(self, table):
        if columns := [column for column in table.columns if not column.unique]:
            table.columns.remove(column := self.random.choice(columns))
            table.dropped.append(column.name)
            yield f"ALTER TABLE {table.name} DROP COLUMN {column.name}"
        elif len(self.tables) > 1 and not table.search and not self.has_children(table):
            self.tables.remove(table)
            self.seeds = [seed for seed in self.seeds if seed[0] is not table]
            yield f"DROP TABLE {table.name}"

    def alter_for_rebuild(self, table, sources):
        """Changes the model. `sources` has the expression that fills each column."""
        column = self.random.choice([column for column in table.columns if not column.parent] or [None])
        change = self.one_of("convert", "convert", "type", "not null", "default", "rename", "add", "order", "key")
        if change == "key" and not self.has_children(table) and not table.search and not table.triggers:
            table.key = {"integer": "autoincrement", "autoincrement": "integer", "text": "pair", "pair": "text"}.get(table.key, table.key)
        elif change == "order":
            self.random.shuffle(table.columns)
        elif change == "add" or not column:
            table.columns.insert(self.random.randint(0, len(table.columns)), added := Column(f"c{self.fresh()}", "", "NOT NULL DEFAULT 0"))
            sources[added.name] = self.one_of("7", "n + 1")
        elif change == "convert":
            column = self.random.choice([one for one in table.columns if one.generated] or [column])
            if not column.was_converted and not column.unique:
                column.generated, column.constraint, column.was_converted = "" if column.generated else GENERATED[0], "", True
        elif change == "type":
            column.type = self.random.choice(TYPES)
        elif change == "rename":
            sources[name := f"c{self.fresh()}"] = column.name
            column.name, column.constraint = name, column.constraint.replace(column.name, name)
        elif not column.generated and not column.unique:
            column.constraint = "NOT NULL DEFAULT 'e'" if change == "not null" else "DEFAULT 5"
            if change == "not null":
                sources[column.name] = f"coalesce({column.name}, 'e')"

    def rebuild(self, table):
        before = table.names()
        sources = {name: name for name in before}
        self.alter_for_rebuild(table, sources)
        table.has_start = False
        names = table.stored_names()
        items = [sources[name] for name in names]
        rows = " SELECT *" if items == before and self.chance(80) else f"({', '.join(names)}) SELECT {', '.join(items)}"
        if self.chance(70):
            yield table.create("interim")
            yield from (f"INSERT INTO interim{rows} FROM {table.name}", f"DROP TABLE {table.name}")
            yield f"ALTER TABLE interim RENAME TO {table.name}"
        else:
            yield from ("PRAGMA legacy_alter_table = ON", f"ALTER TABLE {table.name} RENAME TO interim", table.create())
            yield from (f"INSERT INTO {table.name}{rows} FROM interim", "DROP TABLE interim", "PRAGMA legacy_alter_table = OFF")
        for name, text in table.all_triggers().items():
            yield f"CREATE TRIGGER {name} {text}"
        if table.search and table.key_column != "id":  # The rowids have changed.
            yield from self.fill_search(table)

    def additions(self):
        """Schema changes that need no migration, as an app makes them at its start."""
        kinds = [self.create_table, lambda table: self.add_column(table, may_fill=False), self.create_index]
        for _ in range(self.random.randint(1, 3)):
            yield from self.random.choice(kinds + [self.create_trigger, self.set_rank] * self.is_full)(self.random.choice(self.tables))
        if self.is_full and self.chance(50):
            yield f"PRAGMA user_version = {self.fresh()}"

    def migration(self):
        """Yields the statements. The caller must run each before it takes the next."""
        if not self.tables:
            yield f"CREATE TABLE log({'id INTEGER PRIMARY KEY, ' if not self.is_full or self.chance(50) else ''}n, what)"
            for _ in range(self.random.randint(1, 3)):
                yield from self.create_table()
        kinds = [self.create_table, self.seed, self.seed, self.seed, self.add_column, self.add_column]
        kinds += [self.repeat_seed, self.seed_for_each, self.fill_or_change, self.create_index]
        if self.is_full:
            kinds += [self.create_trigger] * 3 + [self.rebuild] * 3 + [self.create_search, self.set_rank, self.rename, self.drop]
            kinds += [self.replace_column, self.move_table, self.convert, self.convert, self.prune, self.drop]
        for _ in range(self.random.randint(2, 6)):
            yield from self.random.choice(kinds)(self.random.choice(self.tables))
        if self.is_full:
            yield f"PRAGMA user_version = {self.fresh()}"
