"""Signs and verifies the records of `owned` channels. Needs PyNaCl, the package's extra `author`."""

import dataclasses
import hashlib
import importlib
import re
import secrets
import time
from typing import Any, Self

from ptwop import dag_cbor
from ptwop.multiformats import did_from_key, from_base64url, key_from_did, to_base64url
from ptwop.values import Value

SIGNATURE_CONTEXT = b"ptwop/record/1\0"
EXPORT_PREFIX = "ptwop-author:"
KEY_BYTES_MAX = 1024
TIME_MAX_MS = 2**53 - 1
RECORD_DEPTH = -1  # The record's own array does not count towards the depth of its value.


def nacl(module: str) -> Any:
    try:
        return importlib.import_module(f"nacl.{module}")
    except ImportError as error:
        raise ImportError('Signing and verifying records needs PyNaCl. Install it with: pip install "PyNaCl>=1.5"') from error


def signed_bytes(address: str, fields: list[Value]) -> bytes:
    """The message that an author signs. `fields` is the record without its signature."""
    if not re.fullmatch("/ptwop/b[a-z2-7]{58}", address):
        raise ValueError(f"{address!r} is not a channel's address. A local name is not enough: `channel.info` returns the address.")
    return SIGNATURE_CONTEXT + dag_cbor.encode([*fields, address], RECORD_DEPTH)


def check_limits(key: str, *times_ms: Any) -> None:
    if not 0 < len(key.encode()) <= KEY_BYTES_MAX:
        raise ValueError(f"A key must have 1 to {KEY_BYTES_MAX} bytes.")
    for time_ms in times_ms:
        if type(time_ms) is not int or not 0 < time_ms <= TIME_MAX_MS:
            raise ValueError("A record's time and expiry must be integers from 1 to 2^53 - 1 (Unix milliseconds).")


class Author:
    """An Ed25519 key that owns the keys under `prefix`, in every `owned` channel.

    `did` is its public name. A signed record is a string for `owned.relay`; signing sends nothing.
    Invalid arguments raise ValueError, and a value of an unsupported type raises TypeError.
    """

    def __init__(self, seed: bytes) -> None:
        """`seed` is the 32-byte private key."""
        self._key = nacl("signing").SigningKey(seed)
        self.did = did_from_key(bytes(self._key.verify_key))
        self.prefix = f"~{self.did}/"
        self._recent_ms: dict[str, int] = {}  # The times chosen per key, until the clock has passed them all.
        self._latest_ms = 0

    @classmethod
    def create(cls) -> Self:
        """Returns a new author. Nothing is stored: keep the result of `export`."""
        return cls(secrets.token_bytes(32))

    @classmethod
    def from_export(cls, text: str) -> Self:
        """Imports the result of `export`, from this client or the JavaScript one."""
        if not (found := re.fullmatch(EXPORT_PREFIX + "([A-Za-z0-9_-]{43})", text.strip())):
            raise ValueError(f"This is not an exported author key: expected {EXPORT_PREFIX!r} and 43 characters.")
        return cls(from_base64url(found[1]))

    def export(self) -> str:
        """Returns the private key as text. Anyone who has it can write as this author."""
        return EXPORT_PREFIX + to_base64url(bytes(self._key))

    def sign(self, address: str, key: str, value: Value, time_ms: int | None = None, expires_ms: int | None = None) -> str:
        """Returns a record that sets `key`, which must start with `prefix`, in the channel at `address`.

        Of a key's records, the one with the highest `time_ms` wins. The default is now, but later
        than the previous default for this key. `expires_ms` is a Unix time, not a duration.
        """
        if expires_ms is not None:
            check_limits(key, expires_ms)
        return self._sign(address, "put", key, time_ms, [value] if expires_ms is None else [value, expires_ms])

    def sign_deletion(self, address: str, key: str, time_ms: int | None = None) -> str:
        """Returns a record that deletes `key`. See `sign`."""
        return self._sign(address, "del", key, time_ms, [])

    def __repr__(self) -> str:
        return f"<Author {self.did}>"

    def _sign(self, address: str, kind: str, key: str, time_ms: int | None, rest: list[Value]) -> str:
        if not key.startswith(self.prefix):
            raise ValueError(f"The key {key[:80]!r} does not belong to this author. Start it with the author's `prefix`.")
        time_ms = self._next_time_ms(key) if time_ms is None else time_ms
        check_limits(key, time_ms)
        fields: list[Value] = [kind, key, time_ms, *rest]
        signature = self._key.sign(signed_bytes(address, fields)).signature
        return to_base64url(dag_cbor.encode([*fields, signature], RECORD_DEPTH))

    def _next_time_ms(self, key: str) -> int:
        now_ms = time.time_ns() // 1_000_000
        if now_ms > self._latest_ms:
            self._recent_ms.clear()
        time_ms = self._recent_ms[key] = max(now_ms, self._recent_ms.get(key, 0) + 1)
        self._latest_ms = max(self._latest_ms, time_ms)
        return time_ms


@dataclasses.dataclass(frozen=True)
class Record:
    """A verified record. Of two records for one key, the one with the higher `(time_ms, hash)` wins."""

    key: str
    author: str
    time_ms: int
    value: Value
    deleted: bool
    expires_ms: int | None
    hash: bytes

    @classmethod
    def verify(cls, address: str, record: str, admin: str | None = None) -> Self:
        """Decodes a record. Raises ValueError unless the key's author signed it for the channel at `address`.

        A key without `~` names no author. Its record is accepted only if the DID `admin` signed it.
        The result may have expired, or have been replaced or hidden since.
        """
        data = from_base64url(record)
        fields: Any = dag_cbor.decode(data, RECORD_DEPTH)
        value = expires_ms = None
        match fields:
            case ["put", str(key), time_ms, value, expires_ms, bytes(signature)]:
                check_limits(key, time_ms, expires_ms)
            case ["put", str(key), time_ms, value, bytes(signature)]:
                check_limits(key, time_ms)
            case ["del", str(key), time_ms, bytes(signature)]:
                check_limits(key, time_ms)
            case _:
                raise ValueError("The record is neither a signed value nor a signed deletion.")
        if found := re.match("~([^/]*)/", key):
            author = found[1]
        elif key.startswith("~"):
            raise ValueError("A key that starts with `~` must continue with a did:key and a slash.")
        elif admin is None:
            raise ValueError("The record's key belongs to the admins. Pass the DID of the admin that you trust as `admin`.")
        else:
            author = admin
        message, public_key = signed_bytes(address, fields[:-1]), key_from_did(author)
        try:
            nacl("signing").VerifyKey(public_key).verify(message, signature)
        except nacl("exceptions").CryptoError:
            raise ValueError(f"The record was not signed by {author} for this channel.") from None
        return cls(key, author, time_ms, value, fields[0] == "del", expires_ms, hashlib.sha256(data).digest())
