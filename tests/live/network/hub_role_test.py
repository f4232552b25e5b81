"""A hub moves from the role `send` to `relay` as `doctor` advises, while all other members are behind NAT. It needs root.

Run it when you change `engine/channel/relays`, `engine/channel/contacts` or `rpc/health/hub_rules.cpp`.
"""

import json
import unittest

import advice
from daemon import wait_until
from fixtures import identity, wait_for
from networks import NetworkCase, invite, switched_off


def role_of(daemon, member):
    return next((one["role"] for one in daemon.call("channel.members", channel="c")["members"] if one["id"] == member), None)


class Move(NetworkCase):
    def test_no_member_loses_the_hub(self):
        cloud = self.world.public("hub")
        hosts = [self.world.behind_nat(name) for name in ("office", "roof", "cellar")]
        hub = cloud.daemon()
        office, roof, cellar = (host.daemon() for host in hosts)
        address = office.call("channel.create", name="c", type="log")["address"]
        office.call("channel.join", address=address, via=cloud.address)
        invite(office, "c", hub, role="send")
        invite(office, "c", roof, cellar, role="send", carry=False)
        for sensor in (roof, cellar):
            sensor.call("channel.sync", channel="c")

        note = advice.note(office, "like a hub")
        self.assertIn(identity(hub), note["message"])
        self.assertEqual(json.dumps(office.call("system.health")).count("like a hub"), 1)
        revoke, grant = advice.commands(note["advice"])
        with switched_off(hosts[2], cellar):
            advice.run(office, revoke)
            wait_until(lambda: role_of(roof, identity(hub)) is None, interval_s=0.1)
            self.assertEqual(advice.commands(advice.problem(hub, "revoked")["advice"])[0], grant)
            with switched_off(hosts[1], roof):
                with switched_off(hosts[0], office):
                    pass
                wait_for(hub, "c", json.loads(advice.run(office, grant).stdout)["at"])

        for number, sensor in enumerate((roof, cellar)):
            wait_until(lambda one=sensor: role_of(one, identity(hub)) == "relay", interval_s=0.1)
            at = sensor.call("log.add", channel="c", value=number)["at"]
            wait_for(sensor, "c", at, peer=identity(hub))
            wait_for(office, "c", at)
        self.assertNotIn("like a hub", json.dumps(office.call("system.health")))

        hub.call("channel.sync", channel="c")
        self.assertRegex(hub.ctl("status").stdout, r"\bc +log .* relay ")
        doctor = hub.ctl("doctor")
        self.assertEqual((doctor.returncode, "grant" in doctor.stdout), (0, False), doctor.stdout)
        for method, params in (("log.add", {"value": 9}), ("log.list", {})):
            self.assertIn("role relay", hub.refusal(method, channel="c", **params).message)
        self.assertIn("is a hub", json.dumps(hub.call("system.backup", to=str(self.folder / "backup"))))


if __name__ == "__main__":
    unittest.main()
