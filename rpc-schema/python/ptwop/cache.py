"""A cache of signed byte strings on a `kv` channel: the core of the Django and Flask-Caching backends.

Keys in the channel, all below `cache:PREFIX/`:

    v/KEY             the entry: {"mac", "data"}, or {"mac", "id", "parts"} if the value is split
    h/HASH            the same, for a key that is too long or not valid UTF-8
    p/HASH/ID/NUMBER  one part of a split value
    x/HASH            the mark of a deleted session

Each write of a split value has a new ID and stores its parts before its entry, so writers never
share parts. The MAC covers the key and the whole value.

A write wins over an earlier deletion that its machine has not received yet, which would undo a
logout. So a deleted session also gets a mark, which hides the entry and which `set` never overwrites.
"""

import contextlib
import dataclasses
import functools
import hashlib
import hmac
import logging
import math
import urllib.parse
import uuid
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from ptwop import errors
from ptwop.breaker import OUTAGES, BreakerClient

KEY_BYTES = 1024
PART_BYTES = 899 * 1024  # The daemon's limit for a value, less room for an entry's other fields.
KEYS_PER_CALL = 1000
PARTS_MAX = 100_000  # Bounds the work that a forged entry can cause.
# A mark must outlast any write that it hides. It stays for the session's lifetime, but at least
# SESSION_MS_MIN, and then for the time that replication may take.
SESSION_MS_MIN, REPLICATION_MS = 31 * 86_400_000, 86_400_000

log = logging.getLogger("ptwop")


class SessionKey(str):
    """The key of a login session. Once deleted, it stays absent whatever is `set` on any machine. Only `add` creates it again."""


@dataclasses.dataclass(frozen=True)
class Entry:
    """What the channel holds for a cache key. Any writer of the channel may have written it."""

    value: Any = None
    version: int = 0
    """0 if the key is absent."""

    @property
    def split(self) -> tuple[str, int] | None:
        """The ID and number of the parts, if the entry describes a split value."""
        match self.value:
            case {"id": str(write_id), "parts": int(count)} if len(write_id) == 32 and write_id.isascii() and 0 < count <= PARTS_MAX:
                return write_id, count
        return None


@functools.cache
def shared_client(where: str, token: str, timeout_s: float) -> BreakerClient:
    """Django creates a backend for each thread or task. They share one pool of connections and one circuit breaker."""
    return BreakerClient(where, token=token, timeout_s=timeout_s)


def to_bytes(text: str | bytes) -> bytes:
    return text.encode(errors="surrogatepass") if isinstance(text, str) else text


def milliseconds(ttl_s: float | None) -> int | None:
    return None if ttl_s is None else math.ceil(ttl_s * 1000)


def expired(ttl_s: float | None) -> bool:
    return ttl_s is not None and ttl_s <= 0


