"""The systemd units: systemd's own verdict on them, and the manual's commands on a booted system.

Run it when you change `scripts/`.
"""

import contextlib
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest

import booted
import fixtures
import kubo_nodes
from daemon import REPO, Connection, Schemas, wait_until
from terminal import on_terminal

TIME_LIMIT_S = 900  # the first time it makes a root

UNITS = pathlib.Path(__file__).resolve().parents[2] / "scripts/systemd"
EXPOSURE_MAX = 2.0


def analyze(*arguments, environment=None):
    return subprocess.run(["systemd-analyze", *map(str, arguments)], capture_output=True, text=True, timeout=60,
                          env=os.environ | (environment or {}))


class Units(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not shutil.which("systemd-analyze"):
            if os.environ.get("CI"):
                raise AssertionError("systemd-analyze is missing; CI installs it")
            raise unittest.SkipTest("no systemd-analyze here")

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def exposure(self, unit):
        said = analyze("security", "--offline=true", f"--threshold={EXPOSURE_MAX * 10:.0f}", unit)
        level = re.search(r"Overall exposure level for \S+: ([0-9.]+)", said.stdout)
        self.assertTrue(level, said.stdout + said.stderr)
        return float(level[1]), said.returncode

    def verify(self, folder, *arguments, environment=None):
        """What `verify` complains about, with a program in place of ours, which need not be installed."""
        for unit in folder.iterdir():
            if unit.suffix in (".service", ".socket", ".timer"):
                text = re.sub("ExecStart=ptwop(d|ctl)", "ExecStart=/bin/true", unit.read_text())
                (self.folder / unit.name).write_text(re.sub("^Documentation=.*$", "", text, flags=re.MULTILINE))
        said = analyze(*arguments, "verify", *self.folder.glob("ptwopd*"), environment=environment)
        return [line for line in said.stderr.splitlines() if "ptwopd" in line]

    def test_exposure(self):
        exposure, code = self.exposure(UNITS / "ptwopd.service")
        self.assertLessEqual(exposure, EXPOSURE_MAX)
        self.assertEqual(code, 0)

    def test_exposure_would_be_noticed(self):
        text = (UNITS / "ptwopd.service").read_text()
        loose = self.folder / "ptwopd.service"
        loose.write_text(re.sub("^(Protect|Private|Restrict|SystemCall|Capability).*$", "", text, flags=re.MULTILINE))
        exposure, code = self.exposure(loose)
        self.assertGreater(exposure, EXPOSURE_MAX)
        self.assertNotEqual(code, 0)

    def test_system_units(self):
        self.assertEqual(self.verify(UNITS), [])

    def test_user_units(self):
        runtime = self.folder / "runtime"
        runtime.mkdir(mode=0o700)
        self.assertEqual(self.verify(UNITS / "user", "--user", environment={"XDG_RUNTIME_DIR": str(runtime)}), [])

    def test_a_wrong_unit_would_be_noticed(self):
        wrong = self.folder / "wrong"
        wrong.mkdir()
        (wrong / "ptwopd.service").write_text("[Service]\nType=sometimes\nExecStart=ptwopd\n")
        self.assertNotEqual(self.verify(wrong), [])

    def test_a_reload_needs_only_the_shell(self):
        for unit in (UNITS / "ptwopd.service", UNITS / "user/ptwopd.service"):
            with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as service:
                command = re.search("^ExecReload=(.*)", unit.read_text(), re.MULTILINE)[1].replace("${MAINPID}", str(service.pid))
                subprocess.run(shlex.split(command), env={"PATH": "/nonexistent"}, check=True)
            self.assertEqual(service.returncode, -signal.SIGHUP)

    def test_kubo_and_the_socket_stay_reachable(self):
        lines = (UNITS / "ptwopd.service").read_text().splitlines()
        for line in ("Type=notify", "IPAddressDeny=any", "IPAddressAllow=localhost", "StateDirectory=ptwop",
                     "StateDirectoryMode=0700", "RuntimeDirectory=ptwop", "RuntimeDirectoryMode=0750",
                     "RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6", "After=network.target ipfs.service"):
            self.assertIn(line, lines)


class Booted(fixtures.FolderCase):
    """Each test has a machine that was just installed. What is typed there stands in the manual, word for word."""

    MANUAL = " ".join(word for page in ("install", "security", "backup", "recover") for word in (REPO / f"src/manual/{page}.md").read_text().split())
    INSTALL = "systemd-sysusers && systemd-tmpfiles --create && systemctl enable --now ptwopd"

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.programs = fixtures.temporary_folder(stack)
        booted.install_into(cls.programs)

    def setUp(self):
        super().setUp()
        self.machine = booted.Machine(self.folder, self.programs)
        self.stack.callback(self.machine.stop)

    def documented(self, text):
        """Returns the text, after checking that the manual contains it."""
        self.assertIn(text, self.MANUAL)
        return text

    def typed(self, command, **more):
        return self.machine.run(self.documented(command), **more)

    def install(self):
        self.typed(self.INSTALL)
        self.machine.run("adduser --disabled-password --gecos '' alice")
        self.machine.run(self.documented("adduser NAME ptwop").replace("NAME", "alice"))

    def call(self, method, **params):
        """By a client that does not ask twice."""
        with Connection(self.machine.file("/run/ptwop/rpc.sock"), Schemas()) as connection:
            return connection.call(method, **params)

    def journal(self):
        return self.machine.run("journalctl -o cat -u ptwopd").stdout

    def edit(self, *lines):
        """What `systemctl edit ptwopd` does with [Service] and these lines."""
        self.machine.run("mkdir -p /etc/systemd/system/ptwopd.service.d && "
                         "cat >/etc/systemd/system/ptwopd.service.d/override.conf && systemctl daemon-reload",
                         stdin="\n".join(["[Service]", *lines, ""]))

    def on_terminal(self, command, *answers):
        code, screen = on_terminal(self.machine.enter("sh", "-c", command), answers)
        self.assertEqual(code, 0, screen)
        self.assertNotIn(answers[0], screen)

    def test_enabled(self):
        self.install()
        self.assertEqual(self.machine.run("systemctl is-active ptwopd").stdout, "active\n")
        self.machine.run("ptwopctl channel create notes kv && ptwopctl kv put notes greeting hello", "alice")
        self.machine.run("adduser --disabled-password --gecos '' mallory")
        self.assertNotEqual(self.machine.run("ptwopctl kv get notes greeting", "mallory", check=False).returncode, 0)
        for again in ("restart", "reload"):
            self.machine.run(f"systemctl {again} ptwopd")
            self.assertEqual(self.machine.run("ptwopctl --raw kv get notes greeting", "alice").stdout, "hello\n")
        self.assertNotRegex(self.journal(), "(?i)error|cannot|swapped out")

    def test_a_hidden_boot_id_is_reported(self):
        self.edit("ProcSubset=pid")
        self.install()
        wait_until(lambda: "cannot read the boot ID" in self.journal())

    def test_exports_to_temporary_folders_outlast_the_service(self):
        self.install()
        self.machine.run("ptwopctl channel create notes kv && ptwopctl channel export notes /var/tmp/notes.car")
        self.machine.run("ptwopctl backup /tmp/backup && systemctl stop ptwopd")
        self.machine.run("test -s /var/tmp/notes.car && test -f /tmp/backup/BACKUP")

    def test_for_a_person(self):
        self.machine.run("adduser --disabled-password --gecos '' alice && loginctl enable-linger alice")
        as_if_logged_in = "export XDG_RUNTIME_DIR=/run/user/$(id -u) && "
        wait_until(lambda: not self.machine.run(as_if_logged_in + "systemctl --user is-system-running --wait", "alice",
                                                check=False).returncode, interval_s=0.5)
        self.machine.run(as_if_logged_in + self.documented("systemctl --user enable --now ptwopd"), "alice")
        self.machine.run(as_if_logged_in + "ptwopctl channel create notes kv", "alice")
        self.machine.run(as_if_logged_in + self.documented("systemctl --user enable --now ptwopd-backup.timer"), "alice")
        self.machine.run(as_if_logged_in + "systemctl --user start ptwopd-backup && test -f ~alice/ptwop-backup/BACKUP", "alice")

    def test_the_socket_alone(self):
        """Whoever connects first starts the daemon, and waits for it."""
        self.typed("systemd-sysusers && systemd-tmpfiles --create")
        self.typed("systemctl enable --now ptwopd.socket")
        self.assertEqual(self.machine.run("systemctl is-active ptwopd", check=False).stdout, "inactive\n")
        self.assertEqual(self.call("channel.list"), {"channels": []})
        self.machine.run("systemctl stop ptwopd")
        self.assertEqual(self.call("channel.list"), {"channels": []})

    def test_beside_kubo(self):
        """One that asks for a secret, which comes as a credential. Streams end at a port of the daemon's own."""
        node = kubo_nodes.KuboNode(fixtures.needs_kubo(), self.machine.file("/var/lib/ipfs"))
        node.config("Addresses.API", "/ip4/127.0.0.1/tcp/5001")
        node.config("API.Authorizations", {"ptwop": {"AuthSecret": "bearer:selenium", "AllowedPaths": ["/api/v0"]}})
        shutil.copy(node.binary, self.machine.file("/usr/local/bin/ipfs"))
        self.machine.file("/etc/systemd/system/ipfs.service").write_text(
            "[Service]\nEnvironment=IPFS_PATH=/var/lib/ipfs\nExecStart=ipfs daemon\n")
        self.install()
        self.assertNotEqual(self.call("system.info")["kubo"]["state"], "connected")
        secret = self.machine.file("/etc/ptwop/kubo-auth")
        secret.write_text("bearer:selenium\n")
        # Others could read it there: it is not used.
        secret.chmod(0o640)
        self.edit("Environment=PTWOP_KUBO_AUTH_FILE=/etc/ptwop/kubo-auth")
        self.machine.run("chgrp ptwop /etc/ptwop/kubo-auth && systemctl restart ptwopd")
        wait_until(lambda: "can be read by others" in self.journal())
        self.assertNotEqual(self.call("system.info")["kubo"]["state"], "connected")
        secret.chmod(0o600)
        lines = ["LoadCredential=kubo-auth:/etc/ptwop/kubo-auth", "Environment=PTWOP_KUBO_AUTH_FILE=%d/kubo-auth"]
        self.edit(*map(self.documented, lines))
        self.machine.run("chown root:root /etc/ptwop/kubo-auth && systemctl restart ptwopd")
        listed = "IPFS_PATH=/var/lib/ipfs ipfs --api-auth bearer:selenium p2p ls"
        wait_until(lambda: "/x/ptwop/1/" in self.machine.run(listed).stdout, interval_s=0.5)
        kubo = self.call("system.info")["kubo"]
        self.assertEqual((kubo["state"], kubo["pubsub"], kubo["streams"]), ("connected", True, True), self.journal())

    def test_the_private_key_under_a_passphrase(self):
        self.install()
        identity = self.call("identity.show")["id"]
        self.on_terminal(self.documented("systemctl stop ptwopd && sudo -u ptwop ptwopctl identity passphrase set /var/lib/ptwop"),
                         "tellurium", "tellurium")
        self.assertNotEqual(self.machine.run("systemctl start ptwopd", check=False).returncode, 0)
        self.assertIn("ptwop-passphrase", self.journal())
        self.on_terminal(self.documented("mkdir -p /etc/ptwop && systemd-ask-password -n | systemd-creds encrypt "
                                     "--name=ptwop-passphrase - /etc/ptwop/passphrase.cred"), "tellurium")
        self.edit(self.documented("LoadCredentialEncrypted=ptwop-passphrase:/etc/ptwop/passphrase.cred"))
        self.typed("systemctl start ptwopd")
        self.assertEqual(self.call("identity.show")["id"], identity)

    def test_the_backup_timer(self):
        self.install()
        self.assertEqual(self.machine.run("systemctl is-enabled ptwopd-backup.timer", check=False).stdout, "disabled\n")
        self.typed("systemctl enable --now ptwopd-backup.timer")
        for _ in range(2):
            self.typed("systemctl start ptwopd-backup")
        self.machine.run("ptwopctl restore /var/backups/ptwop/BACKUP-*Z-1 /tmp/restored")

    def test_backup_and_restore(self):
        restore = "sudo -u ptwop ptwopctl restore /srv/backup/ptwop /var/lib/ptwop"
        self.install()
        self.typed("install -d -o ptwop -m 700 /srv/backup")
        self.edit(self.documented("ReadWritePaths=/srv/backup"))
        self.machine.run("systemctl restart ptwopd")
        self.machine.run("ptwopctl channel create notes kv && ptwopctl kv put notes greeting hello && "
                         "ptwopctl backup /srv/backup/ptwop", "alice")
        with self.subTest("where there are channels they stay"):
            self.machine.run("systemctl stop ptwopd")
            refused = self.typed(restore, check=False)
            self.assertIn("is not empty", refused.stderr)
        for before in ("systemd-tmpfiles --create", "systemctl start ptwopd && systemctl stop ptwopd"):
            for command in (restore, restore.removeprefix("sudo -u ptwop ")):  # root may do it as well
                with self.subTest(before=before, command=command):
                    # Nobody starts it so often within seconds.
                    self.machine.run(f"systemctl stop ptwopd; systemctl reset-failed; rm -r /var/lib/ptwop; {before}")
                    self.machine.run(command)
                    self.machine.run("systemctl start ptwopd")
                    got = self.machine.run("ptwopctl --raw kv get notes greeting", "alice")
                    self.assertEqual(got.stdout, "hello\n")


if __name__ == "__main__":
    unittest.main()
