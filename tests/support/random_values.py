"""Seeded random entries and rows that are hard to export and load again."""

import base64
import random
import struct
from collections.abc import Callable
from typing import Any

PIECES = (*"ab019.,;|-+='\" \t\r\n\\é😀\ufeff\u00a0\0", "e5", "007", "true", "TRUE", "null", "[1]", '{"a":1}', "2026-12-31", "$4.55")
FIELDS = (
    "a",
    "b",
    "A",
    "a b",
    "x;y",
    "=a",
    "'a",
    "7",
    "id",
    "_id",
    "key",
    "value",
    "writer",
    "time_ms",
    "expires_ms",
    "conflicts",
    " a",
    "",
)
COLUMN_TYPES = ("", "TEXT", "INT", "REAL", "NUMERIC", "BLOB", "BOOLEAN", "DATE", "UUID")
LINK = {"/": "bafyreidykglsfhoixmivffc5uwhcgshx4j465xwqntbmu43nb2dzqwfvae"}


def text(chance: random.Random) -> str:
    return "".join(chance.choices(PIECES, k=chance.choice((0, 1, 1, 2, 3, 6))))


def integer(chance: random.Random) -> int:
    return chance.randrange(-(2**63), 2**63) >> chance.choice((0, 8, 32, 56, 62))


def real(chance: random.Random) -> float:
    any_finite = struct.unpack("<d", chance.randbytes(7) + bytes([chance.randrange(127)]))[0]
    return chance.choice((any_finite, -any_finite, round(chance.uniform(-9, 9), 3), float(integer(chance))))


def blob(chance: random.Random) -> dict[str, Any]:
    return {"/": {"bytes": base64.b64encode(chance.randbytes(chance.randrange(5))).decode().rstrip("=")}}


def scalar(chance: random.Random) -> Any:
    """A value that SQLite can store."""
    return chance.choice((text, text, integer, real, blob, lambda _: None))(chance)


def value(chance: random.Random) -> Any:
    if chance.random() < 0.7:
        return scalar(chance)
    return chance.choice((True, False, LINK, [], {}, [scalar(chance)], {text(chance): scalar(chance)}))


def operations(chance: random.Random, kind: str) -> list[dict[str, Any]]:
    """A batch for a channel. Most fields keep one type, as in real data, so that some CSV dumps lose nothing."""
    makers: tuple[Callable[[random.Random], Any], ...] = (text, integer, real, blob, value)
    fields = {name: chance.choice(makers) for name in chance.sample(FIELDS, chance.randint(1, 3))}
    whole = chance.choice(makers) if kind != "doc" and chance.random() < 0.4 else None
    ops = []
    for key in sorted({text(chance) or "k" for _ in range(chance.randint(1, 6))}):
        one = whole(chance) if whole else {name: make(chance) for name, make in fields.items() if chance.random() < 0.9}
        arguments = {"kv": {"key": key, "value": one}, "doc": {"id": key, "value": one}, "log": {"value": one}}
        ops.append({"put" if kind in ("kv", "doc") else "add": arguments.get(kind, {"key": key, "by": integer(chance)})})
    return ops


def table(chance: random.Random) -> tuple[str, list[dict[str, Any]]]:
    """Returns the definition of a table `t`, from its opening bracket on, and the statements that fill it."""
    names = chance.sample([name for name in FIELDS if name not in ("A", "")], 5)
    columns = ", ".join(f'"{name}" {chance.choice(COLUMN_TYPES)}' for name in names)
    rows = [[number, *(scalar(chance) for _ in names)] for number in range(40)]
    return f"(n INTEGER PRIMARY KEY, {columns})", [{"sql": "INSERT INTO t VALUES (?, ?, ?, ?, ?, ?)", "args": row} for row in rows]
