"""Members find each other and exchange large values and snapshots between public addresses and behind NAT, through a hub and
through a DHT. It builds network namespaces, and is skipped without root.

Run it when you change `kubo`, `engine/talk`, `engine/channel/contacts`, `engine/consensus/snapshot_transfer`.
"""

import json
import os
import unittest

import advice
import voters
from daemon import wait_until
from fixtures import identity, wait_for
from networks import NetworkCase, invite, switched_off
from slow import slow

LARGE = os.urandom(100_000).hex()  # more than fits into an announcement


def outgrow_the_log(daemon, channel):
    """Writes more than a Raft log keeps. Returns the position of the last write."""
    for number in range(16):
        at = daemon.call("raft.put", channel=channel, key=f"k{number}", value=os.urandom(400_000).hex(), timeout_ms=60_000)["at"]
    return at


def raft_keys(daemon, channel):
    daemon.call("channel.sync", channel=channel, timeout_ms=60_000)  # Over a hub's topic, the first one can outlast a query's wait.
    return daemon.call("query.run", sql=f"SELECT count(*) FROM {channel}")["rows"][0][0]


class PublicAddresses(NetworkCase):
    def test_invitees_meet_without_their_inviter(self):
        hosts = [self.world.public(name) for name in "abc"]
        a, b, c = (host.daemon() for host in hosts)
        a.call("channel.create", name="notes", type="kv")
        a.call("kv.put", channel="notes", key="large", value=LARGE)
        at = a.call("kv.put", channel="notes", key="later", value=1)["at"]
        invite(a, "notes", b, c)
        for invitee in (b, c):
            wait_for(invitee, "notes", at)
            self.assertEqual(invitee.call("kv.get", channel="notes", key="large")["value"], LARGE)
        wait_until(lambda: hosts[2].peer_id in hosts[1].peerings())

        with switched_off(hosts[1], b), switched_off(hosts[2], c):
            a.stop()
            hosts[0].kubo.kill()
        wait_for(c, "notes", b.call("kv.put", channel="notes", key="large", value=LARGE[::-1])["at"])
        self.assertEqual(c.call("kv.get", channel="notes", key="large")["value"], LARGE[::-1])

    @slow
    def test_a_snapshot_arrives_and_only_our_peerings_are_removed(self):
        first, second = self.world.public("a"), self.world.public("b")
        a, b = first.daemon(), second.daemon()
        second.kubo.rpc("swarm/peering/add", arg=(stranger := self.world.public("stranger")).address)
        address = a.call("channel.create", name="seats", type="raft")["address"]
        at = outgrow_the_log(a, "seats")
        a.call("channel.grant", channel="seats", id=identity(b), role="read")
        b.call("channel.join", address=address, name="seats", via=first.address)
        wait_for(b, "seats", at)
        self.assertEqual(raft_keys(b, "seats"), 16)
        wait_until(lambda: second.peerings() == {first.peer_id, stranger.peer_id})
        b.restart().call("channel.leave", channel="seats")
        wait_until(lambda: second.peerings() == {stranger.peer_id})

    @slow
    def test_no_connect_leaves_kubo_alone(self):
        first, second = self.world.public("a"), self.world.public("b")
        a, b = first.daemon(extra=["--no-connect"]), second.daemon(extra=["--no-connect"])
        address = a.call("channel.create", name="notes", type="kv")["address"]
        made = a.call("channel.invite", channel="notes", role="write")
        self.assertEqual(made["invitation"], made["ticket"])
        self.assertIn("--no-connect", b.refusal("channel.join", address=address, name="notes", via=first.address).message)
        b.call("channel.join", address=f"{made['ticket']}@{first.address}")
        self.assertIn("not reached", b.refusal("channel.wait", channel="notes", at=made["at"], timeout_ms=2_000).message)
        self.assertEqual(second.connections(), {})
        second.kubo.rpc("swarm/connect", arg=first.address)
        wait_until(lambda: b.call("channel.info", channel="notes")["writable"])
        self.assertEqual(first.peerings() | second.peerings(), set())


