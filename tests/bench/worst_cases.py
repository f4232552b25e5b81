"""The cost of inputs that a naive implementation handles in quadratic time, or too late.

A scenario gets a fresh daemon with channels named after their types. It yields rows of a
description, the measured seconds and the goal in seconds.
"""

import itertools
import socket
import statistics
import time

import slow_sql
from daemon import PATIENCE_S, Daemon, RpcError

LIMIT_MS = 600_000


def cpu_of(daemon, calls, error=None):
    """Returns the daemon's CPU seconds for `calls`. Each must succeed, or fail with `error`."""
    before = daemon.cpu_seconds()
    with daemon.connect(validate=False, timeout_s=LIMIT_MS / 1000) as connection:
        for outcome in connection.pipeline(calls, window=1):
            kind = outcome.data["kind"] if isinstance(outcome, RpcError) else None
            assert kind == error, f"expected {error or 'success'}, got {str(outcome)[:200]}"
    return daemon.cpu_seconds() - before


def call(method, **params):
    """Returns a call on the channel of the method's type."""
    noun = method.partition(".")[0]
    return method, params if noun == "query" else {"channel": noun, **params}


def execute(sql, **params):
    return call("sql.exec", statements=[{"sql": sql}], **{"timeout_ms": LIMIT_MS} | params)


def parsing(daemon):
    names = {f"name {number}": number for number in range(60_000)}
    yield (
        "two requests with 60,000 names",
        cpu_of(daemon, [("kv.get", names)] * 2, "invalid_params"),
        3,
    )

    before = daemon.cpu_seconds()
    with daemon.connect() as connection:
        connection.send(b'{"jsonrpc":"2.0","id":1,"method":"system.ready"')
        for _ in range(4000):
            connection.send(b" " * 1000)
        connection.send(b"}\n")
        assert connection.read_reply()["result"]["ready"]
    yield "a request of 4 MB in 4,000 pieces", daemon.cpu_seconds() - before, 5


def many_fields(daemon):
    fields = [f"f{number}" for number in range(40_000)]
    patches = (
        dict.fromkeys(fields, 0),
        dict.fromkeys(fields[20_000:], 1),
        dict.fromkeys(fields[::2]),
    )
    calls = [call("doc.patch", id="d", patch=patch) for patch in patches] + [call("doc.get", id="d")]
    yield "three patches and a read of 40,000 fields", cpu_of(daemon, calls), 10


def deleted_keys(daemon):
    keys = [f"k{number:05}" for number in range(30_000)]
    for kind, field in (("kv", "key"), ("doc", "id")):
        ops = [{"put": {field: key, "value": {}}} for key in [*keys, "last"]]
        ops += [{"del": {field: key}} for key in keys]
        batches = [ops[first : first + 1000] for first in range(0, len(ops), 1000)]
        writing = cpu_of(daemon, [call(f"{kind}.batch", ops=batch) for batch in batches])
        daemon.call("channel.changes", channel=kind)
        reads = {
            "listings": call(f"{kind}.list"),
            "queries": call("query.run", sql=f"select count(*) from {kind}"),
        }
        for name, read in reads.items():
            what = f"`{kind}`: 60 {name} after 30,000 deletions"
            yield what, cpu_of(daemon, [read] * 60), writing / 2


def large_values(daemon):
    daemon.call("kv.put", channel="kv", key="k", value="x" * 900_000)
    version = daemon.call("kv.get", channel="kv", key="k")["version"]
    batch = call("kv.batch", ops=[{"del": {"key": "k", "if_version": version}}] * 70_000)
    yield "`kv.batch`: 70,000 conditions on 900 KB", cpu_of(daemon, [batch]), 2.5

    cpu_of(daemon, [call("raft.put", key="k", value=[0] * 900_000)])
    reads = call("raft.txn", then=[{"get": {"key": "k"}}] * 1000, **{"if": []})
    checks = call("raft.txn", then=[], **{"if": [{"key": "k", "version": 0}] * 1000})
    seconds = cpu_of(daemon, [reads] * 3, "too_large") + cpu_of(daemon, [checks] * 3)
    yield "`raft.txn`: 6,000 reads and conditions on 900 KB", seconds, 5


