"""An encoded call: its bytes, how long it may take, and whether it is safe to retry."""

import enum
import functools
import itertools
import json
import logging
import math
import os
import re
from collections.abc import Iterable
from typing import Any

from ptwop import errors
from ptwop.methods import ONCE, READS
from ptwop.values import PlainList, to_json

IDS = itertools.count(1)
ENCODER = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":"))  # A cycle fails in the checks before.
STRING_OR_INFINITY = re.compile(r'("[^"\\]*(?:\\.[^"\\]*)*")|Infinity')
LONE_SURROGATE = re.compile(r"[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]")


class Lane(enum.IntEnum):
    """A class of calls with its own concurrency limit. Calls queue only behind calls of the same lane."""

    ORDINARY = enum.auto()
    WAITING = enum.auto()  # Long polls and lock requests.
    TRANSACTION = enum.auto()  # Other clients may be waiting for this transaction to end.
    HELD = enum.auto()  # Ephemeral documents last as long as their connection, so they get a dedicated one.


@functools.cache
def warn_once(message: str) -> None:
    logging.getLogger("ptwop").warning(message)


def fault(value: Any) -> str:
    """Returns the path and reason for the first part of `value` that JSON cannot represent,
    or "" if there is none."""
    if isinstance(value, str):
        if not value.isascii() and LONE_SURROGATE.search(value):
            return " contains a surrogate, which UTF-8 cannot encode: pass bytes instead"
    elif isinstance(value, int):
        if not -(1 << 63) <= value < 1 << 63:
            return " does not fit a signed 64-bit integer: pass it as a string"
    elif isinstance(value, float):
        if math.isnan(value):
            return " is NaN, which cannot be stored: pass None or a string"
    elif isinstance(value, dict):
        for key, part in value.items():
            if isinstance(key, (int, float)) or key is None:
                if json.dumps(key) in value:
                    return f" has the key {key!r} also as a string: keep only one of them"
                warn_once("A dict key that is not a string is stored and returned as a string. Convert it with str().")
            elif not isinstance(key, str):
                return f" has the key {key!r}, which is not a string: convert it with str()"
            if found := fault(str(key)) or fault(part):
                return f"[{key!r}]{found}"
    elif isinstance(value, (list, tuple)):
        for index, part in enumerate(value):
            if found := fault(part):
                return f"[{index}]{found}"
    return ""


def is_plain(values: Iterable[Any]) -> bool:
    """Whether all values can be sent as they are: `fault` would find nothing, and `to_json` would change nothing."""
    for value in values:
        kind = type(value)
        if kind is str:
            plain = value.isascii() or not LONE_SURROGATE.search(value)
        elif kind is int:
            plain = -(1 << 63) <= value < 1 << 63
        elif kind is dict:
            plain = has_plain_items(value)
        elif kind is list:
            plain = is_plain(value)
        else:
            plain = value is None or kind is PlainList or kind is bool or (kind is float and not math.isnan(value))
        if not plain:
            return False
    return True


def has_plain_items(value: dict[Any, Any]) -> bool:
    for key in value:
        if type(key) is not str or not key.isascii():
            return False
    return is_plain(value.values())


def converted(params: dict[str, Any]) -> dict[str, Any]:
    """Returns the parameters in DAG-JSON. Raises InvalidParams if it cannot represent one."""
    for name, value in params.items():
        if found := fault(value):
            raise errors.InvalidParams(
                {"code": -32602, "message": f"{name}{found}. Nothing was sent.", "data": {"kind": "invalid_params", "retryable": False}}
            )
    return {name: to_json(value) for name, value in params.items()}


def new_key() -> str:
    """Returns a random idempotency key."""
    return os.urandom(16).hex()


def encode(document: dict[str, Any]) -> bytes:
    """Serializes to JSON, writing infinity as 9e999 because JSON has no literal for it. The daemon
    decides where it is allowed."""
    text = ENCODER.encode(document)
    if "Infinity" in text:
        text = STRING_OR_INFINITY.sub(lambda found: found[1] or "9e999", text)
    return text.encode(errors="backslashreplace")  # A surrogate pair becomes its JSON escapes.


class Request:
    def __init__(self, method: str, params: dict[str, Any]) -> None:
        given = {name: value for name, value in params.items() if value is not None or name == "value"}
        if not is_plain(given.values()):
            given = converted(given)
        if given.get("held"):
            self.lane = Lane.HELD
        elif "tx" in given:
            self.lane = Lane.TRANSACTION
        elif given.get("wait_ms") or method in ("channel.wait", "channel.sync"):
            self.lane = Lane.WAITING
        else:
            self.lane = Lane.ORDINARY
        # The daemon does not deduplicate statements within a transaction. A deduplicated `held` put
        # would report success although the document was deleted with the first connection.
        once = method in ONCE and self.lane not in (Lane.TRANSACTION, Lane.HELD)
        self.key: str | None = given.setdefault("request", new_key()) if once else None
        self.reads = method in READS
        # An unused transaction expires, and relaying a record again changes nothing.
        self.repeatable = once or self.reads or method in ("sql.begin", "owned.relay")
        self.wait_s = 0.0
        for ms in (given.get("wait_ms"), given.get("timeout_ms")):
            if isinstance(ms, (int, float)) and self.wait_s < ms / 1000 < math.inf:
                self.wait_s = ms / 1000
        # A poll of the change feed is short enough to time out, and its many callers would flood the daemon with probes.
        self.watched = self.wait_s > 0 and method != "channel.changes"
        self.id = next(IDS)
        self.data = encode({"jsonrpc": "2.0", "id": self.id, "method": method, "params": given})
