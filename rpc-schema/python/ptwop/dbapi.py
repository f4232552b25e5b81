"""A sqlite3-compatible DB-API (PEP 249) for `sql` channels: `ptwop.dbapi.connect("shop")`.

It shares sqlite3's exceptions, Row class, adapters and converters, so code that uses them needs no change.
"""

import contextlib
import dis
import functools
import itertools
import logging
import os
import sqlite3
import sqlite3.dump
import threading
import time
import warnings
from collections.abc import Callable, Iterable, Iterator
from sqlite3.dbapi2 import (
    PARSE_COLNAMES,
    PARSE_DECLTYPES,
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
    PrepareProtocol,
    ProgrammingError,
    Row,
    Time,
    TimeFromTicks,
    Timestamp,
    TimestampFromTicks,
    Warning,
    adapt,
    adapters,
    complete_statement,
    converters,
    register_adapter,
    register_converter,
)
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, NoReturn, Self, TypeVar, cast

from ptwop import errors
from ptwop.client import Client
from ptwop.cursor_core import CursorCore
from ptwop.functions import Registry, Used
from ptwop.methods import Session, SqlExecStatements, SqlQueryResult
from ptwop.migration import NOTHING_WRITTEN, Migration
from ptwop.placeholder import Placeholder
from ptwop.pragmas import SESSION_FLAGS, Settings
from ptwop.request import new_key
from ptwop.sqlite_errors import as_sqlite3, locked, with_code
from ptwop.statements import PLACES_MAX, VALUE_BYTES_MAX, Statement, parsed
from ptwop.step import EMPTY_RESULT, Result, Step, error_text
from ptwop.timeouts import DEFAULT_TIMEOUT, OUTCOME_S, Timeouts, within
from ptwop.transactions import Transactions, UnknownOutcome
from ptwop.wire import Disconnected

__all__ = [
    "PARSE_COLNAMES",
    "PARSE_DECLTYPES",
    "Binary",
    "Connection",
    "Cursor",
    "DataError",
    "DatabaseError",
    "Date",
    "DateFromTicks",
    "Error",
    "IntegrityError",
    "InterfaceError",
    "InternalError",
    "NotSupportedError",
    "OperationalError",
    "PrepareProtocol",
    "ProgrammingError",
    "Row",
    "Time",
    "TimeFromTicks",
    "Timestamp",
    "TimestampFromTicks",
    "Warning",
    "adapt",
    "adapters",
    "apilevel",
    "complete_statement",
    "connect",
    "converters",
    "paramstyle",
    "register_adapter",
    "register_converter",
    "sqlite_version",
    "sqlite_version_info",
    "threadsafety",
]

apilevel, paramstyle, threadsafety = "2.0", "qmark", 2
sqlite_version_info = (3, 38, 0)  # The oldest SQLite version that a daemon may use.
sqlite_version = "3.38.0"

ROWS_MAX = 100_000  # Per response.
VACUUM_PAGES = 100
CURSOR_ATTEMPTS = 3  # How often a query runs if the daemon closes its cursor early.
REQUEST_BYTES_MAX = 4 << 20
LOCKING_MODES = ("immediate", "exclusive")
SAVEPOINT = "ptwop_transaction"  # Stands for the program's transaction within a migration.
# The limits in which the daemon differs from SQLite's defaults. The number of parameters is the oldest supported SQLite's.
LIMITS = {
    sqlite3.SQLITE_LIMIT_LENGTH: VALUE_BYTES_MAX,
    sqlite3.SQLITE_LIMIT_LIKE_PATTERN_LENGTH: 1000,
    sqlite3.SQLITE_LIMIT_ATTACHED: 0,
    sqlite3.SQLITE_LIMIT_WORKER_THREADS: 0,
    sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER: PLACES_MAX,
    sqlite3.SQLITE_LIMIT_SQL_LENGTH: REQUEST_BYTES_MAX,
}

T = TypeVar("T")

# Libraries such as pandas recognize a connection by its class. The base class never opens a database of the program's.
if TYPE_CHECKING:
    BaseConnection = object
else:
    BaseConnection = sqlite3.Connection


class Cursor(CursorCore):
    """A cursor whose `connection` is a whole `Connection`, not only the part that `CursorCore` uses."""

    connection: "Connection"
    description: tuple[tuple[str, None, None, None, None, None, None], ...] | None

    def __init__(self, connection: "Connection") -> None:
        super().__init__(connection)


