"""Turns off SQLAlchemy's tests of schemas (ATTACH) and temporary tables, for both drivers alike."""

import sqlalchemy.dialects.sqlite.provision  # noqa: F401 (registers the hook that is replaced below)
from sqlalchemy.testing import exclusions, provision
from test.requirements import DefaultRequirements

provision.post_configure_engine.for_db("sqlite")(lambda url, engine, follower: None)  # It would attach a schema.

# The class is changed in place, because the suite's setup.cfg takes precedence over --requirements.
for name in (
    "schemas",
    "temporary_tables",
    "temporary_views",
    "create_temp_table_as",
    "has_temp_table",
    "temp_table_names",
    "temp_table_reflection",
    "temp_table_reflect_indexes",
):
    setattr(DefaultRequirements, name, property(lambda self: exclusions.closed()))
DefaultRequirements.dbapi_lastrowid = property(lambda self: exclusions.open())  # The suite has a list of drivers for it.
