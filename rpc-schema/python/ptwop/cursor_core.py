"""The cursor of `ptwop.dbapi`. It runs statements through its connection, and converts their rows."""

import sqlite3
from collections.abc import Callable, Iterable, Iterator
from sqlite3 import (
    PARSE_DECLTYPES,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
)
from typing import TYPE_CHECKING, Any, Protocol, Self, TypeVar, cast

from ptwop.conversions import Converter, converted, converter_of, described
from ptwop.functions import Registry, Used
from ptwop.methods import SqlExecStatements
from ptwop.placeholder import Placeholder
from ptwop.statements import Statement, parsed, split
from ptwop.step import EMPTY_RESULT, Result, Step, last_id

if TYPE_CHECKING:
    BaseCursor = object
else:
    BaseCursor = sqlite3.Cursor

BATCH_MAX, BATCH_CHARACTERS = 1000, 1 << 18  # Limits of one executemany() request.

T = TypeVar("T")


class CursorConnection(Protocol):
    """The part of `ptwop.dbapi.Connection` that a cursor uses."""

    row_factory: Callable[[Any, Any], Any] | None
    text_factory: Callable[[Any], Any]
    _accepts_begin: bool
    _closed: bool
    _detect_types: int
    _empty: Placeholder
    _failure: str
    _functions: Registry
    _inserted: Step
    _level: str | None
    _trace: Callable[[str], object] | None
    _tx: str

    def commit(self) -> None: ...
    def _begin_implicitly(self) -> None: ...
    def _exec(self, statements: list[SqlExecStatements], functions: Used) -> list[Result]: ...
    def _guarded(self, work: Callable[..., T], *arguments: Any) -> T: ...
    def _report(self, sql: str) -> None: ...
    def _run(self, statement: Statement, parameters: Any) -> Step: ...
    def _run_in_transaction(self, statements: list[SqlExecStatements], functions: Used) -> Step: ...


