"""Builds the archive, and follows its README on machines that have no way out of the test's network."""

import contextlib
import functools
import json
import os
import platform
import re
import shutil
import signal
import subprocess
import unittest

import console
import fresh_system
import networks
import packages
from daemon import PATIENCE_S, REPO, wait_until

README = (REPO / "scripts/archive/README.md").read_text()
PAGE = (console.MANUAL / "archive.md").read_text()
GLIBC = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv))\.so\.\d+")


@functools.cache
def build(architecture="amd64"):
    """Returns the archive's path."""
    if platform.freedesktop_os_release().get("VERSION_CODENAME") != "bookworm" or platform.machine() != "x86_64":
        raise unittest.SkipTest("the archive is built on Debian 12, and tested on x86-64")
    return packages.newest(packages.build("archive" if architecture == "amd64" else "archive-arm64"), f"-linux-{architecture}.tar.gz")


def unpack(archive, folder):
    folder.mkdir(parents=True)
    subprocess.run(["tar", "-xf", archive, "-C", folder, "--strip-components=1"], check=True)
    return folder


def commands_under(heading, page=PAGE):
    """The first shell block after the heading."""
    return re.search(rf"^#+ {heading}\n.*?^```sh\n(.*?)^```", page, re.DOTALL | re.MULTILINE)[1]


class Machine(console.Machine):
    """A shell on a new host of the case's world. `shell` returns the program and arguments that run a command line there."""

    ptwopctl = "bin/ptwopctl"

    def __init__(self, case, name):
        self.case, self.assignments = case, []
        self.network = case.world.bare()
        self.log = case.folder / f"{name}.log"

    def shell(self, line):
        raise NotImplementedError

    def spawn(self, command, **streams):
        return subprocess.Popen([*self.network.prefix, *self.shell(command)], stdin=subprocess.DEVNULL, **streams)

    def output(self, command):
        code, output, errors = self.run(command)
        self.case.assertEqual(code, 0, f"{command}\n{output}\n{errors}")
        return output

    def start(self, command, ready="Press Ctrl-C to stop"):
        """Starts a command in a session of its own, and waits until it prints `ready`."""
        with self.log.open("wb") as log:
            self.process = self.spawn(command, stdout=log, stderr=log, start_new_session=True)
        self.case.stack.callback(self.interrupt, self.process)
        wait_until(lambda: self.process.poll() is not None or ready in self.log.read_text(), interval_s=0.1)
        self.case.assertIn(ready, self.log.read_text())

    def interrupt(self, process=None):
        """Presses Ctrl-C, and returns the exit code."""
        process = process or self.process
        if process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGINT)
        return process.wait(PATIENCE_S)

    def kubo(self):
        """What the daemon knows of its Kubo, once it is connected."""

        def connected():
            kubo = json.loads(self.output(f"{self.ptwopctl} --wait --json system info"))["kubo"]
            return kubo["state"] == "connected" and kubo

        return wait_until(connected, interval_s=0.5)


class BareSystem(fresh_system.FreshSystem):
    """Debian's required packages and tzdata, without sudo or a registry."""

    PACKAGES = "tzdata"

    def _copy_registry_settings(self):
        pass


class Newcomer(Machine):
    """An ordinary user of a minimal Debian, with the archive in the working folder. That folder's name has a space."""

    def __init__(self, case, name, release):
        super().__init__(case, name)
        self.system = BareSystem(case.folder / name, release)
        self.working_folder = f"{fresh_system.HOME}/my downloads"
        shutil.copy(build(), self.system.path(f"{self.working_folder}/{build().name}"))
        self.system.start(fresh_system.HOME)
        case.stack.callback(self.system.stop)

    def shell(self, line):
        return self.system.as_user(line, self.working_folder)

    def start_as_the_readme_says(self):
        *preparation, start = commands_under("Share a write between two machines", README).splitlines()
        self.working_folder = self.output(" && ".join([*preparation, "pwd"]))
        self.start(f"exec {start}")


class Case(console.StepsCase):
    def setUp(self):
        super().setUp()
        self.world = networks.World(self.stack, self.folder)

    def share_a_write(self, one, two):
        """Types the README's commands."""
        self.assertNotEqual(one.kubo()["peer_id"], two.kubo()["peer_id"])
        steps = console.steps_of(README)
        self.assertEqual((steps[-1].machine, steps[-1].output), ("two", ["hello"]))
        for step in steps:
            self.take(step, {"one": one, "two": two}[step.machine])
