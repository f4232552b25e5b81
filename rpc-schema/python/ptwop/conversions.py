"""Turns the rows of a result into the values that sqlite3 would return: `detect_types` and `text_factory`."""

import re
import sqlite3
from collections.abc import Callable, Sequence
from typing import Any

Converter = Callable[[bytes], Any]


def column_name(column: str, detect_types: int) -> str:
    """Returns the name for `Cursor.description`. With PARSE_COLNAMES, it ends before " [type]"."""
    return re.split(r" ?\[", column, maxsplit=1)[0] if detect_types & sqlite3.PARSE_COLNAMES else column


def converter_of(column: str, declared_type: str | None, detect_types: int) -> Converter | None:
    """Returns the column's converter from sqlite3's registry. A type in the column's name takes precedence."""
    names = []
    if detect_types & sqlite3.PARSE_COLNAMES and (match := re.search(r"\[([^\[\]]*)\]", column)):
        names.append(match[1])
    if detect_types & sqlite3.PARSE_DECLTYPES and declared_type:
        names.append(re.split(r"[ (]", declared_type, maxsplit=1)[0])
    return next((sqlite3.converters[name.upper()] for name in names if name.upper() in sqlite3.converters), None)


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
