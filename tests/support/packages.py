"""Runs scripts/package, and inspects the Debian packages that it makes."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import older
from daemon import REPO
from debian_root import output_of


def build(*kinds):
    """Returns the files in build/packages: Kubo's packages if it is among the kinds, and otherwise ours."""
    made = subprocess.run([REPO / "scripts/package", *kinds], capture_output=True, text=True, cwd=REPO)
    assert made.returncode == 0, made.stderr[-3000:]
    return [REPO / "build/packages" / name for name in made.stdout.split() if name.startswith("ptwopdb-kubo_") == ("kubo" in kinds)]


def released(commit):
    """Returns the Debian package that a release's own script makes. It is built once, and kept in the cache."""
    kept = older.CACHE / f"{commit}.deb"
    if not kept.exists():
        older.CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=older.CACHE) as name:
            folder = older.extract(commit, pathlib.Path(name))
            subprocess.run([folder / "scripts/package", "deb"], check=True, cwd=folder)
            newest((folder / "build/packages").iterdir(), ".deb").rename(kept)
    return kept


def newest(files, suffix):
    """The folder may also hold earlier versions, and other architectures."""
    return max((file for file in files if file.name.endswith(suffix)), key=lambda file: file.stat().st_mtime)


def dependencies(deb):
    """Their names, without versions and alternatives."""
    return [re.split("[ |]", one.strip())[0] for one in output_of("dpkg-deb", "--field", deb, "Depends").split(",")]


def lintian(deb):
    """Lintian's errors and warnings, including any that the package overrides."""
    if not shutil.which("lintian"):
        raise unittest.SkipTest("lintian is not installed (scripts/packages.txt)")
    return output_of("lintian", "--allow-root", "--no-cfg", "--no-override", "--fail-on", "none", deb)
