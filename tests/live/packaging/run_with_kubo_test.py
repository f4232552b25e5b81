"""`scripts/run --with-kubo` gets two machines to the README's shared write, leaves other Kubos alone, and leaves no process behind.
A new Kubo contacts only the members, and the daemon outlasts a Kubo that fails. `doctor` tells a missing Kubo from a stopped or
damaged one, and names the command that starts or repairs it.

Some of these Kubos look for the public IPFS network, so they run in network namespaces that have no way out.

Run it when you change `scripts/run`, `scripts/ptwop-start`, `scripts/own-kubo.sh` or `scripts/kubo-init`.
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import unittest

import console
import networks
import processes
from daemon import PATIENCE_S, PTWOPCTL, PTWOPD, REPO, wait_until

USAGE, IN_USE, WRONG_SETTINGS = 64, 73, 78
CTL = "build/src/ctl/ptwopctl"
PRIVATE, PUBLIC = "scripts/run --with-kubo=private", "scripts/run --with-kubo=public"
# Counts what a host sends, except to loopback and to the members. DNS counts wherever it goes. The kernel's own ICMPv6 does not.
WATCH = """table inet watch {
  counter dns {}
  counter members {}
  counter others {}
  chain out {
    type filter hook output priority 0;
    meta l4proto { tcp, udp } th dport 53 counter name dns accept
    oifname "lo" accept
    ip daddr { %s } counter name members accept
    meta l4proto != ipv6-icmp counter name others
  }
}"""


def runs(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    return False


class Started:
    """A command in a terminal of its own, so that a signal to its process group is a Ctrl-C."""

    def __init__(self, user, command):
        self.log = user.home / f"output{len(list(user.home.iterdir()))}"
        with self.log.open("wb") as log:
            self.process = user.spawn(f"exec {command}", stdout=log, stderr=log, start_new_session=True)
        user.case.stack.callback(self.end)

    def end(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGTERM)
        self.process.wait(PATIENCE_S)

    def says(self, pattern):
        wait_until(lambda: self.process.poll() is not None or re.search(pattern, self.log.read_text()), interval_s=0.05)
        found = re.search(pattern, self.log.read_text())
        assert found, self.log.read_text()
        return found

    def ready(self):
        self.says("Press Ctrl-C to stop")
        self.pids = {}
        for pid in processes.children(self.process.pid):
            with contextlib.suppress(OSError):
                name = pathlib.Path(f"/proc/{pid}/comm").read_text()[:4]
                if pathlib.Path(f"/proc/{pid}/exe").readlink().name not in ("bash", "sleep"):  # the launcher's timer
                    self.pids[name] = pid
        return self

    def interrupt(self):
        os.killpg(self.process.pid, signal.SIGINT)
        return self.process.wait(PATIENCE_S)


class User(console.Machine):
    """Has a machine and a built checkout, and neither our programs nor Kubo on PATH."""

    def __init__(self, case, name):
        self.case, self.assignments = case, []
        self.daemon = case.world.public(name)  # for its prefix
        self.home = case.folder / f"{name}-home"
        (self.home / "runtime").mkdir(parents=True)
        self.environment = {
            "PATH": str(case.folder / "path"),
            "HOME": str(self.home),
            "XDG_RUNTIME_DIR": str(self.home / "runtime"),
            "PTWOP_IPFS": case.world.ipfs,
        }

    def output(self, command):
        code, output, errors = self.run(f"set -o pipefail; {command} | cat")
        self.case.assertEqual(code, 0, output + errors)
        return output

    def start(self, arguments="", command="scripts/run --with-kubo"):
        started = Started(self, f"{command} {arguments}").ready()
        started.says("ptwopd is connected to Kubo")
        return started

    def kubo(self, started):
        """What the daemon knows of its Kubo, by the command that the script suggests."""
        ctl = started.says(r"  (\S.*ptwopctl.*) kv get")[1]
        return json.loads(self.output(f"{ctl} system info"))["kubo"]

    def advice(self, ctl=CTL):
        (problem,) = json.loads(self.output(f"{ctl} --wait system health"))["problems"]
        self.case.assertEqual(problem["kind"], "kubo_unreachable")
        return problem["advice"]

    def watch(self, *members):
        """Counts packets from now on. The default routes lead to hosts that do not exist, so that any packet can be sent."""
        self.daemon.run("ip route add default via 192.0.0.126")
        if pathlib.Path("/proc/net/if_inet6").exists():
            self.daemon.run("ip -6 addr add 2001:db8::2/64 dev eth0 nodad noprefixroute")
            self.daemon.run("ip -6 route add default via fe80::1 dev eth0")
        self.daemon.run("nft", WATCH % ", ".join(one.daemon.address.split("/")[2] for one in members))

    def sent(self):
        """The names of the counters that are not zero."""
        listed = json.loads(self.daemon.run("nft --json list counters"))["nftables"]
        return {one["counter"]["name"] for one in listed if "counter" in one and one["counter"]["packets"]}


class Case(console.StepsCase):
    """Its folder is a checkout in which the programs under test are built already."""

    def setUp(self):
        super().setUp()
        self.world = networks.World(self.stack, self.folder)
        for name in ("scripts", "subprojects"):
            shutil.copytree(REPO / name, self.folder / name)
        (self.folder / "scripts/setup").write_text("#!/bin/sh\necho 1\n")
        for program, name in ((PTWOPD, "build/src/app/ptwopd"), (PTWOPCTL, "build/src/ctl/ptwopctl")):
            (self.folder / name).parent.mkdir(parents=True)
            shutil.copy(program, self.folder / name)  # ptwopd looks for the launcher from where it is
        (self.folder / "path").mkdir()
        for program in pathlib.Path("/usr/bin").iterdir():
            if not program.name.startswith(("ipfs", "ptwop")):
                (self.folder / "path" / program.name).symlink_to(program)
        self.user = User(self, "one")
        self.repository = self.user.home / ".local/state/ptwop/kubo"

    def restart_as_doctor_advises(self, ptwopd, ctl=CTL):
        """Starts the daemon alone, and then with the command in doctor's advice."""
        alone = Started(self.user, ptwopd)
        advice = self.user.advice(ctl)
        self.assertNotIn("ipfs daemon", self.user.run(f"{ctl} doctor")[1])
        self.assertEqual(alone.interrupt(), 0)
        return self.user.start(command=re.search(r"`(.*?)`", advice)[1])


