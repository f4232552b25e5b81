"""What the commands on machines cost an admin whose three channels have many named members."""

import statistics
import time
from collections.abc import Callable

import health
from daemon import Daemon
from growth import require
from meter import TAIL_S, Figure, cpu_s
from page import Table
from record_vectors import Key
from sensors import call

MEMBERS, ENTRIES, BATCH = 1_000, 1_000_000, 1_000
ROUNDS = 5
CHANNELS = {"readings": ("log", "send"), "inspections": ("doc", "write"), "settings": ("kv", "read")}
COMMAND_GOAL_MS, JOIN_GOAL = 250, 2


def measure(daemon: Daemon, table: Table, scale: int) -> None:
    """The daemon must serve HTTP."""
    members, entries = MEMBERS // scale, ENTRIES // scale

    def cost(action: Callable[[int], object], rounds: int = ROUNDS) -> Figure:
        """The daemon's CPU time in the median round."""
        costs = []
        for number in range(rounds):
            before = cpu_s(daemon)
            action(number)
            time.sleep(TAIL_S)
            costs.append((cpu_s(daemon) - before) * 1000)
        return Figure(statistics.median(costs), "ms")

    def grant(number: int) -> None:
        for channel, (_, role) in CHANNELS.items():
            call(daemon, "channel.grant", channel=channel, id=ids[number], role=role)

    def name(number: int) -> None:
        call(daemon, "member.name", did=ids[number], name=f"station-{number}", share=True)

    def ctl(*arguments: str) -> None:
        require(bool(daemon.ctl(*arguments).stdout), f"ptwopctl {' '.join(arguments)} printed nothing")

    def query(sql: str) -> None:
        rows = call(daemon, "query.run", sql=sql, timeout_ms=600_000)["rows"]
        require(rows[0][1] == entries, f"{sql} returned {rows}")

    ids = [Key(number).did for number in range(members + ROUNDS)]
    for channel, (kind, _) in CHANNELS.items():
        call(daemon, "channel.create", name=channel, type=kind)
    for step in (grant, name):
        for number in range(members):
            step(number)
    require(len(call(daemon, "member.list")["members"]) == members + 1, "member.list lacks members")
    roles = [f"{channel}:{role}" for channel, (_, role) in CHANNELS.items()]
    commands: dict[str, Callable[[int], object]] = {
        "`member list`": lambda _: ctl("member", "list"),
        "`member names`": lambda _: ctl("member", "names"),
        "`/metrics`": lambda _: health.metrics(daemon),
        "`system.health`": lambda _: call(daemon, "system.health"),
        "`doctor`": lambda _: ctl("doctor"),
        "a query of `ptwop_members`": lambda _: call(daemon, "query.run", sql="SELECT count(name) FROM ptwop_members"),
        "`channel grant` in each channel": lambda number: grant(members + number),
        "`member name share=true`": lambda number: name(members + number),
        "`member invite`": lambda number: call(daemon, "member.invite", name=f"new-{number}", roles=roles),
        "`member revoke now=true`": lambda number: call(daemon, "member.revoke", member=f"station-{number}", now=True),
    }
    for what, action in commands.items():
        figure = cost(action)
        # A revocation seals a new key to each reader.
        goal = None if "revoke" in what else figure.value <= COMMAND_GOAL_MS
        table.add(f"{what}, {members:,} members", str(figure), "", "", "" if goal is None else f"≤ {COMMAND_GOAL_MS} ms", goal)

    for first in range(0, entries, BATCH):
        call(daemon, "log.batch", channel="readings", ops=[{"add": {"value": n}} for n in range(first, min(first + BATCH, entries))])
    plain = cost(lambda _: query("SELECT max(writer), count(*) FROM readings"), 3)
    joined = cost(lambda _: query("SELECT max(name), count(*) FROM ptwop_members JOIN readings USING (writer)"), 3)
    table.compare(
        f"the names of {entries:,} entries", (joined.value, plain.value), "their writers", lambda ms: f"{ms:,.0f} ms", at_most=JOIN_GOAL
    )
