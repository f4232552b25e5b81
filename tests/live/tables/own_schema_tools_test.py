"""Alembic, peewee and Django on channels with `schema=own`: their operations, an app's life on several devices, and the tutorial.
Needs PyPI.

Run it when you change `sql/tables`, `rpc-schema/python/ptwop/migration.py`, `rpc-schema/python/ptwop/django/migrate.py`.
"""

import functools
import re
import shutil
import socket
import subprocess
import unittest
import urllib.parse
import urllib.request

import fixtures
import web_sites
from console import MANUAL, ConsoleCase, Machine, steps_of
from daemon import PATIENCE_S, REPO, Daemon, wait_until
from kubo_nodes import free_port
from own_schema_case import DevicesCase

TOOLS = REPO / "tests/support/own_schema"
BACKFILL = "UPDATE shop_item SET label = upper(title)"
NEW_KEYS = "UPDATE shop_item SET id = -id, cents = cents + 1"  # The commit refuses it.
PARTS = "CREATE TABLE part(id INTEGER PRIMARY KEY, item INTEGER REFERENCES shop_item(id))"
PRICES, CONVERT = "SELECT cents FROM shop_item", "UPDATE shop_item SET cents = cents * 100"


def batch(*calls: str) -> str:
    return "with op.batch_alter_table('shop_item') as b:\n" + "".join(f"    b.{call}\n" for call in calls)


class LifeCycle:
    """Version 1 has a seed row. Version 2 renames a column, and adds one with a backfill and a rebuild. Version 3 drops a column,
    adds UNIQUE and renames the table."""

    def test_life_cycle(self) -> None:
        till, van, late = self.till, self.device("van"), self.device("late")
        for device in (till, van):
            self.upgrade(device, 1)
        self.write(till, "INSERT INTO shop_item(name, cents, legacy) VALUES ('tea', 400, 'old')", "UPDATE shop_item SET cents = cents + 5")
        self.write(van, "INSERT INTO shop_item(name, cents) VALUES ('rice', 200)")
        self.sync(van)
        first = "SELECT name, cents, legacy FROM shop_item ORDER BY 1"
        for device in (till, van):
            self.assertEqual(self.rows(device, first), [["bag", 15, None], ["rice", 200, None], ["tea", 405, "old"]])

        self.upgrade(till, 2)
        self.write(till, "UPDATE shop_item SET label = 'Green', title = 'sencha' WHERE title = 'tea'")
        self.write(van, "UPDATE shop_item SET cents = 450 WHERE name = 'tea'")
        self.upgrade(till, 3)
        self.write(till, "INSERT INTO shop_product(title, cents, label) VALUES ('gin', 900, 'Dry')")
        self.write(van, "INSERT INTO shop_item(name, cents) VALUES ('gin', 950)")
        self.upgrade(van, 1)
        self.carry(van, till)
        last = "SELECT title, cents, label FROM shop_product ORDER BY 1"
        expected = [["bag", 15, "BAG"], ["gin", 900, "Dry"], ["rice", 200, "RICE"], ["sencha", 450, "Green"]]
        self.assertEqual(self.rows(till, last), expected)
        conflicts = "SELECT kind, lost_value ->> 'cents' FROM ptwop_conflicts"
        self.assertEqual(self.rows(till, conflicts), [["unique", 950]])

        self.upgrade(van, 2)  # Its backfill is later than the till's edit.
        self.sync(van)
        self.assertEqual(self.rows(van, "SELECT cents FROM shop_item WHERE title = 'gin' ORDER BY 1"), [[900], [950]])
        self.assertEqual(self.rows(van, "SELECT label, legacy FROM shop_item WHERE title = 'sencha'"), [["Green", "old"]])
        self.write(till, "DELETE FROM ptwop_conflicts")  # As in SQLite, the van cannot add UNIQUE to duplicates.
        self.sync(van)
        self.upgrade(van, 3)
        self.sync(van)

        before = self.contents(till)
        new = self.device("new")
        for device in (late, new):  # One has none of the rows yet, and one has all.
            self.upgrade(device, 3)
            self.sync(device)
        for device in (till, van, late, new):
            self.assertEqual(self.rows(device, last), expected)
            self.assertEqual(self.rows(device, conflicts), [])
        self.assertEqual(self.contents(till), before)
        clock = till.call("channel.clock", channel="shop")
        self.upgrade(till, 3)
        self.assertEqual(till.call("channel.clock", channel="shop"), clock)

    def fall_behind(self, install, upgrade) -> Daemon:
        """Returns a device that has an orphan in `part`, and has received CONVERT without running it."""
        van = self.device("van")
        for device in (self.till, van):
            install(device)
        self.write(self.till, "INSERT INTO shop_item(id, name, cents) VALUES (7, 'tea', 4)")
        self.sync(van)
        self.write(self.till, "DELETE FROM shop_item WHERE id = 7")
        self.write(van, "INSERT INTO part VALUES (1, 7)")
        upgrade(self.till)
        self.sync(van)
        self.assertIn("app_behind", van.ctl("sql", "shop", PRICES).stderr)
        self.assertEqual(len(self.rows(van, "PRAGMA foreign_key_check")), 1)
        return van

    def contents(self, daemon: Daemon) -> dict:
        names = self.rows(daemon, "SELECT name FROM sqlite_schema WHERE type = 'table'")
        return {name: self.rows(daemon, f"SELECT * FROM {name} ORDER BY 1") for (name,) in names}


