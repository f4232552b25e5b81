"""Measures `ptwopctl load` and `dump`, beside the sqlite3 shell on the same file."""

import json
import pathlib
import random
import subprocess
import sys
import time
from typing import NamedTuple

from daemon import PTWOPCTL

ROWS = 1_000_000
RATE_GOAL = 50_000
MEMORY_GOAL = 1.2  # of the peak at a tenth of the size

# For each channel type: the flags of `load`, and the table that holds the same data in SQLite.
KEYED = "(email TEXT PRIMARY KEY, name TEXT, city TEXT, visits INTEGER, score REAL)"
KINDS = {
    "kv": (["--key", "email"], KEYED),
    "doc": (["--key", "email"], KEYED),
    "log": ([], KEYED.replace(" PRIMARY KEY", "")),
    "count": (["--key", "email", "--value", "visits"], KEYED),
}


class Run(NamedTuple):
    per_s: float
    mebibytes: float


def write_csv(path: pathlib.Path, rows: int) -> None:
    """Rows of about 65 bytes, whose keys are unique and in random order."""
    chance = random.Random(rows)
    with path.open("w") as file:
        file.write("email,name,city,visits,score\n")
        for number in range(rows):
            file.write(
                f"{chance.getrandbits(24):06x}.{number}@example.org,Person {chance.getrandbits(32):x},"
                f"City {chance.randrange(500)},{chance.randrange(1000)},{chance.randrange(10_000) / 100}\n"
            )


def timed(command: list[str], rows: int, output: pathlib.Path) -> Run:
    """GNU time reports the peak, because a child of Python starts with its parent's."""
    started = time.monotonic()
    with output.open("wb") as file:
        done = subprocess.run(
            ["/usr/bin/time", "-f", "%M", *command], stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.PIPE, text=True, check=False
        )
    seconds = time.monotonic() - started
    if done.returncode:
        sys.exit(f"{' '.join(command)}: {done.stderr}")
    return Run(rows / seconds, int(done.stderr.split()[-1]) / 1024)


def load_and_dump(socket: pathlib.Path, kind: str, source: pathlib.Path, rows: int) -> tuple[Run, Run]:
    """Fills the empty channel `bench`, and dumps it as JSON Lines."""
    ctl, output = [str(PTWOPCTL), "--socket", str(socket)], source.with_suffix(".out")
    load = timed([*ctl, "load", "bench", str(source), *KINDS[kind][0]], rows, output)
    written = json.loads(output.read_text())["written"]
    dump = timed([*ctl, "dump", "bench"], rows, output)
    with output.open("rb") as file:
        dumped = sum(1 for _ in file)
    if written != rows or dumped != rows:
        sys.exit(f"{kind}: of {rows} rows, {written} were written and {dumped} dumped")
    return load, dump


def sqlite_import(database: pathlib.Path, kind: str, source: pathlib.Path, rows: int) -> Run:
    """One durable transaction, with a page cache of about the daemon's size."""
    commands = ["PRAGMA cache_size=-65536", f"CREATE TABLE t{KINDS[kind][1]}", f".import --csv --skip 1 '{source}' t"]
    return timed(["sqlite3", "-bail", str(database), *commands], rows, source.with_suffix(".out"))
