"""A seed gives the same world with g++ and with clang, in every simulator.

Compares the digests of a few fixed seeds between $PTWOP_BUILD and build-asan, which `scripts/test --deep` builds with clang.
PTWOP_OTHER_BUILD names another folder instead. random.h has the rules that keep the digests equal.
"""

import os
import pathlib
import re
import subprocess
import unittest

import beside_test
from daemon import BUILD, REPO

BUILD_TARGETS = ASAN_TARGETS = ("simulators",)
OTHER = pathlib.Path(os.environ.get("PTWOP_OTHER_BUILD", REPO / "build-asan"))


def compiler_of(build):
    """Meson 1.0 does not record the compiler, but clang names itself in each program."""
    return "clang" if b"clang version" in (build / "tests/sim/beside").read_bytes() else "g++"


class Compilers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not (OTHER / "tests/sim/sim").exists():
            raise unittest.SkipTest(f"{OTHER} has no simulators; `scripts/test --deep` builds them")
        if compiler_of(BUILD) == compiler_of(OTHER):
            raise unittest.SkipTest(f"{BUILD} and {OTHER} were both built with {compiler_of(BUILD)}")

    def digests(self, program, count):
        """Returns the digest of each of the seeds 1 to `count`."""
        done = subprocess.run([program, "--from", "1", "--count", str(count), "--digests"], capture_output=True, text=True)
        self.assertNotIn("FAILED", done.stdout, program)
        digests = dict(re.findall(r"^seed (\d+) digest (\w+)$", done.stdout, re.MULTILINE))
        self.assertEqual(len(set(digests.values())), count, f"{program}:\n{done.stdout}{done.stderr}")
        return digests

    def compare(self, name, count):
        ours, theirs = (self.digests(build / "tests/sim" / name, count) for build in (BUILD, OTHER))
        differing = sorted(int(seed) for seed in ours if ours[seed] != theirs[seed])
        self.assertEqual(differing, [], f"these seeds of {name} differ; compare their --trace in {BUILD} and {OTHER}")

    def test_sim(self):
        self.compare("sim", 12)

    def test_group_sim(self):
        self.compare("group_sim", 5)

    def test_sql_sim(self):
        self.compare("sql_sim", 2)

    def test_owned_sim(self):
        self.compare("owned_sim", 2)

    def test_tables_sim(self):
        self.compare("tables_sim", 2)

    def test_beside(self):
        def answers(build):
            with subprocess.Popen([build / "tests/sim/beside"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as core:
                return [beside_test.random_schedule(core, seed).answers for seed in (1, 2, 3)]

        self.assertEqual(answers(BUILD), answers(OTHER))
