"""A data folder that was copied, moved or rolled back to a disk snapshot does not split a channel.

Run it when you change `store/origin`, `engine/consensus/lineage`, `engine/consensus/group_restore`, `raft`.
"""

import json
import shutil

import fixtures
import voters
from daemon import RpcError, wait_until
from fixtures import identity

PATIENT = {"timeout_ms": 60_000}
CONFIRM = "ptwopctl raft confirm"


def replace_folder(daemon, by):
    daemon.stop()
    shutil.rmtree(daemon.data)
    by.rename(daemon.data)


def move(daemon):
    """Does to the data folder what a move to another disk does."""
    daemon.stop()
    replace_folder(daemon, shutil.copytree(daemon.data, daemon.folder / "moved"))


def take(daemon, seat, name, **more):
    return daemon.call("raft.put", channel="seats", key=seat, value=name, if_version=0, **(more or PATIENT))


def holder(daemon, seat, **more):
    try:
        return daemon.call("raft.get", channel="seats", key=seat, **(more or PATIENT))["value"]
    except RpcError as error:
        if error.code != 102:
            raise
        return None


def doctor(daemon):
    return " ".join(daemon.ctl("doctor").stdout.split())


class Alone(fixtures.FolderCase):
    def test_only_a_copy_starts_new_lists(self):
        daemon = self.daemon("one", None)
        daemon.call("channel.create", name="notes", type="kv")

        def count_lists():
            daemon.call("kv.put", channel="notes", key="k", value=1)
            return len(fixtures.lists_of(daemon, "notes", daemon))

        first = count_lists()
        daemon.restart()
        self.assertEqual(count_lists(), first)
        daemon.stop()
        (daemon.data / "STAMP").unlink()  # as in a folder from 0.7.0
        daemon.start()
        self.assertEqual(count_lists(), first)
        move(daemon)
        daemon.start()
        self.assertEqual(count_lists(), first + 1)
        daemon.restart()
        self.assertEqual(count_lists(), first + 1)
        stamp_while_running = (daemon.data / "STAMP").read_bytes()
        daemon.stop()
        (daemon.data / "STAMP").write_bytes(stamp_while_running)  # as if a copy were put back over the same files
        daemon.start()
        self.assertEqual(count_lists(), first + 2)


class OnlyVoter(fixtures.FolderCase):
    def set_up(self, role):
        nodes = voters.start_nodes(self.stack, self.folder, count=2)
        self.voter, self.member = (self.daemon(name, node) for name, node in zip(("voter", "member"), nodes, strict=True))
        fixtures.share("seats", "raft", self.voter, self.member, role=role)
        take(self.voter, "1a", "cy")

    def roll_back_adas_seat(self, copy):
        """Leaves the voter stopped, with a folder that lacks a write of which the member knows."""
        self.voter.stop()
        image = copy(self.folder / "image")
        take(self.voter.start(), "12a", "ada")
        self.assertEqual(holder(self.member, "12a"), "ada")
        replace_folder(self.voter, image)

    def test_an_older_copy_waits_and_continues_from_the_reader(self):
        self.set_up("read")
        self.roll_back_adas_seat(lambda to: shutil.copytree(self.voter.data, to))
        self.voter.start()
        wait_until(lambda: f"from={identity(self.member)}" in doctor(self.voter))
        with self.assertRaises(RpcError):
            take(self.voter, "12a", "bob", timeout_ms=300)
        refused = self.voter.ctl("raft", "confirm")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("older copy", refused.stdout)
        self.voter.call("raft.restore", channel="seats", timeout_ms=100, **{"from": identity(self.member)})
        self.assertEqual([holder(one, "12a") for one in (self.voter, self.member)], ["ada", "ada"])

    def test_a_moved_voter_with_writers_is_confirmed(self):
        self.set_up("write")
        move(self.voter)
        self.voter.start().restart()
        self.assertIn(CONFIRM, doctor(self.voter))
        self.assertEqual(self.voter.call("raft.confirm")["channels"], [{"channel": "seats", "outcome": "confirmed", "why": None}])
        self.assertEqual(take(self.member, "12a", "ada")["version"], 2)

    def test_after_a_disk_snapshot_the_reader_follows_and_lists_what_was_dropped(self):
        self.set_up("read")
        self.roll_back_adas_seat(self.voter.disk_snapshot)
        take(self.voter.start(), "12a", "bob")
        self.assertEqual(holder(self.member, "12a"), "bob")
        self.assertEqual(self.member.call("raft.aside", channel="seats")["entries"], [{"key": "12a", "value": "ada"}])
        self.assertIn("ptwopctl raft aside seats", doctor(self.member))


class Majority(voters.ThreeCase):
    channel, kind = "shop", "sql"

    def execute(self, daemon, sql, partition, **more):
        return daemon.call("sql.exec", channel="shop", partition=partition, statements=[{"sql": sql}], **(more or PATIENT))

    def test_one_command_confirms_all_moved_voters(self):
        for partition in ("main", "north"):
            self.execute(self.daemons[0], "CREATE TABLE stock(item)", partition)
        for daemon in self.daemons:
            daemon.call("sql.query", channel="shop", partition="north", sql="SELECT * FROM stock", **PATIENT)
        for daemon in self.daemons:
            move(daemon)
        one, two, three = (daemon.start() for daemon in self.daemons)
        wait_until(lambda: CONFIRM in doctor(two))
        with self.assertRaises(RpcError) as early:
            self.execute(one, "INSERT INTO stock VALUES ('early')", "main", timeout_ms=300)
        # A late message of the old leader can make the daemon send it the write, which may then commit afterwards.
        is_in_doubt = early.exception.data["kind"] == "outcome_unknown"
        done = two.ctl("--json", "raft", "confirm")
        self.assertEqual((done.returncode, json.loads(done.stdout)["ok"]), (0, True), done.stdout)
        for partition in ("main", "north"):
            self.execute(three, "INSERT INTO stock VALUES ('salt')", partition)
            rows = one.call("sql.query", channel="shop", partition=partition, sql="SELECT * FROM stock", **PATIENT)["rows"]
            self.assertEqual([row for row in rows if not (is_in_doubt and row == ["early"])], [["salt"]])
        self.assertEqual(len(voters.states(one, "shop")), 3)
