"""The histories of `upgrade_histories`, beside daemons of the previous release, and after daemons of 0.5.0 and 0.6.0 have begun them.
All devices end with the same rows, and orderly upgrades give SQLite's result without a conflict. The seeds are fixed.

Run it when you change what a migration publishes, or how that is read.
"""

import contextlib

from upgrades.case import HistoriesCase
from upgrades.checks import MIXED_CHECKS
from upgrades.histories import Scenario
from upgrades.recorded import Recording
from upgrades.shapes import SHAPES

TIME_LIMIT_S = 3600  # The release may have to be built.
IGNORED_BY_PREVIOUS = "convert by REPLACE"  # 0.7.0 runs it without changing a row, and the first result stays.


class BesideThePreviousRelease(HistoriesCase):
    DAEMONS = ("previous", "current", "previous", "current")
    CHECKS = MIXED_CHECKS

    def test_any_order(self):
        self.play_all(Scenario(shape, seed) for seed, shape in enumerate(SHAPES))

    def test_orderly_upgrades(self):
        self.play_all(Scenario(shape, seed, orderly=True) for seed, shape in enumerate(SHAPES) if shape.name != IGNORED_BY_PREVIOUS)


class Recorded(HistoriesCase):
    CHECKS = MIXED_CHECKS

    @classmethod
    def setUpClass(cls):
        """Each test starts its own daemons."""

    def resume_all(self, name):
        self.recording = Recording(self.enterContext(contextlib.ExitStack()), name)
        self.assertTrue(self.play_all(self.recording.scenarios))

    def play(self, scenario):
        return self.recording.resume(scenario)

    def how_to_replay(self, scenario):
        return f"To replay: tests/support/run_suite.py {__file__} Recorded.{self._testMethodName}"

    def test_upgrades_without_a_report(self):
        """Under format 7, an upgrade did not publish the columns that it had used."""
        self.resume_all("0.6.0-histories")

    def test_renames_and_rebuilds_without_a_version(self):
        """Under format 6, a device published no schema version. `own_schema_conversions` has the migrations that change rows."""
        self.resume_all("0.5.0-histories")
