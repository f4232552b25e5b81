"""Each kind of problem ends when its cause does, or by the advice that `doctor` gives, and the data stays intact.

Run it when you change `rpc/health`, `engine/consensus/assessment`, `engine/common/problem`, `app/disk_monitor`.
"""

import ast
import json
import os
import re
import shlex
import subprocess
import unittest

import advice
import damage
import fixtures
import health
import mishaps
import voters
from daemon import BUILD, PATIENCE_S, PTWOPCTL, REPO, Daemon, wait_until
from fixtures import identity
from slow import slow

# For each kind, a test that causes it, follows its advice and sees it end: the suite in tests/live, the class and the method.
COVERED = {
    "no_leader": "doctor_advice Voters.test_a_lost_quorum_is_restored_from_the_latest_copy",
    "restored": "last_copy WithReader.test_a_damaged_voter_continues_from_the_reader",
    "voter_away": "doctor_advice Voters.test_an_absent_voter_is_removed_and_another_is_added",
    "voter_behind": "raft_health WithoutBlocks.test_a_voter_that_is_stuck",
    "voter_catching_up": "raft_health Health.test_a_voter_that_lost_its_state",
    "no_fault_tolerance": "doctor_advice Voters.test_an_absent_voter_is_removed_and_another_is_added",
    "disk_full": "disk FullVoters.test_a_full_disk_is_named_on_every_daemon",
    "storage_failed": "doctor_advice Alone.test_a_failing_disk_is_reported_until_it_works",
    "duplicate_identity": "duplicate_identity ByPubsub.test_held_documents_stay_and_the_remedy_works",
    "damaged": "doctor_advice Alone.test_damage_is_repaired_and_its_loss_is_accepted",
    "data_missing": "doctor_advice Alone.test_damage_is_repaired_and_its_loss_is_accepted",
    "outdated": "newer_sqlite Sql.test_a_member_names_the_definition_until_it_is_dropped",
    "sql_corrupt": "last_copy Alone.test_a_corrupt_database_stays_a_problem_until_its_rows_are_imported_again",
    "no_permission": "doctor_advice Permissions.test_while_running",
    "folder_deleted": "last_copy Alone.test_a_deleted_folder_refuses_writes_and_its_key_and_data_can_be_saved",
    "backup_failed": "backup_monitor Backups.test_a_failure_is_a_problem_once_the_folder_has_worked",
    "backup_overdue": "backup_monitor Backups.test_an_overdue_backup_is_a_problem_until_its_folder_is_dismissed",
    "backup_vanished": "backup_monitor Backups.test_a_vanished_backup_is_reported_until_it_is_back",
    "disk_low": "disk LowDisk.test_the_problem_ends_once_there_is_space",
    "kubo_unreachable": "doctor_advice WithKubo.test_queued_writes_are_sent_once_kubo_is_started",
    "no_pubsub": "doctor_advice WithKubo.test_pubsub_is_enabled",
    "outbox_stuck": "doctor_advice WithKubo.test_the_outbox_drains_once_kubo_accepts_blocks",
    "relayed": "nat_and_dht Routing.test_doctor_recommends_a_hub_for_a_relayed_connection",
    "clock_skew": "doctor_advice WithKubo.test_a_wrong_clock_is_corrected",
    "no_manifest": "doctor_advice Alone.test_a_wrong_address_is_left",
    "no_role": "doctor_findings Findings.test_the_voters_are_not_blamed_for_a_missing_role_or_kubo",
    "revoked": "doctor_findings Findings.test_the_voters_are_not_blamed_for_a_missing_role_or_kubo",
    "no_peers": "doctor_advice WithKubo.test_a_replica_without_peers_is_connected",
    "old_release": "old_member OldMember.test_a_writer_is_named_and_loses_nothing",
    "sync_stuck": "doctor_advice ByFiles.test_missing_nodes_are_reported_until_they_arrive",
    "unconfirmed": "retention Members.test_an_export_carries_the_writes_that_an_old_image_lost",
    "cut_off": "doctor_advice ByFiles.test_a_cut_off_write_that_replaced_an_erased_value_is_adopted",
    "lock_held": "waiting_requests TwoMachines.test_both_report_a_long_held_lock_and_the_advice_ends_it",
    "data_lost": "doctor_advice ByFiles.test_the_loss_of_a_compacted_list_is_accepted",
}
UNTESTED = {
    "sum_differs": "It needs a compaction with wrong totals, which no correct daemon writes.",
}


