"""The packages install on a clean machine. Upgrades and reinstalls keep the data and the enabled state, and obey `policy-rc.d`.
Lintian has no warning.

Run it when you change `scripts/package`, `scripts/debian`, `meson.build`.
"""

import contextlib
import json
import platform
import re
import shutil
import subprocess
import sys

import booted
import fixtures
import kubo_nodes
import older
import packages
import page_links
import released
from daemon import REPO
from debian_root import output_of

TIME_LIMIT_S = 3600  # It compiles the programs. The first run also makes a root, and the last release's package.

TWO_KUBOS = """
for n in 1 2; do
  export IPFS_PATH=/kubo$n
  ipfs init --profile test && ipfs config Addresses.API /ip4/127.0.0.1/tcp/500$n && ipfs config --json Pubsub.Enabled true
  systemd-run --unit=ipfs$n --setenv=IPFS_PATH=$IPFS_PATH ipfs daemon
  until ipfs --api=/ip4/127.0.0.1/tcp/500$n id >/dev/null 2>&1; do sleep 0.1; done
done
ipfs --api=/ip4/127.0.0.1/tcp/5001 swarm connect "$(ipfs --api=/ip4/127.0.0.1/tcp/5002 id -f "<addrs>" | head -n 1)"
"""
MAIN_JOB = """
two() { ptwopctl --socket /two/rpc.sock "$@"; }
systemd-run --unit=two ptwopd --data /two/data --socket /two/rpc.sock --kubo /ip4/127.0.0.1/tcp/5002
until two status >/dev/null 2>&1; do sleep 0.1; done
address=$(ptwopctl --raw channel create notes kv | grep -o "/ptwop/[a-z0-9]*")
ptwopctl channel grant notes "$(two --raw identity show | grep -o "did:key:[A-Za-z0-9]*")" write >/dev/null
two channel join "$address" notes >/dev/null
ptwopctl --sync kv put notes greeting hello >/dev/null
two --raw kv get notes greeting
"""