class WithKubo(Case):
    def test_the_readmes_first_shared_channel(self):
        text = (REPO / "README.md").read_text().split("\n## A first shared channel\n")[1].split("\n## ")[0]
        (start,) = re.search(r"```sh\n(.*?)```", text, re.DOTALL)[1].splitlines()
        users = {"one": self.user, "two": User(self, "two")}
        for started in [Started(user, start) for user in users.values()]:
            started.ready()
        steps = console.steps_of(text)
        self.assertEqual([step.command.split()[2] for step in steps[:3]], ["create", "invite", "join"])
        for step in steps:
            self.take(step, users[step.machine])
        self.assertEqual(steps[-1].output, ["hello"])

    def test_a_restart_keeps_the_peer_id_and_the_port_and_needs_no_users_repository(self):
        own = self.user.home / ".ipfs"
        own.mkdir()
        (own / "config").write_text("every command of Kubo that reads this fails")
        self.user.environment |= {"IPFS_PATH": str(own), "PTWOP_KUBO": "none"}
        self.assertNotEqual(self.user.run("$PTWOP_IPFS version")[0], 0)
        data = f"""--data 'a "long" name {"x" * 110}'"""
        seen = []
        for _ in range(2):
            started = self.user.start(data)
            kubo = self.user.kubo(started)
            self.assertEqual((kubo["pubsub"], kubo["streams"]), (True, True))
            self.assertEqual(json.loads(self.user.output(started.says("  (IPFS_PATH=.*)")[1]))["ID"], kubo["peer_id"])
            seen.append((kubo["peer_id"], started.says(r"on port (\d+)")[1]))
            self.assertEqual(started.interrupt(), 0)
            self.assertFalse(any(map(runs, started.pids.values())))
        self.assertEqual(seen[0], seen[1])
        self.assertEqual(list(own.iterdir()), [own / "config"])

    def test_beside_other_kubos(self):
        users_kubo = Started(self.user, "$PTWOP_IPFS daemon --init")
        users_kubo.says("Daemon is ready")
        first, second = self.user.start(), self.user.start("--data other")
        ids = {self.user.output("$PTWOP_IPFS id -f '<id>'"), *(self.user.kubo(one)["peer_id"] for one in (first, second))}
        self.assertEqual(len(ids), 3)
        self.assertEqual(len({"4001", *(one.says(r"on port (\d+)")[1] for one in (first, second))}), 3)

        again = Started(self.user, "scripts/run --with-kubo --data other")
        self.assertEqual(again.process.wait(PATIENCE_S), IN_USE)
        again.says("another scripts/run --with-kubo is using")
        self.assertEqual(self.user.kubo(second)["state"], "connected")

        port = second.says(r"on port (\d+)")[1]
        second.interrupt()
        config = self.folder / "other/kubo/config"
        config.write_text(config.read_text().replace(f"/{port}", "/4001"))
        again = Started(self.user, "scripts/run --with-kubo --data other")
        self.assertEqual(again.process.wait(PATIENCE_S), IN_USE)
        again.says("port 4001 is in use")

    def test_only_the_user_reaches_the_api(self):
        started = self.user.start()
        repository = self.repository
        socket = pathlib.Path((repository / "api").read_text().removeprefix("/unix"))
        self.assertTrue(socket.is_socket())
        self.assertEqual([folder.stat().st_mode & 0o777 for folder in (socket.parent, repository, repository.parent)], [0o700] * 3)
        listening = self.user.daemon.run("ss --no-header --listening --tcp --numeric --processes")
        ports = set(re.findall(rf":(\d+) .*pid={started.pids['ipfs']},", listening))
        self.assertEqual(ports, {started.says(r"on port (\d+)")[1]})
        started.interrupt()
        self.assertFalse(socket.parent.exists())

    def test_no_process_outlasts_another(self):
        for victim, code in (("ptwo", 128 + signal.SIGKILL), ("script", -signal.SIGKILL)):
            with self.subTest(victim):
                started = self.user.start()
                self.assertEqual(set(started.pids), {"ipfs", "ptwo"})
                api = (self.repository / "api").read_text().removeprefix("/unix")
                self.stack.callback(shutil.rmtree, pathlib.Path(api).parent, ignore_errors=True)
                os.kill(started.pids.get(victim, started.process.pid), signal.SIGKILL)
                self.assertEqual(started.process.wait(PATIENCE_S), code)
                self.assertNotIn("Kubo has exited", started.log.read_text())
                wait_until(lambda: not any(map(runs, started.pids.values())))

    def test_a_restore_keeps_kubos_repository(self):
        started = self.user.start()
        peer_id = self.user.kubo(started)["peer_id"]
        self.user.output("build/src/ctl/ptwopctl backup ./backup")
        started.interrupt()
        self.user.output("build/src/app/ptwopd --restore ./backup")
        started = self.user.start()
        self.assertEqual(self.user.kubo(started)["peer_id"], peer_id)

        # A restored copy has the same Kubo, which starts only once the original has stopped.
        self.user.output("build/src/ctl/ptwopctl restore ./backup ./copy")
        self.assertEqual(self.user.run("scripts/run --with-kubo --data ./copy")[0], IN_USE)
        started.interrupt()
        self.assertEqual(self.user.kubo(self.user.start("--data ./copy"))["peer_id"], peer_id)

    def test_the_passphrase_comes_from_standard_input(self):
        started = self.user.start()
        started.interrupt()
        (self.folder / "secret").write_text("correct horse\n")
        self.user.output("build/src/app/ptwopd --set-passphrase --new-passphrase-fd 0 <secret")
        self.assertEqual(self.user.start("--passphrase-fd 0 <secret").interrupt(), 0)

    def test_it_excludes_another_kubo(self):
        for argument in ("--kubo none", "--kubo=none"):
            self.assertEqual(self.user.run(f"scripts/run {argument} --with-kubo")[0], USAGE)
            self.assertEqual(self.user.run(f"{PRIVATE} {argument}")[0], USAGE)
        self.assertEqual(self.user.run("scripts/run --with-kubo=privat")[0], USAGE)
        self.assertFalse((self.user.home / ".local").exists())

    def test_doctor_names_the_command_that_starts_the_same_kubo(self):
        data = "--data 'my data'"
        started = self.user.start(data)
        peer_id = self.user.kubo(started)["peer_id"]
        started.interrupt()
        self.assertEqual(self.user.kubo(self.restart_as_doctor_advises(f"build/src/app/ptwopd {data}"))["peer_id"], peer_id)

    def test_a_failed_start_does_not_introduce_another_daemon(self):
        Started(self.user, "scripts/run --kubo none").ready()
        code, _, errors = self.user.run("scripts/run --with-kubo")
        self.assertEqual(code, IN_USE)
        self.assertNotIn("Press Ctrl-C", errors)

    def test_a_restart_waits_until_the_previous_kubo_has_stopped(self):
        """`system stop` returns when the daemon has exited, which is before its Kubo has."""
        first = self.user.start()
        peer_id = self.user.kubo(first)["peer_id"]
        os.kill(first.pids["ipfs"], signal.SIGSTOP)
        try:
            self.user.output(f"{CTL} system stop")
            second = Started(self.user, "scripts/run --with-kubo")
            second.says("Waiting for")
        finally:
            os.kill(first.pids["ipfs"], signal.SIGCONT)
        self.assertEqual(self.user.kubo(second.ready())["peer_id"], peer_id)

    def test_a_users_service_takes_over_the_kubo(self):
        """Runs the unit's commands. The suite `package_kubo` runs them under systemd."""
        unit = (REPO / "scripts/debian/kubo/ipfs.user.service").read_text()
        unit = unit.replace("/usr/libexec/ptwopdb-kubo", "scripts").replace("/usr/bin/ipfs", "$PTWOP_IPFS")
        prepare, start = (re.search(f"^{key}=(.*)", unit, re.MULTILINE)[1] for key in ("ExecStartPre", "ExecStart"))
        trial = self.user.start()
        peer_id = self.user.kubo(trial)["peer_id"]
        trial.interrupt()
        self.user.output(prepare)
        kubo = Started(self.user, start)
        kubo.says("Daemon is ready")
        self.assertEqual(self.user.output("$PTWOP_IPFS id -f '<id>'"), peer_id)
        self.assertEqual(self.user.run(f"{prepare} --repair=$HOME/.ipfs")[0], IN_USE)

        # The trial's command leaves the service alone.
        self.assertEqual(self.user.run("scripts/run --with-kubo")[0], IN_USE)
        daemon = self.user.start(command="scripts/run")
        self.assertEqual(self.user.kubo(daemon)["peer_id"], peer_id)
        kubo.interrupt()
        wait_until(lambda: self.user.kubo(daemon)["state"] != "connected", interval_s=0.1)
        self.assertRegex(self.user.advice(), "^Start Kubo.*systemctl --user start ipfs")
        daemon.interrupt()

        shutil.rmtree(self.repository.parent)
        self.user.output(prepare)
        self.assertRegex(self.user.output("$PTWOP_IPFS id -f '<id>'"), f"^(?!{peer_id})12D3")

    def test_a_users_service_keeps_its_own_repository(self):
        self.user.output(f"scripts/kubo-init $PTWOP_IPFS && IPFS_PATH={self.repository} scripts/kubo-init $PTWOP_IPFS")
        own = self.user.home / ".ipfs/config"
        before = own.read_text()
        self.user.output("scripts/kubo-init $PTWOP_IPFS --keep-trial")
        self.assertEqual(own.read_text(), before)
        self.assertNotEqual(before, (self.repository / "config").read_text())