class Steps(LifeCycle):
    """A tool whose migrations are the Python texts in VERSIONS. OPERATIONS maps a name to a step, and a query that is true after it.
    REBUILD names one that rebuilds the table."""

    def upgrade(self, daemon: Daemon, version: int) -> None:
        self.migrate(daemon, *self.VERSIONS[:version])

    def test_operations(self) -> None:
        for name, (step, check) in self.OPERATIONS.items():
            with self.subTest(name):
                self.till.call("channel.leave", channel="shop")
                self.till.call("channel.create", name="shop", type="tables", schema="own")
                self.upgrade(self.till, 1)
                self.write(
                    self.till,
                    "INSERT INTO shop_item(name, cents, legacy) VALUES ('tea', 400, 'old')",
                    "UPDATE shop_item SET legacy = 'old'",
                    "CREATE INDEX by_cents ON shop_item(cents)",
                )
                self.migrate(self.till, self.VERSIONS[0], step)
                self.assertEqual(self.rows(self.till, f"SELECT ({check})"), [[1]])
                if "table" not in name:
                    self.assertEqual(self.rows(self.till, "SELECT cents FROM shop_item WHERE cents > 10"), [[400]])

    def test_a_device_that_is_behind_upgrades(self) -> None:
        first = (self.VERSIONS[0], self.sql(PARTS))
        second = (*first, f"{self.sql(PRICES)}\n{self.sql(CONVERT)}\n{self.OPERATIONS[self.REBUILD][0]}")
        van = self.fall_behind(lambda device: self.migrate(device, *first), lambda device: self.migrate(device, *second))
        self.migrate(van, *first)
        self.migrate(van, *second)
        self.assertEqual(self.rows(van, PRICES), [[1000]])

    def test_a_failed_run_leaves_nothing(self) -> None:
        self.upgrade(self.till, 1)
        before = self.contents(self.till)
        for step, message in (
            (self.sql(NEW_KEYS), "OperationalError.*changes their keys"),
            (self.sql("DROP TABLE shop_item") + "\n1 / 0", "ZeroDivision"),
        ):
            self.assertRegex(self.migrate(self.till, *self.VERSIONS[:2], step, fails=True), message)
            self.assertEqual(self.contents(self.till), before)
        self.upgrade(self.till, 3)


def has(name: str) -> str:
    return f"SELECT count(*) FROM sqlite_schema WHERE name = '{name}'"


def column(name: str, condition: str = "1") -> str:
    return f"SELECT count(*) FROM pragma_table_info('shop_item') WHERE name = '{name}' AND {condition}"


def defines(text: str) -> str:
    return f"SELECT count(*) FROM sqlite_schema WHERE sql LIKE '%{text}%'"


def lacks(query: str) -> str:
    return f"NOT ({query})"


