"""The base class of the suites that play histories."""

import contextlib
import unittest

from .checks import ALL_CHECKS, faults_of
from .histories import play
from .report import ALL_CURRENT, replay_command, start_fleet
from .scoring import Score


class HistoriesCase(unittest.TestCase):
    DAEMONS, CHECKS = ALL_CURRENT, ALL_CHECKS

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.fleet = start_fleet(stack, cls.DAEMONS)

    def play(self, scenario):
        return play(self.fleet, scenario)

    def how_to_replay(self, scenario):
        return f"To replay: {replay_command(scenario, self.DAEMONS)}"

    def play_all(self, scenarios):
        """Returns the scores. Each history that fails a check is reported with the command that replays it."""
        scores = []
        for scenario in scenarios:
            replay = self.how_to_replay(scenario)
            try:
                score = Score(self.play(scenario))
            except Exception as error:
                raise AssertionError(f"{error}\n{replay}") from error
            with self.subTest(shape=scenario.shape.name, seed=scenario.seed):
                if faults := faults_of(score, self.CHECKS):
                    self.fail("\n".join((*faults, replay)))
            scores.append(score)
        return scores
