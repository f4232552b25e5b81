"""The SQLAlchemy dialect for `sql` channels: `create_engine("sqlite+ptwop:///shop")`.

Keyword arguments of `dbapi.connect` go in the query string, such as `?partition=north`.
"""

from typing import Any

from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite  # type: ignore[import-not-found,unused-ignore]
from sqlalchemy.util import coerce_kw_type  # type: ignore[import-not-found,unused-ignore]

from ptwop import dbapi


class Dialect(SQLiteDialect_pysqlite):  # type: ignore[misc,unused-ignore]
    driver = "ptwop"
    supports_statement_cache = True

    @classmethod
    def import_dbapi(cls) -> Any:
        return dbapi

    def on_connect(self) -> Any:
        """Skips the base class's hook. It registers `regexp` and `floor`, which the daemon evaluates faster itself."""
        return None

    def create_connect_args(self, url: Any) -> Any:
        options: dict[str, Any] = dict(url.query)
        for name, kind in (("timeout", float), ("detect_types", int), ("stale", bool)):
            coerce_kw_type(options, name, kind)
        return [url.database], options
