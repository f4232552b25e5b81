"""A daemon under a memory limit.

The kernel enforces the limit if a cgroup can be created below the test's own. Either way, `check_memory` fails if the
daemon's peak resident memory has exceeded it.
"""

import contextlib
import os
import pathlib
import re
import uuid

from daemon import Daemon

# The kind of mount, the controller's name in /proc/self/cgroup, and the files that limit memory and swap.
HIERARCHIES = (("cgroup", "memory", "memory.limit_in_bytes", "memory.swappiness"), ("cgroup2", "", "memory.max", "memory.swap.max"))


def own_cgroups(kind, controller):
    """The folders of this process's cgroup in the mounted hierarchies of that kind."""
    groups = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    paths = [pathlib.PurePath(path) for _, controllers, path in groups if controller in controllers.split(",")]
    for line in pathlib.Path("/proc/self/mountinfo").read_text().splitlines():
        mount, _, source = (part.split() for part in line.partition(" - "))
        if source[0] == kind and (not controller or controller in source[-1].split(",")):
            yield from (pathlib.Path(mount[4]) / path.relative_to(mount[3]) for path in paths if path.is_relative_to(mount[3]))


def create_cgroup(limit_bytes):
    """The folder of a new child of this process's memory cgroup, or None. No existing cgroup is changed."""
    for kind, controller, limit_file, swap_file in HIERARCHIES:
        for parent in own_cgroups(kind, controller):
            group = parent / f"ptwop-test-{uuid.uuid4().hex}"
            try:
                group.mkdir()
            except OSError:
                continue
            # With cgroup2, the file is missing unless the parent delegates the memory controller.
            if os.access(group / limit_file, os.W_OK):
                (group / limit_file).write_text(str(limit_bytes))
                with contextlib.suppress(OSError):
                    (group / swap_file).write_text("0")
                return group
            group.rmdir()
    return None


class LimitedDaemon(Daemon):
    """Call `close` when done: it kills the daemon and removes its cgroup."""

    def __init__(self, folder, limit_bytes, **more):
        super().__init__(folder, **more)
        self.limit_bytes = limit_bytes
        self.cgroup = create_cgroup(limit_bytes)

    def command(self):
        if not self.cgroup:
            return super().command()
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(self.cgroup / "cgroup.procs"), *super().command()]

    def close(self):
        self.kill()
        if self.cgroup:
            self.cgroup.rmdir()

    def peak_bytes(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) << 10

    def check_memory(self):
        assert self.running(), f"ptwopd ended with {self.process.returncode} (-9: out of memory):\n{self.log_tail(1000)}"
        assert self.peak_bytes() <= self.limit_bytes, f"ptwopd took {self.peak_bytes() >> 20} MiB"