def __getattr__(name: str) -> int:
    """Provides sqlite3's constants, such as SQLITE_LIMIT_LENGTH."""
    if name.startswith("SQLITE_") and hasattr(sqlite3, name):
        return int(getattr(sqlite3, name))
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def unsupported(name: str) -> Callable[..., NoReturn]:
    def method(*arguments: Any, **keywords: Any) -> NoReturn:
        raise NotSupportedError(f"{name}() is not available for a sql channel")

    return method


def has_ended(error: BaseException) -> bool:
    """Whether a statement failed because the daemon's transaction is gone."""
    is_expired = isinstance(error, errors.TimedOut) and "expired" in error.data
    return is_expired or isinstance(error, (errors.NotFound, errors.ShuttingDown, Disconnected))


def is_query(sql: str) -> bool:
    statement = parsed(sql)
    return bool(statement and statement.read_only)


class Connection(BaseConnection):
    """A connection to a `sql` channel. A transaction begins before the first INSERT, UPDATE, DELETE
    or REPLACE, unless `isolation_level` is None.

    An IMMEDIATE transaction holds the write lock across machines. Any other is aborted if clients are
    waiting and it has been open for 5 s or idle for 1 s, or if another write comes first. The connection
    then takes the lock and replays the transaction's statements, and continues if they return the same
    results. Otherwise it raises OperationalError, and nothing was written. A replayed transaction is
    aborted again if it is idle for 1 s while clients are waiting.
    """

    Warning, Error, InterfaceError, DatabaseError, DataError = Warning, Error, InterfaceError, DatabaseError, DataError
    OperationalError, IntegrityError, InternalError = OperationalError, IntegrityError, InternalError
    ProgrammingError, NotSupportedError = ProgrammingError, NotSupportedError
    autocommit = property(
        lambda self: getattr(sqlite3, "LEGACY_TRANSACTION_CONTROL", -1), doc="Read-only: `isolation_level` controls transactions."
    )
    backup, blobopen, deserialize, serialize = map(unsupported, ("backup", "blobopen", "deserialize", "serialize"))
    enable_load_extension, load_extension, interrupt = map(unsupported, ("enable_load_extension", "load_extension", "interrupt"))
    getconfig, setconfig, setlimit = map(unsupported, ("getconfig", "setconfig", "setlimit"))
    set_authorizer, set_progress_handler = map(unsupported, ("set_authorizer", "set_progress_handler"))

    def __init__(self, client: Client, channel: str, partition: str | None, timeout: float, isolation_level: str | None) -> None:
        # The base class is closed, so its methods raise. If it were not initialized, sqlite3.Cursor(self) would crash.
        sqlite3.Connection.__init__(cast(sqlite3.Connection, self), ":memory:", check_same_thread=False, cached_statements=0)
        sqlite3.Connection.close(cast(sqlite3.Connection, self))
        self.row_factory: Callable[[Any, Any], Any] | None = None
        self.text_factory: Callable[[Any], Any] = str
        self.stale = False
        """Whether queries outside a transaction read this replica's copy without a quorum. It may be out of date."""
        self.split = False
        """Whether a transaction on a `tables` channel may exceed 940 KiB. Other replicas may then see it in parts."""
        self._client, self._channel, self._partition = client, channel, partition
        self._settings = Settings(int(timeout * 1000))
        self._timeouts = Timeouts(timeout, self._settings)
        client._session.outage_s = client._timeout_s + max(timeout, DEFAULT_TIMEOUT)
        self._transactions = Transactions(client, channel, partition, self._timeouts)
        self._detect_types = 0
        self._trace: Callable[[str], object] | None = None
        self._empty = Placeholder()
        self._lock, self._pid = threading.RLock(), os.getpid()
        self._closed = False
        self._functions = Registry(client, self._timeouts)
        self._migration: Migration | None = None
        self._is_for_migrations = False  # Connected with `migration=True`.
        self._ends_migration: list[bool] = []  # For each `with` block, outermost first.
        self._tx = ""  # The program's transaction. In a migration, that is a savepoint.
        self._is_immediate = False  # As the program began it.
        # The SQLAlchemy dialect has taken the lock, where sqlite3 would have no transaction yet. So the program may still send BEGIN.
        self._accepts_begin = False
        self._steps: list[Step] = []
        self._inserted = Step([], [{"changed": 0, "last_id": 0}])  # The last step that inserted a row.
        self._savepoints: list[str] = []  # Outermost first. Empty unless a SAVEPOINT began the transaction.
        self._session: Session = {}  # SQLite's per-connection state, which is sent with requests.
        self._session_at_begin: Session = {}
        self._unsent_session: Session = {}  # Sent with the first statement of the daemon's transaction.
        self._defers_keys = False  # By a PRAGMA outside a transaction. As in SQLite, it applies to the next one.
        self._failure = ""  # Why the transaction failed. Set until the program calls rollback().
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
        return bool(self._tx or self._failure)

    @property
    def total_changes(self) -> int:
        return self._session.get("total_changes", 0)

    def cursor(self, factory: Callable[[Any], Any] | None = None) -> Cursor:
        if self._closed:
            raise ProgrammingError("Cannot operate on a closed database.")
        cursor = rebased(factory, Cursor)(self) if factory else Cursor(self)
        if not isinstance(cursor, Cursor):
            raise TypeError(f"factory must return a cursor, not {type(cursor).__name__}")
        if vars(sqlite3.Cursor)["connection"].__get__(cursor) is self:  # Its class has called sqlite3.Cursor.__init__ by name.
            settings = cursor.arraysize, cursor.row_factory
            Cursor.__init__(cursor, self)
            cursor.arraysize, cursor.row_factory = settings
        if self.row_factory is not None:
            cursor.row_factory = self.row_factory
        return cursor

    def execute(self, sql: str, parameters: Any = (), /) -> Cursor:
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> Cursor:
        return self.cursor().executemany(sql, parameters)

    def executescript(self, script: str, /) -> Cursor:
        return self.cursor().executescript(script)

    def create_function(self, name: str, narg: int, func: Callable[..., Any] | None, *, deterministic: bool = False) -> None:
        self._guarded(self._functions.define, name, "scalar", narg, func, deterministic)

    def create_aggregate(self, name: str, n_arg: int, aggregate_class: Callable[[], Any] | None) -> None:
        self._guarded(self._functions.define, name, "aggregate", n_arg, aggregate_class)

    def create_window_function(self, name: str, num_params: int, aggregate_class: Callable[[], Any] | None, /) -> None:
        self._guarded(self._functions.define, name, "window", num_params, aggregate_class)

    def create_collation(self, name: str, callback: Callable[[str, str], int] | None, /) -> None:
        self._guarded(self._functions.define, name, "collation", 2, callback)

    def iterdump(self, *, omit_hidden: bool = False, **options: Any) -> Iterator[str]:
        """Yields the database as SQL. For a consistent dump while others write, call it after BEGIN.

        Raises OperationalError if a `tables` channel has hidden rows, unless `omit_hidden` is set.
        """
        if not omit_hidden and self._guarded(self._client.channel.info, self._channel)["type"] == "tables":
            if self.execute("SELECT 1 FROM ptwop_conflicts WHERE kind IN ('unique', 'rejected') LIMIT 1").fetchall():
                raise OperationalError(
                    "A dump would leave out hidden rows. Settle those that ptwop_conflicts lists, or pass omit_hidden=True."
                )
        return cast(Iterator[str], sqlite3.dump._iterdump(self, **options))  # type: ignore[attr-defined,unused-ignore]

    def getlimit(self, category: int, /) -> int:
        return self._guarded(lambda: LIMITS[category] if category in LIMITS else self._empty.getlimit(category))

    def set_trace_callback(self, trace_callback: Callable[[str], object] | None) -> None:
        """Reports each statement before it runs. The statements of triggers and replays are not reported."""
        self._trace = trace_callback

    def commit(self) -> None:
        self._guarded(self._commit, "COMMIT")

    def _commit(self, reported: str = "") -> None:
        if reported and self._tx:
            self._report(reported)
        if self._failure:
            raise OperationalError(self._failure)
        if self._migration and self._tx:
            self._run_in_migration(self._migration, [{"sql": f"RELEASE {SAVEPOINT}"}])
            return self._end()
        until = 0.0
        try:
            while self._tx and (why := self._transactions.commit(self._tx)):
                self._replay(why, until := until or self._timeouts.retry_deadline())
        except UnknownOutcome as error:
            self._fail_transaction("It is not known whether the transaction was committed. Check before you repeat it")
            raise OperationalError(self._failure) from error.__cause__
        self._end()

    def rollback(self) -> None:
        self._guarded(self._rollback, "ROLLBACK")

    def _rollback(self, reported: str = "") -> None:
        if reported and self._tx:
            self._report(reported)
        tx, self._failure = self._tx, ""
        self._end()
        if tx and self._migration:
            try:
                self._run_in_migration(self._migration, [{"sql": f"ROLLBACK TO {SAVEPOINT}"}, {"sql": f"RELEASE {SAVEPOINT}"}])
            except (Error, errors.Error, Disconnected):
                self._migration.abort()
        elif tx:
            self._transactions.rollback(tx)

    @contextlib.contextmanager
    def migration(self) -> Iterator[None]:
        """Runs the block as one migration, which commits at its end, or rolls back if it raises.

        Within it, foreign keys are off, and the program's transactions are savepoints.
        """
        if self._migration:
            yield
            return
        if self.in_transaction:
            raise ProgrammingError("A migration cannot begin within a transaction. Commit or roll back first.")
        self._set_migrating(True)
        try:
            yield
            if not self._closed:
                self.commit()
        finally:
            try:
                self._end_migration()
            finally:
                self._set_migrating(False)

    def close(self) -> None:
        """Also commits a migration, and raises if that fails."""
        if not self._closed:
            self._guarded(self._rollback)
            try:
                self._end_migration()
            finally:
                self._closed = True
                self._client.close()
                self._empty.close()

    def __enter__(self) -> Self:
        self._ends_migration.append(not any(self._ends_migration) and self._is_for_migrations and not self._daemon_tx)
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> Literal[False]:
        try:
            if kind is None:
                self.commit()
        finally:
            self.rollback()
            if self._ends_migration and self._ends_migration.pop():
                self._end_migration()
        return False

    def __del__(self) -> None:
        if not getattr(self, "_closed", True):
            if self._migration and self._migration.tx and self._pid == os.getpid():
                logging.getLogger("ptwop").error("%s, because its connection was not closed.", NOTHING_WRITTEN)
            self._transactions.stop_heartbeats()
            self._client.close()
            self._empty.close()

    def _report(self, sql: str) -> None:
        if self._trace:
            with contextlib.suppress(Exception):  # sqlite3 ignores them too.
                self._trace(sql)

    def _with_types(self, session: Session) -> Session:
        return {**session, "declared_types": True} if self._detect_types & PARSE_DECLTYPES else session

    def _guarded(self, work: Callable[..., T], *arguments: Any) -> T:
        """Calls `work` under the connection's lock, and converts the client's errors to those of sqlite3."""
        if self._closed:
            raise ProgrammingError("Cannot operate on a closed database.")
        if self._pid != os.getpid():
            self._lock, self._pid = threading.RLock(), os.getpid()
            if self._migration and self._migration.tx:  # It belongs to the parent process.
                self._set_migrating(False)
            if self._tx:
                self._fail_transaction("The open transaction belongs to the parent process")
        with self._lock:
            if self._functions.holds_writer:
                raise ProgrammingError("A user-defined function cannot use its own connection during a write or a transaction.")
            try:
                return work(*arguments)
            except (errors.Error, Disconnected) as error:
                if isinstance(error, errors.Error) and "constraint" in error.data and not self._tx:  # An error carries no session.
                    self._session = {**self._session, "changes": 0}
                raise as_sqlite3(error) from error

    # --- migrations

    @property
    def _daemon_tx(self) -> str:
        return self._migration.tx if self._migration else self._tx

    def _set_migrating(self, on: bool) -> None:
        self._migration, self._timeouts.is_migrating = Migration(self._transactions) if on else None, on

    def _run_in_migration(self, migration: Migration, statements: list[SqlExecStatements], functions: Used = ()) -> Step:
        if not migration.tx:  # The session turns foreign keys off also where the channel ignores `migration`.
            self._session_at_begin, self._unsent_session = self._session, {**self._with_types(self._session), "foreign_keys": False}
        migration.open()
        try:
            early_queries, migration.early_queries = migration.early_queries, {}
            for query, used in early_queries.values():
                self._attempt([query], used)
            results = self._attempt(statements, functions)
        except BaseException:
            migration.abort()
            raise
        if isinstance(results, errors.Error):
            if results.data.get("rolled_back"):
                migration.abort()
            raise results
        return Step(statements, results)

    def _end_migration(self) -> None:
        """Drops a transaction that the program has left open, and ends the migration. The next write begins another."""
        if self._migration:
            self._migration.early_queries.clear()
        if not self._closed and self._migration and self._migration.tx:
            self._guarded(self._finish_migration)

    def _finish_migration(self) -> None:
        self._rollback()
        self._session = {**self._session, "foreign_keys": self._session_at_begin.get("foreign_keys", True)}
        if self._migration:  # Not after a fork.
            self._migration.end()

    # --- transactions

    def _begin(self, mode: str = "") -> None:
        if self._migration:
            self._run_in_migration(self._migration, [{"sql": f"SAVEPOINT {SAVEPOINT}"}])
            self._tx, self._is_immediate = self._migration.tx, mode.lower() in LOCKING_MODES
            return
        self._session_at_begin, self._is_immediate = self._session, mode.lower() in LOCKING_MODES
        self._begin_attempt(self._is_immediate)
        if self._defers_keys:
            self._defers_keys = False
            self._run_in_transaction([{"sql": "PRAGMA defer_foreign_keys = ON"}])

    def _begin_attempt(self, immediate: bool) -> None:
        self._unsent_session = self._with_types(self._session_at_begin)
        try:
            self._tx = self._transactions.begin(immediate, yield_when_idle=immediate and not self._is_immediate, split=self.split)
        except errors.TimedOut as error:
            raise locked(error) from error

    def _begin_implicitly(self) -> None:
        self._report(f"BEGIN {self._level}")
        self._begin(self._level or "")

    def _begin_for_dialect(self, mode: str) -> None:
        self.execute(f"BEGIN {mode}")
        self._accepts_begin = self._is_immediate

    def _end(self) -> None:
        if not self._migration:
            self._transactions.stop_heartbeats()
        self._tx, self._steps, self._savepoints = "", [], []
        self._accepts_begin = False

    def _fail_transaction(self, why: str) -> None:
        self._end()
        self._failure = why + ". Call rollback() to continue."

    def _attempt(self, statements: list[SqlExecStatements], functions: Used = ()) -> list[Result] | errors.Error:
        """Runs statements in the open transaction. Returns the results or the SQL error.
        An SQL error normally leaves the transaction open."""
        try:
            response = self._functions.run(
                functions,
                writes=True,
                send=lambda declared: self._client.sql.exec(
                    self._channel,
                    statements,
                    tx=self._daemon_tx,
                    timeout_ms=self._timeouts.run_ms,
                    session=self._unsent_session,
                    cursor=len(statements) == 1 or None,
                    functions=declared,
                    cancel_on_close=True,
                ),
            )
            if cursor := response.get("cursor"):
                self._fetch_rest_in_transaction(response["results"][-1], cursor)
        except errors.InvalidParams as error:
            if "constraint" in error.data:  # The statement ran, so the daemon's session is the newer one.
                self._unsent_session = {}
            return error
        except (errors.Error, Disconnected, NotSupportedError):
            raise
        except BaseException:  # Such as KeyboardInterrupt: the statements may have run, but are not recorded for replay.
            # As in SQLite, a query leaves the transaction open. The daemon has rolled it back, so the next statement replays it.
            if functions or self._migration or not all(is_query(one["sql"]) for one in statements):
                self._rollback()
                self._fail_transaction("A statement was interrupted. The transaction was rolled back, and nothing was written")
            raise
        self._session, self._unsent_session = response["session"], {}
        return response["results"]

    def _fetch_rest_in_transaction(self, result: Result, cursor: str) -> None:
        try:
            self._fetch_rest(result, cursor)
        except (errors.Error, Disconnected):
            # The statement ran, but will not be recorded. Undo it: the next statement replays the others.
            self._transactions.rollback(self._daemon_tx)
            raise

    def _run_in_transaction(self, statements: list[SqlExecStatements], functions: Used = ()) -> Step:
        if self._migration:
            return self._run_in_migration(self._migration, statements, functions)
        until = 0.0
        while True:
            try:
                results = self._attempt(statements, functions)
                break
            except (errors.Error, Disconnected) as error:
                if not has_ended(error):
                    raise
                self._replay(error, until := until or self._timeouts.retry_deadline())
        if isinstance(results, errors.Error):
            self._steps.append(Step(statements, [], functions, error_text(results)))
            self._check_after_error(results)
            raise results
        self._steps.append(step := Step(statements, results, functions))
        return step

    def _check_after_error(self, error: errors.Error) -> None:
        """Detects whether a failed statement rolled back the transaction, as ON CONFLICT ROLLBACK does."""
        if error.data.get("rolled_back"):
            return self._end()
        try:
            self._attempt([{"sql": "SELECT 1"}])
        except errors.NotFound:  # It has just expired.
            self._fail_transaction("A failed statement ended the transaction. Nothing was written")
        except (errors.Error, Disconnected):
            pass  # The next statement will detect it.

    def _replay(self, why: errors.Error | Disconnected, until: float) -> None:
        """Begins an immediate transaction and replays the recorded steps. Raises OperationalError if a
        result differs or the deadline `until` passes."""
        reason = (
            "Another client wrote first"
            if isinstance(why, errors.OtherVersion)
            else "The transaction was open for too long or idle while another client waited to write, or the daemon restarted"
            if isinstance(why, (errors.NotFound, errors.TimedOut))
            else "The connection to the daemon was lost"
        )
        advice = "" if self._is_immediate else ". On a sql channel, an IMMEDIATE transaction makes other writers wait instead"
        while True:
            self._transactions.rollback(self._tx)  # It may still hold the lock.
            if time.monotonic() > until:
                self._fail_transaction(f"{reason}, and the transaction could not be replayed in time. Nothing was written")
                raise OperationalError(self._failure) from why
            try:
                self._begin_attempt(immediate=True)
                for step in self._steps:
                    results = self._attempt(step.statements, step.functions)
                    if not step.matches(results):
                        break
                    if isinstance(results, list):
                        step.results = results
                else:
                    return
            except BaseException as error:
                if has_ended(error):
                    continue
                self._transactions.rollback(self._tx)  # A partial replay must not be committed.
                raise
            self._transactions.rollback(self._tx)
            self._fail_transaction(f"{reason}, and replaying the transaction gave different results. Nothing was written{advice}")
            raise OperationalError(self._failure) from why

    # --- statements

    def _run(self, statement: Statement, parameters: Any) -> Step:
        verb, words = statement.verb, statement.words
        ends = verb == "rollback" and "to" not in words
        if self._failure and not ends:
            raise OperationalError(self._failure)
        bound = statement.bind(parameters)
        if not self._tx and statement.changes and self._level is not None:
            self._begin_implicitly()
        if self._trace:
            self._report(statement.expanded(parameters))
        if self._accepts_begin and (verb in ("begin", "savepoint") or statement.changes):
            self._accepts_begin = False
            if verb == "begin":
                return Step([], [EMPTY_RESULT])
        if verb in ("begin", "commit", "end") or ends:
            if (verb == "begin") == self.in_transaction:
                raise OperationalError(
                    "cannot start a transaction within a transaction" if self._tx else f"cannot {verb} - no transaction is active"
                )
            {"begin": lambda: self._begin(*words[1:2]), "rollback": self._rollback}.get(verb, self._commit)()
            return Step([], [EMPTY_RESULT])
        if verb == "pragma" and (result := self._run_pragma(statement)):
            return Step([], [result])
        if verb == "vacuum" and not self._tx:
            return Step([], [EMPTY_RESULT]) if self._migration else self._vacuum()
        outermost = verb == "savepoint" and not self._tx
        if outermost:
            self._begin()
        self._defers_keys &= verb == "pragma"
        try:
            used = self._functions.used_by(statement.text)
            step = (
                self._run_in_transaction([bound], used)
                if self._daemon_tx
                else Step([], [self._query(bound, functions=used) if statement.read_only else self._exec([bound], used)[0]])
            )
        except errors.Error:
            if outermost:  # A SAVEPOINT that fails begins no transaction.
                self._rollback()
            raise
        if self._migration and not self._migration.tx and verb != "pragma":
            self._migration.early_queries[statement.text] = bound, used
        if step.results[0].get("more"):  # Outside a transaction, sql.exec has no cursor.
            raise DataError("The statement was executed, but its result exceeds the response limit (4 MiB)")
        if outermost or (self._savepoints and verb in ("savepoint", "release", "rollback")):
            self._track_savepoint(verb, statement.last)
        return step

    def _run_pragma(self, statement: Statement) -> Result | None:
        """Runs a PRAGMA that concerns only this connection, so it needs no quorum. Returns None for any other."""
        (name, value), on = statement.pragma, statement.flag
        if (row := self._settings.run(name, value)) is not None:
            return {**EMPTY_RESULT, "columns": list(row), "rows": [list(row.values())]}
        if self._migration and name == "foreign_keys":
            return EMPTY_RESULT if value else {**EMPTY_RESULT, "columns": [name], "rows": [[0]]}
        if not self._tx and (name, value) == ("foreign_keys", None) and statement.last == name:
            return {**EMPTY_RESULT, "columns": [name], "rows": [[int(self._session.get("foreign_keys", True))]]}
        if not self._tx and not self._migration and name == "defer_foreign_keys":
            if on is not None:
                self._defers_keys = on
                return EMPTY_RESULT
            if statement.last == name:
                return {**EMPTY_RESULT, "columns": [name], "rows": [[int(self._defers_keys)]]}
        if (name, value) == ("case_sensitive_like", None) and statement.last == name:
            return EMPTY_RESULT  # SQLite does not report this flag.
        if self._daemon_tx or on is None or name not in SESSION_FLAGS:
            return None
        session = cast(Session, {**self._session, name: on})
        if name == "case_sensitive_like" and on:
            # The daemon refuses this flag if the schema uses LIKE, and for the partition "*". It then refuses this
            # query, and not every later statement.
            self._client.sql.query(self._channel, "SELECT 1", partition=self._partition, stale=True, session=session)
        self._session = session
        return EMPTY_RESULT

    def _track_savepoint(self, verb: str, name: str) -> None:
        """Tracks the savepoint stack. Releasing the savepoint that began the transaction commits
        it. A name refers to the latest savepoint with that name."""
        if verb == "savepoint":
            self._savepoints.append(name)
            return
        latest = max((index for index, known in enumerate(self._savepoints) if known == name), default=len(self._savepoints))
        if verb == "release" and latest == 0:
            self._commit()
        else:
            del self._savepoints[latest + (verb == "rollback") :]

    def _vacuum(self) -> Step:
        """Vacuums in steps, so that other writers do not wait and no size limit applies. Stops when a step frees no pages."""
        free: Any = [[0]]
        while free != (free := self._query({"sql": "PRAGMA freelist_count"})["rows"]):
            self._exec([{"sql": f"PRAGMA incremental_vacuum({VACUUM_PAGES})"}])
        return Step([], [EMPTY_RESULT])

    def _exec(self, statements: list[SqlExecStatements], functions: Used = ()) -> list[Result]:
        if self._migration:
            return self._run_in_migration(self._migration, statements, functions).results
        request = new_key()
        try:
            result = self._transactions.autocommit(
                lambda: self._functions.run(
                    functions,
                    writes=True,
                    send=lambda declared: self._transactions.exec_alone(
                        statements,
                        request=request,
                        session=self._with_types(self._session),
                        functions=declared,
                        split=self.split or None,
                    ),
                )
            )
        except UnknownOutcome as error:
            failure = OperationalError("It is not known whether the statement was committed. Check before you repeat it.")
            raise with_code(failure, "SQLITE_IOERR" if isinstance(error.__cause__, Disconnected) else "SQLITE_ERROR") from error.__cause__
        self._session = result.get("session", self._session)
        return result["results"]

    def _fetch_rest(self, result: Result, cursor: str | None) -> None:
        """Adds the cursor's rows to `result`. They are read at once, so the cursor cannot expire
        while the program works on them."""
        while cursor:
            page = self._client.query.next(cursor, limit=ROWS_MAX, timeout_ms=self._timeouts.run_ms)
            result["rows"] += page["rows"]
            result["more"], cursor = page["more"], page.get("cursor")
            warn_about(page.get("warning"))

    def _send_query(self, *arguments: Any, **options: Any) -> SqlQueryResult:
        """A migration also reads on a device whose app is behind. It tries without `stale` first, to wait for the first sync."""
        try:
            return self._client.sql.query(*arguments, **options)
        except errors.AppBehind:
            if not self._migration:
                raise
        options["stale"] = True
        return self._client.sql.query(*arguments, **options)

    def _query(self, bound: SqlExecStatements, functions: Used = ()) -> Result:
        """Runs a query outside a transaction. If its cursor is lost, runs it again from the start."""
        attempts = CURSOR_ATTEMPTS
        while True:
            response = self._functions.run(
                functions,
                writes=False,
                send=lambda declared: self._timeouts.call(
                    self._send_query,
                    self._channel,
                    bound["sql"],
                    args=bound.get("args"),
                    partition=self._partition,
                    limit=ROWS_MAX,
                    session=None if self._partition == "*" else self._with_types(self._session),
                    stale=self.stale or None,
                    cursor=True,
                    functions=declared,
                ),
            )
            if omitted := response.get("omitted"):
                raise OperationalError(f"The result would be incomplete, because these partitions are unreachable: {', '.join(omitted)}")
            warn_about(response.get("warning"))
            result = cast(Result, {**EMPTY_RESULT, **response})
            try:
                self._fetch_rest(result, response.get("cursor"))
                return result
            except errors.NotFound:
                attempts -= 1
                if not attempts:
                    raise


