"""What `live django` runs on a test database with `schema=own`."""

from django.contrib.auth.models import Permission
from django.core.management import call_command
from django.db import NotSupportedError, connection
from django.test import TestCase, TransactionTestCase

from shop.models import Customer


class Isolated:
    """Each test starts with the fixture and the rows that `migrate` inserts."""

    fixtures = ("customers",)

    def test_first(self):
        self.assertEqual(list(Customer.objects.values_list("id", "name")), [(1, "loaded")])
        self.assertTrue(Permission.objects.filter(codename="add_order").exists())
        self.assertGreater(Customer.objects.create(name="new").pk, 2)
        Customer.objects.filter(pk=1).delete()
        self.assertEqual(connection.cursor().execute("SELECT * FROM ptwop_conflicts").fetchall(), [])

    test_second = test_first


class RolledBack(Isolated, TestCase):
    def test_the_transaction_is_not_replayed_after_a_minute(self):
        self.assertTrue(connection.connection._is_immediate)


class Flushed(Isolated, TransactionTestCase):
    def test_sequences(self):
        with self.assertRaisesRegex(NotSupportedError, "Remove reset_sequences"):
            self._reset_sequences("default")
        call_command("flush", interactive=False)
        self.assertFalse(Customer.objects.exists())
