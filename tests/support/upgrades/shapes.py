"""The kinds of migration that the histories play.

A *step* is one release's migration. It is a list of SQL statements, and of functions that read and then write as an ORM does.
`hkey(...)` stands for a generated key, which in a migration is a hash of the row's values.

Prices are below 100 before they are converted to cents, so a value shows its unit.
"""

import dataclasses
import secrets
from collections.abc import Callable

FIRST_STEP = (
    "CREATE TABLE item(id INTEGER PRIMARY KEY, name, price, colour)",
    "CREATE TABLE sale(id INTEGER PRIMARY KEY, item REFERENCES item, qty, paid)",
)
# The column by which a table refers to its parent, and the parent's table.
REFERENCES = {"sale": ("item", "item"), "profile": ("item", "item"), "item": ("shade", "shade")}


class MigrationFailed(Exception):
    """The code of a step has failed on a value."""


@dataclasses.dataclass(frozen=True)
class Rename:
    """Only SQL uses the new name. Histories and scoring keep the old one."""

    step: int  # counted from 1 within the shape
    table: str
    column: str | None  # None renames the table
    to: str


def unchanged(steps_done, cells):
    return cells


@dataclasses.dataclass(eq=False)
class Shape:
    name: str
    steps: list  # one or two
    views: list  # the queries that are compared with SQLite; each returns a table's name, a key and values
    form: Callable = unchanged  # turns the cells that version 1 would write into those that the app writes after so many steps
    copies_price_to: str = ""  # the column of a new sale into which the app copies the price that it sees
    copies_after_steps: int = 0  # the app does so once it has run this many steps
    random_column: str = ""  # a column that a step fills with random values, of which the first must stay
    merges_items: bool = False
    writes_entries: bool = False  # the app has the table `entry`, and writes only to that
    rename: Rename | None = None
    is_plain: bool = False  # its steps change no value
    harmless_step: tuple = ("ALTER TABLE item ADD note",)  # the other release of a shape with one step


# The parts of steps.


def for_each(query, statement, arguments):
    """Runs `statement` with `arguments(*row)` for each row of `query`."""

    def run(db):
        for row in list(db.execute(query)):
            db.execute(statement, arguments(*row))

    return run


def rebuild(table, definitions, columns, sources=None):
    """Changes a table's definition as Django does."""
    return [
        f"CREATE TABLE new__{table}(id INTEGER PRIMARY KEY, {definitions})",
        f"INSERT INTO new__{table}(id, {columns}) SELECT id, {sources or columns} FROM {table}",
        f"DROP TABLE {table}",
        f"ALTER TABLE new__{table} RENAME TO {table}",
    ]


def token():
    return secrets.token_hex(6)


def parse_price(key, price):
    """Stands for code that parses a text, and fails on a value that is a number already."""
    if price >= 100:
        raise MigrationFailed(f"cannot parse the price {price}")
    return price * 100, key


def merge_items_by_name(db):
    first_keys = {}
    for key, name in list(db.execute("SELECT id, name FROM item ORDER BY id")):
        if first_keys.setdefault(name, key) != key:
            db.execute("UPDATE sale SET item = ? WHERE item = ?", (first_keys[name], key))
            db.execute("DELETE FROM item WHERE id = ?", (key,))


CONVERT_PRICE = "UPDATE item SET price = price * 100"
COPY_PRICE = ["ALTER TABLE sale ADD price", "UPDATE sale SET price = (SELECT price FROM item WHERE id = sale.item)"]
BACKFILL_TOTAL = ["ALTER TABLE sale ADD total", "UPDATE sale SET total = qty * 2"]
CREATE_PROFILE = "CREATE TABLE profile(id INTEGER PRIMARY KEY, item REFERENCES item, secret)"
CREATE_PLAN = "CREATE TABLE plan(id INTEGER PRIMARY KEY, name, since)"
CREATE_ENTRY = ("CREATE TABLE entry(id INTEGER PRIMARY KEY, song)", "CREATE UNIQUE INDEX once ON entry(song)")
RENAME_PRICE = "ALTER TABLE item RENAME price TO cost"
REBUILD_ITEM = rebuild("item", "name NOT NULL, price NOT NULL, colour", "name, price, colour")
ADD_SALE_NOTE = ("ALTER TABLE sale ADD note",)


