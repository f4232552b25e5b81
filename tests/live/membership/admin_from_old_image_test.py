"""An admin that starts from an old disk image renews a key that a revoked member received on the lost branch.

Run it when you change `engine/channel/roles`, `access/epochs`.
"""

import itertools
import unittest

import fixtures
import mishaps
from daemon import wait_until
from fixtures import identity

APPLY_WAIT_MS = 15_000  # a replica applies a node after waiting ten seconds for the nodes that it follows


def epoch(daemon):
    return daemon.call("channel.info", channel="c")["epoch"]


def clock(daemon):
    return daemon.call("channel.clock", channel="c")["at"]


def keys(daemon):
    return {entry["key"] for entry in daemon.entries("kv.list", channel="c")}


class OldImage(fixtures.FolderCase):
    """The daemons sync through files, so that each test decides which branch they receive."""

    def setUp(self):
        super().setUp()
        self.guests = itertools.count()
        self.owner, self.deputy, self.leaver = (self.daemon(name, None) for name in ("owner", "deputy", "leaver"))
        self.owner.call("channel.create", name="c", type="kv")
        self.owner.call("channel.grant", channel="c", id=identity(self.deputy), role="admin")
        self.owner.call("channel.grant", channel="c", id=identity(self.leaver), role="read")
        self.owner.call("kv.put", channel="c", key="early", value=1)

    def carry(self, source, target, **selection):
        path = str(self.folder / "c.car")
        source.call("channel.export", channel="c", to=path, **selection)
        return target.call("channel.import", name="c", **{"from": path})

    def add_control_nodes(self, count):
        for _ in range(count):
            guest = self.daemon(f"guest{next(self.guests)}", None)
            self.owner.call("channel.grant", channel="c", id=identity(guest), role="write")

    def check_key_is_renewed(self, nodes_after_revocation):
        owner, deputy, leaver = self.owner, self.deputy, self.leaver
        owner.stop()
        owner.disk_snapshot(self.folder / "image")
        owner.start()
        self.add_control_nodes(3)
        self.carry(owner, deputy)

        mishaps.wipe(owner)
        (self.folder / "image").rename(owner.data)
        owner.start().call("channel.revoke", channel="c", id=identity(leaver))
        self.add_control_nodes(nodes_after_revocation)

        # The deputy's key goes to the revoked member. The owner receives the key without the branch that it follows.
        lost_branch = clock(deputy)
        deputy.call("channel.rekey", channel="c")
        self.carry(deputy, leaver)
        before = epoch(owner)
        self.assertEqual(self.carry(deputy, owner, since=lost_branch)["taken"], 1)
        wait_until(lambda: epoch(owner) == before + 2, interval_s=0.2)

        renewed = clock(owner)
        secret = owner.call("kv.put", channel="c", key="secret", value=2)["at"]
        self.assertEqual(self.carry(owner, leaver, since=renewed)["taken"], 1)
        self.assertEqual(leaver.refusal("channel.wait", channel="c", at=secret, timeout_ms=APPLY_WAIT_MS).data["kind"], "not_reached")
        self.assertEqual(keys(leaver), {"early"})
        self.assertEqual(keys(owner), {"early", "secret"})

    def test_a_key_from_an_equally_long_branch_is_renewed(self):
        self.check_key_is_renewed(nodes_after_revocation=2)

    def test_a_key_from_a_longer_branch_is_renewed(self):
        self.check_key_is_renewed(nodes_after_revocation=0)

    def test_a_key_from_a_shorter_branch_is_renewed(self):
        self.check_key_is_renewed(nodes_after_revocation=3)


if __name__ == "__main__":
    unittest.main()
