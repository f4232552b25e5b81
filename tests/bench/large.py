"""Queries, rewrites, loads and dumps of a million rows, beside plain SQLite. README.md, "A million rows", has the method."""

import contextlib
import csv
import dataclasses
import os
import pathlib
import random
import resource
import sqlite3
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import meter
from daemon import PTWOPCTL, Daemon, RpcError, wait_until
from merged_rows import peak_mib
from page import Table

SIZES = (100_000, 1_000_000)
SENSORS, SHOPS, INSERT_ROWS = 100, 1_000, 20_000
QUERY_ROUNDS, FOLLOWED_WRITES = 3, 21
QUERY_LIMIT_S, COMMAND_LIMIT_S, QUIET_S, FOLLOW_PAUSE_S = 30, 600, 0.2, 0.1
INDEX_GOAL = 1.1  # "Never slower", within the noise of three rounds.
QUERY_GOAL, INDEXED_SQL_GOAL, REWRITE_GOAL_MIB, FOLLOW_GOAL_MS, READ_GOAL = 1.2, 2, 600, 100, 0.5

FIELDS = ("sensor", "at", "celsius", "humidity")
BY_WRITER = "SELECT count(*) FROM readings GROUP BY writer"
BY_FIELDS = {
    "hourly averages": "SELECT {sensor}, {at} / 3600, avg({celsius}) FROM readings GROUP BY 1, 2",
    "the latest per sensor": "SELECT {sensor}, max({at}), {celsius} FROM readings GROUP BY 1",
}
OUR_FIELDS = {name: f'"/{name}"' for name in FIELDS}
PLAIN_FIELDS = {name: f"json_extract(value, '$.{name}')" for name in FIELDS}
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT {} UNION ALL SELECT i + 1 FROM n WHERE i + 1 < {}) "
ITEM = "CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, price INTEGER)"


class Failed(Exception):
    """The measured work was refused, timed out, or ended the daemon."""


@dataclasses.dataclass
class Cost:
    seconds: float = 0
    failure: str = ""

    def __str__(self) -> str:
        return self.failure or in_s(self.seconds)


def in_s(seconds: float) -> str:
    return f"{seconds:.{2 if seconds >= 1 else 3}f} s"


