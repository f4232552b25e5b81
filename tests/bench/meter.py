"""Measures a daemon's CPU time finely, including the work that follows a request."""

import ctypes
import dataclasses
import statistics
import time
from collections.abc import Callable, Sequence

from daemon import Daemon

QUIET_SHARE = 0.03  # A daemon that uses less of a core has no work left.
PAUSE_S, TAIL_S = 0.01, 0.3


@dataclasses.dataclass
class Figure:
    value: float
    unit: str = ""
    over: bool = False  # The measurement was cut short, so the true value is larger.
    busy: bool = False  # It includes unrelated background work, so the true value is smaller.

    def __str__(self) -> str:
        digits = 0 if isinstance(self.value, int) or self.value >= 100 else 1 if self.value >= 10 else 2
        return f"{'over ' * self.over}{self.value:,.{digits}f} {self.unit}".rstrip() + " (busy)" * self.busy


def cpu_s(daemon: Daemon) -> float:
    """Like Daemon.cpu_seconds, but not rounded to clock ticks."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(daemon.process.pid, ctypes.byref(clock)):
        raise ProcessLookupError(f"the daemon has ended:\n{daemon.log_tail()}")
    return time.clock_gettime(clock.value)


def settle(daemon: Daemon, since_s: float, quiet_s: float, limit_s: float, done: Callable[[], bool] = lambda: True) -> Figure:
    """Waits until the daemon has been quiet for `quiet_s`, and `done` holds. Returns its CPU time since the reading `since_s`."""
    deadline = time.monotonic() + limit_s
    while True:
        before = cpu_s(daemon)
        time.sleep(quiet_s)
        after = cpu_s(daemon)
        settled = after - before < QUIET_SHARE * quiet_s and done()
        if settled or time.monotonic() > deadline:
            return Figure((after - since_s) * 1000, "ms", over=not settled)


def idle_share(daemon: Daemon, seconds: float) -> Figure:
    before = cpu_s(daemon)
    time.sleep(seconds)
    return Figure((cpu_s(daemon) - before) / seconds * 100, "%")


def cost_of(daemon: Daemon, action: Callable[[object], object], rounds: Sequence[Sequence[object]]) -> Figure:
    """Calls `action` with each item of each round. Returns the CPU time per call in the median round."""
    costs = []
    for items in rounds:
        before = cpu_s(daemon)
        for item in items:
            action(item)
            time.sleep(PAUSE_S)
        time.sleep(TAIL_S)
        costs.append((cpu_s(daemon) - before) / len(items))
    return Figure(statistics.median(costs) * 1000, "ms")
