#!/bin/sh
# Revokes an absent member and reverts a channel. Neither `call` nor --yes asks a question.
set -eu

member=did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK
ptwopctl channel create notes kv
for flag in --yes --json; do
  ptwopctl channel grant notes $member write
  ptwopctl $flag call channel.revoke "{\"channel\":\"notes\",\"id\":\"$member\"}"
done

ptwopctl kv put notes colour blue
ptwopctl channel revert notes 1d --yes
test "$(ptwopctl --raw --default none kv get notes colour)" = none
