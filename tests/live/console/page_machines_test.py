"""The web console's table of machines: inviting, joining, naming and revoking a machine in all its channels.

Run it when you change `src/http/page`, `rpc/methods/member*`.
"""

import json
import unittest

import fixtures
from daemon import Daemon, wait_until
from fixtures import identity
from kubo_nodes import free_port
from page_case import BrowserCase
from record_vectors import Key

MACHINES, INVITATIONS = "[aria-label=Machines]", "[aria-label='Open invitations']"
HEBREW = "גג"


class MachinesCase(BrowserCase):
    def console_daemon(self, name: str, kubo: object) -> Daemon:
        daemon: Daemon = self.daemon(name, kubo, extra=["--http", f"127.0.0.1:{free_port()}"])
        return daemon

    def create(self, **types: str) -> None:
        for name, kind in types.items():
            self.office.call("channel.create", name=name, type=kind)

    def add(self, number: int, name: str | None, **roles: str) -> str:
        """Grants roles to a machine that does not run, and shares its name."""
        did: str = Key(number).did
        for channel, role in roles.items():
            self.office.call("channel.grant", channel=channel, id=did, role=role)
        if name:
            self.office.call("member.name", did=did, name=name, share=True)
        return did

    def roles(self, did: str) -> dict[str, str]:
        rows = self.office.call("member.list")["members"]
        return {one["channel"]: one["role"] for row in rows if row["id"] == did for one in row["roles"]}

    def role_menu(self, channel: str) -> str:
        return f"[...document.querySelectorAll('.roles label')].find((one) => one.innerText === {channel!r}).control"

    def invite(self, name: str, **roles: str) -> None:
        self.page.click("Invite a machine")
        self.page.type("#name", name)
        for channel, role in roles.items():
            self.page.run(f"{self.role_menu(channel)}.value = {role!r}")
        self.keep("invite-form")
        self.submit()

    def command(self) -> str:
        return str(self.page.wait("document.querySelector('dialog .copyable code').innerText"))

    def dismiss(self) -> None:
        self.page.wait("document.querySelectorAll('dialog').length === 1")
        self.page.click("Close")
        self.closed()

    def names(self) -> list[str]:
        return [row[0] for row in self.rows(MACHINES)]


