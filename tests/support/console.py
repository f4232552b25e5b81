"""Runs the `console` blocks of a page as printed, on real daemons and Kubos.

Each prompt (`one$`) is a machine with its own daemon, Kubo, shell variables and options. All machines
share a working folder. Standard output is a terminal.

- The lines below a command are its exact output. If there are none, only the exit code is checked.
- `<name>` in an output captures a word, which replaces `<name>` in later commands and outputs.
- The comment `# repeat until …` retries a command until it gives that output. `# fails …` expects exit code 1.
- A command that ends in `&` starts the machine's daemon again, or another server.
"""

import contextlib
import dataclasses
import os
import pty
import re
import subprocess
import time

import fixtures
import voters
from daemon import PATIENCE_S, PTWOPCTL, PTWOPD, REPO

MANUAL = REPO / "src/manual"
PLACEHOLDER = re.compile(r"<([a-z-]+)>")


@dataclasses.dataclass
class Step:
    machine: str
    command: str
    output: list


def steps_of(text):
    steps = []
    for block in re.findall(r"^```console\n(.*?)^```", text, re.DOTALL | re.MULTILINE):
        for line in block.splitlines():
            if typed := re.fullmatch(r"(\w+)\$ (.*)", line):
                steps.append(Step(typed[1], typed[2], []))
            else:
                steps[-1].output.append(line)
    return steps


class Machine:
    def __init__(self, case, name, node, daemon=None):
        self.case = case
        self.assignments = []
        self.daemon = daemon = daemon or case.daemon(name, node)
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith("PTWOP_")} | {
            "PATH": f"{PTWOPCTL.parent.resolve()}:{PTWOPD.parent.resolve()}:{case.folder / 'bin'}:{os.environ['PATH']}",
            "HOME": str(daemon.folder),
            "XDG_CONFIG_HOME": str(daemon.folder),
            "XDG_STATE_HOME": str(daemon.folder),
            "PTWOP_DATA": str(daemon.data),
            "PTWOP_SOCKET": str(daemon.socket_path),
            "IPFS_PATH": str(node.folder),
        }

    def spawn(self, command, **streams):
        return subprocess.Popen(
            [*getattr(self.daemon, "prefix", ()), "bash", "-c", "\n".join([*self.assignments, command])],
            env=self.environment,
            cwd=self.case.folder,
            stdin=subprocess.DEVNULL,
            **streams,
        )

    def start_daemon(self, command):
        process = self.spawn(f"exec {command}", stderr=subprocess.DEVNULL)
        self.case.stack.callback(process.wait)
        self.case.stack.callback(process.kill)

    def run(self, command):
        """Returns the exit code, the output and the standard error."""
        screen, terminal = pty.openpty()
        with self.spawn(command, stdout=terminal, stderr=subprocess.PIPE, text=True) as process:
            os.close(terminal)
            output = b""
            with open(screen, "rb", buffering=0) as reader, contextlib.suppress(OSError):  # EIO marks the end
                while chunk := reader.read(4096):
                    output += chunk
            errors = process.stderr.read()
        if re.fullmatch(r'\w+=("[^"]*"|\S*)|set -o \w+( +#.*)?', command):  # and not `NAME=VALUE COMMAND`
            self.assignments.append(command)
        return process.returncode, output.decode().replace("\r", "").rstrip("\n"), errors


class StepsCase(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.values = {}
        (self.folder / "bin").mkdir()
        (self.folder / "bin/ipfs").symlink_to(fixtures.needs_kubo())

    def filled(self, text):
        return PLACEHOLDER.sub(lambda found: self.values.get(found[1], found[0]), text)

    def matches(self, step, output):
        """Whether this is the printed output. If so, captures its placeholders."""
        parts = PLACEHOLDER.split(self.filled("\n".join(step.output)))
        literals, names = parts[::2], parts[1::2]
        found = re.fullmatch(r"(\S+)".join(map(re.escape, literals)), output)
        if found:
            self.values.update(zip(names, found.groups()))
        return bool(found)

    def take(self, step, machine):
        command = self.filled(step.command)
        if command.endswith("&"):
            return machine.start_daemon(command.removesuffix("&"))
        deadline = time.monotonic() + (PATIENCE_S if "# repeat until" in command else 0)
        while True:
            code, output, errors = machine.run(command)
            if code == (1 if "# fails" in command else 0) and (not step.output or self.matches(step, output)):
                return
            if time.monotonic() > deadline:
                self.fail(f"{step.machine}$ {command}\nexpected {step.output}, got exit code {code}:\n{output}\n{errors}")
            time.sleep(0.1)


class ConsoleCase(StepsCase):
    """Its tests share three connected Kubo nodes."""

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.nodes = voters.start_nodes(stack, fixtures.temporary_folder(stack))
