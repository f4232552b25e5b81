"""`sql` channels for programs that were written for Python's sqlite3 (PEP 249): `ptwop.dbapi.connect("shop")`.

Errors and rows are sqlite3's own, so what catches and reads them goes on as it is.
"""
import contextlib
import dataclasses
import functools
import hashlib
import os
import re
import sqlite3
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from sqlite3.dbapi2 import (
    Binary,
    DatabaseError,
    DataError,
    Date,
    DateFromTicks,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    Row,
    Time,
    TimeFromTicks,
    Timestamp,
    TimestampFromTicks,
    Warning,
    register_adapter,
)
from types import TracebackType
from typing import Any, Literal, Self, cast

from ptwop import errors
from ptwop.client import Client
from ptwop.methods import Session, SqlExecResultResults, SqlExecStatements
from ptwop.statements import Statement, parsed, split
from ptwop.wire import Disconnected

__all__ = ["Binary", "Connection", "Cursor", "DataError", "DatabaseError", "Date", "DateFromTicks", "Error", "IntegrityError", "InterfaceError",
           "InternalError", "NotSupportedError", "OperationalError", "ProgrammingError", "Row", "Time", "TimeFromTicks", "Timestamp", "TimestampFromTicks",
           "Warning", "apilevel", "connect", "paramstyle", "register_adapter", "sqlite_version", "sqlite_version_info", "threadsafety"]

apilevel, paramstyle, threadsafety = "2.0", "qmark", 2
sqlite_version_info = (3, 38, 0)  # the oldest that a daemon may have
sqlite_version = "3.38.0"

ROWS_MAX = 100_000  # in an answer
WAIT_MS, STATEMENT_MS = 200, 5000  # at least: for others' transactions, and for a statement of one's own
VACUUM_PAGES = 100
TOGETHER_MAX, TOGETHER_CHARACTERS = 1000, 1 << 18  # statements in a request
# What programs set on their connections to SQLite, and what it is here. It cannot be changed, nor need it be.
SETTINGS: dict[str, int | str] = {"busy_timeout": 0, "cache_size": -2000, "journal_mode": "delete", "mmap_size": 0, "read_uncommitted": 0, "synchronous": 2, "temp_store": 0}
KINDS: dict[type[Exception], type[Error]] = {errors.TooLarge: DataError, errors.Corrupt: DatabaseError, errors.Internal: InternalError,
                                             errors.MethodNotFound: NotSupportedError}
CONSTRAINTS = {"unique": "UNIQUE", "not_null": "NOTNULL", "check": "CHECK", "foreign_key": "FOREIGNKEY", "trigger": "TRIGGER"}

Answer = SqlExecResultResults
NOTHING: Answer = {"changed": 0, "last_id": None}


def as_sqlite3(error: errors.Error | Disconnected) -> Error:
    """The daemon's own is its __cause__."""
    if not isinstance(error, errors.Error):
        return OperationalError(str(error))
    said = re.fullmatch(r"(?:Statement \d+: )?(?:SQLite says|At character \d+): (.*)\.", str(error), re.DOTALL)
    message = said[1] if said else str(error)
    if constraint := error.data.get("constraint"):
        refused = IntegrityError(message)
        refused.sqlite_errorname = "_".join(filter(None, ("SQLITE_CONSTRAINT", CONSTRAINTS.get(constraint))))
        refused.sqlite_errorcode = getattr(sqlite3, refused.sqlite_errorname)
        return refused
    return IntegrityError(message) if message == "datatype mismatch" else KINDS.get(type(error), OperationalError)(message)


@dataclasses.dataclass
class Step:
    """Statements of an open transaction, and what the program was told of them."""

    statements: list[SqlExecStatements]
    answers: list[Answer] = dataclasses.field(default_factory=list)
    told: bytes = b""
    looked: bool = False
    """The program knows `last_id`."""

    def same(self, told: bytes, answers: list[Answer]) -> bool:
        return self.told == told and (not self.looked or self.answers[-1]["last_id"] == answers[-1]["last_id"])


