"""What `ptwop.dbapi` records of the statements that it has run, so that it can replay a transaction."""

import dataclasses

from ptwop.functions import Used
from ptwop.methods import SqlExecResultResults, SqlExecStatements

Result = SqlExecResultResults
EMPTY_RESULT: Result = {"changed": 0, "last_id": None}


@dataclasses.dataclass
class Step:
    """Statements run in the open transaction, with a digest of their results to check a replay against."""

    statements: list[SqlExecStatements]
    results: list[Result] = dataclasses.field(default_factory=list)
    digest: bytes = b""
    functions: Used = ()
    last_id_read: bool = False
    """Whether the program has read `last_id`, in which case a replay must reproduce it."""

    def matches(self, digest: bytes, results: list[Result]) -> bool:
        return self.digest == digest and (not self.last_id_read or last_id(self.results) == last_id(results))


def last_id(results: list[Result]) -> int | None:
    return next((result["last_id"] for result in reversed(results) if result["last_id"] is not None), None)
