"""Programs in Go that some suites ask."""

import functools
import hashlib
import os
import pathlib
import subprocess
import tempfile
import unittest

from daemon import PTWOPD, REPO

ENVIRONMENT = os.environ | {"GOTOOLCHAIN": "local", "GOWORK": "off", "CGO_ENABLED": "0", "PTWOPD": str(PTWOPD)}


def run_or_skip(failure, command, **options):
    """Returns the output of a command that needs the network. If it fails, the test is skipped; in CI it fails."""
    done = subprocess.run(command, capture_output=True, text=True, **options)
    if done.returncode:
        raise (AssertionError if os.environ.get("CI") else unittest.SkipTest)(f"{failure}: {done.stderr.strip()[-300:]}")
    return done.stdout


@functools.cache
def go():
    return run_or_skip("no suitable Go could be found or installed", [REPO / "scripts/kubo", "--go"]).strip()


def go_program(folder):
    """The one in tests/support/`folder`: built once and kept, as scripts/kubo does with Kubo."""
    source = REPO / "tests/support" / folder
    version = hashlib.sha256(b"".join((source / name).read_bytes() for name in ("go.mod", "go.sum", "main.go"))).hexdigest()[:16]
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "ptwopdb/bin"
    built = cache / f"{folder}-{version}"
    if not built.exists():
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as new:
            run_or_skip(
                f"the Go modules of {folder} could not be downloaded",
                [go(), "list", "-deps", "."],
                cwd=source,
                env={**os.environ, "GOTOOLCHAIN": "local"},
            )
            subprocess.run(
                [go(), "build", "-trimpath", "-buildvcs=false", "-o", f"{new}/new", "."],
                cwd=source,
                check=True,
                env={**os.environ, "GOTOOLCHAIN": "local"},
            )
            os.replace(f"{new}/new", built)
    return built
