#!/usr/bin/python3
"""Runs the suites and adds up what they say: `tests/run.py [--build DIR] [--all] [--sanitized DIR]... [NAME]...`.

A suite is a test of meson in the build folder, one of its programs in a folder built with a sanitizer, a file
tests/<live|kubo|crash|sim|fuzz>/*_test.py, or the linters. Without --all and without NAMEs (which select suites by
substring) those of the quick check run: tests/README.md has the table. Prints one line a suite, the output of those that
failed, what took longest, and last `N passed, N failed, N skipped`. Ends with 1 where anything failed or nothing passed.
"""

import argparse
import concurrent.futures
import dataclasses
import hashlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time

REPO = pathlib.Path(__file__).resolve().parents[1]
PYTHON_KINDS = ("live", "kubo", "crash", "sim", "fuzz")
SUITE_LIMIT_S = 900  # ends what hangs
LINT_LIMIT_S = 1800
QUICK_LIVE = (
    "live bulk", "live client_api", "live findings", "live backup_quick", "live mirror_quick", "live mirror_model_quick",
    "live changes", "live clients", "live clock_jump", "live clocks", "live ctl", "live ctl_csv", "live data", "live dbapi",
    "live disconnect", "live documents", "live long_work", "live http", "live http_headers", "live lock", "live manual", "live members",
    "live node", "live page_quick", "live past", "live query", "live query_random", "live raft", "live raft_snapshot", "live released",
    "live restore", "live rpc", "live sql", "live sql_cursors", "live sql_functions", "live sql_lock",
    "live tables", "live sql_import", "live sql_scripts",
    "live sql_shell", "live sql_timeouts", "live start", "live streams", "live sync", "live typed",
    "live author", "live owned", "live changes_compaction", "live limits", "live networks", "live retention",
    "live paths", "live changes_replicas", "live kv_cache", "live names", "live repair", "live cut_off", "crash damage",
    "live gateway", "live gateway_writes", "live children", "live keep", "live raft_wait", "live voters", "crash kill", "crash order", "sim beside",
)
QUICK_KILLS = "8"
# These also run with the daemon of a sanitized build, where it has all its threads.
THREADED = ("live rpc", "live streams", "live sync", "live gateway", "live gateway_writes", "live sql_functions", "live sql_lock",
            "live repair", "live cut_off", "live tables")
# `unit engine` alone would take most of the time of --deep. The sanitized simulators run the same code.
DEEP_UNITS = ("access", "sync", "lane", "net", "kubo", "sql", "tables", "rpc", "ctl")
DEEP = (*(f"{name} [build-" for name in THREADED), *(f"unit {name} [build-asan]" for name in DEEP_UNITS),
        *(f"sim {name} [build-asan]" for name in ("short", "sql", "owned", "tables")),
        "sim forgetting", "sim older", "live older_sql", "live upgrade", "live released", "crash damage")
DOCTEST = re.compile(rb"\[doctest\] test cases: +(\d+) \| +(\d+) passed \| +(\d+) failed \| +(\d+) skipped")
PYTHON = re.compile(rb"^\[suite\] (\d+) passed, (\d+) failed, (\d+) skipped$", re.MULTILINE)
FAILURE = re.compile(rb"^(?:seed \d+ FAILED|replay:|FAIL:|ERROR:|TEST CASE:).*", re.MULTILINE)
OUTPUT_SHOWN_BYTES = 20_000
LINE_SHOWN_BYTES = 500
SANITIZED_FACTOR = 5  # how much longer a suite may take there
MESON_SKIP = 77  # the exit code by which a test says that it cannot run here
AT_ONCE = (os.cpu_count() or 1) + 2  # live suites mostly wait
LONGEST_SHOWN = 12


@dataclasses.dataclass
class Suite:
    name: str
    command: list
    limit_s: float
    environment: dict
    folder: pathlib.Path = REPO
    quick: bool = True  # part of the quick check
    alone: bool = False  # runs after the others


