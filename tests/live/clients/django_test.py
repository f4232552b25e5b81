"""Django's migrations, ORM, admin and management commands on a `sql` channel, also on two daemons and without a quorum. Needs PyPI.

Run it when you change `rpc-schema/python/ptwop/django`, `ptwop.dbapi`.
"""

import concurrent.futures
import json
import re
import subprocess

import fixtures
import voters
from daemon import REPO
from web_sites import LIMIT_S, PYTEST, Sites

REBUILD = """
from django.db import migrations, models

class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [migrations.AlterField("customer", "name", models.CharField(max_length=80, unique=True)),
                  migrations.RunSQL("INSERT INTO shop_customer(name) VALUES ('migrated')"),
                  migrations.RunSQL(%r)]
"""
INDEX_ON_FUNCTION = """
from django.db import connection
from django.db.models import Index, functions
with connection.schema_editor() as editor:
    editor.add_index(Order, Index(functions.ExtractMonth("placed"), name="by_month"))
"""
# Another machine inserts a row while a block is open. The block commits unless its own new row would get another key.
CONFLICTS = """
from django.db import OperationalError, transaction
from ptwop import dbapi
other = dbapi.connect("shop", socket=%r, timeout=60, isolation_level=None)
with transaction.atomic():
    Order.objects.update(paid=True)
    other.execute("INSERT INTO shop_customer(name) VALUES ('first')")
try:
    with transaction.atomic():
        Customer.objects.create(name="lost")
        other.execute("INSERT INTO shop_customer(name) VALUES ('second')")
except OperationalError:
    print(Order.objects.get().paid, *Customer.objects.order_by("id").values_list("name", flat=True))
"""
ORDERS = "print(list(Order.objects.filter(placed__month=2).values_list('customer__name', flat=True)))"
CONTENTLESS = """
from django.db import migrations

class Migration(migrations.Migration):
    dependencies = [("library", "0001_search")]
    operations = [migrations.RunSQL("INSERT INTO contentless(rowid, body) VALUES (3, 'tea')")]
"""