def values(daemon, channel="notes"):
    return {entry["key"]: entry["value"] for entry in daemon.entries("kv.list", channel=channel)}


def put(daemon, key, value=1):
    return daemon.call("kv.put", channel="notes", key=key, value=value)["at"]


def follow(daemon, kind, on=None, **placeholders):
    """Runs the commands that `daemon` advises for a problem, there or `on` another daemon, and waits for its end."""
    text = advice.problem(daemon, kind)["advice"]
    assert advice.commands(text), f"no command in: {text}"
    for command in advice.commands(text):
        advice.run(on or daemon, command, **placeholders)
    advice.wait_until_ended(daemon, kind)


class Alone(fixtures.FolderCase):
    def start(self, **more):
        daemon = self.daemon("one", None, **more)
        daemon.call("channel.create", name="notes", type="kv")
        put(daemon, "before")
        return daemon

    def test_a_wrong_address_is_left(self):
        one = self.start()
        one.call("channel.join", address=fixtures.ELSEWHERE, name="a typo")
        follow(one, "no_manifest")
        self.assertEqual((damage.problems(one), values(one)), (set(), {"before": 1}))

    @slow
    def test_damage_is_repaired_and_its_loss_is_accepted(self):
        one = self.start()
        (log,) = damage.by_size(one, "*.log")
        size = damage.used_size(log)
        put(one, "lost")
        one.kill()
        os.truncate(log, size)
        (repair,) = advice.commands(advice.problem(one.start(ready=False), "damaged")["advice"])
        self.assertEqual(one.ctl(*repair).returncode, 1)  # because a write is lost
        self.assertEqual(damage.problems(one), {"data_missing"})
        follow(one, "data_missing")
        self.assertEqual((damage.problems(one), values(one)), (set(), {"before": 1}))

    @slow
    def test_a_failing_disk_is_reported_until_it_works(self):
        fault = self.folder / "fault"
        one = self.start(environment={"LD_PRELOAD": str(BUILD / "tests/crash/libfailing_disk.so"), "PTWOP_FAILING_DISK": str(fault)})
        fault.symlink_to("sync")
        one.refusal("kv.put", channel="notes", key="after", value=0)
        self.assertIn("Check the disk", advice.problem(one, "storage_failed")["advice"])
        fault.unlink()
        advice.wait_until_ended(one, "storage_failed")
        put(one, "after")
        self.assertEqual((damage.problems(one), values(one.restart())), (set(), {"before": 1, "after": 1}))


def unprivileged(command):
    """The command, changed so that file permissions also bind root."""
    dropped = "-dac_override,-dac_read_search"
    return ["setpriv", f"--bounding-set={dropped}", f"--inh-caps={dropped}", *command] if os.geteuid() == 0 else command


class UnprivilegedDaemon(Daemon):
    def command(self):
        return unprivileged(super().command())


