"""Authors and mirrors in a real browser: reloads, tabs, outages, conflicts, wrong clocks, moderation, and gateways that lie.

Run it when you change `rpc-schema/typescript`.
"""

import contextlib
import json
import threading
import time
import unittest

import fixtures
from browser import PROGRAM
from daemon import REPO, Daemon, wait_until
from kubo_nodes import free_port
from mirror_page import Gateway, Tabs, serve_client

VECTORS = json.loads((REPO / "rpc-schema/vectors/records.json").read_text())
HELPERS = """
globalThis.events = [];
globalThis.listen = () => m.subscribe((event) => events.push(event));
globalThis.reports = (type) => events.filter((event) => event.type === type).map(({ key, value, error }) => [key.split("/").at(-1), error?.kind ?? value]);
globalThis.shown = () => Object.fromEntries(m.list().map(({ key, value }) => [key.split("/").at(-1), value]));
"""


def refuse(kind, **data):
    return lambda params, forward: {"error": {"code": 1, "message": "Scripted.", "data": {"kind": kind, **data}}}


def alter(change):
    """A fault that passes each result through `change`."""

    def fault(params, forward):
        response = forward()
        change(response["result"])
        return response

    return fault


def lose_response(gateway):
    """A fault that carries the call out and then takes the gateway down."""

    def fault(params, forward):
        forward()
        gateway.faults.clear()
        gateway.down = True

    return fault


@unittest.skipUnless(PROGRAM, "needs a browser")
class Case(unittest.TestCase):
    """Each test has its own channel, and its own origin and thus storage."""

    TYPE = "owned"

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder, cls.port = fixtures.temporary_folder(stack), free_port()
        cls.daemon = stack.enter_context(Daemon(cls.folder / "d", extra=["--http", f"127.0.0.1:{cls.port}"]))
        cls.token = cls.daemon.call("token.add", name="x", role="write")["token"]
        cls.browser = Tabs(cls.folder / "profile")
        stack.callback(cls.browser.close)

    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.name = self._testMethodName[:60]
        self.address = self.daemon.call("channel.create", name=self.name, type=self.TYPE, public=True)["address"]
        if self.TYPE == "owned":
            self.call("gateway.open", write=True)
        self.origin, self.a, self.b = serve_client(self.stack), Gateway(self.stack, self.port), Gateway(self.stack, self.port)
        self.do, self.wait, self.tabs = self.browser.do, self.browser.wait, set()
        self.browser.seen.clear()
        self.new_tab()

    def tearDown(self):
        while self.tabs:
            self.close_tab(next(iter(self.tabs)))
        self.assertEqual(self.browser.seen, [], "uncaught exceptions")

    def call(self, method, **params):
        return self.daemon.call(method, channel=self.address, **params)

    def new_tab(self):
        self.tabs.add(self.browser.new_tab(self.origin))
        return self.browser.session

    def close_tab(self, tab):
        self.browser.session = tab
        self.browser.close_tab()
        self.tabs.remove(tab)

    def open(self, options="", listen=True, before=""):
        """Loads the page again, and opens the mirror `m`. `me` is its author. One with a token has the user "ada"."""
        self.browser.load(self.origin)
        client, identity = ("{}", "author: me,") if self.TYPE == "owned" else (json.dumps({"token": self.token}), "user: 'ada',")
        self.do(f"""{HELPERS} {before}; globalThis.me = await Author.load(); globalThis.p = me.prefix;
                    globalThis.m = await new Client("{self.a.url}", {client}).mirror("{self.address}", {{ {identity} {options} }});
                    {"listen()" if listen else ""}""")

    def shows(self, expected):
        self.wait(f"JSON.stringify(shown()) === JSON.stringify({json.dumps(expected)})")

    def reports(self, kind):
        return self.do(f"return reports('{kind}')")

    def replaced(self):
        return self.do("return events.filter(({ replaced }) => replaced).map(({ replaced }) => replaced.value)")

    def stored(self, daemon=None):
        entries = (daemon or self.daemon).call("kv.list", channel=self.address)["entries"]
        return {entry["key"].split("/")[-1]: entry["value"] for entry in entries}

    def come_back(self):
        self.a.down = False
        self.do("dispatchEvent(new Event('online')); await m.flush()")


