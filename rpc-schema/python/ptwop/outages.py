"""Warns that calls are waiting for a daemon: once per outage, however many clients a process has."""

import logging

from ptwop.exchange import Disconnected

REMEDY = "Start ptwopd. If it runs elsewhere, set PTWOP_SOCKET or correct the client's address."

_reported: dict[str, object] = {}


def report(address: str, failure: Exception, connected: bool) -> None:
    """Call before a retry. `connected` tells whether the failed attempt had a connection."""
    claim = object()  # Only one thread's claim is stored. A lock would not be fork-safe.
    if _reported.setdefault(address, claim) is not claim:
        return
    log = logging.getLogger("ptwop")
    if not isinstance(failure, Disconnected):
        log.warning("Waiting for the daemon at %s. %s", address, failure)
    elif connected:
        log.warning("Waiting for the daemon at %s. %s. Check that ptwopd is running.", address, failure.reason)
    else:  # The reason names the addresses that were tried.
        log.warning("Waiting for the daemon. %s\n%s", failure.reason.strip(), REMEDY)


def end(address: str) -> None:
    """Call when the daemon has served a request."""
    _reported.pop(address, None)
