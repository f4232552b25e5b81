"""The Go client and its database/sql driver: values, retries, the change feed, transactions, other libraries, and the README.

Run it when you change `rpc-schema/go`. Most tests are in tests/live/clients/go, and start their own daemons.
"""

import os
import re
import subprocess
import unittest

import fixtures
import voters
from daemon import PATIENCE_S, REPO, wait_until
from go_program import ENVIRONMENT, go, run_or_skip
from slow import SHORT, slow

TESTS = REPO / "tests/live/clients/go"


class Packages(fixtures.FolderCase):
    def go_test(self, package, *options, **environment):
        """Returns the names of the tests that have passed."""
        run_or_skip("the Go modules could not be downloaded", [go(), "list", "-deps", "-test", package], cwd=TESTS, env=ENVIRONMENT)
        done = subprocess.run(
            [go(), "test", "-count=1", "-v", *options, package], cwd=TESTS, env=ENVIRONMENT | environment, capture_output=True, text=True
        )
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return re.findall(r"^--- PASS: (\w+)", done.stdout, re.MULTILINE)

    def test_client_and_driver(self):
        self.assertIn("TestTransactions", self.go_test("./client", *(["-short"] if SHORT else [])))

    @slow
    def test_gorm_sqlx_and_goose(self):
        self.assertIn("TestGORM", self.go_test("./libraries"))

    @slow
    def test_the_suite_of_sqlx(self):
        daemon = self.daemon("d", None)
        daemon.call("channel.create", name="shop", type="sql")
        names = {"SQLX_SQLITE_DSN": f"shop?socket={daemon.socket_path}", "SQLX_POSTGRES_DSN": "skip", "SQLX_MYSQL_DSN": "skip"}
        before = daemon.call("sql.query", channel="shop", sql="SELECT 1")["at"]
        passed = self.go_test("github.com/jmoiron/sqlx", "-vet=off", **names)
        print(f"sqlx: {len(passed)} tests passed")
        # The suite also passes if it cannot connect.
        self.assertNotEqual(daemon.call("sql.query", channel="shop", sql="SELECT 1")["at"], before)


@slow
class Readme(voters.ThreeCase):
    channel, kind = "shop", "sql"

    def build_example(self):
        """Follows the README, with a clone of the last commit."""
        clone, project = self.folder / "clone", self.folder / "orders"
        subprocess.run(["git", "clone", "--quiet", "--shared", REPO, clone], check=True)
        blocks = dict(re.findall(r"```(\w+)\n(.*?)```", (clone / "rpc-schema/go/README.md").read_text(), re.DOTALL)[:2])
        project.mkdir()
        (project / "main.go").write_text(blocks["go"])
        for line in [*blocks["sh"].splitlines(), "go vet", "go build"]:
            words = [word.replace("/path/to/clone", str(clone)) for word in line.split()[1:]]
            subprocess.run([go(), *words], cwd=project, env=ENVIRONMENT | {"GOPROXY": "off"}, check=True, capture_output=True)
        return project / "orders"

    def test_the_example_stores_each_order_once_although_the_leader_is_killed(self):
        example, items = self.build_example(), []

        def stored(daemon):
            result = daemon.call("sql.query", channel="shop", sql="SELECT item FROM orders ORDER BY id", timeout_ms=60_000)
            return [item for (item,) in result["rows"]]

        for uses_leader in (False, True):
            leader = wait_until(lambda: voters.leader_of(self.daemons, "shop"))
            follower = next(daemon for daemon in self.daemons if daemon is not leader)
            environment = os.environ | {"PTWOP_SOCKET": str((leader if uses_leader else follower).socket_path)}
            program = self.stack.enter_context(
                subprocess.Popen([example], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
            )
            self.stack.callback(program.kill)
            new = [f"item {len(items) + number}" for number in range(200)]
            program.stdin.write("\n".join(new[:-1]) + "\n")
            self.assertEqual(program.stdout.readline(), f"order {len(items) + 1}\n")
            leader.kill()
            if uses_leader:
                leader.start()
            program.stdin.write(new[-1] + "\n")  # At least this order comes after the kill.
            program.stdin.close()
            self.assertEqual(program.wait(PATIENCE_S), 0)
            self.assertEqual(program.stdout.read().splitlines(), [f"order {len(items) + number}" for number in range(2, 201)])
            items += new
            if not uses_leader:
                leader.start()
            for daemon in self.daemons:
                self.assertEqual(stored(daemon), items)


if __name__ == "__main__":
    unittest.main()
