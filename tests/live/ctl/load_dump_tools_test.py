#!/usr/bin/python3
"""DuckDB and pandas read dumps, and `load` reads their files. Needs PyPI. The manual's MQTT recipe runs with Mosquitto.

Run it when you change `ctl/bulk`, `ctl/csv/writer`.
"""

import json
import re
import shlex
import subprocess
import unittest

import fixtures
import load_dump_test
from ctl_test import DONE, LIMIT_S, PTWOPCTL, clean_environment
from daemon import REPO, wait_until
from kubo_nodes import free_port

PEOPLE = {
    "ann": {"age": 31, "score": 0.5, "vip": True, "note": 'Zoë said "hi",\r\nand left'},
    "bob": {"age": 2**40, "score": 1e-05, "vip": False, "note": "日本語"},
    "cy": {"age": -1, "score": 100000.0, "vip": False},
}

# Reads the file with both tools and prints their rows. Each then writes the rows to FILE.TOOL.
PROGRAM = """
import json, sys
import duckdb, pandas
path = sys.argv[1]
table = duckdb.sql(f"FROM '{path}'")
if path.endswith(".csv"):
    frame = pandas.read_csv(path)
    frame.to_csv(path + ".pandas", index=False)
else:
    frame = pandas.read_json(path, lines=True)
    frame.to_json(path + ".pandas", orient="records", lines=True)
duckdb.sql(f"COPY (FROM '{path}') TO '{path}.duckdb' (FORMAT {'csv' if path.endswith('.csv') else 'json'})")
print(json.dumps({"duckdb": [dict(zip(table.columns, row)) for row in table.fetchall()],
                  "pandas": json.loads(frame.to_json(orient="records"))}))
"""


def without_nulls(value):
    """Both tools fill in missing fields."""
    if isinstance(value, list):
        return [without_nulls(item) for item in value]
    return {name: without_nulls(item) for name, item in value.items() if item is not None} if isinstance(value, dict) else value


class Tools(load_dump_test.Bulk):
    def read(self, name, suffix):
        """Returns the dump's path, and the rows by tool."""
        path = self.file(self.ctl("dump", name, *(["--csv"] if suffix == ".csv" else [])), suffix)
        done = subprocess.run([fixtures.python_with("duckdb", "pandas"), "-c", PROGRAM, path], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return path, without_nulls(json.loads(done.stdout))

    def filled(self, kind, rows):
        name = self.channel(kind)
        self.ctl("load", name, "-", stdin=load_dump_test.lines_of(rows))
        return name

    def test_keys_and_documents(self):
        for kind, key in (("kv", "key"), ("doc", "id")):
            nested = [{key: name, "value": value} for name, value in PEOPLE.items()]
            name = self.filled(kind, nested)
            for suffix, expected in ((".jsonl", nested), (".csv", [{key: one} | value for one, value in PEOPLE.items()])):
                path, found = self.read(name, suffix)
                self.assertEqual(found, {"duckdb": expected, "pandas": expected})
                for tool in found:
                    with self.subTest(kind=kind, suffix=suffix, tool=tool):
                        other = self.channel(kind)
                        self.ctl("load", other, f"{path}.{tool}", "--csv" if suffix == ".csv" else "--jsonl")
                        self.assertEqual(without_nulls(self.contents(kind, other)), PEOPLE)

    def test_logs_and_counters(self):
        for kind, rows in (("log", ["started", "1,2"]), ("count", [{"key": "a", "value": 2**40}, {"key": "b", "value": -1}])):
            name = self.filled(kind, rows)
            for suffix in (".jsonl", ".csv"):
                expected = self.entries(kind, name)
                self.assertEqual(self.read(name, suffix)[1], {"duckdb": expected, "pandas": expected})

    def test_values_of_mixed_types_and_expiry_times(self):
        rows = [
            {"key": f"k{number:02}", "value": value, "expires_ms": 2**45 if number % 2 else None}
            for number, value in enumerate(load_dump_test.VALUES)
        ]
        found = self.read(self.filled("kv", rows), ".jsonl")[1]
        self.assertEqual([row.get("expires_ms") for row in found["pandas"]], [row["expires_ms"] for row in rows])
        self.assertEqual([row["value"] for row in found["pandas"][8:]], [without_nulls(row["value"]) for row in rows[8:]])
        # DuckDB gives such a column its JSON type.
        self.assertEqual([json.loads(row.get("value", "null")) for row in found["duckdb"]], load_dump_test.VALUES)


class Mqtt(load_dump_test.Bulk):
    def spawn(self, *command, **options):
        process = self.enterContext(subprocess.Popen(command, env=clean_environment(), **options))
        self.addCleanup(process.kill)
        return process

    def setUp(self):
        port = free_port()
        self.address = f"-h 127.0.0.1 -p {port}"
        self.log = self.folder / "mosquitto.log"
        config = self.file(f"listener {port} 127.0.0.1\nallow_anonymous true\nlog_type all\n", ".conf")
        self.spawn("/usr/sbin/mosquitto", "-c", config, stderr=self.enterContext(self.log.open("wb")))
        wait_until(lambda: " running" in self.log.read_text())

    def start_recipe(self):
        """Runs the manual's pipe with this test's broker and daemon. Returns both processes."""
        manual = (REPO / "src/manual/load.md").read_text()
        subscribe, load = re.search(r"^mosquitto_sub -h localhost -p 1883 (.*) \|\n +ptwopctl (.*)", manual, re.MULTILINE).groups()
        source = self.spawn("mosquitto_sub", *shlex.split(f"{self.address} {subscribe}"), stdout=subprocess.PIPE)
        return source, self.spawn(
            PTWOPCTL, "--socket", self.daemon.socket_path, *shlex.split(load), stdin=source.stdout, stdout=subprocess.PIPE
        )

    def publish(self, *messages):
        for message in messages:
            subprocess.run(["mosquitto_pub", *self.address.split(), "-t", "sensors/a", "-q", "1", "-r", "-m", message], check=True)

    def expect(self, *payloads):
        wait_until(lambda: len(self.entries("log", "readings")) >= len(payloads), interval_s=0.2)
        rows = self.contents("log", "readings")
        self.assertEqual([(row["topic"], row["payload"]) for row in rows], [("sensors/a", one) for one in payloads])
        self.assertIn("tst", rows[0])

    def test_the_recipe_across_restarts_of_the_daemon_and_the_pipe(self):
        self.daemon.call("channel.create", name="readings", type="log")
        source, load = self.start_recipe()
        wait_until(lambda: "SUBACK" in self.log.read_text())
        self.publish("21.5", "not JSON", '{\n"c": 20\n}')
        self.expect(21.5, {"c": 20})
        self.daemon.kill()
        self.publish("3", "3")
        self.daemon.start()
        self.expect(21.5, {"c": 20}, 3, 3)
        source.terminate()
        self.assertEqual(load.wait(LIMIT_S), DONE)
        self.publish("4")
        self.start_recipe()
        self.expect(21.5, {"c": 20}, 3, 3, 4)


if __name__ == "__main__":
    unittest.main()