class Package(fixtures.FolderCase):
    @classmethod
    def setUpClass(cls):
        release = platform.freedesktop_os_release()["VERSION_CODENAME"]
        made, architecture = packages.build(), output_of("dpkg", "--print-architecture").strip()
        cls.packages = {suffix.rpartition(".")[2]: packages.newest(made, suffix) for suffix in (f"_{architecture}.deb", ".whl", ".tgz")}
        cls.root = booted.cached_root(release, ",".join([booted.PACKAGES, "zsh", *packages.dependencies(cls.packages["deb"])]))
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.programs = fixtures.temporary_folder(stack)
        shutil.copy(cls.packages["deb"], cls.programs / "ptwopdb.deb")
        (cls.programs / "usr/local/bin").mkdir(parents=True)
        shutil.copy(kubo_nodes.find_ipfs(), cls.programs / "usr/local/bin/ipfs")

    def setUp(self):
        super().setUp()
        self.machine = booted.Machine(self.folder, self.programs, self.root)
        self.stack.callback(self.machine.stop)

    def test_main_job_between_two_daemons(self):
        self.machine.run(TWO_KUBOS)
        self.machine.run("dpkg -i /ptwopdb.deb && systemctl enable --now ptwopd")
        self.assertEqual(self.machine.run(MAIN_JOB).stdout.strip(), "hello")
        self.machine.run("man -w ptwopd || test -e /usr/share/man/man8/ptwopd.8.gz")

    def test_data_of_a_released_version_outlasts_upgrade_and_removal(self):
        state = released.STATES / "format-2"
        released.unpack(state, self.folder / "old")
        self.machine.run("dpkg -i /ptwopdb.deb")
        archive = subprocess.run(["tar", "-C", self.folder / "old/data", "-c", "."], check=True, capture_output=True).stdout
        (self.folder / "data.tar").write_bytes(archive)
        shutil.copy(self.folder / "data.tar", self.machine.file("/tmp/data.tar"))
        self.machine.run("tar -C /var/lib/ptwop -xf /tmp/data.tar && chown -R ptwop: /var/lib/ptwop && systemctl enable --now ptwopd")
        wanted = {
            name: len(channel["entries"]) for name, channel in released.expected(state)["channels"].items() if channel["type"] == "kv"
        }
        count = lambda: {
            name: int(self.machine.run(f"ptwopctl --json kv list '{name}' --all | grep -o '\"key\":' | wc -l").stdout) for name in wanted
        }
        self.assertEqual(count(), wanted)
        self.machine.run("dpkg -i /ptwopdb.deb")  # an upgrade: the daemon goes on
        self.assertEqual(count(), wanted)
        self.machine.run("dpkg --purge ptwopdb && ! systemctl is-active ptwopd && ! test -e /usr/bin/ptwopd && test -e /var/lib/ptwop")
        self.machine.run("dpkg -i /ptwopdb.deb && systemctl enable --now ptwopd")
        self.assertEqual(count(), wanted)

    def test_upgrade_from_the_last_release(self):
        shutil.copy(packages.released(older.PreviousDaemon.COMMIT), self.machine.file("/tmp/last.deb"))
        self.machine.run(TWO_KUBOS)
        self.machine.run("dpkg -i /tmp/last.deb && systemctl enable --now ptwopd && systemctl enable --now ptwopd-backup.timer")
        self.assertEqual(self.machine.run(MAIN_JOB).stdout.strip(), "hello")
        self.machine.run("echo '# edited' >>/etc/ptwop/ptwopd.toml && systemctl start ptwopd-backup")
        before = self.pid()
        self.machine.run("dpkg -i /ptwopdb.deb")
        version = json.loads(self.machine.run("ptwopctl --wait --json system info").stdout)["version"]
        self.assertNotIn(self.pid(), (0, before))
        self.assertIn(f"_{version}-", self.packages["deb"].name)
        self.assertEqual(self.units(), ["enabled", "disabled", "active", "inactive"])
        self.assertEqual(self.machine.run("ptwopctl --raw kv get notes greeting").stdout.strip(), "hello")
        # The second daemon still runs the released program.
        self.machine.run("ptwopctl --sync kv put notes greeting upgraded")
        self.assertEqual(self.machine.run("ptwopctl --socket /two/rpc.sock --raw kv get notes greeting").stdout.strip(), "upgraded")
        self.machine.run(
            "grep '# edited' /etc/ptwop/ptwopd.toml && systemctl is-active ptwopd-backup.timer && systemctl start ptwopd-backup"
        )

    def units(self):
        """Whether the service and the socket are enabled, and whether they are active."""
        return self.machine.run(
            "for is in is-enabled is-active; do systemctl $is ptwopd.service ptwopd.socket; done", check=False
        ).stdout.split()

    def pid(self):
        return int(self.machine.run("systemctl show --value --property MainPID ptwopd").stdout)

    def links(self):
        return self.machine.run("find /etc/systemd /var/lib/systemd -name 'ptwopd*'").stdout.split()

    def test_a_reinstall_keeps_the_enabled_state(self):
        self.machine.run("dpkg -i /ptwopdb.deb")
        self.assertEqual(self.units(), ["disabled", "disabled", "inactive", "inactive"])
        for change, wanted in (
            ("enable --now ptwopd", ["enabled", "disabled", "active", "inactive"]),
            ("disable --now ptwopd", ["disabled", "disabled", "inactive", "inactive"]),
            ("enable --now ptwopd.socket", ["disabled", "enabled", "inactive", "active"]),
            ("enable --now ptwopd", ["enabled", "enabled", "active", "active"]),
        ):
            self.machine.run(f"systemctl {change} && dpkg -i /ptwopdb.deb")
            self.assertEqual(self.units(), wanted, change)
            self.machine.run("dpkg --remove ptwopdb && ! pgrep -x ptwopd && ! systemctl is-active ptwopd.socket")
            self.machine.run("dpkg -i /ptwopdb.deb")
            self.assertEqual(self.units(), wanted, change)
        self.machine.run("ptwopctl status && dpkg --purge ptwopdb")
        self.assertEqual(self.links(), [])

    def test_the_backup_timer_is_off_until_it_is_enabled(self):
        state = "systemctl is-enabled ptwopd-backup.timer; systemctl is-active ptwopd-backup.timer"
        self.machine.run("dpkg -i /ptwopdb.deb && systemctl enable --now ptwopd && dpkg -i /ptwopdb.deb")
        self.assertEqual(self.machine.run(state, check=False).stdout.split(), ["disabled", "inactive"])
        self.machine.run("systemctl enable --now ptwopd-backup.timer && dpkg --remove ptwopdb && dpkg -i /ptwopdb.deb")
        self.assertEqual(self.machine.run(state).stdout.split(), ["enabled", "active"])
        self.machine.run("systemctl start ptwopd-backup && dpkg --purge ptwopdb && test -f /var/backups/ptwop/BACKUP")
        self.assertEqual(self.links(), [])

    def test_policy_rc_d_can_forbid_stops_and_starts(self):
        self.machine.run("dpkg -i /ptwopdb.deb && systemctl enable --now ptwopd")
        before = self.pid()
        policy = self.machine.file("/usr/sbin/policy-rc.d")
        policy.write_text("#!/bin/sh\nexit 101\n")
        policy.chmod(0o755)
        for command in ("dpkg -i /ptwopdb.deb", "dpkg --remove ptwopdb", "dpkg -i /ptwopdb.deb"):
            self.machine.run(command)
            self.assertEqual(self.pid(), before, command)
        policy.unlink()
        self.machine.run("dpkg -i /ptwopdb.deb")
        self.assertNotIn(self.pid(), (0, before))

    def test_zsh_finds_the_completion(self):
        self.machine.run("dpkg -i /ptwopdb.deb")
        found = self.machine.run("zsh -f", stdin="autoload -U compinit; compinit -D; print $_comps[ptwopctl]")
        self.assertEqual(found.stdout.strip(), "_ptwopctl")

    def test_the_manuals_unit_finds_the_packaged_program(self):
        unit = re.search(r"```ini\n(\[Unit\].*?)```", (REPO / "src/manual/recipes.md").read_text(), re.DOTALL)[1]
        self.machine.file("/etc/systemd/system/example.service").write_text(unit)
        self.machine.file("/etc/systemd/system/web.service").write_text("[Service]\nExecStart=sleep infinity\n")
        verify = "systemd-analyze verify --man=no example.service"
        self.assertIn("ptwopctl", self.machine.run(verify, check=False).stderr)
        self.machine.run(f"dpkg -i /ptwopdb.deb && {verify}")

    def test_the_manual_is_included(self):
        listed = subprocess.run(["dpkg-deb", "--contents", self.packages["deb"]], check=True, capture_output=True, text=True).stdout
        manual, clients = REPO / "src/manual", REPO / "rpc-schema"
        pages = ["clients" / page.relative_to(clients) for page in clients.glob("*/*.md")]
        self.assertEqual(
            {name.rstrip("/") for name in re.findall(r"/usr/share/doc/ptwopdb/manual/(\S+)", listed)},
            {str(path.relative_to(manual)) for path in manual.rglob("*")}
            | {str(path) for page in pages for path in (page, *page.parents[:-1])},
        )

    def test_no_link_leaves_the_installed_manual(self):
        subprocess.run(["dpkg-deb", "--extract", self.packages["deb"], self.folder / "unpacked"], check=True)
        self.assertEqual(page_links.broken_in(self.folder / "unpacked/usr/share/doc/ptwopdb/manual"), [])

    def test_lintian(self):
        self.assertEqual(packages.lintian(self.packages["deb"]), "")

    def test_clients(self):
        """The wheel, and the same from the repository's address."""
        for number, what in enumerate((self.packages["whl"], f"git+file://{REPO}#subdirectory=rpc-schema/python")):
            place = self.folder / str(number)
            subprocess.run([sys.executable, "-m", "venv", place], check=True)
            subprocess.run([place / "bin/pip", "install", "--quiet", "--no-deps", what], check=True, capture_output=True)
            subprocess.run([place / "bin/python", "-c", "import ptwop.cache, ptwop.django; ptwop.Client"], check=True, cwd=self.folder)
        names = subprocess.run(["tar", "-tf", self.packages["tgz"]], check=True, capture_output=True, text=True).stdout.split()
        client = REPO / "rpc-schema/typescript"
        patterns = json.loads((client / "package.json").read_text())["files"]
        wanted = [path.relative_to(client) for pattern in patterns for path in client.glob(pattern)]
        self.assertLessEqual({f"package/{name}" for name in wanted}, set(names))
