"""The README's two commands, as written, for a new user with a fresh clone on a minimal Debian bookworm.

The clone holds the last commit, without uncommitted changes. Unless PTWOP_COLD is set, the system gets this machine's
compiler cache and Kubo. It installs all packages, Go and the Python libraries itself.
"""

import os
import re
import shutil
import subprocess
import unittest

import fixtures
import fresh_system
import kubo_nodes
from daemon import BUILD, REPO
from debian_root import output_of, pins_like_this_machine

TIME_LIMIT_S = 10800  # a cold build, Kubo and the quick check, possibly beside other suites
QUESTION = "Install them? [Y/n] "


def readme_commands():
    return re.search(r"from a fresh clone:\s+```sh\n(.*?)```", (REPO / "README.md").read_text(), re.DOTALL)[1].splitlines()


class Readme(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        share = not os.environ.get("PTWOP_COLD")
        # Every object depends on these headers: with other versions the compiler cache would be of no use.
        pins = pins_like_this_machine("libc6-dev", "libstdc++-12-dev", "linux-libc-dev") if share else ""
        self.system = fresh_system.FreshSystem(self.folder, pins)
        subprocess.run(["git", "clone", "--quiet", "--no-local", REPO, self.system.path(REPO)], check=True)
        cache = None
        if share:
            self.share_kubo()
            cache = self.share_compiler_cache()
        self.system.start(owned=REPO, shared=cache)
        self.stack.callback(self.system.stop)

    def share_kubo(self):
        if kubo := kubo_nodes.find_ipfs():
            shutil.copy(kubo, self.system.path("/usr/local/bin/ipfs"))

    def share_compiler_cache(self):
        """Returns the cache's folder, or None if there is none."""
        cache = shutil.which("ccache") and output_of("ccache", "--get-config", "cache_dir").strip()
        if not cache or not os.path.isdir(cache):
            return None
        self.system.environment |= {
            "CCACHE_DIR": fresh_system.SHARED,
            "CCACHE_READONLY": "1",
            "CCACHE_NOSTATS": "1",
            "CCACHE_TEMPDIR": "/tmp/ccache",
        }
        # The locale and -Werror are part of ccache's keys, although they change no object.
        self.system.environment |= {name: os.environ[name] for name in ("LANG", "LC_ALL", "LC_CTYPE", "LC_MESSAGES") if name in os.environ}
        options = BUILD / ".setup-options"
        if options.exists() and "-Dwerror=true" in options.read_text():
            self.system.environment["CXXFLAGS"] = "-Werror"
        return cache

    def check_run(self, command):
        terminal = self.system.terminal(command, REPO, {QUESTION: "y"})
        terminal.wait_for("Press Ctrl-C to stop.")
        self.assertIn(QUESTION, terminal.screen)
        suggested = re.findall(r"^  (\S*ptwopctl .*)", terminal.screen.partition("Try, from another terminal")[2], re.MULTILINE)
        self.assertIn("hello", [self.system.run(line, REPO) for line in suggested][-1])
        terminal.type("\x03")
        self.assertEqual(terminal.finish(), 0)

    def check_test(self, command):
        terminal = self.system.terminal(command, REPO, {QUESTION: "y"})
        self.assertEqual(terminal.finish(), 0)
        self.assertRegex(terminal.screen.splitlines()[-1], r"^[1-9]\d* passed, 0 failed, \d+ skipped$")
        skipped = re.findall(r"^skipped +[\d.]+ s  (.*?):", terminal.screen, re.MULTILINE)
        self.assertEqual(sorted(skipped), ["live clients", "live networks"], "only the suites that need root may be skipped entirely")

    def test_both_commands(self):
        run, test = readme_commands()
        self.check_run(run)
        self.check_test(test)


if __name__ == "__main__":
    unittest.main()
