"""A backup has the identity and settings of the Kubo in the data folder, encrypted, and a restore brings them back.

Run it when you change `store/kubo_repository`, `store/backup`, `store/restore` or `rpc/methods/backup`.
"""

import json
import os
import shutil
import subprocess
import unittest

import fixtures
from daemon import PATIENCE_S, PTWOPD, wait_until
from kubo_nodes import KuboNode

SECRET = "PrivateKeyOfKubo"


def write_repository(folder, peer_id):
    """Writes a stand-in for a repository, and returns the files that belong into a backup."""
    files = {
        "config": json.dumps({"Identity": {"PeerID": peer_id, "PrivKey": SECRET}}).encode(),
        "version": b"18\n",
        "datastore_spec": b'{"type":"mount"}',
        "swarm.key": b"/key/swarm/psk/1.0.0/\n/bin/\n\xff\0" + SECRET.encode(),
        "libp2p-resource-limit-overrides.json": b"{}",
    }
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in (files | {"api": b"stale"}).items():
        (folder / name).write_bytes(content)
    return files


def files_in(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


class Case(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.backup = self.folder / "backup"

    def ptwopd(self, data, *arguments, passphrase=None, code=0, **environment):
        """Runs it without a terminal. The last argument is the option that takes the passphrase's file descriptor."""
        with open(self.folder / "passphrase", "w+") as file:
            print(passphrase, file=file, flush=True)
            file.seek(0)
            command = [PTWOPD, "--data", data, *arguments, *([str(file.fileno())] if passphrase else [])]
            done = subprocess.run(
                command,
                capture_output=True,
                text=True,
                timeout=PATIENCE_S,
                pass_fds=[file.fileno()],
                start_new_session=True,
                env=os.environ | environment,
            )
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def restore(self, data, *arguments, **more):
        return self.ptwopd(data, "--restore", self.backup, *arguments, **more)

    def back_up(self, daemon, **more):
        return daemon.call("system.backup", to=str(self.backup), **more)


class Files(Case):
    def setUp(self):
        super().setUp()
        self.original = self.daemon("original", None)
        self.repository, self.target = self.original.data / "kubo", self.folder / "target"
        self.files = write_repository(self.repository, "Original")

    def assert_restores_kubo(self, *arguments, **more):
        done = self.restore(self.target, *arguments, **more)
        self.assertEqual(files_in(self.target / "kubo"), self.files)
        return done

    def test_the_files_are_encrypted_in_the_backup_and_private_after_a_restore(self):
        self.assertNotIn("warning", self.back_up(self.original))
        self.assertFalse([path for path in self.backup.rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()])
        done = self.assert_restores_kubo()
        self.assertRegex(done.stdout, "(?s)peer ID Original.*never while the original Kubo runs.*--kubo none")
        self.assertFalse([path for path in self.target.rglob("*") if path.stat().st_mode & 0o077])

    def copy_in_backup(self):
        (line,) = [line for line in (self.backup / "BACKUP").read_text().splitlines() if line.startswith("kubo ")]
        return self.backup / "files" / line.split()[1]

    def test_generations_share_the_copy_until_a_setting_changes(self):
        self.back_up(self.original)
        first = self.copy_in_backup()
        self.back_up(self.original)
        self.assertEqual(self.copy_in_backup(), first)
        (self.repository / "swarm.key").unlink()
        del self.files["swarm.key"]
        self.back_up(self.original)
        self.assert_restores_kubo()

    def test_a_damaged_copy_is_refused_until_the_next_backup_replaces_it(self):
        self.back_up(self.original)
        self.copy_in_backup().write_bytes(b"x")
        self.assertRegex(self.restore(self.target, code=1).stderr, "is damaged, and nothing was restored: kubo")
        self.assertFalse(self.target.exists())
        self.back_up(self.original)
        self.assert_restores_kubo()

    def test_a_damaged_kubo_neither_fails_the_backup_nor_displaces_the_good_copy(self):
        (self.repository / "config").write_text("")
        self.assertRegex(self.back_up(self.original, keep=1)["warning"], "config is empty.*This backup lacks them")
        write_repository(self.repository, "Original")
        self.back_up(self.original)
        damages = [("config", b"{"), ("config", b'{"Identity":{"PeerID":"X"}}'), ("config", None), ("version", b"\0\0")]
        damages += [("datastore_spec", b"\0"), ("swarm.key", b""), ("swarm.key", b"x" * (2**20 + 1))]
        for name, content in damages:
            (self.repository / name).unlink()
            if content is not None:
                (self.repository / name).write_bytes(content)
            self.assertRegex(self.back_up(self.original)["warning"], f"kubo/{name}.*those of the previous one")
            write_repository(self.repository, "Original")
        self.assert_restores_kubo()

    def test_the_same_kubo_in_the_target_is_unchanged(self):
        self.back_up(self.original)
        write_repository(self.target / "kubo", "Original")
        (self.target / "kubo/version").write_text("19\n")
        before = files_in(self.target / "kubo")
        self.assertIn("is unchanged", self.restore(self.target).stdout)
        self.assertEqual(files_in(self.target / "kubo"), before)

    def test_another_or_a_damaged_kubo_in_the_target_is_moved_aside(self):
        self.back_up(self.original)
        unused = self.daemon("unused", None)
        unused.stop()
        self.target = unused.data
        write_repository(self.target / "kubo", "Other")
        other = files_in(self.target / "kubo")
        self.assertIn("before-restore/kubo.", self.assert_restores_kubo().stdout)
        (self.target / "RESTORING").touch()  # as after an interrupted restore
        (self.target / "kubo/config").write_text("")
        self.assertIn("before-restore/kubo-2.", self.assert_restores_kubo().stdout)
        self.assertEqual(files_in(self.target / "before-restore/kubo"), other)

    def test_a_backup_without_kubo_leaves_the_targets_alone(self):
        shutil.rmtree(self.repository)
        self.assertNotIn("warning", self.back_up(self.original))
        self.files = write_repository(self.target / "kubo", "Other") | {"api": b"stale"}
        self.assertNotIn("Kubo", self.assert_restores_kubo().stdout)

    def restart_with_credential(self, name, content):
        credentials = self.folder / "credentials"
        credentials.mkdir()
        (credentials / name).write_bytes(content)
        self.original.environment = {"CREDENTIALS_DIRECTORY": str(credentials)}
        self.back_up(self.original.start())

    def assert_restores_only_the_data(self, missing):
        data = self.folder / "locked"
        self.assertRegex(self.restore(data).stderr, f"Kubo's identity and settings were not restored.*{missing}")
        self.assertEqual(((data / "FORMAT").exists(), (data / "kubo").exists()), (True, False))

    def test_a_passphrase_protects_kubos_key_too(self):
        self.original.stop()
        self.ptwopd(self.original.data, "--set-passphrase", "--new-passphrase-fd", passphrase="right")
        self.restart_with_credential("ptwop-passphrase", b"right")
        self.assert_restores_only_the_data("the passphrase")
        self.assertIn("nothing was changed", self.restore(self.target, "--passphrase-fd", passphrase="wrong", code=78).stderr)
        self.assertFalse(self.target.exists())
        self.assert_restores_kubo("--passphrase-fd", passphrase="right")

    def test_so_does_a_key_outside_the_data_folder(self):
        self.original.stop()
        key = (self.original.data / "identity").read_bytes()
        (self.original.data / "identity").unlink()
        self.restart_with_credential("ptwop-identity", key)
        self.assert_restores_only_the_data("the credential ptwop-identity")
        self.assert_restores_kubo(**self.original.environment)


class Hub(Case):
    def node(self, folder):
        return self.stack.enter_context(KuboNode(fixtures.needs_kubo(), folder))

    def join_as_hub(self, office, hub):
        office.call("channel.create", name="notes", type="kv")
        hub.call("channel.join", address=office.call("channel.invite", channel="notes", role="send")["invitation"])
        wait_until(lambda: hub.call("channel.info", channel="notes")["writable"])

    def test_a_restored_hub_has_its_address_and_its_blocks(self):
        data = self.folder / "hub/data"
        data.parent.mkdir(mode=0o700)
        node = self.node(data / "kubo")
        hub, office = self.daemon("hub", node), self.daemon("office", self.node(self.folder / "kubo"))
        self.join_as_hub(office, hub)
        fixtures.wait_for(hub, "notes", office.call("kv.put", channel="notes", key="k", value="x" * 200_000)["at"])
        wait_until(lambda: hub.call("channel.verify", channel="notes")["kubo"]["checked"], interval_s=0.2)
        addresses = json.loads(node.rpc("id"))["Addresses"]
        self.assertNotIn("warning", self.back_up(hub))
        hub.kill()
        node.kill()
        shutil.rmtree(data)

        self.restore(data)
        self.assertEqual(json.loads(node.start().rpc("id"))["Addresses"], addresses)
        hub.start()

        def has_blocks():
            kubo = hub.call("channel.verify", channel="notes")["kubo"]
            return kubo["checked"] and kubo["pinned"] and not kubo["missing"]

        wait_until(has_blocks, interval_s=0.2)
        fixtures.wait_for(hub, "notes", office.call("kv.put", channel="notes", key="k", value="later")["at"])

    def test_a_hub_with_a_kubo_elsewhere_says_what_to_save_and_a_running_kubo_is_not_replaced(self):
        target = self.folder / "target"
        hub = self.daemon("hub", self.node(target / "kubo"))
        office = self.daemon("office", self.node(self.folder / "kubo"))
        self.join_as_hub(office, hub)
        self.assertNotIn("warning", office.call("system.backup", to=str(self.folder / "other")))
        self.assertRegex(hub.ctl("backup", self.backup).stderr, "is a hub.*Also save the files config")
        write_repository(hub.data / "kubo", "Unused")
        self.assertIn("is a hub", self.back_up(hub)["warning"])

        config = (target / "kubo/config").read_text()
        self.assertRegex(self.restore(target, code=73).stderr, "a Kubo is running.*nothing was restored")
        self.assertEqual(({path.name for path in target.iterdir()}, (target / "kubo/config").read_text()), ({"LOCK", "kubo"}, config))


if __name__ == "__main__":
    unittest.main()
