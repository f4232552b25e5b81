"""What a channel takes once it has forgotten all that it can."""

import json
import time

import daemon as ptwop

LOOK_S = 0.005
BATCH = 500
PURGE_MS = 600_000
TOMBSTONE_BYTES = 100  # the allowance for one with a short key, in the state and in its node


def fill(connection, count, value_of):
    for first in range(0, count, BATCH):
        ops = [{"put": {"key": f"key-{key:08}", "value": value_of(key)}} for key in range(first, first + BATCH)]
        connection.call("kv.batch", channel="bench", ops=ops)


def thin_out(one, count, value_of):
    """Writes so many keys, and deletes nine in ten of each batch."""
    with one.connect(validate=False) as connection:
        fill(connection, count, value_of)
        for first in range(0, count, BATCH):
            ops = [{"del": {"key": f"key-{key:08}"}} for key in range(first, first + BATCH) if key % 10]
            connection.call("kv.batch", channel="bench", ops=ops)


def purge_few(one, count, value_of):
    """Writes so many keys, deletes one of each batch, and purges: every list is rewritten, although most of it is live."""
    with one.connect(validate=False) as connection:
        fill(connection, count, value_of)
        connection.call("kv.batch", channel="bench", ops=[{"del": {"key": f"key-{key:08}"}} for key in range(0, count, BATCH)])
        assert connection.refusal("channel.purge", channel="bench", timeout_ms=0).data["causes"] == ["unfinished"]  # It goes on.


def uncompacted(one, count, value_of):
    one.call("channel.create", name="bench", type="kv")
    with one.connect(validate=False) as connection:
        fill(connection, count, value_of)


def purged(write, **retention):
    def create(one, count, value_of):
        one.call("channel.create", name="bench", type="kv", history_ms=0)
        if retention:
            one.call("channel.set", channel="bench", **retention)
        write(one, count, value_of)
        with one.connect(timeout_s=PURGE_MS / 1000 + 30) as connection:
            assert connection.call("channel.purge", channel="bench", timeout_ms=PURGE_MS)["done"]

    return create


# What has happened to a channel, and the function that creates it.
CHANNELS = {
    None: uncompacted,
    "a purge that rewrote every batch": purged(purge_few, tombstone_ms=0),
    "nine in ten became tombstones": purged(thin_out),
}


def with_restarts(one, runs, write):
    for _ in range(runs):
        write(one)
        one.restart()


def folder_bytes(folder):
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def settle(one, quiet_s):
    """Until no list has gone for so long. Gives the longest that a call waited for the engine meanwhile, in ms."""
    gone, since, longest_s = None, time.monotonic(), 0
    with one.connect(validate=False) as connection:
        while (asked := time.monotonic()) < since + quiet_s:
            lists = connection.call("system.stats")["compaction"]["lists"]
            longest_s = max(longest_s, time.monotonic() - asked)
            if lists != gone:
                gone, since = lists, asked
            time.sleep(LOOK_S)
    return longest_s * 1000


def kubo_bytes(node, one):
    """After `ipfs repo gc`."""
    ptwop.wait_until(lambda: one.call("system.info")["outbox"] == 0, timeout_s=300)
    node.rpc("repo/gc")
    return json.loads(node.rpc("repo/stat"))["RepoSize"]