class Alembic(Steps, DevicesCase):
    REBUILD = "batch server_default"
    VERSIONS = (
        """t = op.create_table('shop_item', Column('id', Integer, primary_key=True), Column('name', String, nullable=False),
    Column('cents', Integer), Column('legacy', String))
op.bulk_insert(t, [{'name': 'bag', 'cents': 10}])""",
        batch("alter_column('name', new_column_name='title')", "add_column(Column('label', String))")
        + f"op.execute({BACKFILL!r})\n"
        + batch("alter_column('label', nullable=False, server_default='')"),
        batch("drop_column('legacy')", "create_unique_constraint('one_title', ['title'])") + "op.rename_table('shop_item', 'shop_product')",
    )
    OPERATIONS = {
        "create_table": (
            "op.create_table('tag', Column('id', Integer, primary_key=True), Column('name', String, unique=True))",
            has("tag"),
        ),
        "drop_table": ("op.drop_table('shop_item')", lacks(has("shop_item"))),
        "rename_table": ("op.rename_table('shop_item', 'ware')", "SELECT count(*) = 2 FROM ware"),
        "add_column": ("op.add_column('shop_item', Column('size', Integer, nullable=False, server_default='1'))", column("size")),
        "drop_column": ("op.drop_column('shop_item', 'legacy')", lacks(column("legacy"))),
        "rename column": ("op.alter_column('shop_item', 'legacy', new_column_name='note')", "SELECT min(note IS 'old') FROM shop_item"),
        "create_index": ("op.create_index('by_name', 'shop_item', ['name'])", has("by_name")),
        "unique index": ("op.create_index('by_name', 'shop_item', ['name'], unique=True)", defines("UNIQUE")),
        "drop_index": ("op.drop_index('by_cents')", lacks(has("by_cents"))),
        "bulk_insert": (
            "op.bulk_insert(table('shop_item', column('name'), column('cents')), [{'name': 'a', 'cents': 1}, {'name': 'b', 'cents': 2}])",
            "SELECT count(*) = 4 FROM shop_item",
        ),
        "backfill": (
            "op.add_column('shop_item', Column('euros', Float))\nop.execute('UPDATE shop_item SET euros = cents / 100.0')",
            "SELECT max(euros) = 4 FROM shop_item",
        ),
        "batch drop_column": (batch("drop_column('legacy')"), lacks(column("legacy"))),
        "batch rename column": (batch("alter_column('legacy', new_column_name='note')"), "SELECT min(note IS 'old') FROM shop_item"),
        "batch type": (batch("alter_column('cents', type_=Numeric(10, 2))"), column("cents", "type LIKE 'NUMERIC%'")),
        "batch nullable": (batch("alter_column('legacy', nullable=False)"), column("legacy", '"notnull"')),
        "batch server_default": (batch("alter_column('cents', server_default='7')"), column("cents", "dflt_value NOT NULL")),
        "batch unique": (batch("create_unique_constraint('one_name', ['name'])"), defines("one_name")),
        "batch check": (batch("create_check_constraint('positive', 'cents > 0')"), defines("positive")),
        "batch foreign key": (
            batch("add_column(Column('parent', Integer))", "create_foreign_key('to_parent', 'shop_item', ['parent'], ['id'])"),
            defines("to_parent"),
        ),
        "batch drop_constraint": (
            batch("create_unique_constraint('one_name', ['name'])") + batch("drop_constraint('one_name')"),
            lacks(defines("one_name")),
        ),
    }

    def sql(self, text: str) -> str:
        return f"op.execute({text!r})"

    def migrate(self, daemon: Daemon, *steps: str, style: str = "stock", fails: bool = False) -> str:
        python = fixtures.python_with("alembic==1.20.1", "sqlalchemy==2.1.10")
        return self.run_program(daemon, python, TOOLS / "alembic_tool.py", style, *steps, fails=fails)

    def test_other_styles_of_env(self) -> None:
        for version, style in enumerate(("pool", "transactional"), 1):
            self.migrate(self.till, *self.VERSIONS[:version], style=style)
            self.assertIn("their keys", self.migrate(self.till, *self.VERSIONS[:version], self.sql(NEW_KEYS), style=style, fails=True))
            self.assertEqual(self.rows(self.till, "SELECT version_num, cents FROM alembic_version, shop_item"), [[f"v{version}", 10]])


class Peewee(Steps, DevicesCase):
    REBUILD = "alter_column_type"
    VERSIONS = (
        """class Item(Model):
    name, cents, legacy = TextField(), IntegerField(), TextField(null=True)
    class Meta:
        database, table_name = db, 'shop_item'
db.create_tables([Item])
Item.create(name='bag', cents=10)""",
        f"""migrate(m.rename_column('shop_item', 'name', 'title', legacy=True), m.add_column('shop_item', 'label', TextField(null=True)))
db.execute_sql({BACKFILL!r})
migrate(m.alter_column_type('shop_item', 'label', CharField(null=True)))""",
        """with db.atomic():
    migrate(m.drop_column('shop_item', 'legacy', legacy=True), m.add_index('shop_item', ['title'], True))
migrate(m.rename_table('shop_item', 'shop_product'))""",
    )
    OPERATIONS = {
        name: (f"migrate({calls})", check)
        for name, (calls, check) in {
            "add_column": ("m.add_column('shop_item', 'size', IntegerField(null=True))", column("size")),
            "add_column with a default": ("m.add_column('shop_item', 'n', IntegerField(default=3))", "SELECT sum(n) = 6 FROM shop_item"),
            "drop_column": ("m.drop_column('shop_item', 'legacy')", lacks(column("legacy"))),
            "rename_column": ("m.rename_column('shop_item', 'legacy', 'note')", "SELECT min(note IS 'old') FROM shop_item"),
            "add_not_null": ("m.add_not_null('shop_item', 'legacy')", column("legacy", '"notnull"')),
            "drop_not_null": ("m.drop_not_null('shop_item', 'name')", column("name", 'NOT "notnull"')),
            "alter_column_type": ("m.alter_column_type('shop_item', 'name', CharField())", column("name", "type LIKE 'VARCHAR%'")),
            "rename_table": ("m.rename_table('shop_item', 'ware')", "SELECT count(*) = 2 FROM ware"),
            "add_index": ("m.add_index('shop_item', ['name'], True)", defines("UNIQUE")),
            "drop_index": ("m.drop_index('shop_item', 'by_cents')", lacks(has("by_cents"))),
        }.items()
    }

    def sql(self, text: str) -> str:
        return f"db.execute_sql({text!r})"

    def migrate(self, daemon: Daemon, *steps: str, fails: bool = False) -> str:
        return self.run_program(daemon, fixtures.python_with("peewee==4.5.5"), TOOLS / "peewee_tool.py", *steps, fails=fails)