class Connection:
    """A transaction begins before the first INSERT, UPDATE, DELETE or REPLACE, unless `isolation_level` is None.

    Where others wait the daemon ends one that is open for 5 s, or for 1 s without a statement, and it lets none count that others came before. Then its statements
    run again, and it goes on if they answer all that the program was told; else there is an OperationalError, and nothing was written.
    """

    Warning, Error, InterfaceError, DatabaseError, DataError = Warning, Error, InterfaceError, DatabaseError, DataError
    OperationalError, IntegrityError, InternalError = OperationalError, IntegrityError, InternalError
    ProgrammingError, NotSupportedError = ProgrammingError, NotSupportedError

    def __init__(self, client: Client, channel: str, partition: str | None, timeout: float, isolation_level: str | None) -> None:
        self.row_factory: Callable[[Any, Any], Any] | None = None
        self.text_factory: Callable[[Any], Any] = str
        self._client, self._channel, self._partition = client, channel, partition
        self._wait_ms, self._timeout_ms = (max(least, int(timeout * 1000)) for least in (WAIT_MS, STATEMENT_MS))
        self._lock, self._pid = threading.RLock(), os.getpid()
        self._closed = False
        self._tx = ""
        self._steps: list[Step] = []
        self._savepoints: list[str] = []  # outermost first; empty unless a SAVEPOINT began the transaction
        self._session: Session = {}  # what SQLite keeps per connection
        self._session_at_begin: Session = {}
        self._unsent_session: Session = {}  # for the first statement of the daemon's transaction
        self._lost = ""  # why the transaction is, until the program rolls it back
        self._level: str | None = None
        self.isolation_level = isolation_level

    @property
    def isolation_level(self) -> str | None:
        return self._level

    @isolation_level.setter
    def isolation_level(self, level: str | None) -> None:
        if level is None:
            self.commit()
        elif level.upper() not in ("", "DEFERRED", "IMMEDIATE", "EXCLUSIVE"):
            raise ValueError("isolation_level string must be '', 'DEFERRED', 'IMMEDIATE', or 'EXCLUSIVE'")
        self._level = level

    @property
    def in_transaction(self) -> bool:
        return bool(self._tx or self._lost)

    @property
    def total_changes(self) -> int:
        return self._session.get("total_changes", 0)

    def cursor(self, factory: "type[Cursor] | None" = None) -> "Cursor":
        with self._used():
            return (factory or Cursor)(self)

    def execute(self, sql: str, parameters: Any = (), /) -> "Cursor":
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> "Cursor":
        return self.cursor().executemany(sql, parameters)

    def executescript(self, script: str, /) -> "Cursor":
        return self.cursor().executescript(script)

    def commit(self) -> None:
        with self._used():
            if self._lost:
                raise OperationalError(self._lost)
            until = time.monotonic() + self._timeout_ms / 1000
            while self._tx:
                try:
                    self._client.sql.commit(self._tx, timeout_ms=self._timeout_ms)
                except (errors.NotFound, errors.OtherVersion) as error:
                    self._again(error, until)
                except (errors.OutcomeUnknown, errors.TimedOut, errors.ShuttingDown, Disconnected) as error:
                    if isinstance(error, Disconnected) and not error.sent:
                        raise
                    self._lose("Whether the transaction was written is not known: look before you do it again")
                    raise OperationalError(self._lost) from error
                else:
                    self._end()

    def rollback(self) -> None:
        with self._used():
            tx, self._lost = self._tx, ""
            self._end()
            if tx:
                with contextlib.suppress(errors.Error, Disconnected):  # it ends by itself
                    self._client.sql.rollback(tx)

    def close(self) -> None:
        if not self._closed:
            self.rollback()
            self._closed = True
            self._client.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> Literal[False]:
        try:
            if kind is None:
                self.commit()
        finally:
            self.rollback()
        return False

    def __del__(self) -> None:
        if not getattr(self, "_closed", True):
            self._client.close()

    @contextlib.contextmanager
    def _used(self) -> Iterator[None]:
        if self._closed:
            raise ProgrammingError("Cannot operate on a closed database.")
        if self._pid != os.getpid():
            self._lock, self._pid = threading.RLock(), os.getpid()
            if self._tx:
                self._lose("The open transaction belongs to the process that this one was forked from")
        with self._lock:
            try:
                yield
            except (errors.Error, Disconnected) as error:
                raise as_sqlite3(error) from error

    # --- transactions

    def _begin(self) -> None:
        if not self._steps:  # else the transaction runs again
            self._session_at_begin = self._session
        self._unsent_session = self._session_at_begin
        try:
            self._tx = self._client.sql.begin(self._channel, partition=self._partition, wait_ms=self._wait_ms)["tx"]
        except errors.TimedOut as error:
            raise OperationalError("database is locked") from error  # programs look for these words

    def _end(self) -> None:
        self._tx, self._steps, self._savepoints = "", [], []

    def _lose(self, why: str) -> None:
        self._end()
        self._lost = why + ". Go on after rollback()."

    def _try(self, statements: list[SqlExecStatements]) -> tuple[bytes, list[Answer] | errors.Error]:
        """What a program is told, in short, and at length. A mistake leaves the transaction open."""
        try:
            result = self._client.sql.exec(self._channel, statements, tx=self._tx, timeout_ms=self._timeout_ms, session=self._unsent_session)
        except errors.InvalidParams as error:
            return repr((error.data, str(error))).encode(), error
        except (errors.Error, Disconnected):
            raise
        except BaseException:  # such as KeyboardInterrupt: the statements may have run, but could not be replayed
            self.rollback()
            self._lose("A statement was interrupted. Nothing of the transaction was written")
            raise
        self._session, self._unsent_session, answers = result["session"], {}, result["results"]
        told = [(answer["changed"], answer.get("rows"), answer.get("more")) for answer in answers]
        return hashlib.sha256(repr(told).encode(errors="surrogatepass")).digest(), answers

    def _within(self, statements: list[SqlExecStatements]) -> Step:
        until = time.monotonic() + self._timeout_ms / 1000
        while True:
            try:
                told, answers = self._try(statements)
                break
            except (errors.NotFound, Disconnected) as error:
                self._again(error, until)
        step = Step(statements, [] if isinstance(answers, errors.Error) else answers, told)
        self._steps.append(step)
        if isinstance(answers, errors.Error):
            self._look_after_mistake(statements[0]["sql"])
            raise answers
        return step

    def _look_after_mistake(self, sql: str) -> None:
        """It leaves the transaction open, unless it says ROLLBACK."""
        if re.match(r"\s*\w+\s+or\s+rollback\b", sql, re.IGNORECASE):
            return self._end()
        try:
            self._try([{"sql": "SELECT 1"}])
        except errors.NotFound:  # a table or a trigger said so, or the time is over just now
            self._lose("The transaction ended with a statement that failed. Nothing of it was written")
        except (errors.Error, Disconnected):
            pass  # the next statement will tell

    def _again(self, why: errors.Error | Disconnected, until: float) -> None:
        """Begins anew, and comes as far as before if all that the program was told is still so."""
        reason = ("Others wrote first" if isinstance(why, errors.OtherVersion) else "The connection to the daemon broke" if isinstance(why, Disconnected)
                  else "The transaction was open for too long while others waited")
        while True:
            if time.monotonic() > until:
                self._lose(f"{reason}, and it could not be done again in time. Nothing of it was written")
                raise OperationalError(self._lost) from why
            try:
                self._begin()
                for step in self._steps:
                    told, answers = self._try(step.statements)
                    if isinstance(answers, list):
                        if not step.same(told, answers):
                            break
                        step.answers = answers
                    elif told != step.told:
                        break
                else:
                    return
            except (errors.NotFound, Disconnected):
                continue
            with contextlib.suppress(errors.Error, Disconnected):
                self._client.sql.rollback(self._tx)
            self._lose(f"{reason}, and its statements would now answer otherwise than they did. Nothing of it was written")
            raise OperationalError(self._lost) from why

    # --- statements

    def _run(self, statement: Statement, parameters: Any) -> Step:
        verb, words = statement.verb, statement.words
        ends = verb == "rollback" and "to" not in words
        if self._lost and not ends:
            raise OperationalError(self._lost)
        if verb in ("begin", "commit", "end") or ends:
            if (verb == "begin") == self.in_transaction:
                raise OperationalError("cannot start a transaction within a transaction" if self._tx else f"cannot {verb} - no transaction is active")
            {"begin": self._begin, "rollback": self.rollback}.get(verb, self.commit)()
            return Step([], [NOTHING])
        if verb == "pragma" and (name := next((word for word in words[1:] if word != "main"), "")) in SETTINGS:
            return Step([], [{**NOTHING, "columns": [name], "rows": [[SETTINGS[name]]]}])
        if verb == "pragma" and name == "foreign_keys" and not self._tx and (on := statement.flag) is not None:
            self._session = {**self._session, "foreign_keys": on}
            return Step([], [NOTHING])
        if verb == "vacuum" and not self._tx:
            return self._vacuum()
        filled = cast(SqlExecStatements, statement.filled(parameters))
        outermost = verb == "savepoint" and not self._tx
        if outermost or (not self._tx and statement.changes and self._level is not None):
            self._begin()
        step = self._within([filled]) if self._tx else Step([], [self._ask(filled) if statement.asks else self._exec([filled])[0]])
        if step.answers[0].get("more"):
            step = Step([], [{**step.answers[0], "rows": self._pages(statement, filled)}])
        if outermost or (self._savepoints and verb in ("savepoint", "release", "rollback")):
            self._follow_savepoint(verb, statement.last)
        return step

    def _follow_savepoint(self, verb: str, name: str) -> None:
        """Releasing the savepoint that began the transaction commits it. A name means the latest savepoint that has it."""
        if verb == "savepoint":
            self._savepoints.append(name)
            return
        latest = max((index for index, known in enumerate(self._savepoints) if known == name), default=len(self._savepoints))
        if verb == "release" and latest == 0:
            self.commit()
        else:
            del self._savepoints[latest + (verb == "rollback"):]

    def _vacuum(self) -> Step:
        """In steps, as a transaction changes 32 MiB at most; ends when one frees nothing more."""
        free: Any = [[0]]
        while free != (free := self._ask({"sql": "PRAGMA freelist_count"})["rows"]):
            self._exec([{"sql": f"PRAGMA incremental_vacuum({VACUUM_PAGES})"}])
        return Step([], [NOTHING])

    def _exec(self, statements: list[SqlExecStatements]) -> list[Answer]:
        request = uuid.uuid4().hex
        for last in (False, True):
            try:
                result = self._client.sql.exec(self._channel, statements, partition=self._partition, request=request, timeout_ms=self._timeout_ms,
                                               session=self._session)
                self._session = result.get("session", self._session)  # an older daemon that holds the partition returns none
                return result["results"]
            except errors.OutcomeUnknown:  # the same request tells
                if last:
                    raise
        raise AssertionError

    def _ask(self, filled: SqlExecStatements) -> Answer:
        answer = self._client.sql.query(self._channel, filled["sql"], args=filled.get("args"), partition=self._partition, limit=ROWS_MAX,
                                        timeout_ms=self._timeout_ms, session=None if self._partition == "*" else self._session)
        return cast(Answer, {**NOTHING, **answer})

    def _pages(self, statement: Statement, filled: SqlExecStatements) -> list[Any]:
        """All rows of an answer that does not fit into one; never those of different times."""
        if statement.changes:
            raise DataError("The statement was carried out, but returns more than an answer holds (4 MiB)")
        if statement.verb not in ("select", "values") or re.search(r"\brandom(blob)?\b", statement.text, re.IGNORECASE):
            raise DataError("It answers more than fits at once (4 MiB, 100,000 rows), and cannot be asked in pages")
        until = time.monotonic() + self._timeout_ms / 1000
        while True:
            rows: list[Any] = []
            first_at = None
            while True:
                page = filled.copy()
                page["sql"] = f"SELECT * FROM (\n{filled['sql']}\n) LIMIT -1 OFFSET {len(rows)}"
                answer = self._within([page]).answers[0] if self._tx else self._ask(page)
                at = cast(dict[str, Any], answer).get("at")
                first_at = first_at or at
                if at != first_at:
                    break
                rows += answer["rows"]
                if not answer["more"]:
                    return rows
            if time.monotonic() > until:
                raise OperationalError("It answers more than fits at once (4 MiB, 100,000 rows), and others write all the time: ask for less, or after BEGIN")


