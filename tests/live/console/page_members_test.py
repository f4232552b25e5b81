"""The web console while members are away, revoked or out of reach: what it claims, asks and advises.

Run it when you change `src/http/page`, `rpc/health`.
"""

import unittest

import fixtures
from daemon import Daemon, wait_until
from kubo_nodes import free_port
from page_case import BrowserCase


def setUpModule() -> None:
    Members.trio = fixtures.Trio()
    unittest.addModuleCleanup(Members.trio.close)


class Members(BrowserCase):
    trio: fixtures.Trio

    def setUp(self) -> None:
        super().setUp()
        self.one = self.daemon("one", self.trio.k1, extra=["--http", f"127.0.0.1:{free_port()}"])
        self.two = self.member("warehouse")

    def member(self, name: str) -> Daemon:
        daemon: Daemon = self.daemon(name, self.trio.k2)
        self.one.call("member.name", did=fixtures.identity(daemon), name=name)
        return daemon

    def members(self) -> list[str]:
        return [one["id"] for one in self.one.call("channel.members", channel="notes")["members"]]

    def revoke(self, name: str) -> None:
        self.visit("notes")
        self.page.click("Members")
        self.click_in_row(name, "Revoke")
        self.submit()

    def headline(self, text: str) -> None:
        self.page.wait(f"document.querySelector('.verdict h2').innerText.includes({text!r})")

    def test_revoking_asks_while_another_member_is_away(self) -> None:
        van = self.member("van")
        fixtures.share("notes", "kv", self.one, self.two, van)
        self.one.stop()
        fixtures.wait_for(van, "notes", self.two.call("kv.put", channel="notes", key="stock", value=7)["at"])
        self.two.stop()
        van.stop()
        self.one.start()
        self.open_console(self.one)
        self.revoke("warehouse")
        self.has("Revoke warehouse anyway?")
        self.has("this may cut off writes")
        self.keep("revoke-anyway")
        self.page.click("Close")
        self.closed()
        self.assertEqual(len(self.members()), 3)

        van.start()
        wait_until(lambda: self.one.call("kv.list", channel="notes")["entries"])
        self.revoke("warehouse")
        self.closed()
        self.assertEqual(len(self.members()), 2)
        self.assertEqual(self.one.call("kv.get", channel="notes", key="stock")["value"], 7)

    def test_a_channel_is_not_called_public_before_its_keys_arrive(self) -> None:
        for name, is_public in (("private", False), ("open", True)):
            self.two.call("channel.create", name=name, type="tables", schema="own", require_upgrade=True, public=is_public)
        invitations = [self.two.call("channel.invite", channel=name, role="write")["invitation"] for name in ("private", "open")]
        self.two.stop()
        for invitation in invitations:
            self.one.call("channel.join", address=invitation)
        self.one.call("channel.join", address=fixtures.ELSEWHERE, name="elsewhere")
        self.open_console(self.one)

        def claims(name: str) -> tuple[bool, list[str]]:
            self.visit(name)
            self.page.click("About")
            self.has("Readable")
            facts = self.page.run("[...document.querySelectorAll('.facts > div')].map((one) => one.innerText.replace(/\\s+/g, ' '))")
            tags = self.page.run("document.querySelector('.tags').innerText")
            return "public" in tags, [one for one in facts if one.startswith(("Encrypted", "Apps must"))]

        for name in ("private", "open"):
            wait_until(lambda name=name: self.one.call("channel.info", channel=name)["type"])
        self.wait_rows([["unknown"], ["tables"], ["tables"]], slice(1, 2), "[aria-label=Channels]")
        self.assertEqual(claims("private"), (False, ["Encrypted yes"]))
        self.keep("joined")
        self.assertEqual(claims("open"), (True, ["Encrypted no"]))
        self.assertEqual(claims("elsewhere"), (False, []))
        self.two.start()
        wait_until(lambda: claims("private") == (False, ["Encrypted yes", "Apps must upgrade to use converted tables yes"]))

    def test_the_headline_names_writes_without_a_copy(self) -> None:
        for name in ("notes", "shared"):
            fixtures.share(name, "kv", self.one, self.two)
        self.open_console(self.one)
        self.headline("Everything is in sync")
        self.revoke("warehouse")
        self.closed()
        for key in range(6):
            self.one.call("kv.put", channel="notes", key=str(key), value=1)
        self.page.click("Overview")
        self.headline("6 batches have no copy")
        self.has("The channel notes has no other member.")
        self.keep("no-copy")
        self.one.call("channel.leave", channel="shared", force=True)
        self.headline("Nothing is replicated: 6 batches have no copy")

    def test_without_kubo_no_member_is_blamed(self) -> None:
        fixtures.share("notes", "kv", self.one, self.two)
        self.one.stop()
        self.one.kubo = None
        self.one.start()
        self.one.call("kv.put", channel="notes", key="k", value=1)
        self.open_console(self.one)
        self.has("This daemon has no Kubo, so it cannot reach the other members.")
        self.page.wait("""[...document.querySelectorAll('.verdict .findings > li')].some((one) =>
            /^Kubo is disabled.* notes\\n.*start ptwopd without --kubo none.*only on this machine/s.test(one.innerText))""")
        self.wait_rows(
            [["warehouse", "Unknown"], [f"…{fixtures.identity(self.one)[-8:]} (this daemon)", ""]], slice(2), "[aria-label=Machines]"
        )
        self.keep("no-kubo")
        texts = [self.page.text(), " ".join(self.one.ctl("doctor").stdout.split())]
        self.visit("notes")
        self.page.click("About")
        self.has("only on this machine")
        for text in (*texts, self.page.text()):
            self.assertIn("start ptwopd without --kubo none", text)
            self.assertNotRegex(text, "revoke|has not confirmed|online")

    def test_only_who_may_revoke_is_advised_to(self) -> None:
        fixtures.share("mine", "kv", self.one, self.two)
        van = self.member("van")
        fixtures.share("theirs", "kv", van, self.one)
        for daemon, channel in ((self.two, "mine"), (van, "theirs")):
            daemon.stop()
            self.one.call("kv.put", channel=channel, key="k", value=1)
        self.open_console(self.one)

        def advice(name: str) -> str:
            return str(
                self.page.wait(f"""[...document.querySelectorAll('.findings > li')]
                .find((one) => one.innerText.startsWith('{name} has not confirmed')).querySelector('.hint').innerText""")
            )

        self.assertIn("revoke it", advice("warehouse"))
        self.assertEqual(advice("van"), "Check that its daemon is running.")


if __name__ == "__main__":
    unittest.main()
