"""Thirty sensors behind NAT outlive the disk of their hub, and then the hub itself, without a command on any of them. It needs root.

Run it when you change `engine/sensor`, `engine/channel/contacts` or `kubo/swarm`.
"""

import itertools
import shutil
import sys
import time
import unittest

from daemon import wait_until
from fixtures import identity
from networks import NetworkCase, invite, switched_off

RUNS_ALONE = True
SENSORS = 30


class Fleet(NetworkCase):
    def add_hub(self, name):
        host = self.world.public(name)
        hub = host.daemon()
        hub.call("channel.join", address=self.office.call("channel.invite", channel="c", role="relay", once=True)["invitation"])
        self.office.call("channel.join", address=self.address, via=host.address)
        wait_until(lambda: hub.call("channel.info", channel="c").get("relay"), interval_s=0.1)
        hub.call("channel.sync", channel="c")
        return host, hub

    def all_report(self):
        """Returns once another member has confirmed a new reading of each sensor."""
        written = []
        for sensor in self.sensors:
            self.readings.append(next(self.numbers))
            written.append(sensor.call("log.add", channel="c", value=self.readings[-1])["at"])
        for sensor, at in zip(self.sensors, written):
            wait_until(lambda one=sensor: one.call("channel.info", channel="c", wait=False)["only_here"] == 0, interval_s=0.2)
            sensor.call("channel.wait", channel="c", at=at, peer="any")

    def assert_office_has_each_reading_once(self):
        def values():
            return sorted(entry["value"] for entry in self.office.entries("log.list", channel="c"))

        wait_until(lambda: len(values()) >= len(self.readings), interval_s=0.5)
        self.assertEqual(values(), self.readings)

    def test_a_hub_is_restored_and_then_replaced(self):
        office_host = self.world.behind_nat("office")
        self.office = office_host.daemon()
        self.address = self.office.call("channel.create", name="c", type="log")["address"]
        host, hub = self.add_hub("hub")
        self.sensors = [self.world.behind_nat(f"station{number}").daemon() for number in range(SENSORS)]
        invite(self.office, "c", *self.sensors, role="send", carry=False)
        self.readings, self.numbers = [], itertools.count()
        self.all_report()
        hub.call("system.backup", to=str(self.folder / "backup"))

        with switched_off(office_host, self.office):
            self.all_report()
            for sensor in self.sensors:  # That ends its list.
                sensor.stop()
                sensor.start()
            self.all_report()
            with switched_off(host, hub):
                shutil.rmtree(hub.data)
                self.assertEqual(hub.ctl("restore", str(self.folder / "backup"), str(hub.data)).returncode, 0)
        self.assert_office_has_each_reading_once()

        spare_host, _ = self.add_hub("spare")
        wait_until(lambda: spare_host.peer_id in host.connections(), interval_s=0.2)
        self.all_report()
        self.world.run(f"ip link set {host.cable} down")  # No connection is closed.
        started = time.monotonic()
        self.all_report()
        print(f"all {SENSORS} sensors had failed over after {time.monotonic() - started:.1f} s", file=sys.stderr)
        self.office.call("channel.revoke", channel="c", id=identity(hub), now=True)
        self.all_report()
        self.assert_office_has_each_reading_once()
        for sensor in self.sensors:
            sensor.call("channel.sync", channel="c")
            wait_until(lambda one=sensor: not one.call("channel.info", channel="c")["listening"], interval_s=0.2)


if __name__ == "__main__":
    unittest.main()
