"""Operator mistakes and repairs that happen to one of three voters while clients keep working."""

import shutil
import signal
import subprocess

from daemon import PTWOPCTL, RpcError, wait_until
from fixtures import identity

KINDS = ("leave and rejoin", "wiped folder", "old image", "restore from backup", "voter removal")
ANSWERS = 30  # between two steps, so that a copy or a stopped voter falls behind
ELECTION_MS = 2500  # enough for two voters to elect a leader, if they wrongly can
# What a daemon responds while it lacks the channel or its keys: no_channel, no_manifest, no_write_role, no_read_key,
# and shutting_down after an identity import.
NOT_JOINED = {-32000, 101, 301, 302, 402, 401}


def wipe(daemon):
    daemon.kill()
    shutil.rmtree(daemon.data)


def restore(daemon, backup, *flags):
    """Replaces the daemon's data folder with the backup, and starts it."""
    wipe(daemon)
    subprocess.run([PTWOPCTL, "restore", backup, daemon.data, *flags], check=True, capture_output=True)
    return daemon.start()


class Mishaps:
    """`answered()` counts the clients' responses. `partition` names the partition that they use, if it has its own group.

    Each mishap starts and ends with three running voters.
    """

    def __init__(self, daemons, channel, answered, partition=None):
        self.daemons, self.channel, self.answered, self.partition = daemons, channel, answered, partition
        self.ids = {daemon: identity(daemon) for daemon in daemons}
        info = daemons[0].call("channel.info", channel=channel)
        self.address, self.sql = info["address"], info["type"] == "sql"
        for daemon in daemons[1:]:  # any of them may have to add another
            daemons[0].call("channel.grant", channel=channel, id=self.ids[daemon], role="admin")

    def happen(self, kind, rng):
        victim, witness, third = rng.sample(self.daemons, 3)
        getattr(self, kind.replace(" ", "_"))(victim, witness, third)
        wait_until(lambda: self.votes(victim))

    def progress(self):
        until = self.answered() + ANSWERS
        wait_until(lambda: self.answered() >= until)

    def reads(self, daemon, timeout_ms=5000):
        """Whether a linearizable read succeeds in each group."""
        calls = [("sql.query", {"partition": name, "sql": "select 1"}) for name in {"main", self.partition or "main"}]
        try:
            for method, params in calls if self.sql else [("raft.list", {})]:
                daemon.call(method, channel=self.channel, timeout_ms=timeout_ms, **params)
        except RpcError as error:
            if error.code not in NOT_JOINED | {601, -32001}:
                raise
            return False
        return True

    def votes(self, victim):
        """Whether the victim counts towards the quorum: reads succeed while another voter is paused."""
        self.progress()
        if not self.reads(victim):
            return False
        status = victim.call("raft.status", channel=self.channel)
        if any(voter["state"] == "catching up" for voter in status["voters"]):
            return False
        paused = next(one for one in self.daemons if one is not victim and self.ids[one] != status["leader"])
        timeout_ms = 5000 if self.partition else 1000  # the paused one may lead the partition
        paused.process.send_signal(signal.SIGSTOP)
        try:
            return all(self.reads(victim, timeout_ms) for _ in range(2))  # the first may count a response that was on its way
        finally:
            paused.process.send_signal(signal.SIGCONT)

    def change(self, daemon, method, **params):
        """Repeats a change of voters that an election or a slow voter has interrupted."""

        def done():
            try:
                return daemon.call(method, channel=self.channel, timeout_ms=20_000, **params)
            except RpcError as error:
                if error.code not in (601, 602, -32001) and "would have no quorum" not in error.message:
                    raise

        wait_until(done)

    def add(self, victim, admin):
        self.change(admin, "raft.add", id=self.ids[victim])
        if self.partition:
            self.change(admin, "sql.place", partition=self.partition, voters=list(self.ids.values()))

    def lose_state(self, victim, witness, third, come_back):
        """The worst moment: the victim forgets writes that only the witness also has, and meets the third voter first."""
        third.kill()
        self.progress()
        victim.kill()
        witness.kill()
        third.start()
        come_back()
        self.reads(third, ELECTION_MS)  # the clients' histories show what a wrongly elected leader does
        witness.start()

    def leave_and_rejoin(self, victim, witness, _):
        victim.call("channel.leave", channel=self.channel)
        self.progress()
        victim.call("channel.join", address=self.address, name=self.channel)
        self.add(victim, witness)

    def wiped_folder(self, victim, witness, third):
        key = victim.folder / "key"
        key.unlink(missing_ok=True)
        victim.call("identity.export", to=str(key), clear=True)

        def come_back():
            wipe(victim)
            victim.start().call("identity.import", **{"from": str(key)})
            victim.process.wait()
            victim.kill()  # closes the connection
            victim.start().call("channel.join", address=self.address, name=self.channel)

        self.lose_state(victim, witness, third, come_back)

    def restore_from_backup(self, victim, witness, third):
        backup = victim.folder / "backup"
        shutil.rmtree(backup, ignore_errors=True)  # The daemon does not overwrite the backup of a folder that was wiped since.
        victim.call("system.backup", to=str(backup))
        self.lose_state(victim, witness, third, lambda: restore(victim, backup))

    def old_image(self, victim, witness, third):
        """The image cannot know that it is old, and may vote. That loses writes only if another voter lacks them too,
        which the manual names as undetectable. So both others catch up before it starts."""
        image = victim.folder / "image"
        victim.kill()
        victim.disk_snapshot(image)
        victim.start()
        self.progress()
        wait_until(lambda: self.reads(victim))  # it has acknowledged more than the image holds
        wipe(victim)
        image.rename(victim.data)
        self.progress()
        wait_until(lambda: self.reads(witness) and self.reads(third))
        victim.start()

    def voter_removal(self, victim, witness, third):
        self.change(witness, "raft.remove", id=self.ids[victim])
        if self.partition:
            self.change(witness, "sql.place", partition=self.partition, voters=[self.ids[witness], self.ids[third]])
        self.progress()
        self.add(victim, witness)
