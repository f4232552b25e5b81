"""An admin's daemon that holds a year of daily readings, for fleets of several sizes. README.md has the method."""

import collections
import contextlib
import dataclasses
import json
import pathlib
import subprocess
import sys
import time
from collections.abc import Callable, Sequence

import fixtures
import meter
import voters
from daemon import Daemon, RpcError, wait_until
from growth import require
from kubo_nodes import KuboNode
from meter import Figure, cpu_s
from page import Table
from sensors import CALL_LIMIT_S, CHANNEL, DAY_MS, YEAR_DAYS, Fleet, call, reading

SIZES, QUICK_SIZES = (10, 100, 1_000), (3, 10)
IDLE_S = 60  # An idle compactor wakes once a minute.
QUIET_S, SETTLE_LIMIT_S = 3, 300
BUSY_LIMIT_S = 15  # replaces that limit while the daemon is known not to become idle
ROUNDS, PER_ROUND = 3, 20
FOLLOWED = 10  # single readings before a restart, and again after it
MINUTES = 0.002  # in days: long enough to end the rest of a compactor that has not seen the imported lists
SWEEP_DAY = 375  # The first period boundary after the year. With the default history, a period has 15 days.
# What the console's pages request (src/http/page).
CONSOLE = {
    "overview": [
        *((method, {}) for method in ("channel.list", "system.info", "system.stats", "member.names", "system.health")),
        ("channel.info", {"channel": CHANNEL, "wait": False, "all_lists": False}),
        ("channel.clock", {"channel": CHANNEL}),
    ],
    "members": [("channel.members", {"channel": CHANNEL, "history": True})],
    "newest entries": [("query.run", {"sql": f"SELECT id, value, writer FROM {CHANNEL} ORDER BY log_order DESC", "limit": 100})],
    "plot of the year": [
        ("query.run", {"sql": f"SELECT avg(value ->> 'celsius') FROM {CHANNEL} GROUP BY time_ms / {DAY_MS}", "timeout_ms": 60_000})
    ],
}


@dataclasses.dataclass
class Goal:
    text: str
    holds: Callable[[float, float, float], bool]  # of the largest fleet's value, the smallest fleet's, and the ratio of their sizes
    compares: bool = False  # It needs two sizes.


def below(limit: float, unit: str) -> Goal:
    return Goal(f"< {limit:,} {unit}", lambda large, _small, _ratio: large < limit)


def exactly(count: int) -> Goal:
    return Goal(str(count), lambda large, _small, _ratio: large == count)


def at_most(factor: float) -> Goal:
    return Goal(f"≤ {factor}× the smallest", lambda large, small, _ratio: large <= factor * small, compares=True)


LINEAR = Goal("linear", lambda large, small, ratio: large <= 1.5 * ratio * small, compares=True)
CONSTANT = at_most(1.5)


def mebibytes(size: int) -> Figure:
    return Figure(size / 2**20, "MiB")


def kilobytes(size: float) -> Figure:
    return Figure(size / 1000, "KB")


def duration(action: Callable[[], object]) -> Figure:
    started = time.monotonic()
    action()
    return Figure((time.monotonic() - started) * 1000, "ms")


def transferred(kubo: KuboNode) -> int:
    """The bytes that a Kubo has exchanged with its peers, in both directions."""
    time.sleep(2)  # Kubo updates its totals once a second.
    totals = json.loads(kubo.rpc("stats/bw"))
    return totals["TotalIn"] + totals["TotalOut"]


