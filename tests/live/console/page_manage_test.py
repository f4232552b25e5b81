"""Managing channels in the web console: diffs, history, reverting, moderation, tickets, and what a token may see.

Run it when you change `src/http/page`.
"""

import datetime
import time
import unittest

import fixtures
from daemon import wait_until
from page_case import PageCase

SOMEBODY = "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"


class Manage(PageCase):
    def diff(self):
        return self.page.run("[...document.querySelectorAll('.diff :is(del, ins)')].map((line) => [line.localName, line.innerText.trim()])")

    def sign_in(self, **token):
        self.page.click("Sign out")
        self.page.type("#token", self.daemon.call("token.add", name="typed", **token)["token"])
        self.page.click("Sign in")
        self.page.wait("!!document.querySelector('.verdict')")

    def test_the_editor_shows_a_diff(self):
        lines = [f"line {i}" for i in range(100)]
        self.daemon.call("kv.put", channel="my kv", key="text", value="\n".join(lines))
        self.choose("kv")
        self.page.click("text")
        self.has("No changes")
        self.page.type("dialog textarea", "\n".join(["first", *lines[:20], *lines[21:70], "line seventy", *lines[71:]]))
        self.assertEqual(self.diff(), [["ins", "first"], ["del", "line 20"], ["del", "line 70"], ["ins", "line seventy"]])
        self.has("27 unchanged lines")
        self.assertGreater(self.page.run("document.querySelector('dialog textarea').offsetHeight / innerHeight"), 0.6)
        self.keep("diff")
        self.daemon.call("kv.put", channel="my kv", key="json", value={"a": 1, "bb": "5"})
        self.discard()
        self.page.click("json")
        self.page.wait("document.querySelector('dialog h2').innerText === 'json'")
        self.page.type("dialog textarea", '{"bb": 5, "a": 1}')
        self.assertEqual(self.diff(), [["del", '"bb": "5"'], ["ins", '"bb": 5']])

    def test_an_earlier_value_is_restored(self):
        for kind, where in (("kv", {"key": "web"}), ("doc", {"id": "web"})):
            where["channel"] = f"my {kind}"
            self.daemon.call(f"{kind}.put", **where, value={"port": 80})
            if kind == "doc":
                self.daemon.call("doc.patch", **where, patch={"port": 443})
                written = self.daemon.call("doc.get", **where)["time_ms"]
                wait_until(lambda written=written: time.time() * 1000 > written + 1)
            else:
                self.daemon.call("kv.put", **where, value={"port": 443})
            self.daemon.call(f"{kind}.put", **where, value={"port": 1, "wrong": True})
            self.choose(kind)
            self.page.click("web")
            self.page.wait("(document.querySelectorAll('.history button')[1].click(), true)")
            wait_until(lambda: self.diff() == [["del", '"port": 1,'], ["del", '"wrong": true'], ["ins", '"port": 443']])
            self.page.click("Save")
            self.closed()
            self.assertEqual(self.daemon.call(f"{kind}.get", **where)["value"], {"port": 443})

    def test_a_channel_is_reverted(self):
        def state():
            return {one["key"]: one["value"] for one in self.daemon.call("kv.list", channel="my kv")["entries"]}

        self.daemon.call(
            "kv.batch", channel="my kv", ops=[{"put": {"key": key, "value": "old"}} for key in ("a/changed", "a/deleted", "b")]
        )
        second = int(time.time())
        wait_until(lambda: time.time() > second + 1.01)
        self.daemon.call(
            "kv.batch",
            channel="my kv",
            ops=[*({"put": {"key": key, "value": "new"}} for key in ("a/added", "a/changed", "b")), {"del": {"key": "a/deleted"}}],
        )
        before = state()
        self.choose("kv")
        self.page.click("History")
        self.page.type("#time", datetime.datetime.fromtimestamp(second).isoformat())
        self.page.type("#prefix", "a/")
        self.page.click("Compare")
        self.has("changes 3 keys")
        self.assertEqual(self.diff(), [["del", "new"], ["del", "new"], ["ins", "old"], ["ins", "old"]])
        self.keep("revert")
        self.page.click("Revert")
        self.has("Revert my kv?")
        self.assertEqual(state(), before)
        self.page.click("Revert")
        self.has("Reverted 3 keys")
        self.assertEqual(state(), {"a/changed": "old", "a/deleted": "old", "b": "new"})

    def test_an_owned_channel_is_moderated(self):
        me = fixtures.identity(self.daemon)
        stranger = fixtures.FolderCase.daemon(self, "stranger", None)
        author, car = fixtures.identity(stranger), str(self.folder / "board.car")
        self.daemon.call("channel.grant", channel="my owned", id=author, role="write")
        self.daemon.call("channel.export", channel="my owned", to=car)
        stranger.call("channel.import", **{"from": car}, name="board")
        stranger.call("kv.put", channel="board", key=f"~{author}/post", value="spam")
        stranger.call("channel.export", channel="board", to=car)
        self.daemon.call("channel.import", **{"from": car})
        self.choose("owned")
        self.page.click(f"~…{author[-8:]}/post")
        self.has("Only its owner can edit this key")
        self.assertEqual(
            self.page.run(
                "[...document.querySelectorAll('.editing button')].filter((one) => one.checkVisibility()).map((one) => one.innerText)"
            ),
            ["Delete"],
        )
        self.page.click("Close")
        self.page.type("#fresh", "post")
        self.page.click("Add")
        self.page.type("dialog textarea", "hello")
        self.page.click("Save")
        self.closed()
        self.assertEqual(self.daemon.call("kv.get", channel="my owned", key=f"~{me}/post")["value"], "hello")
        self.page.click("Authors")
        for verb, left in (("Block", {me}), ("Unblock", {me, author})):
            self.click_in_row(author[-8:], verb)
            self.confirm()
            self.assertEqual({one["writer"] for one in self.daemon.call("kv.list", channel="my owned", details=True)["entries"]}, left)

    def test_a_channel_is_created_and_left(self):
        self.page.click("New channel")
        self.page.type("#name", "my kv")
        self.page.click("Create")
        self.page.wait("!!document.querySelector('dialog .wrong')")
        self.page.type("#name", "a&b=c+d %")
        self.page.type("#type", "doc")
        self.confirm()
        self.has("No documents yet")
        self.assertEqual(self.daemon.call("channel.info", channel="a&b=c+d %")["epoch"], 1)
        self.page.click("About")
        self.page.click("Leave the channel")
        self.page.type("#name", "another")
        self.page.click("Leave and delete")
        self.has("Nothing was deleted")
        self.page.type("#name", "a&b=c+d %")
        self.confirm()
        self.assertEqual(len(self.daemon.call("channel.list")["channels"]), 7)

    def test_a_ticket_is_cancelled(self):
        def tickets():
            return self.daemon.call("channel.members", channel="my kv", history=True)["invitations"]

        self.choose("kv")
        self.page.click("Members")
        self.page.click("Invite a member")
        self.page.type("#role", "send")
        self.page.run("document.querySelector('dialog [type=checkbox]').click()")
        self.page.click("Create a ticket")
        self.has("ptwopctl channel join")
        self.assertEqual([(one["role"], one["once"]) for one in tickets()], [("send", True)])
        self.page.click("Close")
        self.click_in_row("one member", "Withdraw")
        self.confirm()
        self.assertEqual(tickets(), [])

    def test_a_member_is_granted_named_and_revoked(self):
        def roles():
            return {one["id"]: one["role"] for one in self.daemon.call("channel.members", channel="my kv")["members"]}

        self.choose("kv")
        self.page.click("Members")
        self.page.click("Grant a role")
        for field, text in (("#identity", f" {SOMEBODY} "), ("#role", "write"), ("#name", "<b>laptop")):
            self.page.type(field, text)
        self.confirm()
        self.assertEqual(roles()[SOMEBODY], "write")
        self.click_in_row("<b>laptop", "Rename")
        self.page.type("#name", "warehouse")
        self.confirm()
        self.assertEqual(self.daemon.call("member.names")["names"], [{"did": SOMEBODY, "name": "warehouse"}])
        self.click_in_row("warehouse", "Revoke")
        self.has("Revoke warehouse?")
        self.submit()
        self.has("Revoke warehouse anyway?")  # Without Kubo, the member's last writes cannot be fetched.
        self.assertIn(SOMEBODY, roles())
        self.confirm()
        self.assertNotIn(SOMEBODY, roles())
        self.has("warehouse\trevoked")

    def test_a_reader_gets_no_controls_that_write(self):
        self.daemon.call("kv.put", channel="my kv", key="greeting", value="hello")
        self.daemon.call("channel.grant", channel="my kv", id=SOMEBODY, role="write")
        self.sign_in(role="read")
        buttons = "[...document.querySelectorAll('#main button:not(.sort), dialog button')].filter((one) => one.checkVisibility()).map((one) => one.innerText)"
        self.assertEqual(self.page.run(buttons), [])
        self.choose("kv")
        self.page.click("greeting")
        self.has("put hello")
        self.assertEqual(self.page.run(buttons), ["Columns", "Export", "greeting", "Close"])
        self.page.click("Members")
        self.has("granted write")
        self.assertEqual(self.page.run(buttons), [])

    def test_a_token_for_one_channel_works_but_claims_nothing(self):
        self.daemon.call("kv.put", channel="my kv", key="greeting", value="hello")
        self.sign_in(role="write", channels=["my kv"])
        self.has("The sync status is unknown")
        self.wait_rows([["my kv", "kv", "Unknown"]], slice(3))
        self.assertNotIn("No other members", self.page.run("document.body.innerText"))
        self.choose("kv")
        self.edit("greeting", "hello", "welcome")
        self.wait_rows([["greeting", "welcome"]], slice(2))


if __name__ == "__main__":
    unittest.main()