@dataclasses.dataclass
class Outcome:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    note: str = ""
    output: bytes = b""
    seconds: float = 0.0


def meson_suites(build, label="", compiled_only=False):
    """The tests that meson knows in a build folder."""
    listed = json.loads(subprocess.run(["meson", "introspect", "--tests", str(build)], check=True,
                                       capture_output=True).stdout)
    for test in listed:
        if compiled_only and build not in pathlib.Path(test["cmd"][0]).parents:
            continue
        limit_s = max(test["timeout"] or 0, SUITE_LIMIT_S) * (SANITIZED_FACTOR if compiled_only else 1)
        yield Suite(test["name"] + label, test["cmd"], limit_s, test["env"],
                    pathlib.Path(test["workdir"] or build), quick="ptwopdb:long" not in test["suite"])


def python_suites():
    """A file may set its own limit with a line `TIME_LIMIT_S = 600`, and ask for the whole machine with `RUNS_ALONE = True`."""
    for kind in PYTHON_KINDS:
        for path in sorted((REPO / "tests" / kind).glob("*_test.py")):
            limit = re.search(r"^TIME_LIMIT_S = (\d+)", path.read_text(), re.MULTILINE)
            name = f"{kind} {path.stem.removesuffix('_test')}"
            yield Suite(name, [sys.executable, str(REPO / "tests/support/run_suite.py"), str(path)],
                        int(limit[1]) if limit else SUITE_LIMIT_S, {}, quick=name in QUICK_LIVE, alone="\nRUNS_ALONE = True" in path.read_text())


def lint_suite():
    """The quick check includes the linters only in CI."""
    return Suite("lint", [str(REPO / "scripts/lint")], LINT_LIMIT_S, {}, quick=bool(os.environ.get("CI")))


def package_purposes(suites):
    """The purposes in scripts/packages.txt that name one of these suites: `live-page` names `live page`."""
    lines = (REPO / "scripts/packages.txt").read_text().splitlines()
    known = {purpose for line in lines if line.strip() and not line.startswith("#") for purpose in line.split()[1].split(",")}
    return sorted(known & {suite.name.replace(" ", "-") for suite in suites})


def with_daemon_of(build):
    """Some of the live suites, where a sanitized build has the programs."""
    if not (build / "src/app/ptwopd").exists():
        return
    for suite in python_suites():
        if suite.name in THREADED:
            suite.name += f" [{build.name}]"
            suite.limit_s *= SANITIZED_FACTOR
            suite.environment = {"PTWOP_BUILD": str(build), "TSAN_OPTIONS": f"history_size=7:suppressions='{REPO}/tests/support/thread_sanitizer.txt'"}
            yield suite


class Passes:
    """Remembers the suites that have passed with these files and PTWOP_ settings, so that a long run can be resumed."""

    def __init__(self, path, state):
        self.path, self.state = path, state
        stored = json.loads(path.read_text()) if path.exists() else {}
        self.counts = stored.get(state, {})

    def add(self, suite, outcome):
        if outcome.passed and not outcome.failed and not outcome.skipped:
            self.counts[suite.name] = outcome.passed
        fresh = self.path.with_suffix(".new")
        fresh.write_text(json.dumps({self.state: self.counts}))
        fresh.replace(self.path)


def state_of(folder, environment):
    """A hash of all files that git does not ignore, and of the settings that tests read."""
    listed = subprocess.run(["git", "ls-files", "-zco", "--exclude-standard"], cwd=folder, check=True, capture_output=True, text=True).stdout
    files = [(name, hashlib.sha256((folder / name).read_bytes()).hexdigest()) for name in sorted(listed.split("\0")) if (folder / name).is_file()]
    settings = sorted(item for item in environment.items() if item[0].startswith("PTWOP_") and item[0] != "PTWOP_COMMIT")
    return hashlib.sha256(repr((files, settings)).encode()).hexdigest()


