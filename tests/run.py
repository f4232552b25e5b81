#!/usr/bin/python3
"""Runs the suites of tests/suites.py and adds up their results. scripts/test builds what they need, and calls this.

Prints one line for each suite, the output of those that failed, the slowest steps, and `N passed, N failed, N skipped`.
Exits with 1 if a test failed or none passed.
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

import suites as catalogue
from suites import REPO

KILLS = {"quick": "4", "deep": "8"}  # --all leaves the number to each suite
DOCTEST = re.compile(rb"\[doctest\] test cases: +(\d+) \| +(\d+) passed \| +(\d+) failed \| +(\d+) skipped")
PYTHON = re.compile(rb"^\[suite\] (\d+) passed, (\d+) failed, (\d+) skipped$", re.MULTILINE)
FAILURE = re.compile(rb"^(?:seed \d+ FAILED|replay:|FAIL:|ERROR:|TEST CASE:).*", re.MULTILINE)
OUTPUT_SHOWN_BYTES = 20_000
LINE_SHOWN_BYTES = 500
MESON_SKIP = 77  # the exit code by which a test says that it cannot run here
AT_ONCE = (os.cpu_count() or 1) + 2  # live suites mostly wait
LONGEST_SHOWN = 12


@dataclasses.dataclass
class Outcome:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    note: str = ""
    output: bytes = b""
    seconds: float = 0.0
    cpu_seconds: float = 0.0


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
    settings = sorted(item for item in environment.items() if item[0].startswith("PTWOP_"))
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
        """Returns the exit code (None if the time limit was reached), the output, and the CPU time in seconds."""
        with self.lock:
            if self.stopped:
                return -signal.SIGINT, b"", 0.0
            process = subprocess.Popen(suite.command, cwd=suite.folder, env=self.environment | suite.environment,
                                       stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                       start_new_session=True)
            self.processes.add(process)
        late = threading.Event()
        limit = threading.Timer(suite.limit_s, lambda: (late.set(), os.killpg(process.pid, signal.SIGKILL)))
        limit.start()
        with process:
            output = process.stdout.read()
            os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)  # its ID stays reserved while others may signal it
            limit.cancel()
            limit.join()
            with self.lock:
                self.processes.discard(process)
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        return None if late.is_set() else process.returncode, output, usage.ru_utime + usage.ru_stime

    def run_all(self, suites):
        """Yields each suite with its outcome, as they end."""
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            running = {pool.submit(self.run, suite): suite for suite in suites if not suite.alone}
            yield from ((running[future], future.result()) for future in concurrent.futures.as_completed(running))
        yield from ((suite, self.run(suite)) for suite in suites if suite.alone)

    def run(self, suite):
        started = time.monotonic()
        try:
            code, output, cpu_seconds = self._execute(suite)
        except OSError as error:
            return Outcome(failed=1, note=f"cannot be started: {error}")
        outcome = read_counts(output)
        if "PTWOP_SHORT" in self.environment | suite.environment and DOCTEST.search(output):
            outcome.skipped = 0  # doctest counts the slow cases, which are not part of the short form
        outcome.output, outcome.cpu_seconds = output, cpu_seconds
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
    print(f"{word:8}{outcome.seconds:7.1f} s {outcome.cpu_seconds:6.1f} s CPU  {suite.name}: {counts}{note}", flush=True)
    if outcome.failed:
        text = shortened(outcome.output).decode(errors="replace")
        print(f"----- {suite.name}\n{text.rstrip()}\n-----", flush=True)


def show_longest(spent):
    """Suites share the machine, so together they take less."""
    print("\nWhat took longest:")
    for seconds, name in sorted(spent, reverse=True)[:LONGEST_SHOWN]:
        print(f"{seconds:7.0f} s  {name}")


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=pathlib.Path, default=REPO / "build", help="the build folder to test")
    parser.add_argument("--sanitized", action="append", type=pathlib.Path, default=[], help="a build with a sanitizer or mutants")
    parser.add_argument("--all", action="store_const", dest="level", const="all", default="quick", help="run every suite")
    parser.add_argument("--deep", action="store_const", dest="level", const="deep", help="run the suites of the deep check")
    parser.add_argument("--again", action="store_true", help="with --all: also run what has passed on the same files")
    parser.add_argument("--before", action="append", nargs=2, default=[], metavar=("NAME", "SECONDS"),
                        help="what was done before, for the list of what took longest")
    parser.add_argument("--list", action="store_true", help="describe all suites, or the selected ones, and exit")
    parser.add_argument("--purposes", action="store_true",
                        help="print the value of `scripts/setup --for` that the selected suites need, and exit")
    parser.add_argument("--targets", type=pathlib.Path, metavar="DIR",
                        help="print the targets of this build folder that the selected suites need, and exit")
    parser.add_argument("names", nargs="*", help="run the suites of these areas, or those whose name contains one of these")
    return parser.parse_args()


def environment_for(build, level, by_name):
    environment = os.environ | {"PTWOP_BUILD": str(build), "PYTHONDONTWRITEBYTECODE": "1"}
    # By default the undefined behaviour sanitizer only prints its report, and the suite passes.
    environment.setdefault("UBSAN_OPTIONS", "halt_on_error=1:print_stacktrace=1")
    if level != "all":
        environment.setdefault("PTWOP_KILLS", KILLS[level])
        environment.setdefault("PTWOP_SHARE_INPUTS", "1")
    if level == "deep":
        environment.setdefault("PTWOP_FUZZ_S", "5")
    if level == "quick" and not by_name:
        environment["PTWOP_SHORT"] = "1"
    if level == "quick":
        environment.setdefault("PTWOP_SEED", "1")
    else:
        print("PTWOP_SEED=" + environment.setdefault("PTWOP_SEED", str(int(time.time()))), flush=True)
    return environment


def main():
    arguments = parse_arguments()
    build, names, level = arguments.build.resolve(), arguments.names, arguments.level

    suites = [catalogue.lint_suite(), *catalogue.python_suites(build)]
    if arguments.purposes:  # before the build; meson's suites need no packages of their own
        print(",".join(catalogue.package_purposes(catalogue.chosen(suites, names, level))))
        return 0
    suites = catalogue.longest_first([*suites, *catalogue.meson_suites(build)])
    for folder in arguments.sanitized:
        suites += catalogue.instrumented_suites(folder.resolve(), level)
    for name in names:
        if not catalogue.chosen(suites, [name], level):
            print(f"'{name}' is no area, and no suite's name contains it, so nothing was run. --list shows the names; "
                  "the mutants and the sanitized builds also need --all.", file=sys.stderr)
            return 1
    suites = catalogue.chosen(suites, names, "all" if arguments.list and level == "quick" else level)
    if arguments.list:
        for suite in sorted(suites, key=lambda suite: suite.name):
            print(f"{suite.name:34} {'+'.join(sorted(suite.levels, reverse=True)) or 'all':11} {suite.description}")
        if not names:
            print("\nAreas (--list AREA shows their suites):", *catalogue.AREAS)
        return 0
    if arguments.targets:
        print(*catalogue.targets_in(arguments.targets.resolve(), suites))
        return 0

    environment = environment_for(build, level, bool(names))
    runner = Runner(environment)
    total = Outcome()
    passes = Passes(build / "passed.json", state_of(REPO, os.environ)) if level == "all" and (REPO / ".git").exists() else None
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
