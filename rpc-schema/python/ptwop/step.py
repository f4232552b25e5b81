"""What `ptwop.dbapi` records of the statements that it has run, so that it can replay a transaction."""

import dataclasses

from ptwop import errors
from ptwop.functions import Used
from ptwop.methods import SqlExecResultResults, SqlExecStatements

Result = SqlExecResultResults
EMPTY_RESULT: Result = {"changed": 0, "last_id": None}


@dataclasses.dataclass(slots=True)
class Step:
    """Statements run in the open transaction, with their results or their SQL error to check a replay against."""

    statements: list[SqlExecStatements]
    results: list[Result]
    functions: Used = ()
    error: str = ""
    last_id_read: bool = False
    """Whether the program has read `last_id`, in which case a replay must reproduce it."""

    def matches(self, outcome: list[Result] | errors.Error) -> bool:
        """Whether a replay has given what the program has seen."""
        if isinstance(outcome, errors.Error):
            return self.error == error_text(outcome)
        same_id = not self.last_id_read or last_id(self.results) == last_id(outcome)
        return not self.error and same_id and results_text(self.results) == results_text(outcome)


def error_text(error: errors.Error) -> str:
    return repr((error.data, str(error)))


def results_text(results: list[Result]) -> str:
    """Results are compared as text, because 1 and 1.0 are equal in Python."""
    return repr([(result["changed"], result.get("rows"), result.get("more")) for result in results])


def last_id(results: list[Result]) -> int | None:
    for result in reversed(results):
        if result["last_id"] is not None:
            return result["last_id"]
    return None
