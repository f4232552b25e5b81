"""What apps build on mirrors, in a real browser: timelines, counts, private values, a second device and failed writes.

Run it when you change `rpc-schema/typescript`.
"""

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


if __name__ == "__main__":
    unittest.main()
