"""The SQLAlchemy dialect for `sql` channels: `create_engine("sqlite+ptwop:///shop")`.

Keyword arguments of `dbapi.connect` go in the query string, such as `?partition=north`. With
`?transaction_mode=IMMEDIATE`, each transaction takes the write lock before its first statement. With
`?migration=true`, all that happens on a connection is one migration, which commits when it is closed.
"""

import traceback
from typing import Any

from sqlalchemy import event, exc  # type: ignore[import-not-found,unused-ignore]
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite  # type: ignore[import-not-found,unused-ignore]
from sqlalchemy.util import coerce_kw_type  # type: ignore[import-not-found,unused-ignore]

from ptwop import dbapi


def is_called_by_kombu() -> bool:
    """Whether Celery's broker library is creating the engine. It passes nothing else that identifies it."""
    return any(frame.f_globals.get("__name__") == "kombu.transport.sqlalchemy" for frame, _ in traceback.walk_stack(None))


def end_migration(dbapi_connection: Any, record: Any) -> None:
    """Runs when a connection returns to its pool. Unlike errors of a reset or of closing, this one reaches the program."""
    if isinstance(dbapi_connection, dbapi.Connection) and dbapi_connection._is_for_migrations:
        try:
            dbapi_connection._end_migration()
        except dbapi.Error as error:
            raise exc.DBAPIError.instance(None, None, error, dbapi.Error) from error


class Dialect(SQLiteDialect_pysqlite):  # type: ignore[misc,unused-ignore]
    driver = "ptwop"
    supports_statement_cache = True
    _transaction_mode = ""

    @classmethod
    def import_dbapi(cls) -> Any:
        return dbapi

    dbapi = import_dbapi  # Its name in SQLAlchemy 1.4, which would otherwise open a local file.

    @classmethod
    def engine_created(cls, engine: Any) -> None:
        event.listen(engine, "checkin", end_migration)

    def on_connect(self) -> Any:
        """Skips the base class's hook. It registers `regexp` and `floor`, which the daemon evaluates faster itself."""
        return None

    def do_begin(self, dbapi_connection: Any) -> None:
        if self._transaction_mode and dbapi_connection.isolation_level is not None and not dbapi_connection.in_transaction:
            dbapi_connection._begin_for_dialect(self._transaction_mode)

    def create_connect_args(self, url: Any) -> Any:
        options: dict[str, Any] = dict(url.query)
        self._transaction_mode = options.pop("transaction_mode", "").upper()
        if self._transaction_mode not in ("", "DEFERRED", "IMMEDIATE", "EXCLUSIVE"):
            raise ValueError("transaction_mode must be DEFERRED, IMMEDIATE or EXCLUSIVE")
        if self._transaction_mode and is_called_by_kombu():
            # kombu never ends a transaction that has only read, so an idle one would keep the lock
            # forever. It sends its own BEGIN IMMEDIATE where a write depends on a read.
            options["isolation_level"], self._transaction_mode = self._transaction_mode, ""
        for name, kind in (
            ("timeout", float),
            ("statement_timeout", float),
            ("outcome_timeout", float),
            ("detect_types", int),
            ("stale", bool),
            ("split", bool),
            ("migration", bool),
        ):
            coerce_kw_type(options, name, kind)
        return [url.database], options
