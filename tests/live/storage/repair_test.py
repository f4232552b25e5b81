"""Damage is reported everywhere, and a power cut is not. A repair survives a kill, uses Kubo, resets feeds, and keeps a damaged
voter out of the quorum.

Run it when you change `engine/repair`, `app/repair`, `store`.
"""

import json
import pathlib
import random
import shutil
import signal
import unittest
import urllib.request

import damage
import fixtures
import health
import mishaps
import released
import voters
from daemon import PATIENCE_S, wait_until
from kubo_nodes import free_port
from slow import slow

KEYS = {f"key-{number:03}": random.Random(number).randbytes(100).hex() for number in range(100)}


def fill(daemon):
    for key, value in KEYS.items():
        daemon.call("kv.put", channel="kv", key=key, value=value)


def contents(daemon):
    return {entry["key"]: entry["value"] for entry in daemon.call("kv.list", channel="kv", limit=1000)["entries"]}


def log_of(daemon):
    return damage.by_size(daemon, "*.log")[0]


def lose_log_from(daemon, size):
    """Restarts the daemon with its log cut back to an earlier size."""
    daemon.kill()
    with open(log_of(daemon), "r+b") as log:
        log.truncate(size)
    daemon.start(ready=False)


class Alone(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.address = f"127.0.0.1:{free_port()}"
        self.one = self.daemon("one", None, extra=["--http", self.address])
        self.token = self.one.call("token.add", name="monitor", role="read")["token"]
        self.one.call("channel.create", name="kv", type="kv")
        fill(self.one)

    def metrics(self):
        request = urllib.request.Request(f"http://{self.address}/metrics", headers={"Authorization": f"Bearer {self.token}"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return response.read().decode()

    def damage_nodes(self):
        """The largest table file holds the nodes, which no read of a key needs."""
        self.one.stop()
        damage.flip(damage.by_size(self.one, "*.sst")[0], 0.5)

    def test_a_damaged_log_is_reported_until_the_loss_is_accepted(self):
        one, backup = self.one, self.folder / "backup"
        one.call("channel.create", name="log", type="log")
        one.call("system.backup", to=str(backup))
        for number in range(100):
            one.call("log.add", channel="log", value=number)
        one.kill()
        damage.flip(log_of(one), 0.1)
        name, evidence = log_of(one).name, log_of(one).read_bytes()
        for _ in range(2):
            one.kill()
            self.assertEqual(damage.problems(one.start(ready=False)), {"damaged"})
        doctor = one.ctl("doctor")
        self.assertEqual(doctor.returncode, 1)
        for text in (doctor.stdout, one.log_tail(), one.refusal("kv.get", channel="kv", key="key-001").message):
            self.assertIn("ptwopctl repair", text)
        self.assertIn('ptwop_problems{kind="damaged"} 1', self.metrics())

        self.assertIn("has destroyed writes", one.ctl("channel", "verify", "kv", "--repair").stderr)
        self.assertEqual(damage.problems(one), {"data_missing"})
        self.assertEqual(len(one.call("log.list", channel="log", limit=1000)["entries"]), 99)
        (aside,) = (one.data / "damaged").iterdir()
        self.assertEqual((aside / "old-rocksdb" / name).read_bytes(), evidence)
        self.assertIn(str(aside), one.ctl("doctor").stdout)
        self.assertEqual(one.refusal("channel.purge", channel="kv", timeout_ms=1).data["set_aside"], [str(aside)])
        self.assertIn("earlier backup", one.refusal("system.backup", to=str(backup)).message)

        one.call("system.repair", accept_loss=True)
        self.assertEqual(damage.problems(one), {"backup_failed"})
        self.assertEqual(len(one.call("system.backup", to=str(backup))["aside"]), 1)
        self.assertEqual(len(one.call("system.backup", to=str(backup))["aside"]), 1)
        self.assertEqual((damage.problems(one), contents(one)), (set(), KEYS))

    def test_an_event_stream_ends_with_status_200_while_the_database_is_closed(self):
        """An EventSource reconnects after that, but gives up for good at any other status."""
        one = self.one
        position = one.call("kv.put", channel="kv", key="last", value=1)["at"]
        headers = {"Authorization": f"Bearer {self.token}", "Accept": "text/event-stream"}
        one.stop()
        damage.by_size(one, "MANIFEST-*")[0].unlink()
        self.assertEqual(damage.problems(one.start(ready=False)), {"damaged"})
        for target in ("/changes/kv", "/changes/kv?since=now", f"/changes/kv?at={position}"):
            self.assertEqual(health.get(one, target, **headers), (200, ": the daemon is not ready\n\n"), target)
        self.assertEqual(health.get(one, "/kv/kv", Authorization=headers["Authorization"])[0], 503)
        damage.repair(one)
        one.wait_ready()
        request = urllib.request.Request(f"http://{self.address}/changes/kv", headers=headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_S) as stream:
            self.assertIn(b"key-000", next(line for line in stream if line.startswith(b"data:")))

    def test_a_power_cut_is_not_damage(self):
        """The last write is torn, as if the power had failed before its sync."""
        one, ledger = self.one, self.one.data / "rocksdb/SYNCED"
        synced, size = ledger.read_bytes(), damage.used_size(log_of(one))
        one.call("kv.put", channel="kv", key="torn", value="x" * 20_000)
        one.kill()
        ledger.write_bytes(synced)
        lose_log_from(one, size + 5000)
        self.assertEqual(damage.problems(one), set())
        self.assertEqual(contents(one), KEYS)
        self.assertNotIn("damaged", one.log_tail())

    def test_damage_after_a_power_cut_is_reported_although_the_list_ends_are_outdated(self):
        one, ends = self.one, self.one.data / "spare/ENDS"
        outdated, size = ends.read_bytes(), damage.used_size(log_of(one))
        one.call("kv.put", channel="kv", key="lost", value=1)
        one.kill()
        boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_bytes().strip()
        ends.write_bytes(outdated.replace(boot, boot[::-1]))
        lose_log_from(one, size)
        self.assertEqual(damage.problems(one), {"damaged"})
        damage.repair(one)
        self.assertEqual(damage.problems(one), {"data_missing"})

    def test_the_background_pass_finds_damage_that_no_read_meets(self):
        self.damage_nodes()
        self.one.extra += ["--scrub-every", "100ms"]
        self.one.start()
        wait_until(lambda: damage.problems(self.one) == {"damaged"})
        self.assertEqual(self.one.refusal("system.backup", to=str(self.folder / "backup")).data["kind"], "corrupt")
        self.one.stop()
        self.one.extra += ["--auto-repair"]
        self.one.start(ready=False)
        wait_until(lambda: not damage.problems(self.one))
        self.assertEqual(contents(self.one), KEYS)

    def test_salvaged_values_wait_for_a_member_that_may_have_their_nodes(self):
        one = self.one
        one.call("channel.grant", channel="kv", id="did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK", role="read")
        self.damage_nodes()
        damage.repair(one.start())
        refusal = one.refusal("system.repair", accept_loss=True)
        self.assertEqual(refusal.data["kind"], "not_reached")
        self.assertIn("force=true", refusal.message)
        self.assertNotEqual(contents(one), KEYS)
        one.call("system.repair", accept_loss=True, force=True)
        wait_until(lambda: contents(one) == KEYS)

    @slow
    def test_a_repair_survives_a_kill(self):
        one = self.one
        one.call("channel.create", name="large", type="kv")
        one.pipeline(
            ("kv.batch", {"channel": "large", "ops": [{"put": {"key": f"{i}-{k}", "value": k}} for k in range(1000)]}) for i in range(50)
        )
        one.stop()
        damage.by_size(one, "MANIFEST-*")[0].unlink()
        self.assertEqual(damage.problems(one.start(ready=False)), {"damaged"})
        one.call("system.repair")
        wait_until(lambda: (one.data / "repair/rocksdb").exists() or (one.data / "damaged").exists(), interval_s=0.001)
        one.kill()
        self.assertEqual(contents(one.start()), KEYS)

        # A kill between the two renames leaves no database in its place.
        one.kill()
        (aside,) = (one.data / "damaged").iterdir()
        aside.rename(one.data / "repair")
        (one.data / "rocksdb").rename(one.data / "repair/rocksdb")
        self.assertEqual(contents(one.start()), KEYS)

    def test_small_files_are_restored(self):
        one = self.one
        one.call("member.name", did=fixtures.identity(one), name="me")
        one.call("gateway.open", channel="kv", allow_private=True)
        one.call("system.backup", to=str(self.folder / "backup"), interval_ms=86_400_000)
        mishaps.restore(one, self.folder / "backup", "--access", "keep")
        for name in ("identity", "store.key", "FORMAT", "http-tokens", "open-channels", "member-names", "backup-folders", "RESTORED-FROM"):
            with self.subTest(name):
                before = (one.data / name).read_bytes()
                damage.flip(one.data / name, 0.5)
                self.assertEqual(one.ctl("channel", "verify", "kv").returncode, 1)
                self.assertIn(f"the file {name} is corrupt", one.ctl("doctor").stdout)
                self.assertEqual(one.ctl("identity", "export", self.folder / name, "clear=true").returncode, 0)
                self.assertEqual(one.ctl("repair").returncode, 0)
                self.assertEqual((one.data / name).read_bytes(), before)
        self.assertIn('ptwop_problems{kind="damaged"} 0', self.metrics())

    def test_settings_are_reported_lost_if_their_spare_copy_is_damaged_too(self):
        one = self.one
        one.stop()
        for name in ("http-tokens", "http-tokens.spare"):
            (one.data / name).write_bytes(b"\xff" + (one.data / name).read_bytes()[1:])
        self.assertEqual(damage.problems(one.start()), {"damaged"})
        self.assertIn("http-tokens", one.refusal("system.backup", to=str(self.folder / "backup")).message)
        self.assertIn("The settings in the file http-tokens are lost", one.ctl("repair").stderr)
        self.assertIn(str(one.data / "damaged/http-tokens"), one.ctl("doctor").stdout)
        self.assertEqual(damage.problems(one), set())
        one.call("token.add", name="monitor", role="read")

    def test_the_key_of_an_unfinished_rotation_has_a_spare_copy(self):
        successor = self.one.call("identity.rotate")["id"]
        self.one.process.wait()
        self.one.kill()
        damage.flip(self.one.data / "identity.successor", 0.5)
        self.assertEqual(fixtures.identity(self.one.start()), successor)

    def test_local_rows_outlast_damage_to_any_table_file_and_a_restore(self):
        one, sound = self.one, self.folder / "sound"
        one.call("channel.create", name="app", type="tables", schema="own")
        script = ("CREATE TABLE note(id INTEGER PRIMARY KEY)", "PRAGMA user_version = 3")
        one.call("sql.exec", channel="app", statements=[{"sql": sql} for sql in script], migration=True)
        one.call("channel.create", name="visits", type="count")

        def state():
            one.call("count.add", channel="visits", key="k", by=1, request="once")
            rows = one.call("sql.query", channel="app", sql="SELECT count(*), user_version FROM note, pragma_user_version")["rows"]
            return one.call("count.get", channel="visits", key="k")["value"], rows

        one.call("sql.exec", channel="app", statements=[{"sql": "INSERT INTO note VALUES (1)"}])
        self.assertEqual(state(), (1, [[1, 3]]))
        one.call("system.backup", to=str(self.folder / "backup"))
        mishaps.restore(one, self.folder / "backup", "--access", "keep")
        self.assertEqual(state(), (1, [[1, 3]]))
        one.stop()
        one.disk_snapshot(sound)
        outcomes = set()
        for file in damage.by_size(one, "*.sst"):
            shutil.rmtree(one.data)
            shutil.copytree(sound, one.data)
            damage.flip(file, 0.01)
            is_reported = "visits: repaired; it may have lost idempotency keys" in damage.repair_stopped(one)
            one.start()
            self.assertIn(state(), [(1, [[1, 3]]), (1 + is_reported, [[1, 3]])], file.name)
            outcomes.add(is_reported)
            one.stop()
        self.assertEqual(outcomes, {True, False})

    def test_the_store_key_has_a_spare_copy_from_the_first_start(self):
        self.one.kill()
        (self.one.data / "store.key").unlink()
        self.assertEqual(contents(self.one.start()), KEYS)
        self.one.stop()
        damage.flip(self.one.data / "store.key", 0.5)
        self.assertIn("is repaired", damage.repair_stopped(self.one))

    def lose_a_lock(self):
        """Returns the lost fencing token, and a feed position after it."""
        self.one.call("channel.create", name="raft", type="raft")
        self.one.call("raft.put", channel="raft", key="early", value=1)
        size = damage.used_size(log_of(self.one))
        lost = self.lock(), self.one.call("channel.changes", channel="raft")["at"]
        lose_log_from(self.one, size)
        return lost

    def lock(self):
        return self.one.call("raft.lock", channel="raft", name="job", ttl_ms=600_000)["token"]

    def test_fencing_tokens_rise_and_feeds_are_reset(self):
        before = self.one.call("channel.changes", channel="kv")["at"]
        token, position = self.lose_a_lock()
        self.assertEqual(damage.problems(self.one), {"damaged"})
        self.one.stop()
        self.assertIn("new Raft group", damage.repair_stopped(self.one))
        self.one.start()
        self.assertGreater(self.lock(), token)
        self.assertTrue(self.one.call("channel.changes", channel="raft", since=position)["anew"])
        self.assertTrue(self.one.call("channel.changes", channel="kv", since=before)["anew"])

    def test_an_automatic_repair_forces_no_group(self):
        self.one.extra += ["--auto-repair"]
        token, _ = self.lose_a_lock()
        self.one.wait_ready()
        self.one.restart()
        self.assertEqual(self.one.refusal("raft.put", channel="raft", key="k", value=1, timeout_ms=100).data["kind"], "no_majority")
        self.assertIn("ptwopctl raft restore", " ".join(self.one.ctl("doctor").stdout.split()))
        self.one.call("raft.restore", channel="raft", timeout_ms=1)
        self.assertGreater(self.lock(), token)


class Released(fixtures.FolderCase):
    def test_a_folder_without_spare_copies_is_repaired(self):
        for state in released.states():
            with self.subTest(state.name):
                folder = self.folder / state.name
                released.unpack(state, folder)
                for manifest in folder.glob("data/rocksdb/MANIFEST-*"):
                    manifest.unlink()
                daemon = fixtures.Daemon(folder)
                self.stack.callback(daemon.kill)
                damage.repair_stopped(daemon)
                daemon.start()
                for name, before in released.expected(state)["channels"].items():
                    self.assertEqual(
                        json.dumps(released.show(daemon, name)["entries"], sort_keys=True),
                        json.dumps(before["entries"], sort_keys=True),
                        name,
                    )


class WithKubo(voters.ThreeCase):
    def repair(self, daemon):
        self.assertEqual(damage.problems(daemon), {"damaged"})
        return damage.repair(daemon)

    def test_a_lost_database_comes_back_from_the_local_kubo(self):
        one, kubo = self.daemons[0], self.nodes[0]
        one.call("channel.create", name="kv", type="kv")
        one.call("kv.batch", channel="kv", ops=[{"put": {"key": key, "value": value}} for key, value in KEYS.items()])
        wait_until(lambda: sum(len(kubo.rpc("block/get", arg=cid)) for cid in fixtures.pinned(kubo)) > 100 * len(KEYS), interval_s=0.2)
        one.stop()
        shutil.rmtree(one.data / "rocksdb")
        kubo.process.send_signal(signal.SIGSTOP)
        self.assertIn("Kubo is unreachable", self.repair(one.start(ready=False))["error"])
        kubo.process.send_signal(signal.SIGCONT)
        self.assertIn("batches from Kubo", self.repair(one)["report"][0])
        self.assertEqual(contents(one), KEYS)

    def test_a_sync_does_not_hide_the_loss_of_writes_that_no_member_had(self):
        one, other, _ = self.daemons
        fixtures.share("kv", "kv", one, other)
        one.stop()
        one.kubo = None
        size = damage.used_size(log_of(one.start()))
        fill(one)
        one.kubo = self.nodes[0]
        lose_log_from(one, size)
        self.repair(one)
        fixtures.wait_for(one, "kv", other.call("kv.put", channel="kv", key="later", value=1)["at"], peer=fixtures.identity(other))
        (problem,) = damage.health(one)["problems"]
        self.assertIn("100 of the channel's batches", problem["message"])

    @slow
    def test_a_damaged_voter_forms_no_quorum_with_one_that_is_behind(self):
        intact, damaged, behind = self.daemons
        voters.begin(self.daemons, "raft")
        behind.kill()
        size = damage.used_size(log_of(damaged))
        claim = {"channel": "raft", "key": "seat", "if_version": 0}
        intact.call("raft.put", value="first", timeout_ms=60_000, **claim)
        intact.kill()
        lose_log_from(damaged, size)
        self.assertNotIn("error", self.repair(damaged))
        behind.start()
        behind.refusal("raft.put", value="second", timeout_ms=5000, **claim)
        self.assertIn("no_leader", damage.problems(behind))
        intact.start()
        wait_until(lambda: not damage.problems(damaged), interval_s=0.1)
        intact.kill()
        self.assertEqual(damaged.call("raft.get", channel="raft", key="seat", timeout_ms=60_000)["value"], "first")


if __name__ == "__main__":
    unittest.main()
