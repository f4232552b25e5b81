"""The web console's editors, SQL and voters in a real browser, also on a phone, with hostile text and when responses are lost.
PTWOP_PICTURES names a folder for screenshots.

Run it when you change `src/http/page`.
"""

import subprocess
import unittest

from daemon import PTWOPCTL, Daemon, wait_until
from kubo_nodes import free_port
from page_case import PageCase

SOMEBODY = "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"
MARKUP = '<img src=x onerror="document.title=1"><script>document.title=1</script>'


class Page(PageCase):
    def test_signs_in_by_a_link_once(self):
        self.assertNotIn("once=", self.page.run("location.href"))
        url = self.daemon.call("token.link", role="read")["url"]
        self.page.run("sessionStorage.clear()")
        self.page.open(url)
        self.page.wait("sessionStorage.length > 0")
        self.has("my kv")
        self.page.run("sessionStorage.clear()")
        self.page.open("about:blank")
        self.page.open(url)
        self.has("Sign in")
        self.page.seen.clear()  # the browser tells of the 401
        token = self.daemon.call("token.add", name="typed", role="read")["token"]
        self.page.type("#token", token)
        self.page.click("Sign in")
        self.has("my kv")

    def test_keys(self):
        self.daemon.call("kv.put", channel="my kv", key="other", value=1)
        self.page.click("my kv")
        self.has("other")
        self.page.type("#fresh", "greeting")
        self.page.click("Add")
        self.page.type("dialog textarea", "hello")
        self.keep("key")
        self.page.click("Save")
        wait_until(lambda: self.daemon.call("kv.list", channel="my kv")["entries"][0]["value"] == "hello")
        self.has("hello")
        self.daemon.call("kv.put", channel="my kv", key="live", value="comes by itself")
        self.has("comes by itself")
        self.page.type("#search", "gree")
        self.page.wait("!document.body.innerText.includes('comes by itself')")
        self.keep("keys")
        self.page.click("greeting")
        self.page.click("Delete")
        self.page.wait("!document.querySelector('main').innerText.includes('hello')")

    def test_document_merges(self):
        self.daemon.call("doc.put", channel="my doc", id="web", value={"port": 80, "tls": {"on": False}})
        self.page.click("my doc")
        self.page.click("web")
        self.page.click("JSON")
        self.page.type("dialog textarea", '{"port": 8080, "tls": {"on": false}}')
        self.daemon.call("doc.patch", channel="my doc", id="web", patch={"tls": {"on": True}})
        self.page.type("dialog textarea", '{"port": 8080, "tls": {"on": false}}')
        self.has("The document has changed since you opened it")
        self.keep("document")
        self.page.click("Save")
        wait_until(lambda: self.daemon.call("doc.get", channel="my doc", id="web")["value"] == {"port": 8080, "tls": {"on": True}})

    def test_counters_and_logs(self):
        self.choose("count")
        self.page.type("#fresh", "visits")
        self.page.click("Add")
        self.page.type("dialog input", "5")
        self.page.run("[...document.querySelectorAll('dialog button')].at(-1).click()")
        wait_until(lambda: self.daemon.call("count.get", channel="my count", key="visits")["value"] == 5)
        self.page.click("Close")
        self.choose("log")
        self.has("No entries yet")
        self.page.type("#fresh", "an entry")
        self.page.click("Add")
        self.has("an entry")

    def test_a_channel_can_be_looked_at_often(self):
        self.page.click("my kv")
        for _ in range(10):  # a browser has six connections to a place
            self.page.click("About")
            self.has("Batches stored")
            self.page.click("Keys")
            self.has("No keys yet")
        self.daemon.call("kv.put", channel="my kv", key="live", value="comes by itself")
        self.has("comes by itself")

    def test_text_stays_text(self):
        for channel, write in (
            ("my kv", {"key": MARKUP, "value": {MARKUP: MARKUP}}),
            ("my raft", {"key": MARKUP, "value": {MARKUP: MARKUP}}),
            ("my doc", {"id": MARKUP, "value": {MARKUP: MARKUP}}),
        ):
            self.daemon.call(f"{channel[3:]}.put", channel=channel, **write)
            self.visit(channel)
            self.page.click("<img")
            self.page.type("dialog textarea:not([hidden])", MARKUP + " edited")
            self.page.wait("document.querySelector('dialog .diff ins').innerText.includes('<script>')")
            self.assertEqual(self.page.run("document.querySelectorAll('img, body script').length"), 0)
            self.discard()
        self.daemon.call("channel.create", name=MARKUP[:60], type="kv")
        self.page.click("SQL")
        self.page.type("#sql", 'SELECT key, value FROM "my kv"')
        self.page.click("Run")
        self.has("1 row")
        self.page.click("Overview")
        self.page.wait("document.querySelector('main a.name').innerText.startsWith('<img src=x')")
        self.assertEqual(self.page.run("document.title"), "PtwopDB")
        self.assertEqual(self.page.run("document.querySelectorAll('img, main script').length"), 0)

    def test_questions(self):
        self.daemon.call("kv.batch", channel="my kv", ops=[{"put": {"key": f"k{i}", "value": i * i}} for i in range(8)])
        self.page.click("SQL")
        self.page.type("#sql", 'SELECT key, CAST(value AS INT) AS n FROM "my kv"')
        self.page.click("Run")
        self.page.wait("document.querySelectorAll('.bars rect').length === 8")
        self.keep("sql")
        self.page.type("#sql", "SELECT nonsense")
        self.page.click("Run")
        self.has("no such column")

    def test_people_and_daemon(self):
        self.page.click("my kv")
        self.page.click("Members")
        self.page.click("Invite a member")
        self.page.click("Create a ticket")
        self.has("ptwopctl channel join ptwop-ticket")
        self.page.wait("!!document.querySelector('svg.code path')")
        self.keep("invitation")
        self.page.click("Close")
        self.page.click("About")
        self.has("/ptwop/bafy")
        self.page.click("Daemon")
        self.has(self.daemon.call("identity.show")["id"])
        self.has("Kubo is disabled")
        self.keep("daemon")
        self.page.click("Overview")
        self.page.wait("document.querySelectorAll('svg.plot:has(path)').length === 4")
        self.page.click("Sign out")
        self.has("Sign in")
        self.assertEqual(self.page.run("sessionStorage.length"), 0)

    def test_says_when_the_daemon_is_gone(self):
        self.page.click("my kv")
        self.has("No keys yet")
        self.daemon.stop()
        self.page.wait("!document.querySelector('#gone').hidden")
        self.keep("gone")
        self.daemon.start()
        self.page.wait("document.querySelector('#gone').hidden")
        self.daemon.call("kv.put", channel="my kv", key="after the restart", value=1)
        self.has("after the restart")
        self.page.seen.clear()

    def test_on_a_telephone_in_the_dark(self):
        self.daemon.call("kv.put", channel="my kv", key="a long key " * 10, value="a long value " * 50)
        self.page.size(390, 800)
        self.page.colours("dark")
        self.page.click("my kv")
        self.has("a long key")
        self.keep("telephone")
        self.assertLessEqual(self.page.run("document.documentElement.scrollWidth"), 390)

    def test_ordered_keys(self):
        self.seats("put", key="12a", value="ada")
        self.page.click("my raft")
        self.has("12a")
        self.page.type("#fresh", "12b")
        self.page.click("Add")
        self.has("This key does not exist yet")
        self.page.type("dialog textarea", "eve")
        self.page.click("Save")
        self.page.wait("!document.querySelector('dialog') && document.querySelector('main').innerText.includes('eve')")
        self.assertEqual(self.seats("get", key="12b")["value"], "eve")
        self.seats("put", key="13", value="comes by itself")
        self.has("comes by itself")
        self.page.type("#search", "12")
        self.page.wait("!document.body.innerText.includes('comes by itself')")
        self.keep("seats")
        self.page.click("12a")
        self.has(f"Version {self.seats('get', key='12a')['version']}, last changed")
        self.page.click("Delete")
        self.confirm()
        self.page.wait("!document.querySelector('dialog') && !document.querySelector('main').innerText.includes('ada')")
        self.assertEqual([one["key"] for one in self.seats("list")["entries"]], ["12b", "13"])

    def test_what_somebody_changed_meanwhile_is_not_overwritten(self):
        self.seats("put", key="12a", value="ada")
        self.page.click("my raft")
        self.page.click("12a")
        self.page.type("dialog textarea", "mine")
        self.seats("put", key="12a", value="of somebody else")
        self.page.click("Save")
        self.has("The key has changed since you opened it")
        self.assertEqual(self.seats("get", key="12a")["value"], "of somebody else")
        self.page.click("Show the current value")
        self.page.wait("document.querySelector('dialog pre').innerText === 'of somebody else'")
        self.assertEqual(self.page.run("document.querySelector('dialog textarea').value"), "mine")
        self.keep("changed-meanwhile")
        self.seats("del", key="12a")
        self.page.click("Delete")
        self.submit()
        self.has("The key was deleted or has expired")
        self.page.click("Show the current value")
        self.has("The key no longer exists")
        self.page.click("Save")
        self.page.wait("!document.querySelector('dialog')")
        self.assertEqual(self.seats("get", key="12a")["value"], "mine")

    def test_a_write_without_an_answer_is_asked_for_again(self):
        """What the daemon answers is lost twice: once as who decides may lose it, once on the way."""
        self.page.run("""{
            const real = window.fetch, unknown = {jsonrpc: "2.0", id: 1, error: {code: 602, message: "it may still be written", data: {}}};
            window.lost = 0;
            window.fetch = async (where, options) => {
              const answer = await real(where, options);
              if (!options?.body?.includes?.("raft.put") || ++window.lost > 2) return answer;
              if (window.lost === 2) throw new TypeError("the connection is gone");
              return new Response(JSON.stringify(unknown));
            }; }""")
        self.page.click("my raft")
        self.page.type("#fresh", "12a")
        self.page.click("Add")
        self.page.type("dialog textarea", "eve")
        self.page.click("Save")
        self.has("the write may have taken effect")
        self.keep("no-answer")
        written = self.seats("get", key="12a")
        self.page.click("Retry")
        self.has("The outcome is still unknown")
        self.page.click("Retry")
        self.page.wait("!document.querySelector('dialog')")
        self.assertEqual((self.seats("get", key="12a"), self.page.run("window.lost")), (written, 3))

    def test_databases(self):
        self.page.click("my sql")
        self.has("No tables yet")
        self.execute(
            "create table people(id integer primary key, name text, born integer)",
            "insert into people values (1, 'ada', 1815), (2, 'eve', 1920)",
        )
        self.page.click("people")
        self.page.wait("document.querySelectorAll('tbody tr').length === 2")
        self.assertEqual(self.rows(), [["1", "ada", "1815"], ["2", "eve", "1920"]])
        self.execute("insert into people select 0 + value, 'comes by itself', 2000 from json_each('[3, 4, 5]')")
        self.page.wait("document.querySelectorAll('tbody tr').length === 5")
        self.keep("tables")
        self.page.type("#sql", "SELECT name FROM people WHERE born < 1900")
        self.page.click("Run")
        self.wait_rows([["ada"]], within="#result")
        self.page.type("#sql", "DELETE FROM people WHERE id > 1 RETURNING id")
        self.page.click("Run")
        self.has("A query must be read-only")
        self.page.click("Write")
        self.has("This cannot be undone")
        self.confirm()
        self.has("Written: 4 rows changed")
        self.keep("written")
        self.assertEqual(self.rows("#result"), [["2"], ["3"], ["4"], ["5"]])
        self.wait_rows([["1", "ada", "1815"]], within="#rows")
        self.page.type("#sql", "INSERT INTO people VALUES (1, 'again', 0)")
        self.page.click("Write")
        self.has("UNIQUE constraint failed")
        self.execute("create table people(id integer primary key, name text)", "insert into people values (1, 'bob')", partition="north")
        self.page.type("#partition", "*")
        self.page.run("document.querySelector('#partition').dispatchEvent(new Event('change'))")
        self.page.click("people")
        self.has("people has different columns (id, name) in north")
        self.assertEqual([row[0] for row in self.rows()], ["main", "north"])
        self.keep("partitions")

    def test_a_table_is_shown_in_steps(self):
        self.execute(
            "create table many(a)",
            "with recursive i(x) as (select 1 union all select x + 1 from i where x < 1500) insert into many select x from i",
        )
        self.page.click("my sql")
        self.page.click("many")
        for first in range(1, 1500, 50):
            self.has(f"{first:,}–{first + 49:,} of 1,500 rows")
            self.assertEqual(self.rows(), [[str(number)] for number in range(first, first + 50)])
            self.page.click("Next")
        self.page.click("Previous")
        self.has("1,401–1,450 of 1,500 rows")
        self.page.type("#sql", "SELECT * FROM many")
        self.page.click("Run")
        self.has("The first 1,000 rows")

    def test_text_of_databases_stays_text(self):
        self.daemon.call(
            "sql.exec",
            channel="my sql",
            partition=MARKUP,
            statements=[
                {"sql": 'create table "{0}"("{0}")'.format(MARKUP.replace('"', '""'))},
                {"sql": 'insert into "{}" values (?)'.format(MARKUP.replace('"', '""')), "args": [MARKUP]},
            ],
        )
        self.page.click("my sql")
        self.has("No tables yet")
        self.page.type("#partition", MARKUP)
        self.page.run("document.querySelector('#partition').dispatchEvent(new Event('change'))")
        self.page.click("<img")
        self.page.wait("document.querySelectorAll('tbody tr').length === 1")
        self.assertEqual(self.rows(), [[MARKUP]])
        self.assertEqual(self.page.run("[document.title, document.querySelectorAll('img, main script').length]"), ["PtwopDB", 0])

    def test_a_statement_without_an_answer_is_run_once(self):
        self.execute("create table t(a)")
        self.page.run("""{
            const real = window.fetch, kinds = [[602, "it may still be written"], [601, "no majority answers; try again"], [603, "others wrote"]];
            window.fetch = async (where, options) => {
              if (!options?.body?.includes?.("sql.exec") || !kinds.length) return real(where, options);
              const [code, message] = kinds.shift();
              if (code === 602) await real(where, options);
              return new Response(JSON.stringify({jsonrpc: "2.0", id: 1, error: {code, message, data: {}}}));
            }; }""")
        self.page.click("my sql")
        self.page.type("#sql", "INSERT INTO t VALUES (1)")
        self.page.click("Write")
        self.has("the write may have taken effect")
        self.keep("statement-without-answer")
        self.page.click("Retry")
        self.has("The outcome is still unknown")
        self.page.click("Retry")
        self.has("The write conflicted with another one. Nothing was written")
        self.page.click("Write")
        self.has("Written: 1 row changed")
        self.page.click("t")
        self.page.wait("document.querySelectorAll('tbody tr').length === 2")

    def test_databases_on_a_telephone(self):
        self.execute(
            "create table people(id integer primary key, name text, about text, city text)",
            "insert into people values (1, 'ada', '" + "a long text " * 20 + "', 'london')",
        )
        self.page.size(390, 800)
        self.page.colours("dark")
        self.page.click("my sql")
        self.page.click("people")
        self.has("a long text")
        self.keep("telephone-tables")
        self.assertLessEqual(self.page.run("document.documentElement.scrollWidth"), 390)
        self.page.click("Voters")
        self.has("(this daemon) is the leader")

    def test_voters(self):
        self.daemon.call("channel.grant", channel="my raft", id=SOMEBODY, role="write")
        self.page.click("my raft")
        self.page.click("Voters")
        self.has("(this daemon) is the leader")
        self.assertFalse(self.page.run("document.querySelector('main').innerText.includes('Remove')"))
        self.has("New voter")
        self.page.click("Add")
        self.has("catching up, not voting yet")
        self.has("not seen yet")
        self.has("All members with write access are already voters")
        self.keep("voters")
        self.page.click("Remove")
        self.has(f"Remove …{SOMEBODY[-8:]} from the voters?")
        self.assertEqual(len(self.seats("status")["voters"]), 2)
        self.keep("remove-voter")
        self.page.run("[...document.querySelectorAll('dialog button')].at(-1).click()")
        self.page.wait("!document.querySelector('dialog') && document.querySelector('#voter').checkVisibility()")
        self.assertEqual(len(self.seats("status")["voters"]), 1)

    def test_says_why_nothing_can_be_written(self):
        """A backup knows that others may have decided since."""
        self.daemon.call("channel.grant", channel="my raft", id=SOMEBODY, role="write")
        self.seats("put", key="12a", value="ada")
        self.daemon.call("system.backup", to=str(self.folder / "backup"))
        self.daemon.stop()
        subprocess.run([PTWOPCTL, "restore", self.folder / "backup", self.folder / "again/data"], check=True, capture_output=True)
        self.daemon = self.stack.enter_context(Daemon(self.folder / "again", extra=["--http", f"127.0.0.1:{free_port()}"]))
        self.page.open(self.daemon.call("token.link")["url"])
        self.page.click("my raft")
        self.has("Writes are unavailable: this copy is from a backup")
        self.edit("12a", "ada", "bob")
        self.has("Nothing was written: this copy is from a backup or a repair, and may be missing later writes.")
        self.keep("cannot-write")
        self.discard()
        self.page.click("Voters")
        self.page.click("Continue from this backup")
        self.page.click("No later writes: continue")
        self.has("(this daemon) is the leader")
        self.page.seen.clear()  # the first daemon went

    def test_ordered_keys_by_keyboard_on_a_telephone(self):
        self.seats("put", key="a long key " * 10, value="a long value " * 50)
        self.daemon.call("channel.grant", channel="my raft", id=SOMEBODY, role="write")
        self.page.size(390, 800)
        self.page.colours("dark")
        self.page.click("my raft")
        self.has("a long key")
        self.page.run("document.querySelector('#fresh').focus()")
        self.page.keys("12a", "Enter")
        self.has("This key does not exist yet")
        self.page.keys("Tab", "eve", "Tab", "Enter")
        self.page.wait("!document.querySelector('dialog') && document.querySelector('main').innerText.includes('eve')")
        self.assertEqual(self.seats("get", key="12a")["value"], "eve")
        self.page.click("a long key")
        self.has("last changed")
        self.keep("telephone-seat")
        self.assertLessEqual(self.page.run("document.documentElement.scrollWidth"), 390)
        self.page.keys("Escape")
        self.page.click("Voters")
        self.has("New voter")
        self.page.click("Add")
        self.has("catching up, not voting yet")
        self.keep("telephone-voters")
        self.assertLessEqual(self.page.run("document.documentElement.scrollWidth"), 390)


if __name__ == "__main__":
    unittest.main()