class Commands(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.sites = Sites(self.folder)

    def shell(self, daemon, code, **more):
        return self.sites.manage(daemon, "shell", "-v0", "-c", code, **more)

    def test_the_test_command(self):
        daemon = self.daemon("d", None)
        daemon.call("channel.create", name="shop", type="sql")

        def channels():
            return [channel["name"] for channel in daemon.call("channel.list")["channels"]]

        self.sites.manage(daemon, "makemigrations", "shop")
        self.assertIn("Ran 8 tests", self.sites.manage(daemon, "test", "shop", "--keepdb"))
        self.assertIn("cancelled", self.sites.manage(daemon, "test", "shop", stdin="no\n", fails=True))
        self.assertEqual(channels(), ["shop", "test_shop"])
        self.assertIn("Ran 8 tests", self.sites.manage(daemon, "test", "shop", "--noinput", "--parallel=2"))
        self.assertEqual(channels(), ["shop"])
        self.assertEqual(daemon.call("sql.query", channel="shop", sql="SELECT name FROM sqlite_master")["rows"], [])

    def library(self, *arguments, **environment):
        """Runs tests of the app `library`."""
        daemon = self.daemon("d", None)
        daemon.call("channel.create", name="shop", type="sql")
        self.sites.manage(daemon, "makemigrations", "library", "--settings=library.settings")
        self.assertRegex(self.sites.manage(daemon, "test", "--settings=library.settings", *arguments, **environment), "Ran [1-9]")
        self.assertEqual([channel["name"] for channel in daemon.call("channel.list")["channels"]], ["shop"])

    def test_large_batches(self):
        self.library("library.test_sizes")

    def test_foreign_keys_stay_on(self):
        self.library("library.test_foreign_keys")

    def test_parallel_tests_with_virtual_tables(self):
        self.library("library.test_clones", "--parallel=2", CONTENTLESS_ROWS="0")

    def test_parallel_tests_with_an_index_that_cannot_be_copied(self):
        (self.sites.folder / "library/migrations/0002_contentless.py").write_text(CONTENTLESS)
        self.library("library.test_clones", "--parallel=2", CONTENTLESS_ROWS="1")

    def test_machines_that_migrate_at_once_take_turns(self):
        daemons = [self.daemon(f"d{number}", node) for number, node in enumerate(voters.start_nodes(self.stack, self.folder, count=2))]
        voters.begin(daemons, "shop", "sql")
        voters.begin(daemons, "locks", "raft")
        (line,) = re.findall("^ptwopctl lock .*", (REPO / "rpc-schema/python/django.md").read_text(), re.MULTILINE)
        (self.sites.folder / "manage.py").write_text("from django.core import management\nmanagement.execute_from_command_line()\n")
        self.sites.manage(daemons[0], "makemigrations", "shop")

        def deploy(daemon):
            environment = self.sites.environment(daemon)
            environment["PATH"] = f"{self.sites.python.parent}:{environment['PATH']}"
            return subprocess.check_output(line.split(), cwd=self.sites.folder, env=environment, text=True, timeout=LIMIT_S)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            outputs = list(pool.map(deploy, daemons))
        self.assertEqual(sorted("No migrations to apply" in output for output in outputs), [False, True], outputs)

    def test_two_machines(self):
        a, b = (self.daemon(f"d{number}", node) for number, node in enumerate(voters.start_nodes(self.stack, self.folder, count=2)))
        voters.begin([a, b], "shop", "sql")
        manage = self.sites.manage
        manage(a, "makemigrations", "shop")
        manage(a, "migrate")
        self.shell(a, "Order.objects.create(customer=Customer.objects.create(name='ada'), placed='2025-02-03 04:05Z')")

        # A migration is atomic, and rebuilding a table keeps the rows that refer to it.
        migration = self.sites.folder / "shop/migrations/0002_rebuild.py"
        migration.write_text(REBUILD % "SELECT * FROM missing")
        self.assertIn("no such table: missing", manage(b, "migrate", fails=True))
        migration.write_text(REBUILD % "SELECT 1")
        self.assertIn("Applying shop.0002_rebuild... OK", manage(b, "migrate"))
        self.assertEqual(self.shell(b, ORDERS), "['ada']\n")
        self.assertIn("name = models.CharField(unique=True, max_length=80)", manage(a, "inspectdb", "shop_customer"))
        self.assertEqual(manage(b, "dbshell", "--", "--raw", stdin="SELECT name FROM shop_customer ORDER BY id;"), "ada\nmigrated\n")
        self.assertRegex(self.shell(a, INDEX_ON_FUNCTION, fails=True), "OperationalError: .*django_datetime_extract")
        self.assertEqual(self.shell(a, CONFLICTS % str(b.socket_path)), "True ada migrated first second\n")

        a.kill()
        self.assertIn("django.db.utils.OperationalError", self.shell(b, ORDERS, fails=True, SITE_OPTIONS=json.dumps({"timeout": 1})))
        stale = json.dumps({"stale": True, "socket": str(b.socket_path), "partition": "main"})
        self.assertEqual(self.shell(a, ORDERS, SITE_OPTIONS=stale), "['ada']\n")
        self.assertEqual(manage(a, "dbshell", "--", "--raw", "SELECT count(*) FROM shop_order", SITE_OPTIONS=stale), "1\n")


class OwnSchema(fixtures.FolderCase):
    """The test databases of a project whose channel has `schema=own`."""

    TESTS, HINT = ("shop.tests", "shop.own_schema"), 'Add "TEST": {"SCHEMA": "own"} to DATABASES["default"]'

    def setUp(self):
        super().setUp()
        self.sites, self.device = Sites(self.folder), self.daemon("d", None)
        self.device.call("channel.create", name="shop", type="tables", schema="own")

    def run_tests(self, *arguments, fails=False, **test):
        return self.sites.manage(self.device, "test", "--noinput", *arguments, fails=fails, SITE_TEST=json.dumps(test))

    def run_pytest(self, *arguments, **test):
        self.sites.python = fixtures.python_with(*PYTEST)
        return self.sites.run(self.device, "-m", "pytest", "-Werror", *arguments, SITE_TEST=json.dumps(test))

    def channels(self):
        return {channel["name"]: channel["type"] for channel in self.device.call("channel.list")["channels"]}

    def test_with_migrations(self):
        self.sites.manage(self.device, "makemigrations", "shop")
        for options in (["--keepdb"], ["--keepdb", "--parallel=2"], ["--parallel=2"]):
            output = self.run_tests(*self.TESTS, *options, SCHEMA="own")
            self.assertIn("Ran 14 tests", output)
            self.assertNotIn(self.HINT, output)
            self.assertEqual(self.channels().get("test_shop"), "tables" if "--keepdb" in options else None)
        self.assertEqual(self.channels(), {"shop": "tables"})
        self.assertEqual(self.device.call("sql.query", channel="shop", sql="SELECT name FROM sqlite_master")["rows"], [])

    def test_without_migrations(self):
        for test in ({}, {"MIGRATE": False}):
            self.assertIn("Ran 6 tests", self.run_tests("shop.own_schema", SCHEMA="own", **test))

    def test_pytest(self):
        self.sites.manage(self.device, "makemigrations", "shop")
        for options in (["--reuse-db"], ["--create-db", "--no-migrations"]):
            self.assertIn("6 passed", self.run_pytest("shop/own_schema.py", *options, SCHEMA="own"))
        self.assertEqual(self.channels(), {"shop": "tables"})
        self.assertIn(self.HINT, self.run_pytest("shop/tests.py::Transactions"))

    def test_the_hint_and_the_refusals(self):
        one = "shop.tests.Transactions.test_savepoints"
        self.assertIn(self.HINT, self.run_tests(one, "--keepdb"))
        self.assertNotIn(self.HINT, self.run_tests(one, "--keepdb", SCHEMA=None))
        self.assertIn("once without --keepdb", self.run_tests(one, "--keepdb", fails=True, SCHEMA="own"))
        self.assertIn('must be "own" or None', self.run_tests(one, fails=True, SCHEMA="shared"))
        self.assertEqual(self.channels(), {"shop": "tables", "test_shop": "sql"})
        self.device.call("channel.leave", channel="shop")
        self.assertNotIn(self.HINT, self.run_tests(one, "--keepdb"))
