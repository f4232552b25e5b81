"""Plays a history, and checks it."""

import contextlib
import itertools
import typing

from daemon import RpcError
from upgrades.devices import DEVICES, TIMEOUT_MS

from .shop import Shop, View
from .steps import Sync
from .users import Users

FINAL_ROUNDS_MAX = 10
REFUSALS = ("constraint failed", "has concurrent values in the column", "A value of the hidden row", "also remove its hidden duplicate")


class Fault(typing.NamedTuple):
    kind: str
    detail: str


class History:
    """A value is *owed* from the statement that writes it until a user gives it up (steps.py). In the end, every device must show or
    list every owed value."""

    def __init__(self, devices):
        self.devices = devices
        self.steps, self.events, self.faults = [], [], []
        self.written = {}  # the statement, by value
        self.given_up = set()
        self.final_views = []
        for device in DEVICES:
            devices.upgrade(device, 1)

    def view(self, device):
        return View.read(self.devices.database(device))

    def play(self, steps):
        for step in steps:
            self.steps.append(step)
            if isinstance(step, Sync):
                self._sync(step)
            else:
                self._execute(step)
        self._sync_all()
        self._check_end()
        return self

    def describe(self):
        end = [f"  {line}" for line in self.final_views[0].describe()]
        return "\n".join((*self.events, "In the end, device 0 has:", *end, *(f"FAULT: {kind}: {detail}" for kind, detail in self.faults)))

    def _sync(self, sync):
        is_news = self.devices.sync(sync.source, sync.target)
        if is_news:
            self.events.append(str(sync))
        return is_news

    def _commit(self, statement):
        """Returns the view that the statement has met. Both share a transaction, because a daemon may move a row at any time."""
        daemon = self.devices.daemons[statement.device]
        tx = self.devices.call(statement.device, "sql.begin")["tx"]
        database = self.devices.database(statement.device, tx)
        try:
            before = View.read(database)
            database.execute(statement.sql())
            daemon.call("sql.commit", tx=tx, timeout_ms=TIMEOUT_MS)
        except RpcError:
            with contextlib.suppress(RpcError):  # An error may have ended the transaction.
                daemon.call("sql.rollback", tx=tx)
            raise
        return before

    def _execute(self, statement):
        try:
            before = self._commit(statement)
        except RpcError as error:
            self.events.append(f"{statement}  -- refused: {error.message}")
            if not any(words in error.message for words in REFUSALS) and error.data["kind"] != "other_version":
                self.faults.append(Fault("unexpected error", self.events[-1]))
            return
        self.events.append(str(statement))
        self.written |= dict.fromkeys(statement.written(before), statement)
        self.given_up |= statement.given_up(before)
        if kind := statement.wrong_result(before, self.view(statement.device)):
            self.faults.append(Fault(kind, str(statement)))

    def _sync_all(self):
        """Syncs in a ring until no daemon has anything more to merge or move. A round without news shows that the views before it
        stem from the same writes."""
        self.events.append("All devices sync:")
        ring = [Sync(source, target) for source, target in itertools.pairwise((*DEVICES, DEVICES[0]))]
        for _ in range(FINAL_ROUNDS_MAX):
            self.final_views = [self.view(device) for device in DEVICES]
            if not [sync for sync in ring if self._sync(sync)]:
                return
        self.faults.append(Fault("daemons keep writing", f"after {FINAL_ROUNDS_MAX} rounds of syncs"))

    def _check_end(self):
        views = self.final_views
        for device in DEVICES[1:]:
            if views[device] != views[0]:
                difference = sorted(set(views[device].describe()) ^ set(views[0].describe()))
                self.faults.append(Fault("devices differ", f"0 and {device}, in {difference}"))
        visible = set.intersection(*({cell.value for cell in view.cells()} for view in views))
        for value, statement in sorted(self.written.items()):
            if value not in visible and value not in self.given_up:
                self.faults.append(Fault(f"lost from {statement.table.name}, written by {statement.verb}", value))


def play_steps(fleet, steps):
    with fleet.devices(Shop(), gated=False) as devices:
        return History(devices).play(steps)


def play_seed(fleet, seed):
    with fleet.devices(Shop(), gated=False) as devices:
        history = History(devices)
        return history.play(Users(seed, history.view).steps())


def shorten(fleet, history, kind):
    """Returns a history with a fault of this kind, from which no single step can be removed."""
    size = max(len(history.steps) // 4, 1)
    while True:
        length = len(history.steps)
        for end in range(length, 0, -size):
            shorter = play_steps(fleet, history.steps[: max(end - size, 0)] + history.steps[end:])
            if any(fault.kind == kind for fault in shorter.faults):
                history = shorter
        if size == 1 and len(history.steps) == length:
            return history
        size = max(size // 2, 1)
