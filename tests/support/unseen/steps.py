"""The steps of a history: syncs, and users' statements.

A statement *addresses* the cells that it names: those of the shown rows that it selects, of the key that it inserts, or of the conflict
that it settles. Its user gives up the values that the device shows or lists for those cells, and no others.
"""

import dataclasses

from .shop import Conflict, Table


def terms(cells, separator):
    return separator.join(f"{column} = {value!r}" for column, value in cells.items())


@dataclasses.dataclass
class Sync:
    source: int
    target: int

    def __str__(self):
        return f"sync {self.source} -> {self.target}"


@dataclasses.dataclass
class Statement:
    device: int
    table: Table

    def __str__(self):
        return f"{self.device}: {self.sql()}"

    def sql(self):
        raise NotImplementedError

    def written(self, before):
        """Returns the traced values that must not vanish. `before` is the device's view before the statement."""
        return set()

    def given_up(self, before):
        return set()

    def wrong_result(self, before, after):
        """Returns the kind of fault if the device's next view contradicts the statement."""
        return None


@dataclasses.dataclass
class Insert(Statement):
    row: dict
    verb = "INSERT"

    def sql(self):
        return f"{self.verb} INTO {self.table.name}({', '.join(self.row)}) VALUES ({', '.join(map(repr, self.row.values()))})"

    def written(self, before):
        return {self.row[column] for column in self.table.traced}

    def given_up(self, before):
        return before.values_at(self.table, [self.table.row_key(self.row)])


class InsertOrIgnore(Insert):
    """Loses to any other write without a conflict, so it must not remove a value either."""

    verb = "INSERT OR IGNORE"

    def written(self, before):
        return set()

    def given_up(self, before):
        return set()


class Replace(Insert):
    verb = "REPLACE"

    def given_up(self, before):
        unique = self.table.unique
        rivals = before.matching(self.table, {unique: self.row[unique]}) if unique else []
        return before.values_at(self.table, [self.table.row_key(row) for row in (self.row, *rivals)])

    def wrong_result(self, before, after):
        return None if after.matching(self.table, self.row) else "REPLACE is not read back"


@dataclasses.dataclass
class Update(Statement):
    where: dict
    cells: dict
    verb = "UPDATE"

    def sql(self):
        return f"UPDATE {self.table.name} SET {terms(self.cells, ', ')} WHERE {terms(self.where, ' AND ')}"

    def written(self, before):
        traced = {value for column, value in self.cells.items() if column in self.table.traced}
        return traced if before.matching(self.table, self.where) else set()

    def given_up(self, before):
        return before.values_at(self.table, [self.table.row_key(row) for row in before.matching(self.table, self.where)], self.cells)


@dataclasses.dataclass
class Delete(Statement):
    where: dict

    def sql(self):
        return f"DELETE FROM {self.table.name} WHERE {terms(self.where, ' AND ')}"

    def given_up(self, before):
        return before.values_at(self.table, [self.table.row_key(row) for row in before.matching(self.table, self.where)])

    def wrong_result(self, before, after):
        """A deletion by key may make room for a row that moves to that key."""
        deleted = {self.table.row_key(row) for row in before.matching(self.table, self.where)}
        duplicates = {one.row_key for one in before.conflicts if one.table_name == self.table.name and one.shown_key in deleted}
        if any(self.table.row_key(row) in duplicates for row in after.rows[self.table.name]):
            return "DELETE reveals a duplicate"
        may_move = self.table.parent in self.table.key and self.where.keys() <= set(self.table.key)
        return "DELETE leaves a matching row" if not may_move and after.matching(self.table, self.where) else None


@dataclasses.dataclass
class Settle(Statement):
    """`choice` is "keep", "restore" or "merge"."""

    conflict: Conflict
    choice: str

    def where(self):
        fields = ("kind", "table_name", "row_key") + (("column_name", "lost_value") if self.conflict.kind == "value" else ())
        return {field: value for field in fields if (value := getattr(self.conflict, field)) is not None}

    def sql(self):
        action = "DELETE FROM ptwop_conflicts" if self.choice == "keep" else f"UPDATE ptwop_conflicts SET {self.choice} = 1"
        return f"{action} WHERE {terms(self.where(), ' AND ')}"

    def given_up(self, before):
        values = set()
        for conflict in before.conflicts:
            if not self.where().items() <= conflict._asdict().items():
                continue
            if conflict.kind == "unique":
                values |= before.values_at(self.table, [conflict.shown_key if self.choice == "restore" else conflict.row_key])
            elif self.choice == "restore":
                values |= before.values_at(self.table, [conflict.row_key], [conflict.column_name]) - {conflict.lost_value}
                values |= self.displaced(before, conflict)
            else:
                values.add(conflict.lost_value)
        return values

    def displaced(self, before, conflict):
        """Returns the values of the shown row whose place a restored duplicate takes, as with REPLACE."""
        unique = self.table.unique
        place = ("value", conflict.table_name, conflict.row_key, unique)
        listed = [one.lost_value for one in before.conflicts if (one.kind, one.table_name, one.row_key, one.column_name) == place]
        rivals = [row for value in listed if unique for row in before.matching(self.table, {unique: value})]
        return before.values_at(self.table, {self.table.row_key(row) for row in rivals} - {conflict.row_key})
