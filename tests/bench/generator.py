"""Builds the load generator in load/, and runs it against clusters in alternating rounds."""

import collections
import json
import os
import pathlib
import statistics
import subprocess
import sys

from daemon import BUILD, REPO

PROGRAM = BUILD / "tests/bench/load"
VALUE_BYTES = 200


def build(*tags):
    go = subprocess.run([REPO / "scripts/kubo", "--go"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
    subprocess.run(
        [go, "build", "-buildvcs=false", "-tags", ",".join(tags), "-o", PROGRAM, "."],
        cwd=REPO / "tests/bench/load",
        env={**os.environ, "GOTOOLCHAIN": "local", "CGO_ENABLED": "0"},
        check=True,
    )


def cpu_seconds(pids):
    """The CPU time that these processes have used since they started."""
    ticks = 0
    for pid in pids:
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def run(cluster, count, **flags):
    """One round. Adds `cpu_us`, the CPU time of all the cluster's processes per request, to the generator's figures.

    A cluster has `pids`, and `target()`, which returns the flags that aim the generator at its leader."""
    flags = {**cluster.target(), "count": count, "value": VALUE_BYTES, **flags}
    before = cpu_seconds(cluster.pids)
    done = subprocess.run([PROGRAM, *(f"-{name}={value}" for name, value in flags.items())], capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"load {flags}: {done.stderr.strip()}")
    return {**json.loads(done.stdout), "cpu_us": (cpu_seconds(cluster.pids) - before) / count * 1e6}


def compare(clusters, rounds, count, **flags):
    """{figure: [its median for each cluster]}."""
    results = [[run(cluster, count, **flags) for cluster in clusters] for _ in range(rounds)]
    medians = collections.defaultdict(list)
    for of_one_cluster in zip(*results):
        for figure in of_one_cluster[0]:
            medians[figure].append(statistics.median(result[figure] for result in of_one_cluster))
    return medians
