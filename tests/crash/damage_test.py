"""A flipped bit, a zeroed block, a truncated or missing file, or `EIO`, alone and in a group of three. Each run ends with all
acknowledged data or with a reported problem.

A seed chooses the writes, the file, the fault and its moment. PTWOP_SEEDS says how many run, from PTWOP_SEED on.
Of four seeds, two run alone without Kubo, one alone with Kubo, and one in a group of three, which must lose nothing.

Run it when you change `engine/repair`, `app/repair`, `store`.
"""

import collections
import contextlib
import json
import os
import random
import time
import unittest

import damage
import fixtures
import voters
from daemon import BUILD, PATIENCE_S, Daemon, RpcError, wait_until
from slow import SHORT

FIRST_SEED = int(os.environ.get("PTWOP_SEED", "0"))
SEEDS = int(os.environ.get("PTWOP_SEEDS", 3 if SHORT else 12))
CRDTS = ("kv", "doc", "log", "count", "owned")
PARTITIONS = ("main", "north")
FAILING_DISK = BUILD / "tests/crash/libfailing_disk.so"
FAULTS = ("flip", "flip", "zero", "truncate", "remove") + (("read error", "sync error") if FAILING_DISK.exists() else ())
FILES = ("rocksdb/*.sst",) * 5 + ("rocksdb/*.log",) * 3 + ("rocksdb/MANIFEST-*", "rocksdb/[A-Z]*", "*", "**/*")


class Data:
    """Writes to channels of all types, and remembers what was acknowledged."""

    def __init__(self, rng, daemons):
        self.rng, self.daemons = rng, daemons
        self.expected = {name: {} for name in (*CRDTS, "raft", *PARTITIONS)}
        for kind in CRDTS:
            fixtures.share(kind, kind, *daemons)
        for kind in ("raft", "sql"):
            voters.begin(daemons, kind, kind)
        for partition in PARTITIONS:
            self.sql(daemons[0], partition, "CREATE TABLE t(key PRIMARY KEY, value)")

    def sql(self, daemon, partition, sql, *args):
        return daemon.call("sql.exec", channel="sql", partition=partition, statements=[{"sql": sql, "args": list(args)}], timeout_ms=60_000)

    def write(self, daemon):
        rng = self.rng
        name = rng.choice(list(self.expected))
        rows = self.expected[name]
        # Each daemon has its own keys, so that no two writes conflict.
        key = f"~{fixtures.identity(daemon)}/{rng.randrange(30)}"
        value = rng.randbytes(rng.choice((8, 8, 100, 100, 2000, 2000, 2000, 80_000))).hex()
        if name in PARTITIONS:
            self.sql(daemon, name, "INSERT OR REPLACE INTO t VALUES (?, ?)", key, value)
        elif name == "log":
            daemon.call("log.add", channel=name, value=value)
            key, value = value, 1
        elif name == "count":
            daemon.call("count.add", channel=name, key=key, by=len(value))
            value = rows.get(key, 0) + len(value)
        else:
            noun = "kv" if name == "owned" else name
            params = {"channel": name, "id" if name == "doc" else "key": key, **({"timeout_ms": 60_000} if name == "raft" else {})}
            if key in rows and rng.random() < 0.3:
                daemon.call(f"{noun}.del", **params)
                del rows[key]
                return
            if name == "doc" and key in rows:
                daemon.call("doc.patch", patch={"patched": value}, **params)
                value = {**rows[key], "patched": value}
            else:
                value = {"field": value} if name == "doc" else value
                daemon.call(f"{noun}.put", value=value, **params)
        rows[key] = value

    def write_some(self, count):
        for _ in range(count):
            self.write(self.rng.choice(self.daemons))

    def outgrow_raft_log(self):
        """Afterwards the state cannot be derived from the log any more."""
        for _ in range(12):
            value = self.expected["raft"]["large"] = self.rng.randbytes(400_000).hex()
            self.daemons[0].call("raft.put", channel="raft", key="large", value=value, timeout_ms=60_000)

    def read(self, daemon, name):
        """The rows of a channel or partition, or None if the daemon refuses."""
        if name in PARTITIONS:
            done = daemon.ctl("--csv", "sql", "query", "sql", "SELECT * FROM t", f"partition={name}", "timeout_ms=3000")
            return None if done.returncode else dict(line.replace('"', "").split(",") for line in done.stdout.splitlines()[1:])
        done = daemon.ctl("--json", "--all", "kv" if name == "owned" else name, "list", name)
        entries = [json.loads(line) for line in done.stdout.splitlines()]
        if done.returncode:
            return None
        if name == "log":
            return dict(collections.Counter(entry["value"] for entry in entries))
        return {entry.get("key") or entry["id"]: entry["value"] for entry in entries}

    def differing(self, daemon):
        return {name for name, rows in self.expected.items() if self.read(daemon, name) != rows}

    def wait_for_all(self):
        deadline = time.monotonic() + PATIENCE_S
        for daemon in self.daemons:
            while wrong := self.differing(daemon):
                assert time.monotonic() < deadline, f"{daemon.folder.name} differs in {wrong}: {damage.health(daemon)}"
                time.sleep(0.1)


