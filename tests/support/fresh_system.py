"""A minimal Debian with one ordinary user, who has sudo and reaches the same package registries as this machine.

The system has its own mount and process namespaces and shares this machine's network. Its changes are kept in memory. Its
first process waits on a pipe from the test, so the kernel removes its processes and mounts however the test ends.
"""

import contextlib
import os
import pathlib
import pty
import secrets
import shutil
import subprocess
import unittest

import debian_root
from daemon import PATIENCE_S

RELEASES = {"12": "bookworm", "13": "trixie"}
QUESTION = "Install them? [Y/n] "
USER, UID = "newcomer", 1000
HOME = f"/home/{USER}"
SHARED = "/mnt/shared"
PROXY_VARIABLES = ("http_proxy", "https_proxy", "no_proxy", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")
REGISTRY_VARIABLES = (
    *PROXY_VARIABLES,
    "PIP_INDEX_URL",
    "PIP_EXTRA_INDEX_URL",
    "PIP_TRUSTED_HOST",
    "PIP_DEFAULT_TIMEOUT",
    "GOPROXY",
    "GOSUMDB",
)

# Arguments: an empty folder, the overlay's lower folders, a folder to share.
START = f"""
set -e
mount -t tmpfs -o mode=755 none "$1"
cd "$1"
mkdir upper work root
mount -t overlay -o "lowerdir=$2,upperdir=upper,workdir=work" none root
cd root
mkdir -p old .{SHARED}
mount -t proc none proc
mount -t sysfs -o ro none sys
mount --bind /dev/pts dev/pts
mount --bind -o ro "$3" .{SHARED}
pivot_root . old
umount --lazy /old
echo ready
read -r _
"""
ADD_USER = f"""
set -e
chmod 1777 /tmp /var/tmp /dev/shm
useradd --uid {UID} --groups sudo --shell /bin/bash {USER}
chpasswd
install -d {HOME}
chown -R {USER}: {HOME} "$@"
if command -v update-ca-certificates; then update-ca-certificates; fi
"""


class Terminal:
    """A command on a terminal of its own. Its output is copied to standard output."""

    def __init__(self, command, answers):
        """`answers` maps each prompt to the line that is typed in reply."""
        self.answers = answers
        self.screen = ""
        self.descriptor, other_end = pty.openpty()
        self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=other_end, stdout=other_end, stderr=other_end)
        os.close(other_end)

    def read(self):
        """Waits for more output and answers a prompt at its end. Returns false once the command has closed the terminal."""
        data = b""
        with contextlib.suppress(OSError):
            data = os.read(self.descriptor, 65536)
        text = data.decode(errors="replace").replace("\r", "")
        print(text, end="", flush=True)
        self.screen += text
        for prompt, answer in self.answers.items():
            if text and self.screen.endswith(prompt):
                self.type(answer + "\n")
        return bool(data)

    def type(self, text):
        os.write(self.descriptor, text.encode())

    def wait_for(self, text):
        while text not in self.screen:
            assert self.read(), f"the command ended with {self.process.wait()} before it printed {text!r}"

    def finish(self):
        """Reads the remaining output and returns the exit code."""
        while self.read():
            pass
        os.close(self.descriptor)
        return self.process.wait()


