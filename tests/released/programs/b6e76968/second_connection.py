"""A job in a plain transaction reports its progress on a second connection."""

from ptwop import Client, dbapi

Client().channel.create("shop", "sql")
job, monitor = dbapi.connect("shop"), dbapi.connect("shop", isolation_level=None)
monitor.executescript("create table item(name text primary key) without rowid; create table progress(n integer)")
for n in range(2):
    job.execute("insert into item values (?)", [f"item {n}"])
    monitor.execute("insert into progress values (?)", [n])
job.commit()
assert monitor.execute("select (select count(*) from item), count(*) from progress").fetchone() == (2, 2)
