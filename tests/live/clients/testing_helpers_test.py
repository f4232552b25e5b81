"""The clients' test helpers: temporary daemons, pairs of devices, their cleanup, and the READMEs' examples.

Run it when you change `ptwop.testing`, `rpc-schema/typescript/adapters/testing.js`, `rpc-schema/go/ptwoptest`.
"""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

import fixtures
import web_sites
from daemon import PATIENCE_S, PTWOPD, REPO, wait_until
from go_program import run_or_skip
from slow import slow

CLIENTS = REPO / "rpc-schema"
sys.path.insert(0, str(CLIENTS / "python"))
from ptwop import dbapi, errors, testing  # noqa: E402


def example(client):
    return re.search(r"## Testing your app\n.*?```\w+\n(.*?)```", (CLIENTS / client / "README.md").read_text(), re.DOTALL)[1]


def processes_in(folder):
    """The ids of the processes whose command line names the folder."""
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if os.fsencode(folder) in path.read_bytes():
                found.append(int(path.parent.name))
    return found


class Helper:
    """What every helper does. `prepare` sets the commands that run the program in tests/live/clients/testing and the README's example."""

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.project = shutil.copytree(REPO / "tests/live/clients/testing", fixtures.temporary_folder(stack) / "project")
        cls.prepare()

    def setUp(self):
        super().setUp()
        self.temporary = self.folder / "a b&$c%"
        self.temporary.mkdir()

    def start(self, command, **environment):
        settings = self.folder / "config/ptwop/ptwopd.toml"
        settings.parent.mkdir(parents=True, exist_ok=True)
        settings.write_text("not valid")
        own = {"XDG_CONFIG_HOME": str(settings.parents[1]), "PTWOP_LOG_LEVEL": "wrong", "PTWOP_SOCKET": str(self.folder / "absent")}
        base = {"PATH": f"{PTWOPD.parent.resolve()}:{os.environ['PATH']}", "TMPDIR": str(self.temporary), "SCENARIO": "daemon"}
        process = subprocess.Popen(
            command,
            cwd=self.project,
            env=own | base | {"PYTHONPATH": str(CLIENTS / "python"), "PYTHONDONTWRITEBYTECODE": "1"} | environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process

    def run_to_end(self, command, fails=False, **environment):
        process = self.start(command, **environment)
        output = process.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(bool(process.returncode), fails, output)
        self.assertEqual((list(self.temporary.iterdir()), processes_in(self.temporary)), ([], []))
        return output

    def start_daemon(self, **environment):
        """Returns the test's process, and the folder of its daemon."""
        process = self.start(self.program, **environment)
        socket = pathlib.Path(process.stdout.readline().rstrip("\n"))
        self.assertTrue(socket.is_socket(), socket)
        self.assertTrue(processes_in(socket.parent))
        return process, socket.parent

    def wait_until_gone(self, folder):
        wait_until(lambda: not folder.exists() and not processes_in(folder), interval_s=0.05)

    def test_the_example(self):
        self.assertRegex(self.run_to_end(self.example), self.passed)

    def test_a_sync_includes_the_merge_of_duplicates(self):
        self.run_to_end(self.program, SCENARIO="pair", TYPE="tables")

    def check_order(self, kind: str) -> None:
        """Without a disk to wait for, several writes fit into a millisecond."""
        self.temporary = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.run_to_end(self.program, SCENARIO="order", TYPE=kind)

    def test_the_later_call_wins(self) -> None:
        self.check_order("kv")

    def test_the_later_call_wins_through_another_connection(self) -> None:
        self.check_order("tables")

    @slow
    def test_a_pair_that_cannot_be_created(self):
        self.assertIn("two disconnected devices", self.run_to_end(self.program, fails=True, SCENARIO="pair", TYPE="sql"))
        self.assertIn("schema", self.run_to_end(self.program, fails=True, SCENARIO="pair", TYPE="kv"))

    @slow
    def test_a_missing_program(self):
        self.assertIn("ptwopd was not found. Put ptwopd on the PATH", self.run_to_end(self.program, fails=True, PATH=str(self.folder)))
        self.assertIn("./absent was not found", self.run_to_end(self.program, fails=True, PTWOPD="./absent"))

    def test_a_program_that_does_not_start(self):
        wrapper = self.folder / "wrapper"
        wrapper.write_text(f'#!/bin/sh\nexec {PTWOPD.resolve()} --topics 0 "$@"\n')
        wrapper.chmod(0o755)
        output = self.run_to_end(self.program, fails=True, PTWOPD=str(wrapper))
        self.assertRegex(output, r"exited with code 78 while starting. Its log:\s+ptwopd: --topics")

    def test_a_long_temporary_path_and_a_forgotten_daemon(self):
        long = self.folder / ("é" * 40)
        long.mkdir()
        process, folder = self.start_daemon(TMPDIR=str(long))
        output = process.communicate("pass\n", PATIENCE_S)[0]
        self.assertEqual(process.returncode, 0, output)
        self.wait_until_gone(folder)

    @slow
    def test_a_failing_test(self):
        process, folder = self.start_daemon()
        process.communicate("fail\n", PATIENCE_S)
        self.assertNotEqual(process.returncode, 0)
        self.wait_until_gone(folder)

    def test_a_killed_test(self):
        process, folder = self.start_daemon()
        self.assertEqual(folder.parent, self.temporary)
        os.killpg(process.pid, signal.SIGKILL)
        self.wait_until_gone(folder)


class Python(Helper, fixtures.FolderCase):
    passed = "^done"

    @classmethod
    def prepare(cls):
        (cls.project / "test_example.py").write_text(example("python"))
        cls.program = [sys.executable, "program.py"]
        cls.example = [sys.executable, "-W", "error", "-c", "import test_example; test_example.test_conflict(); print('done')"]

    @slow
    def test_the_example_with_pytest(self):
        self.assertIn("1 passed", self.run_to_end([fixtures.python_with(*web_sites.PYTEST), "-m", "pytest", "--capture=sys", "-Werror"]))


class Node(Helper, fixtures.FolderCase):
    passed = "pass 1"

    @classmethod
    def prepare(cls):
        (cls.project / "node_modules").mkdir()
        (cls.project / "node_modules/ptwop").symlink_to(CLIENTS / "typescript")
        (cls.project / "example.mjs").write_text(example("typescript"))
        cls.program, cls.example = [shutil.which("node"), "program.mjs"], ["node", "--test", "example.mjs"]


@slow
class Go(Helper, fixtures.FolderCase):
    passed = "PASS: TestConflict"

    @classmethod
    def prepare(cls):
        go = run_or_skip("no suitable Go could be found or installed", [REPO / "scripts/kubo", "--go"]).strip()
        (cls.project / "example_test.go").write_text(example("go"))
        environment = os.environ | {"GOTOOLCHAIN": "local", "GOWORK": "off", "CGO_ENABLED": "0", "GOPROXY": "off"}
        require = ["mod", "edit", "-require=ptwopdb/ptwop@v0.0.0", f"-replace=ptwopdb/ptwop={CLIENTS / 'go'}"]
        for arguments in (["mod", "init", "app"], require, ["test", "-c"]):
            subprocess.run([go, *arguments], cwd=cls.project, env=environment, check=True)
        cls.program, cls.example = ["./app.test", "-test.run=TestProgram"], ["./app.test", "-test.v", "-test.run=TestConflict"]


class Pairs(unittest.TestCase):
    """The helpers make the same calls, so one of them stands for all."""

    def setUp(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, PTWOPD=str(PTWOPD)))

    def test_the_helpers_have_the_same_supervisor(self):
        for file in ("typescript/adapters/testing.js", "go/ptwoptest/daemon.go"):
            self.assertIn(f"`{testing.SUPERVISOR}`", (CLIENTS / file).read_text())

    @slow
    def test_every_type(self):
        def put(device, name):
            device.kv.put("c", name, 1)

        def keys(device):
            return len(device.kv.list("c")["entries"])

        def put_own(device, name):
            put(device, f"~{device.identity.show()['id']}/{name}")

        types = {
            "kv": (put, keys),
            "owned": (put_own, keys),
            "doc": (lambda device, name: device.doc.patch("c", "d", {name: 1}), lambda device: len(device.doc.get("c", "d")["value"])),
            "log": (lambda device, name: device.log.add("c", name), lambda device: len(device.log.list("c")["entries"])),
            "count": (lambda device, _: device.count.add("c"), lambda device: device.count.get("c")["value"]),
        }
        for kind, (write, count) in types.items():
            with self.subTest(kind), testing.start_pair("c", kind, public=kind == "owned") as pair:
                write(pair.a, "a")
                write(pair.b, "b")
                self.assertEqual((count(pair.a), count(pair.b)), (1, 1))
                pair.sync()
                self.assertEqual((count(pair.a), count(pair.b)), (2, 2))

    @slow
    def test_a_conflict_through_the_driver(self):
        for schema in ("shared", "own"):
            with self.subTest(schema), testing.start_pair("shop", "tables", schema=schema) as pair:
                a, b = (dbapi.connect("shop", socket=device.socket, isolation_level=None) for device in (pair.a, pair.b))
                for db in (a, b):
                    self.addCleanup(db.close)
                    db.execute("CREATE TABLE item(id INTEGER PRIMARY KEY, cents)")
                a.execute("INSERT INTO item VALUES (1, 0)")
                pair.sync()
                a.execute("UPDATE item SET cents = 1")
                b.execute("UPDATE item SET cents = 2")
                pair.sync()
                for db in (a, b):
                    self.assertEqual(db.execute("SELECT kind, cents + lost_value FROM ptwop_conflicts, item").fetchall(), [("value", 3)])

    @slow
    def test_more_duplicates_than_a_daemon_merges_at_once(self):
        fill = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 15000) INSERT INTO tag(name) SELECT i FROM n"
        with testing.start_pair("shop", "tables", schema="own") as pair:
            for device in (pair.a, pair.b):
                device.sql.exec(
                    "shop", [{"sql": "CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE)"}, {"sql": fill}], timeout_ms=60_000
                )
            pair.sync()
            sql = "SELECT count(*), total(id % 1000), (SELECT count(*) FROM ptwop_conflicts) FROM tag"
            a, b = (device.sql.query("shop", sql, timeout_ms=60_000)["rows"][0] for device in (pair.a, pair.b))
            self.assertEqual((a, a[0], a[2]), (b, 15000, 0))

    @slow
    def test_a_revoked_device(self):
        with testing.start_pair("c", "kv") as pair:
            pair.a.channel.revoke("c", pair.b.identity.show()["id"])
            pair.b.kv.put("c", "late", 1)
            pair.sync()
            self.assertEqual(pair.a.kv.list("c")["entries"], [])
            self.assertRaises(errors.Error, pair.b.kv.put, "c", "later", 1)

    def test_a_forked_child_neither_stops_the_daemon_nor_keeps_it(self):
        daemon = self.enterContext(testing.start_daemon())
        child = os.fork()
        if not child:
            daemon.close()
            os.kill(os.getpid(), signal.SIGSTOP)
        self.addCleanup(os.waitpid, child, 0)
        self.addCleanup(os.kill, child, signal.SIGKILL)
        os.waitpid(child, os.WUNTRACED)
        self.assertEqual(daemon.channel.list()["channels"], [])
        daemon.close()
        self.assertFalse(os.path.exists(daemon.socket))


if __name__ == "__main__":
    unittest.main()