class Runner:
    def __init__(self, environment):
        self.environment = environment
        self.processes = set()
        self.lock = threading.Lock()
        self.stopped = False

    def stop(self):
        """Ends what runs, with the daemons and Kubo nodes that it started."""
        with self.lock:
            self.stopped = True
            for process in self.processes:
                os.killpg(process.pid, signal.SIGKILL)

    def _execute(self, suite):
        """(exit code or None where the limit was reached, output)"""
        with self.lock:
            if self.stopped:
                return -signal.SIGINT, b""
            process = subprocess.Popen(suite.command, cwd=suite.folder, env=self.environment | suite.environment,
                                       stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                       start_new_session=True)
            self.processes.add(process)
        try:
            output, _ = process.communicate(timeout=suite.limit_s)
            return process.returncode, output
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            return None, process.communicate()[0]
        finally:
            with self.lock:
                self.processes.discard(process)

    def run_all(self, suites):
        """Yields each suite with its outcome, as they end."""
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            running = {pool.submit(self.run, suite): suite for suite in suites if not suite.alone}
            yield from ((running[future], future.result()) for future in concurrent.futures.as_completed(running))
        yield from ((suite, self.run(suite)) for suite in suites if suite.alone)

    def run(self, suite):
        started = time.monotonic()
        try:
            code, output = self._execute(suite)
        except OSError as error:
            return Outcome(failed=1, note=f"cannot be started: {error}")
        outcome = read_counts(output)
        outcome.output = output
        outcome.seconds = time.monotonic() - started
        if code is None:
            outcome.failed += 1
            outcome.note = f"stopped at its limit of {suite.limit_s} s"
        elif code < 0:
            outcome.failed += 1
            outcome.note = f"ended by signal {-code}"
        elif code == MESON_SKIP and not outcome.passed + outcome.failed:
            outcome.skipped = max(1, outcome.skipped)
            outcome.note = output.strip().rsplit(b"\n", 1)[-1].decode(errors="replace")
        elif code and not outcome.failed:
            outcome.failed = 1
            outcome.note = f"ended with {code}"
        elif not outcome.passed + outcome.failed + outcome.skipped:
            outcome.failed = 1
            outcome.note = "no test ran, or no summary"
        return outcome


def read_counts(output):
    """The sums of all summaries in the output: doctest's and run_suite.py's."""
    outcome = Outcome()
    for _, passed, failed, skipped in DOCTEST.findall(output):
        outcome.passed += int(passed)
        outcome.failed += int(failed)
        outcome.skipped += int(skipped)
    for passed, failed, skipped in PYTHON.findall(output):
        outcome.passed += int(passed)
        outcome.failed += int(failed)
        outcome.skipped += int(skipped)
    return outcome


def shortened(output):
    """The end of a long output, after the earlier lines that name a failure or replay it."""
    cut = len(output) - OUTPUT_SHOWN_BYTES
    if cut <= 0:
        return output
    named = b"".join(line[0][:LINE_SHOWN_BYTES] + b"\n" for line in FAILURE.finditer(output) if line.start() < cut)
    return named[:OUTPUT_SHOWN_BYTES] + b"[...]\n" + output[cut:]


def show(suite, outcome):
    word = "FAILED" if outcome.failed else "ok" if outcome.passed else "skipped"
    counts = f"{outcome.passed} passed"
    counts += f", {outcome.failed} failed" if outcome.failed else ""
    counts += f", {outcome.skipped} skipped" if outcome.skipped else ""
    note = f" ({outcome.note})" if outcome.note else ""
    print(f"{word:8}{outcome.seconds:7.1f} s  {suite.name}: {counts}{note}", flush=True)
    if outcome.failed:
        text = shortened(outcome.output).decode(errors="replace")
        print(f"----- {suite.name}\n{text.rstrip()}\n-----", flush=True)


def show_longest(spent):
    """Suites share the machine, so together they take less."""
    print("\nWhat took longest:")
    for seconds, name in sorted(spent, reverse=True)[:LONGEST_SHOWN]:
        print(f"{seconds:7.0f} s  {name}")


