"""The web console in a real browser."""

import contextlib
import os
import pathlib
import unittest

import fixtures
from browser import PATIENCE_S, PROGRAM, Browser
from daemon import Daemon, wait_until
from kubo_nodes import free_port


@unittest.skipUnless(PROGRAM, "no browser")
class BrowserCase(fixtures.FolderCase):
    """A test fails if the page logs an error, such as a violation of its Content-Security-Policy."""

    def open_console(self, daemon):
        self.page = Browser(self.folder / "profile")
        self.stack.callback(self.page.close)
        self.page.open(daemon.call("token.link")["url"])
        self.page.wait("!!document.querySelector('.verdict')")

    def keep(self, name):
        if folder := os.environ.get("PTWOP_PICTURES"):
            self.page.picture(pathlib.Path(folder) / f"{name}.png")

    def tearDown(self):
        self.assertEqual([one for one in self.page.seen if "404" not in one], [])
        super().tearDown()

    def has(self, text):
        self.page.wait(f"document.body.innerText.includes({text!r})")

    def rows(self, within="main"):
        return self.page.run(
            f"[...document.querySelectorAll({within + ' tbody tr'!r})].map((row) => [...row.cells].map((cell) => cell.innerText))"
        )

    def wait_rows(self, expected, columns=slice(None), within="main"):
        with contextlib.suppress(AssertionError):
            wait_until(lambda: [row[columns] for row in self.rows(within)] == expected, PATIENCE_S, 0.05)
        self.assertEqual([row[columns] for row in self.rows(within)], expected)

    def click_in_row(self, text, button):
        """Clicks `button` in the first table row that contains `text` and has it."""
        self.page.wait(f"""([...document.querySelectorAll('tr')].filter((row) => row.innerText.includes({text!r}))
            .flatMap((row) => [...row.querySelectorAll('button')]).find((one) => one.innerText === {button!r}).click(), true)""")

    def submit(self):
        self.page.wait("(document.querySelector('dialog:last-of-type [type=submit]').click(), true)")

    def confirm(self):
        """Submits the topmost dialog, and waits until all have closed."""
        self.submit()
        self.closed()

    def visit(self, channel):
        self.page.click(channel)
        self.page.wait(f"document.querySelector('main h1').innerText === {channel!r}")

    def edit(self, key, old="", new=""):
        """Opens an entry, replaces some of its text, and clicks Save."""
        self.page.click(key)
        self.page.wait("!!document.querySelector('dialog textarea')")
        if self.page.run("!!document.querySelector('dialog .record')"):
            self.page.click("JSON")
        shown = self.page.wait("[...document.querySelectorAll('dialog textarea')].at(-1).value")
        self.assertIn(old, shown)
        self.page.type("dialog textarea", shown.replace(old, new))
        self.page.click("Save")

    def fill(self, name, text=None, kind=None):
        """Sets the type, or the text, of a field of the open form."""
        field = f"[...document.querySelectorAll('.form-field')].find((one) => one.querySelector('bdi').innerText === {name!r})"
        for selector, value in (("select", kind), ("textarea", text)):
            if value is not None:
                self.page.wait(f"""((one) => {{ one.value = {value!r}; return one.dispatchEvent(new Event('input', {{bubbles: true}})); }})
                    ({field}.querySelector({selector!r}))""")

    def open_row(self, number):
        self.page.wait(f"(document.querySelectorAll('main tbody tr')[{number}].lastChild.click(), !!document.querySelector('dialog'))")

    def closed(self):
        self.page.wait("!document.querySelector('dialog')")

    def discard(self):
        """Closes an editor that has unsaved changes."""
        self.page.click("Close")
        self.has("You have unsaved changes")
        self.page.click("Discard")
        self.closed()


class PageCase(BrowserCase):
    """A daemon without Kubo that has a channel of each type."""

    def setUp(self):
        super().setUp()
        self.daemon = Daemon(self.folder / "d", extra=["--http", f"127.0.0.1:{free_port()}"])
        self.stack.enter_context(self.daemon)
        for kind in ("kv", "owned", "doc", "count", "log", "raft", "sql"):
            self.daemon.call("channel.create", name=f"my {kind}", type=kind)
        self.open_console(self.daemon)

    def seats(self, method, **params):
        return self.daemon.call(f"raft.{method}", channel="my raft", **params)

    def execute(self, *statements, partition="main"):
        return self.daemon.call("sql.exec", channel="my sql", statements=[{"sql": sql} for sql in statements], partition=partition)

    def choose(self, kind):
        self.visit(f"my {kind}")
