"""The cache backends: split values, signatures, expiry and atomicity. With Django and Flask under gunicorn, a page cached on one
daemon is a hit on another. Needs PyPI.

Run it when you change `rpc-schema/python/ptwop/cache.py`, the backends, `kv.*` methods.
"""

import contextlib
import os
import signal
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import fixtures
from daemon import PATIENCE_S, REPO, wait_until
from web_sites import Sites

sys.path.insert(0, str(REPO / "rpc-schema/python"))
import ptwop  # noqa: E402
from ptwop.cache import PART_BYTES, Store  # noqa: E402
from ptwop.runtime import Blocking  # noqa: E402

LARGE = 2 * PART_BYTES + 1
HOUR = 3600


def store_on(daemon, channel, prefix="", secrets=("secret",)):
    return Store(channel, prefix, secrets, socket=str(daemon.socket_path), timeout_s=PATIENCE_S)


def keys_in(daemon, channel):
    keys, after = [], None
    with ptwop.Client(str(daemon.socket_path)) as db:
        while True:
            page = db.kv.list(channel, after=after, limit=1000)
            keys += [entry["key"] for entry in page["entries"]]
            if not (after := page["next"]):
                return keys


class Core(fixtures.OfflineCase):
    def setUp(self):
        super().setUp()
        self.store = store_on(self.daemon, self.channel("kv"))
        self.kv = self.enterContext(ptwop.Client(str(self.daemon.socket_path))).kv

    def keys(self):
        return keys_in(self.daemon, self.name)

    def expiries(self):
        return [self.kv.get(self.name, key).get("expires_ms") for key in self.keys()]

    def test_values_of_any_size_replace_each_other_and_leave_nothing(self):
        for size, keys in ((0, 1), (PART_BYTES, 1), (LARGE, 4), (PART_BYTES + 1, 3), (2 * PART_BYTES, 3), (1, 1), (LARGE, 4)):
            data = os.urandom(size)
            self.store.set("k", data, None)
            self.assertTrue(self.store.get("k") == self.store.get_many(["k"])["k"] == data, size)
            self.assertEqual(len(self.keys()), keys, size)
        self.assertEqual([self.store.delete("k"), self.store.delete("k"), self.keys()], [True, False, []])

    def test_parts_expire_with_their_key(self):
        self.store.set("k", bytes(LARGE), HOUR)
        before = self.expiries()
        self.assertTrue(self.store.touch("k", 2 * HOUR))
        self.assertGreaterEqual(min(self.expiries()), min(before) + HOUR * 1000)
        self.assertTrue(self.store.touch("k", None))
        self.assertEqual(self.expiries(), [None] * 4)
        self.store.set("k", bytes(LARGE), 0.0001)
        wait_until(lambda: not self.keys())
        self.assertFalse(self.store.touch("k", HOUR))

    def test_a_missing_or_foreign_part_is_a_miss(self):
        self.store.set("k", os.urandom(LARGE), None)
        part = self.keys()[1]
        data = self.kv.get(self.name, part)["value"]
        self.kv.del_(self.name, part)
        self.assertEqual((self.store.get("k"), self.store.touch("k", HOUR)), (None, False))
        self.kv.put(self.name, part, data)
        self.assertEqual(len(self.store.get("k")), LARGE)
        self.kv.put(self.name, part, bytes(len(data)))
        with self.assertLogs("ptwop"):
            self.assertIsNone(self.store.get("k"))
            self.assertTrue(self.store.add("k", b"new", None))
        self.assertEqual(len(self.keys()), 1)

    def test_only_values_signed_for_the_key_are_returned(self):
        self.store.set("other", b"signed", None)
        store_on(self.daemon, self.name, secrets=["another"]).set("k", b"forged", None)
        forged, signed = (self.kv.get(self.name, f"cache:/v/{key}")["value"] for key in ("k", "other"))
        self.assertEqual(store_on(self.daemon, self.name, secrets=["new", "another"]).get("k"), b"forged")
        with self.assertLogs("ptwop"):
            for value in (
                forged,
                signed,
                {**signed, "mac": "text"},
                None,
                b"bytes",
                [],
                {},
                {"id": "x" * 32, "parts": 1 << 60},
                {"id": "x" * 2000, "parts": 1},
                {"id": "x" * 32, "parts": 5000},
            ):
                self.kv.put(self.name, "cache:/v/k", value)
                self.assertEqual((self.store.get("k"), self.store.get_many(["k"])), (None, {}), value)
                self.assertTrue(self.store.add("k", b"mine", None), value)

    def test_any_string_is_a_key(self):
        keys = ["", "\0 \n/", "\ud800", "\ud801", *("é" * 507 + "x" * more for more in range(4)), "k" * 5000, "k" * 5001]
        for number, key in enumerate(keys):
            self.store.set(key, bytes([number]), None)
        self.assertEqual(self.store.get_many([*keys, "absent"]), {key: bytes([number]) for number, key in enumerate(keys)})

    def test_get_many_beyond_one_call(self):
        values = {str(number): os.urandom(PART_BYTES) for number in range(995, 1003)}
        for key, data in values.items():
            self.store.set(key, data, None)
        self.assertTrue(self.store.get_many(map(str, range(2500))) == values)

    def test_clear_keeps_other_prefixes(self):
        stores = [store_on(self.daemon, self.name, prefix) for prefix in ("a", "ab", "a/v", "")]
        self.kv.put(self.name, "a", "not of a cache")
        for store in stores:
            store.set("k", b"small", None)
        stores[0].set("k", bytes(LARGE), None)
        self.kv.batch(self.name, [{"put": {"key": f"cache:a/v/{number}", "value": 0}} for number in range(1500)])
        stores[0].clear()
        self.assertEqual([store.get("k") for store in stores], [None, b"small", b"small", b"small"])
        self.assertEqual(len(self.keys()), 4)

    def test_concurrent_writers_of_large_values(self):
        values = [bytes([number]) * (PART_BYTES + 1) for number in range(4)]
        with ThreadPoolExecutor(4) as pool:
            added = list(pool.map(lambda data: self.store.add("k", data, None), values))
            self.assertEqual((added.count(True), len(self.keys())), (1, 3))
            self.assertTrue(self.store.get("k") == values[added.index(True)])
            read = list(pool.map(lambda data: self.store.set("k", data, None) or self.store.get("k"), values * 2))
        self.assertTrue(set(read) <= {None, *values} and self.store.get("k") in values)
        self.assertEqual(len(self.keys()), 3)

    def test_update_sees_a_write_in_between_and_keeps_the_expiry(self):
        self.assertEqual(self.store.update("k", lambda data: b"new" if data is None else b"", HOUR), b"new")
        expiries = []

        def change(data):
            if data == b"new":
                self.store.set("k", b"between", 2 * HOUR)
                expiries.extend(self.expiries())
            return data + b"!"

        self.assertEqual((self.store.update("k", change), self.store.get("k"), self.expiries()), (b"between!", b"between!", expiries))

    def test_the_package_needs_no_framework(self):
        subprocess.run([sys.executable, "-BSc", "import ptwop.cache, ptwop.django"], cwd=REPO / "rpc-schema/python", check=True)


