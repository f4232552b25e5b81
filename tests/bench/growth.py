"""Each kind of work at one size and at ten times that size: its time, the daemon's memory, and how long others wait."""

import contextlib
import dataclasses
import multiprocessing
import pathlib
import re
import statistics
import sys
import time

import daemon as ptwop
import kubo_nodes

sys.path.insert(0, str(ptwop.REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402

SIZE = 200_000  # the larger one
ENTRIES_PER_CHANNEL = 200  # where channels or partitions are counted: 100 and 1,000 of them
TIME_GOAL, MEMORY_GOAL, WAIT_GOAL_MS = 13, 2, 250
BATCH = 100
REPEATS = 1_000  # of a single request
LIMIT_MS = 600_000
PAUSE_S = 0.005


@dataclasses.dataclass
class Figures:
    seconds: float
    mebibytes: float  # the daemon's peak
    wait_ms: float  # the longest of the other client's requests


def other_client(path, ready, stop, longest_s):
    """Writes and reads a channel of its own. It is a process, so that the benchmark's work does not delay it."""
    with ptwop.Connection(path, timeout_s=LIMIT_MS / 1000) as connection:
        while not stop.wait(PAUSE_S):
            for method, params in (("kv.put", {"value": 1}), ("kv.get", {})):
                started = time.monotonic()
                connection.call(method, channel="other", key="key", **params)
                longest_s.value = max(longest_s.value, time.monotonic() - started)
            ready.set()


class Run:
    """One daemon beside its own Kubo. The figures of its work are added to `found`."""

    def __init__(self, stack, fresh, found):
        self.stack, self.fresh, self.found = stack, fresh, found
        self.kubo = stack.enter_context(kubo_nodes.KuboNode(kubo_nodes.find_ipfs(), fresh("kubo")))
        self.daemon = stack.enter_context(ptwop.Daemon(fresh("growth"), kubo=self.kubo))
        ptwop.wait_until(lambda: self.daemon.call("system.info")["kubo"]["state"] == "connected")
        self.connection = stack.enter_context(self.daemon.connect(validate=False, timeout_s=LIMIT_MS / 1000))
        self.connection.call("channel.create", name="other", type="kv")

    def another(self):
        return Run(self.stack, self.fresh, self.found)

    def create(self, kind, **settings):
        self.address = self.connection.call("channel.create", name="bench", type=kind, **settings)["address"]

    def call(self, method, **params):
        return self.connection.call(method, channel="bench", **params)

    def call_all(self, method, requests, window=8):
        for outcome in self.connection.pipeline([(method, {"channel": "bench"} | params) for params in requests], window):
            if isinstance(outcome, ptwop.RpcError):
                raise outcome

    def count_entries(self, method):
        count, after = 0, None
        while True:
            page = self.call(method, after=after, limit=1_000)
            count, after = count + len(page["entries"]), page["next"]
            if after is None:
                return count

    @contextlib.contextmanager
    def measure(self, what):
        ptwop.wait_until(lambda: self.connection.call("system.info")["outbox"] == 0, timeout_s=LIMIT_MS / 1000)
        ready, stop, longest_s = multiprocessing.Event(), multiprocessing.Event(), multiprocessing.Value("d")
        other = multiprocessing.Process(target=other_client, args=(self.daemon.socket_path, ready, stop, longest_s))
        other.start()
        process = pathlib.Path(f"/proc/{self.daemon.process.pid}")
        try:
            ptwop.wait_until(ready.is_set)
            (process / "clear_refs").write_text("5")  # resets the peak
            started = time.monotonic()
            yield
            seconds = time.monotonic() - started
        finally:
            stop.set()
            other.join()
        require(other.exitcode == 0, f"the other client failed during: {what}")
        peak = int(re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1]) / 1024
        self.found.setdefault(what, []).append(Figures(seconds, peak, longest_s.value * 1000))

    def measure_join(self, what, role):
        newcomer = self.another()
        kubo_nodes.connect(self.kubo, newcomer.kubo)
        self.call("channel.grant", id=newcomer.daemon.call("identity.show")["id"], role=role)
        at = self.call("channel.clock")["at"]
        with newcomer.measure(what):
            newcomer.connection.call("channel.join", address=self.address, name="bench")
            newcomer.call("channel.wait", at=at, timeout_ms=LIMIT_MS)
        return newcomer


def require(condition, failure):
    if not condition:
        sys.exit(f"growth: {failure}")


def in_batches(field, operations, **params):
    return [{field: operations[first : first + BATCH]} | params for first in range(0, len(operations), BATCH)]


def key_of(number):
    return f"key-{number:08}"


def key_values(run, values):
    size = len(values)
    run.create("kv")
    empty, empty_ms = run.call("channel.clock")["at"], int(time.time() * 1000)
    writes = in_batches("ops", [{"put": {"key": key_of(n), "value": value}} for n, value in enumerate(values)])
    with run.measure("`kv`: write in batches"):
        run.call_all("kv.batch", writes)
    with run.measure(f"`kv`: {REPEATS:,} reads and writes"):
        for number in range(0, size, size // REPEATS):
            run.call("kv.put", key=key_of(number), value=run.call("kv.get", key=key_of(number))["value"])
    with run.measure("`kv`: list all"):
        require(run.count_entries("kv.list") == size, "kv.list misses keys")
    with run.measure("`kv`: read the change feed"):
        page = {"at": empty, "more": True}
        while page["more"]:
            page = run.call("channel.changes", since=page["at"], limit=1_000)
    with run.measure("`kv`: verify"):
        require(run.call("channel.verify")["ok"], "channel.verify fails")
    file = str(run.fresh("export.car"))
    with run.measure("`kv`: export"):
        run.call("channel.export", to=file)
    with run.measure("`kv`: back up"):
        run.connection.call("system.backup", to=str(run.fresh("backup")))
    newcomer = run.measure_join("`kv`: a new replica syncs", "read")
    require(newcomer.count_entries("kv.list") == size, "the new replica misses keys")
    with newcomer.measure("`kv`: leave"):
        newcomer.call("channel.leave")
    newcomer.daemon.stop()
    with run.measure("`kv`: revert all"):
        run.call("channel.revert", to=empty_ms)
    with run.measure("`kv`: list when all are deleted"):
        require(run.count_entries("kv.list") == 0, "deleted keys are listed")
    with run.measure("`kv`: purge all"):
        require(run.call("channel.purge", timeout_ms=LIMIT_MS)["done"], "channel.purge does not finish")
    run.call("channel.leave", force=True)
    with run.measure("`kv`: import"):
        run.connection.call("channel.import", name="bench", **{"from": file})
    require(run.count_entries("kv.list") == size, "channel.import misses keys")


def documents(run, values):
    run.create("doc")
    writes = [{"put": {"id": key_of(n), "value": {"rank": n * 7919 % 100_003, "text": text}}} for n, text in enumerate(values)]
    with run.measure("`doc`: write in batches"):
        run.call_all("doc.batch", in_batches("ops", writes))
    with run.measure("`doc`: build an index"):
        run.call("doc.index", path="/rank")
    with run.measure("`doc`: query all, sorted"):
        page = run.connection.call("query.run", sql="select id from bench order by value ->> 'text'", cursor=True, timeout_ms=LIMIT_MS)
        count = len(page["rows"])
        while page["more"]:
            page = run.connection.call("query.next", cursor=page["cursor"], timeout_ms=LIMIT_MS)
            count += len(page["rows"])
    require(count == len(values), "the query misses documents")
    with run.measure("`doc`: drop an index"):
        run.call("doc.index", path="/rank", drop=True)


def log_entries(run, values):
    run.create("log")
    with run.measure("`log`: append"):
        run.call_all("log.add", [{"value": value} for value in values], 64)
    with run.measure("`log`: list all"):
        require(run.count_entries("log.list") == len(values), "log.list misses entries")


def counters(run, values):
    run.create("count")
    with run.measure("`count`: add to each key"):
        run.call_all("count.add", [{"key": key_of(n)} for n in range(len(values))], 64)
    with run.measure("`count`: list all"):
        require(run.count_entries("count.list") == len(values), "count.list misses keys")


def raft_keys(run, values):
    def write(**params):
        puts = [{"put": {"key": key_of(n), "value": value} | params} for n, value in enumerate(values)]
        run.call_all("raft.txn", in_batches("then", puts, timeout_ms=LIMIT_MS, **{"if": []}))

    run.create("raft")
    with run.measure("`raft`: write in batches"):
        write()
    with run.measure("`raft`: list all"):
        require(run.count_entries("raft.list") == len(values), "raft.list misses keys")
    newcomer = run.measure_join("`raft`: a new replica syncs", "read")
    newcomer.daemon.stop()
    with run.measure("`raft`: rewrite all, and let them expire"):
        write(ttl_ms=1)
        ptwop.wait_until(lambda: not run.call("raft.list", limit=1, reverse=True)["entries"], LIMIT_MS / 1000, 0.05)
    with run.measure("`raft`: list when all have expired"):
        require(run.count_entries("raft.list") == 0, "expired keys are listed")


def sql_rows(run, values):
    run.create("sql")
    run.call("sql.exec", statements=[{"sql": "create table t(rank integer, text text)"}])
    inserts = [{"sql": "insert into t values (?, ?)", "args": [n * 7919 % 100_003, text]} for n, text in enumerate(values)]
    with run.measure("`sql`: insert in batches"):
        run.call_all("sql.exec", in_batches("statements", inserts, timeout_ms=LIMIT_MS), 1)
    with run.measure("`sql`: `fetchall`, sorted"), contextlib.closing(dbapi.connect("bench", socket=str(run.daemon.socket_path))) as db:
        require(len(db.execute("select * from t order by rank").fetchall()) == len(values), "fetchall misses rows")
    with run.measure("`sql`: create an index"):
        run.call("sql.exec", statements=[{"sql": "create index by_rank on t(rank)"}], timeout_ms=LIMIT_MS)
    file = str(run.fresh("export.db"))
    with run.measure("`sql`: export"):
        run.call("sql.export", file=file)
    with run.measure("`sql`: import"):
        run.call("sql.import", file=file, replace=True)
    run.measure_join("`sql`: a new replica syncs", "read")


def merged_tables(run, values):
    def write(one, sql):
        one.call("sql.exec", statements=[{"sql": sql}], split=True, timeout_ms=LIMIT_MS)

    def rows(sql):
        return run.call("sql.query", sql=sql, timeout_ms=LIMIT_MS)["rows"]

    def export(one):
        file = str(run.fresh("export.car"))
        one.call("channel.export", to=file)
        return {"name": "bench", "from": file}

    size, other = len(values) // 2, run.another()
    run.create("tables")
    run.call("channel.grant", id=other.daemon.call("identity.show")["id"], role="write")
    write(run, "create table item(id integer primary key, price)")
    write(run, f"with n(i) as (select 1 union all select i + 1 from n limit {size}) insert into item select i, 0 from n")
    other.connection.call("channel.import", **export(run))
    write(other, "replace into item select id, 1 from item")
    write(run, "update item set price = 2")
    file = export(other)
    with run.measure("`tables`: merge a `REPLACE` with an `UPDATE`"):
        run.connection.call("channel.import", **file)
        require(rows("select count(*) from item where price = 1") == [[size]], "the merge misses rows")
    with run.measure("`tables`: list all conflicts"):
        require(rows("select count(*) from ptwop_conflicts") == [[size]], "conflicts are missing")
    with run.measure("`tables`: 100 times the count, a page and one row's conflicts"):
        for key in range(1, 101):
            require(run.call("channel.info")["conflicts"] == size, "the count is wrong")
            require(len(rows("select * from ptwop_conflicts limit 50")) == 50, "the page is short")
            require(len(rows(f"select * from ptwop_conflicts where row_key = {key}")) == 1, "a row's conflict is missing")
    with run.measure("`tables`: update a row that had a conflict"):
        for _ in range(size // 20):
            write(run, "update item set price = price + 1 where id = 1")
    with run.measure("`tables`: create tables with two indexes"):
        for n in range(size // 1_000):
            for sql in (f"table t{n}(id integer primary key, a, b default '')", f"index a{n} on t{n}(a)", f"index b{n} on t{n}(b)"):
                write(run, "create " + sql)


def partitions(run, values):
    insert = [{"sql": "insert into t values (1)"}]
    run.create("sql")
    run.call("sql.migrate", version=1, statements=[{"sql": "create table t(v)"}])
    with run.measure("partitions: create"):
        for number in range(len(values) // ENTRIES_PER_CHANNEL):
            run.call("sql.exec", statements=insert, partition=f"p{number}", timeout_ms=LIMIT_MS)
    with run.measure(f"partitions: {REPEATS:,} writes to one"):
        run.call_all("sql.exec", [{"statements": insert, "partition": "p0"}] * REPEATS, 1)


def channels(run, values):
    run.create("kv")
    with run.measure("channels: create"):
        for number in range(len(values) // ENTRIES_PER_CHANNEL):
            run.connection.call("channel.create", name=f"c{number}", type="kv")
            run.connection.call("kv.put", channel=f"c{number}", key="key", value=1)
    with run.measure(f"channels: {REPEATS:,} writes to one"):
        run.call_all("kv.put", [{"key": "key", "value": 1}] * REPEATS, 1)


def measure_all(fresh, values, rounds):
    """Yields each kind of work with its figures for a tenth of `values` and for all of them: the median of the rounds."""
    for scenario in (key_values, documents, log_entries, counters, raft_keys, sql_rows, merged_tables, partitions, channels):
        small, large = {}, {}
        for found, size in ((small, len(values) // 10), (large, len(values))) * rounds:
            with contextlib.ExitStack() as stack:
                scenario(Run(stack, fresh, found), values[:size])
        for what in small:
            yield what, median(small[what]), median(large[what])


def median(rounds):
    return Figures(*map(statistics.median, zip(*map(dataclasses.astuple, rounds))))
