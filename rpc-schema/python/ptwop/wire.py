"""How a request reaches the daemon: the interface, and the unix socket."""

import json
import os
import pathlib
import socket
from typing import TYPE_CHECKING, Any, Protocol

from ptwop.runtime import Runtime
from ptwop.stream import Broken, Stream

if TYPE_CHECKING:
    from ptwop.http_wire import Http as Http
else:

    def __getattr__(name: str) -> type:
        """Re-exports `Http` for released programs. The import is deferred, because its module imports this one."""
        if name != "Http":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from ptwop.http_wire import Http

        return Http


class Disconnected(ConnectionError):
    """The daemon did not answer. If `sent` is true, the call may have taken effect.

    `request` is the idempotency key of a write: a call that passes it again is applied only once.
    """

    def __init__(self, message: str, sent: bool) -> None:
        super().__init__(message + (": whether it took effect is not known" if sent else ": nothing was sent"))
        self.reason = message
        self.sent = sent
        self.request: str | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.reason, self.sent), self.__dict__


class Wire(Protocol):
    """Both methods raise Broken if another attempt may succeed, and Disconnected if not."""

    async def connect(self, runtime: Runtime, timeout_s: float) -> Stream: ...

    async def exchange(self, stream: Stream, request: bytes) -> Any:
        """Sends one JSON-RPC request and returns the parsed response."""


def socket_paths() -> list[str]:
    """Returns the candidate paths of the daemon's socket, in the order that ptwopctl tries them."""
    if given := os.environ.get("PTWOP_SOCKET"):
        return [given]
    run = os.environ.get("XDG_RUNTIME_DIR") or f"/run/user/{os.getuid()}"
    state = os.environ.get("XDG_STATE_HOME") or str(pathlib.Path.home() / ".local/state")
    return [f"{run}/ptwop/rpc.sock", "/run/ptwop/rpc.sock", f"{state}/ptwop/rpc.sock", "/var/lib/ptwop/rpc.sock"]


async def send_request(stream: Stream, data: bytes) -> None:
    """Sends `data`, ignoring a connection error. A peer that rejects a request may close before it
    has read all of it, and its response gives the reason. If there is no response, the caller's
    next read fails."""
    try:
        await stream.send(data)
    except Broken as error:
        if not isinstance(error.__cause__, ConnectionError):
            raise


def parse_json(data: bytes) -> Any:
    """Returns the parsed value, or None if `data` is not valid JSON."""
    try:
        return json.loads(data.decode())
    except (ValueError, RecursionError):
        return None


class Socket:
    def __init__(self, path: str = "") -> None:
        self._paths = [path] if path else socket_paths()

    async def connect(self, runtime: Runtime, timeout_s: float) -> Stream:
        tried = ""
        for path in self._paths:
            stream = Stream(runtime, socket.AF_UNIX, timeout_s)
            try:
                await stream.connect(path)
            except BaseException as error:
                stream.close()
                if not isinstance(error, Broken):
                    raise
                tried += f"\n  {path}: {error}"
            else:
                # Stick to this path, so that the client does not switch to another daemon while
                # this one restarts.
                self._paths = [path]
                return stream
        raise Broken(f"No ptwopd answers. Tried:{tried}\n")

    async def exchange(self, stream: Stream, request: bytes) -> Any:
        await send_request(stream, request + b"\n")
        return parse_json(await stream.read_line())