class Private(Case):
    def test_it_sends_only_to_members(self):
        one, two, public = self.user, User(self, "two"), User(self, "public")
        for user in (one, two, public):
            user.watch(one, two)
        first, second = one.start(), two.start(command=PRIVATE)
        public.start(command=PUBLIC).says("Its Kubo is not private")
        one.output(f"{CTL} channel create demo kv")
        invitation = json.loads(one.output(f"{CTL} channel invite demo write"))["invitation"]
        two.output(f"{CTL} channel join {invitation} --sync")

        def share(key):
            value = "x" * 100_000  # too long for a message, so Kubo must find its block
            one.output(f"{CTL} --sync kv put demo {key} {value}")
            wait_until(lambda: two.run(f"{CTL} --raw kv get demo {key}")[1] == value, interval_s=0.1)

        share("first")
        self.assertEqual(one.run(f"{CTL} doctor")[0], 0)
        second.interrupt()
        second = two.start()  # without `=private`
        second.says("Its Kubo is private")
        share("second")
        # The counters work, and a public Kubo that was started later has shown itself.
        wait_until(lambda: public.sent() >= {"dns", "others"}, interval_s=0.1)
        first.interrupt()
        second.interrupt()
        self.assertEqual([one.sent(), two.sent()], [{"members"}] * 2)

    def test_a_public_repository_is_refused_until_it_is_converted(self):
        started = self.user.start(command=PUBLIC)
        peer_id = self.user.kubo(started)["peer_id"]
        started.interrupt()
        config = self.repository / "config"
        before = config.read_text()
        started = self.user.start()
        started.says("Its Kubo is not private")
        started.interrupt()
        code, _, errors = self.user.run(PRIVATE)
        self.assertEqual((code, config.read_text()), (WRONG_SETTINGS, before))
        for command in re.findall("^  (IPFS_PATH=.*)", errors, re.MULTILINE):
            self.assertEqual(self.user.run(PRIVATE)[0], WRONG_SETTINGS, f"before {command}")
            self.user.output(command)
        self.user.watch(self.user)
        (self.repository / "api").write_text(f"/unix{self.folder}/gone")  # as after a power failure
        started = self.user.start(command=PRIVATE)
        self.assertEqual(self.user.kubo(started)["peer_id"], peer_id)
        started.interrupt()
        self.assertEqual(self.user.sent(), set())

    def test_a_private_repository_stays_so_until_it_is_converted(self):
        self.user.start().interrupt()
        started = self.user.start(command=PUBLIC)
        started.says("Its Kubo is private")
        started.interrupt()
        for command in re.findall("^  (IPFS_PATH=.* config .*)", started.log.read_text(), re.MULTILINE):
            self.user.output(command)
        self.user.watch(self.user)
        self.user.start().says("Its Kubo is not private")
        wait_until(lambda: self.user.sent() >= {"dns", "others"}, interval_s=0.1)
        self.assertIn("/libp2p/circuit/relay", self.user.output(f"IPFS_PATH={self.repository} $PTWOP_IPFS id"))

    def test_an_existing_repository_neither_uses_nor_offers_relays(self):
        self.user.output(f"IPFS_PATH={self.repository} scripts/kubo-init $PTWOP_IPFS --private")
        file = self.repository / "config"
        config = json.loads(file.read_text())
        config["Swarm"]["Transports"]["Network"].pop("Relay", None)
        config["Swarm"] |= {"RelayClient": {"Enabled": True}, "RelayService": {"Enabled": True}, "EnableHolePunching": True}
        config |= {"AutoNAT": {}, "Internal": {"Libp2pForceReachability": "public"}}
        file.write_text(json.dumps(config))
        relay = self.world.infrastructure()
        self.user.start()
        ipfs = f"IPFS_PATH={self.repository} $PTWOP_IPFS"
        self.assertNotEqual(self.user.run(f"{ipfs} swarm connect {relay.address}/p2p-circuit/p2p/{self.world.public('far').peer_id}")[0], 0)
        self.assertEqual(relay.connections(), {})
        own = json.loads(self.user.output(f"{ipfs} id"))
        self.assertEqual(own["ID"], config["Identity"]["PeerID"])
        self.assertEqual([name for name in own["Protocols"] if re.search("relay|autonat|dcutr", name)], [])


