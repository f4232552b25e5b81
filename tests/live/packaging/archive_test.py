"""The archive runs on minimal Debian 12 and 13 systems as an ordinary user, and as its README and its manual page say.

Run it when you change `scripts/package`, `scripts/archive`, `scripts/ptwop-start`, `src/manual/archive.md` or the libraries.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import unittest

import archive_contents
import archives
import booted
import console
import fixtures
from daemon import PATIENCE_S, REPO, wait_until

TIME_LIMIT_S = 3600  # It compiles the programs. The first run also builds Kubo, and makes three roots.


class Files(archive_contents.Contents, fixtures.FolderCase):
    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.tree = archives.unpack(archives.build(), fixtures.temporary_folder(stack) / "tree")

    def test_one_folder_that_every_user_can_read_and_only_its_owner_can_change(self):
        with tarfile.open(archives.build()) as archive:
            members = archive.getmembers()
        self.assertEqual({member.name.split("/")[0] for member in members}, {archives.build().name.partition("-linux")[0]})
        self.assertEqual({(member.uid, member.gid, member.mode) for member in members}, {(0, 0, 0o644), (0, 0, 0o755)})

    def test_a_link_runs_and_ignores_the_library_path(self):
        for library in (self.tree / "lib/ptwop").iterdir():
            (self.folder / library.name).write_text("loading this fails")
        for name in ("ptwopd", "ptwopctl"):
            (self.folder / name).symlink_to(self.tree / "bin" / name)
            done = subprocess.run([self.folder / name, "--version"], env={"LD_LIBRARY_PATH": self.folder}, capture_output=True, text=True)
            self.assertIn(archives.build().name.split("-")[1], done.stdout, done.stderr)

    def test_the_manuals_ci_steps_serve_the_test_helpers(self):
        shutil.copy(archives.build(), self.folder)
        (self.folder / "app.py").write_text("""from ptwop.testing import start_pair
with start_pair("notes", "kv") as pair:
    pair.a.kv.put("notes", "greeting", "hello")
    pair.sync()
    print(pair.b.kv.get("notes", "greeting")["value"])
