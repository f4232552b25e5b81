"""Times the Django tests that scripts/compat runs, on one daemon and on Django's own backend."""

import importlib.util
import sys
import time

import fixtures
from daemon import REPO

FEW_MODULES = ("basic", "queries")


def seconds(modules):
    """Returns our time and that on `sqlite3`. Without `modules`, all run."""
    spec = importlib.util.spec_from_file_location("compat", REPO / "tests/libraries/run.py")
    compat = sys.modules["compat"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(compat)
    python = fixtures.python_with(compat.DJANGO)
    compat.run("django", python, False, FEW_MODULES)  # The first run may download the tests.
    times = []
    for on_daemon in (True, False):
        started = time.monotonic()
        compat.run("django", python, on_daemon, modules)
        times.append(time.monotonic() - started)
    return times
