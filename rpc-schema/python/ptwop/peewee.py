"""The peewee database class for `sql` channels: `ptwop.peewee.Database("shop")`.

It takes the keyword arguments of `peewee.SqliteDatabase` and of `dbapi.connect`, such as `partition`.
"""

import contextlib
from collections.abc import Iterator
from typing import Any

from peewee import SqliteDatabase, __exception_wrapper__  # type: ignore[import-not-found,import-untyped,unused-ignore]

from ptwop import dbapi
from ptwop.timeouts import DEFAULT_TIMEOUT


class Database(SqliteDatabase):  # type: ignore[misc,unused-ignore]
    server_version = dbapi.sqlite_version_info

    @contextlib.contextmanager
    def migration(self) -> Iterator[None]:
        """Runs the block as one migration: see `dbapi.Connection.migration`."""
        with __exception_wrapper__, self.connection().migration():
            yield

    def _connect(self) -> Any:
        timeout = DEFAULT_TIMEOUT if self._timeout == DEFAULT_TIMEOUT else self._timeout  # peewee always passes one.
        connection = dbapi.connect(self.database, timeout=timeout, isolation_level=None, **self.connect_params)
        try:
            self._add_conn_hooks(connection)
        except BaseException:
            connection.close()
            raise
        return connection
