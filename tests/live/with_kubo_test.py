"""`scripts/run --with-kubo` gets two machines to the README's shared write, leaves other Kubos alone, and leaves no process behind.
`doctor` tells a missing Kubo from a stopped one.

These Kubos look for the public IPFS network, so they run in network namespaces that have no way out.

Run it when you change `scripts/run`, `scripts/own-kubo.sh` or `scripts/kubo-init`.
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import unittest

import console
import networks
import processes
from daemon import PATIENCE_S, PTWOPCTL, PTWOPD, REPO, wait_until

IN_USE = 73


def runs(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    return False


class Started:
    """A command in a terminal of its own, so that a signal to its process group is a Ctrl-C."""

    def __init__(self, user, command):
        self.log = user.home / f"output{len(list(user.home.iterdir()))}"
        with self.log.open("wb") as log:
            self.process = user.spawn(f"exec {command}", stdout=log, stderr=log, start_new_session=True)
        user.case.stack.callback(self.end)

    def end(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGTERM)
        self.process.wait(PATIENCE_S)

    def says(self, pattern):
        wait_until(lambda: self.process.poll() is not None or re.search(pattern, self.log.read_text()), interval_s=0.05)
        found = re.search(pattern, self.log.read_text())
        assert found, self.log.read_text()
        return found

    def ready(self):
        self.says("Press Ctrl-C to stop")
        self.pids = {pathlib.Path(f"/proc/{pid}/comm").read_text()[:4]: pid for pid in processes.children(self.process.pid)}
        return self

    def interrupt(self):
        os.killpg(self.process.pid, signal.SIGINT)
        return self.process.wait(PATIENCE_S)


class User(console.Machine):
    """Has a machine and a built checkout, and neither our programs nor Kubo on PATH."""

    def __init__(self, case, name):
        self.case, self.assignments = case, []
        self.daemon = case.world.public(name)  # for its prefix
        self.home = case.folder / f"{name}-home"
        (self.home / "runtime").mkdir(parents=True)
        self.environment = {
            "PATH": str(case.folder / "path"),
            "HOME": str(self.home),
            "XDG_RUNTIME_DIR": str(self.home / "runtime"),
            "PTWOP_IPFS": case.world.ipfs,
        }

    def output(self, command):
        code, output, errors = self.run(f"set -o pipefail; {command} | cat")
        self.case.assertEqual(code, 0, output + errors)
        return output

    def start(self, arguments=""):
        started = Started(self, f"scripts/run --with-kubo {arguments}").ready()
        started.says("ptwopd is connected to Kubo")
        return started

    def kubo(self, started):
        """What the daemon knows of its Kubo, by the command that the script suggests."""
        ctl = started.says(r"  (\S+ptwopctl.*) kv get")[1]
        return json.loads(self.output(f"{ctl} system info"))["kubo"]


class Case(console.StepsCase):
    """Its folder is a checkout in which the programs under test are built already."""

    def setUp(self):
        super().setUp()
        self.world = networks.World(self.stack, self.folder)
        for name in ("scripts", "subprojects"):
            shutil.copytree(REPO / name, self.folder / name)
        (self.folder / "scripts/setup").write_text("#!/bin/sh\necho 1\n")
        for program, name in ((PTWOPD, "build/src/app/ptwopd"), (PTWOPCTL, "build/src/ctl/ptwopctl")):
            (self.folder / name).parent.mkdir(parents=True)
            (self.folder / name).symlink_to(program.resolve())
        (self.folder / "path").mkdir()
        for program in pathlib.Path("/usr/bin").iterdir():
            if not program.name.startswith(("ipfs", "ptwop")):
                (self.folder / "path" / program.name).symlink_to(program)
        self.user = User(self, "one")


class WithKubo(Case):
    def test_the_readmes_first_shared_channel(self):
        text = (REPO / "README.md").read_text().split("\n## A first shared channel\n")[1].split("\n## ")[0]
        (start,) = re.search(r"```sh\n(.*?)```", text, re.DOTALL)[1].splitlines()
        users = {"one": self.user, "two": User(self, "two")}
        for started in [Started(user, start) for user in users.values()]:
            started.ready()
        steps = console.steps_of(text)
        self.assertEqual([step.command.split()[2] for step in steps[:3]], ["create", "invite", "join"])
        for step in steps:
            self.take(step, users[step.machine])
        self.assertEqual(steps[-1].output, ["hello"])

    def test_a_restart_keeps_the_peer_id_and_the_port_and_needs_no_users_repository(self):
        own = self.user.home / ".ipfs"
        own.mkdir()
        (own / "config").write_text("every command of Kubo that reads this fails")
        self.user.environment |= {"IPFS_PATH": str(own), "PTWOP_KUBO": "none"}
        self.assertNotEqual(self.user.run("$PTWOP_IPFS version")[0], 0)
        data = f"""--data 'a "long" name {"x" * 110}'"""
        seen = []
        for _ in range(2):
            started = self.user.start(data)
            kubo = self.user.kubo(started)
            self.assertEqual((kubo["pubsub"], kubo["streams"]), (True, True))
            self.assertEqual(json.loads(self.user.output(started.says("  (IPFS_PATH=.*)")[1]))["ID"], kubo["peer_id"])
            seen.append((kubo["peer_id"], started.says(r"on port (\d+)")[1]))
            self.assertEqual(started.interrupt(), 0)
            self.assertFalse(any(map(runs, started.pids.values())))
        self.assertEqual(seen[0], seen[1])
        self.assertEqual(list(own.iterdir()), [own / "config"])

    def test_beside_other_kubos(self):
        users_kubo = Started(self.user, "$PTWOP_IPFS daemon --init")
        users_kubo.says("Daemon is ready")
        first, second = self.user.start(), self.user.start("--data other")
        ids = {self.user.output("$PTWOP_IPFS id -f '<id>'"), *(self.user.kubo(one)["peer_id"] for one in (first, second))}
        self.assertEqual(len(ids), 3)
        self.assertEqual(len({"4001", *(one.says(r"on port (\d+)")[1] for one in (first, second))}), 3)

        again = Started(self.user, "scripts/run --with-kubo --data other")
        self.assertEqual(again.process.wait(PATIENCE_S), IN_USE)
        again.says("another scripts/run --with-kubo is using")
        self.assertEqual(self.user.kubo(second)["state"], "connected")

        port = second.says(r"on port (\d+)")[1]
        second.interrupt()
        config = self.folder / "other/kubo/config"
        config.write_text(config.read_text().replace(f"/{port}", "/4001"))
        again = Started(self.user, "scripts/run --with-kubo --data other")
        self.assertEqual(again.process.wait(PATIENCE_S), IN_USE)
        again.says("port 4001 is in use")

    def test_only_the_user_reaches_the_api(self):
        started = self.user.start()
        repository = self.user.home / ".local/state/ptwop/kubo"
        socket = pathlib.Path((repository / "api").read_text().removeprefix("/unix"))
        self.assertTrue(socket.is_socket())
        self.assertEqual([folder.stat().st_mode & 0o777 for folder in (socket.parent, repository, repository.parent)], [0o700] * 3)
        listening = self.user.daemon.run("ss --no-header --listening --tcp --numeric --processes")
        ports = set(re.findall(rf":(\d+) .*pid={started.pids['ipfs']},", listening))
        self.assertEqual(ports, {started.says(r"on port (\d+)")[1]})
        started.interrupt()
        self.assertFalse(socket.parent.exists())

    def test_no_process_outlasts_another(self):
        for victim, code in (("ipfs", 1), ("ptwo", 128 + signal.SIGKILL), ("script", -signal.SIGKILL)):
            with self.subTest(victim):
                started = self.user.start()
                self.assertEqual(set(started.pids), {"ipfs", "ptwo"})
                api = (self.user.home / ".local/state/ptwop/kubo/api").read_text().removeprefix("/unix")
                self.stack.callback(shutil.rmtree, pathlib.Path(api).parent, ignore_errors=True)
                os.kill(started.pids.get(victim, started.process.pid), signal.SIGKILL)
                self.assertEqual(started.process.wait(PATIENCE_S), code)
                self.assertEqual("Kubo has exited" in started.log.read_text(), victim == "ipfs")
                wait_until(lambda: not any(map(runs, started.pids.values())))

    def test_a_restore_keeps_kubos_repository(self):
        started = self.user.start()
        peer_id = self.user.kubo(started)["peer_id"]
        self.user.output("build/src/ctl/ptwopctl backup ./backup")
        started.interrupt()
        self.user.output("build/src/app/ptwopd --restore ./backup")
        self.assertEqual(self.user.kubo(self.user.start())["peer_id"], peer_id)

    def test_it_excludes_another_kubo(self):
        for argument in ("--kubo none", "--kubo=none"):
            self.assertEqual(self.user.run(f"scripts/run {argument} --with-kubo")[0], 64)
        self.assertFalse((self.user.home / ".local").exists())


class WithoutKubo(Case):
    def advice(self):
        (problem,) = json.loads(self.user.output("build/src/ctl/ptwopctl system health"))["problems"]
        self.assertEqual(problem["kind"], "kubo_unreachable")
        return problem["advice"]

    def test_doctor_tells_a_missing_kubo_from_a_stopped_one(self):
        repository = self.user.home / ".ipfs"
        repository.mkdir()
        # The second address is the system service's.
        for arguments, evidence in (("", repository / "config"), ("--kubo /ip4/127.0.0.1/tcp/5001", self.folder / "path/ipfs")):
            started = Started(self.user, f"scripts/run {arguments}").ready()
            started.says("add --with-kubo")
            code, output, _ = self.user.run("build/src/ctl/ptwopctl doctor")
            self.assertEqual(code, 1)
            self.assertIn("no Kubo was found", output)
            self.assertRegex(self.advice(), "^Install Kubo.*scripts/run --with-kubo")
            evidence.touch(0o755)
            wait_until(lambda: self.advice().startswith("Start Kubo"), interval_s=0.1)
            evidence.unlink()
            started.interrupt()

    def test_a_kubo_at_a_chosen_address_is_not_missing(self):
        Started(self.user, "scripts/run --kubo /ip4/127.0.0.1/tcp/5002").ready()
        self.assertRegex(self.advice(), "^Start Kubo")


if __name__ == "__main__":
    unittest.main()
