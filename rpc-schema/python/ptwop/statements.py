"""A minimal SQL tokenizer: splits scripts, classifies statements and binds their parameters."""

import dataclasses
import functools
import math
import re
import sqlite3
from collections.abc import Mapping
from typing import Any

from ptwop import errors
from ptwop.methods import SqlExecStatements
from ptwop.pragmas import FLAGS, SESSION_FLAGS
from ptwop.values import PlainList, to_json

TOKEN = re.compile(
    r"""(?P<nothing> \s+ | --[^\n]* | /\*.*?(?:\*/|\Z) )
                     | (?P<quoted> '(?:[^']|'')*' | "(?:[^"]|"")*" | `(?:[^`]|``)*` | \[[^\]]*\] )
                     | (?P<place> \?\d* | [:@$]\w+ )
                     | (?P<word> \w[\w$]* )
                     | (?P<sign> . )""",
    re.VERBOSE | re.DOTALL,
)
CHANGES = ("insert", "update", "delete", "replace")
WRITING_PRAGMAS = ("incremental_vacuum", "optimize")
SETTABLE_PRAGMAS = ("application_id", "defer_foreign_keys", "user_version", *SESSION_FLAGS)
PLACES_MAX = 32766  # SQLite's default limit on parameters.
VALUE_BYTES_MAX = 1 << 20


@dataclasses.dataclass(frozen=True)
class Statement:
    text: str
    words: tuple[str, ...]
    """The first eight words, in lower case."""
    verb: str
    """The first word, or the main verb after WITH … AS (…)."""
    parts: tuple[str, ...]
    """The text before, between and after the placeholders."""
    places: tuple[int, ...]
    """The parameter number of each placeholder, starting at 1."""
    names: tuple[str, ...]
    """The name of each parameter with its prefix, such as ":id"; "?" for an unnamed one."""
    changes: bool
    """Whether the verb is INSERT, UPDATE, DELETE or REPLACE."""

    @property
    def read_only(self) -> bool:
        """Whether the statement is read-only, so that `sql.query` can run it."""
        if self.verb != "pragma":
            return self.verb in ("select", "values", "explain")
        name, value = self.pragma
        return name not in WRITING_PRAGMAS and (value is None or name not in SETTABLE_PRAGMAS)

    @functools.cached_property
    def pragma(self) -> tuple[str, str | None]:
        """A PRAGMA's name and its argument, if any; in lower case and without quotes."""
        tokens = [unquoted(token) for token in TOKEN.finditer(self.text) if token.lastgroup != "nothing"][1:]
        name, *rest = (tokens[2:] if tokens[:2] == ["main", "."] else tokens) or [""]
        return name, "".join(rest[1:]).removesuffix(")") if rest[:1] in (["="], ["("]) else None

    @property
    def last(self) -> str:
        """The last name or value, in lower case and without quotes, such as a savepoint."""
        return unquoted([token for token in TOKEN.finditer(self.text) if token.lastgroup in ("word", "quoted")][-1])

    @property
    def flag(self) -> bool | None:
        """The value of a PRAGMA, if it is ON or OFF in one of SQLite's spellings."""
        return FLAGS.get(self.pragma[1] or "")

    def bind(self, given: Any) -> SqlExecStatements:
        """Binds the parameters and returns the statement in the form that `sql.exec` takes."""
        return self._with_literals(self._values(given))

    def bind_in_batch(self, given: Any) -> tuple[SqlExecStatements, int]:
        """Like `bind`, for one of many rows, and also returns about how many characters it has.

        Bytes stay arguments, so that all rows have the same text, and the daemon prepares it once.
        """
        is_raw = type(given) in (tuple, list) and len(given) == len(self.names)
        args, size, is_finite = PlainList(given if is_raw else self._values(given)), len(self.text), True
        for index, value in enumerate(args):
            kind = type(value)
            if kind is str and value.isascii() and len(value) <= VALUE_BYTES_MAX:
                size += len(value)
            elif not (value is None or (kind is int and -(1 << 63) <= value < 1 << 63) or (kind is float and math.isfinite(value))):
                if is_raw:
                    value = adapted(value, index + 1)
                if isinstance(value, str):
                    size += len(value)
                elif isinstance(value, bytes):
                    size, value = size + 2 * len(value), to_json(value)
                elif isinstance(value, float) and math.isinf(value):
                    is_finite = False
                args[index] = value
        return {"sql": self.text, "args": args} if is_finite else self._with_literals(args), size

    def _with_literals(self, values: list[Any]) -> SqlExecStatements:
        literals = list(map(literal, values))
        if not any(literals):
            return {"sql": self.text, "args": values}
        text, last = self.parts[0], 0
        for place, part in zip(self.places, self.parts[1:], strict=True):
            if literals[place - 1]:
                text += literals[place - 1] + part
            else:
                text, last = f"{text}?{place}{part}", max(last, place)
        return {"sql": text, "args": [None if literals[index] else value for index, value in enumerate(values[:last])]}

    def expanded(self, given: Any) -> str:
        """Returns the text with the parameters as literals, for a trace callback."""
        values = self._values(given)
        return self.parts[0] + "".join(
            quoted_value(values[place - 1]) + part for place, part in zip(self.places, self.parts[1:], strict=True)
        )

    def _values(self, given: Any) -> list[Any]:
        is_sequence = type(given) in (tuple, list)  # Much faster than the checks against abstract classes.
        if not is_sequence and isinstance(given, Mapping):
            if "?" in self.names:
                raise sqlite3.ProgrammingError(
                    f"Binding {self.names.index('?') + 1} has no name, but you supplied a dictionary (which has only names)."
                )
            try:
                return [adapted(given[name[1:]], number) for number, name in enumerate(self.names, 1)]
            except KeyError as error:
                raise sqlite3.ProgrammingError(f"You did not supply a value for binding parameter :{error.args[0]}.") from None
        if not is_sequence and not (hasattr(given, "__len__") and hasattr(given, "__getitem__")):
            raise sqlite3.ProgrammingError("parameters are of unsupported type")
        if len(given) != len(self.names):
            raise sqlite3.ProgrammingError(
                f"Incorrect number of bindings supplied. The current statement uses {len(self.names)}, and there are {len(given)} supplied."
            )
        return [adapted(given[number], number + 1) for number in range(len(given))]


