"""The web console's first screen, with real daemons and Kubos: it says "in sync" only when that is true.

Run it when you change `src/http/page`, `rpc/health`.
"""

import json
import signal
import unittest

import fixtures
from daemon import wait_until
from kubo_nodes import apart, connect, free_port
from page_case import BrowserCase

IN_SYNC = "Everything is in sync"
KINDS = ["kv", "raft", "sql"]


def setUpModule():
    Sync.trio = fixtures.Trio()
    unittest.addModuleCleanup(Sync.trio.close)


class Sync(BrowserCase):
    def setUp(self):
        super().setUp()
        # A daemon that dials would report the address filters with which `apart` separates the Kubos.
        self.one = self.daemon("one", self.trio.k1, extra=["--no-connect", "--http", f"127.0.0.1:{free_port()}"])
        self.two = self.daemon("two", self.trio.k2)
        self.open_console(self.one)

    def verdict(self, text):
        wait_until(lambda: text in self.page.run("document.querySelector('.verdict').innerText"), interval_s=0.1)

    def wait_status(self, text):
        """Waits until the only other machine has this status. This daemon's own row has none."""
        wait_until(lambda: sorted(row[1] for row in self.rows("[aria-label=Machines]")) == ["", text], interval_s=0.1)

    def notices(self):
        """The overview's notices on members and sync, each with the channels that it names."""
        return self.page.run("""[...document.querySelectorAll('.verdict .findings > li')]
            .map((one) => [one.querySelector('b').innerText, [...one.querySelectorAll('p:first-child .tag')].map((tag) => tag.innerText)])
            .filter(([text]) => !/only admin|vulnerabilities/.test(text))""")

    def alter(self, change):
        """Passes each RPC result through `change`, the body of a JavaScript function of `method`, `result` and `reply`."""
        self.page.run(f"""(window.change = async (method, result, reply) => {{ {change} }}, window.real ??= window.fetch,
            window.fetch = async (target, options) => {{
                const response = await window.real.call(window, target, options);
                if (target !== "/rpc") return response;
                const calls = [JSON.parse(options.body)].flat(), replies = await response.json();
                for (const reply of [replies].flat()) await window.change(calls.find(({{id}}) => id === reply.id).method, reply.result, reply);
                return new Response(JSON.stringify(replies), response);
            }}, true)""")

    def write_to_all(self):
        for key in ("a", "b"):
            self.one.call("kv.put", channel="kv", key=key, value=1)
        self.one.call("raft.put", channel="raft", key="k", value=1)
        self.one.call("sql.exec", channel="sql", statements=[{"sql": "create table t(a)"}])

    def share_all(self, *others):
        for kind in KINDS:
            fixtures.share(kind, kind, self.one, *others)
        self.one.call("member.name", did=fixtures.identity(self.two), name="warehouse")

    def test_an_absent_member_is_one_notice(self):
        self.share_all(self.two)
        self.verdict(IN_SYNC)
        self.two.stop()
        self.write_to_all()
        self.verdict("warehouse has not confirmed the latest writes. kv raft sql")
        self.verdict("only on this machine")
        self.keep("absent")
        self.assertEqual(self.notices(), [["warehouse has not confirmed the latest writes.", KINDS]])

    def test_an_absent_voter_is_one_notice_and_so_is_kubo(self):
        self.share_all(self.two)
        for kind in ("raft", "sql"):
            self.one.call("raft.add", channel=kind, id=fixtures.identity(self.two), timeout_ms=60_000)
            wait_until(
                lambda kind=kind: {one["state"] for one in self.one.call("raft.status", channel=kind)["voters"]} == {"leader", "follower"}
            )
        self.two.stop()
        self.one.call("kv.put", channel="kv", key="k", value=1)
        for effect in ("warehouse has not confirmed", "only on this machine", "Writes are unavailable: no quorum is reachable"):
            self.verdict(effect)
        self.wait_rows([["Not in sync"], ["Problem"], ["Problem"]], slice(2, 3), "[aria-label=Channels]")
        self.keep("absent-voter")
        self.assertEqual(self.notices(), [["Voter warehouse is unreachable.", KINDS]])
        self.verdict("1 problem needs attention")
        self.trio.k1.kill()
        try:
            self.verdict("Kubo is unreachable")
            self.assertEqual([(text[:19], channels) for text, channels in self.notices()], [("Kubo is unreachable", KINDS)])
        finally:
            self.trio.k1.start()
            connect(self.trio.k1, self.trio.k2)

    def test_a_confirmation_does_not_override_the_daemon(self):
        fixtures.share("notes", "kv", self.one, self.two)
        self.verdict(IN_SYNC)
        self.alter("if (method === 'channel.info') result.only_here = 3;")
        self.wait_rows([["Not in sync", "3 batches only here"]], slice(2, 4), "[aria-label=Channels]")
        self.alter("if (method === 'channel.info') result.peers.forEach((peer) => Object.assign(peer, {lane: 'pubsub', last_seen_ms: 0}));")
        self.wait_rows([["In sync", "none"]], slice(2, 4), "[aria-label=Channels]")
        self.verdict("In sync with the reachable members")

    def test_a_confirmation_can_be_withdrawn(self):
        fixtures.share("notes", "kv", self.one, self.two)
        self.verdict(IN_SYNC)
        self.alter("""if (method === 'channel.info') result.only_here = 1;
            if (method === 'channel.wait') reply.error = {code: 302, message: 'Not reached.'};""")
        self.wait_status("Behind in 1 channel")

    def test_a_refused_request_blames_nobody(self):
        fixtures.share("notes", "kv", self.one, self.two)
        self.verdict(IN_SYNC)
        self.alter("if (method === 'channel.wait') reply.error = {code: -32603, message: 'Failed.'};")
        self.one.call("kv.put", channel="notes", key="k", value=1)
        self.wait_status("Checking")
        self.alter("if (method === 'system.info') reply.error = {code: -32603, message: 'Failed.'};")
        self.verdict("The status could not be read")

    def test_a_hidden_tab_keeps_no_claim(self):
        """The tab is hidden during a check, whose response arrives afterwards."""
        fixtures.share("seats", "raft", self.one, self.two)
        self.verdict(IN_SYNC)
        hide = "Object.defineProperty(document, 'hidden', {value: %s, configurable: true}), document.dispatchEvent(new Event('visibilitychange'))"
        self.alter("if (method === 'system.health' && !document.hidden) await new Promise((resolve) => { window.respond = resolve; });")
        self.page.wait("!!window.respond")
        self.alter("")
        self.page.run(f"""import('/monitor.js').then((monitor) => new Promise((resolve) => {{
            {hide % "true"};
            monitor.onStatus(new AbortController().signal, () => window.respond ? null : resolve(true));
            window.respond();
            window.respond = null;
        }}))""")
        self.verdict("Checking…")
        self.page.click("Daemon")
        self.has("Backups")
        self.assertNotIn("No backup is known", self.page.run("document.body.innerText"))
        self.page.run(hide % "false")
        self.has("No backup is known")
        self.visit("seats")
        self.page.click("Voters")
        self.has("Writes are available")
        self.page.run(hide % "true")
        self.assertNotIn("Writes are available", self.page.run("document.body.innerText"))

    def test_a_warning_on_leaving_is_shown(self):
        fixtures.share("notes", "kv", self.one, self.two)
        self.verdict(IN_SYNC)
        self.alter("if (method === 'channel.leave') result.warning = 'This was the last copy.';")
        self.visit("notes")
        self.page.click("About")
        self.page.click("Leave the channel")
        self.page.type("#name", "notes")
        self.submit()
        self.has("This was the last copy.")
        self.page.wait("document.querySelectorAll('dialog').length === 1")
        self.page.click("Close")
        self.has("Nothing is replicated yet")

    def test_a_member_that_lacks_a_write_is_named(self):
        """A third replica has the write, so the channel reports nothing as missing or only here."""
        self.verdict("Nothing is replicated yet")
        three = self.daemon("three", self.trio.k1)
        for kind in ("kv", "raft", "sql"):
            fixtures.share(kind, kind, self.one, self.two, three)
        self.one.call("member.name", did=fixtures.identity(self.two), name="warehouse")
        self.wait_rows([[kind, kind, "In sync", "none", "3"] for kind in ("kv", "raft", "sql")], slice(5), "[aria-label=Channels]")
        self.verdict(IN_SYNC)
        self.keep("in-sync")
        self.two.stop()
        at = self.one.call("kv.put", channel="kv", key="k", value=1)["at"]
        self.one.call("raft.put", channel="raft", key="k", value=1)
        self.one.call("sql.exec", channel="sql", statements=[{"sql": "create table t(a)"}])
        fixtures.wait_for(self.one, "kv", at, peer="any")
        self.verdict("warehouse has not confirmed the latest writes. kv raft sql")
        self.verdict("Not everything is in sync")
        self.assertIn(["warehouse", "Behind in 3 channels"], [row[:2] for row in self.rows("[aria-label=Machines]")])
        self.keep("behind")
        self.two.start()
        self.verdict(IN_SYNC)

    def test_a_partition_with_one_voter_exists_only_here(self):
        """A member need not hold the partition, so it is not blamed."""
        fixtures.share("shop", "sql", self.one, self.two)
        self.verdict(IN_SYNC)
        self.one.call("sql.exec", channel="shop", partition="north", statements=[{"sql": "create table t(a)"}])
        self.verdict("only on this machine")
        self.wait_status("Confirmed")

    def test_an_app_that_is_behind_says_so(self):
        fixtures.share("shop", "tables", self.one, self.two, schema="own")
        table = "CREATE TABLE item(id INTEGER PRIMARY KEY, price); PRAGMA user_version = 1"
        for daemon in (self.one, self.two):
            daemon.ctl("sql", "shop", "--migration", table).check_returncode()
        self.two.ctl("sql", "shop", "INSERT INTO item VALUES (1, 4)").check_returncode()
        self.two.ctl("sql", "shop", "--migration", "UPDATE item SET price = price * 100; PRAGMA user_version = 2").check_returncode()
        self.verdict("app is behind")

    def test_a_replica_that_is_behind_says_so(self):
        """The daemon's responses are altered, because a real backlog does not last."""
        fixtures.share("notes", "kv", self.one, self.two)
        self.verdict(IN_SYNC)
        self.alter("""if (method === 'channel.info') Object.assign(result, {sync: 'behind', unapplied: 509, job_open: true});
            if (method === 'system.health') result.findings.push(
                {check: 'sync', verdict: 'note', channel: 'notes', message: 'notes: this replica is behind: 509 batches', advice: 'Wait.'});""")
        self.wait_rows([["Not in sync", "509 batches to apply, a large change in progress"]], slice(2, 4), "[aria-label=Channels]")
        self.verdict("This replica is behind: 509 batches.")
        self.alter("if (method === 'channel.info') result.sync = 'unknown';")
        self.verdict("The sync status is unknown")
        self.wait_rows([["Unknown"]], slice(2, 3), "[aria-label=Channels]")
        # A new session has no status until the daemon responds.
        link = self.one.call("token.link")["url"].split("#")[1]
        self.page.run(f"""(window.fetch = ((real) => (target, options) => (target === "/rpc" ? new Promise(() => {{}}) : real(target, options)))
            (window.fetch), location.hash = {link!r})""")
        self.has("Waiting for the daemon's status")

    def test_a_write_that_is_stuck_on_the_other_side(self):
        fixtures.share("notes", "kv", self.one, self.two)
        self.verdict(IN_SYNC)
        with apart(self.trio.k1, self.trio.k2):
            self.two.call("kv.put", channel="notes", key="k", value=1)
            self.verdict("The sync status is unknown")
            self.verdict("no other replica has confirmed that it is up to date")
        self.verdict(IN_SYNC)

    def test_a_write_that_only_a_hub_could_take(self):
        fixtures.share("notes", "kv", self.one, self.two, role="send")
        self.verdict(IN_SYNC)
        with apart(self.trio.k1, self.trio.k2):
            self.one.call("kv.put", channel="notes", key="k", value=1)
            self.verdict("only on this machine: no other replica has confirmed a copy")
            self.wait_rows([["Not in sync", "1 batch only here"]], slice(2, 4), "[aria-label=Channels]")
        self.verdict(IN_SYNC)

    def test_what_doctor_calls_a_problem_is_one(self):
        fixtures.share("seats", "raft", self.one, self.two)
        self.verdict(IN_SYNC)
        self.one.call("raft.add", channel="seats", id=fixtures.identity(self.two), timeout_ms=60_000)
        wait_until(lambda: {one["state"] for one in self.one.call("raft.status", channel="seats")["voters"]} == {"leader", "follower"})
        self.one.call("channel.join", address=fixtures.ELSEWHERE, name="elsewhere")
        self.one.call("channel.join", address=self.two.call("channel.create", name="private", type="kv")["address"], name="private")
        wait_until(lambda: self.one.call("channel.info", channel="private")["type"])
        self.one.call("channel.create", name="lonely", type="kv")
        self.one.call("channel.grant", channel="lonely", id=fixtures.identity(self.two), role="read")
        self.two.stop()
        names = ["elsewhere", "lonely", "private", "seats"]
        self.wait_rows([["Problem"]] * len(names), slice(2, 3), "[aria-label=Channels]")
        self.verdict("problems need attention")
        self.keep("problems")
        problems = " ".join(one["text"] for one in json.loads(self.one.ctl("--json", "doctor").stdout) if one["verdict"] == "problem")
        self.assertEqual([name for name in names if name in problems], names)

    def test_nothing_is_claimed_without_kubo_or_without_the_daemon(self):
        fixtures.share("notes", "kv", self.one, self.two)
        self.verdict(IN_SYNC)
        self.one.process.send_signal(signal.SIGSTOP)
        try:
            self.verdict("The status could not be read")
        finally:
            self.one.process.send_signal(signal.SIGCONT)
        self.verdict(IN_SYNC)
        self.trio.k1.kill()
        try:
            self.verdict("Kubo is unreachable")
            self.wait_rows([["Unknown"]], slice(2, 3), "[aria-label=Channels]")
        finally:
            self.trio.k1.start()
            connect(self.trio.k1, self.trio.k2)
        self.verdict(IN_SYNC)
        self.one.stop()
        self.verdict("The status could not be read")
        self.page.seen.clear()  # The browser logs the refused connections.

    def test_joining_with_an_invitation_and_being_revoked(self):
        self.two.call("channel.create", name="notes", type="kv")
        self.two.call("kv.put", channel="notes", key="greeting", value="hello")
        self.page.click("Join a channel")
        self.page.type(
            "#invitation", f"ptwopctl channel join {self.two.call('channel.invite', channel='notes', role='write')['invitation']}"
        )
        self.confirm()
        wait_until(lambda: self.one.call("channel.info", channel="notes")["readable"])
        self.wait_rows([["greeting", "hello"]], slice(2))
        self.two.call("channel.revoke", channel="notes", id=fixtures.identity(self.one))
        self.has("This daemon's role was revoked")
        self.wait_rows([])

    def test_a_first_sync_shows_what_has_arrived(self):
        """The owner is offline. The data comes from a carrier that is no member, which cannot end the first sync."""
        owner, file = self.daemon("owner", None), str(self.folder / "notes.car")
        address = owner.call("channel.create", name="notes", type="kv")["address"]
        owner.call("channel.grant", channel="notes", id=fixtures.identity(self.one), role="read")
        at = owner.call("kv.put", channel="notes", key="greeting", value="hello")["at"]
        owner.call("channel.export", channel="notes", to=file)
        self.two.call("channel.import", name="notes", **{"from": file})
        self.one.call("channel.join", address=address, name="notes")
        fixtures.wait_for(self.one, "notes", at)
        self.visit("notes")
        self.wait_rows([["greeting", "hello"]], slice(2))
        self.assertTrue(self.one.call("channel.info", channel="notes")["first_sync"])

    def test_a_conflict_is_shown_and_settled(self):
        fixtures.share("notes", "kv", self.one, self.two)
        with apart(self.trio.k1, self.trio.k2):
            self.one.call("kv.put", channel="notes", key="colour", value="red")
            at = self.two.call("kv.put", channel="notes", key="colour", value="blue")["at"]
        fixtures.wait_for(self.one, "notes", at)
        self.visit("notes")
        self.has("conflict")
        self.page.click("colour")
        self.has("Concurrent writes that lost the conflict")
        (lost,) = self.one.call("kv.get", channel="notes", key="colour", siblings=True)["siblings"]
        self.page.click("Use this value")
        self.page.click("Save")
        self.page.wait("!document.body.innerText.includes('conflict')")
        self.assertEqual(self.one.call("kv.get", channel="notes", key="colour")["value"], lost["value"])


if __name__ == "__main__":
    unittest.main()