class Cursor:
    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.row_factory = connection.row_factory
        self.arraysize = 1
        self.description: tuple[tuple[str, None, None, None, None, None, None], ...] | None = None
        self.rowcount = -1
        self._rows: Iterator[list[Any]] = iter(())
        self._inserted: Step | None = None
        self._closed = False

    @property
    def lastrowid(self) -> int | None:
        if not self._inserted:
            return None
        self._inserted.looked = True
        return self._inserted.answers[-1]["last_id"]

    def execute(self, sql: str, parameters: Any = (), /) -> Self:
        with self._used():
            statement = parsed(sql)
            step = self.connection._run(statement, parameters) if statement else Step([], [NOTHING])
            answer = step.answers[0]
            if columns := answer.get("columns"):
                self.description = tuple((name, None, None, None, None, None, None) for name in columns)
                self._rows = iter(answer.get("rows", []))
            if statement and statement.changes:
                self.rowcount = answer["changed"]
                if answer["last_id"] is not None:
                    self._inserted = step
        return self

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> Self:
        """Many at a time; without a transaction each time is one of its own."""
        with self._used():
            statement = parsed(sql)
            if not statement or not statement.changes:
                raise ProgrammingError("executemany() can only execute DML statements.")
            its = self.connection
            if its._lost:
                raise OperationalError(its._lost)
            if not its._tx and its._level is not None:
                its._begin()
            self.rowcount = 0
            for statements in together(statement, parameters):
                answers = its._within(statements).answers if its._tx else its._exec(statements)
                self.rowcount += sum(answer["changed"] for answer in answers)
        return self

    def executescript(self, script: str, /) -> Self:
        """Commits what is open; each statement then counts by itself, unless the script says BEGIN."""
        its = self.connection
        its.commit()
        level, its._level = its._level, None
        try:
            for sql in split(script):
                self.execute(sql)
        finally:
            its._level = level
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
        values = next(self._rows)
        convert = self.connection.text_factory
        row = tuple(values) if convert is str else tuple(as_text(value, convert) for value in values)
        factory: Any = self.row_factory
        if factory is None:
            return row
        if isinstance(factory, type) and issubclass(factory, Row):  # it takes no cursor but sqlite3's
            return factory(named(tuple(name for name, *_ in self.description or ())), row)
        return factory(self, row)

    def setinputsizes(self, sizes: Any, /) -> None:
        """Not needed."""

    def setoutputsize(self, size: int, column: int | None = None, /) -> None:
        """Not needed."""

    def close(self) -> None:
        self._closed = True
        self._rows = iter(())

    def _check(self) -> None:
        if self._closed:
            raise ProgrammingError("Cannot operate on a closed cursor.")
        if self.connection._closed:
            raise ProgrammingError("Cannot operate on a closed database.")

    @contextlib.contextmanager
    def _used(self) -> Iterator[None]:
        self._check()
        self.description, self.rowcount, self._rows = None, -1, iter(())
        with self.connection._used():
            yield