# The forms of writes.


def after(steps, form):
    """Applies `form` to the writes of an app that has run so many steps."""
    return lambda steps_done, cells: form(cells) if steps_done >= steps else cells


def in_cents(cells):
    return cells | {column: cells[column] * 100 for column in ("price", "paid") if cells.get(column)}


def in_cents_then_with_fee(steps_done, cells):
    cells = in_cents(cells) if steps_done else cells
    return cells | {"price": cells["price"] + 7} if steps_done == 2 and "price" in cells else cells


def with_total(cells):
    return cells | {"total": cells["qty"] * 2} if "qty" in cells else cells


def with_stock(cells):
    is_new_item = {"name", "price"} <= cells.keys()
    return cells | {"stock": 5} if is_new_item else cells


def with_split_name(cells):
    if "name" not in cells:
        return cells
    given, family = cells["name"].split()
    return without("name", cells) | {"given": given, "family": family}


def without_colour(cells):
    return without("colour", cells)


def without(column, cells):
    return {name: value for name, value in cells.items() if name != column}


# The views.


def items(values, table="item"):
    return f"SELECT 'item', id, {values} FROM {table}"


def sales(values, table="sale"):
    return f"SELECT 'sale', id, {values} FROM {table}"


PROFILE_COUNTS = items("(SELECT count(*) FROM profile WHERE item = item.id)")
PLAN_COUNT = "SELECT 'plan', 0, count(*) FROM plan"

