"""`system.health`, `doctor` and the metrics report the same problems.

Run it when you change `rpc/health`.
"""

import json
import unittest

import advice
import fixtures
import health
import voters
from daemon import Daemon, wait_until
from kubo_nodes import free_port


class Findings(fixtures.FolderCase):
    def assert_problems(self, daemon, kinds):
        problems = daemon.call("system.health")["problems"]
        self.assertEqual([problem["kind"] for problem in problems], kinds)
        doctor = daemon.ctl("--json", "doctor")
        self.assertEqual(doctor.returncode, 1 if kinds else 0)
        shown = [one["remedy"] for one in json.loads(doctor.stdout) if one["verdict"] == "problem"]
        self.assertEqual(shown, [problem["advice"] for problem in problems])
        raised = {name for name, value in health.metrics(daemon).items() if name.startswith("ptwop_problems") and value}
        self.assertEqual(raised, {f'ptwop_problems{{kind="{kind}"}}' for kind in kinds})
        self.assertEqual([health.get(daemon, route)[0] for route in ("/readyz", "/healthz")], [200, 200])

    def test_a_disabled_kubo_is_no_problem_and_every_channel_is_checked(self):
        daemon = self.daemon("one", None, **health.with_http())
        for number in range(70):
            daemon.call("channel.create", name=f"c{number}", type="kv")
        self.assert_problems(daemon, [])
        daemon.call("channel.join", address=fixtures.ELSEWHERE, name="last")
        self.assert_problems(daemon, ["no_manifest"])

    def test_a_revoked_replica_without_kubo_or_a_manifest(self):
        admin = self.daemon("admin", None)
        member = Daemon(self.folder / "member", f"http://127.0.0.1:{free_port()}", **health.with_http())
        self.stack.callback(member.kill)
        member.start()
        admin.call("channel.create", name="notes", type="kv")
        admin.call("channel.grant", channel="notes", id=fixtures.identity(member), role="write")
        admin.call("channel.revoke", channel="notes", id=fixtures.identity(member), now=True)
        admin.call("channel.export", channel="notes", to=str(self.folder / "notes.car"))
        member.call("channel.import", name="notes", **{"from": str(self.folder / "notes.car")})
        member.call("channel.join", address=fixtures.ELSEWHERE, name="elsewhere")
        self.assert_problems(member, ["kubo_unreachable", "no_manifest", "revoked"])

    def test_the_voters_are_not_blamed_for_a_missing_role_or_kubo(self):
        nodes = voters.start_nodes(self.stack, self.folder, count=2)
        admin, member = self.daemon("admin", nodes[0]), self.daemon("member", nodes[1])
        member.call("channel.join", address=admin.call("channel.create", name="seats", type="raft")["address"], name="another name")

        def only_problem(kind):
            problems = [one for one in member.call("system.health")["problems"] if one["kind"] != "no_peers"]
            return [one["kind"] for one in problems] == [kind] and problems[0]

        def follow_advice(kind):
            advice.run(admin, advice.commands(wait_until(lambda: only_problem(kind))["advice"])[0])
            wait_until(lambda: not member.call("system.health")["problems"])

        follow_advice("no_role")
        admin.call("channel.revoke", channel="seats", id=fixtures.identity(member), now=True)
        follow_advice("revoked")
        nodes[1].kill()
        wait_until(lambda: "not connected to Kubo" in member.call("raft.status", channel="another name").get("why", ""))


if __name__ == "__main__":
    unittest.main()
