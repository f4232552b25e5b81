"""The SQLite database behind the `sqlite3.Cursor` base class of the cursors in `ptwop.dbapi`."""

import sqlite3
import threading
from collections.abc import Iterable
from typing import Any, NoReturn


def refuse(*arguments: object) -> NoReturn:
    raise sqlite3.NotSupportedError(
        "A method of sqlite3.Cursor was called by name, which cannot reach the channel. Nothing was run or read. Call it through super()."
    )


def deny(*arguments: object) -> int:
    return sqlite3.SQLITE_DENY


class Placeholder(sqlite3.Connection):
    """An empty database that only gives column names to cursors, because `sqlite3.Row` reads them from the base class.

    A call such as `sqlite3.Cursor.execute(cursor, sql)` ends up here instead of in the channel, so it raises.
    """

    def __init__(self) -> None:
        super().__init__(":memory:", check_same_thread=False, cached_statements=0)
        self._lock, self._is_describing = threading.RLock(), False
        self.text_factory = refuse  # For the fetch methods.
        self.set_authorizer(deny)  # For executescript().

    def __call__(self, sql: str, /) -> Any:
        """Compiles a statement for execute() or executemany()."""
        with self._lock:
            return super().__call__(sql) if self._is_describing else refuse()

    def describe(self, cursor: Any, names: Iterable[str]) -> None:
        """Gives the base class of `cursor` these columns, and a row that cannot be fetched.

        Raises ProgrammingError if the base class is closed.
        """
        columns = ", ".join("'' AS \"" + name.replace('"', '""') + '"' for name in names)
        with self._lock:
            self._is_describing = True
            self.set_authorizer(None)
            try:
                sqlite3.Cursor.execute(cursor, columns and f"SELECT {columns}")
            finally:
                self._is_describing = False
                self.set_authorizer(deny)