class Owned(Case):
    def sign(self, name, value, address=None, **options):
        """A record by a stranger, who is the same throughout a test."""
        return self.do(f"""const other = await Author.load("other");
                           return other.sign("{address or self.address}", other.prefix + "{name}", {value}, {json.dumps(options)})""")

    def post(self, name, value, **options):
        self.call("owned.relay", record=self.sign(name, value, **options))

    def both(self):
        return f"gateways: ['{self.b.url}']"

    def idle(self):
        """Returns once the mirror has had every chance to send what it wants to."""
        for number in range(3):
            marker = f"{time.monotonic()}-{number}"
            self.call("kv.put", key="marker", value=marker)
            self.wait(f"m.get('marker')?.value === '{marker}'")
        self.call("kv.del", key="marker")
        self.wait("!m.get('marker')")

    def test_tabs_that_start_together_get_one_key(self):
        dids = self.do("return (await Promise.all([1, 2, 3, 4].map(() => Author.load()))).map((one) => one.did)")
        self.new_tab()
        self.assertEqual(set(dids), {self.do("return (await Author.load()).did")})
        alice = VECTORS["authors"]["alice"]
        self.do(f"await (await Author.import('{alice['export']}')).save()")
        self.open()
        self.assertEqual(self.do("return me.did"), alice["did"])

    def test_the_browser_agrees_with_the_vectors(self):
        verified = self.do(f"""const {{ address, valid, invalid }} = {json.dumps(VECTORS)};
            return Promise.all([...valid, ...invalid].map(({{ name, record }}) => verifyRecord(address, record).then(() => name, () => null)))""")
        self.assertEqual([name for name in verified if name], [one["name"] for one in VECTORS["valid"]])

    def test_reads_and_writes(self):
        self.post("theirs", 1)
        self.call("kv.put", key="motd", value="hello")
        self.open()
        self.assertEqual(self.do("await m.loaded(); return shown()"), {"motd": "hello", "theirs": 1})
        self.assertEqual(
            self.do("m.put(p + 'a', null); const { value, pending, author } = m.get(p + 'a'); return [value, pending, author === me.did]"),
            [None, True, True],
        )
        self.do("m.put(p + 'a', 2); m.put(p + 'b', 3); m.delete(p + 'b'); await m.flush()")
        self.assertEqual(self.stored(), {"motd": "hello", "theirs": 1, "a": 2})
        self.assertEqual(self.do("return m.list({ prefix: p }).map(({ value, pending }) => [value, pending])"), [[2, False]])
        self.assertEqual(
            self.do("return m.status"), {"online": True, "gateway": self.a.url, "queued": 0, "loaded": True, "failed": 0, "synced": True}
        )
        self.assertTrue(self.do("return events.some((event) => event.type === 'change' && event.keys.includes('motd'))"))
        self.assertIn("must start with", self.do("return m.put('motd', 1).catch((error) => error.message)"))
        self.assertEqual(self.a.tokens, {None})

    def test_offline_writes_survive_a_reload(self):
        self.post("theirs", 1)
        self.open()
        self.do("await m.loaded()")
        self.a.down = True
        self.do("await m.put(p + 'a', 1); await m.put(p + 'a', 2)")
        self.open()
        self.assertEqual(self.do("return [shown(), m.status.queued]"), [{"theirs": 1, "a": 2}, 1])
        self.wait("m.status.error && !m.status.online")
        self.come_back()
        self.assertEqual(self.stored(), {"theirs": 1, "a": 2})

    def test_one_tab_syncs_and_another_takes_over(self):
        self.open()
        self.do("await m.loaded()")
        first, second = self.browser.session, self.new_tab()
        self.open()
        self.wait("m.status.online")
        self.do("await m.put(p + 'a', 1); await m.flush()")
        self.browser.session = first
        self.shows({"a": 1})
        self.assertEqual((len(self.a.sent("gateway.describe")), len(self.a.sent("owned.relay"))), (1, 1))
        self.close_tab(first)
        self.browser.session = second
        self.do("await m.put(p + 'a', 2); await m.flush()")
        self.assertEqual((self.stored(), len(self.a.sent("owned.relay"))), ({"a": 2}, 2))

    def test_a_reset_keeps_the_queue_and_never_shows_a_partial_copy(self):
        for name in "abc":
            self.post(name, 1)
        self.a.faults["owned.relay"] = refuse("overloaded")
        self.open()
        self.do("await m.loaded(); await m.put(p + 'mine', 1); globalThis.sizes = new Set(); m.subscribe(() => sizes.add(m.list().length))")
        content = self.call("channel.changes", records=True)
        a, b, _ = sorted(content["changes"], key=lambda change: change["key"])
        pages = {
            content["at"]: {"changes": [], "at": "page 1", "more": True, "anew": True},
            "page 1": {"changes": [a], "at": "page 2", "more": True, "anew": False},
            "page 2": {"changes": [b], "at": "page 3", "more": False, "anew": False},
            "page 3": {"changes": [], "at": "page 3", "more": False, "anew": False},
        }
        self.a.faults["channel.changes"] = lambda params, forward: {"result": pages.get(params.get("since"), pages[content["at"]])}
        self.wait("!m.list().some(({ key }) => key.endsWith('/c'))")
        self.assertEqual(self.do("return [shown(), Math.min(...sizes), m.status.queued]"), [{"a": 1, "b": 1, "mine": 1}, 3, 1])
        self.assertTrue(self.do("return events.findLast(({ type }) => type === 'change').keys.every((key) => key.endsWith('/c'))"))

    def test_forged_records_are_dropped_and_reported(self):
        for name in ("altered", "foreign", "moved", "unsigned", "good"):
            self.post(name, 1)
        foreign, moved = self.sign("foreign", 2, VECTORS["address"]), self.sign("elsewhere", 2)

        def forge(page):
            for change in page["changes"]:
                name, record = change["key"].split("/")[-1], change.pop("record")
                altered = record[:-20] + ("A" if record[-20] != "A" else "B") + record[-19:]
                change.update(
                    {
                        "altered": {"record": altered},
                        "foreign": {"record": foreign},
                        "moved": {"record": moved},
                        "unsigned": {"value": 2},
                        "good": {"record": record, "value": 2, "writer": "did:key:other"},
                    }[name]
                )

        self.a.faults["channel.changes"] = alter(forge)
        self.open()
        self.assertEqual(
            self.do("await m.loaded(); return [shown(), m.list()[0].author === (await Author.load('other')).did]"), [{"good": 1}, True]
        )
        self.assertEqual(sorted(name for name, _ in self.reports("invalid")), ["altered", "foreign", "moved", "unsigned"])

    def test_a_forging_gateway_is_left(self):
        self.post("a", 1)
        self.a.faults["channel.changes"] = alter(lambda page: [change.pop("record") for change in page["changes"]])
        self.open(self.both())
        self.shows({"a": 1})
        self.wait(f"m.status.gateway === '{self.b.url}'")

    def test_an_invalid_position_does_not_lock_the_mirror_out(self):
        self.a.faults["channel.changes"] = lambda params, forward: {"result": {"changes": [], "at": "?", "more": False, "anew": True}}
        self.post("a", 1)
        self.open(self.both())
        self.do("await m.loaded()")
        self.a.down = True
        self.shows({"a": 1})

    def test_a_gateway_cannot_substitute_the_channel_or_its_type(self):
        for lie, message in (({"address": VECTORS["address"]}, "another channel"), ({"type": "kv"}, "expects owned")):
            self.a.faults["gateway.describe"] = alter(lambda result, lie=lie: result.update(lie))
            self.open()
            self.wait(f"m.status.error.message.includes('{message}')")
        self.assertEqual(self.a.sent("channel.changes"), [])

    def test_a_gateway_that_fails_or_withholds_writes_is_left(self):
        faults = (
            refuse("not_permitted"),
            refuse("no_write_role"),
            refuse("rate_limited", retry_ms=3_600_000),
            lambda params, forward: None,
            lambda params, forward: {"result": {"status": "stored", "time_ms": 1}},
        )
        for number, fault in enumerate(faults):
            with self.subTest(number):
                self.a.faults["owned.relay"] = fault
                self.open(f"{self.both()}, prefix: p + {number}")
                self.do(f"await m.loaded(); await m.put(p + {number}, 1)")
                wait_until(lambda number=number: str(number) in self.stored())
                self.wait(f"m.status.gateway === '{self.b.url}' && !m.status.queued")
                self.assertEqual(self.reports("rejected"), [])
        self.a.down = True
        self.open(self.both())
        self.assertEqual(self.do("await m.loaded(); return m.list().length"), len(faults))

    def test_refusals_and_superseded_writes_are_reported(self):
        self.call("gateway.open", write=True, record_bytes=300)
        self.a.down = True
        self.open(listen=False)
        self.do("await m.put(p + 'large', 'x'.repeat(400)); await m.put(p + 'old', 1); await m.put(p + 'fine', 1)")
        self.call("owned.relay", record=self.do(f"return me.sign('{self.address}', p + 'old', 2, {{ time_ms: Date.now() + 60_000 }})"))
        self.come_back()
        self.open()
        self.wait("reports('conflict').length")
        self.assertEqual((self.reports("rejected"), self.reports("conflict")), ([["large", "too_large"]], [["old", 1]]))
        self.do("await m.put(p + 'old', 3); await m.flush()")  # It must be signed later than the record that is ahead.
        self.assertEqual(self.stored(), {"fine": 1, "old": 3})

    def test_rate_limits_delay_writes(self):
        times = []

        def limit(params, forward):
            times.append(time.monotonic())
            return refuse("rate_limited", retry_ms=700)(params, forward) if len(times) == 1 else forward()

        self.a.faults["owned.relay"] = limit
        self.open(self.both())
        self.do("m.put(p + 'a', 1); m.put(p + 'b', 2); await m.flush()")
        self.assertEqual((self.stored(), len(times), self.b.calls), ({"a": 1, "b": 2}, 3, []))
        self.assertGreater(times[1] - times[0], 0.6)  # A busy machine only makes it longer.

    def test_wrong_clocks(self):
        for hours in (5, -5):
            self.a.down = True
            self.open(before=f"const now = Date.now; Date.now = () => now() + {hours} * 3_600_000")
            self.do(f"for (const value of [0, {hours}]) await m.put(p + 'a', value, {{ ttl_ms: 600_000 }})")
            self.come_back()
            self.assertEqual((self.stored(), self.do("return shown()")), ({"a": hours}, {"a": hours}))
        self.do("const now = Date.now; Date.now = () => now() + 7_200_000; await m.put(p + 'a', 'jumped'); await m.flush()")
        self.assertEqual(self.stored(), {"a": "jumped"})

    def test_a_gateway_cannot_collect_postdated_records(self):
        self.a.faults["gateway.describe"] = alter(lambda result: result.update(now_ms=2**52))
        self.a.faults["owned.relay"] = refuse("overloaded")
        self.open()
        self.do("await m.put(p + 'a', 1)")
        record = wait_until(lambda: self.a.sent("owned.relay"))[0]["record"]
        self.assertLess(self.do(f"return (await verifyRecord('{self.address}', '{record}')).time_ms - Date.now()"), 25 * 3_600_000)

    def test_records_expire_offline(self):
        self.post("a", 1, expires_ms=int(time.time() * 1000) + 3_600_000)
        self.open()
        self.shows({"a": 1})
        self.a.down = True
        self.do("events.length = 0; const now = Date.now; Date.now = () => now() + 3_600_000")
        self.assertEqual(self.do("return shown()"), {})
        self.do("await m.put(p + 'b', 1, { ttl_ms: 200 })")
        self.wait(
            "events.filter(({ type }) => type === 'change').flatMap(({ keys }) => keys.map((key) => key.at(-1))).sort().join('') === 'abb'"
        )

    def test_own_records_are_resent_after_a_revocation(self):
        port = free_port()
        other = self.stack.enter_context(Daemon(self.folder / "other", extra=["--http", f"127.0.0.1:{port}"]))

        def carry(source, target):
            path = str(self.folder / f"{time.monotonic()}.car")
            source.call("channel.export", channel=self.address, to=path)
            target.call("channel.import", name="board", **{"from": path})

        self.call("channel.grant", id=other.call("identity.show")["id"], role="write")
        self.open()
        self.do("await m.put(p + 'gone', 1); await m.flush()")
        carry(self.daemon, other)
        wait_until(lambda: self.stored(other))
        other.call("gateway.open", channel=self.address, write=True)
        self.a.port = port
        self.open()
        self.do("await m.put(p + 'kept', 1); await m.delete(p + 'gone'); await m.flush()")
        self.assertEqual(self.stored(other), {"kept": 1})
        self.call("channel.revoke", id=other.call("identity.show")["id"])
        self.open(self.both())
        carry(self.daemon, other)
        wait_until(lambda: self.stored() == {"kept": 1})
        self.shows({"kept": 1})

    def test_moderation_is_not_fought(self):
        self.open()
        did = self.do("await m.put(p + 'a', 1); await m.put(p + 'b', 1); await m.flush(); return me.did")
        self.call("kv.del", key=f"~{did}/a")
        self.shows({"b": 1})
        self.idle()
        self.call("owned.block", author=did)
        self.shows({})
        self.idle()
        count = len(self.a.sent("owned.relay"))
        self.open()
        self.idle()
        self.assertEqual(len(self.a.sent("owned.relay")), count)
        self.assertEqual(len({params["record"] for params in self.a.sent("owned.relay")}), 2)
        self.assertEqual(self.do("await m.put(p + 'c', 1); await m.flush(); return reports('rejected')"), [["c", "blocked"]])
        self.call("owned.unblock", author=did)
        self.shows({"b": 1})
        self.do("await m.put(p + 'a', 2); await m.flush()")
        self.assertEqual(self.stored(), {"a": 2, "b": 1})

    def test_odd_values_do_no_harm(self):
        self.post("huge", "2n ** 62n")
        self.post("proto", """JSON.parse('{"__proto__": {"polluted": 1}}')""")
        # Daemons refuse these values, so the gateway adds them.
        odd = self.do(f"""const {{ concat, encode, utf8 }} = await import("./cbor.js"), {{ toBase64Url }} = await import("./bases.js");
            const {{ didOf }} = await import("./record.js"), pair = await crypto.subtle.generateKey("Ed25519", true, ["sign"]);
            const did = didOf(new Uint8Array(await crypto.subtle.exportKey("raw", pair.publicKey)));
            const values = {{ deep: [...Array(100_000).fill(0x81), 0], slash: [0xa1, 0x61, 0x2f, 0], long: [0x9b, ...Array(8).fill(0x7f)] }};
            return Promise.all(Object.entries(values).map(async ([name, value]) => {{
              const key = `~${{did}}/${{name}}`, head = concat([[0x85], ...["put", key, 1].map(encode), value]);
              const signature = await crypto.subtle.sign("Ed25519", pair.privateKey, concat([utf8("ptwop/record/1\\0"), head, encode("{self.address}")]));
              return {{ key, record: toBase64Url(concat([head, [0x58, 64], new Uint8Array(signature)])) }};
            }}))""")
        self.a.faults["channel.changes"] = alter(lambda page: page["changes"] and page["changes"].extend(odd))
        for expected in (["deep", "long", "slash"], []):
            self.open(self.both())
            seen = self.do(
                "await m.loaded(); const { huge, proto, ...rest } = shown(); return [String(huge), Object.keys(proto), 'polluted' in proto, rest]"
            )
            self.assertEqual(
                (seen, sorted(name for name, _ in self.reports("invalid"))), ([str(2**62), ["__proto__"], False, {}], expected)
            )
        self.assertEqual(self.b.calls, [])  # The authors signed them, so the gateway did not lie.


