#!/bin/sh
# Revokes an absent member and reverts a channel. With --yes, ptwopctl asks no question.
set -eu

member=did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK
ptwopctl channel create notes kv
ptwopctl channel grant notes $member write
ptwopctl --yes call channel.revoke "{\"channel\":\"notes\",\"id\":\"$member\"}"

ptwopctl kv put notes colour blue
ptwopctl channel revert notes 1d --yes
test "$(ptwopctl --raw --default none kv get notes colour)" = none
