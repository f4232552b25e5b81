"""The sensors that `scripts/bench --only fleet` generates write what a real sensor writes. Run it after changing how nodes are built."""

import collections
import pathlib
import sys
import unittest

import fixtures

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
from sensors import CHANNEL, SILENT_DAYS, YEAR_DAYS, Fleet, reading  # noqa: E402

BUILD_TARGETS = ("tests/bench/bench_sensors", "tests/bench/libshifted_clock.so")


class GeneratedSensors(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.fleet = Fleet(self.folder, 2)
        self.admin, self.real = self.fleet.admin, self.fleet.daemon("real")
        for daemon in (self.admin, self.real):
            self.stack.callback(daemon.kill)
            daemon.start()
        self.fleet.create(self.real)

    def export(self, daemon, **params):
        file = self.folder / "export.car"
        return file, daemon.call("channel.export", channel=CHANNEL, to=str(file), **params)

    def list_sizes(self, writer):
        """The nodes and bytes of an export of each of a writer's lists."""
        exports = (self.export(self.admin, list=one)[1] for one in self.lists_of(writer))
        return sorted((done["nodes"], done["bytes"]) for done in exports)

    def lists_of(self, writer):
        return [one["list"] for one in self.admin.call("channel.info", channel=CHANNEL)["lists"] if one["writer"] == writer]

    def test_the_admin_reads_every_reading_of_a_year(self):
        self.fleet.run(0, YEAR_DAYS)
        entries = self.admin.entries("log.list", channel=CHANNEL, limit=1000)
        expected = [(self.fleet.ids[sensor], ms, reading(sensor, ms)) for sensor, ms in self.fleet.daily(range(YEAR_DAYS))]
        self.assertEqual([(one["writer"], one["time_ms"], one["value"]) for one in entries], expected)
        self.assertEqual(list(collections.Counter(one["writer"] for one in entries).values()), [YEAR_DAYS, YEAR_DAYS - SILENT_DAYS])

    def test_lists_end_and_nodes_weigh_as_on_a_real_sensor(self):
        for day in (0, 1, 14, 16, 17):  # A period has 15 days.
            self.fleet.set_day(day)
            self.real.call("log.add", channel=CHANNEL, value=reading(0, self.fleet.now_ms()))
            self.fleet.take(self.fleet.write([(0, self.fleet.now_ms())]))
        self.admin.call("channel.import", **{"from": str(self.export(self.real)[0])})
        real = self.list_sizes(fixtures.identity(self.real))
        self.assertEqual(len(real), 2)
        self.assertEqual(self.list_sizes(self.fleet.ids[0]), real)


if __name__ == "__main__":
    unittest.main()
