"""What apps build on mirrors, in a real browser: timelines, counts, private values, a second device and failed writes.

Run it when you change `rpc-schema/typescript`.
"""

import base64
import re
import threading
import unittest

import fixtures
import mirror_test
from daemon import REPO, wait_until

TIMELINE = "path: 'posts/', reverse: true, limit: 20"


class Timelines(mirror_test.Case):
    def key(self, path):
        return f"~{fixtures.identity(self.daemon)}/{path}"

    def fill(self, numbers):
        start = self.key("posts/")
        self.daemon.pipeline([("kv.put", {"channel": self.address, "key": f"{start}{n:04}", "value": n}) for n in numbers])

    def lists(self, *values):
        self.wait(f"m.status.synced && m.list().map(({{ value }}) => value).join() === '{','.join(map(str, values))}'")

    def count_changes(self):
        changes = []
        self.a.faults["channel.changes"] = mirror_test.alter(lambda page: changes.extend(page["changes"]))
        return changes

    def test_a_window_follows_refills_and_grows_from_any_tab(self):
        self.fill(range(1, 71))
        changes = self.count_changes()
        self.open(TIMELINE)
        self.lists(*range(70, 50, -1))
        self.assertEqual(len(changes), 20)
        self.call("kv.del", key=self.key("posts/0070"))
        self.lists(*range(69, 49, -1))
        self.do("await m.put(p + 'posts/0070', 70); await m.flush()")
        self.new_tab()
        self.open(TIMELINE)
        self.assertEqual(self.do("await m.more(40); return [m.list().length, m.status.more]"), [60, True])
        self.assertFalse(self.do("await m.more(); return m.status.more"))
        self.lists(*range(70, 0, -1))
        self.assertIn("must start with", self.do("return m.put(p + 'name', 1).catch((error) => error.message)"))

    def test_a_returning_visitor_skips_the_backlog(self):
        self.open(TIMELINE)
        self.do("await m.loaded(); m.close()")
        self.fill(range(1, 501))
        changes = self.count_changes()
        self.open(TIMELINE)
        self.lists(*range(500, 480, -1))
        self.assertLessEqual(len(changes), 100)

    def test_paths_have_the_order_of_the_daemon(self):
        self.open("path: ''")
        for path in ("a", "a/b", "a0", "\uffee", "😀", ""):
            self.call("kv.put", key=self.key(path), value=1)
            self.do(f"await m.put(p + '{path}', 1)")
        keys = self.do("await m.flush(); return m.list().map(({ key }) => key)")
        self.assertEqual(keys, [entry["key"] for entry in self.call("kv.list", path="")["entries"]])

    def test_counts_come_from_any_gateway(self):
        self.fill(range(5))
        self.a.down = True
        self.open(f"{TIMELINE}, gateways: ['{self.b.url}']")
        self.assertEqual(self.do("return m.count(['posts/'], { limit: 3 })"), [{"path": "posts/", "count": 3, "capped": True}])
        counts = self.do("return m.count([...Array(120).fill('posts/'), 'posts/0001'], { exact: true })")
        self.assertEqual([one["count"] for one in counts], [0] * 120 + [1])


class Writes(mirror_test.Case):
    def test_a_gateway_that_is_too_old_is_named_and_writes_wait(self):
        self.a.faults["gateway.describe"] = mirror_test.alter(lambda result: result.pop("features"))
        self.open()
        self.do("await m.put(p + 'a', 1)")
        self.wait("m.status.error.message.includes('Upgrade')")
        self.assertEqual((self.do("return [m.status.queued, m.status.loaded]"), self.stored()), ([1, False], {}))
        self.a.faults.clear()
        self.come_back()
        self.assertEqual(self.stored(), {"a": 1})

    def test_the_first_write_does_not_wait_for_the_first_sync(self):
        done = threading.Event()
        self.addCleanup(done.set)
        self.a.faults["channel.changes"] = lambda params, forward: (params["limit"] == 1 or done.wait()) and forward()
        self.open()
        self.assertEqual(self.do("await m.put(p + 'a', 1); await m.flush(); return [shown(), m.status.loaded]"), [{"a": 1}, False])
        self.assertEqual(self.stored(), {"a": 1})

    def test_a_second_device_is_given_the_private_list_that_it_replaces(self):
        self.open()
        author = self.do("await m.put(p + 'list', [...'abc'], { private: true }); await m.flush(); return me.export()")
        self.assertEqual(list(self.stored()["list"]["/"]), ["bytes"])
        self.origin, self.a.down = mirror_test.serve_client(self.stack), True
        self.open(before=f"await (await Author.import('{author}')).save()", listen=False)
        self.do("await m.put(p + 'list', ['d'], { private: true })")
        self.come_back()
        self.open(listen=False)
        self.wait("m.status.synced && m.get(p + 'list').private")
        merge = re.search(r"## A second device.*?```js(.*?)```", (REPO / "rpc-schema/typescript/browser.md").read_text(), re.DOTALL)[1]
        self.do(f"listen(); const mirror = m; {merge}")
        self.shows({"list": list("abcd")})
        self.do("await m.flush()")
        self.assertEqual((self.replaced(), list(self.stored()["list"])), ([list("abc")], ["/"]))

    def test_failed_writes_can_be_retried_and_discarded_under_a_new_prefix(self):
        self.call("gateway.open", write=True, record_bytes=300)
        self.open("user: 'ada', prefix: p + 'old/'")
        self.do("for (const name of 'ab') await m.put(p + 'old/' + name, name.repeat(400)); await m.flush()")
        self.a.down = True
        self.do("await m.put(p + 'old/c', 1)")
        self.open("user: 'ada', prefix: p + 'new/'")
        self.assertEqual(self.do("return m.writes().map(({ state, error }) => error?.kind ?? state)"), ["too_large", "too_large", "queued"])
        self.call("gateway.open", write=True, record_bytes=16384)
        done = self.do("const [a, b] = m.writes(); return Promise.all([m.retry(a.id), m.retry(a.id), m.discard(b.id), m.discard('none')])")
        self.come_back()
        self.wait("m.status.synced && !m.writes().length")
        self.assertEqual((done, self.stored()), ([True, False, True, False], {"a": "a" * 400, "c": 1}))

    def test_a_deletion_passes_writes_that_wait_for_the_daily_limit(self):
        self.call("gateway.open", write=True, record_bytes=1000, author_bytes=1000)
        self.open()
        self.do("for (const name of 'ab') await m.put(p + name, name.repeat(800))")
        self.wait("m.status.error.kind === 'rate_limited'")
        self.do("await m.delete(p + 'a')")
        wait_until(lambda: not self.stored())


