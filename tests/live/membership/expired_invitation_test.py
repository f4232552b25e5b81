"""`channel join` and `doctor` name an expired invitation, but only on a device that lacks its role.

Run it when you change `engine/channel/invitations`, `rpc/health`, or `channel.join`.
"""

import unittest

from daemon import wait_until
from fixtures import identity, needs_kubo
from kubo_nodes import KuboNode
from retention_case import RetentionCase


class ExpiredInvitation(RetentionCase):
    def setUp(self):
        super().setUp()
        kubo = self.stack.enter_context(KuboNode(needs_kubo(), self.folder / "kubo"))
        self.office, self.device = self.machine("office", kubo), self.machine("device", kubo)
        self.office.call("channel.create", name="c", type="log")
        self.invitation = self.office.call("channel.invite", channel="c", role="send")["invitation"]

    def join(self):
        joined = self.device.ctl("channel", "join", self.invitation, "carry=false")
        self.assertEqual(joined.returncode, 0, joined.stderr)
        return joined

    def wait_for_role(self):
        wait_until(lambda: self.device.call("channel.info", channel="c")["writable"], interval_s=0.1)

    def test_a_spare_device_is_told_until_it_has_the_role(self):
        self.restart_on_day(8)
        self.assertIn("warning: The invitation expired at", self.join().stderr)
        self.assertIn("expired", self.device.call("channel.join", address=self.invitation)["warning"])
        wait_until(lambda: "a ticket expired" in self.device.log_tail(), interval_s=0.1)
        for _ in range(2):
            problems = self.findings(self.device, "problem")
            self.assertIn("the invitation expired at", problems)
            self.assertIn(f"{identity(self.device)} send.", self.device.ctl("--json", "doctor").stdout)
            self.device.restart()
        self.office.call("channel.grant", channel="c", id=identity(self.device), role="send")
        self.wait_for_role()
        self.assertNotIn("expired", self.device.ctl("doctor").stdout)

    def test_an_enrolled_device_is_not_alarmed(self):
        self.assertEqual(self.join().stderr, "")
        self.wait_for_role()
        self.restart_on_day(8)
        joined = self.join()
        self.assertNotIn("expired", joined.stdout + joined.stderr + self.device.ctl("doctor").stdout + self.device.log_tail())

    def test_the_invitation_is_redeemed_once_a_wrong_clock_is_corrected(self):
        self.restart_on_day(8)
        self.join()
        wait_until(lambda: "a ticket expired" in self.device.log_tail(), interval_s=0.1)
        self.restart_on_day(0)
        self.wait_for_role()


if __name__ == "__main__":
    unittest.main()