class Failing(Case):
    def connected(self):
        return json.loads(self.user.output(f"{CTL} system info"))["kubo"]["state"] == "connected"

    def test_kubo_is_restarted_when_it_exits_or_loses_its_socket(self):
        started = self.user.start()
        socket = pathlib.Path((self.repository / "api").read_text().removeprefix("/unix"))
        daemon, online = started.pids["ptwo"], f"IPFS_PATH={self.repository} $PTWOP_IPFS --api /unix{socket} swarm peers"
        for fault in (lambda: os.kill(started.pids["ipfs"], signal.SIGKILL), socket.unlink, lambda: shutil.rmtree(socket.parent)):
            old = started.pids["ipfs"]
            fault()
            wait_until(lambda old=old: not runs(old) and self.user.run(online)[0] == 0 and self.connected(), interval_s=0.2)
            self.assertEqual(started.ready().pids["ptwo"], daemon)
            self.assertEqual(socket.parent.stat().st_mode & 0o777, 0o700)
        self.assertEqual(started.interrupt(), 0)
        self.assertFalse(any(map(runs, started.pids.values())))

    def test_the_daemon_runs_beside_a_damaged_repository_and_doctor_gives_the_remedy(self):
        started = self.user.start()
        peer_id = self.user.kubo(started)["peer_id"]
        self.user.output(f"{CTL} channel create notes kv && {CTL} kv put notes first kept")
        self.assertEqual(self.user.run(f"scripts/kubo-init $PTWOP_IPFS --repair={self.repository}")[0], IN_USE)
        started.interrupt()
        self.user.start().interrupt()  # LevelDB turns its journal into a table.
        for pattern, cause in (("datastore/*.ldb", "Kubo has exited"), ("config", "config is empty"), ("datastore_spec", "datastore_spec")):
            with self.subTest(pattern):
                for file in self.repository.glob(pattern):
                    os.truncate(file, 0 if pattern == "config" else file.stat().st_size - 20)
                started = Started(self.user, PRIVATE).ready()
                self.assertNotIn("not private", started.log.read_text())
                self.user.output(f"{CTL} kv put notes last '{pattern}'")
                code, output, _ = self.user.run(f"{CTL} doctor")
                self.assertEqual(code, 1)
                self.assertIn(cause, " ".join(output.split()))
                remedy = re.search(r"\S*/kubo-init .*", self.user.advice())[0]
                self.assertEqual(started.interrupt(), 0)
                self.user.output(remedy)
                started = self.user.start(command=PRIVATE)
                self.assertEqual(self.user.kubo(started)["peer_id"], peer_id)
                self.user.run(f"{CTL} channel verify notes --repair")
                wait_until(lambda: self.user.run(f"{CTL} channel verify notes")[0] == 0, interval_s=0.2)
                self.assertEqual(self.user.output(f"{CTL} --raw kv get notes first"), "kept")
                started.interrupt()

    def test_a_damaged_configuration_never_replaces_the_spare_copy_or_the_peer_id(self):
        init = f"IPFS_PATH={self.repository} scripts/kubo-init $PTWOP_IPFS"
        self.user.output(init)
        config = self.repository / "config"
        intact = config.read_text()
        wrong_key = intact.replace(json.loads(intact)["Identity"]["PrivKey"], "AAAA")
        for damage in (config.unlink, lambda: config.write_text(intact[:999]), lambda: config.write_text(wrong_key)):
            damage()
            self.user.run(init)
            self.user.output(f"{init} --repair={self.repository}")
            self.assertEqual(config.read_text(), intact)


