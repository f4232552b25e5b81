"""A released engine, built from git history, runs among current ones in a channel with retention. Members go offline, lose power,
revert to old disk images, are revoked and upgrade. All must show what was written. 300 seeds (`PTWOP_SEEDS`).

Run it when you change `engine/compaction`.
"""

import os
import subprocess
import unittest

import older
from daemon import BUILD, REPO

TIME_LIMIT_S = 3600  # it may have to be built
BUILD_TARGETS = ("tests/sim/older_sim",)
ROOMS = ("engine", "sync", "types", "access", "list", "ipld", "base")


def build_library():
    """Both engines have the same names: this one keeps its own to itself."""
    released, library = older.build(), BUILD / "tests/sim/libolder.so"
    subprocess.run(
        [
            *os.environ.get("CXX", "c++").split(),
            "-std=c++20",
            "-O1",
            "-shared",
            "-fPIC",
            "-DPTWOP_RELEASED",
            f"-I{released / 'src'}",
            "-o",
            library,
            "older_daemon.cpp",
            "disk.cpp",
            *(released / f"build/src/{room}/lib{room}.a" for room in ROOMS),
            "-Wl,-Bsymbolic,--exclude-libs,ALL,-z,defs",
            "-lfmt",
            "-lsimdjson",
            "-lsodium",
            "-lzstd",
            "-lcrypto",
        ],
        cwd=REPO / "tests/sim",
        check=True,
    )
    return library


class Older(unittest.TestCase):
    def test_among_todays_in_a_channel_that_forgets(self):
        done = subprocess.run([BUILD / "tests/sim/older_sim", build_library()], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