class Private(mirror_test.Case):
    """A put over a private record stays private. Every value that must stay private starts with "secret"."""

    def tearDown(self):
        records = [base64.urlsafe_b64decode(params["record"] + "==") for params in self.a.sent("owned.relay")]
        super().tearDown()
        self.assertEqual([record for record in records if b"secret" in record], [])

    def public(self):
        self.come_back()
        return {name: value for name, value in self.stored().items() if isinstance(value, str)}

    def write_elsewhere(self, name):
        """The author's other device writes a private record."""
        record = self.do(f"""const key = p + "{name}";
                             return me.sign("{self.address}", key, await me.encrypt("{self.address}", key, "secret"))""")
        self.call("owned.relay", record=record)

    def test_only_private_false_publishes(self):
        self.open()
        self.do("for (const name of 'abcd') await m.put(p + name, 'secret', { private: true }); await m.flush()")
        self.a.down = True
        self.assertTrue(self.do("m.put(p + 'a', 'secret 2'); return m.get(p + 'a').private && m.writes()[0].private"))
        self.do("""await m.put(p + 'b', 'secret 2', { private: undefined, ttl_ms: 600_000 });
                   await m.put(p + 'c', 'open', { private: false });
                   await m.put(p + 'd', 'draft', { private: false }); await m.put(p + 'd', 'open');
                   await m.put(p + 'e', 'secret', { private: true }); await m.put(p + 'e', 'secret 2')""")
        self.assertEqual(self.public(), {"c": "open", "d": "open"})
        self.do("await m.put(p + 'c', 'edited')")
        self.assertEqual(self.public(), {"c": "edited", "d": "open"})
        self.shows({"a": "secret 2", "b": "secret 2", "c": "edited", "d": "open", "e": "secret 2"})

    def test_a_record_that_the_mirror_has_not_shown(self):
        self.a.down = True
        self.open()
        self.write_elsewhere("a")
        self.do("await m.put(p + 'a', 'secret 2')")
        self.assertEqual(self.public(), {})
        self.shows({"a": "secret 2"})

    def test_a_record_that_becomes_private_after_the_check(self):
        self.open()
        self.write_elsewhere("a")
        self.do("m.close()")
        self.origin = mirror_test.serve_client(self.stack)
        self.a.faults["kv.get"] = mirror_test.refuse("not_found")
        self.a.down = True
        self.open(before=f"await (await Author.import('{self.do('return me.export()')}')).save()")
        self.do("await m.put(p + 'a', 'late')")
        self.assertEqual(self.public(), {})
        self.shows({"a": "late"})

    def test_a_queued_write_of_another_tab(self):
        self.a.down = True
        self.open()
        first, second = self.browser.session, self.new_tab()
        self.open(before="delete BroadcastChannel.prototype.onmessage; globalThis.setInterval = () => {}")
        self.browser.session = first
        self.do("await m.put(p + 'a', 'secret', { private: true })")
        self.browser.session = second
        self.assertEqual(self.do("const before = shown(); await m.put(p + 'a', 'secret 2'); return before"), {})
        self.browser.session = first
        self.shows({"a": "secret 2"})
        self.assertEqual(self.public(), {})

    def test_a_rejected_private_write_and_a_retry(self):
        self.open()
        self.do("await m.put(p + 'a', 'secret'.repeat(5000), { private: true }); await m.flush(); await m.put(p + 'a', 'secret')")
        self.assertEqual(self.public(), {})
        self.a.faults["owned.relay"] = mirror_test.refuse("too_large")
        self.do("await m.put(p + 'b', 'old'); await m.put(p + 'a', 'open', { private: false }); await m.flush()")
        self.a.faults.clear()
        self.write_elsewhere("b")
        self.wait("m.get(p + 'b')")
        self.do("for (const { id } of m.writes()) await m.retry(id)")
        self.assertEqual(self.public(), {"a": "open"})
        self.shows({"a": "open", "b": "old"})

    def test_an_encrypted_value_is_not_encrypted_twice(self):
        self.open()
        for value in ("secret", "secret 2"):
            self.do(f"await m.put(p + 'a', await me.encrypt('{self.address}', p + 'a', '{value}')); await m.flush()")
            self.shows({"a": value})


if __name__ == "__main__":
    unittest.main()
