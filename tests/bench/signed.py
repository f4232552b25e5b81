"""Signed records for the benchmarks of `owned` channels."""

import hashlib
import sys
import time

from daemon import REPO, RpcError

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import Author  # noqa: E402

RECORDS_PER_AUTHOR = 10
# The gateway still counts every write against these limits, but refuses none.
NO_LIMITS = dict.fromkeys(("author_rate", "client_rate", "author_bytes", "client_bytes", "total_bytes"), 10**12)


def entries(count, value_of):
    """Returns (author, key, value) for each record. Consecutive records have different authors."""
    authors = [Author(hashlib.sha256(b"%d" % number).digest()) for number in range(count // RECORDS_PER_AUTHOR)]
    return [(author, f"{author.prefix}key-{number:08}", value_of(number)) for number, author in enumerate(authors * RECORDS_PER_AUTHOR)]


def records(address, entries):
    now_ms = int(time.time() * 1000)
    return [author.sign(address, key, value, now_ms) for author, key, value in entries]


def fill(daemon, kind, entries):
    """Creates the channel `bench` and writes the entries, 64 at a time. Returns its address and the last position."""
    address = daemon.call("channel.create", name="bench", type=kind)["address"]
    if kind == "owned":
        calls = [("owned.relay", {"channel": "bench", "record": record}) for record in records(address, entries)]
    else:
        calls = [("kv.put", {"channel": "bench", "key": key, "value": value}) for _, key, value in entries]
    with daemon.connect(validate=False) as connection:
        for outcome in connection.pipeline(calls):
            if isinstance(outcome, RpcError):
                raise outcome
    return address, daemon.call("channel.clock", channel="bench")["at"]
