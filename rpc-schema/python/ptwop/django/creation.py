"""Test databases for `manage.py test`. Each is a new channel that only the local daemon has."""

# mypy: disable-error-code="import-not-found,misc"
import contextlib
import sys
import warnings
from typing import Any

import django
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.creation import BaseDatabaseCreation

from ptwop import dbapi, errors
from ptwop.client import Client
from ptwop.django import clone

CONNECTION_OPTIONS = ("socket", "url", "token", "partition", "timeout", "statement_timeout")


class DatabaseCreation(BaseDatabaseCreation):
    @property
    def wants_own_schema(self) -> bool:
        """Whether the settings ask for a `tables` channel with `schema=own`, instead of a `sql` channel."""
        schema = self.connection.settings_dict["TEST"].get("SCHEMA")
        if schema not in ("own", None):
            raise ImproperlyConfigured(f'TEST["SCHEMA"] of the database {self.connection.alias!r} must be "own" or None, not {schema!r}.')
        return schema is not None

    def test_db_signature(self) -> tuple[Any, ...]:
        return (*super().test_db_signature(), *(self._options.get(name) for name in ("socket", "url", "partition")))

    def get_test_db_clone_settings(self, suffix: str) -> dict[str, Any]:
        database: dict[str, Any] = self.connection.settings_dict
        return {**database, "NAME": f"{database['NAME']}_{suffix}"}

    def _get_test_db_name(self) -> str:
        """Aliases for different partitions of one channel get a channel each."""
        name: str = super()._get_test_db_name()
        partition = self._options.get("partition")
        return f"{name}_{partition}" if partition and not self.connection.settings_dict["TEST"]["NAME"] else name

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> str:
        name, database = self._get_test_db_name(), self.connection.settings_dict
        if self.wants_own_schema and not database["OPTIONS"].get("transaction_mode"):
            # A TestCase is one transaction. Any other kind is replayed after a minute, which fails because it generates other keys.
            database["OPTIONS"] = {**database["OPTIONS"], "transaction_mode": "IMMEDIATE"}
        if not self._create(name, keepdb) and not keepdb:
            if (
                not autoclobber
                and input(f"The channel '{name}' exists. Type 'yes' to delete it and run the tests, or 'no' to cancel: ") != "yes"
            ):
                self.log("Tests cancelled.")
                sys.exit(1)
            self._recreate(name, verbosity)
        if "SCHEMA" not in database["TEST"] and self._has_own_schema(database["NAME"]) and not self._has_own_schema(name):
            self._suggest_own_schema()
        return name

    def _suggest_own_schema(self) -> None:
        with warnings.catch_warnings(action="always"):  # A hint must not fail a project that turns warnings into errors.
            warnings.warn(
                f"The channel '{self.connection.settings_dict['NAME']}' has schema=own, but its tests run on a `sql` channel, which has "
                f"""other keys and rules, and no conflicts. Add "TEST": {{"SCHEMA": "own"}} to DATABASES["{self.connection.alias}"].""",
                stacklevel=2,
            )

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        name = self.get_test_db_clone_settings(suffix)["NAME"]
        if not self._create(name, keepdb):
            if keepdb:
                return
            self._recreate(name, verbosity)
        with self._connect(self.connection.settings_dict["NAME"]) as source, self._connect(name) as target:
            if not self.wants_own_schema and clone.can_copy(source):  # A copy would turn default rows into a user's rows.
                clone.copy(source, target)
            else:
                self._migrate(name)

    def _migrate(self, name: str) -> None:
        """Fills the channel in the same way as the first test database."""
        database = self.connection.settings_dict
        first, test = database["NAME"], database["TEST"]
        database["TEST"] = {**test, "NAME": name}
        try:
            self.create_test_db(verbosity=0, keepdb=True, **({"serialize": False} if django.VERSION < (6,) else {}))
        finally:
            self.connection.close()
            database.update(NAME=first, TEST=test)
            settings.DATABASES[self.connection.alias]["NAME"] = first

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        with self._client() as client:
            client.channel.leave(test_database_name)

    def _create(self, name: str, keepdb: bool = False) -> bool:
        """Creates the channel. Returns False if it exists."""
        with self._client() as client, contextlib.suppress(errors.Exists):
            if self.wants_own_schema:
                client.channel.create(name, "tables", schema="own")
            else:
                client.channel.create(name, "sql")
            return True
        if keepdb and self.wants_own_schema and not self._has_own_schema(name):
            raise ImproperlyConfigured(
                f"""The kept test database '{name}' does not have schema=own, as TEST["SCHEMA"] demands. It was not changed. """
                "To replace it, run the tests once without --keepdb, or with pytest's --create-db."
            )
        return False

    def _has_own_schema(self, name: str) -> bool:
        """Returns False also if the channel is missing, as a project's own channel often is where its tests run."""
        with self._client() as client, contextlib.suppress(errors.Error):
            return "own_schema" in client.channel.info(name).get("features", ())
        return False

    def _recreate(self, name: str, verbosity: int) -> None:
        if verbosity >= 1:
            self.log(f"Destroying old test database for alias {self._get_database_display_str(verbosity, name)}...")
        self._destroy_test_db(name, verbosity)
        self._create(name)

    @property
    def _options(self) -> dict[str, Any]:
        return {name: value for name, value in self.connection.settings_dict["OPTIONS"].items() if name in CONNECTION_OPTIONS}

    def _client(self) -> Client:
        options = self._options
        return Client(options.get("url") or options.get("socket", ""), token=options.get("token", ""))

    def _connect(self, name: str) -> contextlib.closing[dbapi.Connection]:
        return contextlib.closing(dbapi.connect(name, isolation_level=None, **self._options))
