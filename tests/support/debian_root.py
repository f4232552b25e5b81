"""Minimal Debian root file systems, made with mmdebstrap from this machine's apt sources and kept in the cache."""

import contextlib
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest


def output_of(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def apt_options():
    """This machine's apt settings for reaching a mirror (proxies, TLS, date checks), in apt.conf syntax."""
    return "".join(re.findall(r"^Acquire::(?:https?::|Check-).*\n", output_of("apt-config", "dump", "--no-empty"), re.MULTILINE))


def apt_sources(release):
    """This machine's Debian sources for the release. If there are none, mmdebstrap uses its default mirror."""
    listed = output_of("apt-get", "indextargets", "--format", "deb $(REPO_URI) $(CODENAME) main", "Origin: Debian")
    return sorted({line for line in listed.splitlines() if line.split()[2].startswith(release)})


def pins_like_this_machine(*packages):
    """apt preferences for the versions of these packages that are installed here. A version that no source offers is ignored."""
    pin = "Package: src:${source:Package}\nPin: version ${Version}\nPin-Priority: 1001\n\n"
    return subprocess.run(["dpkg-query", "--show", "--showformat", pin, *packages], capture_output=True, text=True).stdout


def cached(release, packages, pins=""):
    """The path of a root with Debian's required packages and `packages` (comma-separated). Callers must not change it.

    `pins` are its apt preferences. Skips the test if this machine cannot make one.
    """
    if os.geteuid() != 0:
        raise unittest.SkipTest("this test runs in a Debian root file system, which needs root")
    if not shutil.which("mmdebstrap"):
        raise unittest.SkipTest("mmdebstrap is not installed (scripts/packages.txt)")
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "ptwopdb"
    root = cache / f"root-{release}-{hashlib.sha256((packages + pins).encode()).hexdigest()[:8]}"
    if root.exists():
        return root
    cache.mkdir(parents=True, exist_ok=True)
    fresh = root.with_suffix(f".{os.getpid()}")
    try:
        with tempfile.NamedTemporaryFile("w") as options, tempfile.NamedTemporaryFile("w") as preferences:
            print(apt_options(), file=options, flush=True)
            print(pins, file=preferences, flush=True)
            made = subprocess.run(
                [
                    "unshare",
                    "--mount",
                    "mmdebstrap",
                    "--mode=root",
                    "--variant=minbase",
                    "--format=directory",
                    f"--aptopt={options.name}",
                    f"--include={packages}",
                    f'--setup-hook=install -m 644 {preferences.name} "$1/etc/apt/preferences"',
                    release,
                    fresh,
                    *apt_sources(release),
                ],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
            )
        if made.returncode:
            raise unittest.SkipTest(f"no root of Debian {release} can be made: {made.stderr.strip()[-300:]}")
        (fresh / "etc/apt/apt.conf.d/99mmdebstrap").unlink(missing_ok=True)  # the options may hold a proxy's password
        with contextlib.suppress(OSError):  # another run was quicker
            fresh.rename(root)
    finally:
        shutil.rmtree(fresh, ignore_errors=True)
    return root


def extract(release, architecture, package, folder):
    """Unpacks a package into `folder`, with the packages that apt chooses for its dependencies and nothing else.

    `package` is a name, or the path of a .deb.
    """
    with tempfile.NamedTemporaryFile("w") as options:
        print(apt_options(), file=options, flush=True)
        made = subprocess.run(
            [
                "mmdebstrap",
                "--variant=extract",
                f"--mode={'chrootless' if os.geteuid() else 'root'}",
                "--skip=check/qemu",
                f"--architectures={architecture}",
                f"--aptopt={options.name}",
                f"--include={package}",
                *([f'--setup-hook=install -D "{package}" "$1{package}"'] if os.path.isabs(package) else []),
                release,
                folder,
                *apt_sources(release),
            ],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
    assert made.returncode == 0, made.stderr[-3000:]