class Offline(MachinesCase):
    def setUp(self) -> None:
        super().setUp()
        self.office = self.console_daemon("office", None)
        self.create(readings="log", notes="kv", locks="raft")
        self.office.call("member.name", did=identity(self.office), name="~office")

    def test_an_invitation_is_checked_listed_and_withdrawn(self) -> None:
        self.create(**{f"more:{number}": "kv" for number in range(14)})
        self.open_console(self.office)
        self.invite("roof")
        self.has("Choose a role in 1 to 16 channels")
        for channel, has_relay in (("readings", True), ("locks", False)):
            self.assertEqual(self.page.run(f"[...{self.role_menu(channel)}.options].some((one) => one.value === 'relay')"), has_relay)
        self.page.run("document.querySelectorAll('.roles select').forEach((one) => { one.value = 'write'; })")
        self.submit()
        self.has("Choose a role in 1 to 16 channels")
        self.assertEqual(self.office.call("member.list")["invitations"], [])
        self.page.run(f"{self.role_menu('locks')}.value = ''")
        self.submit()
        self.assertRegex(self.command(), "^ptwopctl channel join ptwop-invitation:")
        self.page.wait("!!document.querySelector('dialog .notice.behind')")  # Without Kubo, it has no address.
        self.dismiss()
        self.wait_rows([["roof", "write in more:0, more:1, more:10 and 13 more"]], slice(2), INVITATIONS)
        self.click_in_row("roof", "Withdraw")
        self.has("Withdraw the invitation of roof?")
        self.confirm()
        self.assertEqual(self.office.call("member.list")["invitations"], [])
        self.page.wait("!document.body.innerText.includes('Open invitations')")

    def test_a_machine_that_is_revoked_in_one_channel_is_noted_and_revoked_in_all(self) -> None:
        ticket = self.office.call("channel.invite", channel="notes", role="write")
        roof = self.add(1, "roof", readings="send", notes="write")
        self.office.call("channel.revoke", channel="readings", id=roof, now=True)
        self.open_console(self.office)
        self.has("roof is revoked in readings, but still a member of notes.")
        self.has("revoke it under Machines")
        self.keep("partly-revoked")
        self.click_in_row("roof", "Revoke")
        self.submit()
        self.has("Revoke roof anyway?")
        self.page.click("Close")
        self.closed()
        self.assertEqual(self.roles(roof), {"notes": "write"})
        self.click_in_row("roof", "Revoke")
        self.submit()
        self.has("Revoke roof anyway?")
        self.submit()
        self.has("It has lost its roles in notes.")
        self.has(ticket["id"])
        self.dismiss()
        self.assertEqual(self.roles(roof), {})
        self.page.wait("!document.body.innerText.includes('roof')")

    def test_names_are_text(self) -> None:
        names = ['"it\'s" $& `x`', "<img src=x onerror=document.title=1>", "__proto__", HEBREW]
        shown = [*names[:3], f"\u2068{HEBREW}\u2069"]
        for number, name in enumerate(names):
            did = self.add(number, name, readings="send", notes="write")
            self.office.call("channel.revoke", channel="readings", id=did, now=True)
            self.office.call("member.invite", name=name, roles=["notes:read"])
        self.open_console(self.office)
        self.wait_rows([[name] for name in (*shown[:3], "~office (this daemon)", shown[3])], slice(1), MACHINES)
        self.wait_rows([[name] for name in shown], slice(1), INVITATIONS)
        for name in shown:
            self.has(f"{name} is revoked in readings")
            self.click_in_row(name, "Revoke")
            self.has(f"Revoke {name}?")
            self.dismiss()
        self.keep("names")
        self.page.type("#machine-filter", "__proto__")
        self.assertEqual(self.names(), ["__proto__"])
        self.visit("notes")
        self.page.click("Members")
        for name in shown:
            self.has(f"{name}\tgranted write")
        self.assertEqual(self.page.run("[document.title, document.querySelectorAll('img').length]"), ["PtwopDB", 0])
        self.assertEqual(self.page.run("import('/names.js').then(({isolated}) => isolated('a\\u2069\\u202eb'))"), "a\ufffd\ufffdb")

    def test_a_name_is_shared_only_on_request(self) -> None:
        did = self.add(1, None, notes="write")
        self.open_console(self.office)
        self.click_in_row(did[-8:], "Rename")
        self.page.type("#name", "mine")
        self.confirm()
        self.assertIn({"did": did, "name": "mine"}, self.office.call("member.names")["names"])
        self.click_in_row("mine", "Rename")
        self.page.type("#name", "ours")
        self.page.run("document.querySelector('#share').click()")
        self.keep("rename")
        self.confirm()
        self.assertIn({"did": did, "name": "ours", "shared": True}, self.office.call("member.names")["names"])
        self.click_in_row("ours", "Rename")
        self.assertTrue(self.page.run("document.querySelector('#share').checked"))

    def test_each_field_of_a_machine_is_shown(self) -> None:
        """The test adds the fields to the daemon's response."""
        self.add(1, "roof", readings="send", notes="write")
        self.open_console(self.office)
        self.page.run("""((real) => { window.fetch = async (target, options) => {
            const response = await real(target, options);
            if (!options.body?.includes('"member.list"')) return response;
            const reply = await response.json(), hours = (count) => Date.now() - count * 3_600_000;
            Object.assign(reply.result.members[0], {wrote_ms: hours(5), heard_ms: hours(3), version: '0.7.0', app_behind: true});
            return new Response(JSON.stringify(reply), response);
        }; })(window.fetch)""")
        self.page.type("#machine-filter", "app behind")
        self.wait_rows([["roof", "Unknown", "write in notes\nsend in readings", "5 h ago", "3 h ago"]], slice(5), MACHINES)
        self.assertEqual(self.rows(MACHINES)[0][5].split(), ["0.7.0", "App", "is", "behind"])

    def test_limited_tokens_get_no_controls_and_no_errors(self) -> None:
        self.add(1, "roof", notes="write")
        self.office.call("member.invite", name="van", roles=["notes:read"])
        self.open_console(self.office)
        for number, (token, text) in enumerate(
            (
                ({"role": "write"}, "van\t"),
                ({"role": "write", "channels": ["notes"]}, "each channel's Members tab"),
                ({"role": "read", "prefixes": ["a/"], "channels": ["notes"]}, "each channel's Members tab"),
            )
        ):
            self.page.click("Sign out")
            self.page.type("#token", self.office.call("token.add", name=f"token{number}", **token)["token"])
            self.page.click("Sign in")
            self.has(text)
            self.assertNotRegex(self.page.text(), "Invite a machine|Join a|Connect to|Revoke|Withdraw|Rename|could not be read")

    def test_a_thousand_machines_are_paged_and_filtered(self) -> None:
        dids = [Key(number).did for number in range(1000)]
        with self.office.connect() as connection:
            for number, did in enumerate(dids):
                connection.call("channel.grant", channel="readings", id=did, role="send")
                connection.call("member.name", did=did, name=f"station-{number:03}", share=True)
        self.open_console(self.office)
        self.has("1–50 of 1,001 machines")
        self.assertEqual(self.names(), [f"station-{number:03}" for number in range(50)])
        self.page.click("Next")
        self.assertEqual(self.names(), [f"station-{number:03}" for number in range(50, 100)])
        for text, found in (("STATION-99 readings:send", 10), (dids[7], 1), ("admin", 1), ("nobody", 0), ("station", 50)):
            self.page.type("#machine-filter", text)
            self.assertEqual(len(self.names()), found, text)
        self.has("1–50 of 1,000 machines")

        # Each revocation moves all rows up.
        for number, selector in enumerate(("#machine-filter", f"[data-key='Revoke {dids[9]}']")):
            focused = f"document.querySelector({json.dumps(selector)})"
            self.page.run(f"{focused}.focus()")
            self.office.call("channel.revoke", channel="readings", id=dids[number], now=True)
            self.has(f"of {999 - number} machines")
            self.assertTrue(self.page.run(f"document.activeElement === {focused}"))
        self.keep("thousand")


