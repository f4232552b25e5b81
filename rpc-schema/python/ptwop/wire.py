"""How a request reaches the daemon: the interface, and the unix socket."""

import os
import pathlib
import socket
from typing import Any, Protocol

from ptwop.exchange import Disconnected as Disconnected
from ptwop.exchange import parse_response, send_request
from ptwop.runtime import Runtime
from ptwop.stream import Broken, Stream


class Wire(Protocol):
    """Both methods raise Broken if another attempt may succeed, and Disconnected if not."""

    address: str
    """Names the daemon in messages. It never changes."""

    async def connect(self, runtime: Runtime, timeout_s: float) -> Stream: ...

    async def exchange(self, stream: Stream, request: bytes) -> Any:
        """Sends one JSON-RPC request and returns the response as `parse_response` does."""


def socket_paths() -> list[str]:
    """Returns the candidate paths of the daemon's socket, in the order that ptwopctl tries them."""
    if given := os.environ.get("PTWOP_SOCKET"):
        return [given]
    run = os.environ.get("XDG_RUNTIME_DIR") or f"/run/user/{os.getuid()}"
    state = os.environ.get("XDG_STATE_HOME") or str(pathlib.Path.home() / ".local/state")
    return [f"{run}/ptwop/rpc.sock", "/run/ptwop/rpc.sock", f"{state}/ptwop/rpc.sock", "/var/lib/ptwop/rpc.sock"]


class Socket:
    def __init__(self, path: str = "") -> None:
        self._paths = [path] if path else socket_paths()
        self.address = " or ".join(self._paths)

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
        return parse_response(await stream.read_line())