def partitions(daemon):
    with Daemon(daemon.folder / "alone") as alone:
        alone.call("channel.create", name="sql", type="sql")
        for one in (daemon, alone):
            one.call(
                "sql.migrate",
                channel="sql",
                version=1,
                statements=[{"sql": "create table t(v)"}],
            )
        inserts = [execute("insert into t values (1)", partition=f"p{number}") for number in range(1000)]
        cpu_of(daemon, inserts)
        # CPU time varies with the machine's load, so the two daemons take turns.
        rounds = [[cpu_of(one, inserts[:1] * 300) for one in (daemon, alone)] for _ in range(5)]
    among_many, by_itself = map(statistics.median, zip(*rounds))
    yield "300 writes to one of 1,000 partitions", among_many, 2 * by_itself

    for what, sql in (
        ("a count over 1,000 partitions", "select count(*) from t"),
        (
            "a query that selects one of them",
            "select v from t where partition = 'p500'",
        ),
    ):
        query = call("sql.query", sql=sql, partition="*", timeout_ms=LIMIT_MS)
        yield what, cpu_of(daemon, [query]), 1.5


def sql_functions(daemon):
    calls = [call("query.run", sql=sql, args=args, timeout_ms=LIMIT_MS) for sql, args, _ in slow_sql.QUADRATIC_IN_SQLITE]
    seconds = max(cpu_of(daemon, [one]) for one in calls)
    yield "the slowest function that is quadratic in SQLite", seconds, 1.5


def sql_deadlines(daemon):
    cpu_of(daemon, [execute(f"create view slow as {slow_sql.SLOW_ROWS}")])
    paged = f"values (1), (2) union all select * from ({slow_sql.SLOW_ROWS})"
    cursor = daemon.call("query.run", sql=paged, limit=1, cursor=True)["cursor"]
    calls = [
        call("query.next", cursor=cursor),
        call("query.run", sql='select * from "sql.slow"'),
        call("sql.query", sql="select * from slow", partition="*"),
        execute("select * from slow"),
    ]
    for method, sql in itertools.product(("query.run", "sql.query"), slow_sql.SLOW.values()):
        calls.append(call(method, sql=sql))
    seconds = max(cpu_of(daemon, [(method, params | {"timeout_ms": 150})], "timed_out") for method, params in calls)
    yield "the slowest statement with a timeout of 150 ms", seconds, 1.5


def start_after_kill(daemon):
    costs = []
    for kill in range(8):
        for method in ("kv.put", "count.add", "log.add"):
            writes = []
            for number in range(1000):
                name = f"{method}-{kill}-{number}"
                params = {
                    "kv.put": {"key": name, "value": name},
                    "log.add": {"value": name},
                }
                writes.append(call(method, request=name, **params.get(method, {})))
            cpu_of(daemon, writes)
        daemon.kill()
        costs.append(daemon.start().cpu_seconds())
    yield "the slowest of 8 starts, each after 3,000 writes and a kill", max(costs), 1


def watchdog(daemon):
    path = str(daemon.folder / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path)
        systemd.settimeout(PATIENCE_S)
        daemon.environment = {"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "200000"}
        daemon.restart()
        times = []
        while len(times) < 10:
            if b"WATCHDOG=1" in systemd.recv(4096):
                times.append(time.monotonic())
    interval = statistics.median(later - earlier for earlier, later in itertools.pairwise(times))
    yield "wall time between heartbeats for a systemd watchdog of 0.2 s", interval, 0.2


SCENARIOS = (
    parsing,
    many_fields,
    deleted_keys,
    large_values,
    partitions,
    sql_functions,
    sql_deadlines,
    start_after_kill,
    watchdog,
)


def measure(scenario, daemon):
    """Returns the rows of one scenario."""
    for kind in ("kv", "doc", "log", "count", "raft", "sql"):
        daemon.call("channel.create", name=kind, type=kind)
    return scenario(daemon)
