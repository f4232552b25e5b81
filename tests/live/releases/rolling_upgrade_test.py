"""Three voters of each of the last four releases are upgraded one at a time, while clients write to all of them. With the last
release, an app on a `schema=own` channel is in the middle of its own upgrade.

Run it when you change formats, peer messages, `engine/consensus`.
"""

import concurrent.futures
import contextlib
import threading
import time

import advice
import fixtures
import older
import voters
from daemon import Daemon, RpcError, wait_until
from own_schema_case import DevicesCase

TIME_LIMIT_S = 3600  # The release may have to be built.
RUNS_ALONE = True  # Its clients write as fast as they can, so the daemons need the whole machine.
WRITES_PER_STEP = 40  # By each client.
PAUSE_S = 0.005
# By the channel's name: the call that writes a new key. The name is the type, but `own` is `tables` with schema=own.
WRITES = {
    "raft": lambda key: ("raft.put", {"key": key, "value": key}),
    "sql": lambda key: ("sql.exec", {"statements": [{"sql": "INSERT INTO t VALUES (?1, ?1)", "args": [key]}]}),
    "kv": lambda key: ("kv.put", {"key": key, "value": key}),
    "doc": lambda key: ("doc.put", {"id": key, "value": {"key": key}}),
}
WRITES["tables"] = WRITES["own"] = WRITES["sql"]
CREATE_TABLE = [{"sql": "CREATE TABLE t(key PRIMARY KEY, value)"}]
# The migrations of the app on the channel `app`. Its second version stores prices in cents.
APP_IN_EUROS = [{"sql": "CREATE TABLE t(key PRIMARY KEY, value, price)"}, {"sql": "PRAGMA user_version = 1"}]
APP_IN_CENTS = [{"sql": "UPDATE t SET price = price * 100"}, {"sql": "PRAGMA user_version = 2"}]
EUROS, CENTS = 7, 700


class Client:
    """Writes new keys to one channel of one daemon. A write that fails is not repeated."""

    def __init__(self, daemon, channel):
        self.daemon, self.channel = daemon, channel
        self.sent, self.acknowledged = set(), set()
        self.failure = None

    @contextlib.contextmanager
    def noting_failure(self):
        try:
            yield
        except (OSError, RpcError) as error:
            self.failure = error

    def run(self, stopping):
        while not stopping.is_set():
            with self.noting_failure(), self.daemon.connect(validate=False) as connection:
                while not stopping.wait(PAUSE_S):
                    key = f"{self.daemon.folder.name}/{len(self.sent)}"
                    self.sent.add(key)
                    self.write(connection, key)
                    self.acknowledged.add(key)
            time.sleep(PAUSE_S)

    def write(self, connection, key):
        method, params = WRITES[self.channel](key)
        connection.call(method, channel=self.channel, **params)


class App(Client):
    """Writes prices in the unit of its version. Like a real app, it does not write while it migrates."""

    def __init__(self, daemon):
        super().__init__(daemon, "app")
        self.price = EUROS
        self.lock = threading.Lock()

    def write(self, connection, key):
        with self.lock:
            insert = {"sql": "INSERT INTO t VALUES (?1, ?1, ?2)", "args": [key, self.price]}
            connection.call("sql.exec", channel="app", statements=[insert])

    def upgrade(self):
        with self.lock:
            self.daemon.call("sql.exec", channel="app", statements=APP_IN_CENTS, migration=True)
            self.price = CENTS


def keys_of(daemon, channel):
    """Returns the keys that have the value that was written."""
    if channel in ("sql", "tables", "own", "app", "new"):
        return {
            key for (key,) in daemon.call("sql.query", channel=channel, sql="SELECT key FROM t WHERE value = key", limit=100_000)["rows"]
        }
    named = ((entry.get("key") or entry["id"], entry["value"]) for entry in daemon.entries(f"{channel}.list", channel=channel, limit=1000))
    return {key for key, value in named if value in (key, {"key": key})}


