"""The cross-built arm64 archive, with its Kubo, shares a write with the amd64 archive.

It runs under qemu-user, on a system of only glibc.

Run it when you change `scripts/package`, `scripts/sysroot` or the pinned Kubo.
"""

import contextlib
import re
import unittest

import archive_contents
import archives
import debian_root
import fixtures

TIME_LIMIT_S = 7200  # It compiles the programs and Kubo, for both architectures.
PROGRAMS = ("ptwopd", "ptwopctl", "ipfs")


class Files(archive_contents.Contents, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.tree = archives.unpack(archives.build("arm64"), fixtures.temporary_folder(stack) / "tree")

    def test_everything_is_for_arm64_and_loads_with_pages_of_64_kib(self):
        for file in (*(self.tree / "bin" / name for name in PROGRAMS), *(self.tree / "lib/ptwop").iterdir()):
            headers = debian_root.output_of("readelf", "--file-header", "--segments", "--wide", file)
            self.assertRegex(headers, "Machine: +AArch64", file.name)
            segments = re.findall(r"LOAD +(\w+) (\w+)", headers)
            self.assertEqual({(int(address, 16) - int(offset, 16)) % 65536 for offset, address in segments}, {0}, file.name)


class Emulated(archives.Machine):
    """Scripts that start qemu take the programs' places, so that the kernel needs no binfmt_misc entry."""

    def __init__(self, case, name):
        super().__init__(case, name)
        self.home, glibc = case.folder / name, case.folder / "glibc"
        self.tree = archives.unpack(archives.build("arm64"), self.home / "ptwopdb")
        debian_root.extract("bookworm", "arm64", "libc6", glibc)
        for script in (self.tree / "bin" / name for name in PROGRAMS):
            program = script.rename(script.with_suffix(".elf"))
            script.write_text(f'#!/bin/sh\nexec qemu-aarch64 -L {glibc} {program} "$@"\n')
            script.chmod(0o755)

    def shell(self, line):
        return ["env", "-i", f"--chdir={self.tree}", f"HOME={self.home}", "PATH=/usr/bin:/bin", "bash", "-c", line]


class UnderEmulation(archives.Case):
    def test_it_shares_a_write_with_amd64(self):
        one, two = Emulated(self, "one"), archives.Newcomer(self, "two", "12")
        two.start_as_the_readme_says()
        one.start("exec bin/ptwop-start --with-kubo=private")
        self.assertEqual(one.output("bin/ipfs version --all").count("arm64/linux"), 1)
        self.share_a_write(one, two)
        two.output("bin/ptwopctl --sync kv put demo reply thanks")
        self.assertEqual(one.output("bin/ptwopctl --raw kv get demo reply"), "thanks")
        self.assertEqual(one.interrupt(), 0)


if __name__ == "__main__":
    unittest.main()
