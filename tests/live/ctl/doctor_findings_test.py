"""`system.health`, `doctor` and the metrics report the same problems.

Run it when you change `rpc/health`.
"""

import json
import sqlite3
import sys
import unittest

import advice
import fixtures
import health
import voters
from daemon import REPO, Daemon, wait_until
from kubo_nodes import free_port
from own_schema_case import DevicesCase

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402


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


class AppNotes(DevicesCase):
    TABLE = "CREATE TABLE item(id INTEGER PRIMARY KEY, price)"

    def migrate(self, daemon, script):
        daemon.ctl("sql", "shop", "--migration", script).check_returncode()

    def reports(self, daemon):
        """Whether channel.info, system.health, doctor and status each say that the app is behind."""
        doctor = daemon.ctl("--json", "doctor")
        self.assertEqual(doctor.returncode, 0, doctor.stdout)
        return [
            "app_behind" in daemon.call("channel.info", channel="shop"),
            *(
                any((one["check"], one["verdict"]) == ("app_behind", "note") for one in findings)
                for findings in (daemon.call("system.health")["findings"], json.loads(doctor.stdout))
            ),
            "behind in shop: upgrade it" in daemon.ctl("status").stdout,
        ]

    def verdicts(self, daemon):
        return [(one["check"], one["verdict"]) for one in daemon.call("system.health")["findings"] if one["channel"] == "shop"]

    def test_a_device_with_rows_but_no_schema_says_so(self):
        def messages(table):
            sql = f"SELECT * FROM {table}"
            return [
                van.refusal("sql.query", channel="shop", sql=sql).message,
                van.refusal("sql.exec", channel="shop", statements=[{"sql": "SELECT 1"}, {"sql": f"DELETE FROM {table}"}]).message,
                van.refusal("query.run", sql=f"SELECT * FROM [shop.{table}]").message,
            ]

        def assert_plain(table):
            for message in messages(table):
                self.assertRegex(message, rf"no such table: (shop\.)?{table}\.$")

        script = f"{self.TABLE}; PRAGMA user_version = 1"
        self.migrate(self.till, script)
        van = self.device("van")
        assert_plain("item")
        self.assertNotIn(("no_schema", "note"), self.verdicts(van))

        self.write(self.till, "INSERT INTO item VALUES (1, 5)")
        self.carry(self.till, van)
        for message in messages("item"):
            self.assertRegex(message, r"no such table: (shop\.)?item\. The channel has rows, but this device has no schema")
        assert_plain("goose_db_version")
        self.assertNotIn("no schema", van.refusal("query.run", sql="SELECT * FROM item").message)
        self.assertIn("migrations", advice.note(van, "has no schema")["advice"])
        self.assertIn(("no_schema", "note"), self.verdicts(van))
        self.assertNotIn(("channel", "ok"), self.verdicts(van))
        connection = dbapi.connect("shop", socket=str(van.socket_path))
        self.addCleanup(connection.close)
        with self.assertRaisesRegex(sqlite3.OperationalError, "^no such table: item.*has no schema"):
            connection.execute("SELECT * FROM item")
        with self.assertRaisesRegex(sqlite3.OperationalError, "^no such table: alembic_version$"):
            connection.execute("SELECT * FROM alembic_version")

        self.migrate(van, script)
        assert_plain("absent")
        self.assertNotIn(("no_schema", "note"), self.verdicts(van))

    def test_a_device_is_behind_until_it_has_run_a_conversion(self):
        converts, insert = "UPDATE item SET price = price * 100; PRAGMA user_version = 2", "INSERT INTO item(price) VALUES (5)"
        van = self.device("van")
        for daemon in (self.till, van):
            self.migrate(daemon, f"{self.TABLE}; PRAGMA user_version = 1")
        self.write(self.till, insert)
        self.sync(van)
        self.assertEqual(self.reports(van), [False] * 4)
        self.migrate(self.till, converts)
        self.carry(self.till, van)
        wait_until(lambda: all(self.reports(van)))
        self.assertEqual(self.reports(self.till), [False] * 4)
        self.assertIn("refused", advice.note(van, "app is behind")["advice"])

        self.till.call("channel.set", channel="shop", require_upgrade=False)
        self.carry(self.till, van)
        self.assertIn("misread", advice.note(van, "app is behind")["advice"])
        self.write(van, insert)

        self.till.call("channel.set", channel="shop", require_upgrade=True)
        self.carry(self.till, van)
        refusal = van.refusal("sql.exec", channel="shop", statements=[{"sql": insert}])
        self.assertEqual((refusal.data["kind"], refusal.data["retryable"]), ("app_behind", False))
        connection = dbapi.connect("shop", socket=str(van.socket_path))
        self.addCleanup(connection.close)
        with self.assertRaises(sqlite3.OperationalError) as raised, connection:
            connection.execute(insert)
        self.assertEqual(raised.exception.sqlite_errorname, "SQLITE_READONLY")

        self.migrate(van, converts)
        wait_until(lambda: not any(self.reports(van)))
        self.write(van, insert)

    def test_migrations_without_a_version_are_noted(self):
        self.migrate(self.till, self.TABLE)
        self.migrate(self.till, "ALTER TABLE item ADD note")
        self.assertIn("journal=TABLE", advice.note(self.till, "recorded no version")["advice"])
        self.migrate(self.till, "PRAGMA user_version = 1")
        wait_until(lambda: "recorded no version" not in json.dumps(self.till.call("system.health")))


if __name__ == "__main__":
    unittest.main()
