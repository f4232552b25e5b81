"""The Kysely, Drizzle, Keyv and express-session adapters, installed from the tarball with the real libraries. Needs the npm registry.

Run it when you change `rpc-schema/typescript/adapters`, `rpc-schema/typescript/transaction.js`.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import unittest

import fixtures
import voters
from daemon import REPO, Daemon, wait_until
from kubo_nodes import free_port

CLIENT = REPO / "rpc-schema/typescript"
LIBRARIES = (
    "@keyv/test-suite@2.1.2",
    "@types/express-session@1.19.0",
    "@types/node@20.19.43",
    "drizzle-orm@0.45.4",
    "express-session@1.19.0",
    "express@5.3.0",
    "keyv@5.6.0",
    "kysely@0.29.10",
    "typescript@5.9.3",
    "vite@8.4.6",
    "vitest@4.1.12",
)
OTHER_VERSIONS = ("drizzle-orm@1.0.0-rc.6", "keyv@6.2.0", "kysely@0.28.21")
# Runs a module again and again, until the file `stop` exists.
REPEAT = """
import { existsSync } from "node:fs";
for (let round = 0; !existsSync(process.argv[2]); round++) await import(`${process.argv[1]}?${round}`);
"""
# Is certain to be inside a transaction when the daemon is killed.
INTERRUPTED = """
import { text } from "node:stream/consumers";
import { Client } from "ptwop";
import { drizzle } from "ptwop/drizzle";

