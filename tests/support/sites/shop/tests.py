"""What `manage.py test` runs in `live django`."""

import datetime
import decimal

from django.contrib.auth.models import Permission, User
from django.db import IntegrityError, connection, transaction
from django.db.models import Count, F, StdDev, Sum
from django.db.models.functions import TruncMonth
from django.test import TestCase, TransactionTestCase
from django.test.utils import CaptureQueriesContext

from shop.models import Customer, Order

NEW_YEAR = datetime.datetime(2024, 12, 31, 23, 30, tzinfo=datetime.UTC)  # Already 2025 in Berlin.


class Queries(TestCase):
    @classmethod
    def setUpTestData(cls):
        cls.ada = Customer.objects.create(name="ada")
        Order.objects.bulk_create(
            [
                Order(customer=cls.ada, placed=NEW_YEAR, total="1.50", paid=True, details={"items": ["tea"]}, receipt=b"\0\xff"),
                Order(customer=cls.ada, placed=NEW_YEAR + datetime.timedelta(days=40), total="3.50"),
            ]
        )

    def test_migrated_rows_are_there(self):
        self.assertTrue(Permission.objects.filter(codename="add_order").exists())

    def test_types(self):
        order = Order.objects.get(details__items__0="tea")
        self.assertEqual((order.placed, order.total, order.receipt), (NEW_YEAR, decimal.Decimal("1.50"), b"\0\xff"))
        self.assertIs(order.paid, True)

    def test_date_lookups(self):
        self.assertEqual(Order.objects.filter(placed__date=datetime.date(2025, 1, 1), placed__hour=0, placed__week_day=4).count(), 1)
        months = Order.objects.values(month=TruncMonth("placed")).annotate(n=Count("id")).order_by("month")
        self.assertEqual([(row["month"].month, row["n"]) for row in months], [(1, 1), (2, 1)])
        self.assertEqual(Order.objects.filter(placed__month=2).update(placed=F("placed") + datetime.timedelta(days=30)), 1)
        self.assertEqual([day.month for day in Order.objects.datetimes("placed", "month")], [1, 3])

    def test_functions(self):
        self.assertEqual(Customer.objects.get(name__iregex="^A.a$"), self.ada)
        self.assertEqual(Order.objects.aggregate(sum=Sum("total"), spread=StdDev("total")), {"sum": 5, "spread": 1})

    def test_placeholders(self):
        with CaptureQueriesContext(connection) as log, connection.cursor() as cursor:
            self.assertEqual(cursor.execute("SELECT %s || '%%', %s", ["it's", b"\1"]).fetchone(), ("it's%", b"\1"))
            self.assertEqual(cursor.execute("SELECT '%s'").fetchone(), ("%s",))
            cursor.executemany("INSERT INTO shop_customer(name) VALUES (%(name)s)", ({"name": name} for name in "xy"))
            cursor.executemany("INSERT INTO shop_customer(name) VALUES (%s)", [])
        self.assertEqual(log[0]["sql"], "SELECT 'it''s' || '%', X'01'")
        self.assertEqual(Customer.objects.count(), 3)

    def test_admin(self):
        User.objects.create_superuser("root", password="secret")
        self.assertRedirects(self.client.post("/admin/login/?next=/admin/", {"username": "root", "password": "secret"}), "/admin/")
        self.assertContains(self.client.get("/admin/shop/order/?placed__year=2025"), "February 2025")
        self.assertRedirects(self.client.post("/admin/shop/customer/add/", {"name": "bob"}), "/admin/shop/customer/")
        self.assertContains(self.client.get("/admin/shop/customer/?q=bo"), "1 result")
        self.client.post(f"/admin/shop/customer/{self.ada.pk}/delete/", {"post": "yes"})
        self.assertEqual(Order.objects.count(), 0)


class Transactions(TransactionTestCase):
    def test_savepoints(self):
        with transaction.atomic():
            Customer.objects.create(name="kept")
            with self.assertRaises(IntegrityError), transaction.atomic():
                Customer.objects.create(name="undone")
                Customer.objects.create(name="kept")
            Customer.objects.create(name="later")
        with self.assertRaises(KeyError), transaction.atomic():
            Customer.objects.all().delete()
            raise KeyError
        self.assertCountEqual(Customer.objects.values_list("name", flat=True), ["kept", "later"])

    def test_foreign_keys_are_checked_at_commit(self):
        with transaction.atomic():
            Order.objects.create(customer_id=70, placed=NEW_YEAR)
            Customer.objects.create(id=70, name="late")
        with self.assertRaises(IntegrityError), transaction.atomic():
            Order.objects.create(customer_id=71, placed=NEW_YEAR)
        self.assertEqual(Order.objects.count(), 1)