class Admin:
    """A browser that is logged in to the admin at `port`."""

    def __init__(self, port: int) -> None:
        self.url = f"http://127.0.0.1:{port}/admin/"
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
        self.submit("login/?next=/admin/", username="ann", password="secret")

    def get(self, path: str, data: bytes | None = None) -> str:
        with self.opener.open(self.url + path, data, timeout=PATIENCE_S) as response:
            return response.read().decode()

    def submit(self, path: str, **fields: object) -> str:
        token = re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', self.get(path))[1]
        return self.get(path, urllib.parse.urlencode(fields | {"csrfmiddlewaretoken": token}).encode())


class Django(LifeCycle, DevicesCase):
    def command(self, version: int) -> list:
        """Each version has its own copy of the project, without the later migrations."""
        project = self.folder / f"v{version}"
        if not project.exists():
            shutil.copytree(TOOLS, project, ignore=shutil.ignore_patterns(f"000[{version + 1}-9]_*"))
            for name in ("settings.py", "urls.py"):
                shutil.copy(REPO / "tests/support/sites" / name, project)
        return [fixtures.python_with(*web_sites.PACKAGES), "-m", "django"]

    def settings(self, version: int) -> dict:
        path = f"{REPO}/rpc-schema/python:{self.folder}/v{version}"
        return {
            "SHOP_VERSION": str(version),
            "PYTHONPATH": path,
            "DJANGO_SETTINGS_MODULE": "settings",
            "DJANGO_SUPERUSER_PASSWORD": "secret",
        }

    def manage(self, daemon: Daemon, version: int, *arguments: str, fails: bool = False) -> str:
        return self.run_program(daemon, *self.command(version), *arguments, fails=fails, **self.settings(version))

    def upgrade(self, daemon: Daemon, version: int) -> None:
        self.manage(daemon, version, "migrate")

    def serve(self, daemon: Daemon, version: int) -> Admin:
        port = free_port()
        command = [*self.command(version), "runserver", "--noreload", f"127.0.0.1:{port}"]
        environment = self.environment(daemon, **self.settings(version))
        server = subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.stack.callback(server.wait)
        self.stack.callback(server.terminate)

        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        wait_until(listens)
        return Admin(port)

    def test_the_admin_on_two_versions(self) -> None:
        van = self.device("van")
        for device in (self.till, van):
            self.upgrade(device, 1)
        self.manage(self.till, 1, "createsuperuser", "--noinput", "--username=ann", "--email=ann@example.org")
        self.sync(van)
        self.upgrade(self.till, 3)
        self.assertIn("No changes detected", self.manage(self.till, 3, "makemigrations"))
        new, old = self.serve(self.till, 3), self.serve(van, 1)
        new.submit("shop/product/add/", title="tea", cents=400, label="Green")
        old.submit("shop/item/add/", name="rice", cents=200)
        self.sync(van)
        ids = dict(self.rows(van, "SELECT name, id FROM shop_item"))
        old.submit(f"shop/item/{ids['tea']}/change/", name="tea", cents=450)
        new.submit(f"shop/product/{ids['tea']}/change/", title="sencha", cents=400, label="Green")
        new.submit(f"shop/product/{ids['bag']}/delete/", post="yes")
        self.assertIn("already exists", new.submit("shop/product/add/", title="rice", cents=1))
        self.sync(van)
        self.assertIn("2 items", old.get("shop/item/"))
        self.assertIn("Recent actions", old.get(""))
        self.upgrade(van, 3)
        self.sync(van)
        for device in (self.till, van):
            self.assertEqual(self.rows(device, "SELECT title, cents FROM shop_product ORDER BY 1"), [["rice", 200], ["sencha", 450]])
            self.assertEqual(self.rows(device, "SELECT count(*) FROM django_admin_log"), [[5]])
            self.assertEqual(self.rows(device, "SELECT column_name FROM ptwop_conflicts"), [["last_login"]])

    def test_a_failed_run_leaves_nothing(self) -> None:
        self.upgrade(self.till, 1)
        before = self.contents(self.till)
        self.command(2)
        script = """
from django.core.management import call_command
from django.db import connection
try:
    call_command("migrate")
finally:
    assert connection.cursor().execute("PRAGMA foreign_keys").fetchone() == (1,)
    connection.cursor().execute("CREATE TABLE IF NOT EXISTS afterwards(id INTEGER PRIMARY KEY)")
"""
        for sql, message in ((NEW_KEYS, "OperationalError.*changes their keys"), ("DROP TABLE absent", "no such table")):
            (self.folder / "v2/shop/migrations/0003_wrong.py").write_text(
                "from django.db import migrations\nclass Migration(migrations.Migration):\n"
                f"    dependencies, operations = [('shop', '0002_label')], [migrations.RunSQL({sql!r})]"
            )
            self.assertRegex(self.manage(self.till, 2, "shell", "-c", script, fails=True), message)
            self.assertEqual(self.contents(self.till), before | {"afterwards": []})

    def test_a_device_that_is_behind_upgrades(self) -> None:
        def release(name: str, previous: str, operations: str, device: Daemon) -> None:
            self.command(1)
            (self.folder / f"v1/shop/migrations/{name}.py").write_text(
                "from django.db import migrations\nclass Migration(migrations.Migration):\n"
                f"    dependencies, atomic, operations = [('shop', {previous!r})], False, [{operations}]"
            )
            self.upgrade(device, 1)

        convert = f"migrations.RunSQL({PRICES!r}), migrations.RunSQL({CONVERT!r})"
        van = self.fall_behind(
            functools.partial(release, "0002_parts", "0001_initial", f"migrations.RunSQL({PARTS!r})"),
            functools.partial(release, "0003_cents", "0002_parts", convert),
        )
        read = "from shop.models import Item; Item.objects.count()"
        self.assertRegex(self.manage(van, 1, "shell", "-c", read, fails=True), "django.db.utils.OperationalError: .*app_behind")
        self.assertIn("[ ] 0003_cents", self.manage(van, 1, "showmigrations"))
        self.assertIn("0003_cents", self.manage(van, 1, "migrate", "--plan"))
        self.manage(van, 1, "check", "--database=default")
        self.upgrade(van, 1)
        self.assertEqual(self.rows(van, PRICES), [[1000]])

        self.write(self.till, "DELETE FROM part")  # As on SQLite, `sqlmigrate` refuses a database with an orphan.
        release("0004_again", "0003_cents", convert, self.till)
        self.sync(van)
        self.assertIn("app_behind", van.ctl("sql", "shop", PRICES).stderr)
        self.assertIn(CONVERT, self.manage(van, 1, "sqlmigrate", "shop", "0004"))

    def test_migrating_backwards(self) -> None:
        self.upgrade(self.till, 3)
        self.write(self.till, "UPDATE shop_product SET title = 'sack'")
        self.manage(self.till, 3, "migrate", "shop", "0002")
        self.assertEqual(self.rows(self.till, "SELECT title, cents FROM shop_item"), [["sack", 10]])


class Tutorial(ConsoleCase):
    def test_django_on_two_devices(self) -> None:
        python = self.folder / "bin/python3"
        python.write_text(f'#!/bin/sh\nPYTHONPATH={REPO}/rpc-schema/python exec {fixtures.python_with(*web_sites.PACKAGES)} -B "$@"\n')
        python.chmod(0o755)
        machines = {name: Machine(self, name, node) for name, node in zip(("till", "van"), self.nodes)}
        for block in re.findall(r"^```\w+\n.*?^```", (MANUAL / "start-django.md").read_text(), re.DOTALL | re.MULTILINE):
            if file := re.fullmatch(r"```python\n# (At the end of )?(\S+)\n(.*)```", block, re.DOTALL):
                with (self.folder / file[2]).open("a" if file[1] else "w") as out:
                    out.write(file[3])
            for step in steps_of(block):
                self.take(step, machines[step.machine])


if __name__ == "__main__":
    unittest.main()
