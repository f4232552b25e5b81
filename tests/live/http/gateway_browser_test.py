"""An open channel in a real browser: other origins can read it, and its data never runs.

Run it when you change `http/guard`, `http/message`.
"""

import base64
import json
import unittest

from browser import PROGRAM, Browser
from gateway_case import GatewayCase, call

SCRIPT = "document.title = 'ran'"
PAGE = f"<!doctype html><script>{SCRIPT}</script>"


@unittest.skipUnless(PROGRAM, "no browser")
class InBrowser(GatewayCase):
    def setUp(self):
        super().setUp()
        self.name, self.origin = self.opened(), f"http://127.0.0.1:{self.port}"
        self.page = Browser(self.folder / "profile")
        self.stack.callback(self.page.close)
        (self.folder / "app.html").write_text("<!doctype html><title>app</title><body>")

    def open_app(self):
        self.page.open((self.folder / "app.html").as_uri())
        self.page.wait("document.title == 'app' && !!document.body")

    def test_markup_is_shown_as_text_in_a_sandbox(self):
        for key, value in (("text.html", PAGE), ("json.html", [PAGE])):
            self.daemon.call("kv.put", channel=self.name, key=key, value=value)
            self.page.open(f"{self.origin}/kv/{self.name}/{key}")
            self.page.wait(f"location.href.endsWith('{key}') && document.body.innerText.includes('<script>')")
            self.assertEqual(self.page.run("[document.title, window.origin, document.scripts.length]"), ["", "null", 0])

    def test_values_do_not_load_as_scripts(self):
        self.open_app()
        for key, value in (("text.js", SCRIPT), ("bytes.js", {"/": {"bytes": base64.b64encode(SCRIPT.encode()).decode().rstrip("=")}})):
            self.daemon.call("kv.put", channel=self.name, key=key, value=value)
            url = f"{self.origin}/kv/{self.name}/{key}"
            self.assertEqual(self.page.run(f"fetch('{url}').then((response) => response.text())"), SCRIPT)
            script = f"Object.assign(document.createElement('script'), {{src: '{url}', onload: done, onerror: done}})"
            self.assertEqual(self.page.run(f"new Promise((done) => document.body.append({script})).then((event) => event.type)"), "error")

    def test_another_origin_reaches_only_what_is_open(self):
        self.open_app()

        def status(name, **headers):
            options = {
                "method": "POST",
                "headers": {"Content-Type": "application/json", **headers},
                "body": json.dumps(call("kv.list", channel=name)),
            }
            return self.page.run(f"fetch('{self.origin}/rpc', {json.dumps(options)}).then((response) => response.status, () => 'blocked')")

        token = self.daemon.call("token.add", name="t", role="read")["token"]
        self.assertEqual(
            [status(self.name), status(self.channel()), status(self.name, Authorization=f"Bearer {token}")], [200, "blocked", "blocked"]
        )