def warn_about(text: str | None) -> None:
    """Passes on the daemon's warning that a query may not mean what was intended."""
    if text:
        warnings.warn(text, stacklevel=2)


@functools.lru_cache(maxsize=128)
def rebased(factory: Any, base: type) -> Any:
    """Makes a subclass of sqlite3.Connection or sqlite3.Cursor inherit from `base`, its counterpart
    in this module. Returns any other factory unchanged."""
    original = base.__mro__[-2]  # The class of sqlite3, whose own base is `object`.
    if isinstance(factory, type) and issubclass(factory, original) and not issubclass(factory, base):
        overrides = {"close": checked_close(cast(Any, factory).close)} if base is Connection and closes_by_name(factory) else {}
        return base if factory is original else type(factory.__name__, (factory, base), overrides)
    return factory


def closes_by_name(kind: type) -> bool:
    """Whether a close() of the class or its bases names `Connection.close`. Such a call to the closed base class cannot be intercepted."""
    methods = (vars(one).get("close") for one in kind.__mro__)
    names = (step.argval for method in methods if hasattr(method, "__code__") for step in dis.get_instructions(cast(Any, method)))
    return ("Connection", "close") in itertools.pairwise(names)


def checked_close(close: Callable[..., T]) -> Callable[..., T]:
    def method(self: Connection, *arguments: Any, **keywords: Any) -> T:
        result = close(self, *arguments, **keywords)
        if not self._closed:
            raise NotSupportedError(
                "The connection is still open, because sqlite3.Connection.close was called by name. Use super().close()."
            )
        return result

    return method


