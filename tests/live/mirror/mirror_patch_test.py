"""A mirror's `patch` in a real browser, compared with the daemon's `doc.patch`.

Run it when you change `rpc-schema/typescript`.
"""

import json
import random
import unittest
from collections.abc import Callable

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


class OneDocument(mirror_test.Case):
    TYPE = "doc"

    def start(self, **fields: object) -> None:
        self.call("doc.put", id="a", value=fields)
        self.open()
        self.do("await m.loaded()")

    def theirs(self, **fields: object) -> None:
        self.call("doc.patch", id="a", patch=fields)

    def hold(self, method: str) -> None:
        self.a.faults[method] = mirror_test.refuse("rate_limited", retry_ms=100)

    def attempt(self, patch: str) -> None:
        """Queues a patch that may have arrived, so that no later one is combined with it."""
        self.hold("doc.patch")
        self.do(f"await m.patch('a', {patch})")
        wait_until(lambda: self.a.sent("doc.patch"))

    def conflicts(self) -> list[object]:
        patches: list[object] = self.do("return m.writes().map(({ state, patch }) => (state === 'conflict' ? patch : state))")
        return patches

    def finish(self, value: object, conflicts: list[object]) -> None:
        """Sends the queue. `value` is the document that must result, or None."""
        self.a.faults.clear()
        self.come_back()
        stored = {entry["id"]: entry["value"] for entry in self.call("doc.list")["entries"]}
        self.assertEqual((stored.get("a"), self.conflicts(), self.replaced()), (value, conflicts, []))


