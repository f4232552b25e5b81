"""Registers Django's SQL functions, and leaves to the daemon those that it has built in."""

# mypy: disable-error-code="import-not-found"
from django.db.backends.sqlite3 import _functions

from ptwop import dbapi

# With their arities. src/sql/sqlite/django_functions.cpp has the same list.
BUILT_IN = {
    "django_date_extract": 2,
    "django_time_extract": 2,
    "django_datetime_extract": 4,
    "django_date_trunc": 4,
    "django_time_trunc": 4,
    "django_datetime_trunc": 4,
    "django_datetime_cast_date": 3,
    "django_datetime_cast_time": 3,
    "django_time_diff": 2,
    "django_timestamp_diff": 2,
    "django_format_dtdelta": 3,
    "rand": 0,
}


def register(connection: dbapi.Connection) -> None:
    """Django itself omits the math functions that SQLite has. Its `regexp` stays, because RE2 has another syntax."""
    _functions.register(connection)
    connection.create_function("sign", 1, None)  # Every supported SQLite has it.
    for name, arity in BUILT_IN.items():
        connection._functions.make_fallback(name, arity)