""")
        done = subprocess.run(
            [shutil.which("sh"), "-ec", f"{archives.commands_under('Use it in CI')}{sys.executable} -B app.py"],
            cwd=self.folder,
            env={"PATH": "/usr/bin:/bin", "PYTHONPATH": REPO / "rpc-schema/python"},
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )
        self.assertEqual(done.stdout, "hello\n", done.stderr)

    def test_a_newer_glibc_is_refused_before_anything_is_built(self):
        (self.folder / "scripts").mkdir()
        shutil.copy(REPO / "scripts/package", self.folder / "scripts")
        (self.folder / "getconf").write_text("#!/bin/sh\necho glibc 2.41\n")
        (self.folder / "getconf").chmod(0o755)
        environment = {"PATH": f"{self.folder}:{os.environ['PATH']}"}
        done = subprocess.run([self.folder / "scripts/package", "archive"], env=environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("Build it on Debian 12", done.stderr)
        self.assertFalse((self.folder / "build").exists())


class MinimalSystems(archives.Case):
    def newcomer(self, name, release):
        user = archives.Newcomer(self, name, release)
        self.assertEqual(user.output("id -u && . /etc/os-release && echo $VERSION_ID").split(), ["1000", release])
        self.assertEqual(user.run("command -v cc c++ go ipfs ptwopd || find /usr/lib | grep -E 'lib(rocksdb|sodium|curl)'")[1], "")
        user.start_as_the_readme_says()
        return user

    def test_debian_12_and_13_share_a_write(self):
        one, two = self.newcomer("one", "12"), self.newcomer("two", "13")
        self.share_a_write(one, two)
        for user in (one, two):
            self.assertEqual(user.output("IPFS_PATH=~/.local/state/ptwop/kubo bin/ipfs config Routing.Type"), "none")
            self.check_the_loaded_libraries(user)

        self.assertEqual(two.interrupt(), 0)
        one.output("bin/ptwopctl kv put demo greeting again")
        two.working_folder = two.output('mv "$PWD" ~/moved && echo ~/moved')
        two.start("exec bin/ptwop-start")
        self.take(console.Step("two", "bin/ptwopctl --raw kv get demo greeting  # repeat until it has caught up", ["again"]), two)

    def check_the_loaded_libraries(self, user):
        """Even a minimal Debian has a few libraries of the same names, such as libstdc++."""
        loaded = re.findall(r"(\S+) => (.*)/[^/]+ \(", user.output("ldd bin/ptwopd bin/ptwopctl"))
        folders = {os.path.normpath(folder) for name, folder in loaded if not archives.GLIBC.fullmatch(name)}
        self.assertEqual(folders, {f"{user.working_folder}/lib/ptwop"})

    def check_what_depends_on_the_system(self, release):
        user = self.newcomer("one", release)
        user.output("bin/ptwopctl channel create people doc")
        for encoding, text, name in (("WINDOWS-1252", r"Zo\xeb \x80", "Zoë €"), ("SHIFT_JIS", r"\x93\xfa\x96\x7b", "日本")):
            user.output(rf"printf 'id,name\n1,{text}\n' >~/in.csv && bin/ptwopctl load people ~/in.csv --key id --encoding {encoding}")
            self.assertEqual(json.loads(user.output("bin/ptwopctl dump people"))["value"], {"name": name})

        user.output("bin/ptwopctl channel create times tables")
        hour = "SELECT django_datetime_extract('hour', '2024-07-01 12:00:00', 'Europe/Berlin', 'UTC')"
        self.assertEqual(json.loads(user.output(f'bin/ptwopctl --json sql query times "{hour}"'))["rows"], [[14]])

        identity = user.output("bin/ptwopctl identity show")
        user.output("bin/ptwopctl backup ~/backup")
        self.assertEqual(user.interrupt(), 0)
        user.output("rm -r ~/.local/state/ptwop && bin/ptwopctl restore ~/backup")  # It runs ptwopd, which is not on the PATH.
        user.start("exec bin/ptwop-start --with-kubo=private")
        self.assertEqual(user.output("bin/ptwopctl identity show"), identity)
        self.assertEqual(json.loads(user.output("bin/ptwopctl dump people"))["value"], {"name": "日本"})

    def test_encodings_time_zones_and_restore_on_debian_12(self):
        self.check_what_depends_on_the_system("12")

    def test_encodings_time_zones_and_restore_on_debian_13(self):
        self.check_what_depends_on_the_system("13")


class Systemd(fixtures.FolderCase):
    """The machine has only its loopback."""

    def setUp(self):
        super().setUp()
        (self.folder / "files/srv").mkdir(parents=True)
        shutil.copy(archives.build(), self.folder / "files/srv")
        self.machine = booted.Machine(self.folder, self.folder / "files")
        self.stack.callback(self.machine.stop)

    def shell(self, user, preparation=""):
        # On standard input, because systemd-run would expand the variables of a command line.
        return lambda lines: self.machine.run("bash -e", user, stdin=f"cd /srv\n{preparation}\n{lines}").stdout.strip()

    def peer_id(self, run):
        def connected():
            kubo = json.loads(run("ptwopctl --wait system info"))["kubo"]
            return kubo["state"] == "connected" and kubo["peer_id"]

        return wait_until(connected, interval_s=0.5)

    def check_restarts(self, run, systemctl):
        peer_id = self.peer_id(run)
        run("ptwopctl channel create notes kv && ptwopctl kv put notes greeting hello")
        run(f"{systemctl} stop ptwopd")
        self.assertEqual(run(f"{systemctl} show --value --property Result ptwopd; pgrep -l 'ipfs|ptwop' || true"), "success")
        run(f"{systemctl} start ptwopd")
        self.assertEqual(self.peer_id(run), peer_id)
        daemon, kubo = run("pgrep -x ptwopd"), run("pgrep -x ipfs")
        run(f"kill -KILL {kubo}")
        wait_until(lambda: run("pgrep -fx '.*/ipfs --api .* daemon .*' || true") not in ("", kubo), interval_s=0.5)
        self.assertEqual((self.peer_id(run), run("pgrep -x ptwopd")), (peer_id, daemon))
        run(f"kill -KILL {daemon}")
        wait_until(lambda: run(f"{systemctl} show --value --property NRestarts ptwopd") == "1", interval_s=0.5)
        self.assertEqual(self.peer_id(run), peer_id)
        self.assertEqual(run("ptwopctl --raw kv get notes greeting"), "hello")

    def test_a_users_service_continues_with_the_kubo_of_a_trial(self):
        self.machine.run("useradd --create-home --uid 1234 ann && systemctl start user@1234")
        unpack, export = archives.commands_under("Unpack and start it").splitlines()
        run = self.shell("ann", f"{export} XDG_RUNTIME_DIR=/run/user/1234")
        run(f"{unpack}\nsystemd-run --user --unit=trial ~/ptwopdb/bin/ptwop-start --with-kubo=private")
        trial = self.peer_id(run)
        run("systemctl --user stop trial")
        run(archives.commands_under("As your own user"))
        self.assertEqual(self.peer_id(run), trial)
        self.check_restarts(run, "systemctl --user")

    def test_the_system_service(self):
        run = self.shell("root")
        run(archives.commands_under("As a system service"))
        self.check_restarts(run, "systemctl")
        self.assertEqual(run("ps -o user= -C ptwopd,ipfs").split(), ["ptwop", "ptwop"])
        run("useradd --groups ptwop ann && useradd bo")
        self.assertEqual(self.shell("ann")("ptwopctl --raw kv get notes greeting"), "hello")
        self.assertNotEqual(self.machine.run("ptwopctl kv get notes greeting", "bo", check=False).returncode, 0)


if __name__ == "__main__":
    unittest.main()
