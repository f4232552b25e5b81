"""Four daemons without Kubo, which run an app on one channel with `schema=own` and exchange files."""

import contextlib
import itertools
import re

import fixtures
from daemon import PATIENCE_S, RpcError

from .shapes import MigrationFailed

DEVICES = range(4)
TIMEOUT_MS = int(PATIENCE_S * 1000)


class Fleet:
    """The daemons, which serve many histories and end with `stack`. `kinds` has the class of each. `folder` may have their data."""

    def __init__(self, stack, kinds, folder=None):
        self.folder = folder or fixtures.temporary_folder(stack)
        self.daemons = [kind(self.folder / str(device)) for device, kind in enumerate(kinds)]
        for daemon in self.daemons:
            daemon.schemas = None  # Validating every call would take longer than the call.
            stack.callback(daemon.kill)
            daemon.start()
        self._numbers = itertools.count()

    @contextlib.contextmanager
    def devices(self, app, gated):
        """Yields the devices of a new channel. Unless `gated`, it has `require_upgrade=false`."""
        devices = Devices(self, f"history{next(self._numbers)}", app, gated)
        devices.create_channel()
        yield devices
        for device in DEVICES:
            devices.call(device, "channel.leave", force=True)


class Database:
    """Runs an app's SQL on a daemon, within the transaction `tx` if there is one. A `stale` one also reads what its app may not."""

    def __init__(self, daemon, channel, tx=None, stale=False):
        self.daemon, self.channel, self.tx, self.stale = daemon, channel, tx, stale

    def execute(self, sql, arguments=()):
        sql = re.sub(r"hkey\([^)]*\)", "NULL", sql)  # The daemon generates the key.
        where = {"channel": self.channel, "timeout_ms": TIMEOUT_MS} | ({"tx": self.tx} if self.tx else {})
        if sql.startswith("SELECT") and not self.tx:
            result = self.daemon.call("sql.query", sql=sql, stale=self.stale, **where)
        else:
            (result,) = self.daemon.call("sql.exec", statements=[{"sql": sql, "args": list(arguments)}], **where)["results"]
        return [tuple(row) for row in result.get("rows", ())]


class Devices:
    """One channel on all daemons. A device is a number from DEVICES, and has version 0 until it installs the app."""

    def __init__(self, fleet, channel, app, gated):
        self.daemons, self.channel, self.app, self.gated = fleet.daemons, channel, app, gated
        self.file = fleet.folder / "sync.car"
        self.versions = [0 for _ in DEVICES]
        self._carried = {}  # the source's position at the last sync, by source and target

    def create_channel(self):
        settings = {} if self.gated else {"require_upgrade": False}
        self.daemons[0].call("channel.create", name=self.channel, type="tables", schema="own", **settings)
        for device in DEVICES[1:]:
            self.call(0, "channel.grant", id=fixtures.identity(self.daemons[device]), role="write")
        for device in DEVICES[1:]:
            self.sync(0, device)

    def call(self, device, method, **params):
        return self.daemons[device].call(method, channel=self.channel, **params)

    def database(self, device, tx=None, stale=False):
        return Database(self.daemons[device], self.channel, tx, stale)

    def sync(self, source, target):
        """Gives `target` all that `source` has. Returns whether that was news to it."""
        if source == target:
            return False
        position = self.call(source, "channel.clock")["at"]
        if self._carried.get((source, target)) == position:
            return False
        self._carried[source, target] = position
        self.file.unlink(missing_ok=True)
        self.call(source, "channel.export", to=str(self.file))
        if not self.daemons[target].call("channel.import", name=self.channel, **{"from": str(self.file)})["taken"]:
            return False
        self.call(target, "channel.wait", at=position, timeout_ms=TIMEOUT_MS)
        self._wait_for_upkeep(target)
        return True

    def upgrade(self, device, version):
        """Runs the missing steps in one transaction. Raises MigrationFailed or RpcError if the device stays at its version."""
        daemon = self.daemons[device]
        tx = self.call(device, "sql.begin", migration=True)["tx"]
        try:
            for step in range(self.versions[device] + 1, version + 1):
                self.app.run_step(self.database(device, tx), step)
            daemon.call("sql.commit", tx=tx, timeout_ms=TIMEOUT_MS)
        except (MigrationFailed, RpcError):
            with contextlib.suppress(RpcError):  # An error may have ended the transaction.
                daemon.call("sql.rollback", tx=tx)
            raise
        self.versions[device] = version
        self._wait_for_upkeep(device)

    def write(self, device, row, kind, cells, copies_price=False):
        """Returns False if the device is behind, and has refused the write or the query for the price."""
        try:
            if copies_price:
                self.app.read_items(self.database(device), self.versions[device])
            self.app.write(self.database(device), self.versions[device], row, kind, cells)
        except RpcError as error:
            if self.gated and error.data["kind"] == "app_behind":
                return False
            raise
        return True

    def rows(self, device):
        return self.app.rows(self.database(device, stale=True), self.versions[device])

    def view(self, device):
        return self.app.view(self.database(device))

    def conflicts(self, device):
        """Returns the set of (kind, row) in `ptwop_conflicts`. The key of the row is None for a whole table, or a conflict of the schema."""
        listed = self.database(device).execute("SELECT kind, table_name, row_key FROM ptwop_conflicts")
        return {(kind, (self.app.old_name(self.versions[device], table), key)) for kind, table, key in listed}

    def _wait_for_upkeep(self, device):
        """A daemon answers a query only after the writes that it makes by itself, such as merging duplicates."""
        self.database(device).execute("SELECT count(*) FROM sqlite_schema")
