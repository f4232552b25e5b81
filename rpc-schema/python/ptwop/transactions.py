"""Begins, keeps alive and ends the daemon's transactions for one connection of `ptwop.dbapi`."""

import contextlib
import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar

from ptwop import errors
from ptwop.client import Client
from ptwop.http_wire import Http
from ptwop.methods import SqlExecResult, SqlExecStatements
from ptwop.timeouts import BUSY_MS, STATEMENT_MS, WAIT_MS, Timeouts, within
from ptwop.wire import Disconnected

HEARTBEAT_S, RETRY_PAUSE_S = 1, 0.1

T = TypeVar("T")


class UnknownOutcome(Exception):
    """A commit may or may not have happened."""


def is_in_doubt(error: errors.Error | Disconnected) -> bool:
    """Whether the write that failed with `error` may have taken effect."""
    return error.sent if isinstance(error, Disconnected) else isinstance(error, (errors.OutcomeUnknown, errors.ShuttingDown))


class Transactions:
    def __init__(self, client: Client, channel: str, partition: str | None, timeouts: Timeouts) -> None:
        self._client, self._channel, self._partition, self._timeouts = client, channel, partition, timeouts
        self._ended: threading.Event | None = None  # None until a transaction needs heartbeats.

    @property
    def is_over_http(self) -> bool:
        return isinstance(self._client._session.wire, Http)

    def exec_alone(self, statements: list[SqlExecStatements], **params: Any) -> SqlExecResult:
        """Runs statements outside a transaction. They stop in the daemon if an exception, such as KeyboardInterrupt,
        closes the socket. Over HTTP they run on, so that they outlast a proxy's timeout."""
        cancel = not self.is_over_http or None
        return self._timeouts.call(
            self._client.sql.exec, self._channel, statements, partition=self._partition, cancel_on_close=cancel, **params
        )

    def begin(self, immediate: bool, yield_when_idle: bool = False, split: bool = False, migration: bool = False) -> str:
        tx = self._client.sql.begin(
            self._channel,
            partition=self._partition,
            wait_ms=self._timeouts.wait_ms(BUSY_MS if immediate else WAIT_MS),
            immediate=immediate or None,
            yield_when_idle=yield_when_idle or None,
            split=split or None,
            migration=migration or None,
            cancel_on_close=True,
        )["tx"]
        if immediate and not yield_when_idle and self.is_over_http:
            self._ended = threading.Event()
            threading.Thread(target=self._send_heartbeats, args=(tx, self._ended), daemon=True).start()
        return tx

    def _send_heartbeats(self, tx: str, ended: threading.Event) -> None:
        """Over HTTP, only requests tell the daemon that the client is alive."""
        while not ended.wait(HEARTBEAT_S):
            with contextlib.suppress(errors.Error, Disconnected):  # The next statement reports it.
                self._client.sql.exec(self._channel, [{"sql": "SELECT 1"}], tx=tx)

    def stop_heartbeats(self) -> None:
        if self._ended:
            self._ended.set()

    def rollback(self, tx: str) -> None:
        self.stop_heartbeats()
        with contextlib.suppress(errors.Error, Disconnected):  # The daemon expires it anyway.
            self._client.sql.rollback(tx)

    def commit(self, tx: str) -> errors.Error | Disconnected | None:
        """Returns None after a commit, or else the reason why the transaction must run again."""
        self.stop_heartbeats()
        try:
            self._timeouts.call(self._client.sql.commit, tx)
        except (errors.NotFound, errors.OtherVersion) as error:
            return error
        except (errors.OutcomeUnknown, errors.TimedOut, errors.ShuttingDown, Disconnected) as error:
            if isinstance(error, Disconnected) and not error.sent:
                raise
            if not self._has_committed(tx):
                if isinstance(error, errors.TimedOut):
                    raise
                return error
        return None

    def _has_committed(self, tx: str) -> bool:
        self.rollback(tx)  # Ends the transaction if the commit never arrived. Like any call, it waits for a daemon that restarts.
        wait_ms = within(1, min(STATEMENT_MS, self._timeouts.outcome_s * 1000))
        return self._resolve(lambda: self._client.sql.outcome(self._channel, tx, partition=self._partition, timeout_ms=wait_ms))[
            "committed"
        ]

    def autocommit(self, write: Callable[[], T]) -> T:
        """Calls `write`, and again while its outcome is unknown. It must always send the same idempotency key."""
        try:
            return write()
        except (errors.Error, Disconnected) as error:
            if not is_in_doubt(error):
                raise
        return self._resolve(write, final=(errors.InvalidParams, errors.TooLarge))

    def _resolve(self, call: Callable[[], T], final: tuple[type[errors.Error], ...] = ()) -> T:
        """Repeats `call` through an outage. Only the `final` errors reveal the outcome: any other becomes UnknownOutcome."""
        until = time.monotonic() + self._timeouts.outcome_s
        while True:
            try:
                return call()
            except final:
                raise
            except (errors.Error, Disconnected) as error:
                is_outage = (
                    isinstance(error, (Disconnected, errors.OutcomeUnknown, errors.ShuttingDown, errors.TimedOut)) or error.retryable
                )
                if not is_outage or time.monotonic() > until:
                    raise UnknownOutcome from error
            time.sleep(RETRY_PAUSE_S)
