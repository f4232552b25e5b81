"""Strict DAG-CBOR (https://ipld.io/specs/codecs/dag-cbor/spec/) for the values that JSON can express.

Each value has exactly one encoding, which is what makes it possible to sign it.
"""

import math
import struct
from typing import Any

from ptwop.multiformats import cid_from_text, cid_to_text
from ptwop.values import Link, Value, from_json

UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG = range(7)
LINK_TAG, FLOAT = 42, 0xFB
CONSTANTS = {0xF4: False, 0xF5: True, 0xF6: None}
DEPTH_MAX = 128  # The daemon's limit for nested arrays and maps.
RESERVED = (
    'The key "/" is reserved for links and bytes. '
    "If this is ordinary data, rename the key, or put the object into a field as a string of JSON."
)

Path = tuple[str | int, ...]


def head(major: int, number: int) -> bytes:
    if number < 24:
        return bytes([major << 5 | number])
    size_code = next(code for code in range(4) if number < 1 << (8 << code))
    return bytes([major << 5 | 24 + size_code]) + number.to_bytes(1 << size_code)


def refusal(path: Path, reason: str) -> ValueError:
    pointer = "".join("/" + str(step).replace("~", "~0").replace("/", "~1") for step in path)
    where = f'"{pointer[:200]}"' if path else "its top level"
    return ValueError(f"The value is refused at {where}. {reason}")


def encode(value: Any, depth: int = 0, path: Path = ()) -> bytes:
    """Raises ValueError for a value that cannot be stored exactly, and TypeError for an unsupported type.

    `path` locates `value` in errors. A list at a negative `depth` is an envelope, and is not part of the path.
    """
    match value:
        case None:
            return b"\xf6"
        case bool():
            return b"\xf5" if value else b"\xf4"
        case int():
            if not -(1 << 63) <= value < 1 << 63:
                raise refusal(path, "An integer does not fit into 64 bits with a sign: pass it as a string.")
            return head(UNSIGNED, value) if value >= 0 else head(NEGATIVE, -1 - value)
        case float():
            if not math.isfinite(value):
                raise refusal(path, f"The float {value} cannot be stored: pass None or a string.")
            return struct.pack(">Bd", FLOAT, value)
        case str():
            data = value.encode()
            return head(TEXT, len(data)) + data
        case bytes() | bytearray() | memoryview():
            data = bytes(value)
            return head(BYTES, len(data)) + data
        case Link(cid):
            return encode({"/": cid}, depth, path)
        case {"/": str() | {"bytes": str()} as content} if len(value) == 1 and (isinstance(content, str) or len(content) == 1):
            try:
                if isinstance(content, str):
                    return head(TAG, LINK_TAG) + encode(b"\0" + cid_from_text(content))
                return encode(from_json(value))
            except ValueError as error:
                raise refusal(path, f"{str(error).rstrip('.')}. {RESERVED}") from None
        case list() | tuple() | dict() if depth >= DEPTH_MAX:
            raise ValueError(f"The value is circular or more than {DEPTH_MAX} levels deep: flatten it.")
        case list() | tuple():
            items = (encode(item, depth + 1, (*path, index) if depth >= 0 else ()) for index, item in enumerate(value))
            return head(ARRAY, len(value)) + b"".join(items)
        case dict():
            if "/" in value:
                raise refusal(path, RESERVED)
            if not all(isinstance(key, str) for key in value):
                raise refusal(path, "The keys of a map must be strings.")
            # An encoded key starts with its length, so this sorts by length and then by bytes.
            members = sorted(encode(key) + encode(item, depth + 1, (*path, key)) for key, item in value.items())
            return head(MAP, len(value)) + b"".join(members)
    raise TypeError(f"A value of type {type(value).__name__} cannot be stored.")


class Reader:
    """Reads items without checking that their encoding is the canonical one; `decode` does that."""

    def __init__(self, data: bytes) -> None:
        self._data, self._offset = data, 0

    def item(self, depth: int) -> Value:
        (first,) = self._take(1)
        if first in CONSTANTS:
            return CONSTANTS[first]
        if first == FLOAT:
            return float(struct.unpack(">d", self._take(8))[0])
        major, number = divmod(first, 32)
        if number >= 24:
            number = int.from_bytes(self._take(1 << number - 24))
        if major in (UNSIGNED, NEGATIVE):
            return number if major == UNSIGNED else -1 - number
        if major in (BYTES, TEXT):
            return self._take(number) if major == BYTES else self._take(number).decode()
        if depth > DEPTH_MAX:
            raise ValueError("The CBOR is nested too deeply.")
        if major == ARRAY:
            return [self.item(depth + 1) for _ in range(number)]
        if major == MAP:
            return {self._key(depth + 1): self.item(depth + 1) for _ in range(number)}
        if (major, number) == (TAG, LINK_TAG) and isinstance(cid := self.item(depth + 1), bytes):
            return Link(cid_to_text(cid[1:]))
        raise ValueError("The CBOR has an item that DAG-CBOR does not allow.")

    def _key(self, depth: int) -> str:
        if not isinstance(key := self.item(depth), str):
            raise ValueError("The CBOR has a map key that is not a string.")
        return key

    def _take(self, size: int) -> bytes:
        start, self._offset = self._offset, self._offset + size
        if self._offset > len(self._data):
            raise ValueError("The CBOR is cut off.")
        return self._data[start : self._offset]


def decode(data: bytes, depth: int = 0) -> Value:
    """Raises ValueError unless `data` is exactly what `encode` returns for some value."""
    value = Reader(data).item(depth)
    if encode(value, depth) != data:
        raise ValueError("The CBOR is not canonical DAG-CBOR.")
    return value
