"""Observes the commands that ptwopctl runs."""

import contextlib
import os
import select
import signal
from pathlib import Path

from daemon import wait_until


class Observed:
    """The process whose id a command writes to `file`. It is killed when the test ends."""

    def __init__(self, case, file):
        wait_until(lambda: file.exists() and file.read_text().endswith("\n"))
        self.pid = int(file.read_text())
        file.unlink()
        self._fd = os.pidfd_open(self.pid)
        case.addCleanup(os.close, self._fd)
        case.addCleanup(self.kill)

    def running(self):
        return not select.select([self._fd], [], [], 0)[0]

    def wait(self):
        wait_until(lambda: not self.running())

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(self._fd, signal.SIGKILL)

    def stopped(self):
        return Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()[0] == "T"


def children(pid):
    """The ids of a process's children, including zombies."""
    found = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            if int(stat.read_text().rpartition(")")[2].split()[1]) == pid:
                found.append(int(stat.parent.name))
    return found
