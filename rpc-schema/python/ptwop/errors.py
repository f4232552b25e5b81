"""Made by rpc-schema/clients.py from the schemas."""
from typing import Any


class Error(Exception):
    """A refused call. `kind` and `code` name the error; `retryable` says whether it may succeed later.

    `request` is the idempotency key of a write: a call that passes it again is applied only once.
    """

    def __init__(self, error: dict[str, Any]) -> None:
        super().__init__(error["message"])
        self.code: int = error["code"]
        self.data: dict[str, Any] = error.get("data", {})
        self.kind: str = self.data.get("kind", "")
        self.retryable: bool = self.data.get("retryable", False)
        self.request: str | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), ({"code": self.code, "message": str(self), "data": self.data},), self.__dict__


class ParseError(Error):
    """The line is not valid JSON."""


class InvalidRequest(Error):
    """The JSON is not a request, or it is beyond a limit of the socket."""


class MethodNotFound(Error):
    """There is no such method."""


class InvalidParams(Error):
    """A parameter is missing, unknown, or not what the method takes."""


class Internal(Error):
    """A fault in the daemon; its log tells more."""


class ShuttingDown(Error):
    """The daemon is stopping."""


class TimedOut(Error):
    """It took too long."""


class Starting(Error):
    """The daemon is still starting: try again in a moment."""


class NotPermitted(Error):
    """Whoever runs this process may not use this daemon."""


class Overloaded(Error):
    """Too much at once: try again in a moment."""


class NoChannel(Error):
    """There is no such channel here."""


class NotFound(Error):
    """There is no such key or entry."""


class WrongType(Error):
    """The channel is of another type."""


class Exists(Error):
    """That exists already."""


class TooLarge(Error):
    """A value or key is too large."""


class Overflow(Error):
    """The sum would not fit 64 bits."""


class Forgotten(Error):
    """The channel does not keep its history for so long."""


class KuboOffline(Error):
    """The call needs Kubo, and Kubo is not there."""


class KuboRefused(Error):
    """Kubo refused."""


class NoManifest(Error):
    """The channel's manifest is not here yet."""


class NotReached(Error):
    """Not reached in time."""


class Unreachable(Error):
    """It can never be reached: it lies beyond a cut-off."""


class NoReadKey(Error):
    """The key to read this channel is not here."""


class NoWriteRole(Error):
    """No known grant allows to write here."""


class NotAdmin(Error):
    """Only an admin of the channel may do this."""


class DiskFull(Error):
    """The disk is full: nothing was written."""


class Corrupt(Error):
    """Stored data is damaged."""


class NoMajority(Error):
    """No majority of those who decide can be reached: nothing was written."""


class OutcomeUnknown(Error):
    """It may still be written: ask again with the same `request` to know."""


class OtherVersion(Error):
    """What is there has another version than the one named: nothing was written."""


class LockHeld(Error):
    """Somebody else has the lock."""


class NotHolder(Error):
    """The lock is not yours any more."""


BY_CODE: dict[int, type[Error]] = {-32700: ParseError, -32600: InvalidRequest, -32601: MethodNotFound, -32602: InvalidParams, -32603: Internal, -32000: ShuttingDown, -32001: TimedOut, -32002: Starting, -32003: NotPermitted, -32004: Overloaded, 101: NoChannel, 102: NotFound, 103: WrongType, 104: Exists, 105: TooLarge, 106: Overflow, 107: Forgotten, 201: KuboOffline, 202: KuboRefused, 301: NoManifest, 302: NotReached, 303: Unreachable, 401: NoReadKey, 402: NoWriteRole, 403: NotAdmin, 501: DiskFull, 502: Corrupt, 601: NoMajority, 602: OutcomeUnknown, 603: OtherVersion, 604: LockHeld, 605: NotHolder}