class Outages(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.d = self.daemon("d", None)
        self.d.call("channel.create", name="cache", type="kv")
        store_on(self.d, "cache").set("k", b"old", None)
        self.logs = self.enterContext(self.assertLogs("ptwop", "WARNING"))

    def store(self, channel="cache", **options):
        return Store(channel, "", ["secret"], socket=str(self.d.socket_path), timeout_s=2, **options)

    def test_only_the_first_call_waits_for_a_stopped_daemon(self):
        self.d.stop()
        self.assertRaises(ptwop.Disconnected, self.store().get, "k")
        with (
            mock.patch.object(Blocking, "sleep", side_effect=AssertionError("retried")),
            mock.patch("ptwop.breaker.PROBE_WAIT_S", PATIENCE_S),
        ):
            self.assertRaisesRegex(ptwop.Disconnected, "(?s)rpc.sock.*nothing was sent", self.store().set, "k", b"new", None)
            self.d.start()
            self.assertEqual(self.store().get("k"), b"old")
        self.assertEqual(len(self.logs.output), 1)

    def test_queued_and_later_calls_are_not_sent_to_a_daemon_that_hangs(self):
        self.d.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.d.process.pid, os.WUNTRACED)
        with ThreadPoolExecutor(20) as pool:
            calls = [pool.submit(self.store().get, "k") for _ in range(40)]
        self.assertLessEqual(sum(call.exception().sent for call in calls), 8)  # The client's limit on concurrent calls.
        self.d.process.send_signal(signal.SIGCONT)
        wait_until(lambda: self.store(ignore_outages=True).get("k") == b"old")

    def test_only_outages_are_ignored(self):
        store = self.store(ignore_outages=True)
        self.assertRaises(ptwop.errors.NoChannel, self.store("absent", ignore_outages=True).get, "k")
        self.d.kill()
        self.assertEqual(
            (store.get("k"), store.set("k", bytes(LARGE), None), store.delete("k"), store.available), (None, None, False, False)
        )
        self.d.start()
        wait_until(lambda: store.get("k") == b"old")


