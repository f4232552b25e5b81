"""The histories of `upgrade_histories`, while two of the four daemons are those of 0.6.0. All devices end with the same rows, and
orderly upgrades give SQLite's result without a conflict. Renames and rebuilds also work beside 0.5.0.

The seeds are fixed. Each history with two daemons of 0.6.0 is played twice with the daemons swapped, so each kind of daemon
upgrades first once.

Run it when you change what a migration publishes.
"""

from upgrades import checks
from upgrades.case import HistoriesCase
from upgrades.histories import Scenario
from upgrades.shapes import SHAPES

# Four daemons of 0.6.0 get these wrong even in an orderly upgrade.
WRONG_IN_RELEASE = ("fill WHERE NULL", "child with a token", "seed with a date", "relax UNIQUE")


class ReleasedOnEvenDevices(HistoriesCase):
    DAEMONS = ("0.6.0", "current", "0.6.0", "current")

    def test_any_order(self):
        """The conflicts may differ, because 0.6.0 lists fewer rows."""
        scenarios = [Scenario(shape, seed) for seed, shape in enumerate(SHAPES)]
        self.play_all(scenarios, (checks.different_rows, checks.unexpected_errors))

    def test_orderly_upgrades(self):
        self.play_all(Scenario(shape, seed, orderly=True) for seed, shape in enumerate(SHAPES) if shape.name not in WRONG_IN_RELEASE)


class ReleasedOnOddDevices(ReleasedOnEvenDevices):
    DAEMONS = ("current", "0.6.0", "current", "0.6.0")


class BothReleases(HistoriesCase):
    DAEMONS = ("current", "0.5.0", "0.6.0", "current")

    def test_plain_renames_and_rebuilds(self):
        """own_schema_conversions_test.py covers the migrations that change rows beside 0.5.0."""
        self.play_all(Scenario(shape, seed) for shape in SHAPES if shape.is_plain for seed in range(3))
