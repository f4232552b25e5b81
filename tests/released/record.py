#!/usr/bin/python3
"""Records tests/released/recordings with the daemons of old releases, which it builds from the git history.

    PYTHONPATH=tests/support tests/released/record.py NAME ...

All daemons run with their clocks set back, so that the tests never see data that is fresh, or dated in the future.
"""

import contextlib
import dataclasses
import pprint
import sys
import tarfile

import fixtures
import older
import released
from daemon import BUILD, wait_until
from kubo_nodes import KuboNode
from upgrades.devices import Devices, Fleet
from upgrades.histories import EVENT_KEYS, Player, Scenario, new_history
from upgrades.shapes import SHAPES

DAY_S = 24 * 3600
CENTURY_MS = 100 * 365 * DAY_S * 1000
ITEMS = (
    "CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE)",
    "CREATE TABLE item(id INTEGER PRIMARY KEY, price, tag INT REFERENCES tag)",
    "PRAGMA user_version = 1",
)
CENTS = ("UPDATE item SET price = price * 100", "PRAGMA user_version = 2")
# Four daemons of 0.6.0 get these wrong even in an orderly upgrade.
WRONG_IN_0_6 = ("fill WHERE NULL", "child with a token", "seed with a date", "relax UNIQUE")
EVENTS_PLAYED = 25


class Daemon02(older.ReleasedDaemon):
    COMMIT, OPTIMIZATION = "9542e76", 0


class Daemon05(older.ReleasedDaemon):
    COMMIT, OPTIMIZATION = "71d24cb", 0


class Daemon06(older.ReleasedDaemon):
    COMMIT, OPTIMIZATION = "51160e41", 0


class Daemon07(older.ReleasedDaemon):
    COMMIT, OPTIMIZATION = "b6e76968", 1