class Kv(Case):
    TYPE = "kv"

    def write(self, key, number):
        self.call(f"{self.TYPE}.put", **{"key" if self.TYPE == "kv" else "id": key}, value={"n": number})

    def stored(self, daemon=None):
        return {change.get("key", change.get("id")): change["value"]["n"] for change in self.call("channel.changes")["changes"]}

    def go_offline(self, listen=True):
        self.open(listen=listen)
        self.do("await m.loaded()")
        self.a.down = True

    def test_queued_writes_to_one_key_build_on_each_other(self):
        self.write("a", 0)
        self.go_offline()
        self.do("""m.put("a", { n: 1, z: [2n ** 62n, new Uint8Array(1), null], b: {}, c: null }); m.put("a", { n: 2 }); m.delete("a");
                   m.put("a", { n: 3 }); await m.delete("none")""")
        self.come_back()
        self.assertEqual((self.stored(), self.reports("conflict"), self.reports("rejected")), ({"a": 3}, [], []))

    def test_conflicts_are_kept_until_a_subscriber_has_them(self):
        for key in ("changed", "deleted"):
            self.write(key, 0)
        self.go_offline(listen=False)
        self.do("m.put('changed', { n: 1 }); m.put('changed', { n: 2 }); m.delete('deleted'); await m.put('created', { n: 1 })")
        for key in ("changed", "deleted", "created"):
            self.write(key, 9)
        self.come_back()
        self.assertEqual(self.stored(), {"changed": 9, "deleted": 9, "created": 9})
        self.open()
        self.wait("reports('conflict').length === 3")
        self.assertCountEqual(self.reports("conflict"), [["changed", {"n": 2}], ["deleted", None], ["created", {"n": 1}]])
        self.do("await m.put('changed', { n: 10 }); await m.flush()")
        self.open()
        self.do("await m.put('changed', { n: 11 }); await m.flush()")
        self.assertEqual((self.reports("conflict"), self.stored()["changed"]), ([], 11))

    def test_a_write_between_the_check_and_the_put_is_a_conflict(self):
        checked, written = threading.Event(), threading.Event()
        self.a.faults[f"{self.TYPE}.put"] = lambda params, forward: (checked.set(), written.wait(), forward())[2]
        self.open()
        self.do("await m.put('a', { n: 1 })")
        wait_until(checked.is_set)
        self.write("a", 9)
        written.set()
        self.assertEqual((self.do("await m.flush(); return reports('conflict')"), self.stored()), ([["a", {"n": 1}]], {"a": 9}))

    def test_a_lost_response_is_no_conflict_and_no_second_write(self):
        self.write("b", 0)
        for verb, script in (("put", "m.put('a', { n: 1 })"), ("del", "m.delete('b')")):
            self.open()
            self.a.faults[f"{self.TYPE}.{verb}"] = lose_response(self.a)
            self.do(f"await m.loaded(); await {script}")
            wait_until(lambda: self.a.down)
            self.write("a", 9)
            self.open()
            self.come_back()
            self.assertEqual((self.stored()["a"], self.reports("conflict")), (9, []))
        self.shows({"a": {"n": 9}})

    def test_keys_expire_offline(self):
        self.call(f"{self.TYPE}.put", **{"key" if self.TYPE == "kv" else "id": "a"}, value={"n": 1}, ttl_ms=3_600_000)
        self.go_offline()
        self.shows({"a": {"n": 1}})
        self.assertEqual(self.do("const now = Date.now; Date.now = () => now() + 7_200_000; return shown()"), {})

    def test_the_stored_log_stays_small(self):
        self.open()
        for number in range(8):
            self.daemon.pipeline(
                [
                    (f"{self.TYPE}.put", {"channel": self.address, "key" if self.TYPE == "kv" else "id": f"k{i}", "value": {"n": number}})
                    for i in range(600)
                ]
            )
            self.wait(f"m.list().filter(({{ value }}) => value.n === {number}).length === 600")
        self.a.down = True
        self.open()
        self.assertEqual(self.do("return m.list().filter(({ value }) => value.n === 7).length"), 600)
        rows = self.do("""const { resultOf } = await import("./storage.js"), { name } = (await indexedDB.databases()).find(({ name }) => name.includes("mirror"));
            const database = await resultOf(indexedDB.open(name));
            return (await resultOf(database.transaction("log").objectStore("log").getAll())).flatMap(({ rows }) => rows).length""")
        self.assertLess(rows, 7 * 600)

    def test_a_number_is_queued_exactly_or_not_at_all(self):
        self.open()
        errors = self.do("""const value = { n: [2 ** 60] }, calls = [m.put('a', value), m.patch('a', value)];
                            return Promise.all(calls.map((call) => call.catch(({ name }) => name)))""")
        self.assertEqual((errors, self.do("return m.writes()")), (["TypeError"] * 2, []))
        self.write("a", 2**60)
        self.wait("!!m.get('a')")
        self.do("await m.put('b', m.get('a').value); await m.flush()")
        self.assertEqual(self.stored(), {"a": 2**60, "b": 2**60})


class Doc(Kv):
    TYPE = "doc"


class Log(Case):
    TYPE = "log"

    def test_it_is_read_only(self):
        self.call("log.add", value="first")
        self.open()
        self.assertEqual(self.do("await m.loaded(); return m.list().map(({ value }) => value)"), ["first"])
        self.assertIn("Nothing was queued", self.do("return m.put('a', 1).catch((error) => error.message)"))

    def test_entries_have_the_order_of_the_log(self):
        self.daemon.pipeline([("log.add", {"channel": self.address, "value": number}) for number in range(200)])
        self.open()
        self.assertEqual(self.do("await m.loaded(); return m.list().map(({ value }) => value)"), list(range(200)))

    def test_sql_is_refused(self):
        self.address = self.daemon.call("channel.create", name="sql", type="sql")["address"]
        self.open()
        self.wait("m.status.error.message.includes('cannot be mirrored')")


if __name__ == "__main__":
    unittest.main()