class Store:
    """Maps strings to bytes. Threads may share a store, and it stays usable after a fork.

    A `ttl_s` of None never expires; zero or less expires at once. A value that is incomplete or
    was not signed with one of `secrets` counts as absent. The first secret signs new values.
    `add` and `update` are atomic among the clients of one daemon.

    Once a call has waited `timeout_s` for the daemon, calls raise Disconnected at once until it is
    back. With `ignore_outages` they do not raise: every key counts as absent, and writes are dropped.
    """

    def __init__(
        self,
        channel: str,
        prefix: str,
        secrets: Sequence[str | bytes],
        *,
        socket: str = "",
        url: str = "",
        token: str = "",
        timeout_s: float = 5.0,
        ignore_outages: bool = False,
    ) -> None:
        if not secrets or not all(secrets):
            raise ValueError("The cache signs its values and needs a secret. Set SECRET_KEY or the cache option `secret`.")
        self._client = shared_client(url or socket, token, timeout_s)
        self._kv = self._client.kv
        self._outages = contextlib.suppress(*(OUTAGES if ignore_outages else ()))
        self._channel = channel
        self._root = f"cache:{urllib.parse.quote(prefix, safe='')}/"
        # Derived keys, so that a MAC from the channel is useless wherever else the secret is used.
        self._mac_keys = [hmac.digest(to_bytes(secret), b"ptwop.cache", "sha256") for secret in secrets]

    @property
    def available(self) -> bool:
        """False if the latest call found the daemon down."""
        return not self._client.outage

    def get(self, key: str) -> bytes | None:
        with self._outages:
            return self._data(key, self._entry(key))
        return None

    def get_many(self, keys: Iterable[str]) -> dict[str, bytes]:
        with self._outages:
            by_name = {self._name(key): key for key in keys}
            found = ((by_name[name], Entry(value)) for name, value in self._read(list(by_name)))
            return {key: data for key, entry in found if (data := self._data(key, entry)) is not None}
        return {}

    def set(self, key: str, data: bytes, ttl_s: float | None) -> None:
        with self._outages:
            if expired(ttl_s):
                self.delete(key)
            else:
                self._put(key, data, ttl_s, overwrite=True)

    def add(self, key: str, data: bytes, ttl_s: float | None) -> bool:
        """Stores the value if the key is absent. Returns whether it did."""
        with self._outages:
            if self._is_ended(key):
                self._delete_entry(key)
                with contextlib.suppress(errors.NotFound):
                    self._kv.del_(self._channel, self._mark_name(key))
            return self.get(key) is None and (expired(ttl_s) or self._put(key, data, ttl_s, overwrite=False))
        return False

    def update(self, key: str, change: Callable[[bytes | None], bytes], ttl_s: float | None = None) -> bytes:
        """Replaces the value with `change(value)`, which must be small, and returns the result.
        `change` may run several times. An existing key keeps its expiry; a new one gets `ttl_s`."""
        with self._outages:
            while True:
                old = self._entry(key)
                current = self._data(key, old)
                data = change(current)
                value = {"mac": self._mac(key, data), "data": data}
                if current is not None:
                    done = self._replace(key, old, value, keep_ttl=True)
                else:
                    done = expired(ttl_s) or self._replace(key, old, value, ttl_ms=milliseconds(ttl_s))
                if done:
                    return data
        return change(None)

    def touch(self, key: str, ttl_s: float | None) -> bool:
        """Gives the key a new expiry. Returns whether it exists."""
        with self._outages:
            if expired(ttl_s):
                return self.delete(key)
            while self._data(key, entry := self._entry(key)) is not None:
                with contextlib.suppress(errors.NotFound, errors.OtherVersion):
                    for name in self._part_names(key, entry):
                        self._kv.expire(self._channel, name, ttl_ms=milliseconds(ttl_s))
                    self._kv.expire(self._channel, self._name(key), ttl_ms=milliseconds(ttl_s), if_version=entry.version)
                    return True
        return False

    def delete(self, key: str) -> bool:
        """Deletes the key and all its parts, including those of interrupted writes. Returns whether it existed."""
        with self._outages:
            if isinstance(key, SessionKey):
                self._mark_ended(key)
            return self._delete_entry(key)
        return False

    def clear(self) -> None:
        """Deletes the keys of this store's prefix that the local replica has. The marks of deleted sessions stay."""
        with self._outages:
            for kind in "hpv":
                self._delete_prefix(f"{self._root}{kind}/")

    # --- names

    def _name(self, key: str) -> str:
        name = f"{self._root}v/{key}"
        with contextlib.suppress(UnicodeEncodeError):
            if len(name.encode()) <= KEY_BYTES:
                return name
        return f"{self._root}h/{hashlib.sha256(to_bytes(key)).hexdigest()}"

    def _parts_prefix(self, key: str) -> str:
        return f"{self._root}p/{hashlib.sha256(to_bytes(key)).hexdigest()}/"

    def _mark_name(self, key: str) -> str:
        return f"{self._root}x/{hashlib.sha256(to_bytes(key)).hexdigest()}"

    def _part_names(self, key: str, entry: Entry) -> list[str]:
        if not entry.split:
            return []
        prefix, (write_id, count) = self._parts_prefix(key), entry.split
        return [f"{prefix}{write_id}/{number}" for number in range(count)]

    # --- reading

    def _entry(self, key: str) -> Entry:
        try:
            found = self._kv.get(self._channel, self._name(key))
        except errors.NotFound:
            return Entry()
        return Entry(found["value"], found["version"])

    def _is_ended(self, key: str) -> bool:
        return isinstance(key, SessionKey) and any(self._read([self._mark_name(key)]))

    def _read(self, names: list[str]) -> Iterator[tuple[str, Any]]:
        """Yields the names that exist, in order, with their values."""
        done = 0
        while asked := names[done : done + KEYS_PER_CALL]:
            page = self._kv.get_many(self._channel, asked)
            yield from ((entry["key"], entry["value"]) for entry in page["entries"])
            done += len(asked) if page["next"] is None else page["next"]

    def _data(self, key: str, entry: Entry) -> bytes | None:
        """Returns the entry's value if it is complete and correctly signed."""
        if not isinstance(entry.value, dict) or self._is_ended(key):
            return None
        data, mac = entry.value.get("data"), entry.value.get("mac")
        if names := self._part_names(key, entry):
            parts = [part for _, part in self._read(names) if isinstance(part, bytes)]
            if len(parts) < len(names):
                return None
            data = b"".join(parts)
        if isinstance(data, bytes) and isinstance(mac, bytes):
            if any(hmac.compare_digest(mac, self._mac(key, data, number)) for number in range(len(self._mac_keys))):
                return data
        log.warning(
            "Ignored an entry with a wrong signature in the cache channel %r. Check that all machines use the same secret.", self._channel
        )
        return None

    def _mac(self, key: str, data: bytes, secret: int = 0) -> bytes:
        return hmac.digest(self._mac_keys[secret], hashlib.sha256(self._name(key).encode()).digest() + data, "sha256")

    # --- writing

    def _put(self, key: str, data: bytes, ttl_s: float | None, overwrite: bool) -> bool:
        value: dict[str, Any] = {"mac": self._mac(key, data)}
        value |= {"data": data} if len(data) <= PART_BYTES else {"id": uuid.uuid4().hex, "parts": math.ceil(len(data) / PART_BYTES)}
        ttl_ms = milliseconds(ttl_s)
        for number, name in enumerate(self._part_names(key, Entry(value))):
            self._kv.put(self._channel, name, data[number * PART_BYTES : (number + 1) * PART_BYTES], ttl_ms=ttl_ms)
        while True:
            old = self._entry(key)
            if not overwrite and self._data(key, old) is not None:
                self._delete_parts(key, Entry(value))
                return False
            if self._replace(key, old, value, ttl_ms=ttl_ms):
                return True

    def _replace(self, key: str, old: Entry, value: dict[str, Any], **expiry: Any) -> bool:
        """Writes the entry and deletes the parts of `old`. Returns False if `old` is no longer current."""
        replaced = [old]
        if old.split:  # Values that other machines wrote concurrently, and that lost, have parts too.
            with contextlib.suppress(errors.NotFound, errors.TooLarge):
                replaced += [Entry(lost.get("value")) for lost in self._kv.get(self._channel, self._name(key), siblings=True)["siblings"]]
        try:
            self._kv.put(self._channel, self._name(key), value, if_version=old.version, **expiry)
        except errors.OtherVersion:
            return False
        for entry in replaced:
            self._delete_parts(key, entry)
        return True

    def _mark_ended(self, key: str) -> None:
        ttl_ms: int | None = SESSION_MS_MIN + REPLICATION_MS
        try:
            found = self._kv.get(self._channel, self._name(key))
            ttl_ms = max(SESSION_MS_MIN, found["expires_ms"] - found["time_ms"]) + REPLICATION_MS if "expires_ms" in found else None
        except errors.NotFound:
            if self._is_ended(key):  # The first mark may last longer.
                return
        self._kv.put(self._channel, self._mark_name(key), True, ttl_ms=ttl_ms)

    def _delete_entry(self, key: str) -> bool:
        existed = False
        with contextlib.suppress(errors.NotFound):
            self._kv.del_(self._channel, self._name(key))
            existed = True
        self._delete_prefix(self._parts_prefix(key))
        return existed

    def _delete_parts(self, key: str, entry: Entry) -> None:
        if entry.split:
            self._delete_prefix(f"{self._parts_prefix(key)}{entry.split[0]}/")

    def _delete_prefix(self, prefix: str) -> None:
        while self._kv.del_prefix(self._channel, prefix)["more"]:
            pass
