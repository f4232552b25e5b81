"""The README's two commands work for a new user on a minimal Debian, and the package builds and installs there.

PTWOP_DEBIAN selects the release: 12, or 13 (the default). An ordinary user with `sudo` types the commands on a terminal, without
`CI`, in a clone of the last commit. The suite needs root, and reaches apt, PyPI, npm and the Go module proxy with this machine's
sources, proxies and certificates. The system's files are kept in memory, and disappear with its processes and mounts.

The system gets this machine's Kubo and, read-only, its compiler cache, unless PTWOP_COLD is set. The cache helps only if this
machine runs the same release, and the mirror still offers its versions of the compiler and the C library.

Run it when you change `scripts/`, or a program that a quick suite runs.
"""

import os
import re
import shutil
import unittest

import fixtures
import fresh_system
import kubo_nodes
from daemon import BUILD, REPO
from debian_root import pins_like_this_machine

TIME_LIMIT_S = 10800  # a cold build, Kubo and the quick check, possibly beside other suites
RELEASE = os.environ.get("PTWOP_DEBIAN", "13")


def readme_commands():
    return re.search(r"from a fresh clone:\s+```sh\n(.*?)```", (REPO / "README.md").read_text(), re.DOTALL)[1].splitlines()


class Readme(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        share = not os.environ.get("PTWOP_COLD")
        # Every object depends on these headers: with other versions the compiler cache would be of no use.
        pins = pins_like_this_machine("libc6-dev", "libstdc++6", "linux-libc-dev") if share else ""
        self.system = fresh_system.FreshSystem(self.folder, RELEASE, pins)
        self.system.clone(REPO)
        if share:
            self.share_kubo()
            self.system.share_compiler_cache()
            # -Werror is part of ccache's keys, although it changes no object.
            options = BUILD / ".setup-options"
            if options.exists() and "-Dwerror=true" in options.read_text():
                self.system.environment["CXXFLAGS"] = "-Werror"
        self.system.start(owned=REPO)
        self.stack.callback(self.system.stop)

    def share_kubo(self):
        if kubo := kubo_nodes.find_ipfs():
            shutil.copy(kubo, self.system.path("/usr/local/bin/ipfs"))

    def check_run(self, command):
        terminal = self.system.terminal(command, REPO)
        terminal.wait_for("Press Ctrl-C to stop.")
        self.assertIn(fresh_system.QUESTION, terminal.screen)
        self.assertRegex(terminal.screen.splitlines()[0], r"takes .* \d+ minutes")
        suggested = re.findall(r"^  (\S*ptwopctl .*)", terminal.screen.partition("Try, from another terminal")[2], re.MULTILINE)
        self.assertIn("hello", [self.system.run(line, REPO) for line in suggested][-1])
        terminal.type("\x03")
        self.assertEqual(terminal.finish(), 0)

    def check_test(self, command):
        terminal = self.system.terminal(command, REPO)
        self.assertEqual(terminal.finish(), 0)
        self.assertRegex(terminal.screen.splitlines()[-1], r"^[1-9]\d* passed, 0 failed, \d+ skipped$")
        skipped = re.findall(r"^skipped .* s CPU  (.*?):", terminal.screen, re.MULTILINE)
        self.assertEqual(sorted(skipped), ["live clients", "live nat_and_dht"], "only the suites that need root may be skipped entirely")

    def check_package(self):
        """The commands of the manual, with sudo for the second."""
        build, install = re.search(r"```sh\n(.*)\n(apt install .*)", (REPO / "src/manual/install.md").read_text()).groups()
        self.assertEqual(self.system.terminal(f"{build} && sudo {install} --yes", REPO).finish(), 0)
        self.assertRegex(self.system.run("dpkg-query --show ptwopdb", REPO), rf"~debian{RELEASE}$")
        with_daemon = "/usr/bin/ptwopd --kubo none & /usr/bin/ptwopctl --wait channel create packaged kv && /usr/bin/ptwopctl system stop"
        self.assertIn("/ptwop/", self.system.run(f"{with_daemon} && wait $!", REPO))

    def test_both_commands(self):
        run, test = readme_commands()
        self.check_run(run)
        with self.subTest(test):
            self.check_test(test)
        self.check_package()


if __name__ == "__main__":
    unittest.main()
