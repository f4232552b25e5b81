"""The private key: its passphrase, export and import, and that others cannot read it.

Run it when you change `store/backup`, `ipld/car`, `app/identity_file`, `engine/blocks/verify`.
"""

import contextlib
import os
import pathlib
import re
import stat
import subprocess
import unittest

import fixtures
from daemon import PATIENCE_S, PTWOPCTL, PTWOPD, Daemon
from terminal import on_terminal

STOPPED, OTHER, USAGE, IN_USE, CONFIG = 0, 1, 64, 73, 78


def pipe_with(text):
    """The end of a pipe from which this can be read."""
    reading, writing = os.pipe()
    os.write(writing, text.encode())
    os.close(writing)
    return reading


class Case(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.daemon = self.make("d")

    def make(self, name):
        daemon = Daemon(self.folder / name)
        self.stack.callback(daemon.kill)
        return daemon

    def key(self, daemon=None):
        return ((daemon or self.daemon).data / "identity").read_bytes()

    def run_it(self, *arguments, daemon=None, passphrase=None, fresh=None, **environment):
        """ptwopd to its end; passphrases by file descriptor."""
        descriptors, command = [], [PTWOPD, "--data", (daemon or self.daemon).data, *arguments]
        for flag, text in (("--passphrase-fd", passphrase), ("--new-passphrase-fd", fresh)):
            if text is not None:
                descriptors.append(pipe_with(text))
                command += [flag, descriptors[-1]]
        try:
            return subprocess.run([*map(str, command)], capture_output=True, text=True, timeout=PATIENCE_S,
                                  stdin=subprocess.DEVNULL, pass_fds=descriptors, start_new_session=True,
                                  env={"HOME": str(self.folder), "PATH": os.environ["PATH"]} | environment)
        finally:
            for descriptor in descriptors:
                os.close(descriptor)

    def set_passphrase(self, fresh, passphrase=None, daemon=None):
        done = self.run_it("--set-passphrase", daemon=daemon, passphrase=passphrase, fresh=fresh)
        self.assertEqual(done.returncode, STOPPED, done.stderr)

    def with_credential(self, daemon, text):
        """The passphrase as systemd hands it over."""
        folder = self.folder / "credentials"
        folder.mkdir(exist_ok=True)
        (folder / "ptwop-passphrase").write_text(text)
        daemon.environment = {"CREDENTIALS_DIRECTORY": str(folder)}
        return daemon

    def serve_args(self):
        return ["--socket", self.daemon.socket_path, "--kubo", "none"]


class Passphrase(Case):
    def setUp(self):
        super().setUp()
        self.daemon.start()
        self.did = fixtures.identity(self.daemon)
        self.daemon.call("channel.create", name="kv", type="kv")
        self.daemon.call("kv.put", channel="kv", key="k", value="v")
        self.daemon.stop()

    def is_itself(self):
        self.daemon.start()
        self.assertEqual(fixtures.identity(self.daemon), self.did)
        self.assertEqual(self.daemon.call("kv.get", channel="kv", key="k")["value"], "v")
        self.daemon.stop()

    def test_set_change_remove(self):
        seed = self.key()
        self.assertEqual(len(seed), 32)
        self.set_passphrase("first\n")
        self.assertNotIn(seed, self.key())
        self.assertEqual(stat.S_IMODE((self.daemon.data / "identity").stat().st_mode), 0o600)
        self.with_credential(self.daemon, "first\n")
        self.is_itself()
        self.set_passphrase("second", passphrase="first")
        self.assertEqual(self.run_it(*self.serve_args(), passphrase="first").returncode, CONFIG)
        self.with_credential(self.daemon, "second")
        self.is_itself()
        done = self.run_it("--remove-passphrase", passphrase="second")
        self.assertEqual(done.returncode, STOPPED, done.stderr)
        self.assertEqual(self.key(), seed)
        self.daemon.environment = {}
        self.is_itself()

    def test_a_wrong_or_missing_one_changes_nothing(self):
        self.set_passphrase("right")
        before = {path: path.read_bytes() for path in self.daemon.data.rglob("*") if path.is_file()}
        for wrong in ("wrong", "", "\n", "x" * 1025, "right ", None):
            for arguments in (self.serve_args(), ["--remove-passphrase"], ["--set-passphrase"]):
                fresh = "new" if arguments == ["--set-passphrase"] else None
                done = self.run_it(*arguments, passphrase=wrong, fresh=fresh)
                self.assertEqual(done.returncode, CONFIG, done.stderr)
                self.assertRegex(done.stderr, "nothing was changed")
        for fresh in ("", "\n", "x" * 1025, None):
            done = self.run_it("--set-passphrase", passphrase="right", fresh=fresh)
            self.assertEqual(done.returncode, CONFIG, done.stderr)
        self.assertEqual({path: path.read_bytes() for path in self.daemon.data.rglob("*") if path.is_file()}, before)
        self.with_credential(self.daemon, "right")
        self.is_itself()

    def test_not_beside_a_running_daemon_nor_in_an_empty_place(self):
        self.daemon.start()
        self.assertEqual(self.run_it("--set-passphrase", fresh="p").returncode, IN_USE)
        self.daemon.stop()
        empty = self.make("empty")
        self.assertEqual(self.run_it("--set-passphrase", daemon=empty, fresh="p").returncode, OTHER)
        self.assertFalse(empty.data.exists())
        self.assertEqual(self.run_it("--set-passphrase", "--remove-passphrase").returncode, USAGE)

    def on_terminal(self, *arguments, answers):
        return on_terminal(arguments, answers, {"HOME": str(self.folder), "PATH": os.environ["PATH"]})

    def test_on_a_terminal(self):
        data = ["--data", self.daemon.data]
        code, screen = self.on_terminal(PTWOPD, "--set-passphrase", *data, answers=["tellurium", "tellurium"])
        self.assertEqual(code, STOPPED, screen)
        self.assertNotIn("tellurium", screen)
        code, screen = self.on_terminal(PTWOPD, "--remove-passphrase", *data, answers=["selenium"])
        self.assertEqual(code, CONFIG, screen)
        self.assertIn(self.did, screen)  # whose passphrase it asks for
        code, screen = self.on_terminal(PTWOPCTL, "identity", "passphrase", "set", self.daemon.data,
                                        answers=["tellurium", "xenon", "krypton"])
        self.assertEqual((code, "do not match" in screen), (CONFIG, True), screen)
        code, screen = self.on_terminal(PTWOPCTL, "identity", "passphrase", "remove", self.daemon.data,
                                        answers=["tellurium"])
        self.assertEqual(code, STOPPED, screen)
        self.assertEqual(len(self.key()), 32)
        there = self.folder / "key"
        code, screen = self.on_terminal(PTWOPCTL, "identity", "passphrase", "export", there, self.daemon.data,
                                        answers=["tellurium", "tellurium"])
        self.assertEqual((code, len(there.read_bytes())), (STOPPED, 142), screen)

    def test_others_may_read_it(self):
        (self.daemon.data / "identity").chmod(0o644)
        self.daemon.start()
        self.assertRegex(self.daemon.log_path.read_text(), "chmod 600")


class Carry(Case):
    def test_in_clear_only_if_asked_for(self):
        self.daemon.start()
        there = self.folder / "key"
        refused = self.daemon.refusal("identity.export", to=str(there))
        self.assertEqual((refused.code, "passphrase" in refused.message), (-32602, True))
        self.assertFalse(there.exists())
        done = self.daemon.ctl("identity", "export", there, "clear=true")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(there.read_bytes(), self.key())
        self.assertEqual(stat.S_IMODE(there.stat().st_mode), 0o600)
        self.assertNotIn(there.read_bytes().hex(), done.stdout + done.stderr)
        for code, to in ((104, there), (-32602, self.daemon.data / "x"), (102, self.folder / "no/such")):
            self.assertEqual(self.daemon.refusal("identity.export", to=str(to), clear=True).code, code)

    def export_under(self, there, fresh, **more):
        return self.run_it("--export-identity", there, fresh=fresh, **more)

    def test_under_a_passphrase_of_its_own(self):
        """Beside the daemon, whose own key stays as it is; whoever imports it is asked for that passphrase."""
        self.daemon.start()
        seed = self.key()
        there = self.folder / "key"
        done = self.export_under(there, "own\n")
        self.assertEqual(done.returncode, STOPPED, done.stderr)
        self.assertEqual((len(there.read_bytes()), seed in there.read_bytes()), (142, False))
        self.assertEqual(stat.S_IMODE(there.stat().st_mode), 0o600)
        self.assertEqual(self.key(), seed)
        self.assertEqual(self.export_under(there, "own").returncode, IN_USE)  # it is there
        self.assertEqual(self.export_under(self.daemon.data / "key", "own").returncode, CONFIG)
        for fresh in ("", None):
            self.assertEqual(self.export_under(self.folder / "other", fresh).returncode, CONFIG)
        self.assertEqual(self.run_it("--export-identity", "x", "--set-passphrase").returncode, USAGE)
        self.assertEqual(self.run_it(*self.serve_args(), fresh="p").returncode, USAGE)
        other = self.make("other").start()
        imported = other.call("identity.import", **{"from": str(there)})
        self.assertEqual(imported, {"id": fixtures.identity(self.daemon), "stopping": True, "passphrase": True})
        self.assertEqual(other.process.wait(PATIENCE_S), STOPPED)
        self.with_credential(other, "own").start()
        self.assertEqual(fixtures.identity(other), fixtures.identity(self.daemon))
        # From under one passphrase to another.
        again = self.folder / "again"
        self.assertEqual(self.export_under(again, "new", daemon=other, passphrase="wrong").returncode, CONFIG)
        self.assertFalse(again.exists())
        self.assertEqual(self.export_under(again, "new", daemon=other, passphrase="own").returncode, STOPPED)
        other.stop()
        (other.data / "identity").write_bytes(again.read_bytes())
        self.with_credential(other, "new").start()
        self.assertEqual(fixtures.identity(other), fixtures.identity(self.daemon))

    def test_to_a_fresh_folder(self):
        self.daemon.start()
        was = fixtures.identity(self.daemon)
        self.daemon.call("channel.create", name="kv", type="kv")
        self.daemon.stop()
        self.set_passphrase("p")
        self.with_credential(self.daemon, "p").start()
        there = self.folder / "key"
        self.daemon.call("identity.export", to=str(there))
        self.assertEqual(there.read_bytes(), self.key())  # as it rests
        other = self.make("other").start()
        self.assertNotEqual(fixtures.identity(other), was)
        done = other.ctl("identity", "import", there)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(was, done.stdout)
        self.assertEqual(other.process.wait(PATIENCE_S), STOPPED)
        # Without the passphrase it does not start, and says how to stay who it was.
        done = self.run_it("--socket", other.socket_path, "--kubo", "none", daemon=other, passphrase="q")
        self.assertEqual(done.returncode, CONFIG, done.stderr)
        self.assertRegex(done.stderr, "identity.next.*remove that file")
        self.with_credential(other, "p").start()
        self.assertEqual(fixtures.identity(other), was)
        self.assertEqual(self.key(other), there.read_bytes())
        other.call("channel.create", name="kv", type="kv")
        other.restart()
        self.assertEqual(fixtures.identity(other), was)
        self.assertEqual(len(other.call("channel.list")["channels"]), 1)
        self.assertEqual({path.name for path in other.data.iterdir()} & {"identity.next", "replaced"}, set())

    def test_not_onto_channels(self):
        self.daemon.start()
        there = self.folder / "key"
        other = self.make("other").start()
        other.call("identity.export", to=str(there), clear=True)
        self.daemon.call("channel.create", name="kv", type="kv")
        self.daemon.call("kv.put", channel="kv", key="k", value="v")
        refused = self.daemon.refusal("identity.import", **{"from": str(there)})
        self.assertEqual(refused.code, 104)
        self.assertRegex(refused.message, "1 channels.*--data")
        self.daemon.call("identity.export", to=str(self.folder / "own"), clear=True)
        self.assertFalse(self.daemon.call("identity.import", **{"from": str(self.folder / "own")})["stopping"])
        self.assertEqual(self.daemon.call("kv.get", channel="kv", key="k")["value"], "v")
        self.assertFalse((self.daemon.data / "identity.next").exists())
        self.daemon.call("channel.leave", channel="kv")
        self.assertTrue(self.daemon.call("identity.import", **{"from": str(there)})["stopping"])
        self.assertEqual(self.daemon.process.wait(PATIENCE_S), STOPPED)
        self.daemon.start()
        self.assertEqual(fixtures.identity(self.daemon), fixtures.identity(other))

    def test_an_import_that_a_crash_interrupts(self):
        """Every state on the way ends as the imported one."""
        self.daemon.start()
        there = self.folder / "key"
        other = self.make("other").start()
        other.call("identity.export", to=str(there), clear=True)
        self.daemon.call("identity.import", **{"from": str(there)})
        self.daemon.process.wait(PATIENCE_S)
        data = self.daemon.data
        (data / "rocksdb").rename(data / "replaced")
        (data / "store.key").unlink()
        self.daemon.start()
        self.assertEqual(fixtures.identity(self.daemon), fixtures.identity(other))
        self.daemon.stop()
        (data / "identity.next").write_bytes(there.read_bytes())  # all was done but its removal
        self.daemon.start()
        self.assertEqual(fixtures.identity(self.daemon), fixtures.identity(other))
        self.assertEqual({path.name for path in data.iterdir()} & {"identity.next", "replaced"}, set())

    def test_what_is_no_key(self):
        self.daemon.start()
        file = self.folder / "file"
        for content in (b"", b"x" * 31, b"x" * 33, b"ptwopdb key 1\n", b"x" * 142, b"x" * 100_000):
            file.write_bytes(content)
            self.assertEqual(self.daemon.refusal("identity.import", **{"from": str(file)}).code, -32602, content[:40])
        self.assertEqual(self.daemon.refusal("identity.import", **{"from": str(self.folder / "none")}).code, 102)
        self.assertTrue(self.daemon.call("system.ready")["ready"])

    def test_a_backup_keeps_the_passphrase(self):
        self.daemon.start().stop()
        seed = self.key()
        self.set_passphrase("p")
        self.with_credential(self.daemon, "p").start()
        self.daemon.call("system.backup", to=str(self.folder / "backup"))
        self.daemon.stop()
        for path in (self.folder / "backup/files").iterdir():
            self.assertNotIn(seed, path.read_bytes())
        again = self.make("again")
        self.assertEqual(self.run_it("--restore", self.folder / "backup", daemon=again).returncode, STOPPED)
        self.assertEqual(self.run_it("--kubo", "none", daemon=again).returncode, CONFIG)
        self.with_credential(again, "p").start()
        self.assertEqual(fixtures.identity(again), fixtures.identity(self.daemon.start()))


class Rotate(Case):
    """Another key; that roles go along to other daemons is tested in members_test.py."""

    def setUp(self):
        super().setUp()
        self.daemon.start()
        self.old = fixtures.identity(self.daemon)
        self.daemon.call("channel.create", name="kv", type="kv")
        self.daemon.call("kv.put", channel="kv", key="k", value="v")

    def rotate(self):
        done = self.daemon.call("identity.rotate")
        self.assertTrue(done["stopping"])
        self.assertEqual(self.daemon.process.wait(PATIENCE_S), STOPPED)
        return done["id"]

    def is_now(self, did):
        self.daemon.start()
        self.assertEqual(fixtures.identity(self.daemon), did)
        self.assertEqual(self.daemon.call("kv.get", channel="kv", key="k")["value"], "v")
        self.daemon.call("kv.put", channel="kv", key="more", value=did)
        members = self.daemon.call("channel.members", channel="kv")["members"]
        self.assertEqual([(member["id"], member["role"]) for member in members], [(did, "admin")])
        self.assertEqual([path.name for path in self.daemon.data.glob("identity*")], ["identity"])
        self.daemon.stop()

    def test_all_that_it_has_goes_along(self):
        seed = self.key()
        first = self.rotate()
        self.assertNotEqual(first, self.old)
        self.is_now(first)
        self.assertNotEqual(self.key(), seed)
        self.is_now(first)
        self.daemon.start()
        self.is_now(self.rotate())

    def test_under_the_same_passphrase(self):
        self.daemon.stop()
        self.set_passphrase("p")
        self.with_credential(self.daemon, "p").start()
        did = self.rotate()
        self.assertEqual(self.run_it(*self.serve_args(), passphrase="q").returncode, CONFIG)
        self.is_now(did)
        self.assertEqual(len(self.key()), 142)
        self.assertEqual(self.run_it(*self.serve_args(), passphrase="q").returncode, CONFIG)

    def test_a_crash_on_the_way(self):
        did = self.rotate()
        data = self.daemon.data
        before = {name: (data / name).read_bytes() for name in ("identity", "identity.successor")}
        self.is_now(did)
        # All was done but the removal of this.
        (data / "identity.successor").write_bytes(before["identity.successor"])
        self.is_now(did)

    def test_before_the_new_key_is_in_place(self):
        did = self.rotate()
        data = self.daemon.data
        old = (data / "identity").read_bytes(), (data / "identity.successor").read_bytes()
        # The file system lets nothing take the key's place: roles are handed over, and it does not start.
        (data / "identity.new").mkdir()
        done = self.run_it(*self.serve_args())
        self.assertEqual(done.returncode, OTHER, done.stderr)
        (data / "identity.new").rmdir()
        self.assertEqual(old, ((data / "identity").read_bytes(), (data / "identity.successor").read_bytes()))
        self.is_now(did)


class Memory(Case):
    def test_no_core_and_no_look_from_outside(self):
        self.daemon.start()
        status = f"/proc/{self.daemon.process.pid}"
        limits = pathlib.Path(f"{status}/limits").read_text()
        self.assertRegex(limits, r"Max core file size +0 +0 ")
        # What is not dumpable belongs to root, whoever runs it.
        if os.geteuid() != 0:
            self.assertEqual(os.stat(f"{status}/environ").st_uid, 0)

    def unlocked(self):
        """All memory of the daemon that may be written and swapped out."""
        process = pathlib.Path(f"/proc/{self.daemon.process.pid}")
        found, area = [], None
        with open(process / "mem", "rb", buffering=0) as memory:
            for line in (process / "smaps").read_text().splitlines():
                if area_line := re.match(r"([0-9a-f]+)-([0-9a-f]+) rw", line):
                    area = [int(end, 16) for end in area_line.groups()]
                elif re.match("[0-9a-f]+-", line):
                    area = None
                elif line.startswith("VmFlags:") and area and " lo" not in line:
                    with contextlib.suppress(OSError):  # it is gone by now
                        memory.seek(area[0])
                        found.append(memory.read(area[1] - area[0]))
        self.assertGreater(sum(map(len, found)), 1 << 20)
        return found

    def test_keys_and_passphrases_are_nowhere_else(self):
        fixtures.needs_root("only root can look into the daemon's memory")
        passphrase = "tellurium-xenon-krypton"
        self.daemon.start()
        seed = self.key()
        for to in ("key", "other"):
            self.daemon.call("identity.export", to=str(self.folder / to), clear=True)
        self.daemon.call("identity.import", **{"from": str(self.folder / "key")})
        self.daemon.call("channel.create", name="kv", type="kv")
        self.assertEqual(len([area for area in self.unlocked() if seed in area]), 0)
        self.daemon.stop()
        self.set_passphrase(passphrase)
        self.with_credential(self.daemon, passphrase).start()
        self.daemon.call("kv.put", channel="kv", key="carbon-iron", value=1)
        areas = self.unlocked()
        self.assertEqual(len([area for area in areas if seed in area or passphrase.encode() in area]), 0)
        self.assertTrue([area for area in areas if b"carbon-iron" in area])  # what is there is found

    def test_keys_are_locked(self):
        self.daemon.start()
        locked = re.search(r"VmLck:\s+(\d+) kB", pathlib.Path(f"/proc/{self.daemon.process.pid}/status").read_text())
        self.assertGreater(int(locked[1]), 0)
        self.assertNotIn("RLIMIT_MEMLOCK", self.daemon.log_path.read_text())

    def test_the_log_says_where_they_are_not(self):
        # Root may lock in spite of the limit, but not without the capability.
        become = ["setpriv", "--bounding-set=-ipc_lock", "--inh-caps=-ipc_lock"] if os.geteuid() == 0 else []
        done = subprocess.Popen([*become, "sh", "-c", 'ulimit -l 0; exec "$@"', "sh", *self.daemon.command()],
                                stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        try:
            self.assertTrue(any("RLIMIT_MEMLOCK" in line for line in iter(done.stderr.readline, "")
                                if "ready" in line or "RLIMIT" in line))
        finally:
            done.terminate()
            done.wait(PATIENCE_S)
            done.stderr.close()


if __name__ == "__main__":
    unittest.main()
