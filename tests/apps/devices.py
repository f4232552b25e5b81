"""Two devices that run an app, and the plain SQLite file that they are compared with."""

import contextlib
import difflib
import json
import pathlib
import subprocess
import sys

import fixtures
from catalog import APPS
from daemon import wait_until
from own_schema_case import DevicesCase
from scenarios import DESK, LAPTOP

STEP = pathlib.Path(__file__).with_name("step.py")
STEP_LIMIT_S = 900
MERGE_LIMIT_S = 15  # How long the daemons may take to merge duplicates.
PLAIN_RESULTS = {}  # By app and steps. Several scenarios take the same steps.


class Devices(DevicesCase):
    """A failure raises AssertionError. A release is an index into the app's releases, and defaults to the newest."""

    def __init__(self, name):
        super().__init__()
        self.name, self.newest = name, len(APPS[name].releases) - 1
        self.daemons, self.releases = {}, {}
        self.steps = []  # (release, step, device, how often that device has taken this step before)

    def __enter__(self):
        self.setUp()
        self.daemons[DESK] = self.till
        return self

    def __exit__(self, *_):
        self.doCleanups()

    def join(self):
        self.daemons[LAPTOP] = self.device(LAPTOP)

    def sync(self):
        super().sync(self.daemons[LAPTOP])

    def migrate(self, device, release=None):
        release = self.newest if release is None else release
        self._run(release, "migrate", device)
        self.releases[device] = release

    def use(self, device, step):
        count = sum(taken[1:3] == (step, device) for taken in self.steps)
        self.steps.append((self.releases[device], step, device, count))
        self._run(*self.steps[-1])

    def check_refused(self, device, step):
        """The step must fail because the device is behind. It does not count as taken."""
        with self.assertRaisesRegex(AssertionError, "app_behind"):
            self.use(device, step)
        self.steps.pop()

    def accept_tables(self, tables):
        """Exactly these tables must be listed as a whole. Deletes those conflicts, as a user does who finds the tables right."""

        def listed():
            return {conflict for conflict in self._conflicts(DESK) if conflict.endswith(".*")}

        expected = {f"unconverted {table}.*" for table in tables}
        self._settle(lambda: listed() == expected)
        assert listed() == expected, f"The desk must list the tables {sorted(expected)}, but lists {sorted(listed())}."
        self.write(self.till, "DELETE FROM ptwop_conflicts WHERE row_key IS NULL")

    def import_file(self, step):
        """Installs the app on a SQLite file, takes the step there, and imports the file on the desk."""
        file, self.releases[DESK] = self.folder / "app.db", self.newest
        self.steps.append((self.newest, step, DESK, 0))
        file.write_bytes(self._on_file(((self.newest, "migrate", DESK), *self.steps))[0])
        self.till.call("sql.import", channel="shop", file=str(file), share_schema=True)

    def check(self, conflicts):
        """After a sync, both devices must show what plain SQLite shows, and list exactly these conflicts."""
        self._settle(lambda: all(self._conflicts(device) == set(conflicts) for device in self.daemons))
        expected, faults = self._plain(), []
        for device in self.daemons:
            shown = self._run(self.releases[device], "show", device)
            faults += difflib.unified_diff(expected.splitlines(), shown.splitlines(), "SQLite", device, lineterm="")
            if self._conflicts(device) != set(conflicts):
                faults.append(f"The {device} must list the conflicts {sorted(conflicts)}, but lists:")
                faults += map(json.dumps, self.rows(self.daemons[device], "SELECT * FROM ptwop_conflicts LIMIT 20"))
        assert not faults, "\n".join(faults)

    def check_listed(self, conflicts):
        """After a sync, the desk must list at least these conflicts. One without a column stands for any column."""

        def missing():
            listed = self._conflicts(DESK)
            return set(conflicts) - listed - {conflict.partition(".")[0] for conflict in listed}

        self._settle(lambda: not missing())
        assert not missing(), f"The desk does not list {sorted(missing())}, only {sorted(self._conflicts(DESK))}."

    def check_agreed(self):
        """The app must run on both devices, and show the same."""
        desk, laptop = (self._run(self.releases[device], "show", device).splitlines() for device in (DESK, LAPTOP))
        assert desk == laptop, "\n".join(difflib.unified_diff(desk, laptop, DESK, LAPTOP, lineterm=""))

    def _conflicts(self, device):
        sql = """SELECT kind || ' ' || table_name || CASE
                   WHEN row_key IS NULL THEN '.*' WHEN kind IN ('value', 'unconverted') THEN '.' || column_name ELSE '' END
                 FROM ptwop_conflicts"""
        return {conflict for (conflict,) in self.rows(self.daemons[device], sql)}

    def _settle(self, is_done):
        """Syncs until `is_done` and the daemons have no more to send, or until the limit. The caller reports what is left."""

        def clocks():
            return [daemon.call("channel.clock", channel="shop")["at"] for daemon in self.daemons.values()]

        def is_settled():
            before = clocks()
            self.sync()
            return is_done() and clocks() == before

        self.sync()
        with contextlib.suppress(AssertionError):
            wait_until(is_settled, MERGE_LIMIT_S, interval_s=0.3)

    def _plain(self):
        """One file has one schema at a time, so it takes all steps of a release before those of the next."""
        steps = []
        for release in sorted({self.releases[DESK], *(step[0] for step in self.steps)}):
            steps += [(release, "migrate", DESK), *(step for step in self.steps if step[0] == release)]
        return self._on_file((*steps, (self.releases[DESK], "show", DESK)))[1]

    def _on_file(self, steps):
        """Returns the content of a SQLite file after these steps, and the output of the last."""
        if not steps:
            return b"", ""
        if (self.name, steps) not in PLAIN_RESULTS:
            file = self.folder / "plain.db"
            file.write_bytes(self._on_file(steps[:-1])[0])
            output = self._run(*steps[-1], file=file)
            PLAIN_RESULTS[self.name, steps] = file.read_bytes(), output
        return PLAIN_RESULTS[self.name, steps]

    def _run(self, release, step, device, count=0, file=None):
        """Takes a step in the app's own Python, on the SQLite file or else on the device. Returns its output."""
        where = "SQLite" if file else device
        print(f" {where}:{step}", end="", file=sys.stderr, flush=True)
        python = fixtures.python_with(*APPS[self.name].releases[release])
        done = subprocess.run(
            [python, STEP, self.name, str(release), step, device, str(count), file or ""],
            cwd=self.folder,
            env=self.environment(self.daemons.get(device, self.till), HOME=str(self.folder)),
            capture_output=True,
            text=True,
            timeout=STEP_LIMIT_S,
        )
        assert not done.returncode, f"`{step}` of release {release} fails on {where}:\n{done.stderr[-3000:]}"
        return done.stdout
