"""A `raft` channel compared with etcd."""

import time

import generator
from daemon import wait_until

KEYS = 10_000  # and ten times as many
CLIENTS = 256


def beside_etcd(ours, etcd, rounds, scale):
    """Yields (keys, figures of single puts, of single gets, of concurrent puts). Requests choose among the stored keys at random."""
    both = ours, etcd
    for keys in (KEYS // scale, 10 * KEYS // scale):
        for cluster in both:
            generator.run(cluster, keys, op="put", clients=CLIENTS)
        yield (
            keys,
            generator.compare(both, rounds, 300 // scale, op="put", keys=keys),
            generator.compare(both, rounds, 300 // scale, op="get", keys=keys),
            generator.compare(both, rounds, 10_000 // scale, op="put", keys=keys, clients=CLIENTS),
        )


def failover_s(ours):
    """The time from killing the leader until a follower's write succeeds. Restarts the killed daemon."""
    leader, follower = ours.leader(), ours.follower()
    with follower.connect(validate=False, timeout_s=60) as connection:
        connection.call("raft.put", channel=ours.channel, key="failover", value="before")
        started = time.perf_counter()  # The followers notice the kill while the process is still ending.
        leader.kill()
        connection.call("raft.put", channel=ours.channel, key="failover", value="after", timeout_ms=60_000)
        taken = time.perf_counter() - started
    leader.start()
    wait_until(lambda: leader.call("raft.get", channel=ours.channel, key="failover", timeout_ms=20_000)["value"] == "after")
    return taken
