#!/bin/sh
# Converts a `sql` channel to `schema=own`, repeats the import, and adds a second file.
set -eu

for name in old prices; do ptwopctl channel create $name sql; done
ptwopctl sql old "create table item(id integer primary key, name unique); create table event(what);
  create trigger added after insert on item begin insert into event values (new.name); end;
  insert into item values (1, 'tea'); pragma user_version = 3"
ptwopctl sql prices "create table price(item primary key, cents); insert into price values ('tea', 400); pragma user_version = 3"
for name in old prices; do ptwopctl sql export $name "$PWD/$name.db"; done

ptwopctl channel create shop tables schema=own
ptwopctl sql import shop "$PWD/old.db"
ptwopctl sql shop "update item set name = 'gin'"
ptwopctl sql import shop "$PWD/old.db" replace=true
ptwopctl sql import shop "$PWD/prices.db"
ptwopctl sql shop "insert into item(name) values ('rice')"
test "$(ptwopctl --raw sql shop 'select count(*) from event')" = 2
test "$(ptwopctl --raw sql shop 'select cents from item join price on item = name')" = 400
test "$(ptwopctl --raw sql shop 'pragma user_version')" = 3
