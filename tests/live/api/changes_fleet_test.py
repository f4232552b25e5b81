"""The change feed of a channel with more lists than a position token can name.

Run it when you change `engine/channel/feed_journal`, `engine/channel/feed_scope`, `rpc/feed_cursor`.
"""

import base64
from concurrent.futures import ThreadPoolExecutor

from daemon import BUILD, Daemon, wait_until
from fixtures import FolderCase, identity

DAY_S = 86_400


class ManyLists(FolderCase):
    """Sensors that begin a list for each daily reading, and send them to the office by file."""

    def setUp(self):
        super().setUp()
        self.clock, self.day, self.sent = self.folder / "clock", 0, []
        self.office = self.machine("office")
        self.office.call("channel.create", name="c", type="log", history_ms=0, keep_ms=3_650 * DAY_S * 1000)
        self.sensors = [self.member(f"sensor{n}", "send") for n in range(5)]

    def machine(self, name):
        environment = {"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(self.clock)}
        daemon = Daemon(self.folder / name, extra=["--trust-clock-after", "0"], environment=environment)
        self.stack.callback(daemon.kill)
        return daemon.start()

    def carry(self, source, target, **more):
        path = self.folder / "carried.car"
        path.unlink(missing_ok=True)
        source.call("channel.export", channel="c", to=str(path))
        target.call("channel.import", **{"from": str(path)}, **more)

    def member(self, name, role):
        daemon = self.machine(name)
        self.office.call("channel.grant", channel="c", id=identity(daemon), role=role)
        self.carry(self.office, daemon, name="c")
        return daemon

    def send(self, days):
        """Returns the IDs of the new readings."""
        ids = []
        for _ in range(days):
            self.day += 1
            (self.folder / "next").write_text(str(self.day * DAY_S))
            (self.folder / "next").replace(self.clock)
            ids += [sensor.call("log.add", channel="c", value=self.day)["id"] for sensor in self.sensors]
        for sensor in self.sensors:
            self.carry(sensor, self.office)
        self.sent += ids
        return sorted(ids)

    def follow(self, at, daemon=None, limit=97):
        """Returns the reported IDs, the last token, and the number of resets."""
        ids, resets = [], 0
        while True:
            page = (daemon or self.office).call("channel.changes", channel="c", since=at, limit=limit)
            ids, at, resets = ids + [change["id"] for change in page["changes"]], page["at"], resets + page["anew"]
            self.assertLessEqual(len(at), 7_800)
            if not page["more"]:
                return sorted(ids), at, resets

    def test_a_follower_gets_each_reading_once(self):
        self.send(1)
        at = first = self.follow("now")[1]
        for days in (60, 370):  # The token names every list, and then cannot.
            sent = self.send(days)
            ids, at, resets = self.follow(at)
            self.assertEqual((ids, resets), (sent, 0))
        tokens = self.office.call("channel.clock", channel="c")["at"]
        self.assertGreater(len(tokens), 2_048)
        self.office.kill()
        self.office.start()

        with self.office.connect() as connection, ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(connection.call, "channel.changes", channel="c", since=at, wait_ms=60_000)
            sent = self.send(1)
            page = waiting.result()
        self.assertTrue(page["changes"] and not page["anew"])
        ids, last, resets = self.follow(page["at"])
        self.assertEqual((sorted(ids + [change["id"] for change in page["changes"]]), resets), (sent, 0))
        self.assertEqual(self.follow(first, limit=1_000)[::2], (sorted(self.sent[5:]), 0))
        self.assertEqual(self.follow(tokens)[::2], (sent, 0))
        self.assertEqual(self.follow(None, limit=1_000)[::2], (sorted(self.sent), 1))

        with self.subTest("a token that is cut or changed resets the feed"):
            raw = base64.urlsafe_b64decode(last + "==")
            for damaged in (raw[:-30], raw[:40] + bytes(8) + raw[48:]):
                token = base64.urlsafe_b64encode(damaged).decode().rstrip("=")
                self.assertTrue(self.office.call("channel.changes", channel="c", since=token, limit=1)["anew"])

        with self.subTest("another replica reports everything again"):
            reader = self.member("reader", "read")
            wait_until(lambda: reader.call("channel.info", channel="c")["unapplied"] == 0)
            self.assertEqual(self.follow(last, reader, limit=1_000)[::2], (sorted(self.sent), 1))