const db = drizzle(new Client(), "shop");
await db.run("create table step(name)");
await db.transaction(async (tx) => {
  await tx.run("insert into step values ('before')");
  console.log("open");
  await text(process.stdin);
  await tx.run("insert into step values ('after')");
});
"""
APPS = {}


def run(folder, *command, **environment):
    done = subprocess.run(
        command, cwd=folder, env=os.environ | environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600
    )
    assert done.returncode == 0, done.stdout
    return done.stdout


def example(entry_point):
    (block,) = [block for block in re.findall(r"```js\n(.*?)```", (CLIENT / "README.md").read_text(), re.DOTALL) if entry_point in block]
    return block


def setUpModule():
    if not shutil.which("npm") or int(run(REPO, "node", "-p", "parseInt(process.versions.node)")) < 20:
        raise unittest.SkipTest("needs npm, and Node 20 or later")
    stack = contextlib.ExitStack()
    unittest.addModuleCleanup(stack.close)
    folder = fixtures.temporary_folder(stack)
    tarball = folder / run(folder, "npm", "pack", "--silent", CLIENT).strip()
    for name, packages in {"main": LIBRARIES, "other": OTHER_VERSIONS, "bare": ()}.items():
        app = APPS[name] = shutil.copytree(REPO / "tests/live/clients/adapters", folder / name)
        (app / "package.json").write_text('{"type": "module"}')
        run(app, "npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline", tarball, *packages)


class Package(unittest.TestCase):
    def test_it_installs_no_library(self):
        self.assertEqual([path.name for path in (APPS["bare"] / "node_modules").glob("[!.]*")], ["ptwop"])
        run(APPS["bare"], "node", "--input-type=module", "-e", 'import "ptwop"')

    def test_drizzle_1_is_refused_with_the_version_that_works(self) -> None:
        script = 'await import("ptwop/drizzle").catch((error) => console.log(error.message))'
        message = run(APPS["other"], "node", "--input-type=module", "-e", script)
        self.assertRegex(message, r"drizzle-orm 1\.0\.0-rc\.6.*npm install drizzle-orm@0\.45")

    def test_types(self):
        options = "--noEmit --strict --skipLibCheck --target es2022 --module nodenext".split()  # Drizzle's own types need the third.
        run(APPS["main"], "node_modules/.bin/tsc", *options, "typed.ts")


class Libraries(fixtures.FolderCase):
    """Each test runs a script of tests/live/clients/adapters."""

    def setUp(self):
        super().setUp()
        address = f"127.0.0.1:{free_port()}"
        self.a = self.stack.enter_context(Daemon(self.folder / "a", extra=["--http", address]))
        b = self.stack.enter_context(Daemon(self.folder / "b"))
        token = self.a.call("token.add", name="x", role="write")["token"]
        sockets = [str(daemon.socket_path) for daemon in (self.a, b)]
        self.input = json.dumps({"sockets": sockets, "folder": str(self.folder), "url": f"http://{address}", "token": token})

    def check(self, script, app="main"):
        output = run(APPS[app], "node", "--test", "--test-reporter=tap", script, PTWOP_TEST=self.input)
        print(script, app, re.search(r"^# pass [1-9]\d*", output, re.MULTILINE)[0])

    def test_kysely(self):
        self.check("kysely.mjs")

    def test_kysely_0_28(self):
        self.check("kysely.mjs", "other")

    def test_drizzle(self):
        self.check("drizzle.mjs")

    def test_keyv(self):
        self.check("keyv.mjs")

    def test_keyv_6(self):
        self.check("keyv.mjs", "other")

    def test_keyvs_own_suite(self):
        command = ("node_modules/.bin/vitest", "run", "--testTimeout=60000", "--hookTimeout=60000", "keyv_suite.test.mjs")
        print(re.search(r"Tests +\d+ passed.*", run(APPS["main"], *command, PTWOP_TEST=self.input, NO_COLOR="1"))[0])

    def test_sessions(self):
        self.check("sessions.mjs")

    def test_the_example_for_keyv_and_sessions(self):
        self.a.call("channel.create", name="cache", type="kv")
        script = f'import express from "express"; const app = express(), secret = "s";\n{example("ptwop/keyv")}'
        script += 'await cache.set("a", "b"); console.log(await cache.get("a"));'
        self.assertEqual(run(APPS["main"], "node", "--input-type=module", "-e", script, PTWOP_SOCKET=str(self.a.socket_path)), "b\n")


class Failover(voters.ThreeCase):
    channel, kind = "shop", "sql"

    def start_example(self, name, daemon):
        """Repeats the README's example, which prints how often it has run. Returns the process, and a function that lists its output."""
        script, log = APPS["main"] / f"example_{name}.mjs", self.folder / f"{name}.txt"
        errors = log.with_suffix(".errors")  # The client warns there while it waits for a daemon.
        script.write_text(example(f"ptwop/{name}") + "await client.close();")
        process = subprocess.Popen(
            ["node", "--input-type=module", "-e", REPEAT, script, self.folder / "stop"],
            env=os.environ | {"PTWOP_SOCKET": str(daemon.socket_path)},
            stdout=self.stack.enter_context(log.open("w")),
            stderr=self.stack.enter_context(errors.open("w")),
        )
        self.stack.enter_context(process)
        self.stack.callback(process.kill)

        def printed():
            self.assertFalse(process.poll(), errors.read_text()[-3000:])
            return log.read_text().split()

        return process, printed

    def check(self, on_leader):
        leader = wait_until(lambda: voters.leader_of(self.daemons, "shop"))
        follower = next(daemon for daemon in self.daemons if daemon is not leader)
        apps = [self.start_example(name, leader if on_leader else follower) for name in ("kysely", "drizzle")]

        def advance():
            goals = [len(printed()) + 10 for _, printed in apps]
            wait_until(lambda: all([len(printed()) >= goal for (_, printed), goal in zip(apps, goals, strict=True)]))

        advance()
        self.assertIs(voters.leader_of(self.daemons, "shop"), leader)
        leader.kill()
        if on_leader:
            leader.start()
        advance()
        (self.folder / "stop").touch()
        for (process, printed), sql in zip(apps, ("SELECT count(*) FROM sale", "SELECT pieces FROM stock"), strict=True):
            process.wait(60)
            ((total,),) = follower.call("sql.query", channel="shop", sql=sql)["rows"]
            self.assertEqual(printed(), [str(number + 1) for number in range(total)])

    def test_an_open_transaction_is_replayed_after_a_restart(self):
        leader = wait_until(lambda: voters.leader_of(self.daemons, "shop"))
        command, environment = ["node", "--input-type=module", "-e", INTERRUPTED], os.environ | {"PTWOP_SOCKET": str(leader.socket_path)}
        with subprocess.Popen(command, cwd=APPS["main"], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            self.assertEqual(process.stdout.readline(), b"open\n")
            leader.kill()
            leader.start()
            self.assertEqual((process.communicate()[0], process.returncode), (b"", 0))
        self.assertEqual(leader.call("sql.query", channel="shop", sql="SELECT name FROM step")["rows"], [["before"], ["after"]])

    def test_the_examples_survive_a_kill_of_the_leader(self):
        self.check(on_leader=False)

    def test_the_examples_survive_a_kill_of_their_own_daemon(self):
        self.check(on_leader=True)


if __name__ == "__main__":
    unittest.main()
