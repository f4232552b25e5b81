"""Programs that follow the user docs of 0.7.0 run against the current daemon and clients.

Every file in tests/released/programs/COMMIT/ is one test. It may use only what the manual, the clients'
READMEs and `ptwopctl help` of that commit describe, and passes if it exits with 0. Add programs freely,
but change one only for a correction whose upgrade step is in src/manual/changelog.md.

  *.py            can import `ptwop`.
  *.mts           can import "ptwop". It is compiled with `tsc --strict`, and then run by Node.
  adapters/*.mts  can also import the adapters and their libraries. The short form leaves these out.
  *.go            can import "ptwopdb/ptwop" and its driver.
  *.sh            has `ptwopctl` on its PATH.

Each program gets an empty folder and a new daemon without Kubo, at PTWOP_SOCKET and on 127.0.0.1 at
HTTP_PORT. It runs on a terminal that answers "no" to any question.
"""

import contextlib
import fcntl
import functools
import hashlib
import os
import pty
import select
import shutil
import signal
import subprocess
import sys
import unittest

import fixtures
import older
from daemon import PATIENCE_S, PTWOPCTL, REPO
from go_program import ENVIRONMENT as GO_ENVIRONMENT
from go_program import go
from kubo_nodes import free_port
from npm_versions import TYPESCRIPT
from slow import slow

PROGRAMS = REPO / "tests/released/programs"
# The versions that the adapters of 0.7.0 were released for.
LIBRARIES = (
    "@types/express-session@1.19.0",
    "@types/node@20.19.43",
    "drizzle-orm@0.45.4",
    "express-session@1.19.0",
    "keyv@5.6.0",
    "kysely@0.29.10",
)


def installed(name, *packages):
    """Returns a `node_modules` folder in the cache."""
    if not shutil.which("npm"):
        raise unittest.SkipTest("needs npm")
    folder = older.CACHE.parent / name
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "ready").exists():
            install = ["npm", "install", "--no-audit", "--ignore-scripts", "--prefix=.", *packages]
            if subprocess.run(install, cwd=folder, capture_output=True).returncode:
                raise unittest.SkipTest(f"no {name} from npm")
            (folder / "ready").touch()
    return folder / "node_modules"


def installed_tsc():
    return installed(TYPESCRIPT, TYPESCRIPT) / ".bin/tsc"


def compile_programs(folder, programs, package, libraries=()):
    """Compiles `programs` against the client in `package`, to `folder`/COMMIT/NAME.mjs. Returns the lines of tsc's errors."""
    shutil.copytree(package, folder / "node_modules/ptwop")
    names = [program.relative_to(PROGRAMS) for program in programs]
    for name in names:
        (folder / name.parent).mkdir(parents=True, exist_ok=True)
        shutil.copy(PROGRAMS / name, folder / name)
    options = "--strict --skipDefaultLibCheck --target es2022 --module nodenext".split()
    if libraries:
        options.append("--skipLibCheck")  # Drizzle's own types need it.
        version = hashlib.sha256(" ".join(libraries).encode()).hexdigest()[:16]
        for library in installed(f"libraries-{version}", *libraries).iterdir():
            (folder / "node_modules" / library.name).symlink_to(library)
    done = subprocess.run([installed_tsc(), *options, *names], cwd=folder, capture_output=True, text=True)
    errors = (done.stdout + done.stderr).splitlines()
    assert errors or done.returncode == 0, f"tsc ended with {done.returncode}"
    return errors


def uses_adapters(program):
    return program.parent.name == "adapters"


def run_on_terminal(command, **options):
    """Returns the exit code and the screen."""
    ours, theirs = pty.openpty()
    os.write(ours, b"no\n")
    screen = b""
    with subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True, **options) as process:
        os.close(theirs)
        with contextlib.suppress(OSError):  # Reading fails once the program has ended.
            while select.select([ours], [], [], PATIENCE_S)[0]:
                screen += os.read(ours, 4096)
            os.killpg(process.pid, signal.SIGKILL)
            screen += b"\nKilled, because it hung."
    os.close(ours)
    return process.returncode, screen.decode(errors="replace")


class Programs(fixtures.FolderCase):
    @classmethod
    @functools.cache
    def compiled(cls, pattern, libraries):
        """One run of tsc serves all programs, because its start takes most of the time."""
        folder = fixtures.temporary_folder(cls.enterClassContext(contextlib.ExitStack()))
        return folder, compile_programs(folder, PROGRAMS.glob(pattern), REPO / "rpc-schema/typescript", libraries)

    def built_with_go(self, program):
        module = self.folder / "module"
        module.mkdir()
        shutil.copy(program, module / "main.go")
        requirement = f'require ptwopdb/ptwop v0.0.0\nreplace ptwopdb/ptwop => "{REPO}/rpc-schema/go"'
        (module / "go.mod").write_text(f"module program\ngo 1.23\n{requirement}\n")
        done = subprocess.run([go(), "build", "-buildvcs=false"], cwd=module, env=GO_ENVIRONMENT, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return module / "program"

    def command_for(self, program):
        if program.suffix == ".go":
            return [self.built_with_go(program)]
        if program.suffix != ".mts":
            return {".py": [sys.executable, "-B"], ".sh": ["sh", "-x"]}[program.suffix] + [program]
        pattern, libraries = ("*/adapters/*.mts", LIBRARIES) if uses_adapters(program) else ("*/*.mts", ())
        folder, errors = self.compiled(pattern, libraries)
        name = program.relative_to(PROGRAMS)
        others = tuple(f"{other.relative_to(PROGRAMS)}(" for other in PROGRAMS.glob(pattern) if other != program)
        if any(not line.startswith((" ", *others)) for line in errors):
            self.fail("\n".join(errors))
        return ["node", folder / name.with_suffix(".mjs")]

    def run_program(self, program):
        command, port = self.command_for(program), free_port()
        daemon = self.daemon("daemon", None, extra=["--http", f"127.0.0.1:{port}"])
        (self.folder / "work").mkdir()
        environment = daemon.process_environment() | {
            "PATH": f"{PTWOPCTL.parent.resolve()}:{os.environ['PATH']}",
            "PYTHONPATH": str(REPO / "rpc-schema/python"),
            "PTWOP_SOCKET": str(daemon.socket_path),
            "HTTP_PORT": str(port),
        }
        code, screen = run_on_terminal(command, cwd=self.folder / "work", env=environment)
        self.assertEqual(code, 0, screen[-4000:])


def add_test(program):
    def test(self):
        self.run_program(program)

    name = "_".join(program.relative_to(PROGRAMS).parts).replace(".", "_")
    setattr(Programs, f"test_{name}", slow(test) if uses_adapters(program) else test)


for path in (*PROGRAMS.glob("*/*.*"), *PROGRAMS.glob("*/adapters/*.mts")):
    add_test(path)


if __name__ == "__main__":
    unittest.main()
