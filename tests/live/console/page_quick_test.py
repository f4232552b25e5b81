"""One short walk through the web console in a real browser. The other page suites cover the details.

Run it when you change `src/http/page`.
"""

import unittest

import damage
from page_case import PageCase


class Quick(PageCase):
    def test_every_view_opens_and_a_key_can_be_edited(self):
        self.daemon.call("kv.put", channel="my kv", key="greeting", value="hello")
        self.daemon.call("kv.put", channel="my owned", key="rules", value="be kind")
        self.daemon.call("doc.put", channel="my doc", id="web", value={"port": 8080})
        self.daemon.call("log.add", channel="my log", value="started")
        self.daemon.call("count.add", channel="my count", key="visits", by=7)
        self.seats("put", key="12a", value="ada")
        self.seats("lock", name="nightly", ttl_ms=3_600_000)
        self.execute("create table people(name)", "insert into people values ('grace')")
        self.has("Kubo is disabled")
        self.assertNotRegex(self.page.run("document.querySelector('.plots').innerText"), "node")
        self.has("Writes replicate in batches")
        self.assertIn("Nothing is replicated", self.page.run("document.querySelector('.verdict h2').innerText"))

        for kind, first_row in (
            ("sql", ["grace"]),
            ("owned", ["rules", "be kind"]),
            ("doc", ["web", "8080"]),
            ("count", ["visits", "7"]),
            ("raft", ["12a", "ada"]),
        ):
            self.choose(kind)
            self.wait_rows([first_row], slice(2))
        for tab, text in (
            ("Locks", "nightly"),
            ("Voters", "is the leader"),
            ("Members", "granted admin"),
            ("About", "/ptwop/bafy"),
            ("my log", "started"),
            ("SQL query", "Query across channels"),
            ("Daemon", "Data folder"),
        ):
            self.page.click(tab)
            self.has(text)
            if tab != "Daemon":  # Only a Kubo is called a node.
                self.assertNotRegex(self.page.text(), r"(?i)\bnodes?\b")

        self.choose("kv")
        self.page.click("greeting")
        self.page.type("dialog textarea", "welcome")
        self.page.wait("document.querySelector('.diff del').innerText === 'hello'")
        self.page.click("Save")
        self.wait_rows([["greeting", "welcome"]], slice(2))
        self.assertEqual(self.daemon.call("kv.get", channel="my kv", key="greeting")["value"], "welcome")

    def test_a_damaged_file_is_a_problem(self):
        damage.flip(self.daemon.data / "FORMAT", 0.5)
        self.daemon.call("channel.verify", channel="my kv")
        self.has("the file FORMAT is corrupt")


if __name__ == "__main__":
    unittest.main()