def unquoted(token: re.Match[str]) -> str:
    text = token[0]
    return (text[1:-1].replace(2 * text[-1], text[-1]) if token.lastgroup == "quoted" else text).lower()


def quoted_value(value: Any) -> str:
    if isinstance(value, str):
        return "'" + value.replace("'", "''") + "'"
    return "NULL" if value is None else literal(value) or str(value + 0)  # True becomes 1.


def literal(value: Any) -> str:
    """Returns an SQL literal for a value that JSON cannot carry (bytes, infinity), otherwise ""."""
    if isinstance(value, bytes):
        return f"x'{value.hex()}'"
    if isinstance(value, float) and math.isinf(value):
        return "(9e999)" if value > 0 else "(-9e999)"
    return ""


def check_size(size: int, number: int) -> None:
    """Refuses a value that no row can hold. Sent to the daemon, it might exceed a request, and close the connection."""
    if size > VALUE_BYTES_MAX:
        message = (
            f"Parameter {number} has {size} bytes, but a SQL value or table row must not exceed 1 MiB "
            "(900 KiB for a row of a tables channel). The statement was not run. Store large files in IPFS."
        )
        raise errors.TooLarge({"code": 105, "message": message, "data": {"kind": "too_large", "retryable": False}})


def adapted(value: Any, number: int) -> Any:
    """Converts a parameter to a type that SQLite stores, applying sqlite3's registered adapters."""
    kind = type(value)
    if (
        value is None
        or (kind is int and -(1 << 63) <= value < 1 << 63)
        or (kind is str and value.isascii() and len(value) <= VALUE_BYTES_MAX)
    ):
        return value
    if kind not in (int, float, str, bytes):
        value = sqlite3.adapt(value, sqlite3.PrepareProtocol, value)
    if isinstance(value, (bytearray, memoryview)):
        value = bytes(value)
    if isinstance(value, (str, bytes)):
        # Encoding raises UnicodeEncodeError for a lone surrogate.
        check_size(len(value.encode() if isinstance(value, str) else value), number)
    if isinstance(value, float) and math.isnan(value):
        return None
    if isinstance(value, int) and not -(1 << 63) <= value < 1 << 63:
        raise OverflowError("Python int too large to convert to SQLite INTEGER")
    if not isinstance(value, (int, float, str, bytes, type(None))):
        raise sqlite3.ProgrammingError(f"Error binding parameter {number}: type '{type(value).__name__}' is not supported")
    return value


def split(script: str) -> list[str]:
    """Splits a script into statements. Semicolons inside a trigger body do not end a statement."""
    found, begun = [], 0
    for token in TOKEN.finditer(script):
        if token[0] == ";" and sqlite3.complete_statement(script[begun : token.end()]):
            found.append(script[begun : token.start()])
            begun = token.end()
    return [text for text in [*found, script[begun:]] if any(token.lastgroup != "nothing" for token in TOKEN.finditer(text))]


@functools.lru_cache(maxsize=128)
def parsed(sql: str) -> Statement | None:
    """Parses a single statement. Returns None if `sql` has only comments and whitespace."""
    if "\0" in sql:
        raise sqlite3.ProgrammingError("the query contains a null character")
    texts = split(sql)
    if not texts:
        return None
    if len(texts) > 1:
        raise sqlite3.ProgrammingError("You can only execute one statement at a time.")
    text, verb, depth, begun = texts[0], "", 0, 0
    words: list[str] = []
    names: list[str] = []
    parts, places = [], []
    for token in TOKEN.finditer(text):
        what = token[0]
        if token.lastgroup == "word":
            words.append(what.lower())
            if not verb or (verb == "with" and depth == 0 and words[-1] in ("select", "values", *CHANGES)):
                verb = words[-1]
        elif token.lastgroup == "sign":
            depth += (what == "(") - (what == ")")
        elif token.lastgroup == "place":
            name = "?" if what[0] == "?" else what
            if what[0] == "?" and what != "?":
                number = int(what[1:])
                if not 0 < number <= PLACES_MAX:
                    raise sqlite3.OperationalError(f"variable number must be between ?1 and ?{PLACES_MAX}")
            else:
                number = names.index(name) + 1 if name != "?" and name in names else len(names) + 1
            names += ["?"] * (number - len(names) - 1) + [name] * (number > len(names))
            parts.append(text[begun : token.start()])
            places.append(number)
            begun = token.end()
    return Statement(text, tuple(words[:8]), verb, (*parts, text[begun:]), tuple(places), tuple(names), verb in CHANGES)