def together(statement: Statement, parameters: Iterable[Any]) -> Iterator[list[SqlExecStatements]]:
    """What fits into a request."""
    statements: list[SqlExecStatements] = []
    characters = 0
    for one in parameters:
        filled = cast(SqlExecStatements, statement.filled(one))
        size = len(filled["sql"]) + sum(len(value) for value in filled["args"] or () if isinstance(value, str))
        if statements and (len(statements) == TOGETHER_MAX or characters + size > TOGETHER_CHARACTERS):
            yield statements
            statements, characters = [], 0
        statements.append(filled)
        characters += size
    if statements:
        yield statements


def as_text(value: Any, convert: Callable[[Any], Any]) -> Any:
    return convert(value.encode()) if isinstance(value, str) else value


@functools.lru_cache(maxsize=128)
def named(columns: tuple[str, ...]) -> sqlite3.Cursor:
    """One of sqlite3's whose columns have these names."""
    quoted = ", ".join('NULL AS "' + name.replace('"', '""') + '"' for name in columns)
    return sqlite3.connect(":memory:", check_same_thread=False).execute(f"SELECT {quoted}")


def connect(database: str, timeout: float = 5.0, detect_types: int = 0, isolation_level: str | None = "", check_same_thread: bool = False,
            factory: type[Connection] = Connection, cached_statements: int = 128, uri: bool = False, *, partition: str | None = None,
            socket: str = "", url: str = "", token: str = "") -> Connection:
    """To a channel of the type `sql`, by its name; what sqlite3 has besides may stay in the call.

    `partition` is which of its databases, `socket` the daemon's socket where it is not found by itself, `url` and `token` are for HTTP.
    `timeout` is how many seconds a statement may take, and wait for others.
    """
    if detect_types:
        raise NotSupportedError("detect_types: columns come without their types")
    return factory(Client(url or socket, token=token), database, partition, timeout, isolation_level)
