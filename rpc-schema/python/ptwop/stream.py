"""A buffered connection, plain or with TLS, that belongs to the process that opened it."""

import os
import socket
import ssl
import time
import weakref
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from ptwop.runtime import RECEIVE_BYTES, Runtime, is_ready

T = TypeVar("T")
CHUNK_BYTES = 8192  # A socket that is ready for writing has room for this much.
ENDED = "The connection ended"


class Broken(Exception):
    """The connection failed, or the peer sent an invalid response."""


class Unresponsive(Broken):
    """The daemon responds neither to a call nor to probes."""


class Stream:
    """One call uses it at a time. Each network operation raises Broken after `timeout_s`."""

    def __init__(self, runtime: Runtime, family: int, timeout_s: float) -> None:
        self.timeout_s = timeout_s
        self.probe: Callable[[float], Awaitable[bool]] | None = None
        """Returns whether the daemon responds on another connection within the given seconds. If set, `send`
        and the reads raise Unresponsive after `patience_s` without any response from the daemon."""
        self.patience_s = timeout_s
        self.reusable = True
        self.has_answered = False
        self._runtime = runtime
        self._pid = os.getpid()
        self._unread = bytearray()
        try:
            self._socket = socket.socket(family)
        except OSError as error:
            raise Broken(error.strerror) from error
        self._socket.setblocking(False)
        STREAMS.add(self)

    async def connect(self, address: Any) -> None:
        if isinstance(address, tuple):
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await self._wait(self._runtime.connect(self._socket, address, self.timeout_s))

    async def send(self, data: bytes) -> None:
        try:
            sent = self._socket.send(data)  # Usually all of it.
        except OSError as error:
            self._check(error)
            sent = 0
        size = CHUNK_BYTES if self.probe else len(data) + 1
        for start in range(sent, len(data), size):
            await self._wait_while_alive(writing=True)
            await self._wait(self._runtime.send(self._socket, data[start : start + size], self.timeout_s))

    async def read_line(self) -> bytes:
        """The next line, with its line end."""
        searched = 0
        while (end := self._unread.find(b"\n", searched)) < 0:
            searched = len(self._unread)
            if not (chunk := await self._receive()):
                raise Broken(ENDED)
            if not searched and chunk.find(b"\n") == len(chunk) - 1:
                return chunk
            self._unread += chunk
        return await self.read(end + 1)

    async def read(self, size: int) -> bytes:
        while len(self._unread) < size:
            if not (chunk := await self._receive()):
                raise Broken(ENDED)
            self._unread += chunk
        data = bytes(self._unread[:size])
        del self._unread[:size]
        return data

    async def read_to_end(self) -> bytes:
        self.reusable = False
        while chunk := await self._receive():
            self._unread += chunk
        return await self.read(len(self._unread))

    def ready(self) -> bool:
        """Whether this process can send a request: the peer has neither closed nor sent more."""
        # The pid check covers servers that fork from C and run no fork handlers, such as uWSGI.
        if not self.reusable or self._unread or self._pid != os.getpid():
            return False
        return not is_ready(self._socket, False, 0)

    def close(self) -> None:
        """Sends nothing, so another process that shares the connection is not affected."""
        self.reusable = False
        self._socket.close()

    async def _receive(self) -> bytes:
        await self._wait_while_alive(writing=False)
        try:
            return self._socket.recv(RECEIVE_BYTES)
        except OSError as error:
            self._check(error)
        return await self._wait(self._runtime.receive(self._socket, self.timeout_s))

    async def _wait_while_alive(self, writing: bool) -> None:
        started = heard = time.monotonic()
        left_s, misses = self.timeout_s, 0
        while not await self._runtime.wait_ready(self._socket, writing, min(self.patience_s / 6, left_s)):
            if (left_s := started + self.timeout_s - time.monotonic()) <= 0:
                raise Broken("No answer in time")
            if not self.probe:
                continue
            # One miss proves nothing, because this process may have been suspended during the probe.
            if misses >= 2 and time.monotonic() - heard >= self.patience_s:
                raise Unresponsive(f"The daemon has not responded for {self.patience_s:g} s")
            if await self.probe(min(self.patience_s / 3, left_s)):
                heard, misses = time.monotonic(), 0
            else:
                misses += 1
            left_s = max(0, started + self.timeout_s - time.monotonic())

    @staticmethod
    def _check(error: OSError) -> None:
        """Takes the error of an operation that does not wait. Returns only if the socket was not ready."""
        if error.errno is None:  # Raised by a signal handler.
            raise error
        if not isinstance(error, BlockingIOError):
            raise Broken("No answer in time" if isinstance(error, TimeoutError) else error.strerror or str(error)) from error

    async def _wait(self, operation: Awaitable[T]) -> T:
        started = time.monotonic()
        try:
            return await operation
        except TimeoutError as error:
            if error.errno is None and time.monotonic() - started < 0.9 * self.timeout_s:
                raise  # Too early to be our timeout, so the program's signal handler raised it.
            raise Broken("No answer in time") from error
        except OSError as error:
            raise Broken(error.strerror or str(error)) from error


class TlsStream(Stream):
    """`connect` raises ssl.SSLCertVerificationError if the certificate is not trusted."""

    def __init__(self, runtime: Runtime, family: int, timeout_s: float, context: ssl.SSLContext, host: str) -> None:
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        super().__init__(runtime, family, timeout_s)

    async def connect(self, address: Any) -> None:
        await super().connect(address)
        await self._pump(self._tls.do_handshake)

    async def send(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[await self._pump(lambda: self._tls.write(rest)) :]
        await super().send(self._outgoing.read())

    def ready(self) -> bool:
        return not self._incoming.pending and not self._tls.pending() and super().ready()

    async def _receive(self) -> bytes:
        return await self._pump(self._decrypt)

    def _decrypt(self) -> bytes:
        try:
            return self._tls.read(RECEIVE_BYTES)
        except (ssl.SSLEOFError, ssl.SSLZeroReturnError):
            return b""

    async def _pump(self, step: Callable[[], T]) -> T:
        """Repeats a TLS operation until it has the bytes that it needs from the peer."""
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                pass
            except ssl.SSLCertVerificationError:
                raise
            except ssl.SSLError as error:
                raise Broken(f"TLS failed: {error}") from error
            if self._outgoing.pending:
                await super().send(self._outgoing.read())
            if chunk := await super()._receive():
                self._incoming.write(chunk)
            else:
                self._incoming.write_eof()


STREAMS: weakref.WeakSet[Stream] = weakref.WeakSet()


def close_inherited() -> None:
    """Closes all connections in a forked child, which would otherwise keep its parent's connections
    and ephemeral documents alive."""
    for stream in list(STREAMS):
        stream.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=close_inherited)
