"""The web console's session: it survives a restart, and nothing brings it back once it has ended.

Run it when you change `rpc/access_tokens`, `http/routes`, `src/http/page`.
"""

import http.client
import shutil
import subprocess
import unittest

from daemon import BUILD, PTWOPCTL, wait_until
from kubo_nodes import free_port
from page_case import BrowserCase

HOUR_S = 3600


class Session(BrowserCase):
    def setUp(self) -> None:
        super().setUp()
        self.port = free_port()
        self.shift_clock(0)
        self.one = self.daemon(
            "one",
            None,
            extra=["--http", f"127.0.0.1:{self.port}"],
            environment={"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(self.folder / "clock")},
        )
        self.one.call("channel.create", name="notes", type="kv")
        self.open_console(self.one)
        self.secret = self.page.run("sessionStorage.getItem('ptwop-token')")

    def tearDown(self) -> None:
        self.page.run("true")  # Collects what the browser has logged.
        self.page.seen[:] = [one for one in self.page.seen if not one.startswith("Failed to load resource")]
        super().tearDown()

    def shift_clock(self, seconds: int) -> None:
        (self.folder / "clock").write_text(str(seconds))

    def status(self, secret: str, method: str = "GET", path: str = "/openapi.json") -> int:
        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        self.addCleanup(connection.close)
        connection.request(method, path, headers={"Authorization": f"Bearer {secret}"})
        return connection.getresponse().status

    def crash(self) -> None:
        self.one.kill()
        self.one.start()

    def test_an_edit_survives_a_restart(self) -> None:
        self.one.call("kv.put", channel="notes", key="plan", value="old")
        self.visit("notes")
        self.page.click("plan")
        self.page.type("dialog textarea", "new")
        self.one.stop()
        self.page.click("Save")
        self.has("The outcome is unknown")
        self.one.start()
        self.page.wait("document.querySelector('#gone').hidden")
        self.keep("retry")
        self.page.click("Retry")
        self.closed()
        self.assertEqual(self.one.call("kv.get", channel="notes", key="plan")["value"], "new")

    def test_it_lasts_twelve_hours_from_the_sign_in(self) -> None:
        self.shift_clock(11 * HOUR_S)
        self.crash()
        self.assertEqual(self.status(self.secret), 200)
        self.shift_clock(12 * HOUR_S)
        self.crash()
        self.has("The token is invalid or has expired")

    def test_only_a_hash_is_stored_and_no_link(self) -> None:
        link = self.one.call("token.link")["url"].split("=")[1]
        path = self.one.data / "sessions"
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        self.assertNotIn(self.secret.removeprefix("ptwop_"), path.read_text())
        self.crash()
        self.assertEqual(self.status(link, "POST", "/session"), 401)

    def test_signing_out_ends_it(self) -> None:
        named = self.one.call("token.add", name="app", role="read")["token"]
        self.assertEqual(self.status(named, "DELETE", "/session"), 204)
        self.page.click("Sign out")
        wait_until(lambda: self.status(self.secret) == 401)
        self.crash()
        self.assertEqual([self.status(self.secret), self.status(named)], [401, 200])

    def test_signing_out_says_if_the_daemon_is_away(self) -> None:
        self.one.stop()
        self.page.click("Sign out")
        self.has("the daemon could not end the session")
        self.assertEqual(self.page.run("sessionStorage.length"), 0)

    def test_removing_its_token_ends_it(self) -> None:
        self.crash()
        [token] = self.one.call("token.list")["tokens"]
        self.one.call("token.remove", name=token["name"])
        self.has("The token is invalid or has expired")
        self.crash()
        self.assertEqual(self.status(self.secret), 401)

    def test_no_backup_or_copy_has_it(self) -> None:
        self.one.call("system.backup", to=str(self.folder / "backup"))
        self.one.stop()
        original = self.one.data.rename(self.folder / "original")
        restore = [PTWOPCTL, "restore", self.folder / "backup", self.one.data, "--access", "keep"]
        for bring_back in (
            lambda: subprocess.run(restore, check=True, capture_output=True),
            lambda: shutil.copytree(original, self.one.data),
        ):
            bring_back()
            for _ in range(2):
                self.one.start()
                self.assertEqual(self.status(self.secret), 401)
                self.one.stop()
            shutil.rmtree(self.one.data)

    def test_a_damaged_file_only_ends_the_sessions(self) -> None:
        self.one.stop()
        (self.one.data / "sessions").write_text('[{"name": ')
        self.one.start()
        self.has("Sign in")
        self.page.open(self.one.call("token.link")["url"])
        self.has("notes")
        self.crash()
        self.assertEqual(self.status(self.page.run("sessionStorage.getItem('ptwop-token')")), 200)


if __name__ == "__main__":
    unittest.main()
