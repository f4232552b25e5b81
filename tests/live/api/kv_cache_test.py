"""The kv methods that caches need: reading many keys, changing an expiry and deleting by prefix.

Run it when you change `src/rpc/methods`, `src/ctl`.
"""

import time

from daemon import wait_until
from fixtures import OfflineCase, identity

HOUR_MS = 3_600_000


class CacheMethods(OfflineCase):
    def fill(self, channel, values, **more):
        self.connection.pipeline([("kv.put", {"channel": channel, "key": key, "value": value, **more}) for key, value in values.items()])

    def keys(self, channel):
        return [entry["key"] for entry in self.connection.call("kv.list", channel=channel)["entries"]]

    def delete_all(self, channel, prefix):
        """Returns the number of keys that each call deleted."""
        results = [self.connection.call("kv.del_prefix", channel=channel, prefix=prefix)]
        while results[-1]["more"]:
            results.append(self.connection.call("kv.del_prefix", channel=channel, prefix=prefix))
        return [result["deleted"] for result in results]

    def test_get_many_returns_live_keys_in_the_order_given(self):
        name, call = self.channel("kv"), self.connection.call
        self.fill(name, {"a": None, "deleted": 2})
        self.fill(name, {"b": [1]}, ttl_ms=HOUR_MS)
        self.fill(name, {"expired": 3}, ttl_ms=1)
        call("kv.del", channel=name, key="deleted")
        wait_until(lambda: "expired" not in self.keys(name))
        single = [{"key": key, **call("kv.get", channel=name, key=key)} for key in "ba"]
        expected = [{field: value for field, value in entry.items() if field not in ("writer", "time_ms")} for entry in single]
        self.assertIn("expires_ms", expected[0])
        self.assertEqual(
            call("kv.get_many", channel=name, keys=["b", "expired", "missing", "deleted", "a"]), {"entries": expected, "next": None}
        )
        for keys in ([], [""], [1], ["k"] * 1001):
            self.refused("invalid_params", "kv.get_many", {"channel": name, "keys": keys})

    def test_get_many_continues_after_a_full_response(self):
        name = self.channel("kv")
        values = {key: key * 600_000 for key in "abcde"}
        self.fill(name, values)
        keys, found, calls = ["missing", *values], {}, 0
        while keys:
            page = self.connection.call("kv.get_many", channel=name, keys=keys)
            found |= {entry["key"]: entry["value"] for entry in page["entries"]}
            keys, calls = keys[page["next"] :] if page["next"] else [], calls + 1
        self.assertEqual((found, calls), (values, 3))

    def test_expire_sets_and_removes_the_expiry(self):
        call = self.connection.call
        for kind, key in (("kv", "k"), ("owned", f"~{identity(self.daemon)}/k")):
            where = {"channel": kind, "key": key}
            call("kv.put", **where, value={"n": 1})
            before_ms = time.time() * 1000
            call("kv.expire", **where, ttl_ms=HOUR_MS)
            entry = call("kv.get", **where)
            self.assertGreaterEqual(entry["expires_ms"], int(before_ms) + HOUR_MS)
            self.assertEqual(call("kv.list", channel=kind)["entries"], [{"key": key, "value": {"n": 1}, "expires_ms": entry["expires_ms"]}])
            call("kv.expire", **where, if_version=entry["version"])
            self.assertEqual(call("kv.list", channel=kind)["entries"], [{"key": key, "value": {"n": 1}}])
            self.refused("other_version", "kv.expire", where | {"ttl_ms": 1, "if_version": entry["version"]})
            call("kv.expire", **where, ttl_ms=1)
            wait_until(lambda kind=kind: not self.keys(kind))
            self.refused("not_found", "kv.expire", where | {"ttl_ms": HOUR_MS})

    def test_expire_keeps_the_value_of_a_write_in_flight(self):
        where = {"channel": self.channel("kv"), "key": "k"}
        self.connection.pipeline([call for number in range(50) for call in (("kv.put", where | {"value": number}), ("kv.expire", where))])
        history = self.connection.call("kv.history", **where)["entries"]
        self.assertEqual([entry["put"] for entry in reversed(history)], [number // 2 for number in range(100)])

    def test_del_prefix_deletes_only_its_keys(self):
        name = self.channel("kv")
        self.fill(name, dict.fromkeys(["a", "b", "b0", *(f"b/{number}" for number in range(2100))], 1))
        self.assertEqual(self.delete_all(name, "b/"), [1000, 1000, 100])
        self.assertEqual(self.keys(name), ["a", "b", "b0"])
        self.assertEqual(self.connection.call("kv.del_prefix", channel=name, prefix="b/"), {"deleted": 0, "more": False})
        self.assertEqual((self.delete_all(name, ""), self.keys(name)), ([3], []))

    def test_del_prefix_fits_long_signed_keys_into_its_writes(self):
        name, own = self.channel("owned"), f"~{identity(self.daemon)}/"
        self.fill(name, {f"{own}{number}".ljust(1024, "x"): 1 for number in range(1000)})
        self.assertEqual((sum(self.delete_all(name, own)), self.keys(name)), (1000, []))
