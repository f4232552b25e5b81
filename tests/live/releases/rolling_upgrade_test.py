"""Three voters of the previous release are upgraded one at a time, while clients write to all of them. After each step, every daemon
shows what the others have acknowledged. An app on a `schema=own` channel is in the middle of its own upgrade.

Run it when you change formats, peer messages, `engine/consensus`.
"""

import concurrent.futures
import contextlib
import threading
import time

import fixtures
import voters
from daemon import RpcError, wait_until
from older import PreviousDaemon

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
CRDTS = ("kv", "doc", "tables", "own", "app")
CHANNELS = ("raft", "sql", *CRDTS)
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
        self.last_acknowledged = self.failure = None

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
                    self.last_acknowledged = key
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


def has_key(daemon, channel, key):
    """Like keys_of(), but for one key, which is cheap enough to call under load."""
    if channel == "doc":
        return daemon.call("doc.get", channel=channel, id=key)["value"] == {"key": key}
    if channel == "kv":
        return daemon.call("kv.get", channel=channel, key=key)["value"] == key
    patiently = {"channel": channel, "timeout_ms": fixtures.ARRIVAL_LIMIT_MS}
    if channel == "raft":
        return daemon.call("raft.get", key=key, **patiently)["value"] == key
    return daemon.call("sql.query", sql="SELECT value FROM t WHERE key = ?", args=[key], **patiently)["rows"] == [[key]]


def wait_for_each_other(daemons, channel):
    """Waits until each daemon has applied all that the others have now."""
    for at in [daemon.call("channel.clock", channel=channel)["at"] for daemon in daemons]:
        for daemon in daemons:
            fixtures.wait_for(daemon, channel, at)


class FromPreviousRelease(fixtures.FolderCase):
    @classmethod
    def setUpClass(cls):
        PreviousDaemon.build()

    def upgrade(self, leader_first):
        nodes = voters.start_nodes(self.stack, self.folder)
        daemons = [self.stack.enter_context(PreviousDaemon(self.folder / f"d{number}", kubo=node)) for number, node in enumerate(nodes)]
        wait_until(lambda: all(map(fixtures.connected, daemons)))
        for kind in ("raft", "sql"):
            voters.begin(daemons, kind, kind)
        for channel in CRDTS:
            self.share(channel, daemons)
        for channel in ("sql", "tables"):
            daemons[0].call("sql.exec", channel=channel, statements=CREATE_TABLE)
        leader = wait_until(lambda: voters.leader_of(daemons, "raft"))
        daemons.sort(key=lambda daemon: (daemon is leader) != leader_first)
        apps = {daemon: App(daemon) for daemon in daemons}
        clients = [apps[daemon] if channel == "app" else Client(daemon, channel) for daemon in daemons for channel in CHANNELS]
        with self.load(clients):
            self.wait_for_writes(clients)
            # The first app migrates on the previous release, and each other app after the upgrade of its daemon.
            apps[daemons[0]].upgrade()
            self.wait_for_writes(clients)
            for daemon in daemons:
                daemon.stop()
                self.wait_for_writes([client for client in clients if client.daemon is not daemon])
                daemon.start_upgraded()
                if daemon is daemons[0]:
                    self.share_new_channel(*daemons)
                else:
                    apps[daemon].upgrade()
                self.wait_for_writes(clients)
                self.check_sync(daemons, clients)
        for channel in CHANNELS:
            self.check_channel(daemons, channel, [client for client in clients if client.channel == channel])
        for daemon in daemons:
            self.check_prices(daemon)
            self.assertEqual(keys_of(daemon, "new"), {"early"})
            wait_until(lambda daemon=daemon: daemon.ctl("doctor").returncode == 0)

    def share(self, channel, daemons):
        if channel in ("own", "app"):
            self.share_own_schema(channel, daemons, APP_IN_EUROS if channel == "app" else CREATE_TABLE)
        else:
            fixtures.share(channel, channel, *daemons)

    def share_own_schema(self, channel, daemons, schema):
        fixtures.share(channel, "tables", *daemons, schema="own")
        for daemon in daemons:
            daemon.call("sql.exec", channel=channel, statements=schema)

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

    def share_new_channel(self, upgraded, *previous):
        """Daemons of the previous release can join and read a channel that the current one has created."""
        self.share_own_schema("new", [upgraded, *previous], CREATE_TABLE)
        at = upgraded.call("sql.exec", channel="new", statements=[{"sql": "INSERT INTO t VALUES ('early', 'early')"}])["at"]
        for daemon in previous:
            fixtures.wait_for(daemon, "new", at)
            self.assertEqual(keys_of(daemon, "new"), {"early"})

    def check_sync(self, daemons, clients):
        """Each daemon shows the latest write of each client, while the clients go on. Reads of `raft` and `sql` are linearizable."""
        latest = [(client.channel, client.last_acknowledged) for client in clients]
        for channel in CRDTS:
            wait_for_each_other(daemons, channel)
        for daemon in daemons:
            self.assertEqual([write for write in latest if not has_key(daemon, *write)], [], daemon.folder.name)

    def check_channel(self, daemons, channel, clients):
        acknowledged = set().union(*(client.acknowledged for client in clients))
        sent = set().union(*(client.sent for client in clients))
        if channel in CRDTS:
            wait_for_each_other(daemons, channel)
        first, *others = (keys_of(daemon, channel) for daemon in daemons)
        self.assertEqual(acknowledged - first, set(), f"{channel} lost these writes")
        self.assertEqual(first - sent, set(), f"nobody wrote these keys to {channel}")
        self.assertEqual(others, [first, first])
        print(f"{channel}: all {len(acknowledged)} acknowledged writes are on all replicas; {len(sent - acknowledged)} others failed")

    def test_leader_first(self):
        self.upgrade(leader_first=True)

    def test_leader_last(self):
        self.upgrade(leader_first=False)
