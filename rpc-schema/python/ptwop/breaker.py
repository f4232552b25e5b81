"""A client with a circuit breaker, for callers that must not wait for a daemon that is down."""

import contextlib
import logging
import math
import threading
import time
from typing import Any

from ptwop import errors
from ptwop.client import Client
from ptwop.request import Request
from ptwop.runtime import finish
from ptwop.wire import Disconnected

OUTAGES = (Disconnected, errors.Starting, errors.ShuttingDown)
PROBE_WAIT_S = 0.1

log = logging.getLogger("ptwop")


class BreakerClient(Client):
    """For `kv` calls. After one has raised one of OUTAGES, calls raise Disconnected until the daemon responds to a probe.

    A probe runs in a thread, because a daemon that hangs takes the whole timeout to fail. Calls wait
    only for its first PROBE_WAIT_S, so that they succeed as soon as a nearby daemon is back.
    Calls do not wait for the channel's first sync either.
    """

    outage: str | None = None
    """The failure that began the current outage."""
    _probe: threading.Thread | None = None
    _wait_until = 0.0

    def __init__(self, where: str = "", *, token: str = "", timeout_s: float = 30) -> None:
        super().__init__(where, token=token, timeout_s=timeout_s)
        self._session.reports_outages = False  # `call` reports them.

    def call(self, method: str, params: dict[str, Any]) -> Any:
        try:
            return self._call(method, {**params, "stale": True})
        except errors.InvalidParams as error:
            if '"stale"' not in str(error):  # Release 0.7.0 refuses the parameter, and never waits.
                raise
        return self._call(method, params)

    def _call(self, method: str, params: dict[str, Any]) -> Any:
        request, started = Request(method, params), time.monotonic()
        with self._slot(request):  # An outage may begin while the call is queued here.
            if self.outage:
                self._wait_for_probe(params["channel"])
            if outage := self.outage:
                raise Disconnected(f"The daemon is still unavailable ({outage})", sent=False)
            try:
                return finish(self._session.call(request, self._timeout_s, started))
            except OUTAGES as error:
                if not self.outage:
                    log.warning("The cache is unavailable until its daemon responds again. %s", error)
                self.outage = error.reason.strip() if isinstance(error, Disconnected) else str(error)
                raise

    def _wait_for_probe(self, channel: str) -> None:
        """Takes no lock, so it is fork-safe. A race only starts a second probe."""
        probe = self._probe
        if not probe or not probe.is_alive():
            probe = threading.Thread(target=self._run_probe, args=[channel], name="ptwop-probe", daemon=True)
            probe.start()
            self._wait_until, self._probe = time.monotonic() + PROBE_WAIT_S, probe
        probe.join(max(0, self._wait_until - time.monotonic()))

    def _run_probe(self, channel: str) -> None:
        request = Request("kv.get", {"channel": channel, "key": "cache:probe", "stale": True})
        with contextlib.suppress(errors.Error):  # Any other error is a response.
            try:
                finish(self._session.call(request, self._timeout_s, started=-math.inf))  # Leaves no time for a retry.
            except OUTAGES:
                return
        self.outage = None
        log.info("The cache is available again.")
