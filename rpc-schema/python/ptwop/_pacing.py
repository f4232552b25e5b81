"""Spaces out this process's writes to the daemons of a test pair, so that the later call wins.

Disconnected daemons order their writes by the millisecond. Each write also advances its daemon's
clock by up to a quarter of one. So every write gets a millisecond of its own before its call returns.
The pause belongs to the socket, because SQL drivers open their own connections.
"""

import os
import threading
from time import sleep  # By name, because tests often replace `time.sleep`.

SOCKETS: set[str] = set()
"""The sockets of the open pairs."""

_locks: dict[int, threading.RLock] = {}  # By process, because a lock held during a fork stays held in the child.


def pause() -> None:
    """Blocks for a millisecond, in turn with other threads."""
    with _locks.setdefault(os.getpid(), threading.RLock()):
        sleep(0.001)