class Permissions(fixtures.FolderCase):
    DATABASE_FILES = ("rocksdb/*.sst", "rocksdb/MANIFEST-*", "rocksdb")

    def start(self, name):
        """A daemon with a token, and with a value in a table file."""
        daemon = UnprivilegedDaemon(self.folder / name, **health.with_http())
        self.stack.callback(daemon.kill)
        daemon.start().call("channel.create", name="notes", type="kv")
        put(daemon, "before")
        health.metrics(daemon)
        return daemon.restart()

    def deny(self, folder, pattern):
        path = max(folder.glob(pattern), key=lambda one: one.stat().st_size)
        path.chmod(0)
        self.stack.callback(subprocess.run, ["chmod", "-R", "u+rwX", folder])
        return path

    def assert_blames_permission(self, text):
        self.assertIn("permission denied", text.lower())
        self.assertNotRegex(text, "corrupt|missing|damage|repair")

    def correct(self, daemon, path):
        problem = advice.problem(daemon, "no_permission")
        self.assertIn(str(path), problem["message"])
        self.assertEqual(damage.problems(daemon), {"no_permission"})
        self.assert_blames_permission(" ".join(daemon.ctl("doctor").stdout.split()))
        self.assert_blames_permission(daemon.refusal("system.repair").message)
        daemon.ctl("token", "add", "meanwhile", "read")  # must not replace the tokens that it could not read

        subprocess.run(problem["advice"].partition("run: ")[2].removesuffix("."), shell=True, check=True)
        wait_until(lambda: not damage.problems(daemon))
        daemon.wait_ready()
        wait_until(lambda: health.get(daemon, "/metrics", Authorization=f"Bearer {daemon.metrics_token}")[0] == 200)
        put(daemon, "after")
        self.assertEqual((values(daemon.restart()), damage.problems(daemon)), ({"before": 1, "after": 1}, set()))
        health.metrics(daemon)
        self.assertNotRegex(daemon.log_path.read_text(), "corrupt|damage|ptwopctl repair")

    def test_the_tokens_are_loaded_once_they_are_readable(self):
        daemon = self.start("one")
        daemon.stop()
        path = self.deny(daemon.data, "http-tokens")
        self.correct(daemon.start(), path)

    @slow
    def test_an_unreadable_database_ends_the_start(self):
        daemon = self.start("one")
        for pattern in self.DATABASE_FILES:
            daemon.stop()
            daemon.log_path.write_text("")
            path = self.deny(daemon.data, pattern)
            self.assertEqual(daemon.start(ready=False).process.wait(PATIENCE_S), 1)  # systemd retries after this code
            log = daemon.log_tail()
            path.chmod(0o700)
            with self.subTest(pattern):
                self.assert_blames_permission(log)
                self.assertIn(f"permission denied for {path}: give the user", log)
            self.assertEqual((values(daemon.start()), damage.problems(daemon)), ({"before": 1}, set()))
            health.metrics(daemon)

    @slow
    def test_while_running(self):
        for number, pattern in enumerate(("http-tokens", *self.DATABASE_FILES)):
            with self.subTest(pattern):
                daemon = self.start(str(number))
                path = self.deny(daemon.data, pattern)
                for command in (["channel", "verify", "notes"], ["repair"]):
                    done = daemon.ctl(*command)
                    self.assertNotEqual(done.returncode, 0, command)
                    self.assertIn("permission denied", done.stdout + done.stderr)
                self.correct(daemon, path)

    def test_a_backup_with_an_unreadable_file_is_restored_once_it_is_readable(self):
        daemon, backup = self.start("one"), self.folder / "backup"
        daemon.call("system.backup", to=str(backup))
        daemon.stop()
        daemon.data = self.folder / "restored"
        restore = unprivileged([PTWOPCTL, "restore", backup, daemon.data, "--access", "keep"])
        for path in (max(backup.glob("files/*"), key=os.path.getsize), *backup.iterdir()):
            with self.subTest(path.name):
                mode = path.stat().st_mode
                path.chmod(0)
                done = subprocess.run(restore, capture_output=True, text=True, timeout=PATIENCE_S)
                path.chmod(mode)
                self.assertNotEqual(done.returncode, 0)
                self.assert_blames_permission(done.stderr)
        subprocess.run(restore, capture_output=True, check=True, timeout=PATIENCE_S)
        self.assertEqual(values(daemon.start()), {"before": 1})


