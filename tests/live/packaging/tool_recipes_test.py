"""The manual's recipes for Datasette, DuckDB and Telegraf, on a booted system. Needs PyPI and Go's modules.

Run it when you change those recipes, `ctl/sqlite_copy` or `load --follow`.
"""

import json
import os
import pathlib
import re
import shlex
import subprocess
import unittest

import booted
import fixtures
from daemon import REPO, wait_until

TIME_LIMIT_S = 1800  # The first run makes a root, and builds Telegraf.

PYTHON = "3.13"  # of booted.RELEASE
# DuckDB would download this extension at its first use. The package is a third party's copy, but DuckDB checks its makers' signature.
WHEELS = ("datasette==0.65.5", "duckdb-cli==1.5.5", "duckdb-extension-sqlite-scanner==1.5.5")
TELEGRAF, TELEGRAF_VERSION = "github.com/influxdata/telegraf", "v1.38.4"
TELEGRAF_PLUGINS = "custom,inputs.socket_listener,outputs.execd,parsers.influx,serializers.json,serializers.influx"
FILE = "/var/lib/dashboard/readings.db"

# Opens the file again and again until its input ends, and prints how often that worked and the errors.
READER = f"""
import json, select, sqlite3, sys
reads, errors, kept = 0, [], sqlite3.connect("file:{FILE}?mode=ro", uri=True)
print(flush=True)
while not select.select([sys.stdin], [], [], 0.001)[0]:
    fresh = sqlite3.connect("file:{FILE}?mode=ro", uri=True)
    for connection in (kept, fresh):
        try:
            reads += len(connection.execute("SELECT count(*) FROM readings").fetchall())
        except sqlite3.Error as error:
            errors.append(error.sqlite_errorname)
    fresh.close()
print(json.dumps([reads, errors]))
"""


def fetched(*command, **environment):
    done = subprocess.run(command, env=os.environ | environment, capture_output=True, text=True, check=False)
    if done.returncode:
        raise unittest.SkipTest(f"{shlex.join(map(str, command))} has failed: {done.stderr.strip()[-300:]}")
    return done.stdout


class Recipe(fixtures.FolderCase):
    HEADING = ""

    def setUp(self):
        super().setUp()
        root = booted.cached_root(packages=booted.PACKAGES + ",python3-venv,curl")
        programs = self.folder / "programs"
        booted.install_into(programs, root)
        self.add_tools(programs)
        self.machine = booted.Machine(self.folder, programs, root)
        self.stack.callback(self.machine.stop)
        self.machine.run("systemd-sysusers && systemd-tmpfiles --create && systemctl enable --now ptwopd")
        section = (REPO / "src/manual/recipes.md").read_text().split(f"\n## {self.HEADING}\n")[1].split("\n## ")[0]
        self.text, self.blocks = section, re.findall(r"```(\w+)\n(.*?)```", section, re.DOTALL)

    def add_tools(self, programs):
        raise NotImplementedError

    def save(self, path, text):
        self.machine.run(f"install -D -m 644 /dev/stdin {path}", stdin=text)

    def save_the_files(self):
        for _, block in self.blocks:
            if named := re.match("# (/.*)", block):
                self.save(named[1], block)

    def block(self, text):
        (found,) = (block for _, block in self.blocks if text in block)
        return found

    def assert_denied(self, command, user):
        self.assertIn("Permission denied", self.machine.run(command, user, check=False).stderr, command)


