"""The app's tables, and what a user can see of them on one device."""

import dataclasses
import json
import typing

# Products merge by themselves. Customers and labels have other columns, so their duplicates need a user's choice.
SCHEMA = (
    "CREATE TABLE product(id INTEGER PRIMARY KEY, name TEXT UNIQUE)",
    "CREATE TABLE price(product INTEGER PRIMARY KEY REFERENCES product, cents, note)",
    "CREATE TABLE stock(product INTEGER REFERENCES product, shop TEXT, n, PRIMARY KEY(product, shop))",
    "CREATE TABLE sale(id INTEGER PRIMARY KEY, product INTEGER REFERENCES product, memo)",
    "CREATE TABLE label(id INTEGER PRIMARY KEY, product INTEGER UNIQUE REFERENCES product, title)",
    "CREATE TABLE customer(id INTEGER PRIMARY KEY, email TEXT UNIQUE, city TEXT, phone, remark)",
    "CREATE TABLE account(customer INTEGER PRIMARY KEY REFERENCES customer, credit, terms)",
    "PRAGMA user_version = 1",
)


@dataclasses.dataclass(frozen=True)
class Table:
    name: str
    key: tuple
    others: tuple = ()  # references, and columns whose values repeat
    traced: tuple = ()  # the columns in which each written value is distinct
    unique: str | None = None
    parent: str | None = None  # also the name of the column that refers to it

    @property
    def columns(self):
        return self.key + self.others + self.traced

    def row_key(self, row):
        """Returns the row's key as `ptwop_conflicts` has it."""
        values = [row[column] for column in self.key]
        return values[0] if len(values) == 1 else json.dumps(values, separators=(",", ":"))


TABLES = {
    table.name: table
    for table in (
        Table("product", ("id",), ("name",), unique="name"),
        Table("price", ("product",), traced=("cents", "note"), parent="product"),
        Table("stock", ("product", "shop"), traced=("n",), parent="product"),
        Table("sale", ("id",), ("product",), ("memo",), parent="product"),
        Table("label", ("id",), ("product",), ("title",), unique="product", parent="product"),
        Table("customer", ("id",), ("email", "city"), ("phone", "remark"), unique="email"),
        Table("account", ("customer",), traced=("credit", "terms"), parent="customer"),
    )
}


class Shop:
    """The app, as upgrades.devices.Devices installs it."""

    def run_step(self, database, _step):
        for sql in SCHEMA:
            database.execute(sql)


class Conflict(typing.NamedTuple):
    kind: str
    table_name: str
    row_key: object
    column_name: str | None
    lost_value: object
    detail: str
    shown_key: object


class Cell(typing.NamedTuple):
    table_name: str
    row_key: object
    column_name: str
    value: object


@dataclasses.dataclass
class View:
    """The shown rows by table, and the listed conflicts. Both are sorted, so that devices can be compared."""

    rows: dict
    conflicts: list

    @classmethod
    def read(cls, database):
        selects = (f"SELECT '{table.name}', json_array({', '.join(table.columns)}) FROM {table.name}" for table in TABLES.values())
        rows = {name: [] for name in TABLES}
        for name, values in sorted(database.execute(" UNION ALL ".join(selects))):
            rows[name].append(dict(zip(TABLES[name].columns, json.loads(values))))
        listed = database.execute(f"SELECT {', '.join(Conflict._fields)} FROM ptwop_conflicts")
        return cls(rows, sorted(map(Conflict._make, listed), key=repr))

    def matching(self, table, where):
        return [row for row in self.rows[table.name] if where.items() <= row.items()]

    def cells(self):
        """Yields each value that is shown, listed as lost, or listed in a hidden row."""
        for name, rows in self.rows.items():
            for row in rows:
                yield from (Cell(name, TABLES[name].row_key(row), *cell) for cell in row.items())
        for conflict in self.conflicts:
            if conflict.kind == "value":
                yield Cell(conflict.table_name, conflict.row_key, conflict.column_name, conflict.lost_value)
            elif conflict.kind == "unique":
                yield from (Cell(conflict.table_name, conflict.row_key, *cell) for cell in json.loads(conflict.lost_value).items())

    def values_at(self, table, row_keys, columns=None):
        """Returns the values that are shown or listed for these columns of these rows."""
        cells = (cell for cell in self.cells() if cell.table_name == table.name and cell.row_key in row_keys)
        return {cell.value for cell in cells if cell.column_name in (columns or table.columns)}

    def describe(self):
        shown = [f"{name} {tuple(row.values())}" for name, rows in self.rows.items() for row in rows]
        return shown + ["conflict " + " | ".join(str(field) for field in conflict[:-1] if field) for conflict in self.conflicts]
