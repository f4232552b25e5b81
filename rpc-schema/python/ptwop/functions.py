"""User-defined SQL functions and collations of a `dbapi` connection.

A request declares the functions that its statement names. The daemon runs the statement, and
responds with a `callback` whenever it needs a result. `query.resume` returns that result.
"""

import contextlib
import dataclasses
import functools
import math
import operator
import re
import sqlite3
from collections.abc import Callable, Iterator
from typing import Any, Literal, TypeVar, cast

from ptwop import errors
from ptwop.client import Client
from ptwop.methods import Callback, CallbackCalls, Functions
from ptwop.request import Request, warn_once
from ptwop.statements import TOKEN
from ptwop.timeouts import Timeouts

T = TypeVar("T")
Kind = Literal["scalar", "aggregate", "window", "collation"]
Name = tuple[str, bool]
"""A name in lower case, and whether it is a collation's."""

ARITY_MAX, NAME_BYTES_MAX = 127, 255  # SQLite's limits.
RESULT_BYTES_MAX = 1 << 20
TIMED_OUT = -32001
TOO_BIG = "string or blob too big"
# These call the function of the same name, without parentheses.
KEYWORD_FUNCTIONS = ("like", "glob", "regexp", "match", "current_date", "current_time", "current_timestamp")
BEFORE_OTHER_NAME = ("table", "view", "exists", "into", "references", "with", "recursive", "as", ".")
DAEMON_LACKS = re.compile(r": no such function: (\w+)|: (\w+)\(\): no such time zone")


@dataclasses.dataclass(frozen=True)
class Function:
    name: str
    kind: Kind
    arity: int
    deterministic: bool
    target: Callable[..., Any]
    """The function, or the class of an aggregate."""
    fallback: bool = False
    """Whether the daemon's built-in function of this name is tried first."""


Used = tuple[Function, ...]


class CallFailed(Exception):
    """A function has failed. The message is the one that sqlite3 reports."""


def folded(name: str) -> str:
    """Converts to lower case as SQLite does: only ASCII letters."""
    return name.encode(errors="surrogatepass").lower().decode(errors="surrogatepass")


@functools.lru_cache(maxsize=128)
def names_used(sql: str) -> frozenset[Name]:
    """Returns the functions and collations that a statement names. A few keywords and columns are mistaken for them."""
    tokens = [folded(token[0]) for token in TOKEN.finditer(sql) if token.lastgroup != "nothing"]
    before_other = (*BEFORE_OTHER_NAME, "on") if tokens[:1] == ["create"] and "index" in tokens[1:3] else BEFORE_OTHER_NAME
    found = set()
    for before, token, after in zip(["", *tokens], tokens, [*tokens[1:], ""], strict=False):
        if before == "collate" or token in KEYWORD_FUNCTIONS or (after == "(" and before not in before_other):
            name = token[1:-1].replace(2 * token[-1], token[-1]) if token[0] in "\"'`[" else token
            found.add((name, before == "collate"))
    return frozenset(found)


def defines_schema(sql: str) -> bool:
    """Whether a statement stores its expressions in the schema. CREATE TABLE … AS SELECT stores only their results."""
    tokens = (folded(token[0]) for token in TOKEN.finditer(sql) if token.lastgroup != "nothing")
    verb = next(tokens, "")
    if verb == "create" and next(tokens, "") == "table":
        return next((token for token in tokens if token in ("(", "as")), "") == "("
    return verb in ("create", "alter")


def needs_fallback(error: errors.Error, functions: Used) -> bool:
    """Whether a request failed without effect because a daemon lacks a function that has a fallback, or its time zone."""
    found = DAEMON_LACKS.search(str(error))
    if not found or error.data.get("statement", 1) != 1 or error.data.get("rolled_back"):
        return False
    return any(one.fallback and folded(one.name) == folded(found[1] or found[2]) for one in functions)


def as_result(value: Any) -> Any:
    """Converts a function's result to a SQLite type. As in sqlite3, adapters do not apply."""
    if value is None or isinstance(value, float):
        return None if value is None or math.isnan(value) else value
    if isinstance(value, int):
        fits = -(1 << 63) <= value < 1 << 63
    elif isinstance(value, str):
        fits = len(value.encode()) <= RESULT_BYTES_MAX
    else:
        value = bytes(memoryview(value))
        fits = len(value) <= RESULT_BYTES_MAX
    if not fits:
        raise OverflowError("The result of a user-defined function must fit 64 bits or 1 MiB")
    return value


@contextlib.contextmanager
def failing_with(message: str) -> Iterator[None]:
    try:
        yield
    except BaseException as error:
        raise CallFailed(TOO_BIG if isinstance(error, OverflowError) else message) from error


class Evaluator:
    """Makes the calls of one request, and keeps the state of its aggregates."""

    def __init__(self, functions: Used) -> None:
        self._functions = functions
        self._instances: dict[int, Any] = {}

    def evaluate(self, call: CallbackCalls) -> Any:
        """Returns the result of the call, or raises CallFailed."""
        function, args = self._functions[call["function"]], call["args"]
        if function.kind == "scalar":
            with failing_with("user-defined function raised exception"):
                return as_result(function.target(*args))
        if function.kind == "collation":
            with failing_with("it raised an exception or returned no integer"):
                return max(-1, min(operator.index(function.target(*args)), 1))
        number, method = call["instance"], str(call["method"])
        if number not in self._instances:
            with failing_with("user-defined aggregate's '__init__' method raised error"):
                self._instances[number] = function.target()
        instance = self._instances.pop(number) if method == "finalize" else self._instances[number]
        with failing_with(f"user-defined aggregate's '{method}' method not defined"):
            bound = getattr(instance, method)
        with failing_with(f"user-defined aggregate's '{method}' method raised error"):
            result = bound(*args)
            return as_result(result) if method in ("value", "finalize") else None