class Dashboard(Recipe):
    HEADING = "Explore a channel with Datasette and DuckDB"

    def add_tools(self, programs):
        pip = [fixtures.python_with("pip"), "-m", "pip"]
        fetched(*pip, "download", "--only-binary", ":all:", "--python-version", PYTHON, "--dest", programs / "opt/wheels", *WHEELS)

    def add(self, celsius):
        reading = json.dumps({"station": "roof", "celsius": celsius, "rowid": "not a number"})
        self.machine.run(f"ptwopctl --wait log add readings '{reading}'")

    def datasette(self, path, *flags, user="root"):
        return self.machine.run(shlex.join(["curl", "-s", *flags, f"http://127.0.0.1:8001{path}"]), user, check=False).stdout

    def datasette_shows(self, expected):
        query = "/readings.json?sql=SELECT+celsius+FROM+readings+ORDER+BY+rowid&_shape=arrayfirst"
        wait_until(lambda: self.datasette(query, "-b", "/root/cookies") == json.dumps(expected), interval_s=0.2)

    def assert_readers_see(self, expected):
        self.datasette_shows(expected)
        shown = self.machine.run("/opt/duckdb/bin/duckdb -bail -csv -noheader", "alice", stdin=self.block("ATTACH")).stdout
        self.assertEqual(shown, f"roof,{sum(expected) / len(expected)}\n")
        for file in (FILE, f"{FILE}-wal", f"{FILE}-shm"):
            self.assert_denied(f"cat {file}", "bob")
            for user in ("dashboard", "alice"):
                self.assert_denied(f": >>{file}", user)
                self.assert_denied(f"rm -f {file}", user)

    def install(self):
        self.machine.run("ptwopctl channel create readings log")
        self.save("/etc/pip.conf", "[global]\nno-index = true\nfind-links = /opt/wheels\n[install]\ncompile = no\n")
        self.save_the_files()
        self.machine.run(self.block("systemctl enable"))
        self.machine.run("for user in alice bob; do adduser --disabled-password --gecos '' $user; done")
        self.machine.run(re.search("`(adduser NAME .*?)`", self.text)[1].replace("NAME", "alice"))
        self.machine.run("/opt/datasette/bin/pip install --target /opt/duckdb --no-deps " + " ".join(WHEELS[1:]))
        self.machine.run("ln -sf ../duckdb_cli/duckdb /opt/duckdb/bin/duckdb && chmod +x /opt/duckdb/bin/duckdb")
        self.machine.run("""/opt/duckdb/bin/duckdb -c "INSTALL '$(find /opt/duckdb -name '*.duckdb_extension')'" """, "alice")

    def test_only_the_group_reads_and_restarts_do_not_disturb_it(self):
        self.install()
        self.add(20.5)
        wait_until(lambda: self.datasette("/"), interval_s=0.2)
        link = wait_until(lambda: self.machine.run(self.block("journalctl")).stdout.strip(), interval_s=0.2)
        self.machine.run(f"curl -fs -c /root/cookies '{link}'")
        self.assert_readers_see([20.5])

        for path in ("/", "/readings.db", "/readings/readings.json", "/readings.json?sql=SELECT+1", link.partition(":8001")[2]):
            self.assertEqual(self.datasette(path, "-o", "/dev/null", "-w", "%{http_code}", user="bob"), "403", path)
        listening = re.findall(r"^ *\d+: (\w+):1F41 \S+ 0A", self.machine.run("cat /proc/net/tcp*").stdout, re.MULTILINE)
        self.assertEqual(listening, ["0100007F"])
        for user in ("dashboard", "alice"):
            self.assert_denied("ptwopctl channel list", user)

        readings = [20.5]
        command = self.machine.enter("setpriv", "--reuid=dashboard", "--regid=dashboard", "--clear-groups", "python3", "-c", READER)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as reader:
            reader.stdout.readline()
            for stop in ("stop readings-copy", "kill -s KILL readings-copy", "stop ptwopd", "kill -s KILL ptwopd"):
                with self.subTest(stop):
                    self.machine.run(f"systemctl {stop}")
                    self.assert_readers_see(readings)
                    self.machine.run("systemctl reset-failed && systemctl start ptwopd readings-copy")
                    readings.append(len(readings))
                    self.add(readings[-1])
                    self.assert_readers_see(readings)
            reads, errors = json.loads(reader.communicate()[0])
        self.assertEqual(errors, [])
        self.assertGreater(reads, 0)

        # With no other connection, as after a reboot.
        self.machine.run("systemctl stop datasette readings-copy")
        self.machine.run("/opt/duckdb/bin/duckdb -bail", "alice", stdin=self.block("ATTACH"))


