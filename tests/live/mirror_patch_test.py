"""A mirror's `patch` in a real browser, compared with the daemon's `doc.patch`.

Run it when you change `rpc-schema/typescript`.
"""

import json
import random
import unittest

import mirror_test
from daemon import wait_until

NAMES = ("a", "b", "__proto__", "constructor")
LINK = {"/": "bafyreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy"}
LEAVES = (None, None, 0, 1.5, "", False, [], [None, {"a": None}], {}, {"/": {"bytes": "AQI"}}, LINK)


def random_object(rng: random.Random, depth: int = 2) -> dict[str, object]:
    names = rng.sample(NAMES, rng.randrange(4))
    return {name: random_object(rng, depth - 1) if depth and rng.random() < 0.5 else rng.choice(LEAVES) for name in names}


class Patches(mirror_test.Case):
    TYPE = "doc"

    def documents(self) -> dict[str, object]:
        return {change["id"]: change["value"] for change in self.call("channel.changes", limit=1000)["changes"]}

    def go_offline(self) -> None:
        self.open()
        self.do("await m.loaded()")
        self.a.down = True

    def test_the_view_and_the_sent_patches_give_the_result_of_the_daemon(self) -> None:
        rng = random.Random(1)
        patches = {str(number): [random_object(rng) for _ in range(rng.randint(1, 4))] for number in range(60)}
        for key in list(patches)[10:]:
            value = random_object(rng)
            for start in ("daemon/", "mirror/"):
                self.call("doc.put", id=start + key, value=value)
        for key, some in patches.items():
            for patch in some:
                self.call("doc.patch", id=f"daemon/{key}", patch=patch)
        expected = {key: self.call("doc.get", id=f"daemon/{key}")["value"] for key in patches}
        self.go_offline()
        self.do(f"""for (const [key, some] of Object.entries(fromJson(JSON.parse({json.dumps(json.dumps(patches))}))))
                      await Promise.all(some.map((patch) => m.patch("mirror/" + key, patch)))""")
        shown = "return JSON.stringify(Object.fromEntries(m.list({ prefix: 'mirror/' }).map(({ key, value }) => [key.slice(7), toJson(value)])))"
        self.assertEqual(json.loads(self.do(shown)), expected)
        self.open()
        self.assertEqual(json.loads(self.do(shown)), expected)
        self.come_back()
        stored = self.documents()
        self.assertEqual({key: stored[f"mirror/{key}"] for key in patches}, expected)

    def test_a_queued_patch_is_shown_over_the_changes_of_others_and_keeps_them(self) -> None:
        self.call("doc.put", id="a", value={"done": False, "title": "milk"}, ttl_ms=3_600_000)
        expires_ms = self.call("doc.get", id="a")["expires_ms"]
        self.a.faults["doc.patch"] = mirror_test.refuse("not_permitted")
        self.open()
        self.do("await m.loaded(); await m.patch('a', { done: true })")
        self.call("doc.patch", id="a", patch={"title": "oat milk"})
        self.shows({"a": {"done": True, "title": "oat milk"}})
        self.assertEqual(
            self.do("return [m.get('a').pending, m.get('a').expires_ms, m.writes()[0].patch]"), [True, expires_ms, {"done": True}]
        )
        self.do("await m.put('a', { ...m.get('a').value, n: 1 }); await m.patch('a', { n: 2 })")
        self.a.faults.clear()
        self.open()
        self.do("await m.flush()")
        self.assertEqual((self.documents(), self.do("return m.writes()")), ({"a": {"done": True, "title": "oat milk", "n": 2}}, []))

    def test_unsent_patches_are_sent_as_one(self) -> None:
        self.a.down = True
        self.open()
        self.do("for (let n = 1; n <= 20; n++) await m.patch('a', { n, [n % 2]: n })")
        self.come_back()
        self.assertEqual([params["patch"] for params in self.a.sent("doc.patch")], [{"n": 20, "0": 20, "1": 19}])

    def test_a_lost_response_is_no_second_write(self) -> None:
        self.open()
        self.a.faults["doc.patch"] = mirror_test.lose_response(self.a)
        self.do("await m.loaded(); await m.patch('a', { n: 1 })")
        wait_until(lambda: self.a.down)
        self.call("doc.patch", id="a", patch={"n": 9})
        self.do("await m.patch('a', { done: true })")
        self.come_back()
        self.assertEqual(self.documents(), {"a": {"n": 9, "done": True}})

    def test_a_rejected_patch_outlasts_other_patches_and_is_retried_as_a_patch(self) -> None:
        self.a.faults["doc.patch"] = mirror_test.refuse("too_large")
        self.open()
        self.do("await m.patch('a', { n: 1 }); await m.flush()")
        self.a.faults.clear()
        self.assertEqual(self.do("return events.find(({ type }) => type === 'rejected').patch"), {"n": 1})
        self.do("await m.patch('a', { done: true }); await m.flush(); await m.retry(m.writes()[0].id); await m.flush()")
        self.assertEqual(self.documents(), {"a": {"n": 1, "done": True}})

    def test_only_objects_are_patches(self) -> None:
        self.open()
        errors = self.do("return Promise.all([null, 1, [], new Uint8Array(1)].map((one) => m.patch('a', one).catch(({ name }) => name)))")
        self.assertEqual((errors, self.do("return m.writes()")), (["TypeError"] * 4, []))


class Kv(mirror_test.Case):
    TYPE = "kv"

    def test_a_patch_is_refused_as_soon_as_the_type_is_known(self) -> None:
        self.a.down = True
        self.open()
        self.do("await m.patch('a', { n: 1 })")
        self.come_back()
        self.do("await m.loaded()")
        self.assertEqual((self.reports("rejected"), self.stored()), ([["a", "invalid_request"]], {}))
        self.assertIn("only a doc channel", self.do("return m.patch('a', {}).catch(({ message }) => message)"))


if __name__ == "__main__":
    unittest.main()
