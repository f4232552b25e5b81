"""Uses the Python helper for `live testing`. program.mjs and program_test.go do the same."""

import os
import sys

from ptwop import testing

TAGS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) INSERT INTO tag(name) SELECT i FROM n"

if os.environ["SCENARIO"] == "pair":
    with testing.start_pair("shop", os.environ["TYPE"], schema="own") as pair:
        for device in (pair.a, pair.b):
            device.sql.exec("shop", [{"sql": "CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE)"}, {"sql": TAGS}])
        pair.sync()
        a, b = (device.sql.query("shop", "SELECT * FROM tag ORDER BY id")["rows"] for device in (pair.a, pair.b))
        assert a == b and len(a) == 50
        a, b = (sorted(device.channel.clock("shop")["at"]) for device in (pair.a, pair.b))
        assert a == b
    assert not os.listdir(os.environ["TMPDIR"])
else:
    daemon = testing.start_daemon()
    assert daemon.channel.list()["channels"] == []
    print(daemon.socket, flush=True)
    assert sys.stdin.readline() == "pass\n"