class FromLastRelease(fixtures.FolderCase):
    RELEASE = older.OlderConvertingDaemon
    CRDTS = ("kv", "doc", "tables", "own", "app")
    NEW_SCHEMA = "own"  # The newest kind of `tables` channel, which an earlier release does not know.

    @classmethod
    def setUpClass(cls):
        older.build(cls.RELEASE.COMMIT)

    def upgrade(self, leader_first):
        nodes = voters.start_nodes(self.stack, self.folder)
        daemons = [self.stack.enter_context(self.RELEASE(self.folder / f"d{number}", kubo=node)) for number, node in enumerate(nodes)]
        wait_until(lambda: all(map(fixtures.connected, daemons)))
        for kind in ("raft", "sql"):
            voters.begin(daemons, kind, kind)
        for channel in self.CRDTS:
            self.share(channel, daemons)
        channels = ("raft", "sql", *self.CRDTS)
        for channel in {"sql", "tables"}.intersection(channels):
            daemons[0].call("sql.exec", channel=channel, statements=CREATE_TABLE)
        leader = wait_until(lambda: voters.leader_of(daemons, "raft"))
        daemons.sort(key=lambda daemon: (daemon is leader) != leader_first)
        apps = {daemon: App(daemon) for daemon in daemons if "app" in channels}
        clients = [apps[daemon] if channel == "app" else Client(daemon, channel) for daemon in daemons for channel in channels]
        with self.load(clients):
            self.wait_for_writes(clients)
            if apps:  # The first app migrates on the released daemon, and each other app after the upgrade of its daemon.
                apps[daemons[0]].upgrade()
                self.wait_for_writes(clients)
            for daemon in daemons:
                daemon.stop()
                self.wait_for_writes([client for client in clients if client.daemon is not daemon])
                current = Daemon(daemon.folder)
                daemon.binary, daemon.schemas = current.binary, current.schemas
                daemon.start()
                if daemon is daemons[0]:
                    self.share_new_type(*daemons)
                elif apps:
                    apps[daemon].upgrade()
                self.wait_for_writes(clients)
        for channel in channels:
            self.check_channel(daemons, channel, [client for client in clients if client.channel == channel])
        for daemon in apps:
            self.check_prices(daemon)
        for daemon in daemons:
            if self.NEW_SCHEMA == "own" and daemon is not daemons[0]:
                daemon.call("sql.exec", channel="new", statements=CREATE_TABLE)
            wait_until(lambda daemon=daemon: keys_of(daemon, "new") == {"early"})
            wait_until(lambda daemon=daemon: daemon.ctl("doctor").returncode == 0)

    def share(self, channel, daemons):
        if channel not in ("own", "app"):
            fixtures.share(channel, channel, *daemons)
            return
        fixtures.share(channel, "tables", *daemons, schema="own")
        for daemon in daemons:
            daemon.call("sql.exec", channel=channel, statements=APP_IN_EUROS if channel == "app" else CREATE_TABLE)

    def check_prices(self, daemon):
        """Every price has been converted exactly once, so nothing is left to list."""
        self.assertEqual(daemon.call("sql.query", channel="app", sql="SELECT DISTINCT price FROM t")["rows"], [[CENTS]])
        self.assertEqual(daemon.call("sql.query", channel="app", sql="SELECT * FROM ptwop_conflicts")["rows"], [])

    @contextlib.contextmanager
    def load(self, clients):
        stopping = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            running = [pool.submit(client.run, stopping) for client in clients]
            try:
                yield
            finally:
                stopping.set()
                for one in running:
                    one.result()

    def wait_for_writes(self, clients):
        before = [len(client.acknowledged) for client in clients]

        def behind():
            return [client for client, count in zip(clients, before) if len(client.acknowledged) < count + WRITES_PER_STEP]

        try:
            wait_until(lambda: not behind())
        except AssertionError:
            self.fail([(client.daemon.folder.name, client.channel, len(client.acknowledged), client.failure) for client in behind()])

    def share_new_type(self, upgraded, *released):
        """The released daemons store a channel of a new type, which they can show only after their upgrade."""
        fixtures.share("new", "tables", upgraded, *released, schema=self.NEW_SCHEMA)
        insert = {"sql": "INSERT INTO t VALUES ('early', 'early')"}
        at = upgraded.call("sql.exec", channel="new", statements=[*CREATE_TABLE, insert])["at"]
        for daemon in released:
            fixtures.wait_for(upgraded, "new", at, peer=fixtures.identity(daemon))

    def check_channel(self, daemons, channel, clients):
        acknowledged = set().union(*(client.acknowledged for client in clients))
        sent = set().union(*(client.sent for client in clients))
        if channel in self.CRDTS:
            for at in [daemon.call("channel.clock", channel=channel)["at"] for daemon in daemons]:
                for daemon in daemons:
                    fixtures.wait_for(daemon, channel, at)
        first, *others = (keys_of(daemon, channel) for daemon in daemons)
        self.assertEqual(acknowledged - first, set(), f"{channel} lost these writes")
        self.assertEqual(first - sent, set(), f"nobody wrote these keys to {channel}")
        self.assertEqual(others, [first, first])
        print(f"{channel}: all {len(acknowledged)} acknowledged writes are on all replicas; {len(sent - acknowledged)} others failed")

    def test_leader_first(self):
        self.upgrade(leader_first=True)

    def test_leader_last(self):
        self.upgrade(leader_first=False)


class NewSettings(DevicesCase):
    def test_a_release_that_ignored_them_applies_them_after_its_upgrade(self):
        self.till.call("channel.leave", channel="shop", force=True)
        self.till.call("channel.create", name="shop", type="tables", schema="own", require_upgrade=True, journal="applied")
        van = self.device("van", kind=FromLastRelease.RELEASE)
        for key, daemon in enumerate((self.till, van)):
            self.write(daemon, CREATE_TABLE[0]["sql"])
            self.write(daemon, f"INSERT INTO t VALUES ({key}, 0)")
        self.sync(van)
        self.assertEqual([self.rows(daemon, "SELECT count(*) FROM t") for daemon in (self.till, van)], [[[2]]] * 2)
        van.stop()
        van.binary, van.schemas = self.till.binary, self.till.schemas
        van.start()
        info = van.call("channel.info", channel="shop")
        self.assertEqual((info["require_upgrade"], info["journal"]), (True, "applied"))

    def test_doctor_names_a_release_that_ignores_them(self):
        nodes = voters.start_nodes(self.stack, self.folder)
        current = self.stack.enter_context(Daemon(self.folder / "current", kubo=nodes[0]))
        released = self.stack.enter_context(FromLastRelease.RELEASE(self.folder / "released", kubo=nodes[1]))
        wait_until(lambda: fixtures.connected(current) and fixtures.connected(released))
        fixtures.share("shop", "tables", current, released, schema="own", require_upgrade=True)
        self.assertIn(fixtures.identity(released), advice.note(current, "ignore the channel's require_upgrade")["message"])


class SkippingARelease(FromLastRelease):
    RELEASE = older.OlderGoDaemon
    CRDTS = ("kv", "doc", "tables", "own")


class SkippingTwoReleases(FromLastRelease):
    RELEASE = older.OlderTablesDaemon
    CRDTS = ("kv", "doc", "tables")


class SkippingThreeReleases(FromLastRelease):
    RELEASE = older.OlderOwnedDaemon
    CRDTS = ("kv", "doc")
    NEW_SCHEMA = "shared"
