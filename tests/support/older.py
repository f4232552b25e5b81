"""The daemon of a released main, built from the history and kept in the cache."""

import contextlib
import fcntl
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from daemon import REPO, Daemon, Schemas

RELEASED, RELEASED_WITH_SQL, RELEASED_WITH_OWNED, RELEASED_WITH_TABLES = "34ecff3", "9542e76", "77dcc7f", "2e5300a"
RELEASED_WITH_GO = "71d24cb"
RELEASED_LAST = RELEASED_WITH_CONVERSIONS = "51160e41"
RELEASES_WITH_CLIENTS = (RELEASED_WITH_SQL, RELEASED_WITH_OWNED, RELEASED_WITH_TABLES, RELEASED_WITH_GO, RELEASED_WITH_CONVERSIONS)
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "ptwopdb/released"


def extract(commit, folder, *paths):
    """Writes the commit's files, or only `paths`, into `folder`. Skips the test in a shallow clone."""
    if subprocess.run(["git", "cat-file", "-e", commit], cwd=REPO, capture_output=True).returncode:
        raise unittest.SkipTest(f"the history of this checkout does not go back to {commit}")
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x"], cwd=folder, input=subprocess.check_output(["git", "archive", commit, *paths], cwd=REPO), check=True)
    return folder


def build(commit=RELEASED):
    """The folder of its sources, with its programs in `build`: some minutes, once."""
    # The others run in a simulator or under load. Unoptimized, they cannot keep up with what current daemons write.
    optimization = 0 if commit == RELEASED_WITH_SQL else 1
    folder = CACHE / f"{commit}-O{optimization}"
    if folder.exists():
        return folder
    CACHE.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        fcntl.flock(stack.enter_context((CACHE / ".lock").open("w")), fcntl.LOCK_EX)  # another suite may be building it
        if folder.exists():
            return folder
        new = pathlib.Path(tempfile.mkdtemp(prefix=".new-", dir=CACHE))
        stack.callback(shutil.rmtree, new, ignore_errors=True)
        extract(commit, new)
        options = ["--buildtype=release", f"-Doptimization={optimization}", "-Dunity=on", "-Dunity_size=100"]
        subprocess.run(["meson", "setup", "build", *options], cwd=new, check=True)
        subprocess.run(["ninja", "-C", "build", "src/app/ptwopd"], cwd=new, check=True)
        new.rename(folder)
    return folder


class OlderDaemon(Daemon):
    """What it takes and answers is held against the schemas of then."""

    COMMIT = RELEASED

    def __init__(self, folder, **more):
        released = build(self.COMMIT)
        super().__init__(folder, binary=released / "build/src/app/ptwopd", **more)
        self.schemas = Schemas(released / "rpc-schema")


class OlderSqlDaemon(OlderDaemon):
    COMMIT = RELEASED_WITH_SQL


class OlderOwnedDaemon(OlderDaemon):
    COMMIT = RELEASED_WITH_OWNED


class OlderGoDaemon(OlderDaemon):
    COMMIT = RELEASED_WITH_GO


class OlderTablesDaemon(OlderDaemon):
    COMMIT = RELEASED_WITH_TABLES


class OlderConvertingDaemon(OlderDaemon):
    COMMIT = RELEASED_WITH_CONVERSIONS
