"""Runs the `console` blocks of the README and the manual as printed (tests/support/console.py).

Each page is one test. A `sh` block whose second line is `# NAME` is saved as the script NAME.

Run it when you change the output of `ptwopctl`.
"""

import re
import unittest

from console import MANUAL, ConsoleCase, Machine, steps_of
from daemon import REPO

# The suites recover, board, hubs, own_schema_tools, tables and yjs run these.
OWN_SUITES = ("recover.md", "start-dapp.md", "start-django.md", "start-hub.md", "start-shop.md", "yjs.md")


class Pages(ConsoleCase):
    def follow(self, page):
        text = page.read_text()
        for script, name in re.findall(r"^```sh\n(#!/bin/sh\n# ([\w-]+)\n.*?)^```", text, re.DOTALL | re.MULTILINE):
            (self.folder / name).write_text(script)
        steps = steps_of(text)
        self.assertTrue(steps)
        names = dict.fromkeys(step.machine for step in steps)
        machines = {name: Machine(self, name, node) for name, node in zip(names, self.nodes)}
        for step in steps:
            self.take(step, machines[step.machine])

    def test_readme(self):
        self.follow(REPO / "README.md")

    def test_start(self):
        self.follow(MANUAL / "start.md")

    def test_start_sql(self):
        self.follow(MANUAL / "start-sql.md")

    def test_offline_sql(self):
        self.follow(MANUAL / "offline-sql.md")

    def test_export(self):
        self.follow(MANUAL / "export.md")

    def test_load(self):
        self.follow(MANUAL / "load.md")

    def test_files(self):
        self.follow(MANUAL / "files.md")

    def test_no_page_is_left_out(self):
        for page in MANUAL.glob("*.md"):
            if steps_of(page.read_text()) and page.name not in OWN_SUITES:
                self.assertTrue(hasattr(self, "test_" + page.stem.replace("-", "_")), page.name)


if __name__ == "__main__":
    unittest.main()
