"""Sizes the batches of `bulk_create` and `bulk_update`, so that each statement fits into one request."""

# mypy: disable-error-code="import-not-found"
import contextlib
import datetime
import decimal
import itertools
import operator
import uuid
from collections.abc import Iterable
from typing import Any

from django.db.models.expressions import BaseExpression, RawSQL, Value

from ptwop.dbapi import REQUEST_BYTES_MAX
from ptwop.request import ENCODER

BATCH_BYTES = REQUEST_BYTES_MAX // 2  # The rest is for the SQL, small values, and what a field adds in pre_save().
SMALL = (type(None), int, float, decimal.Decimal, uuid.UUID, datetime.date, datetime.time, datetime.timedelta)


def batch_size(connection: Any, fields: Iterable[Any], objects: Iterable[Any], most: int) -> int:
    """Reduces `most` until any that many consecutive objects fit into a request."""
    # Deletion passes only relations. They are small, and may be deferred or belong to another model.
    fields = [field for field in fields if getattr(field, "concrete", False) and not field.is_relation]
    sizes = (sum(field_bytes(connection, field, getattr(one, field.attname, None)) for field in fields) for one in objects)
    offsets = [0, *itertools.accumulate(sizes)]
    while most > 1 and max(map(operator.sub, offsets[most:], offsets), default=offsets[-1]) > BATCH_BYTES:
        most //= 2
    return most


def field_bytes(connection: Any, field: Any, value: Any) -> int:
    if isinstance(value, SMALL):
        return 0
    if isinstance(value, BaseExpression):
        values = ([part.value] if isinstance(part, Value) else part.params for part in value.flatten() if isinstance(part, (Value, RawSQL)))
        return sum(field_bytes(connection, field, one) for one in itertools.chain.from_iterable(values))
    if not hasattr(value, "resolve_expression"):
        with contextlib.suppress(Exception):  # pre_save() may yet replace an invalid value. If not, Django reports it.
            value = field.get_db_prep_save(value, connection)
    if isinstance(value, (bytes, bytearray, memoryview)):
        return 2 * memoryview(value).nbytes  # Sent as hexadecimal.
    return len(ENCODER.encode(value).encode(errors="replace")) if isinstance(value, str) else 0
