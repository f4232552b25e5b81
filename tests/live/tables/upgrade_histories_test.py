"""Four devices write, sync and upgrade their app in random order. In the end their tables equal those of one SQLite database that took
the old writes, then the migration, then the new writes. A row that differs is listed.

Every history must pass the checks in support/upgrades/checks.py. Right rows that are listed all the same, and upgrades that fail, are
counted. Those counts vary with the seeds, so their limits apply to the seeds 0 to 9. PTWOP_SEED sets the first fresh seed, and
PTWOP_SEEDS the number of histories for each shape and test. A failure prints the command that replays its history.

As a script, it prints the counts for each shape. `--help` explains the columns and the options, such as `--ungated`:

    PYTHONPATH=tests/support python3 tests/live/tables/upgrade_histories_test.py

Run it when you change how `sql/tables` treats migrations or versions.
"""

import itertools
import os

from upgrades import report
from upgrades.case import HistoriesCase
from upgrades.histories import Scenario
from upgrades.shapes import DATA_SHAPES, DEPENDENT_SHAPES, SCHEMA_SHAPES, SHAPES

TIME_LIMIT_S = 3600  # It takes 1,500 s beside the other suites on two cores.
FIRST_SEED = int(os.environ.get("PTWOP_SEED", "1"))
SEEDS = int(os.environ.get("PTWOP_SEEDS", "2"))
FIXED_SEEDS = range(10)
# In rows per 200 histories.
RIGHT_BUT_LISTED_MAX = 80
FAILED_UPGRADES_MAX = 11  # histories of DATA_SHAPES, as many as with 0.6.0


def fixed_scenarios(shapes, **options):
    return [Scenario(shape, seed, **options) for shape in shapes for seed in FIXED_SEEDS]


def fresh_scenarios(**options):
    """Each history gets its own seed, because one seed gives all shapes the same order of events."""
    seeds = itertools.count(FIRST_SEED)
    return [Scenario(shape, next(seeds), **options) for shape in SHAPES for _ in range(SEEDS)]


class FixedSeeds(HistoriesCase):
    def check_limit(self, scores, verdicts, limit_per_200):
        counts = [(sum(score.counts()[verdict] for verdict in verdicts), score.history.scenario) for score in scores]
        total, limit = sum(count for count, _ in counts), limit_per_200 * len(scores) // 200
        summary = f"{' + '.join(verdicts)}: {total} in {len(scores)} histories, and the limit is {limit}"
        print(f"  {summary}")
        with self.subTest(verdicts=verdicts):
            if total > limit:
                self.fail("\n".join([summary, *(f"{count} in: {report.replay_command(scenario)}" for count, scenario in counts if count)]))

    def check_limits(self, shapes, failed_upgrades_max):
        scores = self.play_all(fixed_scenarios(shapes))
        self.check_limit(scores, ("needless",), RIGHT_BUT_LISTED_MAX)
        self.check_limit(scores, ("refused",), failed_upgrades_max)

    def test_migrations_that_change_data(self):
        self.check_limits(DATA_SHAPES, FAILED_UPGRADES_MAX)

    def test_renames_and_rebuilds(self):
        self.check_limits(SCHEMA_SHAPES, 0)

    def test_results_that_depend_on_other_values(self):
        self.check_limits(DEPENDENT_SHAPES, 0)

    def test_a_newer_app_changes_an_input_before_any_run_has_read_the_row(self):
        (shape,) = (shape for shape in SHAPES if shape.name == "backfill by condition")
        self.play_all([Scenario(shape, 1799462353)])


class FreshSeeds(HistoriesCase):
    def test_any_order(self):
        self.play_all(fresh_scenarios())

    def test_any_order_without_require_upgrade(self):
        self.play_all(fresh_scenarios(gated=False))

    def test_orderly_upgrades(self):
        self.play_all(fresh_scenarios(orderly=True))


if __name__ == "__main__":
    report.main()
