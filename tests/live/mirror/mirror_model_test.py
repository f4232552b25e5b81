"""The mirror loses no write and reports no false status, in 1,000 seeded runs with virtual time and modelled gateways.

The model in mirror_model/ also finds planted faults. `PTWOP_MIRROR_SEED=N` traces one seed. Needs `npm` and its registry.

Run it when you change `rpc-schema/typescript`.
"""

import os
import shutil
import subprocess
import unittest

import fixtures
from daemon import REPO

TIME_LIMIT_S = 1800
PACKAGES = ("esbuild@0.28.2", "fake-indexeddb@6.2.9")


@unittest.skipUnless(shutil.which("npm"), "needs npm")
class Case(fixtures.FolderCase):
    def model(self, *words):
        for command in (
            ("npm", "install", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix=.", *PACKAGES),
            ("node", REPO / "tests/live/mirror/mirror_model/main.mjs", *words),
        ):
            done = subprocess.run(command, cwd=self.folder, env=os.environ | {"NODE_PATH": "node_modules"}, capture_output=True, text=True)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class Model(Case):
    def test_seeds(self):
        self.model(*os.environ.get("PTWOP_MIRROR_SEED", "1 1000").split())

    def test_planted_faults_are_found(self):
        self.model("mutants")


if __name__ == "__main__":
    unittest.main()