class Registry:
    """The functions of one connection. The caller must hold the connection's lock."""

    def __init__(self, client: Client, timeouts: Timeouts) -> None:
        self._client, self._timeouts = client, timeouts
        self._functions: dict[Name, dict[int, Function]] = {}  # By name and arity.
        self._uses_fallbacks = False  # Never reset: a transaction that has declared a function must keep declaring it.
        self.holds_writer = False
        """True while a statement that holds the partition's writer waits for a function."""

    def define(self, name: str, kind: Kind, arity: int, target: Callable[..., Any] | None, deterministic: bool = False) -> None:
        """Adds or replaces a function. Removes it if `target` is None."""
        if not isinstance(name, str):
            raise TypeError(f"argument 'name' must be str, not {type(name).__name__}")
        if "\0" in name:
            raise ValueError("embedded null character")
        arity = operator.index(arity)
        if not -1 <= arity <= ARITY_MAX or len(name.encode()) > NAME_BYTES_MAX:
            error = sqlite3.ProgrammingError if kind == "window" else sqlite3.OperationalError
            raise error(f"Error creating {'aggregate' if kind == 'aggregate' else 'function'}")
        by_arity = self._functions.setdefault((folded(name), kind == "collation"), {})
        if target is None:
            by_arity.pop(arity, None)
        elif kind == "collation" and not callable(target):
            raise TypeError("parameter must be callable")
        else:
            by_arity[arity] = Function(name, kind, arity, bool(deterministic), target)

    def make_fallback(self, name: str, arity: int) -> None:
        """Leaves a defined function to the daemon, until a statement runs on a daemon that lacks it."""
        by_arity = self._functions.get((folded(name), False), {})
        if arity in by_arity:
            by_arity[arity] = dataclasses.replace(by_arity[arity], fallback=True)

    def used_by(self, sql: str) -> Used:
        """Returns the functions that a statement may call, as they are defined now."""
        if not self._functions:
            return ()
        used = tuple(function for name in names_used(sql) if name in self._functions for function in self._functions[name].values())
        if used and defines_schema(sql):  # The daemon refuses a view, trigger or default value only for a declared function.
            return tuple(dataclasses.replace(one, fallback=False) for one in used)
        return used

    def run(self, functions: Used, send: Callable[[list[Functions] | None], T], *, writes: bool) -> T:
        """Calls `send` with the value of the parameter `functions`, and answers the daemon's
        callbacks. Returns the result of the request that `send` made."""
        if not functions:
            return send(None)
        if not self._uses_fallbacks:
            try:
                return self._run(tuple(one for one in functions if not one.fallback), send, writes)
            except errors.InvalidParams as error:
                if not needs_fallback(error, functions):
                    raise
                self._uses_fallbacks = True
                warn_once(
                    "A daemon lacks a built-in SQL function or a time zone, so this connection evaluates such functions in Python, "
                    "which is slow. Upgrade the channel's daemons and their tzdata."
                )
        return self._run(functions, send, writes)

    def _run(self, functions: Used, send: Callable[[list[Functions] | None], T], writes: bool) -> T:
        if not functions:
            return send(None)
        response: Any = send(
            [{"name": one.name, "kind": one.kind, "arity": one.arity, "deterministic": one.deterministic} for one in functions]
        )
        if "callback" not in response:
            return cast(T, response)
        evaluator = Evaluator(functions)
        self.holds_writer = writes
        try:
            while "callback" in response:
                response = self._answer(evaluator, response["callback"])
        finally:
            self.holds_writer = False
        return cast(T, response["result"])

    def _answer(self, evaluator: Evaluator, callback: Callback) -> Any:
        try:
            value = [evaluator.evaluate(call) for call in callback["calls"]][-1]
        except CallFailed as failure:
            message, cause = str(failure), failure.__cause__
        else:
            return self._resume(callback, value=value)
        try:
            return self._resume(callback, error=message)
        except errors.Error as error:
            raise error from cause
        finally:
            if cause and not isinstance(cause, Exception):  # Such as KeyboardInterrupt.
                raise cause

    def _resume(self, callback: Callback, value: Any = None, error: str | None = None) -> Any:
        request = Request("query.resume", {"continuation": callback["continuation"], "value": value, "error": error})
        # The response may be that of the whole statement, which may have written.
        request.wait_s, request.repeatable = self._timeouts.run_ms / 1000, False
        try:
            return self._client._send(request)
        except errors.NotFound as gone:
            message = (
                "The statement timed out, or the daemon restarted, while a user-defined function was running. "
                "This attempt wrote nothing. If the function is slow, connect with a longer `statement_timeout`"
            )
            raise errors.TimedOut({"code": TIMED_OUT, "message": message, "data": {"kind": "timed_out", "retryable": True}}) from gone
