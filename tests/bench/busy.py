"""How long a quiet channel and a Raft group wait while their daemon does long work on other channels. README.md has the method."""

import collections
import contextlib
import multiprocessing
import os
import pathlib
import signal
import time
from collections.abc import Callable, Iterator

import clusters
import fixtures
import probes
import voters
from daemon import Daemon, wait_until
from growth import LIMIT_MS, require
from kubo_nodes import KuboNode
from page import Table

# At size 1.
ROWS = 25_000
DOCUMENTS = 300_000  # in one channel, or spread over CHANNELS
LEADER_DOCUMENTS = 200_000

CHANNELS = 50
BATCH = 500
IDLE_S = 5
KV_PER_S, RAFT_PER_S = 100, 20
P99_GOAL_MS = 50
RAFT_TIMEOUT_MS = 5_000  # the default of raft.put
PAUSED_S, RUNNING_S = 0.07, 0.01  # A pause is shorter than one Raft tick.
QUIET = {"channel": "quiet", "key": "greeting"}


def call(daemon: Daemon, method: str, **params: object) -> dict:
    """Like Daemon.call, but waits for a long job and spends no time on schemas."""
    with daemon.connect(validate=False, timeout_s=probes.LIMIT_S) as connection:
        return connection.call(method, **params)


def write_documents(daemon: Daemon, channel: str, count: int) -> str:
    """Returns the position of the last write."""
    with daemon.connect(validate=False, timeout_s=probes.LIMIT_S) as connection:
        for first in range(0, count, BATCH):
            ops = [{"put": {"id": f"p{number}", "value": {"age": number % 100}}} for number in range(first, min(first + BATCH, count))]
            at = connection.call("doc.batch", channel=channel, ops=ops)["at"]
    return at


def catch_up(daemon: Daemon, positions: dict[str, str]) -> None:
    for channel, at in positions.items():
        call(daemon, "channel.wait", channel=channel, at=at, timeout_ms=probes.LIMIT_S * 1000)


def batches(daemon: Daemon, channel: str) -> int:
    """The number of applied batches."""
    return call(daemon, "channel.info", channel=channel)["nodes"]


def sql(daemon: Daemon, statement: str) -> None:
    call(daemon, "sql.exec", channel="shop", statements=[{"sql": statement}], split=True, timeout_ms=LIMIT_MS)


def expect_prices(daemon: Daemon, total: int) -> None:
    """Also waits until SQLite shows all that has been merged."""
    rows = call(daemon, "sql.query", channel="shop", sql="SELECT coalesce(sum(price), 0) FROM item", timeout_ms=LIMIT_MS)["rows"]
    require(rows == [[total]], f"the prices add up to {rows}, not {total}")


def create_quiet(daemon: Daemon) -> None:
    call(daemon, "channel.create", name=QUIET["channel"], type="kv")
    call(daemon, "kv.put", **QUIET, value="hello")


@contextlib.contextmanager
def slowed(daemon: Daemon) -> Iterator[None]:
    """Lets the daemon run for only a part of the time, as on a weak machine."""

    def pause_repeatedly() -> None:
        while True:
            os.kill(daemon.process.pid, signal.SIGSTOP)
            time.sleep(PAUSED_S)
            os.kill(daemon.process.pid, signal.SIGCONT)
            time.sleep(RUNNING_S)

    process = multiprocessing.get_context("fork").Process(target=pause_repeatedly)
    process.start()
    try:
        yield
    finally:
        process.kill()
        process.join()
        daemon.process.send_signal(signal.SIGCONT)


