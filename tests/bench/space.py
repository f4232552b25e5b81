"""What a channel takes once it has forgotten all that it can."""

import json
import time

import daemon as ptwop

LOOK_S = 5
QUIET_S = 45  # longer than it takes for one list to go
BATCH = 500


def thin_out(one, count, value_of):
    """Writes so many keys, and deletes nine in ten of each batch."""
    with one.connect(validate=False) as connection:
        for first in range(0, count, BATCH):
            ops = [{"put": {"key": f"key-{key:08}", "value": value_of(key)}} for key in range(first, first + BATCH)]
            connection.call("kv.batch", channel="bench", ops=ops)
        for first in range(0, count, BATCH):
            ops = [{"del": {"key": f"key-{key:08}"}} for key in range(first, first + BATCH) if key % 10]
            connection.call("kv.batch", channel="bench", ops=ops)


def folder_bytes(folder):
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def settled_bytes(one, ttl_s):
    """Of the whole data folder, once no list has gone for a while."""
    gone, since = None, 0
    time.sleep(ttl_s / 2)
    while True:
        lists = one.call("system.stats")["compaction"]["lists"]
        if lists != gone:
            gone, since = lists, time.monotonic()
        if time.monotonic() >= since + QUIET_S:
            return folder_bytes(one.data)
        time.sleep(LOOK_S)


def kubo_bytes(node, one):
    """After `ipfs repo gc`."""
    ptwop.wait_until(lambda: one.call("system.info")["outbox"] == 0, timeout_s=300)
    node.rpc("repo/gc")
    return json.loads(node.rpc("repo/stat"))["RepoSize"]
