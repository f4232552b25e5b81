"""A daemon with a channel of each type, and its page in a real browser."""

import os
import pathlib
import unittest

import fixtures
from browser import PROGRAM, Browser
from daemon import Daemon
from kubo_nodes import free_port


@unittest.skipUnless(PROGRAM, "no browser")
class PageCase(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.daemon = Daemon(self.folder / "d", extra=["--http", f"127.0.0.1:{free_port()}"])
        self.stack.enter_context(self.daemon)
        for kind in ("kv", "doc", "count", "log", "raft", "sql"):
            self.daemon.call("channel.create", name=f"my {kind}", type=kind)
        self.page = Browser(self.folder / "profile")
        self.stack.callback(self.page.close)
        self.page.open(self.daemon.call("token.link")["url"])
        self.page.wait("document.body.innerText.includes('my kv')")

    def keep(self, name):
        if folder := os.environ.get("PTWOP_PICTURES"):
            self.page.picture(pathlib.Path(folder) / f"{name}.png")

    def tearDown(self):
        self.assertEqual([one for one in self.page.seen if "404" not in one], [])
        super().tearDown()

    def has(self, text):
        self.page.wait(f"document.body.innerText.includes({text!r})")

    def seats(self, method, **params):
        return self.daemon.call(f"raft.{method}", channel="my raft", **params)

    def rows(self):
        return self.page.run("[...document.querySelectorAll('tbody tr')].map((row) => [...row.cells].map((cell) => cell.innerText))")

    def edit(self, key, old="", new=""):
        """Opens an entry, replaces some of its text, and clicks Save."""
        self.page.click(key)
        shown = self.page.wait("document.querySelector('dialog textarea').value")
        self.assertIn(old, shown)
        self.page.type("dialog textarea", shown.replace(old, new))
        self.page.click("Save")

    def closed(self):
        self.page.wait("!document.querySelector('dialog')")

    def choose(self, kind):
        self.page.click(f"my {kind}")
        self.page.wait(f"document.querySelector('section h2').innerText.startsWith('my {kind}')")
