"""The command line of live/tables/upgrade_histories_test.py: prints the counts of verdicts for each shape, or replays a history."""

import argparse
import collections
import contextlib
import shlex

from daemon import Daemon
from older import PreviousDaemon

from .checks import NOT_RIGHT, faults_of
from .devices import DEVICES, Fleet
from .histories import Scenario, play
from .scoring import VERDICTS, Score
from .shapes import DATA_SHAPES, DEPENDENT_SHAPES, SCHEMA_SHAPES, SHAPES

COMMAND = "PYTHONPATH=tests/support python3 tests/live/tables/upgrade_histories_test.py"
ALL_CURRENT = ("current",) * len(DEVICES)
DAEMONS = {"current": Daemon, "previous": PreviousDaemon}
COLUMNS = VERDICTS | {"refused": "the number of histories in which an upgrade has failed"}


def start_fleet(stack, daemons):
    """`daemons` has a key of DAEMONS for each device."""
    return Fleet(stack, [DAEMONS[name] for name in daemons])


def replay_command(scenario, daemons=ALL_CURRENT):
    options = ["--shape", scenario.shape.name, "--seed", scenario.seed, "--seeds", 1, "--events"]
    options += (
        ["--ungated"] * (not scenario.gated)
        + ["--orderly"] * scenario.orderly
        + ([] if daemons == ALL_CURRENT else ["--daemons", *daemons])
    )
    return f"{COMMAND} {shlex.join(map(str, options))}"


def table_line(title, cells):
    return f"{title:36}" + "".join(f"{cell:>9}" for cell in cells)


def counts_line(title, counts):
    return table_line(title, (counts[column] for column in COLUMNS))


def parse_arguments():
    legend = "\n".join(f"{column:10}{meaning}" for column, meaning in COLUMNS.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog=legend, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--shape", action="append", choices=[shape.name for shape in SHAPES], metavar="NAME", help="only this shape")
    parser.add_argument("--seed", type=int, default=0, help="the first seed (default: 0)")
    parser.add_argument("--seeds", type=int, default=10, help="the number of histories for each shape (default: 10)")
    parser.add_argument("--ungated", action="store_true", help="set require_upgrade=false")
    parser.add_argument("--orderly", action="store_true", help="each device syncs before it upgrades, and no old app writes")
    parser.add_argument("--daemons", nargs=len(DEVICES), choices=DAEMONS, default=ALL_CURRENT, help="one for each device")
    parser.add_argument("--events", action="store_true", help="print each event, and each row that is wrong or listed")
    return parser.parse_args()


def count_shape(fleet, shape, arguments):
    counts = collections.Counter()
    for seed in range(arguments.seed, arguments.seed + arguments.seeds):
        score = Score(play(fleet, Scenario(shape, seed, not arguments.ungated, arguments.orderly)))
        counts.update(score.counts())
        if arguments.events:
            print(f"{shape.name}, seed {seed}: the shape's steps begin with version {score.app.first_change}")
            print(*score.history.events, *score.describe(NOT_RIGHT), sep="\n")
        for fault in faults_of(score):
            print(f"  FAULT in {shape.name}, seed {seed}: {fault}")
    return counts


def main():
    arguments = parse_arguments()
    with contextlib.ExitStack() as stack:
        fleet = start_fleet(stack, arguments.daemons)
        print(table_line("", COLUMNS))
        for group in (DATA_SHAPES, SCHEMA_SHAPES, DEPENDENT_SHAPES):
            shapes = [shape for shape in group if not arguments.shape or shape.name in arguments.shape]
            total = collections.Counter()
            for shape in shapes:
                counts = count_shape(fleet, shape, arguments)
                print(counts_line(f"  {shape.name}", counts), flush=True)
                total.update(counts)
            if shapes:
                print(counts_line(f"total of {len(shapes) * arguments.seeds} histories", total))
