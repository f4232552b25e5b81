"""Imports the cursor's class from the module that its repr named."""

from ptwop import Client, dbapi
from ptwop.cursor import Cursor


class Scalars(Cursor):
    def scalar(self, sql):
        return self.execute(sql).fetchone()[0]


Client().channel.create("shop", "sql")
db = dbapi.connect("shop")
assert Cursor is dbapi.Cursor
assert isinstance(db.execute("select 1"), Cursor)
assert db.cursor(Scalars).scalar("select 7") == 7
