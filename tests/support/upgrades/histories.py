"""Random histories, in which four devices write, sync and upgrade.

Three devices start with version 1 and eight rows, and the fourth installs the app late. Forty random events follow. In the end all
devices upgrade to the last version and sync. Users never edit one row concurrently, so every conflict stems from an upgrade.

The limits of the suite are counts over fixed seeds. Drawing random numbers in another order changes those histories.
"""

import dataclasses
import random

from daemon import RpcError

from .app import LAST_VERSION, App
from .devices import DEVICES
from .shapes import MigrationFailed, Shape

EARLY_DEVICES, LATE_DEVICE = DEVICES[:-1], DEVICES[-1]
ACTIONS = {"add item": 3, "add sale": 4, "edit item": 3, "edit sale": 1, "delete sale": 1}  # with their weights
EVENT_KEYS = range(10, 50)  # for each random event, the key of a row that it may insert


@dataclasses.dataclass(frozen=True)
class Scenario:
    """All that determines a history."""

    shape: Shape
    seed: int
    gated: bool = True  # otherwise the channel has `require_upgrade=false`
    # Each device syncs before it upgrades, only the newest version writes, and the first to upgrade is one that `may_lead`.
    orderly: bool = False

    @property
    def must_be_exact(self):
        return self.orderly or self.shape.is_plain


@dataclasses.dataclass(eq=False)
class Write:
    version: int
    row: tuple
    kind: str
    cells: dict  # in the form of version 1
    copied: dict = dataclasses.field(default_factory=dict)  # the cells that the app has copied, as it saw them


@dataclasses.dataclass
class Upgrade:
    start: int  # the device's version before it
    received: set  # the writes that the device had


@dataclasses.dataclass
class Ending:
    """What a device with the last version shows after all devices have synced."""

    rows: dict
    view: dict
    conflicts: set
    daemon: type = None


@dataclasses.dataclass
class History:
    """The record of a scenario that was played."""

    scenario: Scenario
    app: App
    events: list = dataclasses.field(default_factory=list)  # as text
    writes: list = dataclasses.field(default_factory=list)
    upgrades: list = dataclasses.field(default_factory=list)
    failed_upgrades: list = dataclasses.field(default_factory=list)  # their exceptions
    first_random_values: dict = dataclasses.field(default_factory=dict)  # by row
    # The conflicts that a device has listed right after an upgrade to the newest version so far.
    conflicts_after_upgrades: set = dataclasses.field(default_factory=set)
    # The late device has run a step of the shape before it had received another device's run of that step.
    late_device_led: bool = False
    endings: dict = dataclasses.field(default_factory=dict)  # by device; it lacks those whose last upgrade has failed


def new_history(scenario):
    """Returns an empty History, and the dice for its events."""
    dice = random.Random(scenario.seed)
    return History(scenario, App(scenario.shape, dice.choice((2, 3)))), dice


def play(fleet, scenario):
    """Plays the scenario on a new channel, and returns its History."""
    history, dice = new_history(scenario)
    with fleet.devices(history.app, scenario.gated) as devices:
        player = Player(history, devices, dice)
        player.begin()
        for key in EVENT_KEYS:
            player.random_event(key)
        player.finish()
    return history


