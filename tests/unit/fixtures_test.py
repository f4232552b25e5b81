"""The cached Python environments of support/fixtures.py, which suites share while they run in parallel."""

import concurrent.futures
import os
import subprocess
import unittest.mock

import fixtures


class Environments(fixtures.FolderCase):
    def test_concurrent_callers_create_an_environment_once(self):
        with (
            unittest.mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.folder), PIP_NO_INDEX="1"),
            unittest.mock.patch("subprocess.run", wraps=subprocess.run) as run,
            concurrent.futures.ThreadPoolExecutor() as pool,
        ):
            first, second = pool.map(fixtures.python_with, ["pip", "pip"])  # A new environment has pip without a download.
        self.assertEqual(sum("venv" in call.args[0] for call in run.call_args_list), 1)
        self.assertEqual(first, second)
        subprocess.run([first, "-c", "import pip"], check=True)
