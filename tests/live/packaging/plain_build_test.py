"""The manual's commands for other systems work with g++ 13, which Ubuntu 24.04 has. They compile each file by itself.

The suite builds the last commit on a minimal Debian 13, without optimisation. Like `live readme_install`, it needs root and apt.

Run it before a release. The usual build compiles a module's files together, which hides missing includes.
"""

import re

import fixtures
import fresh_system
from daemon import REPO

TIME_LIMIT_S = 7200


class PlainBuild(fixtures.FolderCase):
    def test_it_builds_and_installs(self):
        system = fresh_system.FreshSystem(self.folder, "13")
        system.clone(REPO)
        system.share_compiler_cache()
        system.start(owned=REPO)
        self.stack.callback(system.stop)
        commands = re.search(r"^meson setup .*", (REPO / "src/manual/install.md").read_text(), re.MULTILINE)[0]
        commands = commands.replace("--buildtype=release", "--buildtype=plain")
        for line in (
            "scripts/setup --packages-only && sudo apt-get install --yes --no-install-recommends g++-13",
            # Debian's g++ 13 links against its own older libstdc++, which lacks symbols that the system's libraries use.
            "export CXX='ccache g++-13' LDFLAGS=-Wl,--allow-shlib-undefined CCACHE_BASEDIR=$PWD DESTDIR=~/installed && " + commands,
        ):
            self.assertEqual(system.terminal(line, REPO).finish(), 0, line)
        self.assertIn("ptwopd", system.run("~/installed/usr/local/bin/ptwopd --version", REPO))
