"""The daemon's page shows values exactly, and Save changes only what was edited.

Run it when you change `src/http/page`, `rpc/health`.
"""

import unittest

import fixtures
from page_case import PageCase

LONG = 1234567890123456789
HOUR_MS = 3_600_000
MIXED = {
    "name": "ada",
    "id": LONG,
    "floats": [1.0, -0.0, 1e18, 1e-7],
    "bytes": {"/": {"bytes": "AP8"}},
    "link": {"/": fixtures.cid_of(fixtures.ELSEWHERE)},
    "json": f"[{LONG}]",
    "lines": "a\r\nb",
    "none": None,
    "__proto__": {"constructor": -LONG},
    "empty": [{}, []],
}


class Values(PageCase):
    def test_save_changes_only_what_was_edited(self):
        for kind, place in (("kv", "key"), ("raft", "key"), ("doc", "id")):
            values = (
                [MIXED] if kind == "doc" else [MIXED, '{"name": "ada"}', '"ada"', "ada\r\nline\r\n", "ada\r\nmixed\nends\r", "\n ada\0 "]
            )
            for number, value in enumerate(values):
                self.daemon.call(f"{kind}.put", channel=f"my {kind}", **{place: f"entry {number}"}, value=value, ttl_ms=HOUR_MS)
            self.choose(kind)
            for number, value in enumerate(values):
                with self.subTest(kind=kind, value=value):
                    where = {"channel": f"my {kind}", place: f"entry {number}"}
                    before = self.daemon.call(f"{kind}.get", **where)
                    self.edit(where[place])
                    self.closed()
                    self.assertEqual(self.daemon.call(f"{kind}.get", **where), before)  # also its version
                    self.edit(where[place], "ada", "bob")
                    self.closed()
                    after = self.daemon.call(f"{kind}.get", **where)
                    self.assertEqual(repr(after["value"]), repr(before["value"]).replace("ada", "bob"))  # 1.0 == 1, but not as text
                    if kind == "raft":
                        (now,) = self.seats("txn", **{"if": [], "then": [{"get": {"key": where[place]}}]})["results"]
                        self.assertTrue(HOUR_MS / 2 < now["left_ms"] <= HOUR_MS, now)
                    else:
                        self.assertEqual(after["expires_ms"], before["expires_ms"])
        self.assertEqual(self.daemon.call("doc.history", channel="my doc", id="entry 0")["entries"][0]["patch"], {"name": "bob"})

    def test_a_type_changes_only_on_request(self):
        self.daemon.call(
            "kv.batch", channel="my kv", ops=[{"put": {"key": "digits", "value": "5"}}, {"put": {"key": "object", "value": {"a": 1}}}]
        )
        self.choose("kv")
        self.edit("digits", "5", "6")
        self.closed()
        self.assertEqual(self.daemon.call("kv.get", channel="my kv", key="digits")["value"], "6")
        self.page.click("digits")
        self.page.type("dialog select", "json")
        self.page.click("Save")
        self.closed()
        self.assertEqual(self.daemon.call("kv.get", channel="my kv", key="digits")["value"], 6)
        for typed, refusal in (("1,", "not valid JSON"), ('1, "a": 2', "appears twice"), ("1" * 20, "cannot be stored exactly")):
            self.edit("object", "1", typed)
            self.has(refusal)
            self.discard()
        self.assertEqual(self.daemon.call("kv.get", channel="my kv", key="object")["value"], {"a": 1})

    def test_a_key_is_not_overwritten_unseen(self):
        self.daemon.call("kv.put", channel="my kv", key="unlisted", value="ada")
        self.choose("kv")
        self.page.type("#search", "other")
        self.has("No keys match this filter")
        self.page.type("#fresh", "unlisted")
        self.page.click("Add")
        self.page.wait("document.querySelector('dialog textarea').value === 'ada'")
        self.daemon.call("kv.put", channel="my kv", key="unlisted", value="eve")
        self.page.type("dialog textarea", "bob")
        self.page.click("Save")
        self.has("The key has changed since you opened it")
        self.assertEqual(self.daemon.call("kv.get", channel="my kv", key="unlisted")["value"], "eve")

    def test_what_a_patch_cannot_do_is_refused(self):
        self.daemon.call("doc.put", channel="my doc", id="web", value={"port": 80, "constructor": 1})
        self.choose("doc")
        self.edit("web", "80", "null")
        self.page.wait("""document.querySelector('dialog .wrong').innerText.includes('cannot set "port" to null')""")
        self.page.type("dialog textarea", '{"port": 80.0, "__proto__": {}}')
        self.page.click("Save")
        self.closed()
        self.assertEqual(repr(self.daemon.call("doc.get", channel="my doc", id="web")["value"]), "{'port': 80.0, '__proto__': {}}")
        self.page.click("web")
        self.page.type("dialog textarea", '{"port": 81, "__proto__": {}}')
        self.daemon.call("doc.del", channel="my doc", id="web")
        self.page.click("Save")
        self.has("has been deleted or has expired")
        self.assertEqual(self.daemon.call("doc.list", channel="my doc")["entries"], [])

    def test_numbers_are_shown_exactly(self):
        self.choose("count")
        self.page.type("#fresh", "visits")
        self.page.click("Add")
        self.page.type("dialog input", str(LONG))
        self.page.click("Add")
        self.page.wait(f"['dialog p', '.value'].every((one) => document.querySelector(one).innerText === '{LONG}')")
        self.assertEqual(self.daemon.call("count.get", channel="my count", key="visits")["value"], LONG)
        self.page.click("Close")
        self.choose("log")
        self.page.type("#fresh", "1" * 20)
        self.page.click("Add")
        self.has("cannot be stored exactly")
        self.page.type("#fresh", f"[{LONG}, 1.0]")
        self.page.click("Add")
        self.page.wait(f"document.querySelector('.value').innerText === '[{LONG},1.0]'")
        self.page.click("SQL")
        self.page.type("#sql", f"SELECT 1.0, {LONG} UNION ALL SELECT 2.5, 1")
        self.page.click("Run")
        self.page.wait(f"document.querySelector('.bars').textContent.includes('{LONG}')")
        self.assertEqual(self.rows(), [["1.0", str(LONG)], ["2.5", "1"]])

    def test_infinity_is_shown(self):
        self.page.click("SQL")
        self.page.type("#sql", "SELECT 1, 9e999 UNION ALL SELECT 2, -9e999")
        self.page.click("Run")
        self.has("2 rows")
        self.assertEqual(self.rows(), [["1", "Inf"], ["2", "-Inf"]])

    def test_a_save_that_fails_on_the_way_is_reported(self):
        self.daemon.call("kv.put", channel="my kv", key="entry", value="ada")
        self.page.run("""{
            const real = window.fetch, responses = [[413, '{"detail": "A body is too large."}'], [502, "<html>Bad Gateway</html>"]];
            window.fetch = async (where, options) => {
              if (!options?.body?.includes?.("kv.put") || !responses.length) return real(where, options);
              const [status, body] = responses.shift();
              if (status === 502) await real(where, options);
              return new Response(body, {status});
            }; }""")
        self.choose("kv")
        self.edit("entry", "ada", "bob")
        self.has("A body is too large")
        self.page.click("Save")
        self.has("the write may have taken effect")
        self.page.click("Retry")
        self.closed()
        self.assertEqual([one["put"] for one in self.daemon.call("kv.history", channel="my kv", key="entry")["entries"]], ["bob", "ada"])


if __name__ == "__main__":
    unittest.main()
