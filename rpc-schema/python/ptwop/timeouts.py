"""How long a connection of `ptwop.dbapi` waits, and how long its statements may run."""

import time
from collections.abc import Callable
from typing import Any, TypeVar

from ptwop.pragmas import Settings

# Minimum timeouts, which leave time for the network: to begin a transaction, for other waits, and to run a statement.
WAIT_MS, BUSY_MS, STATEMENT_MS = 200, 1000, 5000
TIMEOUT_MS_MAX = 600_000
OUTCOME_S = 120.0

T = TypeVar("T")


class Default(float):
    """A timeout that the program did not choose."""


DEFAULT_TIMEOUT: float = Default(5.0)


def within(least_ms: int, ms: float) -> int:
    return int(min(max(least_ms, ms), TIMEOUT_MS_MAX))


class Timeouts:
    def __init__(self, timeout: float, settings: Settings) -> None:
        self._settings = settings
        # A `timeout` that the program chose also limits its statements.
        self.statement_ms = None if isinstance(timeout, Default) else within(STATEMENT_MS, timeout * 1000)
        self.outcome_s = OUTCOME_S
        """How long to try to find out whether a write has committed."""
        self.is_migrating = False
        """If set, statements and commits get the longest timeout."""

    def wait_ms(self, least_ms: int) -> int:
        return within(least_ms, self._settings.busy_timeout_ms)

    @property
    def run_ms(self) -> int:
        return TIMEOUT_MS_MAX if self.is_migrating else self.statement_ms or TIMEOUT_MS_MAX

    def retry_deadline(self) -> float:
        return time.monotonic() + self.wait_ms(STATEMENT_MS) / 1000

    def call(self, method: Callable[..., T], *arguments: Any, **params: Any) -> T:
        """Calls sql.exec, sql.query or sql.commit with these timeouts."""
        return method(*arguments, **params, timeout_ms=self.run_ms, busy_timeout_ms=self.wait_ms(BUSY_MS))
