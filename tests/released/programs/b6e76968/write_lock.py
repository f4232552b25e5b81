"""An IMMEDIATE transaction keeps the write lock while it is idle."""

from ptwop import Client, dbapi

Client().channel.create("shop", "sql")
holder, other = dbapi.connect("shop", isolation_level="IMMEDIATE"), dbapi.connect("shop", isolation_level=None, timeout=1.5)
other.execute("create table item(n)")
holder.execute("insert into item values (1)")
try:
    other.execute("insert into item values (2)")
except dbapi.OperationalError as error:
    assert "database is locked" in str(error), error
holder.commit()
assert holder.execute("select n from item").fetchall() == [(1,)]
