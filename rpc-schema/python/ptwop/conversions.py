"""Turns the rows of a result into the values that sqlite3 would return: `detect_types` and `text_factory`."""

import functools
import re
import sqlite3
from collections.abc import Callable, Sequence
from typing import Any

Converter = Callable[[bytes], Any]
Description = tuple[tuple[str, None, None, None, None, None, None], ...]


def column_name(column: str, detect_types: int) -> str:
    """Returns the name for `Cursor.description`. With PARSE_COLNAMES, it ends before " [type]"."""
    return re.split(r" ?\[", column, maxsplit=1)[0] if detect_types & sqlite3.PARSE_COLNAMES else column


def type_names(column: str, declared_type: str | None, detect_types: int) -> tuple[str, ...]:
    """Returns the column's possible keys in sqlite3's registry of converters. A type in the column's name comes first."""
    names = []
    if detect_types & sqlite3.PARSE_COLNAMES and (match := re.search(r"\[([^\[\]]*)\]", column)):
        names.append(match[1])
    if detect_types & sqlite3.PARSE_DECLTYPES and declared_type:
        names.append(re.split(r"[ (]", declared_type, maxsplit=1)[0])
    return tuple(name.upper() for name in names)


@functools.lru_cache(maxsize=128)
def described(
    columns: tuple[str, ...], declared_types: tuple[str | None, ...], detect_types: int
) -> tuple[Description, tuple[tuple[str, ...], ...]]:
    """Returns `Cursor.description` and the `type_names` of each column. `declared_types` may be empty."""
    types = declared_types or (None,) * len(columns)
    return (
        tuple((column_name(column, detect_types), None, None, None, None, None, None) for column in columns),
        tuple(type_names(column, declared, detect_types) for column, declared in zip(columns, types, strict=True)),
    )


def converter_of(names: tuple[str, ...]) -> Converter | None:
    """Looks up a column's `type_names`. The result is not cached, because a program may register a converter at any time."""
    for name in names:
        if name in sqlite3.converters:
            return sqlite3.converters[name]
    return None


def converted(values: Sequence[Any], converters: Sequence[Converter | None], text_factory: Converter) -> tuple[Any, ...]:
    if text_factory is str and not any(converters):
        return tuple(values)
    return tuple(converted_value(value, converter, text_factory) for value, converter in zip(values, converters, strict=True))


def converted_value(value: Any, converter: Converter | None, text_factory: Converter) -> Any:
    if converter:
        data = as_blob(value)
        return converter(data) if data else None  # sqlite3 treats an empty value like NULL.
    return text_factory(value.encode()) if isinstance(value, str) and text_factory is not str else value


def as_blob(value: Any) -> bytes:
    """Returns CAST(value AS BLOB), which is what a converter receives."""
    if value is None or isinstance(value, bytes):
        return value or b""
    if not isinstance(value, float):
        return str(value).encode()
    digits, e, exponent = f"{value + 0.0:.15g}".partition("e")
    if digits.endswith("inf"):
        return digits.title().encode()
    return (digits + ("" if "." in digits else ".0") + e + exponent).encode()