class ByFiles(fixtures.FolderCase):
    """Daemons without Kubo that exchange files, so that each has exactly the nodes that a test gives it."""

    def setUp(self):
        super().setUp()
        self.car = self.folder / "notes.car"
        self.admin = self.daemon("admin", None)

    def share(self, kind, *roles, **options):
        """Creates `notes`, and returns a member for each role."""
        self.admin.call("channel.create", name="notes", type=kind, **options)
        members = [self.daemon(f"member{number}", None) for number in range(len(roles))]
        for member, role in zip(members, roles):
            self.admin.call("channel.grant", channel="notes", id=identity(member), role=role)
        for member in members:
            self.carry(self.admin, member)
        return members

    def carry(self, source, target, **selection):
        """Returns the output of the import."""
        source.call("channel.export", channel="notes", to=str(self.car), **selection)
        done = target.ctl("channel", "import", self.car, "notes")
        return done.stdout + done.stderr

    def test_missing_nodes_are_reported_until_they_arrive(self):
        (writer,) = self.share("kv", "write")
        first = put(writer, "first")
        put(writer, "second")
        self.carry(writer, self.admin, since=first)
        self.assertIn("A replica that has them", advice.problem(self.admin, "sync_stuck")["advice"])
        self.carry(writer, self.admin)
        advice.wait_until_ended(self.admin, "sync_stuck")
        self.assertEqual(values(self.admin), {"first": 1, "second": 1})

    def test_a_damaged_file_is_called_damaged(self):
        (writer,) = self.share("kv", "write")
        put(writer, "key", os.urandom(5000).hex())
        writer.call("channel.export", channel="notes", to=str(self.car))
        damage.flip(self.car, 0.9)
        done = self.admin.ctl("channel", "import", self.car)
        self.assertIn("file is damaged", done.stdout + done.stderr)
        self.assertEqual(values(self.admin), {})

    @slow
    def test_doctor_is_quiet_after_an_adoption(self):
        """A row of `other` follows one that a revocation has cut off."""
        admin = self.admin
        gone, other = self.share("tables", "write", "write")
        advice.run(admin, ["sql", "notes", "CREATE TABLE item(id INTEGER PRIMARY KEY)"])
        self.carry(admin, gone)
        advice.run(gone, ["sql", "notes", "INSERT INTO item VALUES (1)"])
        self.carry(gone, other)
        advice.run(other, ["sql", "notes", "INSERT INTO item VALUES (2)"])
        admin.call("channel.revoke", channel="notes", id=identity(gone), now=True)
        self.carry(admin, other)
        self.assertNotIn("is damaged", self.carry(other, admin))

        self.adopt(advice.note(admin, "has cut off"))
        for source, target in ((admin, other), (other, admin), (gone, admin)):
            self.assertNotIn("is damaged", self.carry(source, target))
        for daemon in (admin, other):
            wait_until(lambda one=daemon: one.call("sql.query", channel="notes", sql="SELECT id FROM item")["rows"] == [[1], [2]])
            self.wait_until_quiet(daemon)
        self.wait_until_quiet(admin.restart())

    def adopt(self, finding):
        dry_run, accept, _discard = advice.commands(finding["advice"])
        advice.run(self.admin, dry_run)
        advice.run(self.admin, accept)

    def wait_until_quiet(self, daemon):
        wait_until(
            lambda: not damage.problems(daemon) and not re.search("cut off|not received", str(damage.health(daemon))), interval_s=0.1
        )

    @slow
    def test_a_cut_off_write_that_replaced_an_erased_value_is_adopted(self):
        """The deputy revokes the writer without knowing of its write, or of the admin's purge."""
        admin = self.admin
        deputy, writer, reader = self.share("kv", "admin", "write", "read", history_ms=0)
        put(admin, "key", "old")
        self.carry(admin, writer)
        put(writer, "key", "new")
        self.carry(writer, admin)
        self.carry(admin, reader)
        admin.call("channel.purge", channel="notes", timeout_ms=80_000)
        self.carry(admin, reader)
        wait_until(lambda: reader.call("system.stats")["compaction"]["lists"])
        deputy.call("channel.revoke", channel="notes", id=identity(writer), now=True)
        self.carry(deputy, reader)
        problem = advice.problem(reader, "cut_off")
        self.carry(reader, admin)
        self.adopt(problem)
        self.carry(admin, reader)
        advice.wait_until_ended(reader, "cut_off")
        self.assertEqual(values(reader), {"key": "new"})

    @slow
    def test_the_loss_of_a_compacted_list_is_accepted(self):
        """The admin gets the deputy's compaction, but never the copies of the live data. It waits a minute for them."""
        admin = self.admin
        (deputy,) = self.share("kv", "admin", history_ms=0)
        put(admin, "kept")
        self.carry(admin, deputy)
        put(deputy, "lost", 1)
        put(deputy, "lost", 2)
        deputy.call("channel.purge", channel="notes", timeout_ms=80_000)
        (own,) = fixtures.lists_of(admin, "notes", admin)
        self.carry(deputy, admin, list=own)
        follow(admin, "data_lost")
        self.assertNotIn("data_lost", damage.problems(admin.restart()))
        self.assertEqual(values(admin), {"kept": 1})