class Scenario:
    """Runs the daemon `binary` with `size` times the default amount of data, and adds the figures to `table`."""

    def __init__(self, fresh: Callable[[str], pathlib.Path], table: Table, binary: pathlib.Path, size: float) -> None:
        self.fresh, self.table, self.binary, self.size = fresh, table, binary, size

    def measure(self) -> None:
        self.idle()
        self.catching_up(1)
        self.catching_up(CHANNELS)
        self.tables()
        self.lagging_leader()

    def sized(self, count: int) -> int:
        return max(1, round(count * self.size))

    def start(self, stack: contextlib.ExitStack, kubo: KuboNode | None = None) -> Daemon:
        daemon = Daemon(self.fresh("busy"), kubo=kubo, binary=self.binary)
        stack.callback(daemon.kill)
        return daemon.start()

    @contextlib.contextmanager
    def beside(self, what: str, daemon: Daemon, has_goal: bool = True) -> Iterator[None]:
        """Probes the quiet channel while the block does the job `what`."""
        with probes.running(daemon, {"kv.put": QUIET | {"value": "hello"}, "kv.get": QUIET}, KV_PER_S) as found:
            started, cpu_before = time.monotonic(), daemon.cpu_seconds()
            yield
            seconds, cpu_s = time.monotonic() - started, daemon.cpu_seconds() - cpu_before
        waited = found["kv.put"].longest_cpu_s
        self.table.add(what, f"{seconds:.2f} s, {cpu_s:.2f} CPU s; one `kv.put` waits {waited:.2f} CPU s", "", "", "", None)
        for method, latencies in found.items():
            require(not latencies.errors, f"{method} failed beside {what}: {collections.Counter(latencies.errors)}")
            goal = (f"p99 < {P99_GOAL_MS} ms", latencies.percentile_ms(99) < P99_GOAL_MS) if has_goal else ("", None)
            self.table.add(f"…`{method}`: p50; p99; longest", str(latencies), "", "", *goal)

    def idle(self) -> None:
        with contextlib.ExitStack() as stack:
            daemon = self.start(stack)
            create_quiet(daemon)
            with self.beside("an idle daemon", daemon, has_goal=False):
                time.sleep(IDLE_S)

    def catching_up(self, channels: int) -> None:
        names, each = [f"people{number}" for number in range(channels)], self.sized(DOCUMENTS // channels)
        with contextlib.ExitStack() as stack:
            writer, replica = (self.start(stack, node) for node in voters.start_nodes(stack, self.fresh("kubo"), count=2))
            wait_until(lambda: fixtures.connected(writer) and fixtures.connected(replica))
            create_quiet(replica)
            grants = {}
            for name in names:
                address = call(writer, "channel.create", name=name, type="doc")["address"]
                grants[name] = call(writer, "channel.grant", channel=name, id=fixtures.identity(replica), role="write")["at"]
                call(replica, "channel.join", address=address, name=name)
            catch_up(replica, grants)
            replica.stop()
            positions = {name: write_documents(writer, name, each) for name in names}
            wait_until(lambda: call(writer, "system.info")["outbox"] == 0, timeout_s=probes.LIMIT_S, interval_s=0.1)
            replica.start()
            where = "one channel" if channels == 1 else f"each of {channels} channels"
            with self.beside(f"catching up on {each:,} documents in {where}", replica):
                catch_up(replica, positions)
            for name in names:
                require(call(replica, "doc.get", channel=name, id=f"p{each - 1}")["value"], f"{name} lacks its last document")

    def tables(self) -> None:
        """The owner never receives the member's writes, so its revocation undoes them all."""
        rows = self.sized(ROWS)

        def export(source: Daemon) -> dict[str, str]:
            """Returns the parameters of the import."""
            file = str(self.fresh("shop.car"))
            call(source, "channel.export", channel="shop", to=file)
            return {"from": file}

        with contextlib.ExitStack() as stack:
            owner, replica, member = (self.start(stack) for _ in range(3))
            member_id = fixtures.identity(member)
            create_quiet(replica)
            call(owner, "channel.create", name="shop", type="tables")
            sql(owner, "CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, price INT)")
            call(owner, "channel.grant", channel="shop", id=fixtures.identity(replica), role="admin")
            call(owner, "channel.grant", channel="shop", id=member_id, role="write")
            for daemon in (replica, member):
                call(daemon, "channel.import", **export(owner), name="shop")
            for first in range(0, rows, ROWS):  # A transaction's size is limited.
                numbers = f"WITH RECURSIVE n(i) AS (SELECT {first + 1} UNION ALL SELECT i + 1 FROM n WHERE i < {min(first + ROWS, rows)})"
                sql(member, f"{numbers} INSERT INTO item SELECT i, 'item ' || i, 1 FROM n")
            call(replica, "channel.import", **export(member))
            expect_prices(replica, rows)

            with self.beside(f"an `UPDATE` of {rows:,} rows", replica, has_goal=False):
                sql(replica, "UPDATE item SET price = 2")
                expect_prices(replica, 2 * rows)

            sql(member, "UPDATE item SET price = 3")  # It conflicts with the replica's in every row, and wins because it is later.
            update = export(member)
            with self.beside("merging such an update", replica):
                call(replica, "channel.import", **update)
                expect_prices(replica, 3 * rows)

            call(owner, "channel.revoke", channel="shop", id=member_id, now=True)
            revocation = export(owner)
            with self.beside("undoing a revoked member's writes", replica, has_goal=False):
                call(replica, "channel.import", **revocation)
                expect_prices(replica, 0)

            with self.beside("adopting them", replica):
                call(replica, "channel.adopt", channel="shop", id=member_id)
                expect_prices(replica, 3 * rows)

    @contextlib.contextmanager
    def led_slowly(self, what: str, group: clusters.Ptwop, leader: Daemon) -> Iterator[None]:
        """Slows the leader down during the block, and probes it with Raft writes."""

        def term() -> int:
            return max(call(daemon, "raft.status", channel=group.channel)["term"] for daemon in group.daemons)

        term_before = term()
        put = {"channel": group.channel, "key": "greeting", "value": "hello", "timeout_ms": RAFT_TIMEOUT_MS}
        with slowed(leader), probes.running(leader, {"raft.put": put}, RAFT_PER_S) as found:
            started, cpu_before = time.monotonic(), leader.cpu_seconds()
            yield
            seconds, cpu_s = time.monotonic() - started, leader.cpu_seconds() - cpu_before
        elections, latencies = term() - term_before, found["raft.put"]
        late = sum(waited * 1000 >= RAFT_TIMEOUT_MS for waited in latencies.seconds)
        kinds = "".join(f", {count:,} `{kind}`" for kind, count in collections.Counter(latencies.errors).items())
        self.table.add(what, f"{seconds:.2f} s, {cpu_s:.2f} CPU s", "", "", "", None)
        self.table.add("…`raft.put`: p50; p99; longest", str(latencies), "", "", "", None)
        self.table.add(
            f"…elections; writes that took {RAFT_TIMEOUT_MS // 1000} s or more; failed writes",
            f"{elections}; {late:,}; {len(latencies.errors):,}{kinds}",
            "",
            "",
            "0; 0; 0",
            not (elections or late or latencies.errors),
        )

    def lagging_leader(self) -> None:
        count = self.sized(LEADER_DOCUMENTS)
        with contextlib.ExitStack() as stack:
            group = clusters.Ptwop(self.fresh("group"), stack, "raft", self.binary)
            with self.led_slowly("a slow Raft leader with no other work", group, group.leader()):
                time.sleep(IDLE_S)
            leader, writer = group.leader(), group.follower()
            fixtures.share("people", "doc", writer, leader)
            before = batches(writer, "people")
            require(group.leader() is leader, "the leader changed before the measurement")
            with self.led_slowly(f"a slow Raft leader that receives {count:,} documents", group, leader):
                at = write_documents(writer, "people", count)
                last_write, written = time.monotonic(), batches(writer, "people") - before
                behind = written - (batches(leader, "people") - before)
                catch_up(leader, {"people": at})
                lag_s = time.monotonic() - last_write
        figures = f"{behind:,} of {written:,} batches; {lag_s:.2f} s"
        self.table.add("…its backlog after the last write; the time to apply it", figures, "", "", "at least half", 2 * behind >= written)
