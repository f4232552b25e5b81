"""The Django cache backend for `kv` channels: `"BACKEND": "ptwop.django.cache.Cache"`."""

# mypy: disable-error-code="import-not-found,misc"
import pickle
from collections.abc import Iterable
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache

from ptwop.cache import SessionKey, Store

SESSION_PREFIX = "django.contrib.sessions.cache"  # Of the engines `cache` and `cached_db`.


class Cache(BaseCache):
    """LOCATION names the channel. A timeout of None never expires; zero or less expires at once."""

    def __init__(self, location: str, params: dict[str, Any]) -> None:
        super().__init__(params)
        # Django passes its own options for eviction, which have no effect here.
        options = {name: value for name, value in params.get("OPTIONS", {}).items() if name not in ("MAX_ENTRIES", "CULL_FREQUENCY")}
        secret = options.pop("secret", None)
        secrets = [secret] if secret else [settings.SECRET_KEY, *settings.SECRET_KEY_FALLBACKS]
        self._store = Store(location or "cache", str(self.key_prefix), secrets, **options)

    def make_and_validate_key(self, key: Any, version: int | None = None) -> Any:
        made = super().make_and_validate_key(key, version)
        return SessionKey(made) if isinstance(key, str) and key.startswith(SESSION_PREFIX) else made

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        data = self._store.get(self.make_and_validate_key(key, version))
        return default if data is None else pickle.loads(data)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        given = {self.make_and_validate_key(key, version): key for key in keys}
        return {given[key]: pickle.loads(data) for key, data in self._store.get_many(given).items()}

    def has_key(self, key: Any, version: int | None = None) -> bool:
        return self._store.get(self.make_and_validate_key(key, version)) is not None

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> None:
        self._store.set(self.make_and_validate_key(key, version), pickle.dumps(value), self._ttl_s(timeout))

    def set_many(self, data: dict[Any, Any], timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> list[Any]:
        """Returns the keys that were dropped in an outage."""
        dropped = []
        for key, value in data.items():
            self.set(key, value, timeout, version)
            if not self._store.available:
                dropped.append(key)
        return dropped

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._store.add(self.make_and_validate_key(key, version), pickle.dumps(value), self._ttl_s(timeout))

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._store.touch(self.make_and_validate_key(key, version), self._ttl_s(timeout))

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> Any:
        def increment(data: bytes | None) -> bytes:
            if data is None:
                raise ValueError(f"Key '{key}' not found")
            return pickle.dumps(pickle.loads(data) + delta)

        return pickle.loads(self._store.update(self.make_and_validate_key(key, version), increment))

    def delete(self, key: Any, version: int | None = None) -> bool:
        return self._store.delete(self.make_and_validate_key(key, version))

    def clear(self) -> None:
        self._store.clear()

    async def aget_many(self, keys: Iterable[Any], version: int | None = None) -> Any:
        """The inherited method makes one call per key."""
        return await sync_to_async(self.get_many)(keys, version)

    async def aincr(self, key: Any, delta: int = 1, version: int | None = None) -> Any:
        """The inherited method is not atomic, and resets the expiry."""
        return await sync_to_async(self.incr)(key, delta, version)

    def _ttl_s(self, timeout: Any) -> float | None:
        ttl_s: float | None = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return ttl_s
