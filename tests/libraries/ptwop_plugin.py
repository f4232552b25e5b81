"""A pytest plugin that records each test's outcome in the file $PTWOP_OUTCOMES.

If $PTWOP_SOCKET is set, every database that a test opens is a partition of that daemon's channel
"suites". A test that still opens a database with plain sqlite3 does not count as passed.
"""

import json
import os
import pathlib
import re
import sqlite3
import sys
import uuid

import hypothesis
from ptwop import dbapi
from ptwop.methods import Sql
from sqlalchemy.dialects import registry

CHANNEL = "suites"
outcomes = {}
current = {"daemon": False, "plain": False}  # What the running test has used.
partitions = {}  # By file name.
connect = dbapi.connect
hypothesis.settings.register_profile("untimed", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow])
hypothesis.settings.load_profile("untimed")


def partition_of(database):
    """Returns a new partition wherever sqlite3 would create a new database. An empty file stands for each one."""
    name = os.fspath(database)
    if name in (":memory:", ""):
        return uuid.uuid4().hex
    if "mode=memory" not in name:
        path = pathlib.Path(name).resolve()
        name = str(path)
        if not path.exists():
            partitions.pop(name, None)
            path.touch()
    return partitions.setdefault(name, uuid.uuid4().hex)


def connect_to_daemon(database, *arguments, **options):
    connection = connect(CHANNEL, *arguments, partition=partition_of(database), **options)
    connection.execute("PRAGMA foreign_keys=OFF")  # SQLite's default, which the suites assume.
    return connection


def on_audit_event(event, arguments):
    if event == "sqlite3.connect" and sys._getframe(1).f_globals.get("__package__") != "ptwop":
        current["plain"] = True


def noting_use(method):
    def noted(*arguments, **options):
        current["daemon"] = True
        return method(*arguments, **options)

    return noted


if os.environ.get("PTWOP_SOCKET"):
    sqlite3.connect = sqlite3.dbapi2.connect = dbapi.connect = connect_to_daemon
    Sql.exec, Sql.query = noting_use(Sql.exec), noting_use(Sql.query)
    for dialect in ("sqlite", "sqlite.ptwop"):
        registry.register(dialect, "ptwop.sqlalchemy", "Dialect")
    sys.addaudithook(on_audit_event)


def pytest_collection_finish():
    if os.environ.get("PTWOP_SOCKET") and "peewee" in sys.modules:
        from ptwop.peewee import Database, SqliteDatabase

        SqliteDatabase._connect = Database._connect


def pytest_runtest_logstart():
    current.update(daemon=False, plain=False)


def pytest_runtest_logreport(report):
    name = re.sub(r"_sqlite\+[\w+]+", "", report.nodeid)  # SQLAlchemy adds the driver and version to a class's name.
    outcome = outcomes.setdefault(name, {"passed": True, "reason": ""})
    if outcome["passed"] and (not report.passed or current["plain"]):
        crash = getattr(report.longrepr, "reprcrash", None)
        reason = "used plain sqlite3" if report.passed else crash.message if crash else report.outcome
        outcome.update(passed=False, reason=reason.partition("\n")[0][:200])
    outcome["daemon"] = current["daemon"]


def pytest_sessionfinish():
    pathlib.Path(os.environ["PTWOP_OUTCOMES"]).write_text(json.dumps(outcomes))
