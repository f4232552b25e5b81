"""A backup never displaces a better one, and one that fails, is overdue or has vanished is reported everywhere.

Run it when you change `store/backup`, `store/backup_order`, `rpc/backup_folders`, `rpc/health/backup_rules`.
"""

import shutil
import unittest

import advice
import damage
import fixtures
import health
import mishaps


class Backups(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.to = self.folder / 'the "nightly" one'
        self.one = self.daemon("one", None, **health.with_http())
        self.one.call("channel.create", name="notes", type="kv")
        self.put(1)

    def put(self, value):
        self.one.call("kv.put", channel="notes", key="k", value=value)

    def back_up(self, **more):
        return self.one.call("system.backup", to=str(self.to), **more)

    def restored_value(self, source):
        (self.folder / "restored").mkdir(mode=0o700, exist_ok=True)
        advice.run(self.one, ["restore", source, self.folder / "restored/data"])
        restored = self.daemon("restored", None)
        value = restored.call("kv.get", channel="notes", key="k")["value"]
        mishaps.wipe(restored)
        return value

    def restart_after(self, method, **params):
        self.one.call(method, **params)
        self.one.process.wait()
        self.one.kill()
        self.one.start()

    def gauge(self, name):
        (value,) = (value for key, value in health.metrics(self.one).items() if key.startswith(f"ptwop_backup_{name}{{"))
        return value

    def test_an_empty_daemon_with_the_same_key_keeps_the_backup(self):
        self.back_up(keep=1)
        self.one.call("identity.export", to=str(self.folder / "key"), clear=True)
        mishaps.wipe(self.one)
        self.one.start()
        self.restart_after("identity.import", **{"from": str(self.folder / "key")})
        for keep in (1, 7):
            self.assertEqual(self.one.refusal("system.backup", to=str(self.to), keep=keep).data["kind"], "would_lose_data")
        self.one.call("channel.create", name="other", type="kv")
        refusal = self.one.refusal("system.backup", to=str(self.to))
        self.assertEqual(advice.commands(refusal.message), [["restore", str(self.to)]])
        self.assertEqual(self.restored_value(self.to), 1)

        (aside,) = self.back_up(force=True)["aside"]
        self.assertNotIn("warning", self.back_up())
        self.assertEqual(self.restored_value(aside), 1)

    def test_a_daemon_from_an_older_generation_keeps_the_newer_one(self):
        self.back_up(keep=2)
        self.put(2)
        (older,) = self.back_up()["older"]
        mishaps.restore(self.one, older["path"])
        self.assertEqual(self.one.refusal("system.backup", to=str(self.to), keep=1).data["kind"], "would_lose_data")
        self.assertIn("is kept as", self.back_up()["warning"])
        for _ in range(2):
            (aside,) = self.back_up()["aside"]
        self.assertEqual(self.restored_value(aside), 2)

    def test_backups_follow_a_restore_and_a_rotation(self):
        self.back_up()
        mishaps.restore(self.one, self.to)
        self.restart_after("identity.rotate")
        self.put(2)
        self.assertEqual({"warning", "aside"} & self.back_up().keys(), set())
        self.assertEqual(self.restored_value(self.to), 2)
        mishaps.restore(self.one, self.to)
        self.assertIsNone(self.one.call("system.health")["backups"][0]["vanished_ms"])

    def test_files_of_operating_systems_are_ignored(self):
        for folder in (self.to, self.folder / "restored/data"):
            (folder / "lost+found").mkdir(parents=True)
            (folder / ".DS_Store").touch()
        (self.folder / "restored").chmod(0o700)
        self.back_up()
        self.assertEqual(self.restored_value(self.to), 1)

    def test_a_failure_is_a_problem_once_the_folder_has_worked(self):
        self.assertIn("Nothing was backed up", self.one.refusal("system.backup", to=str(self.folder / "no/such")).message)
        self.assertEqual(damage.problems(self.one), set())
        advice.run(self.one, advice.commands(advice.note(self.one, "no/such")["advice"])[1])
        self.back_up()
        (self.to / "notes.txt").touch()
        self.assertIn("notes.txt", self.one.refusal("system.backup", to=f"{self.to}/").message)
        self.assertEqual(damage.problems(self.one.restart()), {"backup_failed"})
        self.assertEqual((self.one.ctl("doctor").returncode, self.gauge("failed")), (1, 1))
        self.assertRegex(self.one.ctl("status").stdout, "Backup .*succeeded .* failed")

        (self.to / "notes.txt").unlink()
        advice.run(self.one, advice.commands(advice.problem(self.one, "backup_failed")["advice"])[0])
        self.assertEqual((damage.problems(self.one), self.gauge("failed")), (set(), 0))
        self.assertGreaterEqual(self.gauge("last_success_timestamp_seconds"), self.gauge("last_error_timestamp_seconds"))

    def test_an_overdue_backup_is_a_problem_until_its_folder_is_dismissed(self):
        advice.run(self.one, ["backup", self.to, "--interval", "1d"])
        self.assertEqual(damage.problems(self.one), set())
        self.back_up(interval_ms=1)
        self.back_up()
        _, dismiss = advice.commands(advice.problem(self.one, "backup_overdue")["advice"])
        self.assertEqual(self.gauge("overdue"), 1)
        advice.run(self.one, dismiss)
        self.assertNotIn("backups", self.one.restart().call("system.health"))
        self.assertEqual(self.restored_value(self.to), 1)

    def test_a_restored_daemon_expects_backups_like_the_original(self):
        self.back_up(interval_ms=86_400_000)
        mishaps.restore(self.one, self.to)
        (folder,) = self.one.call("system.health")["backups"]
        self.assertEqual((folder["interval_ms"], damage.problems(self.one)), (86_400_000, set()))
        self.assertIsNotNone(folder["success_ms"])
        self.back_up(interval_ms=1)
        mishaps.restore(self.one, self.to)
        self.assertIn(str(self.to), advice.problem(self.one, "backup_overdue")["message"])

    def test_a_vanished_backup_is_reported_until_it_is_back(self):
        self.back_up(interval_ms=86_400_000)
        self.to.rename(self.folder / "unplugged")
        self.assertIn("is gone", advice.run(self.one, ["backup", self.to]).stderr)
        self.back_up()
        again, _ = advice.commands(advice.problem(self.one, "backup_vanished")["advice"])
        shutil.rmtree(self.to)
        (self.folder / "unplugged").rename(self.to)
        advice.run(self.one, again)
        self.assertEqual(damage.problems(self.one), set())


if __name__ == "__main__":
    unittest.main()
