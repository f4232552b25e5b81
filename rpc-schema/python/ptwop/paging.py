"""Fetches a large result for `ptwop.dbapi` without a cursor, as older daemons require."""

import re
import time
from collections.abc import Callable
from sqlite3 import DataError, OperationalError
from typing import Any, cast

from ptwop.methods import SqlExecStatements
from ptwop.statements import Statement
from ptwop.step import Result


def all_rows(statement: Statement, bound: SqlExecStatements, run: Callable[[SqlExecStatements], Result], until: float) -> list[Any]:
    """Runs the query again for each page. Starts over if a write intervenes, so all rows come from one
    snapshot. Raises OperationalError if that happens after the deadline `until`."""
    if statement.changes:
        raise DataError("The statement was executed, but its result exceeds the response limit (4 MiB)")
    if statement.verb not in ("select", "values") or re.search(r"\brandom(blob)?\b", statement.text, re.IGNORECASE):
        raise DataError("The result exceeds the response limit (4 MiB, 100,000 rows), and this statement cannot be paginated")
    while True:
        rows: list[Any] = []
        first_at = None
        while True:
            page = bound.copy()
            page["sql"] = f"SELECT * FROM (\n{bound['sql']}\n) LIMIT -1 OFFSET {len(rows)}"
            result = run(page)
            at = cast(dict[str, Any], result).get("at")
            first_at = first_at or at
            if at != first_at:
                break
            rows += result["rows"]
            if not result["more"]:
                return rows
        if time.monotonic() > until:
            raise OperationalError(
                "The result exceeds the response limit (4 MiB, 100,000 rows), and concurrent writes keep changing it. "
                "Select fewer rows, or run the query after BEGIN"
            )