class Recorder:
    def __init__(self, stack):
        self.stack, self.folder = stack, fixtures.temporary_folder(stack)
        (self.folder / "clock").write_text(str(-400 * DAY_S))
        self.environment = {"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(self.folder / "clock")}

    def daemon(self, name, kind, kubo=None):
        daemon = self.stack.enter_context(kind(self.folder / name, kubo=kubo, environment=self.environment))
        wait_until(lambda: not kubo or fixtures.connected(daemon))
        return daemon

    def pair(self, till_kind, van_kind, **settings):
        """The till creates `shop`, and grants the van a role."""
        till, van = self.daemon("till", till_kind), self.daemon("van", van_kind)
        till.call("channel.create", name="shop", type="tables", schema="own", history_ms=CENTURY_MS, **settings)
        till.call("channel.grant", channel="shop", id=fixtures.identity(van), role="write")
        return till, van

    def export(self, daemon):
        file = str(self.folder / f"{daemon.folder.name}.car")
        daemon.call("channel.export", channel="shop", to=file)
        return file

    def carry(self, source, target):
        at = source.call("channel.clock", channel="shop")["at"]
        target.call("channel.import", name="shop", **{"from": self.export(source)})
        fixtures.wait_for(target, "shop", at)

    def save(self, name, daemons, *files):
        """RocksDB's own log has paths of this machine, and no daemon reads it."""

        def anonymous(entry):
            entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
            return None if "/rocksdb/LOG" in entry.name else entry

        (released.RECORDINGS / name).mkdir(parents=True, exist_ok=True)
        with tarfile.open(released.RECORDINGS / name / "released.tar.xz", "w:xz") as archive:
            for daemon in daemons:
                daemon.stop()
                archive.add(daemon.folder, daemon.folder.name, recursive=False, filter=anonymous)
                archive.add(daemon.data, f"{daemon.folder.name}/data", filter=anonymous)
            for file in files:
                archive.add(self.folder / file, file, filter=anonymous)


def execute(daemon, *statements, channel="shop", **options):
    return daemon.call("sql.exec", channel=channel, statements=[{"sql": sql} for sql in statements], **options)["at"]


def unknown_features(recorder, name):
    kubo = KuboNode(fixtures.needs_kubo(), recorder.folder / "kubo")
    recorder.stack.callback(kubo.kill)
    kubo.start()
    new, old = recorder.daemon("new", Daemon07, kubo), recorder.daemon("old", Daemon02, kubo)
    for schema in ("shared", "own"):
        fixtures.share(schema, "tables", new, old, role="write", schema=schema, history_ms=CENTURY_MS)
        at = execute(new, "create table t(k primary key, v)", "insert into t values (1, 'one')", channel=schema)
        fixtures.wait_for(new, schema, at, peer=fixtures.identity(old))
        assert old.refusal("sql.exec", channel=schema, statements=[{"sql": "select 1"}]).data["kind"] == "wrong_type"
    fixtures.share("orders", "doc", new, old, history_ms=CENTURY_MS)
    keys = ("contested", "quiet")
    at = new.call("doc.batch", channel="orders", ops=[{"put": {"id": key, "value": {"status": "open"}}} for key in keys])["at"]
    fixtures.wait_for(old, "orders", at)
    new.stop()
    old.call("doc.batch", channel="orders", ops=[{"patch": {"id": key, "patch": {"status": "paid"}}} for key in keys])
    old.stop()
    new.start()
    at = new.call("doc.patch", channel="orders", id="contested", patch={"status": "cancelled"})["at"]
    old.start()
    fixtures.wait_for(old, "orders", at)
    recorder.save(name, [old])


def van_on_0_5(recorder):
    till, van = recorder.pair(Daemon07, Daemon05)
    execute(till, *ITEMS, migration=True)
    execute(till, "INSERT INTO item VALUES (1, 1, NULL), (2, 2, NULL)")
    recorder.carry(till, van)
    execute(van, *ITEMS, migration=True)
    return till, van


def late_row(recorder, name):
    till, van = van_on_0_5(recorder)
    execute(van, "INSERT INTO item VALUES (3, 3, NULL)")
    recorder.export(van)
    recorder.save(name, [till, van], "van.car")


def reused_values(recorder, name):
    till, van = van_on_0_5(recorder)
    execute(till, *CENTS, migration=True)
    recorder.carry(van, till)
    recorder.carry(till, van)
    execute(van, "UPDATE item SET price = price + 1 WHERE id = 1", "REPLACE INTO item SELECT * FROM item WHERE id = 2")
    execute(van, "INSERT INTO item VALUES (3, 3, NULL)")
    recorder.export(van)
    recorder.save(name, [till, van], "van.car")


def duplicate(recorder, name):
    till, van = van_on_0_5(recorder)
    for key, daemon in ((1, till), (2, van)):
        execute(daemon, f"INSERT INTO tag VALUES ({key}, 'new')", f"UPDATE item SET tag = {key} WHERE id = {key}")
    recorder.export(van)
    recorder.save(name, [till, van], "van.car")


def ignored_settings(recorder, name):
    till, van = recorder.pair(Daemon07, Daemon06, require_upgrade=True, journal="applied")
    recorder.carry(till, van)
    for key, daemon in enumerate((till, van)):
        execute(daemon, "CREATE TABLE t(key PRIMARY KEY, value)")
        execute(daemon, f"INSERT INTO t VALUES ({key}, 0)")
    recorder.carry(till, van)
    assert "require_upgrade" not in van.call("channel.info", channel="shop")
    recorder.save(name, [van])


def starting_schema(recorder, name):
    till, van = recorder.pair(Daemon06, Daemon06)
    till.call("channel.create", name="file", type="sql")
    execute(till, "CREATE TABLE item(id INTEGER PRIMARY KEY, name)", "INSERT INTO item VALUES (1, 'tea')", channel="file")
    till.call("sql.export", channel="file", file=str(recorder.folder / "file.db"))
    till.call("sql.import", channel="shop", file=str(recorder.folder / "file.db"), share_schema=True)
    recorder.export(till)
    recorder.save(name, [van], "till.car")


def begin_history(fleet, channel, scenario):
    history, dice = new_history(scenario)
    devices = Devices(fleet, channel, history.app, scenario.gated)
    devices.create_channel()
    devices.call(0, "channel.set", history_ms=CENTURY_MS)
    player = Player(history, devices, dice)
    player.begin()
    for key in EVENT_KEYS[:EVENTS_PLAYED]:
        player.random_event(key)

    def indexes(writes):
        return sorted(map(history.writes.index, writes))

    return {
        "channel": channel,
        "shape": scenario.shape.name,
        "seed": scenario.seed,
        "orderly": scenario.orderly,
        "events_played": EVENTS_PLAYED,
        "writes": [dataclasses.asdict(write) for write in history.writes],
        "upgrades": [(upgrade.start, indexes(upgrade.received)) for upgrade in history.upgrades],
        "versions": devices.versions,
        "received": [indexes(received) for received in player.received],
        "received_version": player.received_version,
        **{field: getattr(history, field) for field in ("events", "first_random_values", "conflicts_after_upgrades", "late_device_led")},
    }


def histories(recorder, name, kinds, scenarios):
    def with_clock(kind):
        return lambda folder: kind(folder, environment=recorder.environment)

    fleet = Fleet(recorder.stack, map(with_clock, kinds), recorder.folder)
    saved = [begin_history(fleet, f"history{number}", scenario) for number, scenario in enumerate(scenarios)]
    (recorder.folder / "histories.txt").write_text(pprint.pformat(saved, width=140))
    recorder.save(name, fleet.daemons, "histories.txt")


def histories_of_0_6(recorder, name):
    """Each history adds about 90 KB, so each shape gets only one."""
    scenarios = [Scenario(shape, seed, orderly=seed % 2 == 1 and shape.name not in WRONG_IN_0_6) for seed, shape in enumerate(SHAPES)]
    histories(recorder, name, [Daemon06] * 4, scenarios)


def histories_with_0_5(recorder, name):
    scenarios = [Scenario(shape, seed) for shape in SHAPES if shape.is_plain for seed in range(2)]
    histories(recorder, name, (Daemon07, Daemon05, Daemon06, Daemon07), scenarios)


RECORDERS = {
    "0.2.0-unknown-features": unknown_features,
    "0.5.0-late-row": late_row,
    "0.5.0-reused-values": reused_values,
    "0.5.0-duplicate": duplicate,
    "0.5.0-histories": histories_with_0_5,
    "0.6.0-ignored-settings": ignored_settings,
    "0.6.0-starting-schema": starting_schema,
    "0.6.0-histories": histories_of_0_6,
}

if __name__ == "__main__":
    if not sys.argv[1:] or not RECORDERS.keys() >= set(sys.argv[1:]):
        sys.exit(f"{__doc__}\nThe names are: {' '.join(RECORDERS)}")
    for name in sys.argv[1:]:
        with contextlib.ExitStack() as stack:
            RECORDERS[name](Recorder(stack), name)