class Unseen(OneDocument):
    """A patch is a conflict if it would overwrite a part that the mirror did not show."""

    def test_which_changes_conflict(self) -> None:
        seen = {"s": 0, "t": 0, "n": {"x": 0, "y": 0}, "l": [0], "link": LINK}
        cases = {  # The mirror's patches, the other member's patch, and whether they conflict.
            "same field": ([{"s": 1}], {"s": 2}, True),
            "other field": ([{"s": 1, "link": 1, "l": [1]}], {"t": 2}, False),
            "equal value": ([{"s": 1, "l": [1]}], {"s": 1, "l": [1]}, False),
            "old value again": ([{"s": 0}], {"s": 2}, True),
            "new field": ([{"constructor": 1}], {"constructor": 2}, True),
            "only my new field": ([{"constructor": {"__proto__": 1}}], {"t": 2}, False),
            "I remove": ([{"s": None}], {"s": 2}, True),
            "they remove": ([{"s": 1}], {"s": None}, True),
            "both remove": ([{"s": None}], {"s": None}, False),
            "array": ([{"l": [1]}], {"l": [0, 2]}, True),
            "nested": ([{"n": {"x": 1}}], {"n": {"x": 2}}, True),
            "nested sibling": ([{"n": {"x": 1}}], {"n": {"y": 2}}, False),
            "both create an object": ([{"o": {"x": 1}}], {"o": {"y": 2}}, False),
            "I remove the parent": ([{"n": None}], {"n": {"z": 2}}, True),
            "I remove the rest": ([{"n": None}], {"n": {"x": None}}, False),
            "they remove the parent": ([{"n": {"z": 1}}], {"n": None}, True),
            "they replace the parent": ([{"n": {"x": 1}}], {"n": 2}, True),
            "they make an object": ([{"s": 1}], {"s": {}}, True),
            "empty patch": ([{"n": {}}], {"n": {"x": 2}}, False),
            "combined": ([{"s": 1}, {"s": 3}, {"n": {"x": 1}}, {"n": None}], {"t": 2}, False),
            "combined, first field": ([{"s": 1}, {"t": 1}, {"s": 3}], {"s": 2}, True),
            "not combined": ([{"n": None}, {"n": {"x": 1}}, {"n": {"x": 3}}], {"t": 2}, False),
        }
        for key in cases:
            self.call("doc.put", id=key, value=seen)
        self.start()
        self.a.down = True
        for key, (mine, theirs, _) in cases.items():
            self.do(f"for (const patch of fromJson(JSON.parse({json.dumps(json.dumps(mine))}))) await m.patch('{key}', patch)")
            self.call("doc.patch", id=key, patch=theirs)
        theirs_alone = {key: self.call("doc.get", id=key)["value"] for key, (_, _, conflicts) in cases.items() if conflicts}
        self.open()
        self.come_back()
        keys = self.do("return m.writes().map(({ key }) => key)")
        self.assertEqual({key: self.call("doc.get", id=key)["value"] for key in keys}, theirs_alone)

    def test_a_conflict_waits_for_a_subscriber_and_is_retried_as_a_patch(self) -> None:
        self.start(s=0, t=0)
        self.a.down = True
        self.do("await m.patch('a', { s: 1 })")
        self.theirs(s=2, t=2)
        self.open(listen=False)
        self.come_back()
        self.open()
        self.wait("reports('conflict').length")
        self.assertEqual(
            self.do("return [events.filter(({ type }) => type === 'conflict'), shown()]"),
            [[{"type": "conflict", "key": "a", "value": {"s": 1, "t": 0}, "patch": {"s": 1}}], {"a": {"s": 2, "t": 2}}],
        )
        self.do("await m.retry(m.writes()[0].id)")
        self.finish({"s": 1, "t": 2}, [])

    def test_a_conflict_can_be_retried_under_another_prefix(self) -> None:
        self.start(s=0)
        self.a.down = True
        self.do("await m.patch('a', { s: 1 })")
        self.theirs(s=2)
        self.finish({"s": 2}, [{"s": 1}])
        self.open("prefix: 'b'")
        self.do("await m.retry(m.writes()[0].id)")
        self.wait("!m.status.queued")
        self.finish({"s": 1}, [])

    def test_no_patch_brings_a_deleted_document_back(self) -> None:
        self.start(s=0, t=0)
        self.attempt("{ u: 1 }")
        self.call("doc.del", id="a")
        self.wait("!('s' in m.get('a').value)")
        self.do("await m.patch('a', { t: 1 })")
        self.finish(None, [{"u": 1}, {"t": 1}])

    def test_the_writes_that_build_on_a_conflict_overwrite_nothing(self) -> None:
        self.start(s=0, t=0)
        self.attempt("{ s: 1 }")
        self.do("await m.patch('a', { t: 1 }); await m.put('a', { ...m.get('a').value, u: 1 }); await m.patch('a', { s: 3 })")
        self.theirs(s=2)
        self.finish({"s": 2, "t": 1}, [{"s": 1}, None, {"s": 3}])

    def test_creating_a_document_is_no_conflict(self) -> None:
        self.start(s=0)
        self.a.down = True
        self.do("await m.delete('a'); await m.patch('a', { n: { x: 1 } }); await m.patch('a', { n: { y: 1 } })")
        self.finish({"n": {"x": 1, "y": 1}}, [])

    def test_a_mirror_that_has_not_loaded_has_seen_nothing(self) -> None:
        self.theirs(s=2)
        self.a.down = True
        self.open()
        self.do("await m.patch('a', { s: 1 })")
        self.finish({"s": 2}, [{"s": 1}])

    def test_a_change_that_was_shown_between_two_patches_is_seen(self) -> None:
        self.start(s=0, t=0)
        self.hold("doc.get")
        self.do("await m.patch('a', { s: 1 })")
        self.theirs(t=2)
        self.wait("m.get('a').value.t === 2")
        self.do("await m.patch('a', { t: 1 })")
        self.finish({"s": 1, "t": 1}, [])

    def test_a_change_that_a_queued_patch_hides_is_not_seen(self) -> None:
        self.start(s=0, t=0)
        self.hold("doc.get")
        self.do("await m.patch('a', { s: 1 })")
        self.theirs(s=2, t=2)
        self.wait("m.get('a').value.t === 2")
        self.do("await m.patch('a', { s: 3 })")
        self.finish({"s": 2, "t": 2}, [{"s": 3}])

    def test_the_patch_of_another_tab_is_its_own(self) -> None:
        self.start(s=0)
        first, second = self.browser.session, self.new_tab()
        self.open(before="BroadcastChannel.prototype.addEventListener = () => {}; delete BroadcastChannel.prototype.onmessage")
        self.browser.session = first
        self.do("await m.patch('a', { s: 1 }); await m.flush()")
        self.browser.session = second
        self.assertEqual(self.do("const { s } = m.get('a').value; await m.patch('a', { s: 2 }); return s"), 0)
        self.browser.session = first
        self.wait("m.get('a').value.s === 2")
        self.finish({"s": 2}, [])

    def test_a_repeated_patch_that_had_arrived_is_no_conflict(self) -> None:
        self.start(s=0)
        self.a.faults["doc.patch"] = mirror_test.lose_response(self.a)
        self.do("await m.patch('a', { s: 1 })")
        wait_until(lambda: self.a.down)
        self.theirs(s=3)
        self.open()
        self.finish({"s": 3}, [])

    def test_a_repeated_patch_that_had_not_arrived_is_checked_again(self) -> None:
        self.start(s=0)
        self.attempt("{ s: 1 }")
        self.theirs(s=2)
        self.finish({"s": 2}, [{"s": 1}])

    def test_a_patch_that_outlasts_its_idempotency_key_is_no_conflict(self) -> None:
        def forgotten(params: object, forward: Callable[[], object]) -> object:
            del self.a.faults["doc.patch"]
            return mirror_test.refuse("other_version")(params, forward)

        self.start(s=0)
        self.a.faults["doc.patch"] = mirror_test.lose_response(self.a)
        self.do("await m.patch('a', { s: 1 })")
        wait_until(lambda: self.a.down)
        self.a.faults["doc.patch"] = forgotten
        self.open()
        self.come_back()
        self.finish({"s": 1}, [])

    def test_a_document_that_keeps_changing_is_never_patched_unchecked(self) -> None:
        def interfere(params: dict[str, object], forward: Callable[[], object]) -> object:
            if params["id"] == "a":
                self.theirs(t=len(self.a.sent("doc.patch")))
            return forward()

        self.start(s=0)
        self.a.faults["doc.patch"] = interfere
        self.do("await m.patch('a', { s: 1 }); await m.patch('b', { s: 1 })")
        self.wait("m.status.error?.kind === 'other_version' && m.status.queued === 1")
        self.assertEqual([self.call("doc.get", id=key)["value"]["s"] for key in "ab"], [0, 1])
        self.a.faults.clear()
        self.come_back()
        self.assertEqual((self.call("doc.get", id="a")["value"]["s"], self.conflicts()), (1, []))

    def test_the_value_under_a_rejected_patch_was_seen(self) -> None:
        self.start(s=0, t=0)
        self.attempt("{ s: 1, t: 1 }")
        self.do("await m.patch('a', { s: 3 })")
        self.theirs(t=2)
        refuse = mirror_test.refuse("too_large")
        self.a.faults["doc.patch"] = lambda params, forward: refuse(params, forward) if "t" in params["patch"] else forward()
        self.do("await m.flush()")
        self.finish({"s": 3, "t": 2}, ["rejected"])

    def test_the_value_under_a_discarded_patch_was_seen(self) -> None:
        self.start(s=0)
        self.attempt("{ s: 1 }")
        self.do("await m.patch('a', { s: 3 }); await m.discard(m.writes()[0].id)")
        self.finish({"s": 3}, [])

    def test_the_value_under_a_discarded_put_was_seen(self) -> None:
        self.start(s=LINK, t=0)
        self.a.down = True
        self.do("await m.put('a', { s: 1 }); await m.patch('a', { s: 3 }); await m.discard(m.writes()[0].id)")
        self.theirs(t=2)
        self.finish({"s": 3, "t": 2}, [])

    def test_a_patch_waits_for_a_read_that_may_succeed_later(self) -> None:
        self.start(s=0)
        self.hold("doc.get")
        self.do("await m.patch('a', { s: 1 })")
        self.wait("m.status.error?.kind === 'rate_limited'")
        self.theirs(s=2)
        self.finish({"s": 2}, [{"s": 1}])

    def test_a_patch_is_rejected_if_the_read_is_refused_for_good(self) -> None:
        self.start(s=0)
        self.a.faults["doc.get"] = mirror_test.refuse("too_large")
        self.do("await m.patch('a', { s: 1 }); await m.flush()")
        self.finish({"s": 0}, ["rejected"])