# The limits of the suite are counts over exactly these twenty shapes. Add a new shape to another list.
DATA_SHAPES = [
    Shape("convert", [[CONVERT_PRICE]], [items("price")], after(1, in_cents)),
    Shape(
        "convert, code that parses",
        [[for_each("SELECT id, price FROM item", "UPDATE item SET price = ? WHERE id = ?", parse_price)]],
        [items("price")],
        after(1, in_cents),
    ),
    Shape("convert twice", [[CONVERT_PRICE], ["UPDATE item SET price = price + 7"]], [items("price")], in_cents_then_with_fee),
    Shape(
        "convert, old app copies",
        [[CONVERT_PRICE, "UPDATE sale SET paid = paid * 100"]],
        [items("price"), sales("paid")],
        after(1, in_cents),
        copies_price_to="paid",
    ),
    Shape("backfill", [BACKFILL_TOTAL], [sales("qty, total")], after(1, with_total)),
    Shape(
        "backfill random",
        [
            [
                "ALTER TABLE item ADD code",
                for_each("SELECT id FROM item", "UPDATE item SET code = ? WHERE id = ?", lambda key: (token(), key)),
            ]
        ],
        [items("code NOTNULL")],
        random_column="code",
    ),
    Shape("fill WHERE NULL", [["UPDATE item SET colour = 'grey' WHERE colour IS NULL"]], [items("colour")]),
    Shape(
        "split and drop",
        [
            [
                "ALTER TABLE item ADD given",
                "ALTER TABLE item ADD family",
                for_each(
                    "SELECT id, name FROM item WHERE name NOTNULL",
                    "UPDATE item SET given = ?, family = ? WHERE id = ?",
                    lambda key, name: (*name.split(), key),
                ),
                "ALTER TABLE item DROP name",
            ]
        ],
        [items("given, family")],
        after(1, with_split_name),
    ),
    Shape(
        "copy, then convert both",
        [COPY_PRICE, [CONVERT_PRICE, "UPDATE sale SET price = price * 100"]],
        [items("price"), sales("price")],
        after(2, in_cents),
        copies_price_to="price",
        copies_after_steps=1,
    ),
    Shape(
        "convert, then copy",
        [[CONVERT_PRICE], COPY_PRICE],
        [items("price"), sales("price")],
        after(1, in_cents),
        copies_price_to="price",
        copies_after_steps=2,
    ),
    Shape("child per parent", [[CREATE_PROFILE, "INSERT INTO profile(id, item) SELECT hkey(id), id FROM item"]], [PROFILE_COUNTS]),
    Shape(
        "child with a token",
        [
            [
                CREATE_PROFILE,
                for_each(
                    "SELECT id FROM item", "INSERT INTO profile(id, item, secret) VALUES (hkey(?1, ?2), ?1, ?2)", lambda key: (key, token())
                ),
            ]
        ],
        [PROFILE_COUNTS],
    ),
    Shape(
        "copy into a link table",
        [
            [
                CREATE_PROFILE,
                "INSERT INTO profile(id, item, secret) SELECT hkey(id, colour), id, colour FROM item WHERE colour NOTNULL",
                "ALTER TABLE item DROP colour",
            ]
        ],
        [items("(SELECT group_concat(secret) FROM profile WHERE item = item.id)")],
        after(1, without_colour),
    ),
    Shape("seed", [[CREATE_PLAN, "INSERT INTO plan(id, name) VALUES (hkey('Free'), 'Free')"]], [PLAN_COUNT]),
    Shape(
        "seed with a date",
        [[CREATE_PLAN, for_each("SELECT 1", "INSERT INTO plan(id, name, since) VALUES (hkey(?1), 'Free', ?1)", lambda _: (token(),))]],
        [PLAN_COUNT],
    ),
    Shape(
        "de-duplicate, SQL",
        [
            [
                "UPDATE sale SET item = (SELECT min(kept.id) FROM item JOIN item AS kept USING (name) WHERE item.id = sale.item)",
                "DELETE FROM item WHERE id NOT IN (SELECT min(id) FROM item GROUP BY name)",
            ]
        ],
        [items("name"), sales("item")],
        merges_items=True,
    ),
    Shape("de-duplicate, ORM", [[merge_items_by_name]], [items("name"), sales("item")], merges_items=True),
    Shape("delete by condition", [["DELETE FROM sale WHERE qty > 6"]], [sales("qty")]),
    Shape(
        "move to a new table",
        [
            [
                "CREATE TABLE shade(id INTEGER PRIMARY KEY, name)",
                "ALTER TABLE item ADD shade REFERENCES shade",
                "INSERT INTO shade(id, name) SELECT hkey(colour), colour FROM item WHERE colour NOTNULL GROUP BY colour",
                "UPDATE item SET shade = (SELECT id FROM shade WHERE name = item.colour)",
                "ALTER TABLE item DROP colour",
            ]
        ],
        [items("(SELECT name FROM shade WHERE id = item.shade)")],
        after(1, without_colour),
    ),
    Shape("relax UNIQUE", [["DROP INDEX once"]], ["SELECT 'entry', id, song FROM entry"], writes_entries=True),
]