class Follower:
    """Follows the admin's change feed from the present on."""

    def __init__(self, admin: Daemon) -> None:
        self.admin = admin
        self.received: collections.Counter[str] = collections.Counter()  # by entry ID, without deletions
        self.resets = 0
        self.skip()

    def skip(self) -> None:
        self.at = call(self.admin, "channel.changes", channel=CHANNEL, since="now")["at"]

    def read(self) -> None:
        """Reads to the end of the feed. A reset would repeat the whole log, so it is only counted."""
        while True:
            page = call(self.admin, "channel.changes", channel=CHANNEL, since=self.at, limit=1000)
            if page["anew"]:
                self.resets += 1
                return self.skip()
            self.at = page["at"]
            self.received.update(change["id"] for change in page["changes"] if "value" in change)
            if not page["more"]:
                return

    def cost_of_reading(self) -> Figure:
        before = cpu_s(self.admin)
        self.read()
        return Figure((cpu_s(self.admin) - before) * 1000, "ms")


class Trial:
    """Takes one fleet through its first year and the next sweep. `scale` divides the waits."""

    def __init__(self, fleet: Fleet, scale: int) -> None:
        self.fleet, self.scale = fleet, scale
        self.admin, self.sensor = fleet.admin, fleet.daemon("sensor")
        self.figures: dict[str, Figure] = {}
        self.goals: dict[str, Goal | None] = {}
        self.busy = False  # The last wait for an idle admin ran out.

    def note(self, what: str, figure: Figure, goal: Goal | None = None) -> None:
        self.figures[what], self.goals[what] = figure, goal
        print(f"    {self.fleet.count:,} sensors: {what}: {figure}", file=sys.stderr, flush=True)

    def run(self) -> None:
        """Ends early if the daemon does not respond in time. The later figures are then missing."""
        with contextlib.ExitStack() as stack:
            for daemon in (self.admin, self.sensor):
                stack.callback(daemon.kill)
                daemon.start()
            self.fleet.create(self.sensor)
            try:
                for step in (self.first_year, self.start, self.tools, self.writes, self.real_sensor, self.expiry, self.sweep, self.feed):
                    step()
                self.network(stack)
            except (TimeoutError, subprocess.TimeoutExpired):
                print(f"    {self.fleet.count:,} sensors: no response within {CALL_LIMIT_S} s", file=sys.stderr, flush=True)

    def settle(self, since_s: float = 0, done: Callable[[], bool] = lambda: True) -> Figure:
        cost = meter.settle(self.admin, since_s, QUIET_S / self.scale, BUSY_LIMIT_S if self.busy else SETTLE_LIMIT_S, done)
        self.busy = cost.over
        return cost

    def note_cost(self, what: str, cost: Figure, goal: Goal | None = None) -> None:
        """Notes a figure that is meant to exclude background work."""
        self.note(what, dataclasses.replace(cost, busy=self.busy), goal)

    def restart(self) -> Figure:
        """Returns the time from the start until the first read."""
        self.admin.stop()
        return duration(lambda: call(self.admin.start(timeout_s=CALL_LIMIT_S), "log.list", channel=CHANNEL, limit=1))

    def singles(self, count: int, name: str = "single") -> list[pathlib.Path]:
        """Returns files with one current reading each, from up to FOLLOWED sensors in turn."""
        senders = min(FOLLOWED, self.fleet.count)
        return [self.fleet.write([(number % senders, self.fleet.now_ms())], f"{name}{number}.car") for number in range(count)]

    def write(self, _: object = None) -> None:
        call(self.admin, "log.add", channel=CHANNEL, value=reading(0, 0))

    def first_year(self) -> None:
        before = cpu_s(self.admin)
        count = self.fleet.run(0, YEAR_DAYS)
        imported = cpu_s(self.admin)
        self.note("readings of the first year", Figure(count))
        self.note("CPU time to import them, per reading", Figure((imported - before) / count * 1000, "ms"))
        self.note("CPU time until the admin is idle after that", self.move_to(YEAR_DAYS + MINUTES))
        self.note("resident memory then", mebibytes(self.admin.resident_bytes()), below(300, "MiB"))

    def start(self) -> None:
        self.note("from a start until the first read", self.restart(), below(2_000, "ms"))
        self.note("CPU time from a start until idle", self.settle())
        self.note("idle, share of a core", meter.idle_share(self.admin, IDLE_S / self.scale), below(1, "%"))
        self.note("idle, resident memory", mebibytes(self.admin.resident_bytes()), below(300, "MiB"))

    def tools(self) -> None:
        def ctl(command: str) -> str:
            done = self.admin.ctl(command, timeout_s=CALL_LIMIT_S)
            require(done.stdout, f"ptwopctl {command} failed: {done.stderr}")
            return done.stdout

        for command in ("status", "doctor"):
            self.note(f"`ptwopctl {command}`", duration(lambda: ctl(command)), below(1_000, "ms"))
        self.note("`doctor` names the silent sensor (1 if so)", Figure(int(self.fleet.ids[-1] in ctl("doctor"))), exactly(1))
        for page, requests in CONSOLE.items():
            took = duration(lambda: [call(self.admin, method, **params) for method, params in requests])
            self.note(f"the console's requests: {page}", took, below(1_000, "ms"))

    def writes(self) -> None:
        self.settle()
        rounds = [self.singles(PER_ROUND, f"round{number}-") for number in range(ROUNDS)]
        self.note_cost("CPU time to take in one reading", meter.cost_of(self.admin, self.fleet.take, rounds), at_most(3))
        self.note_cost("CPU time of one local write", meter.cost_of(self.admin, self.write, [range(PER_ROUND)] * ROUNDS), at_most(3))

    def send_by_file(self) -> int:
        """The real sensor sends a reading. Returns the size of a file with only that node."""
        file, since = self.fleet.folder / "real.car", call(self.sensor, "channel.clock", channel=CHANNEL)["at"]
        call(self.sensor, "log.add", channel=CHANNEL, value=reading(0, 0))
        size = call(self.sensor, "channel.export", channel=CHANNEL, to=str(file), since=since)["bytes"]
        self.fleet.take(file)
        return size

    def real_sensor(self) -> None:
        self.note("a sensor: a file with one reading", Figure(self.send_by_file(), "B"), CONSTANT)
        self.note("…control lists that it must receive", kilobytes(self.fleet.control.stat().st_size), CONSTANT)
        self.note("…resident memory", mebibytes(self.sensor.resident_bytes()))
        self.sensor.stop()
        self.note("…data folder", kilobytes(sum(path.stat().st_size for path in self.sensor.data.rglob("*") if path.is_file())), CONSTANT)

    def move_to(self, day: float, done: Callable[[], bool] = lambda: True) -> Figure:
        """Returns the CPU time that the admin spends on the new time. A write ends its compactor's rest at once."""
        before = cpu_s(self.admin)
        self.fleet.set_day(day)
        self.write()
        return self.settle(before, done)

    def expiry(self) -> None:
        self.settle()
        follower = Follower(self.admin)
        self.note("CPU time of one day's expiry", self.move_to(YEAR_DAYS + 1), LINEAR)
        self.note_cost("…and for a follower to read past it", follower.cost_of_reading(), LINEAR)
        self.note("…resets of its feed by the expiry", Figure(follower.resets), exactly(0))

    def sweep(self) -> None:
        def compacted() -> int:
            return call(self.admin, "system.stats")["compaction"]["lists"]

        self.fleet.run(YEAR_DAYS, SWEEP_DAY - 1)
        self.move_to(SWEEP_DAY - 1 + MINUTES)
        follower, before = Follower(self.admin), compacted()
        cost = self.move_to(SWEEP_DAY, lambda: compacted() - before >= self.fleet.count)
        self.note("CPU time of the first sweep", cost, LINEAR)
        self.note("…lists that it erased", Figure(compacted() - before))
        self.note_cost("…CPU time for a follower to read past it", follower.cost_of_reading(), LINEAR)
        self.note("…resets of its feed by the sweep", Figure(follower.resets), exactly(0))
        self.note("…resident memory after it", mebibytes(self.admin.resident_bytes()), below(300, "MiB"))

    def feed(self) -> None:
        """A period has just begun, so each sensor's first reading begins a list."""
        follower, files, costs = Follower(self.admin), self.singles(2 * FOLLOWED), []
        for number, file in enumerate(files):
            if number == FOLLOWED:
                self.restart()
            self.fleet.take(file)
            costs.append(follower.cost_of_reading())
        once = sum(times == 1 for times in follower.received.values())
        self.note(f"a follower: of {len(files)} readings across a restart, received once", Figure(once), exactly(len(files)))
        self.note("…resets of its feed", Figure(follower.resets), exactly(0))
        self.note_cost("…CPU time to read one, median", sorted(costs, key=lambda cost: cost.value)[len(costs) // 2])
        follower = Follower(self.admin)
        count = self.fleet.run(SWEEP_DAY, SWEEP_DAY + 1)
        self.note_cost("…CPU time to read a day's readings", follower.cost_of_reading(), LINEAR)
        self.note("…of these, not received exactly once", Figure(count - list(follower.received.values()).count(1)), exactly(0))

    def network(self, stack: contextlib.ExitStack) -> None:
        """Starts the admin and the real sensor beside two connected Kubos."""

        def send() -> None:
            at = call(self.sensor, "log.add", channel=CHANNEL, value=reading(0, 0))["at"]
            call(self.admin, "channel.wait", channel=CHANNEL, at=at, timeout_ms=SETTLE_LIMIT_S * 1000)

        self.admin.kubo, self.sensor.kubo = _, kubo = voters.start_nodes(stack, self.fleet.folder, count=2)
        self.restart()
        wait_until(lambda: fixtures.connected(self.admin))
        stored = self.settle(done=lambda: call(self.admin, "system.info")["outbox"] == 0)
        self.note("beside Kubo: the admin's CPU time until Kubo has all lists", stored)
        before = transferred(kubo)
        self.sensor.start()
        wait_until(lambda: fixtures.connected(self.sensor))
        try:
            call(self.sensor, "channel.sync", channel=CHANNEL, timeout_ms=SETTLE_LIMIT_S * 1000)
            send()
            self.settle()
            synced = transferred(kubo)
            self.note("…a sensor's traffic to catch up on the sweep", kilobytes(synced - before), CONSTANT)
            self.sensor.restart()
            send()
        except RpcError as error:
            raise TimeoutError from error
        self.settle()
        sent = transferred(kubo)
        self.note_cost("…its traffic to start and send a reading", kilobytes(sent - synced), CONSTANT)
        self.note("…the idle admin's share of a core", meter.idle_share(self.admin, IDLE_S / self.scale), below(1, "%"))
        self.note_cost("…the sensor's traffic meanwhile", kilobytes(transferred(kubo) - sent), CONSTANT)


def measure(fresh: Callable[[str], pathlib.Path], table: Table, binary: pathlib.Path, sizes: Sequence[int], scale: int) -> None:
    """Adds one row per figure, with its values for all `sizes`, which ascend."""
    trials = []
    for size in sizes:
        trials.append(Trial(Fleet(fresh("fleet"), size, binary), scale))
        trials[-1].run()
    add_rows(table, "sensors", sizes, trials[0].goals, [trial.figures for trial in trials])


def add_rows(table: Table, title: str, sizes: Sequence[int], goals: dict[str, Goal | None], results: Sequence[dict[str, Figure]]) -> None:
    """Adds a row with the sizes, and one for each key of `goals`. `results` has the figures of each size."""
    table.add(title, "; ".join(f"{size:,}" for size in sizes), "", "", "", None)
    for what, goal in goals.items():
        figures = [result.get(what) for result in results]
        small, large = figures[0], figures[-1]
        ratio = f"{large.value / small.value:.2f}×" if large and small.value > 0 and large.value >= 0 and len(sizes) > 1 else ""
        met = None
        if goal and (len(sizes) > 1 or not goal.compares):
            met = bool(large and not large.over and not large.busy and goal.holds(large.value, small.value, sizes[-1] / sizes[0]))
        table.add(what, "; ".join(str(figure or "no response") for figure in figures), "", ratio, goal.text if goal else "", met)