def chosen(suites, names, everything):
    if names:
        return [suite for suite in suites if any(name in suite.name for name in names)]
    return [suite for suite in suites if suite.quick or everything]


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=pathlib.Path, default=REPO / "build", help="whose programs are tested")
    parser.add_argument("--sanitized", action="append", type=pathlib.Path, default=[], help="run its test programs too")
    parser.add_argument("--all", action="store_true", help="not only the quick check")
    parser.add_argument("--deep", action="store_true", help="sanitizers, fresh seeds and released daemons")
    parser.add_argument("--again", action="store_true", help="with --all: also run what has passed on the same files")
    parser.add_argument("--before", action="append", nargs=2, default=[], metavar=("NAME", "SECONDS"),
                        help="what was done before, for the list of what took longest")
    parser.add_argument("--list", action="store_true", help="name all suites, or those selected by name, and end")
    parser.add_argument("--purposes", action="store_true",
                        help="print the value of `scripts/setup --for` that the selected suites need, and end")
    parser.add_argument("names", nargs="*", help="run the suites whose name contains one of these")
    arguments = parser.parse_args()
    build = arguments.build.resolve()
    names = arguments.names or (DEEP if arguments.deep else ())

    # Those that take long and use little of the processor come first.
    suites = [*python_suites(), lint_suite()]
    if arguments.purposes:  # before the build; meson's suites need no packages of their own
        print(",".join(package_purposes(chosen(suites, names, arguments.all))))
        return 0
    suites += meson_suites(build)
    for folder in arguments.sanitized:
        suites += with_daemon_of(folder.resolve())
        suites += meson_suites(folder.resolve(), f" [{folder.name}]", compiled_only=True)
    for name in arguments.names:
        if not chosen(suites, [name], True):
            print(f"No suite's name contains '{name}', so nothing was run. --list shows the names; "
                  "the mutants and the sanitized builds also need --all.", file=sys.stderr)
            return 1
    suites = chosen(suites, names, arguments.all or arguments.list)
    if arguments.list:
        print("\n".join(suite.name for suite in suites))
        return 0

    environment = os.environ | {"PTWOP_BUILD": str(build), "PYTHONDONTWRITEBYTECODE": "1"}
    # By default the undefined behaviour sanitizer only prints its report, and the suite passes.
    environment.setdefault("UBSAN_OPTIONS", "halt_on_error=1:print_stacktrace=1")
    if not arguments.all:
        environment.setdefault("PTWOP_KILLS", QUICK_KILLS)
        environment.setdefault("PTWOP_SHARE_INPUTS", "1")
    if arguments.deep:
        print("PTWOP_SEED=" + environment.setdefault("PTWOP_SEED", str(int(time.time()))), flush=True)
    runner = Runner(environment)
    total = Outcome()
    passes = Passes(build / "passed.json", state_of(REPO, environment)) if arguments.all and (REPO / ".git").exists() else None
    for suite in [suite for suite in suites if passes and suite.name in passes.counts]:
        if arguments.again:
            del passes.counts[suite.name]
            continue
        show(suite, Outcome(passes.counts[suite.name], note="in an earlier run"))
        total.passed += passes.counts[suite.name]
        suites.remove(suite)
    spent = [(float(seconds), name) for name, seconds in arguments.before]
    for name in (signal.SIGINT, signal.SIGTERM):
        signal.signal(name, lambda *_: runner.stop())
    for suite, outcome in runner.run_all(suites):
        show(suite, outcome)
        if passes:
            passes.add(suite, outcome)
        spent.append((outcome.seconds, suite.name))
        total.passed += outcome.passed
        total.failed += outcome.failed
        total.skipped += outcome.skipped

    show_longest(spent)
    print(f"{total.passed} passed, {total.failed} failed, {total.skipped} skipped")
    return 0 if total.passed and not total.failed else 1


if __name__ == "__main__":
    sys.exit(main())
