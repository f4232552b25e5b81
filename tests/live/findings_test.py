"""system.health, doctor and the metrics report the same problems."""

import json
import unittest

import fixtures
import health
from daemon import Daemon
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


if __name__ == "__main__":
    unittest.main()
