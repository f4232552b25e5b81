"""Converts between Python values (including bytes and links) and DAG-JSON."""

import base64
import dataclasses
from typing import Any, Union


@dataclasses.dataclass(frozen=True)
class Link:
    """A link to an IPFS block, by its CID."""

    cid: str


Value = Union[None, bool, int, float, str, bytes, Link, list["Value"], dict[str, "Value"]]


class PlainList(list[Any]):
    """A list whose items are known to be valid DAG-JSON, so a request need not check them again."""

    __slots__ = ()


def to_json(value: Any) -> Any:
    """Converts a value to DAG-JSON (https://ipld.io/specs/codecs/dag-json/spec/)."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return {"/": {"bytes": base64.b64encode(value).decode().rstrip("=")}}
    if isinstance(value, Link):
        return {"/": value.cid}
    if isinstance(value, dict):
        return {name: to_json(part) for name, part in value.items()}
    if isinstance(value, (list, tuple)):
        return [to_json(part) for part in value]
    return value


def from_json(value: Any) -> Any:
    if isinstance(value, dict):
        if list(value) == ["/"]:
            inner = value["/"]
            if isinstance(inner, str):
                return Link(inner)
            text = inner["bytes"]
            return base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
        return {name: from_json(part) for name, part in value.items()}
    if isinstance(value, list):
        return [from_json(part) for part in value]
    return value