@slow
class WithKubo(fixtures.FolderCase):
    def alone(self, **options):
        (node,) = voters.start_nodes(self.stack, self.folder, count=1, **options)
        daemon = self.daemon("one", node)
        daemon.call("channel.create", name="notes", type="kv")
        return daemon

    def pair(self, **more):
        """Two members of `notes`. `more` is for the second daemon."""
        nodes = voters.start_nodes(self.stack, self.folder, count=2)
        one, two = self.daemon("one", nodes[0]), self.daemon("two", nodes[1], **more)
        fixtures.share("notes", "kv", one, two)
        return one, two

    def test_queued_writes_are_sent_once_kubo_is_started(self):
        one = self.alone()
        one.kubo.kill()
        self.assertIn("Start Kubo", advice.problem(one, "kubo_unreachable")["advice"])
        put(one, "queued")
        one.kubo.start()
        wait_until(lambda: not damage.problems(one) and one.call("system.info")["outbox"] == 0)
        self.assertEqual(values(one), {"queued": 1})

    def test_pubsub_is_enabled(self):
        one = self.alone(pubsub=False, streams=False)
        (command,) = re.findall(r"ipfs (config .+?), then restart Kubo", advice.problem(one, "no_pubsub")["advice"])
        one.kubo.ipfs(*shlex.split(command))
        one.kubo.restart()
        wait_until(lambda: not damage.problems(one) and "pubsub is on" in str(damage.health(one)), interval_s=0.1)

    def test_the_outbox_drains_once_kubo_accepts_blocks(self):
        (node,) = voters.start_nodes(self.stack, self.folder, count=1)
        secret = self.folder / "secret"
        secret.touch(0o600)
        secret.write_text("bearer:secret")
        allowed = {f"/api/v0/{call}" for call in ("version", "id", "pubsub", "p2p", "swarm", "pin", "dag", "block/get", "block/stat")}

        def restart_kubo():
            node.config("API.Authorizations", {"ptwop": {"AuthSecret": secret.read_text(), "AllowedPaths": sorted(allowed)}})
            node.restart()

        restart_kubo()
        one = self.daemon("one", node, extra=["--kubo-auth-file", secret])
        one.call("channel.create", name="notes", type="kv")
        put(one, "queued")
        self.assertIn("log for Kubo's error", advice.problem(one, "outbox_stuck")["advice"])
        self.assertIn("AllowedPaths", one.log_tail())
        allowed.update(re.findall(r"/api/v0/[\w/]+", advice.problem(one, "kubo_unreachable")["message"]))
        restart_kubo()
        wait_until(lambda: not damage.problems(one) and one.call("system.info")["outbox"] == 0, interval_s=0.1)
        self.assertEqual(values(one), {"queued": 1})

    def test_a_wrong_clock_is_corrected(self):
        """The channel stays idle after the correction."""
        offset = self.folder / "clock"
        offset.write_text("120")
        one, two = self.pair(environment={"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(offset)})
        fixtures.wait_for(one, "notes", put(two, "early"))
        for daemon in (one, two):
            self.assertIn("Synchronize the clocks", advice.problem(daemon, "clock_skew")["advice"])
        offset.write_text("0")
        for daemon in (one, two):
            advice.wait_until_ended(daemon, "clock_skew")
            self.assertEqual(values(daemon), {"early": 1})

    def test_a_replica_without_peers_is_connected(self):
        one = self.alone()
        (node,) = voters.start_nodes(self.stack, self.folder / "apart", count=1)
        two = self.daemon("two", node)
        one.call("channel.grant", channel="notes", id=identity(two), role="write")
        at = put(one, "key")
        two.call("channel.join", address=one.call("channel.info", channel="notes")["address"], name="notes")
        self.assertEqual(damage.problems(two), {"no_manifest", "no_peers"})
        (address,) = json.loads(one.kubo.ipfs("id"))["Addresses"]
        follow(two, "no_peers", **{"via=ADDRESS": f"via={address}"})
        fixtures.wait_for(two, "notes", at)
        wait_until(lambda: not damage.problems(one) and not damage.problems(two), interval_s=0.1)

    def test_a_member_without_carry_gets_its_role_back_after_a_rotation(self):
        nodes = voters.start_nodes(self.stack, self.folder, count=2)
        admin, sensor = self.daemon("admin", nodes[0]), self.daemon("sensor", nodes[1])
        address = admin.call("channel.create", name="notes", type="kv")["address"]
        admin.call("channel.grant", channel="notes", id=identity(sensor), role="send")
        sensor.call("channel.join", address=address, name="notes", carry=False)
        wait_until(lambda: sensor.call("channel.info", channel="notes")["writable"])
        fixtures.wait_for(admin, "notes", put(sensor, "old"))
        (ended,) = fixtures.lists_of(sensor, "notes", sensor)
        fixtures.wait_for(admin, "notes", put(sensor.restart(), "before", 2))
        admin.call("kv.del", channel="notes", key="old")
        admin.call("channel.purge", channel="notes")  # The sensor deletes the list that this erases.
        wait_until(lambda: ended not in fixtures.lists_of(sensor, "notes", sensor), interval_s=0.1)
        sensor.call("identity.rotate")
        sensor.process.wait()
        sensor.kill()
        sensor.start()

        commands = advice.commands(advice.problem(sensor, "no_role")["advice"])
        self.assertEqual(commands[0], ["channel", "grant", address, identity(sensor), "send"])
        self.assertEqual(advice.commands(advice.problem(admin, "no_role")["advice"]), commands)
        follow(admin, "no_role")
        advice.wait_until_ended(sensor, "no_role")
        fixtures.wait_for(admin, "notes", put(sensor, "after"))
        self.assertEqual(values(admin), {"before": 2, "after": 1})
        self.assertEqual(
            {one["id"] for one in admin.call("channel.members", channel="notes")["members"]}, {identity(admin), identity(sensor)}
        )


@slow
class Voters(voters.ThreeCase):
    channel, kind = "seats", "raft"

    def put(self, daemon, value):
        return daemon.call("raft.put", channel="seats", key="k", value=value, timeout_ms=60_000)["at"]

    def value(self, daemon):
        return daemon.call("raft.get", channel="seats", key="k", timeout_ms=60_000)["value"]

    def test_an_absent_voter_is_removed_and_another_is_added(self):
        admin, other, gone = self.daemons
        self.put(admin, 1)
        gone.kill()
        follow(admin, "voter_away")
        new = self.daemon("new", gone.kubo)
        new.call("channel.join", address=admin.call("channel.info", channel="seats")["address"], name="seats")
        fixtures.wait_for(new, "seats", admin.call("channel.grant", channel="seats", id=identity(new), role="write")["at"])
        follow(admin, "no_fault_tolerance", DID=identity(new))
        wait_until(lambda: not any(damage.problems(daemon) for daemon in (admin, other, new)), interval_s=0.1)
        self.assertEqual(self.value(new), 1)

    def test_a_safe_rotation_is_refused_while_another_voter_is_away(self):
        _, one, away = self.daemons
        before = identity(one)
        away.kill()
        advice.problem(one, "voter_away")
        refusal = one.refusal("identity.rotate", only_if_safe=True)
        self.assertRegex(refusal.message, "voter|quorum")
        self.put(one, 1)
        self.assertEqual(identity(one.restart()), before)

    def test_a_lost_quorum_is_restored_from_the_latest_copy(self):
        """Two of three voters survive, but form no quorum, because the admin is back from a backup."""
        admin, later, gone = self.daemons
        self.put(admin, 1)
        admin.call("system.backup", to=str(self.folder / "backup"))
        fixtures.wait_for(later, "seats", self.put(admin, 2))
        gone.kill()
        mishaps.restore(admin, self.folder / "backup")
        wait_until(lambda: voters.states(admin, "seats") == ["away", "catching up", "follower"], interval_s=0.1)
        (restore,) = advice.commands(advice.problem(admin, "no_leader")["advice"])
        refused = admin.ctl(*restore, "timeout_ms=1")
        self.assertIn(f"{identity(later)} has a later copy", refused.stderr)
        (restore,) = advice.commands(refused.stderr.strip())
        advice.run(admin, [*restore, "timeout_ms=1"])
        self.assertEqual(self.value(admin), 2)
        self.put(later, 3)
        wait_until(lambda: not damage.problems(admin) and not damage.problems(later), interval_s=0.1)

    def test_a_restore_from_a_silent_member_changes_nothing(self):
        admin, *others = self.daemons
        self.put(admin, 1)
        silent = identity(others[0])
        for daemon in others:
            daemon.kill()
        wait_until(lambda: "gone for good" in advice.problem(admin, "no_leader")["advice"])
        refusal = admin.refusal("raft.restore", channel="seats", timeout_ms=1, **{"from": silent})
        self.assertEqual(refusal.data["kind"], "not_reached")
        self.assertEqual(len(voters.states(admin, "seats")), 3)
        follow(admin, "no_leader")
        self.assertEqual(self.value(admin), 1)


class Catalogue(unittest.TestCase):
    def test_every_kind_has_a_test_or_a_reason(self):
        header = (REPO / "src/engine/common/problem.h").read_text()
        kinds = re.findall(r'"(\w+)"', header.partition("kKindNames =")[2].partition(";")[0])
        self.assertCountEqual([*COVERED, *UNTESTED], kinds)
        for kind, test in COVERED.items():
            suite, name = test.split()
            (path,) = REPO.glob(f"tests/live/**/{suite}_test.py")
            classes = [one for one in ast.parse(path.read_text()).body if isinstance(one, ast.ClassDef)]
            self.assertIn(name, [f"{one.name}.{getattr(member, 'name', '')}" for one in classes for member in one.body], kind)


if __name__ == "__main__":
    unittest.main()
