"""Backups and restores without Kubo. The suite `live backup` covers the details.

Run it when you change `store/backup`, `store/restore`, `app/restore_access`.
"""

import os
import pty
import subprocess
import unittest

import damage
import fixtures
from daemon import PATIENCE_S, PTWOPCTL


class Quick(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.backup = self.folder / "backup"
        self.original = self.daemon("original", None)
        self.original.call("channel.create", name="notes", type="kv")

    def write_and_back_up(self, value):
        self.original.call("kv.put", channel="notes", key="k", value=value)
        done = self.original.ctl("backup", self.backup, "--keep", 2)
        self.assertEqual(done.returncode, 0, done.stderr)

    def restore(self, source, name, *flags, terminal=None):
        (self.folder / name).mkdir(mode=0o700)
        command = [PTWOPCTL, "restore", source, self.folder / name / "data", *flags]
        streams = {"stdin": terminal or subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": terminal or subprocess.PIPE}
        return subprocess.run(command, text=True, timeout=PATIENCE_S, **streams)

    def assert_restores(self, source, value):
        done = self.restore(source, value)
        self.assertEqual(done.returncode, 0, done.stderr)
        restored = self.daemon(value, None)
        self.assertEqual(fixtures.identity(restored), fixtures.identity(self.original))
        self.assertEqual(restored.call("kv.get", channel="notes", key="k")["value"], value)
        restored.call("kv.put", channel="notes", key="k", value="writable")

    def test_each_kept_generation_restores_its_own_data(self):
        for value in ("first", "second", "third"):
            self.write_and_back_up(value)
        (older,) = self.backup.glob("BACKUP-*")
        self.assert_restores(older, "second")
        self.assert_restores(self.backup, "third")

    def test_a_damaged_copy_is_refused_until_the_next_backup_replaces_it(self):
        self.write_and_back_up("first")
        for copy in (self.backup / "files").iterdir():
            if copy.stat().st_size:
                damage.flip(copy, 0.9)
        refused = self.restore(self.backup, "refused")
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("damaged", refused.stderr)

        self.write_and_back_up("second")
        self.assert_restores(self.backup, "second")

    def grant_access_and_back_up(self):
        """Returns the token's secret."""
        secret = self.original.call("token.add", name="dashboard", role="read")["token"]
        self.original.call("gateway.open", channel="notes", prefixes=["public/"], allow_private=True)
        self.write_and_back_up("first")
        return secret

    def access_of(self, name):
        """Returns the numbers of tokens and open channels in a restored folder."""
        restored = self.daemon(name, None)
        self.assertEqual(restored.call("kv.get", channel="notes", key="k")["value"], "first")
        return len(restored.call("token.list")["tokens"]), len(restored.call("gateway.list")["channels"])

    def test_tokens_and_open_channels_need_a_choice(self):
        secret = self.grant_access_and_back_up()
        refused = self.restore(self.backup, "refused")
        self.assertRegex(refused.stderr, r'(?s)token "dashboard".*gateway "notes".*public/.*--access keep.*--access drop')
        self.assertNotIn(secret, refused.stderr)
        self.assertNotEqual(self.restore(self.backup, "misspelled", "--access", "kep").returncode, 0)
        self.assertEqual([os.listdir(self.folder / name) for name in ("refused", "misspelled")], [[], []])
        for choice, access in (("keep", (1, 1)), ("drop", (0, 0))):
            self.assertIn("dashboard", self.restore(self.backup, choice, "--access", choice).stdout)
            self.assertEqual(self.access_of(choice), access)

    def test_a_terminal_is_asked_for_the_choice(self):
        self.grant_access_and_back_up()
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        for answer in ("yes", "keep", "drop"):
            os.write(keyboard, f"{answer}\n".encode())
            self.assertEqual(self.restore(self.backup, answer, terminal=terminal).returncode == 0, answer != "yes")
        self.assertEqual((os.listdir(self.folder / "yes"), self.access_of("keep"), self.access_of("drop")), ([], (1, 1), (0, 0)))

    def test_access_that_ended_before_the_backup_needs_no_choice(self):
        self.grant_access_and_back_up()
        self.original.call("token.remove", name="dashboard")
        self.original.call("gateway.close", channel="notes")
        self.write_and_back_up("second")
        self.assert_restores(self.backup, "second")


if __name__ == "__main__":
    unittest.main()
