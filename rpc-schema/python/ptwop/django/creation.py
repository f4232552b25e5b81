"""Test databases for `manage.py test`. Each is a new channel that only the local daemon has."""

# mypy: disable-error-code="import-not-found,misc"
import contextlib
import sys
from typing import Any

import django
from django.conf import settings
from django.db.backends.base.creation import BaseDatabaseCreation

from ptwop import dbapi, errors
from ptwop.client import Client
from ptwop.django import clone

CONNECTION_OPTIONS = ("socket", "url", "token", "partition", "timeout", "statement_timeout")


class DatabaseCreation(BaseDatabaseCreation):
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
        name = self._get_test_db_name()
        if not self._create(name) and not keepdb:
            if (
                not autoclobber
                and input(f"The channel '{name}' exists. Type 'yes' to delete it and run the tests, or 'no' to cancel: ") != "yes"
            ):
                self.log("Tests cancelled.")
                sys.exit(1)
            self._recreate(name, verbosity)
        return name

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        name = self.get_test_db_clone_settings(suffix)["NAME"]
        if not self._create(name):
            if keepdb:
                return
            self._recreate(name, verbosity)
        with self._connect(self.connection.settings_dict["NAME"]) as source, self._connect(name) as target:
            if clone.can_copy(source):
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

    def _create(self, name: str) -> bool:
        """Creates the channel. Returns False if it exists."""
        with self._client() as client:
            try:
                client.channel.create(name, "sql")
            except errors.Exists:
                return False
        return True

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