# Renames and rebuilds, alone and next to a step that changes data.
SCHEMA_SHAPES = [
    Shape(
        "rename a column",
        [[RENAME_PRICE]],
        [items("name, cost, colour"), sales("item, qty")],
        rename=Rename(1, "item", "price", "cost"),
        is_plain=True,
    ),
    Shape(
        "rename a table",
        [["ALTER TABLE item RENAME TO product"]],
        [items("name, price, colour", "product"), sales("item, qty")],
        rename=Rename(1, "item", None, "product"),
        is_plain=True,
        harmless_step=ADD_SALE_NOTE,
    ),
    Shape("rebuild", [REBUILD_ITEM], [items("name, price, colour"), sales("item, qty")], is_plain=True, harmless_step=ADD_SALE_NOTE),
    Shape(
        "rebuild that renames",
        [rebuild("item", "name, cost, colour", "name, cost, colour", "name, price, colour")],
        [items("name, cost, colour"), sales("item, qty")],
        rename=Rename(1, "item", "price", "cost"),
        is_plain=True,
        harmless_step=ADD_SALE_NOTE,
    ),
    Shape(
        "rebuild with a constant",
        [rebuild("item", "name, price, colour, stock NOT NULL", "name, price, colour, stock", "name, price, colour, 0")],
        [items("name, price, colour, stock")],
        after(1, with_stock),
        harmless_step=ADD_SALE_NOTE,
    ),
    Shape(
        "rename, then convert",
        [[RENAME_PRICE], ["UPDATE item SET cost = cost * 100"]],
        [items("cost")],
        after(2, in_cents),
        rename=Rename(1, "item", "price", "cost"),
    ),
    Shape(
        "convert, then rename",
        [[CONVERT_PRICE], [RENAME_PRICE]],
        [items("cost")],
        after(1, in_cents),
        rename=Rename(2, "item", "price", "cost"),
    ),
    Shape(
        "rename, then backfill",
        [["ALTER TABLE sale RENAME TO receipt"], ["ALTER TABLE receipt ADD total", "UPDATE receipt SET total = qty * 2"]],
        [sales("qty, total", "receipt")],
        after(2, with_total),
        rename=Rename(1, "sale", None, "receipt"),
    ),
    Shape(
        "backfill, then rename",
        [BACKFILL_TOTAL, ["ALTER TABLE sale RENAME qty TO pieces"]],
        [sales("pieces, total")],
        after(1, with_total),
        rename=Rename(2, "sale", "qty", "pieces"),
    ),
    Shape("rebuild, then convert", [REBUILD_ITEM, [CONVERT_PRICE]], [items("name, price, colour")], after(2, in_cents)),
    Shape("convert, then rebuild", [[CONVERT_PRICE], REBUILD_ITEM], [items("name, price, colour")], after(1, in_cents)),
    Shape(
        "rebuild, then backfill",
        [rebuild("sale", "item REFERENCES item, qty NOT NULL, paid", "item, qty, paid"), BACKFILL_TOTAL],
        [sales("qty, total")],
        after(2, with_total),
    ),
    Shape(
        "backfill, then rebuild",
        [BACKFILL_TOTAL, rebuild("sale", "item REFERENCES item, qty NOT NULL, paid, total", "item, qty, paid, total")],
        [sales("qty, total")],
        after(1, with_total),
    ),
]

# Steps whose result depends on other rows, or on other columns of its own row.
DEPENDENT_SHAPES = [
    Shape(
        "totals",
        [["ALTER TABLE item ADD sold", "UPDATE item SET sold = (SELECT sum(qty) FROM sale WHERE item = item.id)"]],
        [items("sold"), sales("qty")],
    ),
    Shape(
        "totals, ORM",
        [
            [
                "ALTER TABLE item ADD sold",
                for_each("SELECT sum(qty), item FROM sale GROUP BY item", "UPDATE item SET sold = ? WHERE id = ?", lambda *row: row),
            ]
        ],
        [items("sold"), sales("qty")],
    ),
    Shape(
        "running numbers",
        [["ALTER TABLE sale ADD number", "UPDATE sale SET number = (SELECT count(*) FROM sale AS earlier WHERE earlier.id <= sale.id)"]],
        [sales("number")],
    ),
    Shape("delete the unused", [["DELETE FROM item WHERE id NOT IN (SELECT item FROM sale)"]], [items("name")]),
    Shape(
        "totals, then a copy",
        [
            ["ALTER TABLE item ADD sold", "UPDATE item SET sold = (SELECT sum(qty) FROM sale WHERE item = item.id)"],
            [CREATE_PROFILE, "INSERT INTO profile(id, item, secret) SELECT hkey(id), id, sold FROM item"],
        ],
        [items("sold, (SELECT group_concat(secret) FROM profile WHERE item = item.id)")],
    ),
    Shape(
        "convert by REPLACE",
        [["REPLACE INTO item SELECT id, name, price * 100, colour FROM item"]],
        [items("price")],
        after(1, in_cents),
        harmless_step=ADD_SALE_NOTE,
    ),
    Shape("update by condition", [["UPDATE item SET colour = 'gold' WHERE price > 50"]], [items("price, colour")]),
    Shape("backfill by condition", [["ALTER TABLE item ADD dear", "UPDATE item SET dear = 1 WHERE price > 50"]], [items("price, dear")]),
]

SHAPES = DATA_SHAPES + SCHEMA_SHAPES + DEPENDENT_SHAPES