class CursorCore(BaseCursor):
    # These hide the read-only attributes of the base class.
    connection: CursorConnection = cast(CursorConnection, None)
    description: tuple[tuple[str, None, None, None, None, None, None], ...] | None = None
    rowcount = -1

    def __init__(self, connection: CursorConnection) -> None:
        sqlite3.Cursor.__init__(cast(sqlite3.Cursor, self), connection._empty)
        self.connection = connection
        self.row_factory = connection.row_factory
        self.arraysize = 1
        self._converters: list[Converter | None] = []
        self._base_description: object = None
        # A program's class may call the base class at any time. Otherwise only a row factory needs it.
        self._is_subclassed = type(self).__bases__ != (CursorCore,)
        self._rows: Iterator[list[Any]] = iter(())
        self._inserted: Step | None = None
        self._closed = False

    @property
    def lastrowid(self) -> int | None:
        if not self._inserted:
            return None
        self._inserted.last_id_read = True
        return last_id(self._inserted.results)

    def execute(self, sql: str, parameters: Any = (), /) -> Self:
        self._clear_result()
        self.connection._guarded(self._run_one, sql, parameters)
        return self

    def _run_one(self, sql: str, parameters: Any) -> None:
        statement = parsed(sql)
        step = self.connection._run(statement, parameters) if statement else Step([], [EMPTY_RESULT])
        result = step.results[0]
        if statement and result.get("columns"):
            self._show(statement, result)
        if statement and statement.changes:
            self.rowcount = result["changed"]
        self._note_insert(step)
        self._inserted = self.connection._inserted  # As in sqlite3, any statement updates lastrowid.

    def _note_insert(self, step: Step) -> None:
        if last_id(step.results) is not None:
            self.connection._inserted = step

    def _show(self, statement: Statement, result: Result) -> None:
        columns, detect_types = result["columns"], self.connection._detect_types
        if detect_types & PARSE_DECLTYPES and "declared_types" not in result and statement.verb == "select":
            raise NotSupportedError(
                'PARSE_DECLTYPES needs a single partition, not "*", and the current version of every daemon that holds it'
            )
        self.description, names = described(tuple(columns), tuple(result.get("declared_types") or ()), detect_types)
        self._converters = list(map(converter_of, names)) if detect_types else [None] * len(columns)
        self._rows = iter(result.get("rows", []))
        if self._is_subclassed:
            self._describe_base()

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> Self:
        """Runs the statement for each parameter set, in batches. Outside a transaction, each batch
        commits separately."""
        self._clear_result()
        self.connection._guarded(self._run_many, sql, parameters)
        return self

    def _run_many(self, sql: str, parameters: Iterable[Any]) -> None:
        statement = parsed(sql)
        if not statement or not statement.changes:
            raise ProgrammingError("executemany() can only execute DML statements.")
        connection = self.connection
        if connection._failure:
            raise OperationalError(connection._failure)
        if not connection._tx and connection._level is not None:
            connection._begin_implicitly()
        connection._accepts_begin = False
        if connection._trace:
            parameters = self._reported(statement, parameters)
        self.rowcount = 0
        used = connection._functions.used_by(statement.text)
        for statements in batches(statement, parameters):
            step = connection._run_in_transaction(statements, used) if connection._tx else Step([], connection._exec(statements, used))
            self._note_insert(step)
            self.rowcount += sum(result["changed"] for result in step.results)

    def _reported(self, statement: Statement, parameters: Iterable[Any]) -> Iterator[Any]:
        for one in parameters:
            self.connection._report(statement.expanded(one))
            yield one

    def executescript(self, script: str, /) -> Self:
        """Commits any open transaction, then runs the script. Each statement commits separately
        unless the script uses BEGIN."""
        connection = self.connection
        connection.commit()
        level, connection._level = connection._level, None
        try:
            for sql in split(script):
                CursorCore.execute(self, sql)
        finally:
            connection._level = level
        self.description, self._rows = None, iter(())
        return self

    def fetchone(self) -> Any:
        return next(self, None)

    def fetchmany(self, size: int | None = None) -> list[Any]:
        return [row for _, row in zip(range(self.arraysize if size is None else size), self)]

    def fetchall(self) -> list[Any]:
        return list(self)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        self._check()
        row = converted(next(self._rows), self._converters, self.connection.text_factory)
        if self.row_factory is None:
            return row
        if self._base_description != self.description:
            self._describe_base()
        return self.row_factory(self, row)

    def _describe_base(self) -> None:
        self.connection._empty.describe(self, (name for name, *_ in self.description or ()))
        self._base_description = self.description

    def setinputsizes(self, sizes: Any, /) -> None:
        """Does nothing. Required by PEP 249."""

    def setoutputsize(self, size: int, column: int | None = None, /) -> None:
        """Does nothing. Required by PEP 249."""

    def close(self) -> None:
        self._closed = True
        self._rows = iter(())

    def _check(self) -> None:
        if self._closed:
            raise ProgrammingError("Cannot operate on a closed cursor.")
        if self.connection._closed:
            raise ProgrammingError("Cannot operate on a closed database.")

    def _clear_result(self) -> None:
        self._check()
        self.description, self.rowcount, self._rows = None, -1, iter(())
        if self._is_subclassed:
            self._describe_base()  # Raises if sqlite3.Cursor.close was called by name.


def batches(statement: Statement, parameters: Iterable[Any]) -> Iterator[list[SqlExecStatements]]:
    """Binds each parameter set, and yields the statements in batches that fit into one request."""
    statements: list[SqlExecStatements] = []
    characters = 0
    for one in parameters:
        bound, size = statement.bind_in_batch(one)
        if statements and (len(statements) == BATCH_MAX or characters + size > BATCH_CHARACTERS):
            yield statements
            statements, characters = [], 0
        statements.append(bound)
        characters += size
    if statements:
        yield statements
