"""The PRAGMAs that `ptwop.dbapi` answers itself, because they configure a connection to a file."""

import contextlib

# The daemon manages storage, and every commit is durable. Setting one of these has no effect, and
# reading it returns the value that describes the daemon.
FIXED: dict[str, int | str] = {
    "journal_mode": "delete",
    "journal_size_limit": -1,
    "locking_mode": "normal",
    "mmap_size": 0,
    "synchronous": 2,
    "temp_store": 0,
    "wal_autocheckpoint": 1000,
}
# In SQLite too, these guarantee nothing: one is a hint, and the other applies only to a shared cache.
HINTS = {"cache_size": -2000, "read_uncommitted": 0}
# These return their value also when they are set.
REPORTING = ("busy_timeout", "journal_mode", "journal_size_limit", "locking_mode", "mmap_size", "wal_autocheckpoint")
# The rows of a database that has no file and no write-ahead log.
ROWS: dict[str, dict[str, int | str]] = {
    "database_list": {"seq": 0, "name": "main", "file": ""},
    "wal_checkpoint": {"busy": 0, "log": -1, "checkpointed": -1},
}
# The flags that travel in a connection's `session`, with their initial values.
SESSION_FLAGS = {"case_sensitive_like": False, "foreign_keys": True, "legacy_alter_table": False, "recursive_triggers": False}
FLAGS = dict.fromkeys(("1", "on", "true", "yes"), True) | dict.fromkeys(("0", "off", "false", "no"), False)


class Settings:
    """One connection's values."""

    def __init__(self, timeout_ms: int) -> None:
        self._values = {**HINTS, "busy_timeout": timeout_ms}

    @property
    def busy_timeout_ms(self) -> int:
        return self._values["busy_timeout"]

    def run(self, name: str, value: str | None) -> dict[str, int | str] | None:
        """Returns the PRAGMA's row by column name, {} if it has no row, or None if the daemon must run it."""
        if name in ROWS:
            return ROWS[name]
        if name not in FIXED and name not in self._values:
            return None
        if value is not None and name in self._values:
            with contextlib.suppress(ValueError):
                self._values[name] = int(FLAGS.get(value, value))
        if value is not None and name not in REPORTING:
            return {}
        return {"timeout" if name == "busy_timeout" else name: FIXED[name] if name in FIXED else self._values[name]}
