"""Damages the files of a data folder, and reads what a daemon says about that."""

import os
import subprocess

from daemon import PATIENCE_S, PTWOPCTL, RpcError, wait_until

PAGE = 4096


def used_size(path):
    """The size of a file, without the zeros that pad an open log."""
    return len(path.read_bytes().rstrip(b"\0"))


def flip(path, share, bit=2):
    with open(path, "r+b") as file:
        at = int(used_size(path) * share)
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, at)[0] ^ 1 << bit]), at)


def zero(path, share):
    with open(path, "r+b") as file:
        at = int(used_size(path) * share) // PAGE * PAGE
        os.pwrite(file.fileno(), bytes(min(PAGE, path.stat().st_size - at)), at)


def truncate(path, share):
    os.truncate(path, int(used_size(path) * share))


def by_size(daemon, pattern):
    """The matching files of the database, the largest first."""
    return sorted((daemon.data / "rocksdb").glob(pattern), key=used_size, reverse=True)


def health(daemon):
    """The result of system.health, or None while the daemon starts or restarts."""
    try:
        return daemon.call("system.health")
    except OSError:
        return None
    except RpcError as error:
        if error.data["kind"] in ("starting", "shutting_down"):
            return None
        raise


def problems(daemon):
    """The kinds of the daemon's problems."""
    return {problem["kind"] for problem in wait_until(lambda: health(daemon))["problems"]}


def repair_stopped(daemon):
    """Runs `ptwopctl repair DIR` with the daemon's own Kubo, and returns its report."""
    environment = daemon.process_environment() | {"PTWOP_KUBO": daemon.kubo.api if daemon.kubo else "none"}
    done = subprocess.run([PTWOPCTL, "repair", daemon.data], env=environment, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == 0, done.stderr
    return done.stdout


def repair(daemon):
    """Repairs a damaged daemon, and returns the outcome as system.health has it."""
    assert daemon.call("system.repair")["rebuilding"]
    return wait_until(lambda: (now := health(daemon)) and not now["repair"]["running"] and now["repair"])
