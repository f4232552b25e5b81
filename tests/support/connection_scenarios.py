"""Runs the scenarios of rpc-schema/connections.toml, which describes their format.

Each connection of a scenario is a process: an agent from tests/live/clients/connections, which drives one client. It reads one JSON
command per line, and prints one outcome per line: `error`, `rows`, or `changed` and `last_id`. Its commands are the file's
actions, and `exec` and `query` for statements. If a command has `cancel`, the agent first prints a line, and then cancels the
command on SIGINT.
"""

import contextlib
import json
import os
import pathlib
import re
import select
import signal
import sqlite3
import subprocess
import time
import tomllib

from daemon import PATIENCE_S, REPO, Daemon, wait_until

CONTRACT = tomllib.loads((REPO / "rpc-schema/connections.toml").read_text())
REFERENCE = "reference"
TARGETS = (REFERENCE, "sql", "tables")
OUTCOME_KEYS = ("rows", "reports", "error", "may_fail")


def names(clients):
    """Expands the names of groups."""
    return {name for one in clients for name in CONTRACT["groups"].get(one, [one])}


def applies(entry, client, target):
    """Whether a scenario, a step or a difference concerns this run."""
    return client in names(entry.get("clients", ["all"])) and target in entry.get("on", TARGETS)


def expectation(step, client, target):
    for name, outcome in step.get("but", {}).items():
        if target != REFERENCE and applies(CONTRACT["differences"][name], client, target):
            return outcome
    return {key: step[key] for key in OUTCOME_KEYS if key in step}


def matches(outcome, expected):
    if "error" in expected:
        return bool(re.search(CONTRACT["errors"][expected["error"]], outcome.get("error", "")))
    if "error" in outcome:
        return "may_fail" in expected
    if "reports" in expected:
        return [outcome["changed"], outcome["last_id"]] == expected["reports"]
    return "rows" not in expected or outcome["rows"] == expected["rows"]


def stat(path):
    """The fields after the program's name."""
    return path.read_text().rpartition(")")[2].split()


def cpu_seconds(pid):
    return sum(map(int, stat(pathlib.Path(f"/proc/{pid}/stat"))[11:13])) / os.sysconf("SC_CLK_TCK")


def is_idle(pid):
    """Whether no thread wants a core in several samples. A statement that runs always wants one, however busy the machine is."""
    for _ in range(5):
        for path in pathlib.Path(f"/proc/{pid}/task").glob("*/stat"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if stat(path)[0] == "R":
                    return False
        time.sleep(0.01)
    return True


class Agent:
    def __init__(self, command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.is_open = False

    def send(self, **command):
        self.process.stdin.write(json.dumps(command).encode() + b"\n")

    def receive(self):
        assert select.select([self.process.stdout], [], [], PATIENCE_S)[0], "the client does not return"
        line = self.process.stdout.readline()
        assert line, "the agent has ended"
        return json.loads(line)

    def call(self, **command):
        self.send(**command)
        return self.receive()

    def kill(self):
        with self.process:
            self.process.kill()


class Run:
    """Runs scenarios with one client on one target. Each gets a new database."""

    def __init__(self, client, command, target, folder):
        self.client, self.command, self.target, self.folder = client, command, target, folder
        self.daemon = None if target == REFERENCE else Daemon(folder)
        self.agents = {}
        self.database = {}

    def failures(self, scenarios):
        """Returns a description of each scenario that fails."""
        found = []
        try:
            for number, scenario in enumerate(scenarios):
                if applies(scenario, self.client, self.target):
                    try:
                        self.play(scenario, f"db{number}")
                    except AssertionError as failure:
                        found.append(f"{self.client} on {self.target}: {scenario['name']}: {failure}")
                        self.stop()
        finally:
            self.stop()
        return found

    def stop(self):
        while self.agents:
            self.agents.popitem()[1].kill()
        if self.daemon:
            self.daemon.kill()

    def play(self, scenario, name):
        self.create_database(name, scenario.get("daemon_options", []))
        for number, step in enumerate(scenario["steps"], 1):
            if not applies(step, self.client, self.target):
                continue
            ((who, action),) = [(who, step[who]) for who in ("a", "b", "daemon") if who in step]
            expected = expectation(step, self.client, self.target)
            try:
                outcome = self.restart() if who == "daemon" else self.perform(who, action, step)
                assert matches(outcome, expected), f"expected {expected or 'success'}, got {outcome}"
            except AssertionError as failure:
                raise AssertionError(f"step {number} ({who}: {action}): {failure}") from None
        for who in self.agents:
            self.perform(who, "close", {})

    def create_database(self, name, options):
        if not self.daemon:
            self.folder.mkdir(exist_ok=True)
            self.database = {"file": str(self.folder / name)}
            with contextlib.closing(sqlite3.connect(self.database["file"])) as db:
                db.executescript(";".join(["PRAGMA journal_mode = WAL", "BEGIN", *CONTRACT["schema"], "COMMIT"]))
            return
        if not self.daemon.running() or self.daemon.extra != options:
            self.daemon.extra = options
            self.restart()
        self.database = {"channel": name, "socket": str(self.daemon.socket_path)}
        self.daemon.call("channel.create", name=name, type=self.target)
        self.daemon.call("sql.exec", channel=name, statements=[{"sql": sql} for sql in CONTRACT["schema"]], timeout_ms=60_000)

    def restart(self):
        if self.daemon:
            self.daemon.kill()
            self.daemon.start()
        return {}

    def perform(self, who, action, step):
        if who not in self.agents:
            self.agents[who] = Agent(self.command)
        agent = self.agents[who]
        if action == "close":
            was_open, agent.is_open = agent.is_open, False
            return agent.call(op="close") if was_open else {}
        if action == "open":
            assert not agent.is_open
            agent.is_open = True
            limits = {"wait_ms": step.get("wait_ms", 60_000), "statement_ms": step.get("statement_ms", 600_000)}
            return agent.call(op="open", **self.database, **limits)
        if not agent.is_open:
            assert (opened := self.perform(who, "open", {})) == {}, opened
        if action == "die":
            self.agents.pop(who).kill()
            return {}
        if action == "finish":
            return agent.receive()
        command = {key: step[key] for key in ("sql", "args", "count", "mode") if key in step} | {"op": action}
        if action[0].isupper():
            command |= {"op": "query" if re.match(r"SELECT|PRAGMA \w+$", action) else "exec", "sql": action}
        if "sql" in command:
            command["sql"] = command["sql"].format(**CONTRACT["fragments"])
        if "cancel" in step:
            return self.cancel(agent, command, step["cancel"])
        agent.send(**command)
        return {} if step.get("background") else agent.receive()

    def cancel(self, agent, command, when):
        engine = (self.daemon or agent).process.pid
        agent.call(**command, cancel=True)
        if when == "running":
            before = cpu_seconds(engine)
            wait_until(lambda: cpu_seconds(engine) > before + 0.1)
        else:
            wait_until(lambda: is_idle(agent.process.pid))
        agent.process.send_signal(signal.SIGINT)
        outcome = agent.receive()
        wait_until(lambda: is_idle(engine))  # The statement has stopped.
        return outcome
