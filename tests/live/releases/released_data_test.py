"""Data folders and backups of every released format open with their contents intact.

Run it when you change `store`, `list`, any encoding.
"""

import json
import subprocess
import unittest

import fixtures
import released
from daemon import PTWOPCTL, Daemon, RpcError, wait_until

WRITES = {
    "kv": ("kv.put", {"key": "written on", "value": 1}),
    "log": ("log.add", {"value": "written on"}),
    "count": ("count.add", {"key": "written on"}),
    "doc": ("doc.put", {"id": "written on", "value": {}}),
    "raft": ("raft.put", {"key": "written on", "value": 1}),
    "owned": ("kv.put", {"key": "written on", "value": 1}),
    "sql": ("sql.exec", {"statements": [{"sql": "INSERT INTO people VALUES (1000, 'written on', NULL)"}]}),
}
WRITES["tables"] = WRITES["sql"]


class Released(fixtures.FolderCase):
    maxDiff = 4000

    def unpacked(self):
        """Of each state its folder, and what it is to show."""
        for state in released.states():
            released.unpack(state, self.folder / state.name)
            yield self.folder / state.name, released.expected(state)

    def started(self, folder):
        daemon = Daemon(folder)
        self.stack.callback(daemon.kill)
        return daemon.start()

    def same(self, shown, expected):
        """As text: to Python 1, 1.0 and true are equal, and so are 0.0 and -0.0."""
        self.assertEqual(*(json.dumps(one, indent=1, sort_keys=True) for one in (shown, expected)))

    def shows_and_writes_on(self, daemon, expected):
        self.same(released.show_all(daemon), expected)
        for name, before in expected["channels"].items():
            method, params = WRITES[before["type"]]
            daemon.call(method, channel=name, **params)
        daemon.restart()
        for name, before in expected["channels"].items():
            entries = released.show(daemon, name)["entries"]
            fresh = [entry for entry in entries if entry not in before["entries"]]
            self.assertEqual(len(fresh), 1, fresh)
            self.assertIn("written on", fresh[0].values())
            entries.remove(fresh[0])
            self.same(entries, before["entries"])

    def test_data_folder(self):
        for folder, expected in self.unpacked():
            self.shows_and_writes_on(self.started(folder), expected)

    def test_an_index_gains_the_documents_without_a_value(self):
        sql = 'SELECT id FROM config ORDER BY {}"/port", id'
        for folder, expected in self.unpacked():
            if "config" in expected["channels"]:
                call = self.started(folder).call
                scanned = call("query.run", sql=sql.format("+"))["rows"]
                self.assertEqual(call("query.run", sql=sql.format(""))["rows"], scanned)
                wait_until(lambda call=call: "/port" in call("query.run", sql="EXPLAIN QUERY PLAN " + sql.format(""))["rows"][0][3])
                self.assertEqual(call("query.run", sql=sql.format(""))["rows"], scanned)

    def test_a_purge_changes_no_current_value(self):
        # They start together, because each first waits a few seconds for the other members.
        daemons = [(self.daemon(folder.name, None, extra=["--trust-clock-after", "0"]), expected) for folder, expected in self.unpacked()]
        for daemon, expected in daemons:
            names = [name for name, before in expected["channels"].items() if before["type"] in ("kv", "doc", "log", "owned", "tables")]
            purges = daemon.pipeline([("channel.purge", {"channel": name, "timeout_ms": 80_000}) for name in names])
            for name, purge in zip(names, purges):
                self.assertTrue(purge["done"], name)
                self.same(released.show(daemon, name)["entries"], expected["channels"][name]["entries"])

    def test_replaying_old_records_changes_nothing(self):
        state = released.STATES / "owned"
        released.unpack(state, self.folder / "owned")
        daemon = self.started(self.folder / "owned")
        for name, records in json.loads((state / "replays.json").read_text()).items():
            outcomes = daemon.pipeline(("owned.relay", {"channel": name, "record": record}) for record in records)
            self.assertEqual(
                {one.data["kind"] if isinstance(one, RpcError) else one["status"] for one in outcomes},
                {"duplicate", "superseded", "blocked"},
            )
        self.same(released.show_all(daemon), released.expected(state))

    def test_old_records_get_the_path_index(self):
        state = released.STATES / "owned"
        released.unpack(state, self.folder / "owned")
        daemon = self.started(self.folder / "owned")
        for name in json.loads((state / "replays.json").read_text()):
            by_path = [("kv.list", {"channel": name, "path": "", "limit": 1000})]
            wait_until(lambda calls=by_path: not isinstance(daemon.pipeline(calls)[0], RpcError))
            self.assertCountEqual(
                daemon.pipeline(by_path)[0]["entries"], daemon.call("kv.list", channel=name, prefix="~", limit=1000)["entries"]
            )

    def test_backup(self):
        for folder, expected in self.unpacked():
            (folder / "data").rename(folder / "not this one")
            done = subprocess.run([PTWOPCTL, "restore", folder / "backup", folder / "data"], capture_output=True, text=True)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.shows_and_writes_on(self.started(folder), expected)

    def test_identity_and_files_of_channels(self):
        """On another machine: the identity is imported, then each channel from its file."""
        for folder, expected in self.unpacked():
            daemon = self.started(self.folder / f"new-{folder.name}")
            daemon.call("identity.import", **{"from": str(folder / "data/identity")})
            wait_until(lambda: not daemon.running())
            daemon.start()
            files = sorted(folder.glob("*.car"))
            self.assertTrue(files)
            for file in files:
                daemon.call("channel.import", **{"from": str(file)}, name=file.stem)
            if folder.name.startswith("own-schema"):  # An export has no schema.
                released.migrate(daemon, released.MIGRATIONS)
                if folder.name != "own-schema":  # That state's count already includes the version that this publishes.
                    expected["channels"]["stock"]["nodes"] += 1
            channels = {file.stem: expected["channels"][file.stem] for file in files}
            self.shows_and_writes_on(daemon, {"identity": expected["identity"], "channels": channels})


if __name__ == "__main__":
    unittest.main()