class Player:
    def __init__(self, history, devices, dice):
        self.history, self.devices, self.dice = history, devices, dice
        self.app, self.orderly, self.versions = history.app, history.scenario.orderly, devices.versions
        self.received = [set() for _ in DEVICES]  # the writes that each device has
        self.received_version = [0 for _ in DEVICES]  # the highest version of an early device that each one has received

    def begin(self):
        for device in EARLY_DEVICES:
            self.upgrade(device, 1)
        for key, action in enumerate(["add item"] * 4 + ["add sale"] * 4, 1):
            self.write(0, key, action)
        for device in EARLY_DEVICES[1:]:
            self.sync(0, device)

    def random_event(self, key):
        device, other = self.dice.sample(DEVICES, 2)
        roll, version, syncs_first = self.dice.random(), self.dice.choice((2, 3)), self.dice.random() < 0.8
        has_app = self.versions[device] > 0
        if roll > (0.85 if has_app else 0.6):
            if syncs_first or self.orderly:
                self.receive_all(device)
            self.upgrade(device, version)
        elif roll > 0.6:
            self.sync(device, other)
            self.sync(other, device)
        elif has_app:
            self.write(device, key)

    def finish(self):
        order = self.dice.sample(DEVICES, len(DEVICES))
        if self.orderly:
            order.sort(key=self.may_lead, reverse=True)
        for device in (*order, 0):
            self.receive_all(device)
            self.upgrade(device, LAST_VERSION)
        self.sync_until_quiet()
        for device in DEVICES:
            if self.versions[device] == LAST_VERSION:
                shown = self.devices.rows(device), self.devices.view(device), self.devices.conflicts(device)
                self.history.endings[device] = Ending(*shown, type(self.devices.daemons[device]))

    def sync(self, source, target):
        """Returns whether the target has received anything."""
        self.received[target] |= self.received[source]
        self.received_version[target] = max(self.received_version[target], self.received_version[source])
        has_news = self.devices.sync(source, target)
        if has_news:
            self.log(target, f"receives from device {source}")
        return has_news

    def receive_all(self, device):
        for source in DEVICES:
            self.sync(source, device)

    def sync_until_quiet(self):
        """A daemon may write when it receives something, so one round is not always enough."""
        pairs = [(device, 0) for device in DEVICES[1:]] + [(0, device) for device in DEVICES[1:]]
        for _ in range(10):
            if not any([self.sync(source, target) for source, target in pairs]):
                return
        raise AssertionError("the daemons keep writing in response to each other")

    def may_lead(self, device):
        """Whether the device may be the first with a new version, in an orderly history.

        A migration converts only what its device's version and earlier ones have written. So if the first device skips a version
        that another one runs, it leaves late writes.
        """
        return device != LATE_DEVICE and self.versions[device] == max(self.versions)

    def upgrade(self, device, version):
        if self.orderly and not self.may_lead(device):
            version = min(version, max(self.versions))
        start = self.versions[device]
        if version <= start:
            return
        try:
            self.devices.upgrade(device, version)
        except (MigrationFailed, RpcError) as error:
            self.log(device, f"fails to upgrade to version {version}: {error}")
            self.history.failed_upgrades.append(error)
            return
        self.log(device, f"has upgraded from version {start}")
        self.record_upgrade(device, start, version)

    def record_upgrade(self, device, start, version):
        history = self.history
        history.upgrades.append(Upgrade(start, set(self.received[device])))
        if device != LATE_DEVICE:
            self.received_version[device] = max(self.received_version[device], version)
        elif self.app.steps_done(version) > self.app.steps_done(self.received_version[device]):
            history.late_device_led = True
        if self.orderly and version == max(self.versions):
            history.conflicts_after_upgrades |= self.devices.conflicts(device)
        if column := self.app.shape.random_column:
            for row, cells in self.devices.rows(device).items():
                if cells.get(column):
                    history.first_random_values.setdefault(row, cells[column])

    def write(self, device, key, action=None):
        # A write has its own dice, so that the rows which a device shows do not affect the order of later events.
        dice = random.Random(self.dice.random())
        version = self.versions[device]
        if self.orderly and version < max(self.versions):
            return
        rows = self.devices.rows(device)
        write = self.choose_write(dice, device, key, action, rows)
        if not write or not self.is_playable(device, write, rows):
            return
        cells = self.app.form(version, write.cells) | write.copied
        if not self.devices.write(device, write.row, write.kind, cells, copies_price=bool(write.copied)):
            self.log(device, "is behind, and may not write")
            return
        self.log(device, f"{write.kind}s {write.row} {cells}")
        self.history.writes.append(write)
        self.received[device].add(write)

    def choose_write(self, dice, device, key, action, rows):
        """Returns None if the device has no row for the action."""
        version = self.versions[device]
        if self.app.shape.writes_entries:  # Each device has its own songs, and repeats one once its schema allows that.
            return Write(version, ("entry", key), "insert", {"song": -device - 1 if self.app.steps_done(version) else key})
        items, sales = ([row for row in rows if row[0] == table] for table in ("item", "sale"))
        item = random_item(dice)
        action = action or dice.choices(list(ACTIONS), ACTIONS.values())[0]
        if action == "add item":
            return Write(version, ("item", key), "insert", item | ({"colour": None} if dice.random() < 0.4 else {}))
        if action == "add sale" and items:
            parent = dice.choice(items)
            sale = Write(version, ("sale", key), "insert", {"item": parent[1], "qty": dice.randrange(1, 10)})
            self.copy_price(sale, rows[parent])
            return sale
        if action == "edit item" and items:
            column = dice.choice(list(item))
            return Write(version, dice.choice(items), "update", {column: item[column]})
        if action == "edit sale" and sales:
            return Write(version, dice.choice(sales), "update", {"qty": dice.randrange(1, 10)})
        if action == "delete sale" and sales:
            return Write(version, dice.choice(sales), "delete", {})
        return None

    def copy_price(self, sale, item):
        """The app copies the price that it sees, in whichever unit that is."""
        shape = self.app.shape
        if shape.copies_price_to and self.app.steps_done(sale.version) >= shape.copies_after_steps:
            price = item["price"]
            sale.copied[shape.copies_price_to] = price
            sale.cells[shape.copies_price_to] = price if price < 100 else price // 100

    def is_playable(self, device, write, rows):
        """Leaves out concurrent edits of a row, edits that change nothing, and edits of a column that the row's version lacks."""
        earlier = [other for other in self.history.writes if other.row == write.row]
        if not self.received[device].issuperset(earlier):
            return False
        if write.kind != "update":
            return True
        cells = self.app.form(write.version, write.cells)
        cells_in_version_of_row = self.app.form(max(write.version, earlier[0].version), write.cells)
        return any(rows[write.row][column] != value for column, value in cells.items()) and cells.keys() == cells_in_version_of_row.keys()

    def log(self, device, text):
        self.history.events.append(f"device {device} (version {self.versions[device]}) {text}")


def random_item(dice):
    return {
        "name": dice.choice(("Ann", "Bob", "Cy", "Di")) + dice.choice((" Lee", " May")),
        "price": dice.randrange(2, 100),
        "colour": dice.choice(("red", "blue", "green", "pink", "teal")),
    }
