"""Reading past states, and reverting to them.

Run it when you change `types/past`, `rpc/methods/channel_revert`.
"""

import threading
import time

from daemon import PATIENCE_S, Daemon, RpcError, wait_until
from fixtures import FolderCase, identity
from slow import slow


def now_ms():
    """A moment of its own: what is written before it and after it has other times."""
    time.sleep(0.005)
    moment = time.time_ns() // 1_000_000
    time.sleep(0.005)
    return moment


class Past(FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.machine("one")

    def machine(self, name, **more):
        daemon = Daemon(self.folder / name, **more)
        self.stack.callback(daemon.kill)
        return daemon.start()

    def listed(self, channel, daemon=None, **more):
        """All pages."""
        found = {}
        with (daemon or self.one).connect(validate=False) as connection:
            while True:
                page = connection.call("kv.list", channel=channel, limit=1000, **more)
                found |= {entry["key"]: entry["value"] for entry in page["entries"]}
                if not page["next"]:
                    return found
                more["after"] = page["next"]

    def test_what_comes_late_was_there(self):
        two = self.machine("two")
        self.one.call("channel.create", name="c", type="kv", public=True)
        self.one.call("channel.grant", channel="c", id=identity(two), role="write")
        self.carry(self.one, two, name="c")
        self.one.call("kv.put", channel="c", key="a", value=1)
        two.call("kv.put", channel="c", key="b", value=2)
        moment = now_ms()
        self.one.call("kv.put", channel="c", key="a", value=3)
        self.assertEqual(self.listed("c", as_of=moment), {"a": 1})
        self.carry(two, self.one)
        self.carry(self.one, two)
        for daemon in (self.one, two):
            self.assertEqual(self.listed("c", daemon, as_of=moment), {"a": 1, "b": 2})
        # The other machine takes back what this one did, for both.
        self.assertEqual(two.call("channel.revert", channel="c", to=moment)["changed"], 1)
        self.carry(two, self.one)
        self.assertEqual(self.listed("c"), {"a": 1, "b": 2})
        writers = [entry["writer"] for entry in self.one.call("kv.history", channel="c", key="a")["entries"]]
        self.assertEqual(writers, [identity(two), identity(self.one), identity(self.one)])

    def test_who_may_not_write_sees_what_would_change(self):
        two = self.machine("two")
        self.one.call("channel.create", name="c", type="kv", public=True)
        self.one.call("kv.put", channel="c", key="k", value=1)
        moment = now_ms()
        self.one.call("kv.put", channel="c", key="k", value=2)
        self.carry(self.one, two, name="c")
        places = [{"key": "k", "now": 2, "then": 1}]
        self.assertEqual(two.call("channel.revert", channel="c", to=moment, dry_run=True), {"changed": 1, "places": places})
        for more in ({}, {"request": "r"}):
            self.assertEqual(two.refusal("channel.revert", channel="c", to=moment, **more).code, 402)

    def test_a_change_that_was_not_seen_counts_beside_it(self):
        two = self.machine("two")
        self.one.call("channel.create", name="c", type="doc", public=True)
        self.one.call("channel.grant", channel="c", id=identity(two), role="write")
        self.one.call("doc.put", channel="c", id="d", value={"a": 1, "b": 1})
        self.carry(self.one, two, name="c")
        moment = now_ms()
        two.call("doc.patch", channel="c", id="d", patch={"b": 2})
        self.one.call("doc.patch", channel="c", id="d", patch={"a": 5})
        self.one.call("channel.revert", channel="c", to=moment)
        self.carry(two, self.one)
        self.assertEqual(self.one.call("doc.get", channel="c", id="d")["value"], {"a": 1, "b": 2})

    def carry(self, source, target, **more):
        path = str(self.folder / "carried.car")
        source.call("channel.export", channel="c", to=path)
        target.call("channel.import", **{"from": path}, **more)

    def test_killed_in_the_midst_it_is_done_by_the_same_request(self):
        def fill(value):
            with self.one.connect(validate=False) as connection:
                for first in range(0, 10_000, 2_000):
                    ops = [{"put": {"key": str(key), "value": value + "x" * 60}} for key in range(first, first + 2_000)]
                    connection.call("kv.batch", channel="c", ops=ops)

        self.one.call("channel.create", name="c", type="kv")
        fill("then")
        then, moment = self.listed("c"), now_ms()
        fill("now")
        revert = {"channel": "c", "to": moment, "request": "once"}

        def ask():
            with self.one.connect() as connection:
                try:
                    connection.call("channel.revert", **revert)
                except (RpcError, OSError, EOFError, AssertionError):
                    return

        asking = threading.Thread(target=ask)
        asking.start()
        until = time.monotonic() + PATIENCE_S
        while self.one.call("kv.get", channel="c", key="0")["value"].startswith("now"):
            self.assertLess(time.monotonic(), until)
        self.one.kill()
        asking.join()
        self.one.start()
        reverted = sum(value.startswith("then") for value in self.listed("c").values())
        self.assertGreater(reverted, 0)
        self.assertEqual(self.one.call("channel.revert", **revert)["changed"], 10_000 - reverted)
        self.assertEqual(self.listed("c"), then)
        self.one.call("kv.put", channel="c", key="0", value="later")
        self.assertEqual(self.one.call("channel.revert", **revert)["changed"], 10_000 - reverted)
        self.assertEqual(self.listed("c")["0"], "later")

    @slow
    def test_what_should_be_gone_waits_for_an_admin(self):
        two = self.machine("two")
        self.one.call("channel.create", name="c", type="count", public=True)
        self.one.call("channel.set", channel="c", history_ms=0)
        self.one.call("channel.grant", channel="c", id=identity(two), role="write")
        self.carry(self.one, two, name="c")
        with two.connect(validate=False) as connection:
            for number in range(200):
                connection.call("count.add", channel="c", key=str(number % 10) + "k" * 200)
        two.restart()  # it goes on in another list
        two.call("count.add", channel="c")

        def staying():
            return two.call("channel.info", channel="c")["space"].get("stays", [])

        self.assertEqual([(one["writer"], one["why"]) for one in wait_until(staying)], [(identity(two), "admin_away")])
        self.assertIn("cannot be reclaimed until an admin's daemon has been online", " ".join(two.ctl("doctor").stdout.split()))
        self.carry(two, self.one)

        def gone():
            self.carry(self.one, two)
            return not staying()

        wait_until(gone, interval_s=1)
        self.assertEqual(two.call("count.get", channel="c", key="0" + "k" * 200)["value"], 20)
