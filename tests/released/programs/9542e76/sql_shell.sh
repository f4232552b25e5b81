#!/bin/sh
# Uses the SQL shell on channels that are named like the methods of later releases.
set -eu

methods=$(ptwopctl --json rpc discover | grep -o '"name":"sql\.[a-z_]*"' | cut -d . -f 2 | tr -d '"')
echo "$methods" | grep -x outcome
for name in shop $methods; do
  case $name in begin | commit | exec | export | import | migrate | partitions | place | query | rollback) continue ;; esac
  ptwopctl channel create "$name" sql
  ptwopctl sql "$name" 'create table item(n)'
  echo 'insert into item values (1), (2);' | ptwopctl sql "$name"
  test "$(ptwopctl --raw sql "$name" 'select sum(n) from item')" = 3
done
ptwopctl sql partitions shop
ptwopctl sql query shop 'select count(*) from item' | grep -F '"rows":[[2]]'