class Order(OneDocument):
    """No retry undoes a write that was made on top of the failed one."""

    def conflict(self, script: str) -> None:
        self.start(n={"x": 0, "y": 0})
        self.a.down = True
        self.do(script)
        self.theirs(n={"x": 2})

    def retry(self, *indexes: int) -> list[bool]:
        """Retries these entries of `writes()`, and sends each before the next."""
        done: list[bool] = self.do(f"""const all = m.writes(), done = [];
            for (const at of {list(indexes)}) {{ done.push(await m.retry(all[at].id)); await m.flush(); }}
            return done""")
        return done

    def test_the_patches_that_build_on_a_conflict_fail_with_it(self) -> None:
        patches = [{"n": None}, {"n": {"z": 1}, "o": None}, {"o": {"x": 1}, "p": None}]
        self.conflict(f"for (const patch of {json.dumps(patches)}) await m.patch('a', patch)")
        self.finish({"n": {"x": 2, "y": 0}}, list(patches))
        self.assertEqual(self.retry(2, 1, 0, 2, 1, 2), [False, False, True, False, True, True])
        self.finish({"n": {"z": 1}, "o": {"x": 1}}, [])

    def test_a_patch_of_a_sibling_field_is_sent(self) -> None:
        self.start(n={"x": 0})
        self.attempt("{ n: { x: 1 } }")
        self.do("await m.patch('a', { n: { y: 1 } })")
        self.theirs(n={"x": 2})
        self.finish({"n": {"x": 2, "y": 1}}, [{"n": {"x": 1}}])
        self.assertEqual(self.retry(0), [True])
        self.finish({"n": {"x": 1, "y": 1}}, [])

    def test_a_patch_fails_with_a_put(self) -> None:
        self.conflict("await m.put('a', { s: 1 }); await m.patch('a', { t: 1 })")
        self.finish({"n": {"x": 2, "y": 0}}, [None, {"t": 1}])
        self.assertEqual(self.retry(0, 1), [True, True])
        self.finish({"s": 1, "t": 1}, [])

    def test_a_patch_fails_with_a_deletion_and_can_be_retried_without_it(self) -> None:
        self.conflict("await m.delete('a'); await m.patch('a', { t: 1 })")
        self.finish({"n": {"x": 2, "y": 0}}, [None, {"t": 1}])
        self.do("await m.discard(m.writes()[0].id)")
        self.assertEqual(self.retry(0), [True])
        self.finish({"n": {"x": 2, "y": 0}, "t": 1}, [])

    def test_the_order_outlasts_a_second_conflict(self) -> None:
        self.conflict("await m.patch('a', { n: { x: 1 } }); await m.put('a', { s: 1 })")
        self.finish({"n": {"x": 2, "y": 0}}, [{"n": {"x": 1}}, None])
        self.a.down = True
        self.do("await m.retry(m.writes()[0].id); await m.patch('a', { t: 1 })")
        self.theirs(n={"x": 3})
        self.finish({"n": {"x": 3, "y": 0}}, [None, {"n": {"x": 1}, "t": 1}])
        self.assertEqual(self.retry(0, 1, 0), [False, True, True])
        self.finish({"s": 1}, [])

    def test_a_tab_that_has_not_learned_of_the_conflict_builds_on_it(self) -> None:
        self.conflict("await m.put('a', { s: 1 })")
        first, second = self.browser.session, self.new_tab()
        self.open(before="BroadcastChannel.prototype.addEventListener = () => {}; delete BroadcastChannel.prototype.onmessage")
        self.browser.session = first
        self.finish({"n": {"x": 2, "y": 0}}, [None])
        self.browser.session = second
        self.assertEqual(self.do("const { value } = m.get('a'); await m.patch('a', { t: 1 }); return value"), {"s": 1})
        self.browser.session = first
        self.wait("m.status.failed === 2")
        self.finish({"n": {"x": 2, "y": 0}}, [None, {"t": 1}])

    def test_a_listed_conflict_holds_up_no_new_patch(self) -> None:
        self.conflict("await m.put('a', { s: 1 })")
        self.finish({"n": {"x": 2, "y": 0}}, [None])
        self.do("await m.patch('a', { n: 1 })")
        self.finish({"n": 1}, [None])

    def test_a_rejected_write_is_not_retried_over_the_patch_that_followed_it(self) -> None:
        self.conflict("await m.patch('a', { s: null }); await m.patch('a', { s: { x: 1 } })")
        refuse = mirror_test.refuse("too_large")
        self.a.faults["doc.patch"] = lambda params, forward: forward() if params["patch"]["s"] else refuse(params, forward)
        self.come_back()
        self.a.faults.clear()
        self.assertEqual(self.retry(0), [False])
        self.finish({"n": {"x": 2, "y": 0}, "s": {"x": 1}}, ["rejected"])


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
