"""Kubo's package has its licences, serves our system and user units, and keeps its repository through upgrades and removal.
Its services continue with the Kubo of a trial, and are private by default.

Run it when you change `scripts/package`, `scripts/debian/kubo`, `scripts/kubo-init` or the pinned Kubo.
"""

import contextlib
import json
import os
import re
import shutil
import unittest

import booted
import fixtures
import packages
from daemon import REPO, wait_until
from debian_root import output_of

TIME_LIMIT_S = 3600  # The first run may build Kubo, and makes a root.
INSTALL = (REPO / "src/manual/install.md").read_text()


class KuboPackage(fixtures.FolderCase):
    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.programs = fixtures.temporary_folder(stack)
        booted.install_into(cls.programs)
        cls.deb = packages.newest(packages.build("kubo"), ".deb")
        shutil.copy(cls.deb, cls.programs / "kubo.deb")

    def boot(self):
        self.machine = booted.Machine(self.folder, self.programs)
        self.stack.callback(self.machine.stop)
        return self.machine.run

    def peer_id(self, prefix="", user="root"):
        """Of the daemon's Kubo, once it is connected with both transports."""

        def connected():
            kubo = json.loads(self.machine.run(f"{prefix} ptwopctl --wait system info", user).stdout)["kubo"]
            return kubo["state"] == "connected" and kubo

        kubo = wait_until(connected, interval_s=0.5)
        self.assertEqual((kubo["pubsub"], kubo["streams"]), (True, True))
        return kubo["peer_id"]

    def test_the_system_service(self):
        run = self.boot()
        run("systemd-sysusers && systemd-tmpfiles --create && systemctl enable --now ptwopd")
        wait_until(lambda: "Install Kubo" in run("ptwopctl doctor", check=False).stdout, interval_s=0.5)
        run("dpkg -i /kubo.deb")
        peer_id = self.peer_id()
        ipfs = re.search(r"`(sudo -u ipfs .*ipfs) id`", INSTALL)[1]
        cid = run(f"{ipfs} add --quieter", stdin="kept").stdout.strip()
        run(f"{ipfs} config Datastore.StorageMax 7GB")
        for change in (
            "dpkg -i /kubo.deb",
            "dpkg --remove ptwopdb-kubo && ! pgrep -x ipfs && dpkg -i /kubo.deb",
            "systemctl enable ipfs && dpkg --purge ptwopdb-kubo && ! find /etc/systemd | grep ipfs && dpkg -i /kubo.deb",
            "systemctl stop ptwopd ipfs && systemctl start ptwopd",
        ):
            before = run("pgrep -x ipfs").stdout
            run(change)
            self.assertNotEqual(run("pgrep -x ipfs").stdout, before, change)
            self.assertEqual(self.peer_id(), peer_id, change)
            self.assertEqual(run(f"{ipfs} cat {cid} && {ipfs} config Datastore.StorageMax").stdout, "kept7GB\n", change)
        run("systemctl stop ipfs")
        wait_until(lambda: "Start Kubo" in run("ptwopctl doctor", check=False).stdout, interval_s=0.5)

    def test_a_users_service_beside_the_systems(self):
        run = self.boot()
        run("dpkg -i /kubo.deb && systemctl start ipfs && useradd --create-home --uid 1234 ann && systemctl start user@1234")
        session = "XDG_RUNTIME_DIR=/run/user/1234"
        run(f"{session} systemctl --user enable --now ptwopd", "ann")
        self.assertEqual(self.peer_id(session, "ann"), run("ipfs id -f '<id>'", "ann").stdout)
        self.assertEqual(len(run("pgrep -x ipfs").stdout.split()), 2)

    def trial(self):
        """Boots, and leaves ann with the data and the private Kubo of a trial. Returns Kubo's peer ID and addresses."""
        run = self.boot()
        run("dpkg -i /kubo.deb && useradd --create-home --uid 1234 ann")
        home = "/home/ann/.local/state/ptwop"
        run(f"IPFS_PATH={home}/kubo /usr/libexec/ptwopdb-kubo/kubo-init /usr/bin/ipfs --private", "ann")
        run("ptwopd & ptwopctl --wait channel create notes kv && ptwopctl kv put notes a kept && ptwopctl system stop", "ann")
        return self.known_as(f"{home}/kubo")

    def known_as(self, repository):
        config = json.loads(self.machine.run(f"cat {repository}/config").stdout)
        return config["Identity"]["PeerID"], config["Addresses"]["Swarm"]

    def test_a_users_service_continues_a_trial(self):
        before = self.trial()
        run, session = self.machine.run, "XDG_RUNTIME_DIR=/run/user/1234"
        run("systemctl start user@1234")
        run(f"{session} systemctl --user enable --now ptwopd", "ann")
        self.assertEqual(self.peer_id(session, "ann"), before[0])
        self.assertEqual(self.known_as("/home/ann/.ipfs"), before)
        self.assertEqual(run(f"{session} ptwopctl --raw kv get notes a", "ann").stdout.strip(), "kept")

    def test_the_system_service_continues_a_trial(self):
        before = self.trial()
        run = self.machine.run
        steps = re.search(r"```sh\n([^`]*mv -T[^`]*)```", INSTALL)[1]
        run("bash -e", stdin=steps.replace("NAME", "ann"))
        run("systemd-sysusers && systemd-tmpfiles --create && systemctl enable --now ptwopd")
        self.assertEqual(self.peer_id(), before[0])
        self.assertEqual(self.known_as("/var/lib/ipfs"), before)
        self.assertEqual(run("ptwopctl --raw kv get notes a").stdout.strip(), "kept")

    def test_the_services_are_private_unless_chosen_otherwise(self):
        run = self.boot()
        line, file = re.search(r"the line `(.*?)` in `(.*?)`", INSTALL).groups()
        users_file = re.search(r"that line in `(.*?)`", INSTALL)[1]
        run("dpkg -i /kubo.deb && useradd --create-home --uid 1234 ann && systemctl start user@1234")
        for user, path, systemctl, repository in (
            ("root", file, "systemctl", "/var/lib/ipfs"),
            ("ann", users_file, "XDG_RUNTIME_DIR=/run/user/1234 systemctl --user", "/home/ann/.ipfs"),
        ):
            start_and_stop = f"{systemctl} reset-failed && {systemctl} start ipfs && {systemctl} stop ipfs"
            run(start_and_stop, user)
            self.assertIn('"Type": "none"', run(f"cat {repository}/config").stdout)
            run(f"mkdir -p {os.path.dirname(path)} && cat >{path}", user, stdin=line)
            run(start_and_stop, user)
            self.assertIn('"Type": "none"', run(f"cat {repository}/config").stdout)
            run(f"rm -r {repository} && {start_and_stop} && rm {path} && {start_and_stop}", user)
            self.assertNotIn('"Type": "none"', run(f"cat {repository}/config").stdout)
            run(f"cat >{path}", user, stdin="KUBO_INIT_OPTIONS=--private")
            self.assertNotEqual(run(f"{systemctl} start ipfs", user, check=False).returncode, 0)

    def test_the_manuals_repair_keeps_the_peer_id(self):
        run = self.boot()
        run("dpkg -i /kubo.deb && systemd-sysusers && systemd-tmpfiles --create && systemctl enable --now ptwopd")
        peer_id = self.peer_id()
        steps = re.search(r"```sh\n([^`]*--repair[^`]*)```", (REPO / "src/manual/troubleshoot.md").read_text())[1]
        run("systemctl stop ipfs && truncate --size 0 /var/lib/ipfs/config && ! systemctl restart ipfs")
        run("systemctl restart ptwopd && ptwopctl --wait channel create notes kv")
        self.assertIn("--repair", run("ptwopctl doctor", check=False).stdout)
        run("bash -e", stdin=steps)
        self.assertEqual(self.peer_id(), peer_id)

    def test_every_module_has_its_licence(self):
        output_of("dpkg-deb", "--extract", self.deb, self.folder)
        go = output_of(REPO / "scripts/kubo", "--go").strip()
        linked = output_of(go, "version", "-m", self.folder / "usr/bin/ipfs")
        versions = dict(re.findall(r"^\t(?:mod|dep|=>)\t(\S+)\t(\S+)", linked, re.MULTILINE))  # a replacement follows its module
        modules = [f"{name}@{version}" for name, version in versions.items()]
        self.assertGreater(len(modules), 100)
        licences = self.folder / "usr/share/doc/ptwopdb-kubo/licenses"
        for folder in (*(licences / module for module in modules), next(licences.glob("go@*"))):
            self.assertTrue(any(file.is_file() for file in folder.rglob("*")), folder)  # p2p-forge licenses only the folder that Kubo uses

    def test_lintian(self):
        """Go's programs are not position-independent by default, and Kubo has no man page."""
        upstreams = [f"W: ptwopdb-kubo: {tag} [usr/bin/ipfs]" for tag in ("hardening-no-pie", "no-manual-page")]
        self.assertEqual(packages.lintian(self.deb).splitlines(), upstreams)


if __name__ == "__main__":
    unittest.main()
