"""Backups and restores without Kubo. The suite `live backup` covers the details.

Run it when you change `store/backup`, `store/restore`.
"""

import unittest

import damage
import fixtures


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

    def restore(self, source, name):
        (self.folder / name).mkdir(mode=0o700)
        return self.original.ctl("restore", source, self.folder / name / "data")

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


if __name__ == "__main__":
    unittest.main()
