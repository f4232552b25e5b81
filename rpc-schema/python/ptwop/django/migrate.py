"""Makes `manage.py migrate` one migration if the channel has `schema=own`.

Django has no hook for the end of the command, and a project should need no further app. So this wraps the command's `handle`.
"""

# mypy: disable-error-code="import-not-found"
import functools
from typing import Any

from django.contrib.contenttypes.management import RenameContentType
from django.core.management.commands.migrate import Command
from django.db import connections
from django.db.models.signals import pre_migrate


def keep_content_types(plan: Any, **_: Any) -> None:
    """Devices on older versions still need a renamed model's content type. Django then adds one for the new name."""
    for migration, _backwards in plan:
        migration.operations = [one for one in migration.operations if not isinstance(one, RenameContentType)]


def install() -> None:
    original = Command.handle

    @functools.wraps(original)
    def handle(command: Any, *arguments: Any, **options: Any) -> Any:
        database = connections[options["database"]]
        if not getattr(database.features, "has_own_schema", False):
            return original(command, *arguments, **options)
        pre_migrate.connect(keep_content_types)
        try:
            with database.wrap_database_errors, database.connection.migration():
                return original(command, *arguments, **options)
        finally:
            pre_migrate.disconnect(keep_content_types)

    Command.handle = handle