def own_cpu_s() -> float:
    """Of this process, and of its children that have ended."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def plain_cost(work: Callable[[], object]) -> Cost:
    before = own_cpu_s()
    work()
    return Cost(own_cpu_s() - before)


def median_cost(costs: Iterable[Cost]) -> Cost:
    seconds = []
    for cost in costs:
        if cost.failure:
            return cost
        seconds.append(cost.seconds)
    return Cost(statistics.median(seconds))


def comparable(rows: Iterable[Iterable[Any]]) -> list[tuple[Any, ...]]:
    """An average depends slightly on the order of its terms."""
    return sorted(tuple(round(cell, 6) if isinstance(cell, float) else cell for cell in row) for row in rows)


def write_readings(as_json: pathlib.Path, as_csv: pathlib.Path, rows: int) -> None:
    """Each sensor has one reading a minute."""
    chance = random.Random(rows)
    with as_json.open("w") as lines, as_csv.open("w") as table:
        table.write(",".join(FIELDS) + "\n")
        for number in range(rows):
            sensor, at = f"s{number % SENSORS}", 1_700_000_000 + number // SENSORS * 60
            celsius, humidity = chance.randrange(-100, 400) / 10, chance.randrange(100)
            lines.write(f'{{"sensor":"{sensor}","at":{at},"celsius":{celsius},"humidity":{humidity}}}\n')
            table.write(f"{sensor},{at},{celsius},{humidity}\n")


class Scenario:
    """All measurements at one size. `read_by_key` times a copy of a log beside PostgreSQL, and is None without that server."""

    def __init__(
        self,
        fresh: Callable[[str], pathlib.Path],
        table: Table,
        binary: pathlib.Path,
        rows: int,
        read_by_key: Callable[[pathlib.Path], list[float]] | None,
    ) -> None:
        self.fresh, self.table, self.rows, self.read_by_key = fresh, table, rows, read_by_key
        self.daemon = Daemon(fresh("large"), binary=binary)
        beside = binary.with_name("ptwopctl")
        self.ctl_command = [str(beside if os.access(beside, os.X_OK) else PTWOPCTL), "--socket", str(self.daemon.socket_path)]

    def measure(self) -> None:
        with self.daemon:
            with self.plain_database(self.fresh("log.db")) as plain:
                self.load(plain)
                self.copy()
                self.query_log(plain)
            self.query_sql()
            self.rewrite_tables()

    # --- measuring

    @staticmethod
    @contextlib.contextmanager
    def plain_database(file: pathlib.Path) -> Iterator[sqlite3.Connection]:
        with contextlib.closing(sqlite3.connect(file)) as database:
            database.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL")
            yield database

    def ctl(self, *words: object) -> None:
        command = [*self.ctl_command, "--timeout", str(COMMAND_LIMIT_S), *map(str, words)]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
        if done.returncode:
            reason = " ".join(done.stderr.split()).removeprefix("ptwopctl: ").replace("|", "/")
            raise Failed(f"failed: {reason[:80]}")

    def cost(self, work: Callable[[], object]) -> Cost:
        """Returns the CPU time of the daemon and its client, with the work that follows the response. Restarts a daemon that has ended."""
        before_s, failure = meter.cpu_s(self.daemon), ""
        try:
            client = plain_cost(work)
        except RpcError as error:
            failure = "timed out" if error.data["kind"] == "timed_out" else f"refused as `{error.data['kind']}`"
        except (Failed, OSError) as error:
            failure = str(error)
        if failure:
            time.sleep(QUIET_S)  # An aborted daemon closes its socket before it has ended.
        if not self.daemon.running():
            self.daemon.kill()
            self.daemon.start(timeout_s=COMMAND_LIMIT_S)
            return Cost(failure="the daemon ended")
        daemon_ms = meter.settle(self.daemon, before_s, QUIET_S, COMMAND_LIMIT_S).value
        return Cost(failure=failure) if failure else Cost(client.seconds + daemon_ms / 1000)

    def query_costs(self, method: str, sql: str, theirs: Callable[[], list[Any]], **params: str) -> tuple[Cost, Cost]:
        """Runs the query and SQLite's counterpart in turn, and checks that their results are equal."""
        rows: dict[str, list[Any]] = {}
        plain_costs = []

        def one_round() -> Cost:
            plain_costs.append(plain_cost(lambda: rows.update(theirs=theirs())))
            return self.cost(lambda: rows.update(ours=self.query(method, sql, **params)))

        cost = median_cost(one_round() for _ in range(QUERY_ROUNDS))
        if not cost.failure and comparable(rows["ours"]) != comparable(rows["theirs"]):
            cost = Cost(failure="a different result")
        return cost, median_cost(plain_costs)

    def query(self, method: str, sql: str, **params: str) -> list[Any]:
        with self.daemon.connect(validate=False) as connection:
            return list(connection.call(method, sql=sql, limit=100_000, timeout_ms=QUERY_LIMIT_S * 1000, **params)["rows"])

    def show(self, what: str, ours: Cost, peer: str, theirs: Cost, at_most: float | None = None) -> None:
        what = f"{self.rows:,} rows: {what}"
        if ours.failure or theirs.failure:
            self.table.add(what, str(ours), f"{peer} {theirs}", "", f"≤ {at_most}×" if at_most else "", False if ours.failure else None)
        else:
            self.table.compare(what, (ours.seconds, theirs.seconds), peer, in_s, at_most=at_most)

    # --- a log of readings

    def load(self, plain: sqlite3.Connection) -> None:
        as_json, as_csv = self.fresh("readings.jsonl"), self.fresh("readings.csv")
        write_readings(as_json, as_csv, self.rows)
        writer = "did:key:z" + "6Mk".ljust(47, "x")
        plain.execute(f"CREATE TABLE readings(time_ms INTEGER, writer TEXT DEFAULT '{writer}', value TEXT)")
        plain.execute("CREATE TABLE cells(sensor TEXT, at INTEGER, celsius REAL, humidity INTEGER)")

        def insert_json() -> None:
            with plain, as_json.open() as lines:
                plain.executemany("INSERT INTO readings(time_ms, value) VALUES (?, json(?))", enumerate(lines, time.time_ns() // 1_000_000))

        def insert_csv() -> None:
            with plain, as_csv.open() as lines:
                next(lines)
                plain.executemany("INSERT INTO cells VALUES (?, ?, ?, ?)", csv.reader(lines))

        def load_both(form: str, channel: str, file: pathlib.Path, insert: Callable[[], None]) -> None:
            self.daemon.call("channel.create", name=channel, type="log")
            self.show(f"`load` of {form} into a log", self.cost(lambda: self.ctl("load", channel, file)), "SQLite", plain_cost(insert))

        load_both("JSON Lines", "readings", as_json, insert_json)
        load_both("CSV", "cells", as_csv, insert_csv)

    def query_log(self, plain: sqlite3.Connection) -> None:
        expected: dict[str, list[Any]] = {}

        def run_plain(sql: str) -> list[Any]:
            expected[sql] = plain.execute(sql.format(**PLAIN_FIELDS)).fetchall()
            return expected[sql]

        def costs(sql: str, theirs: Callable[[str], list[Any]]) -> tuple[Cost, Cost]:
            return self.query_costs("query.run", sql.format(**OUR_FIELDS), lambda: theirs(sql))

        ours, theirs = costs(BY_WRITER, run_plain)
        self.show("`GROUP BY writer` on a log", ours, "SQLite", theirs)
        without_index = {}
        for what, sql in BY_FIELDS.items():
            without_index[what], theirs = costs(sql, run_plain)
            self.show(what, without_index[what], "SQLite", theirs, QUERY_GOAL)
        built = self.cost(lambda: self.ctl("log", "index", "readings", "path=/sensor"))
        for what, sql in BY_FIELDS.items():
            ours = built if built.failure else costs(sql, expected.__getitem__)[0]
            self.show(f"{what} after `log index`", ours, "without it", without_index[what], INDEX_GOAL)

    # --- the SQLite file

    def copy(self) -> None:
        """Uses the log that the queries do not read, because it adds entries."""
        file = self.fresh("copy.db")
        as_csv = self.cost(lambda: self.ctl("dump", "cells", "--csv"))
        filled = self.cost(lambda: self.ctl("dump", "cells", "--sqlite", file))
        self.show("the first fill of `dump --sqlite`", filled, "`dump --csv`", as_csv, 1)
        if filled.failure:
            return
        delay_ms = self.follow_ms(file)
        what = f"{self.rows:,} rows: a write until `--follow` shows it, p50"
        self.table.add(what, f"{delay_ms:.1f} ms", "", "", f"≤ {FOLLOW_GOAL_MS} ms", delay_ms <= FOLLOW_GOAL_MS)
        what = f"{self.rows:,} rows: a read by key from that file in Python, p50"
        if self.read_by_key:
            self.table.compare(what, self.read_by_key(file), "PostgreSQL", lambda micros: f"{micros:.1f} µs", at_most=READ_GOAL)
        else:
            self.table.add(what, "skipped: no PostgreSQL", "", "", "", None)

    def follow_ms(self, file: pathlib.Path) -> float:
        def delay_ms() -> float:
            time.sleep(FOLLOW_PAUSE_S)
            started = time.monotonic()
            entry = connection.call("log.add", channel="cells", value={"sensor": "followed"})["id"]
            wait_until(lambda: reader.execute("SELECT 1 FROM cells WHERE id = ?", [entry]).fetchall(), interval_s=0.001)
            return (time.monotonic() - started) * 1000

        command = [*self.ctl_command, "dump", "cells", "--sqlite", str(file), "--follow"]
        with (
            contextlib.closing(sqlite3.connect(file)) as reader,
            self.daemon.connect(validate=False) as connection,
            subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as follower,
        ):
            try:
                return statistics.median(delay_ms() for _ in range(FOLLOWED_WRITES))
            finally:
                follower.terminate()

    # --- SQL channels

    def query_sql(self) -> None:
        file = self.fresh("sales.db")
        with self.plain_database(file) as plain:
            plain.executescript(f"""
                CREATE TABLE sale(id INTEGER PRIMARY KEY, shop INTEGER, item TEXT, amount INTEGER);
                {NUMBERS.format(0, self.rows)} INSERT INTO sale SELECT i, i * 7919 % {SHOPS}, 'item ' || i, i % 100 FROM n;
                CREATE INDEX sale_shop ON sale(shop)""")
        self.daemon.call("channel.create", name="sales", type="sql")
        imported = self.cost(lambda: self.ctl("sql", "import", "sales", file))
        sql = "SELECT shop, sum(amount) FROM sale GROUP BY shop"
        with self.plain_database(file) as plain:
            ours, theirs = self.query_costs("sql.query", sql, lambda: plain.execute(sql).fetchall(), channel="sales")
        self.show("`GROUP BY` an indexed column in `sql`", imported if imported.failure else ours, "SQLite", theirs, INDEXED_SQL_GOAL)

    def rewrite_tables(self) -> None:
        inserts = [
            NUMBERS.format(first, min(first + INSERT_ROWS, self.rows)) + "INSERT INTO item SELECT i, 'item ' || i, i % 100 + 1 FROM n"
            for first in range(0, self.rows, INSERT_ROWS)
        ]
        update, migration = "UPDATE item SET price = price + 1", "UPDATE item SET price = price * 100; PRAGMA user_version = 2"
        file = self.fresh("items.db")
        with self.plain_database(file) as plain:
            plain.execute(ITEM)
            plain_insert = plain_cost(lambda: plain.executescript(";".join(inserts)))
            plain_update = plain_cost(lambda: plain.executescript(update))
            plain_migration = plain_cost(lambda: plain.executescript(migration))

        self.daemon.call("channel.create", name="shop", type="tables", schema="own")
        self.ctl("sql", "shop", "--migration", f"{ITEM}; PRAGMA user_version = 1")
        inserted = self.show_write("`INSERT` of every row in `tables`", [["sql", "shop", sql] for sql in inserts], plain_insert)
        for what, words, theirs in (("`UPDATE`", [update], plain_update), ("a migration", ["--migration", migration], plain_migration)):
            ours = self.show_write(f"{what} of every row in `tables`", [["sql", "shop", *words]], theirs, REWRITE_GOAL_MIB)
            self.show("…beside the inserts", ours, "`INSERT`", inserted, 1)

        def plain_import() -> None:
            with self.plain_database(self.fresh("imported.db")) as plain:
                plain.execute("ATTACH ? AS source", [str(file)])
                plain.executescript(f"{ITEM}; INSERT INTO item(id, name, price) SELECT * FROM source.item")

        self.daemon.call("channel.create", name="imported", type="tables")
        self.show_write("`sql import` into `tables`", [["sql", "import", "imported", str(file)]], plain_cost(plain_import))

    def show_write(self, what: str, commands: list[list[str]], theirs: Cost, goal_mib: int | None = None) -> Cost:
        """Runs the commands on a daemon that has just started, so that its peak memory is theirs."""
        self.daemon.restart()
        meter.settle(self.daemon, 0, QUIET_S, COMMAND_LIMIT_S)
        ours = self.cost(lambda: [self.ctl(*words) for words in commands])
        self.show(what, ours, "SQLite", theirs)
        if not ours.failure:
            peak = peak_mib(self.daemon)
            goal, met = (f"≤ {goal_mib} MiB", peak <= goal_mib) if goal_mib else ("", None)
            self.table.add(f"{self.rows:,} rows: …the daemon's peak memory", f"{peak:,.0f} MiB", "", "", goal, met)
        return ours
