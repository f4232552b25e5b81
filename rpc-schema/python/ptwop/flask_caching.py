"""The Flask-Caching backend for `kv` channels: `CACHE_TYPE = "ptwop.flask_caching.Cache"`."""

# mypy: disable-error-code="import-not-found,misc"
from collections.abc import Mapping, Sequence
from typing import Any, Self

from cachelib.serializers import BaseSerializer
from flask_caching.backends.base import BaseCache

from ptwop.cache import SessionKey, Store


class Cache(BaseCache):
    """A timeout of None is the default timeout, 0 never expires, and a negative one expires at once."""

    serializer = BaseSerializer()  # Uses pickle. Flask-Caching replaces it if CACHE_SERIALIZER is set.

    def __init__(self, store: Store, **options: Any) -> None:
        super().__init__(**options)
        self._store = store
        self._config: Mapping[str, Any] = {}

    @classmethod
    def factory(cls, app: Any, config: dict[str, Any], args: Sequence[Any], kwargs: dict[str, Any]) -> Self:
        options = dict(kwargs)
        secret = options.pop("secret", None)
        secrets = [secret] if secret else [config.get("SECRET_KEY") or "", *(config.get("SECRET_KEY_FALLBACKS") or ())]
        connection = {name: options.pop(name) for name in ("socket", "url", "token", "timeout_s", "ignore_outages") if name in options}
        cache = cls(Store(options.pop("channel", "cache"), config["CACHE_KEY_PREFIX"] or "", secrets, **connection), **options)
        cache._config = getattr(app, "config", config)  # Flask-Session is usually configured after the cache.
        return cache

    def get(self, key: str) -> Any:
        return self._loads(self._store.get(self._key(key)))

    def get_many(self, *keys: str) -> list[Any]:
        found = self._store.get_many(map(self._key, keys))
        return [self._loads(found.get(key)) for key in keys]

    def has(self, key: str) -> bool:
        return self._store.get(self._key(key)) is not None

    def set(self, key: str, value: Any, timeout: Any = None) -> bool:
        data = self.serializer.dumps(value)  # None if the serializer has logged an error.
        if data is not None:
            self._store.set(self._key(key), data, self._ttl_s(timeout))
        return data is not None and self._store.available

    def add(self, key: str, value: Any, timeout: Any = None) -> bool:
        data = self.serializer.dumps(value)
        return data is not None and self._store.add(self._key(key), data, self._ttl_s(timeout))

    def inc(self, key: str, delta: int = 1) -> Any:
        data = self._store.update(self._key(key), lambda old: self.serializer.dumps((self._loads(old) or 0) + delta), self._ttl_s(None))
        return self._loads(data) if self._store.available else None

    def dec(self, key: str, delta: int = 1) -> Any:
        return self.inc(key, -delta)

    def delete(self, key: str) -> bool:
        return self._store.delete(self._key(key))

    def clear(self) -> bool:
        self._store.clear()
        return self._store.available

    def _key(self, key: str) -> str:
        has_sessions = self._config.get("SESSION_TYPE") == "cachelib" and isinstance(key, str)
        return SessionKey(key) if has_sessions and key.startswith(self._config.get("SESSION_KEY_PREFIX") or "session:") else key

    def _loads(self, data: bytes | None) -> Any:
        return None if data is None else self.serializer.loads(data)

    def _ttl_s(self, timeout: Any) -> float | None:
        return self._normalize_timeout(timeout) or None
