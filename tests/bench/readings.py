"""Small queries on a log of readings, at one size and at a hundred times that size."""

import json
import statistics
import time

SIZES = (50_000, 5_000_000)
SENSORS, RECENT, CHUNK, REPEATS = 100, 3_600, 100_000, 51


def load(daemon, channel, count):
    for first in range(0, count, CHUNK):
        rows = (json.dumps({"sensor": f"s{n % SENSORS}", "celsius": n % 40}) for n in range(first, min(count, first + CHUNK)))
        daemon.ctl("load", channel, "-", "--label", first, stdin="\n".join(rows), timeout_s=600).check_returncode()


def measure(daemon, sizes):
    """Returns {query: [the median in seconds for each size]}."""
    for size in sizes:
        daemon.call("channel.create", name=f"log{size}", type="log")
        daemon.call("log.index", channel=f"log{size}", path="/sensor")
        daemon.call("log.add", channel=f"log{size}", value={"sensor": "silent", "celsius": 7})
        load(daemon, f"log{size}", size)
    time.sleep(1)
    since_ms = time.time_ns() // 1_000_000
    for size in sizes:
        load(daemon, f"log{size}", RECENT)
    queries = {
        f"the last hour ({RECENT:,} readings)": (f'SELECT count("/celsius") FROM %s WHERE time_ms >= {since_ms}', RECENT),
        "the latest reading of one sensor": ("""SELECT "/celsius" FROM %s WHERE "/sensor" = 'silent' ORDER BY time_ms DESC LIMIT 1""", 7),
    }
    with daemon.connect(validate=False) as connection:

        def seconds(size, sql, expected):
            started = time.monotonic()
            assert connection.call("query.run", sql=sql % f"log{size}")["rows"] == [[expected]]
            return time.monotonic() - started

        rounds = {what: [[seconds(size, *query) for size in sizes] for _ in range(REPEATS)] for what, query in queries.items()}
    return {what: [statistics.median(times) for times in zip(*found)] for what, found in rounds.items()}
