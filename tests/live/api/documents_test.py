"""`doc` channels and `if_version`.

Run it when you change `types/doc`, `types/document`, `types/merge_patch`.
"""

import time

from daemon import wait_until
from fixtures import OfflineCase


class Documents(OfflineCase):
    def setUp(self):
        super().setUp()
        self.doc = self.channel("doc")

    def kv(self):
        return self.daemon.call("channel.create", name=f"{self.name} kv"[:64], type="kv")["name"]

    def call(self, method, **params):
        return self.connection.call(f"doc.{method}", channel=self.doc, **params)

    def value(self, name="d", **params):
        return self.call("get", id=name, **params)["value"]

    def test_put_patch_and_delete(self):
        self.call("put", id="d", value={"a": 1, "b": {"c": [1, 2], "d": None}})
        self.call("patch", id="d", patch={"a": None, "b": {"c": 3, "e": {"/": {"bytes": "aGk"}}}})
        self.assertEqual(self.value(), {"b": {"c": 3, "d": None, "e": {"/": {"bytes": "aGk"}}}})
        self.call("put", id="d", value={"x": {}})
        self.assertEqual(self.value(), {"x": {}})
        self.call("del", id="d")
        self.refused("not_found", "doc.get", {"channel": self.doc, "id": "d"})
        self.refused("not_found", "doc.del", {"channel": self.doc, "id": "d"})
        self.call("patch", id="d", patch={"y": {"z": None}})  # it begins anew
        self.assertEqual(self.value(), {"y": {}})
        self.assertEqual(
            [(set(change) & {"put", "patch", "deleted"}).pop() for change in self.call("history", id="d")["entries"]],
            ["patch", "deleted", "put", "patch", "put"],
        )

    def test_places(self):
        self.call("put", id="d", value={"": 0, "a/b": 1, "m~n": {"list": ["x", {"y": None}]}})
        for path, value in {
            "/": 0,
            "/a~1b": 1,
            "/m~0n/list/0": "x",
            "/m~0n/list/1": {"y": None},
            "/m~0n/list/1/y": None,
            "": self.value(),
        }.items():
            self.assertEqual(self.value(path=path), value, path)
        for path in ("/x", "/a/b", "/m~0n/list/2", "/m~0n/list/-", "/m~0n/list/00", "/m~0n/list/0/x", "//"):
            self.refused("not_found", "doc.get", {"channel": self.doc, "id": "d", "path": path})
        for path in ("x", "/~", "/~2", "/a~"):
            self.refused("invalid_params", "doc.get", {"channel": self.doc, "id": "d", "path": path})

    def test_bad_input(self):
        for method, params in (
            ("put", {"value": []}),
            ("put", {"value": {"/": {"bytes": "aGk"}}}),
            ("patch", {"patch": 1}),
            ("put", {"value": {}, "ttl_ms": 0}),
            ("patch", {"patch": None}),
            ("put", {"value": {}, "if_version": -1}),
            ("batch", {"ops": [{"patch": {"id": "d", "value": {}}}]}),
            ("batch", {"ops": []}),
            ("batch", {"ops": [{"del": {"id": "d"}, "put": {"id": "d", "value": {}}}]}),
        ):
            params = {"channel": self.doc, **({} if method == "batch" else {"id": "d"}), **params}
            self.refused("invalid_params", f"doc.{method}", params)
        self.refused("too_large", "doc.patch", {"channel": self.doc, "id": "d", "patch": {"x" * 2050: 1}})
        self.refused("too_large", "doc.put", {"channel": self.doc, "id": "x" * 1025, "value": {}})

    def test_batch_and_list(self):
        ops = [{"put": {"id": f"web/{i}", "value": {"n": i}}} for i in range(5)]
        self.call(
            "batch",
            ops=[
                *ops,
                {"patch": {"id": "web/0", "patch": {"m": 1}}},
                {"del": {"id": "web/1"}},
                {"del": {"id": "nothing"}},
                {"put": {"id": "z", "value": {}}},
            ],
        )
        entries = self.call("list", prefix="web/")["entries"]
        self.assertEqual(
            [(entry["id"], entry["value"]) for entry in entries],
            [("web/0", {"m": 1, "n": 0}), ("web/2", {"n": 2}), ("web/3", {"n": 3}), ("web/4", {"n": 4})],
        )
        found, after = [], None
        while True:
            page = self.call("list", limit=2, reverse=True, after=after)
            found += [entry["id"] for entry in page["entries"]]
            after = page["next"]
            if after is None:
                break
        self.assertEqual(found, ["z", "web/4", "web/3", "web/2", "web/0"])

    def test_held(self):
        """A registry: who closes its connection, or dies, is not in it any more."""
        ids = lambda: [entry["id"] for entry in self.call("list")["entries"]]
        with self.daemon.connect() as one, self.daemon.connect() as other:
            for connection, name in ((one, "a"), (one, "both"), (other, "both"), (other, "made ordinary")):
                connection.call("doc.put", channel=self.doc, id=name, value={"port": 1}, held=True, request=f"{name} {id(connection)}")
            self.call("put", id="made ordinary", value={"port": 2})
            self.call("patch", id="a", patch={"port": 3})
            one.close()
            wait_until(lambda: "a" not in ids())
            self.assertEqual(ids(), ["both", "made ordinary"])
        wait_until(lambda: ids() == ["made ordinary"])
        self.assertEqual(["deleted" in change for change in self.call("history", id="a")["entries"]], [True, False, False])
        with self.daemon.connect() as one:  # the same request over a new connection: it is there again
            one.call("doc.put", channel=self.doc, id="a", value={"port": 1}, held=True, request="again")
        wait_until(lambda: "a" not in ids())
        with self.daemon.connect() as one:
            one.call("doc.put", channel=self.doc, id="a", value={"port": 1}, held=True, request="again")
            wait_until(lambda: "a" in ids())
            self.daemon.kill()
        self.daemon.start()
        self.connection = self.daemon.connect()
        wait_until(lambda: ids() == ["made ordinary"])

    def test_time_to_live(self):
        self.call("put", id="d", value={"a": 1}, ttl_ms=400)
        self.call("patch", id="d", patch={"b": 2})  # leaves the time as it is
        self.assertEqual(self.value(), {"a": 1, "b": 2})
        wait_until(lambda: not self.call("list")["entries"])
        self.call("patch", id="d", patch={"c": 3})
        self.assertEqual(self.value(), {"c": 3})

    def test_expiry_is_returned(self):
        before = int(time.time() * 1000)
        self.call("put", id="d", value={"a": 1}, ttl_ms=3_600_000)
        expires = self.call("get", id="d")["expires_ms"]
        self.assertTrue(before <= expires - 3_600_000 <= time.time() * 1000)
        self.call("patch", id="d", patch={"b": 2})
        self.assertEqual(self.call("get", id="d", path="/b")["expires_ms"], expires)
        self.assertEqual(self.call("list")["entries"][0]["expires_ms"], expires)
        self.call("put", id="d", value={})
        self.assertNotIn("expires_ms", self.call("get", id="d"))

    def test_a_large_document(self):
        """It is read in parts; one that is too large takes what makes it smaller."""
        fields = {f"field {i}": "x" * 90 for i in range(1000)}
        self.call("put", id="d", value=fields)
        for i in range(0, 1000, 50):
            self.call("patch", id="d", patch={f"field {i}": None, "more": {str(i): i}})
            fields.pop(f"field {i}")
        fields["more"] = {str(i): i for i in range(0, 1000, 50)}
        self.assertEqual(self.value(), fields)
        self.assertEqual(self.call("list")["entries"][0]["value"], fields)
        self.assertEqual(self.value(path="/more/150"), 150)
        self.daemon.restart()
        self.connection = self.daemon.connect()
        self.assertEqual(self.value(), fields)
        self.refused("too_large", "doc.patch", {"channel": self.doc, "id": "d", "patch": {"y": "y" * (830 << 10)}})
        self.call("patch", id="d", patch={"y": "y" * (700 << 10)})
        self.call("patch", id="d", patch={"y": None})
        self.assertEqual(self.value(), fields)

    def test_many_fields(self):
        for half in range(2):
            self.call("patch", id="d", patch={f"f{i}": half for i in range(half * 20_000, 40_000)})
        self.call("patch", id="d", patch={f"f{i}": None for i in range(0, 40_000, 2)})
        self.assertEqual(self.value(), {f"f{i}": int(i >= 20_000) for i in range(1, 40_000, 2)})

    def test_a_batch_is_held_to_the_size_of_a_document(self):
        patches = [{"patch": {"id": "d", "patch": {f"{batch}": "x" * 300_000}}} for batch in range(4)]
        self.refused("too_large", "doc.batch", {"channel": self.doc, "ops": patches})
        self.refused("not_found", "doc.get", {"channel": self.doc, "id": "d"})
        self.call("batch", ops=patches[:3])
        self.refused("too_large", "doc.batch", {"channel": self.doc, "ops": patches[3:]})
        self.call("batch", ops=[{"patch": {"id": "d", "patch": {"0": None}}}, patches[3]])
        self.assertEqual(list(self.value()), ["1", "2", "3"])
        self.call("batch", ops=[{"patch": {"id": "d", "patch": {"3": "y" * 24_000}}}] * 20)  # of which one counts
        self.assertEqual(len(self.value(path="/3")), 24_000)

    def test_versions(self):
        """Of two programs that read the same, one hears that the other was faster."""
        for noun, name in (("kv", "key"), ("doc", "id")):
            channel = self.kv() if noun == "kv" else self.doc
            call = lambda method, **params: self.connection.call(f"{noun}.{method}", channel=channel, **params)
            at = {name: "k"}
            refused = lambda version, method, **params: self.assertEqual(
                self.refused("other_version", f"{noun}.{method}", {"channel": channel, **params})["data"].get("version"), version
            )
            refused(0, "put", value={}, if_version=7, **at)
            call("put", value={"a": 1}, if_version=0, **at)
            first = call("get", **at)["version"]
            refused(first, "put", value={}, if_version=0, **at)
            call("put", value={"a": 2}, if_version=first, **at)
            second = call("get", **at)["version"]
            self.assertNotEqual(first, second)
            refused(second, "put", value={}, if_version=first, **at)
            refused(second, "del", if_version=first, **at)
            ops = [{"put": {"value": {}, name: "other"}}, {"put": {"value": {}, "if_version": first, **at}}]
            refused(second, "batch", ops=ops)
            self.assertEqual(len(call("list")["entries"]), 1)
            ops[1]["put"]["if_version"] = second
            call("batch", ops=ops)
            call("del", if_version=call("get", **at)["version"], **at)
            call("put", value={}, if_version=0, **at)

    def test_kv_list_in_detail(self):
        kv = self.kv()
        self.connection.call("kv.put", channel=kv, key="k", value=1)
        self.connection.call("kv.put", channel=kv, key="k", value=2)
        found = self.connection.call("kv.get", channel=kv, key="k")
        self.assertEqual(self.connection.call("kv.list", channel=kv, details=True)["entries"], [{"key": "k", **found, "conflict": False}])
