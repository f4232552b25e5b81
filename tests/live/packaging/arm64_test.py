"""The cross-built arm64 package opens the released data and replicates with x86 daemons.

It runs under qemu-user, with only the libraries that it depends on. Daemon b is the arm64 one.

Run it when you change `scripts/package`, `scripts/debian`, `meson.build`, `scripts/sysroot`, any encoding.
"""

import contextlib
import functools
import os
import platform
import re
import subprocess
import sys
import unittest

import debian_root
import fixtures
import packages
import sync_test
import voters
from daemon import REPO, Daemon

TIME_LIMIT_S = 5400  # it compiles the programs


class Arm64:
    deb = root = None
    build = None  # has the layout of a build folder, with scripts that start the programs under qemu


def setUpModule():
    system = platform.freedesktop_os_release()
    if system["ID"] != "debian" or platform.machine() != "x86_64":
        raise unittest.SkipTest("the cross build needs Debian on x86-64")
    stack = contextlib.ExitStack()
    unittest.addModuleCleanup(stack.close)
    folder = fixtures.temporary_folder(stack)
    Arm64.deb, Arm64.root, Arm64.build = packages.newest(packages.build("arm64"), "_arm64.deb"), folder / "root", folder / "build"
    debian_root.extract(system["VERSION_CODENAME"], "arm64", Arm64.deb, Arm64.root)
    for link in (Arm64.build / "src/app/ptwopd", Arm64.build / "src/ctl/ptwopctl"):
        # The script takes the program's place, because ptwopctl starts the ptwopd in its own folder.
        script = Arm64.root / "usr/bin" / link.name
        program = script.rename(script.with_suffix(".elf"))
        script.write_text(f'#!/bin/sh\nexec qemu-aarch64 -L {Arm64.root} {program} "$@"\n')
        script.chmod(0o755)
        link.parent.mkdir(parents=True)
        link.symlink_to(script)
    fixtures.set_up_trio(b=functools.partial(Daemon, binary=Arm64.build / "src/app/ptwopd"))


class Package(fixtures.FolderCase):
    def test_lintian(self):
        self.assertEqual(packages.lintian(Arm64.deb), "")

    def test_dependencies_are_not_the_cross_compilers(self):
        names = packages.dependencies(Arm64.deb)
        self.assertLessEqual({"libc6", "libstdc++6", "libjemalloc2"}, set(names))
        self.assertEqual([name for name in names if "cross" in name or ":" in name], [])

    def test_kernels_with_large_pages(self):
        """ARM kernels use pages of up to 64 KiB. A program or a jemalloc that was built for smaller ones does not start."""
        for name in ("ptwopd", "ptwopctl"):
            segments = debian_root.output_of("aarch64-linux-gnu-readelf", "--segments", "--wide", Arm64.root / f"usr/bin/{name}.elf")
            self.assertEqual(set(re.findall(r"LOAD .* (\w+)\n", segments)), {"0x10000"})
        daemon = self.daemon(
            "d",
            None,
            binary=Arm64.build / "src/app/ptwopd",
            environment={"QEMU_PAGESIZE": "16384", "MALLOC_CONF": "stats_print:true,stats_print_opts:mdablxeh"},
        )
        daemon.call("channel.create", name="c", type="sql")
        daemon.call("sql.exec", channel="c", statements=[{"sql": "CREATE TABLE t AS SELECT zeroblob(100000) AS b"}], timeout_ms=60_000)
        daemon.restart()
        self.assertEqual(daemon.call("sql.query", channel="c", sql="SELECT length(b) FROM t", timeout_ms=60_000)["rows"], [[100000]])
        self.assertIn("Page size: 65536", daemon.log_path.read_text())


class Suites(unittest.TestCase):
    """Other suites, with the arm64 programs."""

    def check(self, suite):
        (path,) = REPO.glob(f"tests/live/**/{suite}_test.py")
        done = subprocess.run(
            [sys.executable, REPO / "tests/support/run_suite.py", path],
            env=os.environ | {"PTWOP_BUILD": str(Arm64.build)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        # Indented, so that tests/run.py does not count its summary.
        self.assertEqual(done.returncode, 0, done.stdout[-5000:].replace("\n", "\n  "))

    def test_released_data(self):
        self.check("released_data")

    def test_values(self):
        self.check("data")

    def test_every_method(self):
        """Among other differences, GCC evaluates function arguments in the opposite order on arm64."""
        self.check("rpc")


class Types(sync_test.Types):
    pass


class Raft(fixtures.TrioCase):
    def test_raft_channel(self):
        daemons = [self.b, self.a, self.c]  # arm64 is the first leader
        voters.begin(daemons, self.name)
        for number, writer in enumerate(daemons):
            writer.call("raft.put", channel=self.name, key="ß", value=[number, "日本語", -1.5], timeout_ms=60_000)
            for reader in daemons:
                self.assertEqual(reader.call("raft.get", channel=self.name, key="ß", timeout_ms=60_000)["value"], [number, "日本語", -1.5])

    def test_sql_channel(self):
        daemons = [self.a, self.b, self.c]  # x86 is the first leader
        voters.begin(daemons, self.name, "sql")
        for writer, sql in (
            (self.b, "CREATE TABLE t(name TEXT PRIMARY KEY, n)"),
            (self.a, "INSERT INTO t VALUES ('ä', -1), ('z', 0.1)"),
            (self.b, "INSERT INTO t SELECT name || 'é', n * 2 FROM t"),
        ):
            writer.call("sql.exec", channel=self.name, statements=[{"sql": sql}], timeout_ms=60_000)
        for reader in daemons:
            self.assertEqual(
                reader.call("sql.query", channel=self.name, sql="SELECT * FROM t ORDER BY name", timeout_ms=60_000)["rows"],
                [["z", 0.1], ["zé", 0.2], ["ä", -1], ["äé", -2]],
            )
