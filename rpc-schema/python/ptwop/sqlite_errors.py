"""Converts the client's errors to the exceptions that sqlite3 raises."""

import re
import sqlite3
from sqlite3 import (
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InternalError,
    NotSupportedError,
    OperationalError,
)

from ptwop import errors
from ptwop.functions import TOO_BIG
from ptwop.wire import Disconnected

KINDS: dict[type[Exception], type[Error]] = {
    errors.TooLarge: DataError,
    errors.Corrupt: DatabaseError,
    errors.Internal: InternalError,
    errors.MethodNotFound: NotSupportedError,
}
CODES: dict[type[Exception], str] = {
    errors.TooLarge: "SQLITE_TOOBIG",
    errors.Corrupt: "SQLITE_CORRUPT",
    errors.Internal: "SQLITE_INTERNAL",
    errors.DiskFull: "SQLITE_FULL",
    errors.NoWriteRole: "SQLITE_READONLY",
    errors.AppBehind: "SQLITE_READONLY",
}
CONSTRAINTS = {"unique": "UNIQUE", "not_null": "NOTNULL", "check": "CHECK", "foreign_key": "FOREIGNKEY", "trigger": "TRIGGER"}


def with_code(error: Error, name: str) -> Error:
    error.sqlite_errorname, error.sqlite_errorcode = name, getattr(sqlite3, name)
    return error


def locked(error: errors.Error) -> Error:
    """Programs compare the text with SQLite's, so it stays exact where SQLite could raise it: if the holder is on this machine."""
    details = f"{error} To wait longer, connect with a longer `timeout`, which is also the default of `statement_timeout`."
    if "holder" in error.data:
        return with_code(OperationalError(f"database is locked. {details}"), "SQLITE_BUSY")
    exact = OperationalError("database is locked")
    exact.add_note(details)
    return with_code(exact, "SQLITE_BUSY")


def as_sqlite3(error: errors.Error | Disconnected) -> Error:
    """Converts a client error to the matching sqlite3 exception."""
    if not isinstance(error, errors.Error):
        return with_code(OperationalError(str(error)), "SQLITE_IOERR")
    match = re.fullmatch(r"(?:Statement \d+: )?(?:SQLite says|At character \d+): (.*)\.", str(error), re.DOTALL)
    message = match[1] if match else str(error)
    if isinstance(error, errors.TimedOut):
        if "locked" in error.data:
            return locked(error)
        message = re.sub(r'"timeout_ms"|timeout_ms or --timeout', "`statement_timeout`", message)
    if constraint := error.data.get("constraint"):
        return with_code(IntegrityError(message), "_".join(filter(None, ("SQLITE_CONSTRAINT", CONSTRAINTS.get(constraint)))))
    if re.fullmatch(r'sql\.\w+ has no parameter "\w+"\.', message):
        return with_code(
            NotSupportedError(f"{message} The daemon is too old for this client, and the statement was not run. Upgrade the daemon"),
            "SQLITE_ERROR",
        )
    if message == TOO_BIG:
        return with_code(DataError(message), "SQLITE_TOOBIG")
    if message == "datatype mismatch":
        return with_code(IntegrityError(message), "SQLITE_MISMATCH")
    return with_code(KINDS.get(type(error), OperationalError)(message), CODES.get(type(error), "SQLITE_ERROR"))
