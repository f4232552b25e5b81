"""Sends requests to a daemon at a fixed rate, and measures how long each waits.

A request is sent when it is due, even if earlier ones have no response yet, and its latency counts from then. So a stall
of one second shows in every request of that second, and not only in one.
"""

import contextlib
import dataclasses
import itertools
import json
import math
import multiprocessing
import threading
import time
from collections.abc import Iterator
from multiprocessing.connection import Connection as Pipe

from daemon import Daemon

LIMIT_S = 3_600  # for any one response


@dataclasses.dataclass
class Latencies:
    seconds: list[float] = dataclasses.field(default_factory=list)  # of all requests, also the failed ones
    errors: list[str] = dataclasses.field(default_factory=list)  # the kind of each error
    longest_cpu_s: float = 0  # the most CPU time that the daemon used while one request waited

    def percentile_ms(self, percent: int) -> float:
        """By nearest rank."""
        return sorted(self.seconds)[math.ceil(len(self.seconds) * percent / 100) - 1] * 1000

    def __str__(self) -> str:
        figures = "; ".join(f"{self.percentile_ms(percent):,.1f}" for percent in (50, 99, 100))
        return f"{figures} ms of {len(self.seconds):,} requests"


def probe(daemon: Daemon, method: str, params: dict, per_s: int, parent: Pipe) -> None:
    """Reports its start to `parent`, which later sends the time to stop. Then sends it the Latencies of the requests due by then."""
    found = Latencies()
    cpu_at_send: dict[int, float] = {}
    unanswered = threading.Semaphore(0)
    with daemon.connect(validate=False, timeout_s=LIMIT_S) as connection:
        started = time.monotonic()

        def send() -> None:
            end = math.inf
            try:
                for number in itertools.count():
                    due = started + number / per_s
                    time.sleep(max(0, due - time.monotonic()))
                    if parent.poll():
                        end = parent.recv()
                    if due > end:
                        return
                    cpu_at_send[number] = daemon.cpu_seconds()
                    connection.send(json.dumps({"jsonrpc": "2.0", "id": number, "method": method, "params": params}).encode() + b"\n")
                    unanswered.release()
            finally:
                unanswered.release()  # With no request in flight, this ends the loop below.

        parent.send("started")
        threading.Thread(target=send, daemon=True).start()
        while unanswered.acquire() and cpu_at_send:
            reply = connection.read_reply()
            found.seconds.append(time.monotonic() - started - reply["id"] / per_s)
            found.longest_cpu_s = max(found.longest_cpu_s, daemon.cpu_seconds() - cpu_at_send.pop(reply["id"]))
            if "error" in reply:
                found.errors.append(reply["error"]["data"]["kind"])
    parent.send(found)


@contextlib.contextmanager
def running(daemon: Daemon, requests: dict[str, dict], per_s: int) -> Iterator[dict[str, Latencies]]:
    """Probes with each method and its parameters during the block. The result is filled when the block ends.

    Each method has its own connection and process, so that neither another method nor the benchmark's work delays it.
    """
    found: dict[str, Latencies] = {}
    pipes = {}
    with contextlib.ExitStack() as stack:
        for method, params in requests.items():
            pipes[method], theirs = multiprocessing.Pipe()
            process = multiprocessing.get_context("fork").Process(target=probe, args=(daemon, method, params, per_s, theirs))
            process.start()
            stack.callback(process.join)
            stack.callback(process.kill)
            theirs.close()
        for pipe in pipes.values():
            pipe.recv()
        yield found
        end = time.monotonic()
        for pipe in pipes.values():
            pipe.send(end)
        found.update({method: pipe.recv() for method, pipe in pipes.items()})