class Online(MachinesCase):
    trio: fixtures.Trio

    @classmethod
    def setUpClass(cls) -> None:
        cls.trio = fixtures.Trio()
        cls.addClassCleanup(cls.trio.close)

    def setUp(self) -> None:
        super().setUp()
        self.office = self.console_daemon("office", self.trio.k1)
        self.other = self.console_daemon("other", self.trio.k2)
        self.create(readings="log", notes="kv")
        self.office.call("member.name", did=identity(self.office), name="~office")

    def join(self, name: str, *roles: str) -> None:
        self.other.call("channel.join", address=self.office.call("member.invite", name=name, roles=list(roles))["invitation"])
        wait_until(lambda: len(self.roles(identity(self.other))) == len(roles))

    def test_a_hub_is_invited_joined_and_connected(self) -> None:
        self.open_console(self.office)
        self.invite("hub", readings="relay", notes="relay")
        invitation = self.command()
        self.page.click("If that machine cannot reach")
        self.keep("invitation")

        office_page = self.page
        self.folder /= "second"  # Each browser needs its own profile.
        self.open_console(self.other)
        self.page.click("Join a channel")
        self.page.type("#invitation", f"{invitation} --sync")
        self.submit()
        self.has("This daemon has joined notes and readings.")
        connect = self.command()
        self.assertRegex(connect, "^ptwopctl member connect ptwop-at:")
        self.keep("joined")
        self.dismiss()
        self.visit("notes")
        self.has("This daemon is a relay.")
        self.assertEqual(self.page.seen, [])

        self.page = office_page
        self.page.type("#reachable-at", connect)
        self.page.type("#host", "not a host")
        self.submit()
        self.page.wait("!!document.querySelector('dialog .wrong')")
        self.page.type("#host", "127.0.0.1")
        self.submit()
        self.has("now tries these addresses for notes and readings")
        self.has("None of these addresses is public")
        self.dismiss()
        self.office.call("kv.put", channel="notes", key="k", value=1)
        version = self.other.call("system.info")["version"]
        wait_until(lambda: self.rows(MACHINES)[0][:4] == ["hub", "Confirmed", "relay in notes and readings", "none"])
        wait_until(lambda: self.rows(MACHINES)[0][5] == version)
        self.keep("machines")

    def test_a_relay_reports_no_fault(self) -> None:
        self.join("hub", "notes:relay")
        fixtures.wait_for(self.other, "notes", self.office.call("kv.put", channel="notes", key="k", value=1)["at"])
        self.open_console(self.other)
        self.wait_rows([["notes", "kv", "In sync"]], slice(3), "[aria-label=Channels]")

    def test_of_two_machines_with_one_name_only_the_chosen_one_is_revoked(self) -> None:
        twin = self.add(1, "roof", readings="send")
        self.join("roof", "readings:send", "notes:write")
        roof = identity(self.other)
        fixtures.share("theirs", "kv", self.other, self.office)
        self.open_console(self.office)
        self.has(f"roof (…{twin[-8:]})")
        self.click_in_row(f"roof (…{roof[-8:]})", "Revoke")
        self.has("It keeps its roles in theirs")
        self.keep("revoke")
        self.submit()
        self.has("anyway?")  # The twin is away.
        self.submit()
        self.has("It has lost its roles in notes and readings.")
        self.has("It still has access to theirs.")
        self.keep("revoked")
        self.assertEqual((self.roles(roof), self.roles(twin)), ({"theirs": "admin"}, {"readings": "send"}))


if __name__ == "__main__":
    unittest.main()