def connect(
    database: str | os.PathLike[str],
    timeout: float = DEFAULT_TIMEOUT,
    detect_types: int = 0,
    isolation_level: str | None = "",
    check_same_thread: bool = False,
    factory: type[sqlite3.Connection] | type[Connection] = Connection,
    cached_statements: int = 128,
    uri: bool = False,
    *,
    partition: str | None = None,
    socket: str = "",
    url: str = "",
    token: str = "",
    stale: bool = False,
    statement_timeout: float | None = None,
    outcome_timeout: float = OUTCOME_S,
    split: bool = False,
    migration: bool = False,
) -> Connection:
    """Connects to the `sql` channel named `database`.

    `partition` selects one of the channel's databases. `socket` overrides the daemon's socket path;
    `url` and `token` connect over HTTP instead. `stale` and `split` set the connection's attributes.

    With `migration`, all statements form one migration, as in `Connection.migration`. It commits when the
    connection is closed, or at the end of a `with` block around it. If an exception leads there, it rolls back.

    `timeout` is how many seconds to wait for the write lock or a quorum. `statement_timeout` is how many
    a statement may take, up to 600. Its default is 600 or, if `timeout` is given, that but at least 5.
    `outcome_timeout` is how many to keep checking whether a write has committed, if an outage interrupts it.

    `check_same_thread`, `cached_statements` and `uri` are accepted for compatibility with sqlite3
    and ignored.
    """
    connection: Connection = rebased(cast(Any, factory), Connection)(
        Client(url or socket, token=token), os.fspath(database), partition, timeout, isolation_level
    )
    connection.stale, connection.split, connection._detect_types = stale, split, detect_types
    connection._is_for_migrations = migration
    connection._set_migrating(migration)
    connection._timeouts.outcome_s = outcome_timeout
    if statement_timeout is not None:
        connection._timeouts.statement_ms = within(1, statement_timeout * 1000)
    return connection
