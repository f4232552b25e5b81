"""Reading an `owned` channel across authors: listings, counts and feeds by path.

Run it when you change `types/owned_paths`, `rpc/key_prefixes`.
"""

import json
import sys
import time

from daemon import REPO, wait_until
from gateway_case import GatewayCase, call, kind_of

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import Author, Client  # noqa: E402


def paths_of(entries):
    return [entry["key"].partition("/")[2] for entry in entries]


class Paths(GatewayCase):
    def setUp(self):
        super().setUp()
        self.name = self.opened("owned", prefixes=["~"])
        self.target = self.address(self.name)
        self.ada, self.bob = sorted((Author.create(), Author.create()), key=lambda author: author.did)

    def put(self, author, *paths, value=1, **more):
        records = [author.sign(self.target, author.prefix + path, value, **more) for path in paths]
        outcomes = self.daemon.pipeline(("owned.relay", {"channel": self.name, "record": record}) for record in records)
        self.assertEqual({one["status"] for one in outcomes}, {"stored"})

    def read(self, method, **params):
        """Returns a visitor's result, or the error's kind."""
        reply = self.rpc(method, channel=self.name, **params)
        if "result" in reply:
            self.daemon.schemas.check_result(method, reply["result"])
        return kind_of(reply) or reply["result"]

    def pages(self, **params):
        pages = [self.read("kv.list", **params)]
        while pages[-1]["next"]:
            pages.append(self.read("kv.list", after=pages[-1]["next"], **params))
        return [paths_of(page["entries"]) for page in pages]

    def counts(self, *paths, **params):
        return [(one["count"], one["capped"]) for one in self.read("owned.count", paths=paths, **params)["counts"]]

    def test_order_and_paging(self):
        self.put(self.ada, "p/1", "p/3", "p/1\0\1", "q", "")
        self.put(self.bob, "p/1", "p/2", "p")
        self.daemon.call("kv.put", channel=self.name, key="admins/p/9", value=1)
        self.assertEqual(self.pages(path="p/", limit=2), [["p/1", "p/1"], ["p/1\0\1", "p/2"], ["p/3"]])
        self.assertEqual(self.pages(path="", limit=4, reverse=True), [["q", "p/3", "p/2", "p/1\0\1"], ["p/1", "p/1", "p", ""]])
        page = self.ask("GET", f"/kv/{self.name}?path=p/&limit=2&details")[2]
        self.assertEqual([entry["writer"] for entry in page["entries"]], [self.ada.did, self.bob.did])
        self.assertEqual(self.read("kv.list", path="p", after=page["next"]), "invalid_params")
        self.assertEqual(paths_of(json.loads(self.ctl("--json", "kv", "list", self.name, "path=q").stdout)["entries"]), ["q"])
        with Client(str(self.daemon.socket_path)) as client:
            self.assertEqual([one.place for one in client.changes(self.name, path="q", wait=False)], [self.ada.prefix + "q"])

    def test_counts_follow_deletions_and_blocks(self):
        self.put(self.ada, "likes/1", "likes/10")
        self.put(self.bob, "likes/1")
        self.assertEqual(self.counts("likes/1", "likes/2"), [(3, False), (0, False)])
        self.assertEqual(self.counts("likes/1", limit=2) + self.counts("likes/1", limit=2, exact=True), [(2, True), (2, False)])
        for method, params, count in (
            ("owned.block", {"author": self.ada.did}, 1),
            ("owned.unblock", {"author": self.ada.did}, 3),
            ("kv.del", {"key": self.bob.prefix + "likes/1"}, 2),
        ):
            self.daemon.call(method, channel=self.name, **params)
            self.assertEqual(self.counts("likes/"), [(count, False)])
        self.assertEqual(json.loads(self.ctl("--json", "owned", "count", self.name, '["likes/"]').stdout)["counts"][0]["count"], 2)

    def test_expired_and_large_records_bound_a_page(self):
        self.put(self.ada, *(f"a/{number}" for number in range(1001)), expires_ms=int(time.time() * 1000) - 1)
        self.put(self.ada, "a/x", "a/y", value="x" * 600_000)
        self.assertEqual(self.pages(path="a/"), [[], ["a/x"], ["a/y"]])
        self.assertEqual(self.counts("a/"), [(0, True)])

    def test_a_feed_follows_the_pages_that_it_has_listed(self):
        self.put(self.ada, "p/1", "p/3", "p/5")
        self.put(self.bob, "p/2", "p/4")
        window = {"path": "p/", "reverse": True, "limit": 2, "records": True}
        page = self.read("channel.changes", paused=True, **window)
        self.assertEqual((paths_of(page["changes"]), page["more"], page["unlisted"]), (["p/5", "p/4"], False, True))
        poll = self.send(
            "POST", "/rpc", call("channel.changes", channel=self.name, since=page["at"], paused=True, wait_ms=60_000, **window)
        )
        self.put(self.bob, "p/2", "q", "p/6")
        page = self.receive(poll)[2]["result"]
        self.assertEqual(paths_of(page["changes"]), ["p/6"])
        self.daemon.call("kv.del", channel=self.name, key=self.ada.prefix + "p/5")
        for expected, unlisted in ((["p/5", "p/3"], True), (["p/2", "p/1"], None)):
            page = self.read("channel.changes", since=page["at"], **window)
            self.assertEqual((paths_of(page["changes"]), page.get("unlisted")), (expected, unlisted))

    def test_visitors_stay_within_the_open_prefixes(self):
        self.put(self.ada, "p/in/1", "p/in/2", "p/out")
        self.put(self.bob, "p/in/3")
        at = self.read("channel.changes", path="", limit=1)["at"]
        prefix = self.ada.prefix + "p/in/"
        self.daemon.call("gateway.open", channel=self.name, prefixes=[prefix, "p/"])
        for method, params in (("kv.list", {"path": "p/"}), ("channel.changes", {"path": "p/"}), ("owned.count", {"paths": ["p/"]})):
            for wider in (None, "~", self.ada.prefix, self.bob.prefix + "p/in/"):
                self.assertEqual(self.read(method, prefix=wider, **params), "not_permitted")
            self.assertEqual(self.read(method, prefix="p/", **params), "invalid_params")
        self.assertEqual(self.pages(path="p/", prefix=prefix, limit=1), [["p/in/1"], ["p/in/2"]])
        self.assertEqual([count for count, _ in self.counts("", "p/in/2", "p/out", "a", prefix=prefix)], [2, 1, 0, 0])
        self.assertEqual(paths_of(self.read("channel.changes", path="", prefix=prefix, since=at)["changes"]), ["p/in/2"])

    def test_an_imported_channel_is_indexed(self):
        self.put(self.ada, "p/1")
        file = str(self.folder / "channel.car")
        self.daemon.call("channel.export", channel=self.name, to=file)
        self.daemon.call("channel.leave", channel=self.name)
        self.daemon.call("channel.import", name=self.name, **{"from": file})
        wait_until(lambda: self.daemon.call("kv.list", channel=self.name, path="p/")["entries"])

    def test_refusals(self):
        for params in ({"paths": []}, {"paths": [1]}, {"paths": [""] * 101}, {"paths": [""], "limit": 0}, {"paths": [""], "limit": 1001}):
            self.assertEqual(self.read("owned.count", **params), "invalid_params")
        self.assertEqual(self.read("channel.changes", prefix="~", reverse=True), "invalid_params")
        self.name = self.opened("kv", prefixes=["~"])
        self.assertEqual([self.read(method, path="") for method in ("kv.list", "channel.changes")], ["wrong_type"] * 2)
