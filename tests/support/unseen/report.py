"""The command line of live/tables/conflict_histories_test.py: prints the counts of faults by kind, or replays a history."""

import argparse
import collections
import contextlib

from daemon import Daemon
from upgrades.devices import DEVICES, Fleet

from .histories import play_seed, shorten

COMMAND = "PYTHONPATH=tests/support python3 tests/live/tables/conflict_histories_test.py"


def start_fleet(stack):
    return Fleet(stack, [Daemon] * len(DEVICES))


def replay_command(seed):
    return f"{COMMAND} --seed {seed} --seeds 1 --shorten"


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=0, help="the first seed (default: 0)")
    parser.add_argument("--seeds", type=int, default=200, help="the number of histories (default: 200)")
    parser.add_argument("--counts", action="store_true", help="do not print the histories that fail")
    parser.add_argument("--shorten", action="store_true", help="print only the steps that each kind of fault needs")
    return parser.parse_args()


def main():
    arguments = parse_arguments()
    seeds = collections.defaultdict(list)  # one for each fault, by kind
    written = failed = 0
    with contextlib.ExitStack() as stack:
        fleet = start_fleet(stack)
        for seed in range(arguments.seed, arguments.seed + arguments.seeds):
            history = play_seed(fleet, seed)
            written += len(history.written)
            failed += bool(history.faults)
            for fault in history.faults:
                seeds[fault.kind].append(seed)
            if arguments.shorten:
                for kind in sorted({fault.kind for fault in history.faults}):
                    print(f"Seed {seed}, {kind}:\n{shorten(fleet, history, kind).describe()}\n", flush=True)
            elif history.faults and not arguments.counts:
                print(f"Seed {seed}:\n{history.describe()}\n", flush=True)
    for kind, found in sorted(seeds.items()):
        print(f"{kind:42}{len(found):5}  first seeds: {' '.join(map(str, sorted(set(found))[:8]))}")
    print(f"{failed} of {arguments.seeds} histories have a fault. Their users wrote {written} traced values.")
    return 1 if failed else 0