class Hub(NetworkCase):
    """`a` and `b` are behind symmetric NAT. The hub has a public address, and no key."""

    def start(self, kind):
        self.hosts = self.world.behind_nat("a"), self.world.behind_nat("b")
        hub_host = self.world.public("hub")
        self.a, self.b, self.hub = (host.daemon() for host in (*self.hosts, hub_host))
        self.a.call("channel.create", name="c", type=kind)
        self.hub.call("channel.join", address=self.a.call("channel.invite", channel="c", role="send")["invitation"])
        self.a.call("channel.join", address=self.a.call("channel.info", channel="c")["address"], via=hub_host.address)
        wait_until(lambda: self.hub.call("channel.info", channel="c")["writable"])
        invite(self.a, "c", self.b)
        self.assertNotIn(self.hosts[1].peer_id, self.hosts[0].connections())
        self.assertFalse(self.hub.call("channel.info", channel="c")["readable"])

    def test_members_that_are_never_online_together_converge(self):
        self.start("kv")
        with switched_off(self.hosts[1], self.b):
            at = self.a.call("kv.put", channel="c", key="large", value=LARGE)["at"]
            wait_for(self.a, "c", at, peer=identity(self.hub))
            self.a.stop()
        wait_for(self.b, "c", at)
        self.assertEqual(self.b.call("kv.get", channel="c", key="large")["value"], LARGE)

    @slow
    def test_the_hub_votes_and_passes_on_a_snapshot(self):
        self.start("raft")
        for voter in (self.hub, self.b):
            self.a.call("raft.add", channel="c", id=identity(voter), timeout_ms=60_000)
        wait_until(lambda: voters.states(self.a, "c") == ["follower", "follower", "leader"], interval_s=0.1)
        with switched_off(self.hosts[1], self.b):
            at = outgrow_the_log(self.a, "c")
            wait_until(lambda: "kept a snapshot" in self.hub.log_tail())
            self.a.kill()
        wait_for(self.b, "c", at)
        self.assertEqual(raft_keys(self.b, "c"), 16)
        self.assertGreater(self.b.call("system.stats")["blocks"]["fetched"], 0)
        self.b.call("raft.put", channel="c", key="without a", value=1, timeout_ms=60_000)

    @slow
    def test_a_snapshot_crosses_the_hub_between_two_natted_members(self):
        self.start("raft")
        with switched_off(self.hosts[1], self.b):
            at = outgrow_the_log(self.a, "c")
            self.a.restart()  # or it would keep its log for a follower that has just responded
        wait_for(self.b, "c", at)
        self.assertEqual(raft_keys(self.b, "c"), 16)


class Routing(NetworkCase):
    def test_the_dht_leads_to_a_member_while_pubsub_is_on(self):
        server = self.world.infrastructure()
        hosts = [self.world.public(name, "dhtclient") for name in "ab"]
        for host in hosts:
            host.kubo.config("Bootstrap", [server.address])
        a, b = (host.daemon() for host in hosts)
        a.call("channel.create", name="notes", type="kv")
        b.call("channel.join", address=a.call("channel.invite", channel="notes", role="write")["ticket"])
        wait_until(lambda: b.call("channel.info", channel="notes")["writable"], interval_s=0.1)

    def test_doctor_recommends_a_hub_for_a_relayed_connection(self):
        relay = self.world.infrastructure()
        hosts = [self.world.behind_nat(name, relay) for name in "ab"]
        a, b = (host.daemon() for host in hosts)
        address = a.call("channel.create", name="notes", type="kv")["address"]
        wait_until(lambda: b"p2p-circuit" in hosts[0].kubo.rpc("id"), interval_s=0.1)
        b.call("channel.join", address=address, name="notes", via=f"{relay.address}/p2p-circuit/p2p/{hosts[0].peer_id}")
        wait_until(lambda: b.call("system.info")["kubo"].get("relayed_channels") == 1, interval_s=0.1)
        (finding,) = (one for one in json.loads(b.ctl("--json", "doctor").stdout) if one["check"] == "network")
        self.assertEqual(finding["verdict"], "problem")
        self.assertIn("hub", finding["remedy"])

        public = self.world.public("hub")
        hub = public.daemon()
        hub.call("channel.join", address=address, name="notes")
        for member, role in ((hub, "send"), (b, "write")):
            a.call("channel.grant", channel="notes", id=identity(member), role=role)
        for member in (a, b):
            member.call("channel.join", address=address, via=public.address)
        wait_for(b, "notes", a.call("kv.put", channel="notes", key="large", value=LARGE)["at"])
        for member in (a, b):
            advice.wait_until_ended(member, "relayed")


if __name__ == "__main__":
    unittest.main()