IGNORED_OUTAGE = """
import flask, flask_caching
from ptwop.django.cache import Cache
options = {"secret": "s", "timeout_s": 0.1, "ignore_outages": True}

cache = Cache("api", {"OPTIONS": options})
assert (cache.get("k", 1), cache.get_many(["k"]), cache.get_or_set("k", 2), cache.set_many({"k": 1})) == (1, {}, 2, ["k"])
assert not any(["k" in cache, cache.add("k", 1), cache.touch("k"), cache.delete("k"), cache.clear()])
try:
    raise SystemExit(f"counted to {cache.incr('k')}")
except ValueError:
    pass

cache = flask_caching.Cache(flask.Flask("x"), config={"CACHE_TYPE": "ptwop.flask_caching.Cache", "CACHE_OPTIONS": options}).cache
assert (cache.get("k"), cache.get_many("k"), cache.inc("k"), cache.set_many({"k": 1})) == (None, [None], None, [])
assert [cache.has("k"), cache.set("k", 1), cache.add("k", 1), cache.delete("k"), cache.clear()] == [False] * 5
"""
DJANGO_API = """
import asyncio, django, ptwop
django.setup()
from django.core.cache import cache, caches
expiry = lambda key: ptwop.Client().kv.get("api", "cache:/v/:1:" + key).get("expires_ms")

cache.set_many({"default": None, "number": 1})
cache.set("forever", 1, None)
assert expiry("default") and not expiry("forever")
assert cache.get_many(["default", "absent"]) == {"default": None} and "default" in cache and cache.get("default", 5) is None
for timeout in (0, -1):
    cache.set("k", 1)
    cache.set("k", 2, timeout)
    assert "k" not in cache and cache.add("k", 3, timeout) and "k" not in cache
    assert cache.add("k", 4) and not cache.add("k", 5) and cache.touch("k", timeout) and "k" not in cache
before = expiry("number")
assert (cache.incr("number", 5), asyncio.run(cache.adecr("number")), expiry("number")) == (6, 5, before)
try:
    raise SystemExit(cache.incr("absent"))
except ValueError:
    assert "absent" not in cache
caches["other"].set("number", 7)
cache.clear()
assert (cache.get("number"), caches["other"].get("number")) == (None, 7)
"""
FLASK_API = """
import datetime, flask, flask_caching, ptwop
from cachelib.serializers import JSONSerializer
from flask_site import app, cache
stored = lambda key: ptwop.Client().kv.get("api", "cache:flask_cache_/v/" + key)

assert cache.set("default", 1) and cache.set("forever", 2, 0) and cache.add("delta", 3, datetime.timedelta(hours=1))
assert stored("default")["expires_ms"] < stored("delta")["expires_ms"] and "expires_ms" not in stored("forever")
assert cache.get_many("forever", "absent", "default") == [2, None, 1] and not cache.add("default", 9)
assert cache.set("default", 1, -1) and not cache.has("default")
assert (cache.cache.dec("new", 2), cache.cache.inc("new"), "expires_ms" in stored("new")) == (-2, -1, True)
calls = []
@cache.memoize()
def double(number):
    calls.append(number)
    return 2 * number
with app.app_context():
    assert [double(1), double(1), cache.delete_memoized(double), double(1), calls] == [2, 2, None, 2, [1, 1]]
assert cache.delete("new") and cache.clear() and not cache.has("forever")

config = {"CACHE_TYPE": "ptwop.flask_caching.Cache", "CACHE_SERIALIZER": JSONSerializer}
plain = flask_caching.Cache(flask.Flask("x"), config=config | {"CACHE_OPTIONS": {"channel": "api", "secret": "s"}})
assert plain.set("json", [1]) and stored("json")["value"]["data"] == b"[1]" and not plain.set("json", object())
try:
    raise SystemExit(flask_caching.Cache(flask.Flask("x"), config=config))
except ValueError as error:
    assert "SECRET_KEY" in str(error)
"""