class FreshSystem:
    """Add files under `path()`, then call `start`. `stop` ends everything that runs in it."""

    PACKAGES = "sudo"

    def __init__(self, folder, release, pins=""):
        self.root = debian_root.cached(RELEASES[release], self.PACKAGES, pins)
        self.folder = folder
        self.shared = folder / "empty"  # mounted read-only at SHARED
        self.password = secrets.token_hex(8)
        self.environment = {"HOME": HOME, "USER": USER, "PATH": "/usr/local/bin:/usr/bin:/bin", "TERM": "xterm"}
        self._copy_registry_settings()

    def path(self, inside):
        """Where to put a file, before `start`, so that the system has it at the path `inside`."""
        path = self.folder / "files" / str(inside).lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    def clone(self, repository):
        """Puts the repository's last commit at the same path in the system."""
        subprocess.run(["git", "clone", "--quiet", "--no-local", repository, self.path(repository)], check=True)

    def _copy_registry_settings(self):
        config = pathlib.Path(os.environ.get("XDG_CONFIG_HOME") or pathlib.Path.home() / ".config")
        files = {name: name for name in ("/etc/hosts", "/etc/resolv.conf", "/etc/pip.conf")}
        files |= {path: path for path in pathlib.Path("/usr/local/share/ca-certificates").rglob("*.crt")}
        files[config / "pip/pip.conf"] = f"{HOME}/.config/pip/pip.conf"
        files[config / "go/env"] = f"{HOME}/.config/go/env"
        for source, inside in files.items():
            if os.path.exists(source):
                shutil.copyfile(source, self.path(inside))
        self.path("/etc/apt/apt.conf.d/99host").write_text(debian_root.apt_options())
        self.path("/etc/sudoers.d/proxy").write_text(f'Defaults env_keep += "{" ".join(PROXY_VARIABLES)}"\n')
        self.environment |= {name: os.environ[name] for name in REGISTRY_VARIABLES if name in os.environ}

    def share_compiler_cache(self):
        """Lets the system read this machine's compiler cache, if there is one. Call it before `start`."""
        cache = shutil.which("ccache") and debian_root.output_of("ccache", "--get-config", "cache_dir").strip()
        if not cache or not os.path.isdir(cache):
            return
        self.shared = cache
        self.environment |= {"CCACHE_DIR": SHARED, "CCACHE_READONLY": "1", "CCACHE_NOSTATS": "1", "CCACHE_TEMPDIR": "/tmp/ccache"}
        # The locale is part of ccache's keys.
        self.environment |= {name: os.environ[name] for name in ("LANG", "LC_ALL", "LC_CTYPE", "LC_MESSAGES") if name in os.environ}

    def start(self, owned):
        """Gives the folder `owned` to the user."""
        for name in ("mounts", "empty"):
            (self.folder / name).mkdir()
        self.process = subprocess.Popen(
            [
                "unshare",
                "--mount",
                "--pid",
                "--fork",
                "--kill-child",
                "bash",
                "-c",
                START,
                "bash",
                self.folder / "mounts",
                f"{self.folder}/files:{self.root}",
                self.shared,
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        if (line := self.process.stdout.readline()) != "ready\n":
            self.stop()
            raise unittest.SkipTest(f"this machine does not allow the namespaces or mounts of the test: {line.strip()}")
        subprocess.run(self._enter("sh", "-c", ADD_USER, "sh", owned), input=f"{USER}:{self.password}\n", text=True, check=True)

    def stop(self):
        self.process.communicate()

    def _enter(self, *command):
        namespaces = f"/proc/{self.process.pid}/ns"
        # nsenter stays as the command's parent, and must outlive a Ctrl-C to report the command's exit code.
        return [
            "env",
            "--ignore-signal=INT",
            "nsenter",
            f"--mount={namespaces}/mnt",
            f"--pid={namespaces}/pid_for_children",
            "/usr/bin/env",
            "--default-signal=INT",
            "-i",
            "PATH=/usr/sbin:/usr/bin",
            *map(str, command),
        ]

    def as_user(self, line, folder):
        """The program and arguments that run a shell command as the user."""
        return self._enter(
            "setpriv",
            "--reuid",
            USER,
            "--regid",
            USER,
            "--init-groups",
            "env",
            "--chdir",
            folder,
            *(f"{name}={value}" for name, value in self.environment.items()),
            "bash",
            "-c",
            line,
        )

    def run(self, line, folder):
        """Runs a shell command as the user and returns its output."""
        return subprocess.run(
            self.as_user(line, folder), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True, timeout=PATIENCE_S
        ).stdout

    def terminal(self, line, folder):
        """Starts a shell command as the user on a terminal. The prompts of sudo and scripts/setup are answered."""
        return Terminal(self.as_user(line, folder), {f"password for {USER}: ": self.password, QUESTION: "y"})
