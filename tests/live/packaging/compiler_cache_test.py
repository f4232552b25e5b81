"""After `scripts/run`, the compiler cache serves `scripts/package`.

Run it when you change `meson.build`, `scripts/setup` or `scripts/package`.
"""

import json
import os
import shutil
import subprocess
import unittest

import fixtures
from daemon import REPO

# Stands in for ninja. Of a build, it compiles one small unit that uses __FILE__, and then fails, which ends the script.
NINJA = """#!/bin/sh
[ "$3" = -j ] || exec {ninja} "$@"
{ninja} -C "$2" src/ipld/libipld.a.p/meson-generated_ipld-unity0.cpp.o
exit 1
"""


class CompilerCache(fixtures.FolderCase):
    def test_the_package_is_compiled_as_the_checkout_is(self):
        checkout = self.folder / "checkout"
        for name in ("src", "scripts", "rpc-schema", "tests"):
            shutil.copytree(REPO / name, checkout / name)
        for name in ("meson.build", "meson_options.txt"):
            shutil.copy(REPO / name, checkout)
        (checkout / "scripts/packages.txt").write_text("meson build,package nothing is to be installed\n")
        (self.folder / "ninja").write_text(NINJA.format(ninja=shutil.which("ninja")))
        (self.folder / "ninja").chmod(0o755)
        environment = {name: value for name, value in os.environ.items() if not name.startswith("CCACHE_")}
        environment |= {"PATH": f"{self.folder}:{os.environ['PATH']}", "CCACHE_DIR": str(self.folder / "cache")}

        def run(*command):
            return subprocess.run(command, cwd=checkout, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True)

        def hits_and_misses(*command):
            run("ccache", "--zero-stats")
            self.assertIn("Compiling C++ object src/ipld/", run(*command).stderr)
            counts = dict(line.split() for line in run("ccache", "--print-stats").stdout.splitlines())
            return int(counts["direct_cache_hit"]) + int(counts["preprocessed_cache_hit"]), int(counts["cache_miss"])

        def commands(folder):
            entries = json.loads((checkout / folder / "compile_commands.json").read_text())
            return {one["command"].replace(f"{checkout}/{folder}/", "") for one in entries if one["output"].startswith("src/")}

        self.assertEqual(hits_and_misses("scripts/run"), (0, 1))
        self.assertEqual(hits_and_misses("scripts/package", "deb"), (1, 0))
        self.assertEqual(commands("build-package"), commands("build"))


if __name__ == "__main__":
    unittest.main()
