"""Small statements through Python's DB-API, and pages of Django's admin, on our channels and on PostgreSQL."""

import contextlib
import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile

from daemon import REPO, wait_until

SIZES = (10_000, 100_000)
KINDS = ("sql", "tables")
GOAL = 1.5
PSYCOPG = ("psycopg==3.3.11", "psycopg-binary==3.3.11")
USERS = (2_000, 20_000)
PAGE_GOAL = 1
DJANGO = "django==5.2.20"


def programs():
    """Returns the folder of PostgreSQL's server programs, or None. Debian keeps them off the PATH."""
    found = shutil.which("initdb") or max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    return found and pathlib.Path(found).resolve().parent


@contextlib.contextmanager
def cluster(parent):
    """Runs a private cluster in a new folder under `parent`, on a Unix socket only. Yields its connection string."""
    with tempfile.TemporaryDirectory(prefix="ptwop-postgres-", dir=parent.resolve()) as folder:
        options = {"cwd": folder, "env": {}, "stdin": subprocess.DEVNULL}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            user = pwd.getpwnam("nobody")
            os.chown(folder, user.pw_uid, user.pw_gid)
            options |= {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
        initdb = [programs() / "initdb", "-D", "data", "--username=bench", "--auth=trust", "--no-locale", "--encoding=UTF8"]
        subprocess.run(initdb, stdout=subprocess.DEVNULL, check=True, **options)
        settings = ["--listen_addresses=", f"--unix_socket_directories={folder}", "--fsync=on", "--synchronous_commit=on"]
        settings.append("--timezone=UTC")  # Otherwise Django sets it on each connection.
        log = pathlib.Path(folder, "log")
        with log.open("wb") as file:
            server = subprocess.Popen([programs() / "postgres", "-D", "data", *settings], stderr=file, **options)
        try:
            wait_until(lambda: server.poll() is not None or "ready to accept connections" in log.read_text())
            if server.poll() is not None:
                raise RuntimeError(f"PostgreSQL did not start: {log.read_text()}")
            yield f"host='{folder}' user=bench dbname=postgres"
        finally:
            server.send_signal(signal.SIGINT)
            server.wait()


def measure(python, daemons, address, rows, rounds, scale):
    """Returns {what: [the median microseconds on each daemon's channel `bench`, and then on PostgreSQL]}."""
    return run_client(python, "postgres_client.py", daemons, rows, rounds, 2_000 // scale, 300 // scale, address)


def measure_pages(python, daemons, address, users, rounds, scale):
    """Like `measure`, for pages of Django's admin."""
    return run_client(python, "admin_client.py", daemons, users, rounds, 10 // scale, 50 // scale, address)


def measure_copy(python: str, parent: pathlib.Path, rounds: int, file: pathlib.Path) -> list[float]:
    """Returns the median microseconds of a read by key from `file`, which `dump --sqlite` made, and from a new cluster under `parent`."""
    with cluster(parent) as address:
        return run_client(python, "copy_client.py", (), file, rounds, 2_000, address)


def run_client(python, program, daemons, *arguments):
    command = [python, REPO / "tests/bench" / program, *map(str, arguments), *(daemon.socket_path for daemon in daemons)]
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PG", "PTWOP_"))}
    return json.loads(subprocess.check_output(command, env=environment | {"PYTHONPATH": str(REPO / "rpc-schema/python")}))
