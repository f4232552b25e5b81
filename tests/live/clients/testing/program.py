"""Uses the Python helper for `live testing_helpers`. program.mjs and program_test.go do the same."""

import os
import sys

from ptwop import dbapi, testing

TAGS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) INSERT INTO tag(name) SELECT i FROM n"
ROUNDS = 100


def check_order(kind: str) -> None:
    """In each round, one device writes a value three times, and then the other one does once."""
    with testing.start_pair("c", kind) as pair:
        devices = [pair.a, pair.b]
        if kind == "tables":
            databases = [dbapi.connect("c", socket=device.socket, isolation_level=None) for device in devices]
            databases[0].execute("CREATE TABLE t(id INTEGER PRIMARY KEY, value)")
            pair.sync()
        for n in range(ROUNDS):
            for device, value in ((n % 2, "a"), (n % 2, "b"), (n % 2, "c"), (1 - n % 2, "last")):
                if kind == "tables":
                    databases[device].execute("REPLACE INTO t VALUES (?, ?)", (n, value))
                else:
                    devices[device].kv.put("c", str(n), value)
        pair.sync()
        if kind == "tables":
            values = [value for (value,) in databases[0].execute("SELECT value FROM t")]
        else:
            values = [pair.a.kv.get("c", str(n))["value"] for n in range(ROUNDS)]
        assert values == ["last"] * ROUNDS, values


if os.environ["SCENARIO"] == "order":
    check_order(os.environ["TYPE"])
elif os.environ["SCENARIO"] == "pair":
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
