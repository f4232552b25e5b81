"""A machine with a real systemd, for tests: Debian booted in namespaces of its own, with our programs installed.

Its root is made once, from Debian's packages, and kept in the cache; what a test changes goes with the machine. It has a
loopback of its own and no other network.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import time
import unittest

import debian_root
from daemon import BUILD, PATIENCE_S, PTWOPCTL, PTWOPD, wait_until

RELEASE = "trixie"  # newer systemds enforce more: SocketBindDeny=, credentials with an access control list
PACKAGES = "systemd,systemd-sysv,libbpf1,dbus,libpam-systemd,adduser,procps,sudo"

# Without --register=no and --keep-unit nspawn wants the host's D-Bus; without a tmpfs on /run it refuses to clean up there;
# without bpf IPAddressDeny= and SocketBindDeny= are silently not in force, without @memlock no memory can be locked.
BOOT = """
mount -t cgroup2 none /sys/fs/cgroup && mount -t tmpfs none /run && mkdir -p "/sys/fs/cgroup/$1" &&
mount -t tmpfs -o mode=755 none "$2" && mkdir "$2/upper" "$2/work" "$2/root" &&
mount -t overlay -o "lowerdir=$3:$4,upperdir=$2/upper,workdir=$2/work" none "$2/root" &&
(echo 0 >"/sys/fs/cgroup/$1/cgroup.procs" && exec systemd-nspawn -q -D "$2/root" --boot --private-network --register=no \
  --keep-unit --console=pipe --capability=CAP_BPF --system-call-filter="bpf @memlock")
exit $?
"""


def cached_root(release=RELEASE, packages=PACKAGES):
    """Debian's own files, made when first asked for. Skips where the machine cannot make or boot them."""
    if not shutil.which("systemd-nspawn"):
        raise unittest.SkipTest("systemd-nspawn is not installed (scripts/packages.txt)")
    return debian_root.cached(release, packages)


def install_into(folder, root=None):
    """Our programs, pages and units as `meson install` puts them, and the libraries that the root lacks."""
    root = root or cached_root()
    subprocess.run(["meson", "install", "-C", BUILD, "--no-rebuild", "--quiet", "--destdir", folder], check=True, capture_output=True)
    for line in subprocess.run(["ldd", PTWOPD, PTWOPCTL], check=True, capture_output=True, text=True).stdout.splitlines():
        if " => /" not in line:
            continue
        library = pathlib.Path(line.partition(" => ")[2].split(" (")[0])
        place = library.parent.resolve().relative_to("/")  # /lib is a link
        if not (root / place / library.name).exists():
            (folder / place).mkdir(parents=True, exist_ok=True)
            shutil.copy(library, folder / place)


def children_of(pid):
    listed = pathlib.Path(f"/proc/{pid}/task/{pid}/children")
    with contextlib.suppress(OSError):
        for child in listed.read_text().split():
            yield int(child)
            yield from children_of(int(child))


def first_process_below(pid):
    """The systemd that is number 1 in its own world, by the number that it has here; None while there is none."""
    for child in children_of(pid):
        with contextlib.suppress(OSError):
            status = dict(line.split(":\t", 1) for line in pathlib.Path(f"/proc/{child}/status").read_text().splitlines())
            if status["Name"] == "systemd" and status["NSpid"].endswith("\t1"):
                return child
    return None


class Machine:
    """Booted, with what `programs` has over `root`; `run` executes in it. Ends with `stop`."""

    def __init__(self, folder, programs, root=None):
        self.group = f"ptwop-test-{os.getpid()}"
        place = folder / "machine"
        place.mkdir()
        self.log = folder / "console"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [
                    "unshare",
                    "--mount",
                    "--pid",
                    "--fork",
                    "--kill-child",
                    "--mount-proc",
                    "sh",
                    "-c",
                    BOOT,
                    "sh",
                    self.group,
                    place,
                    programs,
                    root or cached_root(),
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        try:
            self.pid = self._find_systemd()
            subprocess.run(self.enter("systemctl", "is-system-running", "--wait"), capture_output=True, timeout=PATIENCE_S)
        except BaseException:
            self.stop()
            raise

    def _find_systemd(self):
        def find():
            if self.process.poll() is not None:
                raise unittest.SkipTest(f"no systemd can be booted here: {self.log.read_text(errors='replace')[-300:]}")
            pid = first_process_below(self.process.pid)
            return pid if pid and pathlib.Path(f"/proc/{pid}/root/run/systemd/private").exists() else None

        return wait_until(find, interval_s=0.05)

    def file(self, path):
        """A file of the machine, seen from here."""
        return pathlib.Path(f"/proc/{self.pid}/root{path}")

    def enter(self, *command):
        """What runs a command there, as a root who came in from outside."""
        return ["nsenter", "-t", str(self.pid), "-m", "-u", "-i", "-n", "-p", *command]

    def run(self, command, user="root", check=True, stdin=None):
        """A shell's command line there, as a unit of its own; the finished process."""
        done = subprocess.run(
            self.enter("systemd-run", "-q", "--pipe", "--wait", f"--uid={user}", "sh", "-c", command),
            input=stdin,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )
        if check and done.returncode:
            raise AssertionError(f"{command}: {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    def stop(self):
        self.process.kill()  # and with it all that runs in there
        self.process.wait()
        # Empty as soon as the kernel has ended them.
        remove = 'mount -t cgroup2 none /sys/fs/cgroup && cd /sys/fs/cgroup && find "$0" -depth -type d -exec rmdir {} +'
        for _ in range(50):
            if not subprocess.run(["unshare", "--mount", "sh", "-c", remove, self.group], capture_output=True).returncode:
                break
            time.sleep(0.1)
