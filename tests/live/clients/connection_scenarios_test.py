"""The scenarios of rpc-schema/connections.toml, with every SQL driver and adapter, and with the SQLite drivers that they replace.

Run it when you change a driver or an adapter, or the daemon's transactions and cursors. Its short form has only `ptwop.dbapi`.
"""

import concurrent.futures
import fcntl
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

import fixtures
import web_sites
from connection_scenarios import CONTRACT, TARGETS, Run, names
from daemon import REPO
from go_program import run_or_skip
from slow import SHORT, slow

AGENTS = REPO / "tests/live/clients/connections"
PYTHON_LIBRARIES = {"sqlalchemy": ("sqlalchemy==2.1.10",), "peewee": ("peewee==4.5.5",), "django": web_sites.PACKAGES}
NODE_LIBRARIES = ("better-sqlite3@12.4.1", "drizzle-orm@0.45.4", "kysely@0.29.10")


def node_modules():
    """Installs the libraries into the cache. better-sqlite3 is compiled, with the headers beside Node."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "ptwopdb/node"
    prefix = pathlib.Path(shutil.which("node")).resolve().parents[1]
    version = subprocess.check_output(["node", "--version"], text=True).strip()
    folder = cache / "-".join((version, *NODE_LIBRARIES))
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "ready").exists():
            build = {"npm_config_build_from_source": "true", "npm_config_nodedir": str(prefix), "CFLAGS": "-O0", "CXXFLAGS": "-O0"}
            command = ["npm", "install", "--no-audit", "--no-fund", "--prefix", folder, *NODE_LIBRARIES]
            run_or_skip("the Node libraries could not be installed", command, env=os.environ | build)
            (folder / "ready").touch()
    return folder / "node_modules"


class Format(unittest.TestCase):
    def test_a_difference_is_an_error_unless_the_manual_documents_it(self):
        used = set()
        for scenario in CONTRACT["scenario"]:
            self.assertLessEqual(names(scenario.get("clients", [])), names(["all"]), scenario["name"])
            for name, outcome in (item for step in scenario["steps"] for item in step.get("but", {}).items()):
                used.add(name)
                self.assertTrue("error" in outcome or CONTRACT["differences"][name].get("deliberate"), scenario["name"])
        self.assertEqual(used, set(CONTRACT["differences"]))


class Scenarios(fixtures.FolderCase):
    def check(self, commands):
        """Takes the agent's command for each client. The runs are concurrent, because they mostly wait."""
        scenarios = [one for one in CONTRACT["scenario"] if not (SHORT and one.get("slow"))]
        runs = [
            Run(client, [*command, client], target, self.folder / f"{client}-{target}")
            for client, command in commands.items()
            for target in TARGETS
        ]
        with concurrent.futures.ThreadPoolExecutor(len(runs)) as pool:
            failures = [failure for found in pool.map(lambda run: run.failures(scenarios), runs) for failure in found]
        self.assertFalse(len(failures), "\n" + "\n".join(failures))

    def test_dbapi(self):
        self.check({"dbapi": [sys.executable, "-B", AGENTS / "agent.py"]})

    @slow
    def test_python_libraries(self):
        self.check({name: [fixtures.python_with(*packages), "-B", AGENTS / "agent.py"] for name, packages in PYTHON_LIBRARIES.items()})

    @slow
    def test_go(self):
        go = run_or_skip("no suitable Go could be found or installed", [REPO / "scripts/kubo", "--go"]).strip()
        options = {"cwd": AGENTS / "go", "env": os.environ | {"GOTOOLCHAIN": "local", "GOWORK": "off", "CGO_ENABLED": "1"}}
        run_or_skip("the Go modules could not be downloaded", [go, "list", "-deps", "."], **options)
        # With this tag, go-sqlite3 links the system's SQLite instead of compiling its own.
        subprocess.run([go, "build", "-tags=libsqlite3", "-buildvcs=false", "-o", self.folder / "agent", "."], check=True, **options)
        self.check({"go": [self.folder / "agent"]})

    @slow
    def test_node(self):
        if not shutil.which("npm") or int(subprocess.check_output(["node", "-p", "parseInt(process.versions.node)"])) < 20:
            self.skipTest("needs npm, and Node 20 or later")
        modules = self.folder / "node_modules"
        shutil.copytree(REPO / "rpc-schema/typescript", modules / "ptwop")
        for name in (library.partition("@")[0] for library in NODE_LIBRARIES):
            (modules / name).symlink_to(node_modules() / name)
        agent = shutil.copy(AGENTS / "agent.mjs", self.folder)
        self.check({client: ["node", agent] for client in names(["node"])})


if __name__ == "__main__":
    unittest.main()
