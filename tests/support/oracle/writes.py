"""Random statements of an app's ordinary transactions. No result depends on the value of a generated key, or on a scan's order."""

from .model import GIVEN, HASHED, KEY_STEP, RISING

COMMON = ("1", "2", "3", "'a'", "'A'", "'b'", "NULL")
RARE = ("0", "-1", "1.0", "2.5", "'1'", "'007'", "' 2'", "''", "'é'", "x'00ff'", "9007199254740993", "1e300", "CAST(x'ff' AS TEXT)")
BODIES = ("'tea'", "'Tea tea milk'", "'green tea and cake'", "'cake'", "NULL")
MODES = ("", "", "", "", "OR IGNORE", "OR IGNORE", "OR REPLACE", "OR FAIL", "OR ABORT", "OR ROLLBACK")


class Writes:
    """`read` returns the rows of a query on plain SQLite, which has run all earlier statements."""

    def __init__(self, random, read, kind):
        self.random, self.read, self.kind = random, read, kind
        self.tables = []
        self.count = 0
        self.deleted_from = set()  # The names of tables, in this transaction.
        self.postponed = None  # The first statement of the next one.

    def chance(self, percent):
        return self.random.random() * 100 < percent

    def one_of(self, *choices):
        return self.random.choice(choices)

    def fresh(self):
        self.count += 1
        return self.count

    def value(self):
        return self.random.choice(COMMON if self.chance(75) else RARE)

    def has_children(self, table):
        return any(column.parent is table for child in self.tables for column in child.columns)

    def number_in(self, table):
        return self.random.choice([n for (n,) in self.read(f"SELECT DISTINCT n FROM {table.name} ORDER BY n")] or [0])

    def reference_to(self, parent):
        return f"(SELECT max({parent.key_column}) FROM {parent.name} WHERE n = {self.number_in(parent)} GROUP BY n HAVING count(*) = 1)"

    def value_for(self, column):
        if not column.parent:
            return self.value()
        return self.reference_to(column.parent) if self.chance(85) else self.one_of("NULL", str(KEY_STEP))

    def given_key(self, table):
        number = self.random.randint(1, 5)
        return str(number * KEY_STEP) if table.key_column == "id" else f"'k{number}'"

    def mode(self, table):
        mode = self.random.choice(MODES)
        # REPLACE fires no DELETE trigger, so SQLite's index would be stale. The manual lists that difference.
        # And SQLite 3.40 may skip the check of a foreign key whose SET NULL the REPLACE can reach.
        may_skip_check = self.has_children(table) and any("SET NULL" in column.constraint for column in table.columns)
        return "" if mode == "OR REPLACE" and (table.search or may_skip_check) else mode

    def returning(self, table):
        names = [name for name in table.names() if name != "id" and not name.startswith("r")]
        return f" RETURNING {', '.join(f'quote({name})' for name in names)}" if self.chance(30) else ""

    def mark_edited(self, columns):
        for column in columns:
            column.is_edited = True

    def upsert_clause(self, table):
        targets = ["", *(f"({column.name})" for column in table.columns if column.unique)]
        columns = [column for column in table.ordinary() if not column.parent]
        if self.chance(50) or not columns:
            return f" ON CONFLICT {self.random.choice(targets)} DO NOTHING"
        column = self.random.choice(columns)
        column.is_edited = True
        # Without a target, the order of the indexes would choose among several rows.
        target = self.random.choice(targets[1:] or [f"({table.key_column})" if table.key in ("integer", "text") else ""])
        return f" ON CONFLICT {target} DO UPDATE SET {column.name} = excluded.{column.name}, hits = hits + 1"

    def insert(self, table):
        mode = self.mode(table)
        clause = self.upsert_clause(table) if not mode and self.chance(30) else ""
        gives_key = table.key_column == "k" or (table.key_column == "id" and self.chance(20))
        if gives_key and table.is_pruned and (mode == "OR IGNORE" or "NOTHING" in clause):
            mode = clause = ""  # Such a row would lose to the other device's deletion, as the manual says.
        first = GIVEN if gives_key else HASHED if mode == "OR IGNORE" or "NOTHING" in clause else RISING
        columns = [column for column in table.ordinary() if self.chance(75)]
        if gives_key and (mode == "OR REPLACE" or table.name in self.deleted_from):
            self.mark_edited(table.columns)
        key = [table.key_column] if gives_key or (table.key_column and self.chance(25)) else []
        rows = []
        for _ in range(self.one_of(1, 1, 2, 3)):
            values = [self.given_key(table) if gives_key else "NULL" for _ in key]
            values += [str(first + self.fresh()), self.random.choice(BODIES), *map(self.value_for, columns)]
            rows += [", ".join(values)] * self.one_of(1, 1, 1, 3)
        if self.chance(80):
            source = "VALUES " + ", ".join(f"({row})" for row in rows)
        else:
            source = " UNION ALL ".join(f"SELECT {row}" for row in rows) + " WHERE 1"
        names = ", ".join([*key, "n", "body", *(column.name for column in columns)])
        yield f"INSERT {mode} INTO {table.name}({names}) {source}{clause}{self.returning(table)}"

    def copy_rows(self, table):
        if table.key_column != "k":
            source = self.random.choice(self.tables)
            rows = f"SELECT {self.fresh()}, body FROM {source.name} WHERE n = {self.number_in(source)} ORDER BY body"
            insert = f"INSERT INTO {table.name}(n, body)"
            yield self.one_of(f"{insert} {rows}", f"WITH found AS ({rows}) {insert} SELECT * FROM found") + self.returning(table)

    def insert_with_child(self, table):
        """An ORM reads the new key, and refers to it."""
        links = [(child, column) for child in self.tables for column in child.columns if column.parent is table and child.key_column != "k"]
        if not links or table.key_column != "id":
            return
        child, column = self.random.choice(links)
        yield f"INSERT INTO {table.name}(n) VALUES ({self.fresh()})"
        yield f"INSERT INTO {child.name}(n, {column.name}) VALUES ({self.fresh()}, iif(changes() = 1, last_insert_rowid(), NULL))"

    def update(self, table):
        column = self.random.choice([*table.ordinary(), None])
        if not column:
            yield f"UPDATE {table.name} SET body = {self.random.choice(BODIES)} WHERE n = {self.number_in(table)}"
            return
        column.is_edited = True
        value = self.value_for(column) if column.parent or self.chance(70) else self.one_of(f"{column.name} + 1", "n", "body")
        if self.chance(25) and not column.unique:
            yield f"UPDATE {table.name} SET {column.name} = {value} WHERE n % 2 = {self.one_of(0, 1)}{self.returning(table)}"
        elif len(self.read(f"SELECT 1 FROM {table.name} WHERE n = {(number := self.number_in(table))}")) < 2:
            yield f"UPDATE {self.mode(table)} {table.name} SET {column.name} = {value} WHERE n = {number}{self.returning(table)}"

    def change_key(self, table):
        if table.key_column and len(self.read(f"SELECT 1 FROM {table.name} WHERE n = {(number := self.number_in(table))}")) < 2:
            self.mark_edited(table.columns)
            changes = f"{table.key_column} = {self.given_key(table)}, n = {GIVEN + self.fresh()}"
            yield f"UPDATE {self.mode(table)} {table.name} SET {changes} WHERE n = {number}"

    def delete(self, table):
        self.deleted_from.add(table.name)
        may_cascade_to_itself = self.has_children(table) and any(column.parent for column in table.columns)
        condition = (
            f"WHERE n = {self.number_in(table)}" if self.chance(85) or may_cascade_to_itself else self.one_of("", "WHERE body LIKE 't%'")
        )
        yield f"DELETE FROM {table.name} {condition}{self.returning(table)}"

    def add_again(self, table):
        """As Django adds a link, removes it and adds it again."""
        if table.key_column != "k":
            number = HASHED + self.fresh()
            add = f"INSERT OR IGNORE INTO {table.name}(n) VALUES ({number})"
            yield from (add, f"DELETE FROM {table.name} WHERE n = {number}")
            self.postponed = add

    def select(self, table):
        yield f"SELECT {table.row_text(self.kind == 'sql')} FROM {table.name} WHERE {self.one_of('1', 'n % 2', 'body LIKE char(116, 37)')}"
        if table.search:
            yield f"SELECT count(*) FROM {table.search.name}('tea')"

    def control(self, _):
        flag = self.one_of("recursive_triggers", "case_sensitive_like", "defer_foreign_keys")
        savepoints = ("SAVEPOINT a", "SAVEPOINT a", "SAVEPOINT b", "ROLLBACK TO a", "ROLLBACK TO b", "RELEASE a")
        yield self.one_of(*savepoints, f"PRAGMA {flag} = {'ON' if flag == 'defer_foreign_keys' else self.one_of('ON', 'OFF')}")

    def transaction(self):
        """Yields the statements. The caller must run each before it takes the next."""
        self.deleted_from.clear()
        postponed, self.postponed = self.postponed, None
        if postponed and any(f" {table.name}(" in postponed for table in self.tables):
            yield postponed
        kinds = [self.insert] * 8 + [self.update] * 4 + [self.control] * 3 + [self.copy_rows]
        kinds += [self.insert_with_child, self.insert_with_child, self.change_key, self.delete, self.delete, self.add_again, self.select]
        for _ in range(self.random.randint(1, 7)):
            yield from self.random.choice(kinds)(self.random.choice(self.tables))
            if self.kind != "sql" and self.read("PRAGMA foreign_key_check"):
                return  # SQLite may give the missing parent's key to the next row.
