"""The operations that wait, once for blocking code and once for asyncio.

The rest of the client is written once, as coroutines that wait only through a `Runtime`. With
`Blocking` those coroutines never suspend, so `finish` runs them without an event loop.
"""

import asyncio
import contextlib
import select
import socket
import time
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, Protocol, TypeVar

T = TypeVar("T")
RECEIVE_BYTES = 1 << 16


class Runtime(Protocol):
    """The socket operations take a non-blocking socket, and raise TimeoutError after `timeout_s`."""

    async def connect(self, sock: socket.socket, address: Any, timeout_s: float) -> None: ...

    async def send(self, sock: socket.socket, data: bytes, timeout_s: float) -> None: ...

    async def receive(self, sock: socket.socket, timeout_s: float) -> bytes: ...

    async def wait_ready(self, sock: socket.socket, writing: bool, timeout_s: float) -> bool:
        """Waits until the socket can be read, or written. Returns False after `timeout_s`, and loses no data."""

    async def sleep(self, seconds: float) -> None: ...

    async def run_blocking(self, work: Callable[[], T]) -> T:
        """For short work that has no non-blocking form: resolving a name, syncing a file."""


def is_ready(sock: socket.socket, writing: bool, timeout_s: float) -> bool:
    """Blocks until the socket can be read, or written, or has failed. Returns False after `timeout_s`."""
    if not hasattr(select, "poll"):
        return any(select.select([] if writing else [sock], [sock] if writing else [], [], timeout_s))
    # poll() needs no descriptor of its own, and unlike select() accepts any number.
    poller = select.poll()
    poller.register(sock, select.POLLOUT if writing else select.POLLIN)
    return bool(poller.poll(timeout_s * 1000))


@contextlib.contextmanager
def blocking(sock: socket.socket, timeout_s: float) -> Iterator[None]:
    sock.settimeout(timeout_s)
    try:
        yield
    finally:
        sock.setblocking(False)


class Blocking:
    async def connect(self, sock: socket.socket, address: Any, timeout_s: float) -> None:
        with blocking(sock, timeout_s):
            sock.connect(address)

    async def send(self, sock: socket.socket, data: bytes, timeout_s: float) -> None:
        with blocking(sock, timeout_s):
            sock.sendall(data)

    async def receive(self, sock: socket.socket, timeout_s: float) -> bytes:
        with blocking(sock, timeout_s):
            return sock.recv(RECEIVE_BYTES)

    async def wait_ready(self, sock: socket.socket, writing: bool, timeout_s: float) -> bool:
        return is_ready(sock, writing, timeout_s)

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
        async with asyncio.timeout(timeout_s):
            await asyncio.get_running_loop().sock_sendall(sock, data)

    async def receive(self, sock: socket.socket, timeout_s: float) -> bytes:
        async with asyncio.timeout(timeout_s):
            return await asyncio.get_running_loop().sock_recv(sock, RECEIVE_BYTES)

    async def wait_ready(self, sock: socket.socket, writing: bool, timeout_s: float) -> bool:
        # Yield to the loop. If every response arrives at once, nothing else suspends, so a loop of
        # calls would starve other tasks and never see its cancellation.
        await asyncio.sleep(0)
        if is_ready(sock, writing, 0):
            return True
        loop, descriptor, woken = asyncio.get_running_loop(), sock.fileno(), asyncio.Event()
        add, remove = (loop.add_writer, loop.remove_writer) if writing else (loop.add_reader, loop.remove_reader)
        try:
            add(descriptor, woken.set)
        except NotImplementedError:  # The default event loop on Windows.
            return True
        timer = loop.call_later(timeout_s, woken.set)
        try:
            await woken.wait()
        finally:
            timer.cancel()
            remove(descriptor)
        return is_ready(sock, writing, 0)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def run_blocking(self, work: Callable[[], T]) -> T:
        return await asyncio.to_thread(work)


def finish(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only through `Blocking`, and returns its result."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("A blocking call suspended")