def fetch(url):
    request = urllib.request.Request(url, headers={"Host": "shop.test"})  # Django's cache keys include the host.
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_S) as response:
        return response.read()


class Conflicts(fixtures.FolderCase):
    def test_concurrent_large_values_converge_and_leave_no_parts(self):
        """The daemons have no network and exchange files, so their writes are certain to be concurrent."""
        a, b = self.daemon("a", None), self.daemon("b", None)

        def carry(source, target, **more):
            source.call("channel.export", channel="cache", to=str(self.folder / "carried"))
            target.call("channel.import", **{"from": str(self.folder / "carried")}, **more)
            fixtures.wait_for(target, "cache", source.call("channel.clock", channel="cache")["at"])

        a.call("channel.create", name="cache", type="kv")
        a.call("channel.grant", channel="cache", id=fixtures.identity(b), role="write")
        carry(a, b, name="cache")
        stores, values = [store_on(a, "cache"), store_on(b, "cache")], [os.urandom(LARGE), os.urandom(LARGE)]
        for store, data in zip(stores, values):
            self.assertTrue(store.add("k", data, None))
        carry(a, b)
        carry(b, a)
        self.assertTrue(stores[0].get("k") in values and stores[0].get("k") == stores[1].get("k"))
        self.assertEqual(len(keys_in(a, "cache")), 7)
        stores[0].set("k", b"small", None)
        self.assertEqual(keys_in(a, "cache"), ["cache:/v/k"])


class Frameworks(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.sites = Sites(self.folder)

    def test_conventions(self):
        daemon = self.daemon("d", None)
        daemon.call("channel.create", name="api", type="kv")
        for script in (DJANGO_API, FLASK_API):
            self.sites.run(daemon, "-c", script, SITE_CACHE="api")
        read = "from django.core.cache import caches; print(caches['other'].get('number'))"
        self.assertRegex(self.sites.run(daemon, "-c", read, SITE_CACHE="api", SITE_SECRET="new"), "same secret.\nNone\n")
        self.assertEqual(self.sites.run(daemon, "-c", read, SITE_CACHE="api", SITE_SECRET="new", SITE_OLD_SECRETS="shared"), "7\n")
        daemon.stop()
        self.sites.run(daemon, "-c", IGNORED_OUTAGE)


class TwoMachines(fixtures.TrioCase):
    @classmethod
    def setUpClass(cls):
        cls.trio = fixtures.Trio()
        cls.addClassCleanup(cls.trio.close)

    def setUp(self):
        super().setUp()
        fixtures.share(self.name, "kv", self.a, self.b)

    def sync(self, source, target):
        fixtures.wait_for(target, self.name, source.call("channel.clock", channel=self.name)["at"])

    def check_site(self, module):
        stack = self.enterContext(contextlib.ExitStack())
        sites = Sites(fixtures.temporary_folder(stack))
        first, second = (sites.serve(stack, daemon, module, SITE_CACHE=self.name) for daemon in (self.a, self.b))
        for repeat in (1, 80_000):  # The view returns a random page, so an equal page is a hit.
            page = fetch(f"{first}/page/{repeat}")
            self.sync(self.a, self.b)
            self.assertTrue(len(page) == 32 * repeat and fetch(f"{second}/page/{repeat}") == page)
        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(sorted(map(int, pool.map(fetch, [f"{second}/count"] * 80))), list(range(1, 81)))

    def test_django(self):
        self.check_site("django_site")

    def test_flask(self):
        self.check_site("flask_site")
