#!/bin/sh
# Writes and reads each type of channel, and tells a missing key from a failure.
set -eu

ptwopctl channel create notes kv
ptwopctl kv put notes colour blue
test "$(ptwopctl --raw kv get notes colour)" = blue
ptwopctl call kv.get '{"channel":"notes","key":"colour"}' | grep -F '"value":"blue"'
ptwopctl kv del notes colour
test "$(ptwopctl --raw --default none kv get notes colour)" = none

ptwopctl channel create events log
id=$(ptwopctl --raw log add events started)
test "$(ptwopctl --raw log get events "$id")" = started

ptwopctl channel create hits count
ptwopctl count add hits key=home by=2
ptwopctl count add hits key=home by=3
test "$(ptwopctl --raw count get hits home)" = 5
