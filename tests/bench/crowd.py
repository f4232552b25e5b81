"""A local program's read latency while visitors saturate a gateway, and beside unrelated processes that use as much CPU."""

import json
import math
import os
import statistics
import subprocess
import sys
import time

import signed
from daemon import BUILD, Daemon

GET = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "kv.get", "params": ["local", "key"]}).encode() + b"\n"
PAUSE_S = 0.001  # Without it, most reads would fall into the moments in which the daemon is free.
SPIN = """
import sys, time
share, seconds = map(float, sys.argv[1:])
began = time.monotonic()
while (passed := time.monotonic() - began) < seconds:
    if time.process_time() > share * passed:
        time.sleep(0.001)
"""


def p99_us_beside(daemon, commands):
    """Reads one key for as long as the commands run."""
    times = []
    with daemon.connect(validate=False) as connection:
        processes = [subprocess.Popen(command, stdout=subprocess.DEVNULL) for command in commands]
        while processes[0].poll() is None:
            began = time.perf_counter()
            connection.send(GET)
            connection.read_line()
            times.append((time.perf_counter() - began) * 1e6)
            time.sleep(PAUSE_S)
    if any([process.wait() for process in processes]):
        sys.exit(f"{commands[0]} failed")
    return statistics.quantiles(times, n=100, method="inclusive")[-1]


def measure(folder, entries, rounds, connections):
    """Returns the median p99 in microseconds beside the visitors, and beside the unrelated processes."""
    listener, file, figures = folder / "http.sock", folder / "records", []
    with Daemon(folder, extra=["--http", f"unix:{listener}"]) as daemon:

        def cpu_seconds():
            return daemon.cpu_seconds() + os.times().children_user + os.times().children_system

        daemon.call("channel.create", name="local", type="kv")
        daemon.call("kv.put", channel="local", key="key", value="value")
        address = daemon.call("channel.create", name="bench", type="owned", public=True)["address"]
        daemon.call("gateway.open", channel="bench", write=True, **signed.NO_LIMITS)
        visitors = [BUILD / "tests/bench/bench_driver", "loop", "op=relay", "in_order=1", f"http={listener}", f"records={file}"]
        for _ in range(rounds):
            file.write_text("\n".join(signed.records(address, entries)))
            used_s, began = cpu_seconds(), time.monotonic()
            crowded = p99_us_beside(daemon, [[*visitors, f"connections={connections}", f"count={len(entries)}"]])
            seconds = time.monotonic() - began
            cores = (cpu_seconds() - used_s) / seconds
            spin = [sys.executable, "-c", SPIN, str(cores / math.ceil(cores)), str(seconds)]
            figures.append((crowded, p99_us_beside(daemon, [spin] * math.ceil(cores))))
    return [statistics.median(column) for column in zip(*figures)]
