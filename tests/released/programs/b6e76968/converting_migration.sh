#!/bin/sh
# A migration converts values and deletes rows, and generated keys keep the order of insertion.
set -eu

ptwopctl channel create shop tables schema=own
ptwopctl sql shop --migration "create table item(id integer primary key, name, price); pragma user_version = 1"
for values in "'tea', 4" "'gin', 0" "'rice', 2"; do
  ptwopctl sql shop "insert into item(name, price) values ($values)"
done
ptwopctl sql shop --migration "begin; delete from item where price = 0; update item set price = price * 100;
  pragma user_version = 2; commit"
test "$(ptwopctl --raw sql shop 'select group_concat(name || price) from (select * from item order by id)')" = tea400,rice200
test "$(ptwopctl --raw sql shop 'select count(*) from ptwop_conflicts')" = 0
