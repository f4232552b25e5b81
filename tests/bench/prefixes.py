"""What clients that each wait for their own prefix of a `kv` channel add to the cost of other writes."""

import contextlib
import json
import time

from daemon import Connection, Daemon
from growth import require
from meter import Figure, cost_of, cpu_s
from page import Table
from sensors import CALL_LIMIT_S, call

CLIENTS, SKIPPED_WRITES = 500, 1_000
ROUNDS = 5
WAIT_MS = 60_000  # the longest long poll
CHANNEL = "mirrors"


class Client:
    """Long-polls the change feed for one prefix."""

    def __init__(self, connection: Connection, prefix: str) -> None:
        self.connection, self.prefix = connection, prefix
        self.at = connection.call("channel.changes", channel=CHANNEL, prefix=prefix, since="now")["at"]

    def wait(self) -> None:
        params = {"channel": CHANNEL, "prefix": self.prefix, "since": self.at, "wait_ms": WAIT_MS}
        self.connection.send(json.dumps({"jsonrpc": "2.0", "id": 0, "method": "channel.changes", "params": params}).encode() + b"\n")

    def receive(self) -> list[str]:
        """Returns the next changed keys."""
        while True:
            page = self.connection.read_reply()["result"]
            self.at = page["at"]
            if page["changes"]:
                return [change["key"] for change in page["changes"]]
            self.wait()


def measure(daemon: Daemon, table: Table, scale: int) -> None:
    count, skipped = CLIENTS // scale, SKIPPED_WRITES // scale
    call(daemon, "channel.create", name=CHANNEL, type="kv")
    with contextlib.ExitStack() as stack:
        writer, *connections = (stack.enter_context(daemon.connect(validate=False, timeout_s=CALL_LIMIT_S)) for _ in range(1 + count))

        def write_cost() -> Figure:
            rounds = [range(first, skipped, ROUNDS) for first in range(ROUNDS)]
            return cost_of(daemon, lambda number: writer.call("kv.put", channel=CHANNEL, key=f"other/{number}", value=number), rounds)

        def start_waiting() -> None:
            for client in clients:
                client.wait()
            time.sleep(1)

        def waking_cost() -> Figure:
            before = cpu_s(daemon)
            writer.call("kv.batch", channel=CHANNEL, ops=[{"put": {"key": client.prefix, "value": 1}} for client in clients])
            for client in clients:
                require(client.receive() == [client.prefix], f"the client of {client.prefix} received other changes")
            return Figure((cpu_s(daemon) - before) * 1000, "ms")

        alone = write_cost()
        clients = [Client(connection, f"client/{number}/") for number, connection in enumerate(connections)]
        start_waiting()
        at_once = waking_cost()
        start_waiting()
        beside, later = write_cost(), waking_cost()
    for what, ours, base in (
        (f"CPU time of a `kv.put`, with 0; {count} clients that wait for other prefixes", beside, alone),
        (f"CPU time to wake them all, after 0; {skipped:,} such writes", later, at_once),
    ):
        table.add(what, f"{base}; {ours}", "", f"{ours.value / base.value:.2f}×", "≤ 2×", ours.value <= 2 * base.value)
