"""Histories that daemons of old releases have begun, and that the current daemon continues (tests/released/README.md).

The recording has the four data folders, and in `histories.txt` what each player knew at the end. A recorded device has run the steps
of its shape as they were then. So if you change the steps of a shape, give it a new name.
"""

import ast

import fixtures
import released
from daemon import Daemon

from .devices import DEVICES, Devices, Fleet
from .histories import EVENT_KEYS, Player, Scenario, Upgrade, Write, new_history
from .shapes import SHAPES


class Recording:
    """Starts the current daemon on each folder of the recording. The daemons end with `stack`."""

    def __init__(self, stack, name):
        folder = fixtures.temporary_folder(stack) / name
        released.unpack(released.RECORDINGS / name, folder)
        self.fleet = Fleet(stack, [Daemon for _ in DEVICES], folder)
        shapes = {shape.name: shape for shape in SHAPES}
        self._saved = {
            Scenario(shapes[saved["shape"]], saved["seed"], orderly=saved["orderly"]): saved
            for saved in ast.literal_eval((folder / "histories.txt").read_text())
        }
        self.scenarios = list(self._saved)

    def resume(self, scenario):
        """Plays the remaining events of the scenario, and returns its History."""
        saved = self._saved[scenario]
        history, dice = new_history(scenario)
        writes = history.writes = [Write(**write) for write in saved["writes"]]
        history.upgrades = [Upgrade(start, {writes[index] for index in received}) for start, received in saved["upgrades"]]
        for field in ("events", "first_random_values", "conflicts_after_upgrades", "late_device_led"):
            setattr(history, field, saved[field])
        devices = Devices(self.fleet, saved["channel"], history.app, scenario.gated)
        devices.versions = saved["versions"]
        dice.seed(f"{scenario.seed} resumed")
        player = Player(history, devices, dice)
        player.received = [{writes[index] for index in received} for received in saved["received"]]
        player.received_version = saved["received_version"]
        for key in EVENT_KEYS[saved["events_played"] :]:
            player.random_event(key)
        player.finish()
        return history