def settings_of(daemon):
    return [
        fixtures.identity(daemon),
        daemon.call("token.list"),
        daemon.call("member.names"),
        daemon.call("gateway.list"),
        daemon.call("doc.index", channel="doc"),
        [(one["name"], one["address"]) for one in daemon.call("channel.list")["channels"]],
    ]


class Run:
    def __init__(self, seed, stack, nodes):
        self.rng = random.Random(seed)
        self.setting = ("alone", "alone with Kubo", "alone", "group")[seed % 4]
        kubos = {"alone": [None], "alone with Kubo": nodes[:1], "group": nodes}[self.setting]
        folder = fixtures.temporary_folder(stack)
        self.daemons = [Daemon(folder / f"d{number}", kubo) for number, kubo in enumerate(kubos)]
        self.victim = self.rng.choice(self.daemons)
        self.fault, self.switch = self.rng.choice(FAULTS), folder / "fault"
        self.moment = "running" if self.fault == "sync error" else self.rng.choice(("stopped", "killed", "running"))
        if self.fault.endswith("error"):
            self.victim.environment = {"LD_PRELOAD": str(FAILING_DISK), "PTWOP_FAILING_DISK": str(self.switch)}
        for daemon in self.daemons:
            stack.callback(daemon.kill)
            daemon.start()
        self.stack, self.file = stack, None

    def __str__(self):
        return f"{self.setting}, {self.moment}, {self.fault} in {self.file and self.file.name}"

    def fill(self):
        rng, victim = self.rng, self.victim
        data = Data(rng, self.daemons)
        victim.call("token.add", name="dashboard", role="read")
        victim.call("member.name", did=fixtures.identity(victim), name="me")
        victim.call("gateway.open", channel="kv", allow_private=True)
        victim.call("doc.index", channel="doc", path="/field")
        if rng.random() < 0.25:
            data.outgrow_raft_log()
        for _ in range(rng.choice((0, 1, 1, 2, 4))):
            data.write_some(60)
            if rng.random() < 0.3:
                try:
                    self.daemons[0].call("channel.purge", channel=rng.choice(("kv", "doc", "owned")), timeout_ms=300)
                except RpcError as error:
                    assert error.data["kind"] == "not_erased", error  # It goes on in the background.
            victim.call("system.backup", to=str(victim.folder / "backup"))  # It also writes table files.
        data.write_some(60)
        data.wait_for_all()
        return data

    def harm(self, data):
        rng, victim = self.rng, self.victim
        if self.fault == "sync error":
            self.switch.symlink_to("sync")
            victim.refusal("kv.put", channel="kv", key="never acknowledged", value=1)
            assert "storage_failed" in damage.problems(victim)
            self.switch.unlink()
            wait_until(lambda: "storage_failed" not in damage.problems(victim))
            data.write_some(5)
            return
        if self.moment != "running":
            victim.stop() if self.moment == "stopped" else victim.kill()
        while not self.file:
            with contextlib.suppress(FileNotFoundError):  # A running daemon deletes files.
                if files := sorted(path for path in victim.data.glob(rng.choice(FILES)) if path.is_file() and damage.used_size(path)):
                    self.harm_file(rng.choice(files), rng.random())

    def harm_file(self, path, share):
        if self.fault == "read error":
            self.stack.enter_context(open(path, "rb"))  # Its inode must not be used again.
            self.switch.symlink_to(f"read {path.stat().st_ino} {int(damage.used_size(path) * share) // damage.PAGE * damage.PAGE}")
        elif self.fault == "remove":
            path.unlink()
        elif self.fault == "flip":
            damage.flip(path, share, self.rng.randrange(8))
        else:
            getattr(damage, self.fault)(path, share)
        self.file = path

    def start(self):
        """Returns False if the daemon refuses to start."""
        self.victim.kill()
        self.victim.start(ready=False)
        wait_until(lambda: not self.victim.running() or damage.health(self.victim))
        return self.victim.running()

    def outcome(self):
        victim = self.victim
        data = self.fill()
        settings = settings_of(victim)
        self.harm(data)
        refused = not victim.running() and not self.start()
        if refused:
            assert self.file.name in ("identity", "FORMAT") and self.file.name in victim.log_tail(600)
            if self.file.name == "identity":
                return "reported"
            assert damage.repair_stopped(victim) and self.start()
        if self.fault != "sync error":
            for name, rows in data.expected.items():
                assert data.read(victim, name) in (rows, None), f"{name} is served with wrong data"
        victim.call("channel.verify", channel="count")
        noticed = "damaged" in damage.problems(victim)
        if noticed:
            assert "damaged" in victim.log_path.read_text()
            repair = damage.repair(victim)
            assert "error" not in repair, repair
        if self.rng.random() < 0.5:
            assert self.start()
        assert "damaged" not in damage.problems(victim), damage.health(victim)
        assert settings_of(victim) == settings
        if self.setting != "group" and (problems := damage.health(victim)["problems"]):
            named = {problem["channel"] for problem in problems if problem["kind"] == "data_missing"}
            wrong = {"sql" if name in PARTITIONS else name for name in data.differing(victim)}
            assert wrong <= named, f"silent loss in {wrong - named}"
            victim.call("system.repair", accept_loss=True)
            assert not damage.problems(victim), damage.health(victim)
            victim.call("kv.put", channel="kv", key="later", value=1)
            victim.call("raft.put", channel="raft", key="later", value=1)
            return "reported" if wrong else "healed, with a warning"
        data.wait_for_all()
        wait_until(lambda: not damage.problems(victim), interval_s=0.1)
        data.write_some(20)
        data.wait_for_all()
        if self.setting == "alone":  # With Kubo, each would wait for its pin.
            for name in (*CRDTS, "raft", "sql"):
                assert (verified := victim.call("channel.verify", channel=name))["ok"], verified
        return "healed" if noticed or refused else "unharmed"


class Damage(fixtures.FolderCase):
    def test_seeds(self):
        nodes = voters.start_nodes(self.stack, self.folder, streams=True)
        outcomes = collections.Counter()
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            with self.subTest(seed=seed), contextlib.ExitStack() as stack:
                run = Run(seed, stack, nodes)
                try:
                    outcome = run.outcome()
                except (AssertionError, OSError, RpcError) as error:
                    print(f"seed {seed}: {run}: FAILED", flush=True)
                    raise AssertionError(f"PTWOP_SEED={seed}: {run}\n{run.victim.log_tail(2500)}") from error
                print(f"seed {seed}: {run}: {outcome}", flush=True)
                outcomes[run.setting, outcome] += 1
        for (setting, outcome), count in sorted(outcomes.items()):
            print(f"{setting}: {count} {outcome}")


if __name__ == "__main__":
    unittest.main()
