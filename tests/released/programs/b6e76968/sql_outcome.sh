#!/bin/sh
# Calls `sql outcome`, also when a channel has that name.
set -eu

ptwopctl channel create shop sql
ptwopctl channel create outcome sql
ptwopctl sql shop 'create table item(n)'
tx=$(ptwopctl --json sql begin shop immediate=true | cut -d '"' -f 4)
ptwopctl sql exec shop '[{"sql":"insert into item values (1)"}]' "tx=$tx"
ptwopctl sql commit "$tx"
ptwopctl --json sql outcome shop "$tx" | grep -F '"committed":true'
ptwopctl --json sql outcome channel=shop "tx=$tx" | grep -F '"committed":true'
test "$(ptwopctl --raw sql channel=outcome 'select 5')" = 5