class Unpacked(Case):
    def test_the_launcher_works_beside_the_programs(self):
        """The archive's layout, in a path with a space, and started through a link."""
        archive, helpers = self.folder / "un packed", ("scripts/own-kubo.sh", "scripts/kubo-init")
        for name, files in (("bin", ("scripts/ptwop-start", "build/src/app/ptwopd", CTL)), ("libexec/ptwop", helpers)):
            (archive / name).mkdir(parents=True)
            for file in files:
                shutil.move(self.folder / file, archive / name)
        (archive / "bin/ipfs").symlink_to(self.user.environment.pop("PTWOP_IPFS"))
        (self.folder / "path/ptwop-start").symlink_to(archive / "bin/ptwop-start")
        started = self.user.start(command="ptwop-start")
        peer_id = self.user.kubo(started)["peer_id"]
        self.assertEqual(started.interrupt(), 0)
        started = self.restart_as_doctor_advises("'un packed/bin/ptwopd'", "'un packed/bin/ptwopctl'")
        self.assertEqual(self.user.kubo(started)["peer_id"], peer_id)
        started.interrupt()
        self.assertEqual(set(Started(self.user, "ptwop-start --kubo none").ready().pids), {"ptwo"})


class WithoutKubo(Case):
    def test_doctor_tells_a_missing_kubo_from_a_stopped_one(self):
        repository = self.user.home / ".ipfs"
        repository.mkdir()
        # The second address is the system service's.
        for arguments, evidence in (("", repository / "config"), ("--kubo /ip4/127.0.0.1/tcp/5001", self.folder / "path/ipfs")):
            started = Started(self.user, f"scripts/run {arguments}").ready()
            started.says("add --with-kubo")
            code, output, _ = self.user.run("build/src/ctl/ptwopctl doctor")
            self.assertEqual(code, 1)
            self.assertIn("no Kubo was found", output)
            self.assertRegex(self.user.advice(), "^Install Kubo.*scripts/run --with-kubo")
            evidence.touch(0o755)
            wait_until(lambda: self.user.advice().startswith("Start Kubo"), interval_s=0.1)
            evidence.unlink()
            started.interrupt()

    def test_a_kubo_at_a_chosen_address_is_not_missing(self):
        Started(self.user, "scripts/run --kubo /ip4/127.0.0.1/tcp/5002").ready()
        self.assertRegex(self.user.advice(), "^Start Kubo")


if __name__ == "__main__":
    unittest.main()
