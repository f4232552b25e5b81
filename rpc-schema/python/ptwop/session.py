"""Sends requests over pooled connections, and retries them when that is safe."""

import contextlib
import itertools
import math
import time
import weakref
from typing import Any

from ptwop import _pacing, errors, outages
from ptwop.request import Lane, Request
from ptwop.runtime import Runtime
from ptwop.stream import Broken, Stream, Unresponsive
from ptwop.wire import Disconnected, Wire

IDLE_MAX = 8
PAUSE_S = 0.1
PATIENCE_MIN_S = 5.0  # However short `timeout_s` is, a busy daemon gets this long to respond to probes.


class Pool:
    """Idle connections. A call takes one and returns it only after reading its own response, so an
    exception cannot leave a response behind for the next call. It uses no lock, so it is fork-safe."""

    def __init__(self) -> None:
        self._idle: list[Stream] = []
        self.closed = False

    def take(self) -> Stream | None:
        while True:
            try:
                stream = self._idle.pop()
            except IndexError:
                return None
            if stream.ready():
                return stream
            stream.close()

    def put(self, stream: Stream) -> None:
        if not stream.reusable or len(self._idle) >= IDLE_MAX:
            return stream.close()
        self._idle.append(stream)
        if self.closed:
            self.close()

    def close(self) -> None:
        self.closed = True
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop().close()


class Session:
    """Threads and tasks may share it. Each call has a connection to itself while it runs."""

    def __init__(self, wire: Wire, runtime: Runtime) -> None:
        self.wire, self.runtime = wire, runtime
        self._shared, self._held = Pool(), Pool()
        self.outage_s = math.inf
        """Ends the retries this long after a call's first failure, however long the call itself may run."""
        self.reports_outages = True
        self._answered: weakref.WeakSet[Stream] = weakref.WeakSet()

    async def call(self, request: Request, timeout_s: float, started: float) -> Any:
        """Returns the result. Retries until `timeout_s`, plus the time that the request itself asks
        the daemon to wait, have passed since `started`."""
        limit_s = timeout_s + request.wait_s
        retry_until = started + limit_s
        patience_s = max(timeout_s, PATIENCE_MIN_S)
        in_doubt = False  # An attempt may have taken effect.
        for retries in itertools.count():
            failure: errors.Error | Disconnected
            pool = self._held if request.lane is Lane.HELD else self._shared
            stream, unavailable = None, False
            try:
                stream = pool.take() or await self.wire.connect(self.runtime, min(limit_s, patience_s) if request.watched else limit_s)
                stream.probe, stream.patience_s = self._probe if request.watched else None, patience_s
                response = await self._exchange(stream, pool, request, limit_s)
            except Disconnected as error:
                failure, transient = Disconnected(error.reason, in_doubt), False
            except Broken as error:
                in_doubt = in_doubt or stream is not None
                unavailable = stream is None or not request.wait_s  # A proxy may cut every long poll short.
                failure, transient = Disconnected(str(error), in_doubt), not isinstance(error, Unresponsive)
                failure.__cause__ = error.__cause__
            else:
                if "error" not in response:
                    outages.end(self.wire.address)
                    return response["result"]
                failure = errors.BY_CODE.get(response["error"]["code"], errors.Error)(response["error"])
                unavailable = isinstance(failure, (errors.Starting, errors.ShuttingDown))
                if not unavailable:
                    outages.end(self.wire.address)
                transient = unavailable or self._connection_refused(failure, response)
                if in_doubt and request.key and failure.retryable and not isinstance(failure, (errors.LockHeld, errors.OutcomeUnknown)):
                    # "Nothing was written" holds only for this attempt, not for the earlier one.
                    cause, failure = failure, Disconnected(f"The first attempt got no result, and a retry failed ({failure})", sent=True)
                    failure.__cause__ = cause
                in_doubt = in_doubt or isinstance(failure, errors.ShuttingDown)
            now = time.monotonic()
            retry_until = min(retry_until, now + self.outage_s)
            if not transient or (in_doubt and not request.repeatable) or now > retry_until:
                failure.request = request.key
                raise failure
            if unavailable and retries and self.reports_outages:  # A single failure may be a stale connection.
                outages.report(self.wire.address, failure, connected=stream is not None)
            await self.runtime.sleep(PAUSE_S)

    def close(self) -> None:
        """Closes idle connections now, and the others when their calls end. Later calls reconnect."""
        pools = self._shared, self._held
        self._shared, self._held = Pool(), Pool()
        for pool in pools:
            pool.close()

    async def _exchange(self, stream: Stream, pool: Pool, request: Request, limit_s: float) -> dict[str, Any]:
        try:
            stream.timeout_s = limit_s
            response: dict[str, Any] = await self.wire.exchange(stream, request.data)
            match response:
                case {"id": request.id, "result": _} | {"id": request.id, "error": {"code": int(), "message": str()}}:
                    if not stream.has_answered:
                        self._answered.add(stream)
                        stream.has_answered = True
                case {"id": None, "error": {"code": int(), "message": str()}}:
                    stream.reusable = False  # The daemon could not read the request, or refuses the connection.
                case _:
                    raise Broken("The response is not the daemon's response to this call")
        except BaseException:
            stream.close()
            raise
        pool.put(stream)
        if self.wire.address in _pacing.SOCKETS and not request.reads:
            _pacing.pause()
        return response

    async def _probe(self, timeout_s: float) -> bool:
        """Whether the daemon responds at all. A refusal is a response too."""
        try:
            with contextlib.closing(await self.wire.connect(self.runtime, timeout_s)) as stream:
                await self.wire.exchange(stream, Request("system.ready", {}).data)
        except (Broken, Disconnected):
            return False
        return True

    def _connection_refused(self, failure: errors.Error, response: dict[str, Any]) -> bool:
        """Whether the daemon refused a new connection while this session has others, so the call
        can wait for one of those."""
        return isinstance(failure, errors.Overloaded) and response["id"] is None and len(self._answered) > 0