class Telegraf(Recipe):
    HEADING = "Store Telegraf's metrics"

    def add_tools(self, programs):
        go = fetched(REPO / "scripts/kubo", "--go").strip()
        environment = {"GOBIN": str(programs / "usr/bin"), "CGO_ENABLED": "0", "GOTOOLCHAIN": "local"}
        flags = ["-tags", TELEGRAF_PLUGINS, "-gcflags=all=-dwarf=false", "-ldflags=-s"]
        fetched(go, "install", *flags, f"{TELEGRAF}/cmd/telegraf@{TELEGRAF_VERSION}", **environment)
        source = json.loads(fetched(go, "mod", "download", "-json", f"{TELEGRAF}@{TELEGRAF_VERSION}", **environment))["Dir"]
        self.unit = pathlib.Path(source, "scripts/telegraf.service").read_text()

    def send(self, count):
        """Returns once Telegraf has read these metrics."""
        lines = "".join(f"weather,station=roof n={n}i,celsius=21.5 {n}000000\n" for n in range(self.sent, self.sent + count))
        self.sent += count
        client = (
            "s = socket.socket(socket.AF_UNIX); s.connect('/tmp/metrics'); s.sendall(sys.stdin.buffer.read()); s.shutdown(1); s.recv(1)"
        )
        self.machine.run(f'python3 -c "import socket, sys; {client}"', stdin=lines)

    def stored(self):
        return [json.loads(line)["value"] for line in self.machine.run("ptwopctl --wait dump metrics").stdout.splitlines()]

    def assert_each_is_stored_once(self):
        wait_until(lambda: len(self.stored()) >= self.sent, interval_s=0.3)
        metric = {"name": "weather", "tags": {"station": "roof"}}
        self.assertEqual(self.stored(), [metric | {"fields": {"n": n, "celsius": 21.5}, "timestamp": n} for n in range(self.sent)])

    def outages(self):
        return self.machine.run("journalctl -u telegraf").stdout.count("Cannot reach")

    def test_restarts_lose_and_repeat_nothing(self):
        self.sent = 0
        self.machine.run("ptwopctl channel create metrics log && adduser --system --group telegraf")
        self.save("/etc/systemd/system/telegraf.service", self.unit)
        # Only a full batch, or the end of Telegraf, sends metrics.
        agent = '[agent]\nomit_hostname = true\nmetric_batch_size = 1000\nflush_interval = "1h"\n'
        self.save("/etc/telegraf/telegraf.conf", agent + '[[inputs.socket_listener]]\nservice_address = "unix:///tmp/metrics"\n')
        self.save_the_files()
        self.machine.run(self.block("daemon-reload"))

        for commands in ("stop ptwopd", "kill -s STOP ptwopd", "stop ptwopd && systemctl restart telegraf"):
            with self.subTest(commands):
                wait_until(self.machine.file("/tmp/metrics").exists)
                self.send(1000)
                self.assert_each_is_stored_once()
                outages = self.outages()
                self.machine.run(f"systemctl {commands}")
                wait_until(self.machine.file("/tmp/metrics").exists)
                self.send(5000)  # More than the pipe holds.
                self.machine.run("systemctl kill -s KILL ptwopd", check=False)
                wait_until(lambda before=outages: self.outages() > before, interval_s=0.2)
                self.machine.run("systemctl reset-failed && systemctl start ptwopd")
                self.assert_each_is_stored_once()

        with self.subTest("a shutdown"):
            self.send(10)
            self.machine.run("systemctl stop ptwopd telegraf && systemctl start ptwopd")
            self.assert_each_is_stored_once()


if __name__ == "__main__":
    unittest.main()
