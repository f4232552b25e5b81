"""Chooses the steps of a seeded history. Users pick from few names and rows, so that their writes meet."""

import itertools
import random

from upgrades.devices import DEVICES

from .shop import TABLES
from .steps import Delete, Insert, InsertOrIgnore, Replace, Settle, Sync, Update

STEPS = 40
REPEATING = {"name": ("tea", "jam", "oil"), "email": ("ann", "bob", "eve"), "shop": ("north", "south"), "city": ("Rome", "Oslo")}
# A history uses one of these sets of children, with their parents.
CHILDREN = (("price",), ("price",), ("stock",), ("label",), ("account",), ("account",), ("price", "sale"), ("stock", "label", "account"))


class Users:
    """`view_of` returns a device's current view."""

    def __init__(self, seed, view_of):
        self.random, self.view_of = random.Random(seed), view_of
        self.children = [TABLES[name] for name in CHILDREN[seed % len(CHILDREN)]]
        self.parents = [TABLES[name] for name in sorted({child.parent for child in self.children})]
        self.choices_max = self.random.choice((1, 2, 2, 3))
        self.sync_share = self.random.choice((0.2, 0.35, 0.5))
        # Keys are in no order, so that either of two duplicates can survive. Generated keys would differ between runs.
        self.keys = iter(self.random.sample(range(1, 1000), 999))
        self.numbers = itertools.count(1)

    def steps(self):
        """Yields each step once the one before it has been played."""
        for device, parent in itertools.product(DEVICES, self.parents):
            if self.random.random() < 0.8:
                yield Insert(device, parent, self.new_row(parent, self.view_of(device)))
        for _ in range(STEPS):
            if self.random.random() < self.sync_share:
                yield Sync(*self.random.sample(DEVICES, 2))
            else:
                yield self.statement(self.random.choice(DEVICES))

    def new_value(self, table, column, view):
        if column == "id":
            return next(self.keys)
        if column == table.parent:
            return self.random.choice(view.rows[column])["id"]
        if column in REPEATING:
            return self.random.choice(REPEATING[column][: self.choices_max])
        return f"{column}{next(self.numbers)}"

    def new_row(self, table, view):
        return {column: self.new_value(table, column, view) for column in table.columns}

    def statement(self, device):
        view = self.view_of(device)
        conflicts = [conflict for conflict in view.conflicts if conflict.kind in ("value", "unique")]
        duplicates = [conflict for conflict in conflicts if conflict.kind == "unique"]
        # Most lost values stay open, so that their rows move with them.
        if conflicts and self.random.random() < (0.35 if duplicates else 0.12):
            conflict = self.random.choice(conflicts + duplicates * 3)
            choices = ("keep", "restore") + ("merge",) * 3 * (conflict.kind == "unique")
            return Settle(device, TABLES[conflict.table_name], conflict, self.random.choice(choices))
        table = self.random.choice(self.children if self.random.random() < 0.7 else self.parents)
        if table.parent and not view.rows[table.parent]:
            table = TABLES[table.parent]
        return self.write(device, table, view)

    def write(self, device, table, view):
        kind = self.random.choices((Insert, InsertOrIgnore, Replace, Update, Delete), (2, 0.5, 2, 5, 2))[0]
        if not view.rows[table.name] and kind in (Update, Delete):
            kind = Insert
        if issubclass(kind, Insert):
            row = self.new_row(table, view)
            if kind is Replace and "id" in row and view.rows[table.name] and self.random.random() < 0.5:
                row["id"] = self.random.choice(view.rows[table.name])["id"]
            return kind(device, table, row)
        row = self.random.choice(view.rows[table.name])
        key = {column: row[column] for column in table.key}
        column = self.random.choice(table.others + table.traced)
        if kind is Update:
            return Update(device, table, key, {column: self.new_value(table, column, view)})
        return Delete(device, table, self.random.choice((key, {column: row[column]})))
