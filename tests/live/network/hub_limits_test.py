"""A hub's `doctor` names the limits of its Kubo, and the manual's settings lift them.

Run it when you change `kubo/connection_limits` or `rpc/health/hub_rules.cpp`.
"""

import json
import os
import pathlib
import re
import subprocess
import unittest

import fixtures
import kubo_nodes
import networks
from daemon import RpcError, wait_until
from record_vectors import did_of

PAGE = pathlib.Path(__file__).resolve().parents[3] / "src/manual/networks.md"
HIGH_WATER, PER_ADDRESS = 96, 8  # Kubo's defaults


def printed_settings():
    return re.search(r"## A hub for many devices\n.*?```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)[1]


def grant_to_anybody(admin):
    while True:
        try:
            return admin.call("channel.grant", channel="readings", id=did_of(os.urandom(32)), role="send")["at"]
        except RpcError as error:
            if "not an Ed25519" not in str(error):  # Most random bytes are no key.
                raise


def hub_notes(daemon):
    findings = json.loads(daemon.ctl("--json", "doctor").stdout)
    return [json.dumps(one) for one in findings if "this hub" in json.dumps(one) and one["verdict"] == "note"]


class CrowdedHub(networks.NetworkCase):
    def devices_at(self, site, count):
        """Starts Kubo nodes that share the address of `site`."""
        nodes = []
        for number in range(count):
            node = kubo_nodes.KuboNode(self.world.ipfs, site.folder / f"kubo{number}", prefix=site.prefix)
            self.stack.callback(node.kill)
            node.config("Addresses.API", f"/unix{site.folder}/api{number}")
            node.config("Addresses.Swarm", [])
            node.start()
            nodes.append(node)
        return nodes

    def test_the_printed_settings_lift_the_limits_that_doctor_names(self):
        host, site = self.world.public("hub"), self.world.public("site")
        site_ip = site.address.split("/")[2]
        hub, office = host.daemon(), self.world.public("office").daemon()
        office.call("channel.create", name="readings", type="log")
        networks.invite(office, "readings", hub, role="relay")
        self.assertEqual(hub_notes(hub), [])

        grants = [grant_to_anybody(office) for _ in range(HIGH_WATER)]
        fixtures.wait_for(hub, "readings", grants[-1])
        devices = self.devices_at(site, PER_ADDRESS + 2)

        def count_accepted():
            for device in devices:
                device.ipfs("swarm", "connect", host.address, check=False)
            return sum(address.startswith(f"/ip4/{site_ip}/") for address in host.connections().values())

        self.assertEqual(count_accepted(), PER_ADDRESS)
        wait_until(lambda: len(hub_notes(hub)) == 2, interval_s=0.5)
        trimming, refusing = hub_notes(hub)
        self.assertIn(f"serves {HIGH_WATER + 1} members", trimming)
        self.assertIn(f"/ip4/{site_ip}/ipcidr/32", refusing)
        self.assertEqual(hub.ctl("doctor").returncode, 0)
        self.assertEqual(hub_notes(office), [])

        with networks.switched_off(host, hub):
            script = f'ipfs() {{ "$IPFS" "$@"; }}\n{printed_settings().replace("<site-ip>", site_ip)}'
            environment = {**os.environ, "IPFS": str(self.world.ipfs), "IPFS_PATH": str(host.kubo.folder)}
            subprocess.run(["sh", "-ec", script], env=environment, check=True)
        wait_until(lambda: count_accepted() == len(devices), interval_s=1)
        hub.restart()  # It then looks at these connections before it meets the office.
        wait_until(lambda: hub.call("system.stats")["streams"]["open"] > 0)
        self.assertEqual(hub_notes(hub), [])


if __name__ == "__main__":
    unittest.main()
