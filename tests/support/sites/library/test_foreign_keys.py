import io
import json
from unittest import mock

from django.core.management import call_command
from django.core.management.color import no_style
from django.db import IntegrityError, OperationalError, connection, transaction
from django.test import TransactionTestCase
from ptwop import Disconnected
from ptwop.methods import Sql

from library.models import Book


def load(*books):
    fixture = [{"model": "library.book", "pk": pk, "fields": fields} for pk, fields in enumerate(books, 7)]
    with mock.patch("sys.stdin", io.StringIO(json.dumps(fixture))):
        call_command("loaddata", "-", format="json", verbosity=0)


def failing(method):
    return mock.patch.object(Sql, method, side_effect=Disconnected("Lost", sent=False))


class ForeignKeys(TransactionTestCase):
    def tearDown(self):
        self.addCleanup(connection.close)
        self.assertRaises(IntegrityError, Book.objects.create, sequel_id=99)

    def test_a_bad_row_is_named(self):
        self.assertRaisesRegex(IntegrityError, "pk=8", load, {}, {"text": None})
        self.assertRaisesRegex(IntegrityError, "primary key '7'", load, {"sequel": 99})
        self.assertEqual(Book.objects.count(), 0)

    def test_a_bad_row_in_an_outer_block(self):
        with self.assertRaisesMessage(IntegrityError, "FOREIGN KEY"), transaction.atomic():
            self.assertRaisesRegex(IntegrityError, "pk=7", load, {"text": None})
            Book.objects.create(sequel_id=99)

    def test_an_orphan_in_a_many_to_many_field(self):
        self.assertRaises(IntegrityError, load, {"cites": [99]})

    def test_a_cascading_flush_finds_the_tables_that_refer_to_one(self):
        with connection.cursor() as cursor:
            for name, columns in (
                ("note", "id PRIMARY KEY, book REFERENCES LIBRARY_BOOK"),
                ("reply", "note REFERENCES [note]"),
                ("other", "id"),
            ):
                cursor.execute(f"CREATE TABLE {name}({columns})")
                self.addCleanup(lambda name=name: connection.cursor().execute(f"DROP TABLE {name}"))
        self.assertCountEqual(
            connection.ops.sql_flush(no_style(), ["library_book"], allow_cascade=True),
            [f'DELETE FROM "{name}";' for name in ("library_book", "library_book_cites", "note", "reply")],
        )

    def test_forward_references(self):
        load({"sequel": 8, "cites": [8]}, {})
        with transaction.atomic(), connection.constraint_checks_disabled():  # This key is not declared as deferred.
            connection.cursor().execute("INSERT INTO codes VALUES ('a', 'b')").execute("INSERT INTO codes VALUES ('b', NULL)")

    def test_checks_that_were_off_before_a_block_stay_off(self):
        with connection.constraint_checks_disabled(), transaction.atomic():
            with connection.schema_editor():
                pass
            Book.objects.create(sequel_id=99)

    def test_a_failed_block(self):
        with transaction.atomic():
            connection.disable_constraint_checking()
            self.assertRaises(IntegrityError, Book.objects.create, text=None)
            connection.enable_constraint_checking()

    def test_a_lost_transaction(self):
        with self.assertRaises(OperationalError), transaction.atomic():
            connection.disable_constraint_checking()
            with mock.patch.object(Sql, "exec", side_effect=KeyboardInterrupt):
                self.assertRaises(KeyboardInterrupt, Book.objects.update, text="")
            connection.enable_constraint_checking()

    def test_a_migration_that_cannot_begin(self):
        with self.assertRaises(OperationalError), failing("begin"), connection.schema_editor():
            pass

    def test_a_migration_that_cannot_commit(self):
        with self.assertRaises(OperationalError), failing("commit"), connection.schema_editor():
            pass
