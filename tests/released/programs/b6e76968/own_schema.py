"""Migrates a channel with `schema=own`, whose trigger and UNIQUE constraint then work as in SQLite."""

import contextlib

from ptwop import Client, dbapi

Client().channel.create("shop", "tables", schema="own")
db = dbapi.connect("shop")
with db.migration():
    db.execute("create table item(id integer primary key, name unique)")
    db.execute("create table event(what)")
    db.execute("create trigger added after insert on item begin insert into event values (new.name); end")
    db.execute("pragma user_version = 1")
with db:
    db.execute("insert into item(name) values ('tea')")
with contextlib.suppress(dbapi.IntegrityError), db:
    db.execute("insert into item(name) values ('tea')")

with contextlib.closing(dbapi.connect("shop", migration=True)) as upgrade:
    upgrade.executescript("alter table item rename name to title; alter table item add cents default 0; pragma user_version = 2")
assert db.execute("select title, cents from item").fetchall() == [("tea", 0)]
assert db.execute("select what from event").fetchall() == [("tea",)]
assert db.execute("pragma user_version").fetchone() == (2,)
