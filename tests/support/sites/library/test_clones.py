import os

from django.db import connection
from django.test import TestCase


def rows(sql):
    return connection.cursor().execute(sql).fetchall()


class Clones(TestCase):
    def test_virtual_tables(self):
        self.assertRegex(connection.settings_dict["NAME"], "^test_shop_[12]$")
        rows("INSERT INTO pages VALUES ('tea')")
        self.assertEqual(rows("SELECT * FROM hits"), [(7, "green [teas]"), (8, "[tea]")])
        self.assertEqual(rows("SELECT term FROM terms"), [("green",), ("tea",)])
        self.assertEqual(rows("SELECT * FROM external('green')"), [])
        self.assertEqual(len(rows("SELECT rowid FROM contentless('tea')")), int(os.environ["CONTENTLESS_ROWS"]))
        self.assertEqual(rows("SELECT * FROM shelves WHERE low < 2"), [(4, 1.5, 2.5, "top")])

    def test_ordinary_tables(self):
        self.assertEqual(rows("SELECT rowid, size FROM pages"), [(7, 10)])
        self.assertEqual(rows("SELECT * FROM codes"), [(1, b"\0\xff"), (b"\0\xff", None)])
        rows("INSERT INTO tickets DEFAULT VALUES")
        self.assertEqual(rows("SELECT id FROM tickets"), [(2,), (10,)])


class SecondWorker(Clones):
    """Django starts at most one worker per class."""
