#!/bin/sh
# Runs scripts in the SQL shell, and calls two methods of `sql`.
set -eu

ptwopctl channel create shop sql
ptwopctl sql shop 'create table item(n)'
echo 'insert into item values (1), (2);' | ptwopctl sql shop
test "$(ptwopctl --raw sql shop 'select sum(n) from item')" = 3
ptwopctl sql partitions shop
ptwopctl sql query shop 'select count(*) from item' | grep -F '"rows":[[2]]'
