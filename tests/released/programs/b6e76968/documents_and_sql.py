"""Stores documents, queries them, and uses a `sql` channel through the DB-API module."""

import ptwop
from ptwop import dbapi

db = ptwop.Client()
db.channel.create("config", "doc")
db.doc.put("config", "web", {"port": 80, "key": b"\x00\x01"})
assert db.doc.get("config", "web")["value"] == {"port": 80, "key": b"\x00\x01"}
assert db.query.run("select id from config where value ->> 'port' = 80")["rows"] == [["web"]]
try:
    db.doc.get("config", "mail")
except ptwop.errors.NotFound:
    pass
else:
    raise AssertionError("a missing document was found")

db.channel.create("shop", "sql")
shop = dbapi.connect("shop")
shop.execute("create table item(name text primary key)")
shop.executemany("insert into item values (?)", [("tea",), ("milk",)])
shop.commit()
shop.execute("delete from item")
shop.rollback()
assert shop.execute("select name from item order by name").fetchall() == [("milk",), ("tea",)]
