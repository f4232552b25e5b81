"""Scenarios on slow and distant links. The tests check what they count, and the benchmark also reports their times."""

import base64
import collections
import concurrent.futures
import os
import threading
import time

from daemon import RpcError, wait_until
from fixtures import identity, wait_for
from networks import invite

Transfer = collections.namedtuple("Transfer", "seconds wire_bytes")
VALUE_BYTES = 10_000
SYNC_LIMIT_MS = 600_000
ROUND_TRIP_MS = 120
INCREMENT = [{"sql": "UPDATE counter SET n = n + 1"}]


def measure_transfer(host, work):
    before, started = host.traffic()[0], time.monotonic()
    work()
    seconds = time.monotonic() - started
    # A duplicate would still be on its way.
    received = -1
    while (now := host.traffic()[0]) > received + 10_000:
        received = now
        time.sleep(2)
    return Transfer(seconds, now - before)


def first_sync(source, target, payload_bytes):
    """A new replica on `target` fetches a channel with that many bytes of random values."""
    writer, reader = source.daemon(), target.daemon()
    address = writer.call("channel.create", name="c", type="log")["address"]
    writer.call("channel.grant", channel="c", id=identity(reader), role="read")
    for _ in range(payload_bytes // VALUE_BYTES):
        at = writer.call("log.add", channel="c", value=as_bytes(os.urandom(VALUE_BYTES)))["at"]
    wait_until(lambda: writer.call("system.info")["outbox"] == 0)

    def join():
        reader.call("channel.join", address=address, name="c", via=source.address)
        with reader.connect(timeout_s=SYNC_LIMIT_MS / 1000) as connection:
            connection.call("channel.wait", channel="c", at=at, timeout_ms=SYNC_LIMIT_MS)

    return measure_transfer(target, join)


def as_bytes(data):
    return {"/": {"bytes": base64.b64encode(data).decode().rstrip("=")}}


class TwoSites:
    """A `sql` channel whose leader and a second voter are near each other, and a third voter that is far away."""

    def __init__(self, world):
        hosts = [world.public(name) for name in ("leader", "near", "far")]
        world.delay(hosts[2], ROUND_TRIP_MS)
        self.leader, near, self.far = (host.daemon() for host in hosts)
        self.leader.call("channel.create", name="db", type="sql")
        invite(self.leader, "db", near, self.far)
        for voter in (near, self.far):
            self.leader.call("raft.add", channel="db", id=identity(voter), timeout_ms=60_000)
        at = self.execute(self.leader, [{"sql": "CREATE TABLE counter(n)"}, {"sql": "INSERT INTO counter VALUES (0)"}])["at"]
        wait_for(self.far, "db", at)

    @staticmethod
    def execute(client, statements, **more):
        return client.call("sql.exec", channel="db", statements=statements, timeout_ms=60_000, **more)

    def count(self, daemon, **more):
        return daemon.call("sql.query", channel="db", sql="SELECT n FROM counter", **more)["rows"][0][0]

    def increment_in_several_calls(self, client):
        """Repeats the transaction after a conflict, as the clients do. Returns the number of attempts."""
        for attempts in range(1, 50):
            tx = client.call("sql.begin", channel="db", wait_ms=60_000)["tx"]
            try:
                self.execute(client, INCREMENT, tx=tx)
                client.call("sql.commit", tx=tx, timeout_ms=60_000)
                return attempts
            except RpcError as error:
                if error.data["kind"] not in ("other_version", "not_found"):
                    raise
        raise AssertionError("the transaction starves")

    def while_the_leader_writes(self, work):
        """Returns the result of `work`, and the number of transactions that the leader's site has committed meanwhile."""
        stop = threading.Event()

        def write():
            commits = 0
            with self.leader.connect(validate=False) as connection:
                while not stop.wait(0.01):
                    self.execute(connection, INCREMENT)
                    commits += 1
            return commits

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writing = pool.submit(write)
            try:
                before = self.count(self.far)
                wait_until(lambda: self.count(self.far) > before)
                result = work()
            finally:
                stop.set()
            return result, writing.result()
