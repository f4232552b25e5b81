"""The operations that wait, once for blocking code and once for asyncio.

The rest of the client is written once, as coroutines that wait only through a `Runtime`. With
`Blocking` those coroutines never suspend, so `finish` runs them without an event loop.
"""

import asyncio
import contextlib
import selectors
import socket
import time
from collections.abc import Callable, Coroutine
from typing import Any, Protocol, TypeVar, cast

T = TypeVar("T")
RECEIVE_BYTES = 1 << 16


class Runtime(Protocol):
    """The socket operations raise TimeoutError after `timeout_s`."""

    async def connect(self, sock: socket.socket, address: Any, timeout_s: float) -> None: ...

    async def send(self, sock: socket.socket, data: bytes, timeout_s: float) -> None: ...

    async def receive(self, sock: socket.socket, timeout_s: float) -> bytes: ...

    async def wait_ready(self, sock: socket.socket, writing: bool, timeout_s: float) -> bool:
        """Waits until the socket can be read, or written. Returns False after `timeout_s`, and loses no data."""

    async def sleep(self, seconds: float) -> None: ...

    async def run_blocking(self, work: Callable[[], T]) -> T:
        """For short work that has no non-blocking form: resolving a name, syncing a file."""


class Blocking:
    async def connect(self, sock: socket.socket, address: Any, timeout_s: float) -> None:
        sock.settimeout(timeout_s)
        sock.connect(address)

    async def send(self, sock: socket.socket, data: bytes, timeout_s: float) -> None:
        sock.settimeout(timeout_s)
        sock.sendall(data)

    async def receive(self, sock: socket.socket, timeout_s: float) -> bytes:
        sock.settimeout(timeout_s)
        return sock.recv(RECEIVE_BYTES)

    async def wait_ready(self, sock: socket.socket, writing: bool, timeout_s: float) -> bool:
        # poll() needs no descriptor of its own, and unlike select() accepts any number.
        with getattr(selectors, "PollSelector", selectors.SelectSelector)() as selector:
            selector.register(sock, selectors.EVENT_WRITE if writing else selectors.EVENT_READ)
            return bool(selector.select(timeout_s))

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def run_blocking(self, work: Callable[[], T]) -> T:
        return work()


class Asyncio:
    """Uses bare non-blocking sockets. Unlike transports, they belong to no event loop while idle,
    so a client can outlive `asyncio.run` and a forked child can close them safely."""

    async def connect(self, sock: socket.socket, address: Any, timeout_s: float) -> None:
        async with asyncio.timeout(timeout_s):
            await asyncio.get_running_loop().sock_connect(sock, address)
        sock.getpeername()  # sock_connect reports success when a unix socket's backlog is full.

    async def send(self, sock: socket.socket, data: bytes, timeout_s: float) -> None:
        # Yield to the loop. If every response arrives at once, nothing else suspends, so a loop of
        # calls would starve other tasks and never see its cancellation.
        await asyncio.sleep(0)
        async with asyncio.timeout(timeout_s):
            await asyncio.get_running_loop().sock_sendall(sock, data)

    async def receive(self, sock: socket.socket, timeout_s: float) -> bytes:
        async with asyncio.timeout(timeout_s):
            return await asyncio.get_running_loop().sock_recv(sock, RECEIVE_BYTES)

    async def wait_ready(self, sock: socket.socket, writing: bool, timeout_s: float) -> bool:
        loop, descriptor, ready = asyncio.get_running_loop(), sock.fileno(), asyncio.Event()
        add, remove = (loop.add_writer, loop.remove_writer) if writing else (loop.add_reader, loop.remove_reader)
        try:
            add(descriptor, ready.set)
        except NotImplementedError:  # The default event loop on Windows.
            return True
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    await ready.wait()
        finally:
            remove(descriptor)
        return ready.is_set()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def run_blocking(self, work: Callable[[], T]) -> T:
        return await asyncio.to_thread(work)


def finish(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only through `Blocking`, and returns its result."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("A blocking call suspended")
