"""The files and daemons of two releases, taken from the git history. Each daemon is built once, and kept in the cache."""

import contextlib
import fcntl
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from daemon import REPO, Daemon, Schemas
from slow import SHORT

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "ptwopdb/released"


def extract(commit, folder, *paths):
    """Writes the commit's files, or only `paths`, into `folder`. In a shallow clone the test is skipped, or fails if CI is set."""
    if subprocess.run(["git", "cat-file", "-e", commit], cwd=REPO, capture_output=True).returncode:
        missing = f"the history of this checkout does not go back to {commit}; run `git fetch --unshallow`"
        raise AssertionError(missing) if os.environ.get("CI") else unittest.SkipTest(missing)
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x"], cwd=folder, input=subprocess.check_output(["git", "archive", commit, *paths], cwd=REPO), check=True)
    return folder


class ReleasedDaemon(Daemon):
    """The daemon of COMMIT. Its requests and responses are validated against the schemas of that commit."""

    COMMIT: str
    OPTIMIZATION: int
    OPTIONS: tuple = ()  # for its scripts/setup

    def __init__(self, folder, **more):
        release = self.build()
        super().__init__(folder, binary=release / "build/src/app/ptwopd", **more)
        self.schemas = Schemas(release / "rpc-schema")

    def start_upgraded(self, kind=Daemon):
        """Starts the stopped daemon on the same folder, with the program and the schemas of `kind`."""
        later = kind(self.folder)
        self.binary, self.schemas = later.binary, later.schemas
        self.start()

    @classmethod
    def build(cls):
        """Returns the folder of the release's sources, with the daemon in `build`. The first call takes minutes."""
        assert not SHORT, "the quick check must not build a released daemon: mark this test @slow"
        folder = CACHE / f"{cls.COMMIT}-O{cls.OPTIMIZATION}"
        if folder.exists():
            return folder
        CACHE.mkdir(parents=True, exist_ok=True)
        with contextlib.ExitStack() as stack:
            fcntl.flock(stack.enter_context((CACHE / ".lock").open("w")), fcntl.LOCK_EX)  # Another suite may be building it.
            if folder.exists():
                return folder
            new = pathlib.Path(tempfile.mkdtemp(prefix=".new-", dir=CACHE))
            stack.callback(shutil.rmtree, new, ignore_errors=True)
            extract(cls.COMMIT, new)
            setup = [new / "scripts/setup", "--no-packages", f"-Doptimization={cls.OPTIMIZATION}", *cls.OPTIONS, "src/app/ptwopd"]
            subprocess.run(setup, check=True)
            new.rename(folder)
        return folder


class PreviousDaemon(ReleasedDaemon):
    """0.7.0, the previous release, with which the current daemon must sync.

    It runs under load, so it is optimized. That is the default of its scripts/setup, so ccache may have its objects already.
    """

    COMMIT, OPTIMIZATION = "b6e76968", 1


class RefusedDaemon(ReleasedDaemon):
    """0.6.0, the newest release whose messages the current daemon refuses. It is unoptimized, which builds faster."""

    COMMIT, OPTIMIZATION = "51160e41", 0
    OPTIONS = ("-Dwerror=false",)  # Its warnings were only checked in optimized builds.
