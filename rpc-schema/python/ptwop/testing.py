"""Temporary daemons for a program's tests. They need neither Kubo nor a network."""

import atexit
import contextlib
import os
import shutil
import subprocess
import tempfile
import time
from typing import Any, Self

from ptwop import _pacing
from ptwop.client import Client
from ptwop.wire import Disconnected

__all__ = ["Daemon", "Pair", "start_daemon", "start_pair"]

LIMIT_S = 60  # For a daemon to start, and to update its tables.
SOCKET_BYTES_MAX = 107
SYNC_ROUNDS_MAX = 100
# Runs the daemon $1 in the folder $2 until standard input has a line or ends, as it does if the test is killed.
# Then prints the end of the log, and deletes the folder. The Node and Go clients have the same script.
SUPERVISOR = """
exec 3<&0
TMPDIR=$2 "$1" --config /dev/null --kubo none --data "$2/data" --socket "$2/rpc.sock" >"$2/log" 2>&1 3<&- &
daemon=$!
trap '' HUP INT TERM
{ read -r _ <&3; kill -KILL $daemon; } &
wait $daemon
status=$?
kill -KILL $!
wait
tail -c 4000 "$2/log"
rm -rf "$2"
exit $status
"""


class Daemon(Client):
    """A client of a temporary daemon. `start_daemon` returns one."""

    socket: str
    """The path of the daemon's socket, for SQL drivers and other clients."""

    def __init__(self, program: str, folder: str) -> None:
        self.socket, self._folder, self._owner = f"{folder}/rpc.sock", folder, os.getpid()
        super().__init__(self.socket)
        try:
            self._supervisor = subprocess.Popen(
                ["/bin/sh", "-c", SUPERVISOR, "ptwop-test", program, folder],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                env={name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ},
                start_new_session=True,  # It must outlive a signal to the test's process group.
            )
        except OSError:
            os.rmdir(folder)
            raise
        self._is_closed, self._log = False, b""
        atexit.register(self.close)

    def close(self) -> None:
        """Stops the daemon and deletes its data. In a forked child, it only closes the connections."""
        super().close()
        if not self._is_closed and os.getpid() == self._owner:
            self._is_closed = True
            atexit.unregister(self.close)
            _pacing.SOCKETS.discard(self.socket)
            self._log = self._supervisor.communicate(b"\n")[0]  # A line, because a forked child may keep the pipe open.

    def _wait_until_ready(self, program: str) -> None:
        deadline = time.monotonic() + LIMIT_S
        while (code := self._supervisor.poll()) is None and time.monotonic() < deadline:
            with contextlib.suppress(Disconnected), Client(self.socket, timeout_s=1) as probe:
                if os.path.exists(self.socket) and probe.system.ready()["ready"]:
                    return
            time.sleep(0.01)
        self.close()
        why = f"was not ready after {LIMIT_S} s" if code is None else f"exited with code {code} while starting"
        raise RuntimeError(f"{program} {why}. Its log:\n{self._log.decode(errors='replace')}")


class Pair:
    """Two devices that share a channel, and exchange data only in `sync`. `start_pair` returns one.

    Of two writes that this process makes one after the other, the later one wins.
    """

    def __init__(self, a: Daemon, b: Daemon, channel: str) -> None:
        self.a, self.b, self._channel = a, b, channel
        _pacing.SOCKETS.update((a.socket, b.socket))

    def sync(self) -> None:
        """Returns once both devices show all writes of both, and the resulting conflicts."""
        for _ in range(SYNC_ROUNDS_MAX):  # A merge can make a daemon write, as when it joins duplicate rows.
            if self._carry(self.a, self.b) + self._carry(self.b, self.a) == 0:
                return
        raise RuntimeError(f"The devices still differ after {SYNC_ROUNDS_MAX} exchanges. Stop writing before you sync.")

    def close(self) -> None:
        """Stops both daemons and deletes their data."""
        self.a.close()
        self.b.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _carry(self, source: Daemon, target: Daemon) -> int:
        """Returns the number of batches that the target lacked."""
        if "tables" in source.channel.info(self._channel)["features"]:
            source.sql.query(self._channel, "SELECT 1", timeout_ms=LIMIT_S * 1000)  # Waits for the daemon's own writes.
        file = f"{source._folder}/sync.car"
        source.channel.export(self._channel, file)
        imported = target.call("channel.import", {"from": file, "name": self._channel})
        return int(imported["taken"])


def start_daemon() -> Daemon:
    """Starts an empty daemon: the program `$PTWOPD`, or else `ptwopd` on the PATH.

    Raises RuntimeError if it is missing or does not start.
    """
    name = os.environ.get("PTWOPD") or "ptwopd"
    program = shutil.which(name)
    if not program:
        raise RuntimeError(f"The program {name} was not found. Put ptwopd on the PATH, or set PTWOPD to its path.")
    parent = tempfile.gettempdir()
    fits = len(os.fsencode(f"{parent}/ptwop-test-0123456789/rpc.sock")) <= SOCKET_BYTES_MAX
    daemon = Daemon(program, tempfile.mkdtemp(prefix="ptwop-test-", dir=parent if fits else "/tmp"))
    try:
        daemon._wait_until_ready(program)
    except BaseException:
        daemon.close()
        raise
    return daemon


def start_pair(name: str, type: str, **options: Any) -> Pair:
    """Starts two daemons. Device `a` creates a channel with these arguments of `channel.create`, and `b` may write to it.

    Raises ValueError for the types `raft` and `sql`.
    """
    if type in ("raft", "sql"):
        raise ValueError(f"A {type} channel cannot be written on two disconnected devices. Create it on one test daemon.")
    with contextlib.ExitStack() as started:
        pair = Pair(started.enter_context(start_daemon()), started.enter_context(start_daemon()), name)
        pair.a.call("channel.create", {"name": name, "type": type, **options})
        pair.a.channel.grant(name, pair.b.identity.show()["id"], "write")
        pair.sync()
        started.pop_all()
    return pair
