#!/usr/bin/python3
"""The test runner counts no failure as a pass, and selects the right suites."""

import contextlib
import io
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(TESTS))
import run  # noqa: E402
import suites  # noqa: E402

DOCTEST_OK = "[doctest] test cases:  3 |  2 passed | 0 failed | 1 skipped"
DOCTEST_BAD = "[doctest] test cases:  3 |  2 passed | 1 failed | 0 skipped"

SUITE = """
import unittest

class Mixed(unittest.TestCase):
    def test_good(self):
        pass
    def test_bad(self):
        self.fail()
    def test_broken(self):
        raise KeyError(1)
    @unittest.skip("not here")
    def test_skipped(self):
        pass
    def test_two_of_three_subtests_fail(self):
        for number in range(3):
            with self.subTest(number=number):
                self.assertEqual(number, 0)

class NoFixture(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        raise KeyError(2)
    def test_never_runs(self):
        pass
"""

PARTLY_SLOW = """
import unittest
from slow import slow

class Some(unittest.TestCase):
    def test_quick(self):
        pass
    @slow
    def test_slow(self):
        self.fail()

@slow
class All(unittest.TestCase):
    def test_slow(self):
        self.fail()
"""


def outcome(*command, limit_s=20):
    environment = {name: value for name, value in os.environ.items() if name != "PTWOP_SHORT"}
    done = run.Runner(environment).run(suites.Suite("a suite", list(command), limit_s, {}))
    return done.passed, done.failed, done.skipped


def shell(script, **named):
    return outcome("sh", "-c", script, **named)


class Counting(unittest.TestCase):
    def test_doctest(self):
        self.assertEqual(shell(f"echo '{DOCTEST_OK}'"), (2, 0, 1))
        self.assertEqual(shell(f"echo '{DOCTEST_BAD}'; exit 1"), (2, 1, 0))

    def test_several_summaries_add_up(self):
        self.assertEqual(shell(f"echo '{DOCTEST_OK}'; echo '[suite] 4 passed, 0 failed, 2 skipped'"), (6, 0, 3))

    def test_a_crash(self):
        self.assertEqual(shell("kill -SEGV $$"), (0, 1, 0))
        self.assertEqual(shell(f"echo '{DOCTEST_OK}'; kill -SEGV $$"), (2, 1, 1))

    def test_a_good_summary_with_a_bad_end(self):
        self.assertEqual(shell(f"echo '{DOCTEST_OK}'; exit 1"), (2, 1, 1))

    def test_no_summary(self):
        self.assertEqual(shell("true"), (0, 1, 0))
        self.assertEqual(shell("exit 3"), (0, 1, 0))

    def test_a_program_that_is_not_there(self):
        self.assertEqual(outcome("/nowhere/at/all"), (0, 1, 0))

    def test_the_limit(self):
        self.assertEqual(shell("sleep 20 & sleep 20", limit_s=0.2), (0, 1, 0))

    def test_not_here(self):
        self.assertEqual(shell("exit 77"), (0, 0, 1))

    def test_python_suite(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder) / "mixed_test.py"
            path.write_text(SUITE)
            self.assertEqual(outcome(sys.executable, str(TESTS / "support/run_suite.py"), str(path)), (1, 4, 1))

    def test_only_the_short_form_leaves_out_slow_tests(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder) / "partly_test.py"
            path.write_text(PARTLY_SLOW)
            command = (sys.executable, str(TESTS / "support/run_suite.py"), str(path))
            self.assertEqual(outcome(*command), (1, 2, 0))
            self.assertEqual(outcome("env", "PTWOP_SHORT=1", *command), (1, 0, 0))


class Reporting(unittest.TestCase):
    def test_a_long_output_still_names_its_failures(self):
        named = "seed 17 FAILED at 1.000 s: erased\nreplay: sim --seed 17\nFAIL: test_bad\n"
        output = named + "a step\n" * run.OUTPUT_SHOWN_BYTES + "seed 18 FAILED\n"
        with contextlib.redirect_stdout(io.StringIO()) as shown:
            run.show(suites.Suite("a suite", [], 1, {}), run.Outcome(failed=3, output=output.encode()))
        self.assertTrue(named in shown.getvalue())
        self.assertEqual(shown.getvalue().count("seed 18 FAILED"), 1)
        self.assertLess(len(shown.getvalue()), 2 * run.OUTPUT_SHOWN_BYTES)


class Selection(unittest.TestCase):
    def run_py(self, *arguments, ci=""):
        """Runs tests/run.py with a meson that lists one long test."""
        with tempfile.TemporaryDirectory() as folder:
            listed = [{"name": "sim long", "cmd": ["false"], "timeout": 1, "env": {}, "workdir": None, "suite": ["ptwopdb:all"]}]
            meson = pathlib.Path(folder) / "meson"
            meson.write_text(f"#!/bin/sh\necho '{json.dumps(listed)}'\n")
            meson.chmod(0o755)
            return subprocess.run([sys.executable, TESTS / "run.py", *arguments], capture_output=True, text=True,
                                  env=os.environ | {"CI": ci, "PATH": f"{folder}:{os.environ['PATH']}"})

    def purposes(self, *arguments, ci=""):
        done = self.run_py("--purposes", *arguments, ci=ci)
        self.assertEqual(done.returncode, 0, done.stderr)
        return set(done.stdout.replace(",", " ").split())

    def test_the_quick_check_has_the_linters_only_in_ci(self):
        self.assertNotIn("lint", self.purposes())
        self.assertIn("lint", self.purposes(ci="true"))

    def test_selected_suites_get_their_packages(self):
        self.assertEqual(self.purposes("lint"), {"lint"})
        self.assertEqual(self.purposes("live systemd", "live kubo", ci="true"), {"live-systemd", "live-kubo"})
        self.assertEqual(self.purposes("live rpc"), set())

    def test_every_purpose_for_a_suite_names_one(self):
        packages = re.sub("#.*", "", (TESTS.parent / "scripts/packages.txt").read_text())
        named = set(re.findall(rf"[ ,]((?:{'|'.join(suites.PYTHON_KINDS)})-\w+)", packages))
        self.assertEqual(self.purposes("--all"), named | {"lint"})

    def test_list_names_suites_outside_the_quick_check(self):
        listed = self.run_py("--list").stdout.splitlines()
        self.assertLessEqual({"live rpc", "live page", "lint", "sim long"}, {line[:34].strip() for line in listed})

    def test_only_the_selected_suites_are_built(self):
        def targets(name):
            return self.run_py("--targets", TESTS.parent / "build", name).stdout.split()

        self.assertEqual(targets("unit pages"), [])
        self.assertEqual(targets("live rpc"), ["programs"])
        self.assertEqual(targets("sim beside"), ["programs", "tests/sim/beside"])

    def test_only_the_quick_check_is_short_and_has_a_fixed_seed(self):
        with unittest.mock.patch.dict(os.environ, clear=True), contextlib.redirect_stdout(io.StringIO()) as shown:
            quick, named, deep = (run.environment_for(TESTS, *how) for how in (("quick", False), ("quick", True), ("deep", False)))
        self.assertEqual(["PTWOP_SHORT" in one for one in (quick, named, deep)], [True, False, False])
        self.assertEqual([one["PTWOP_SEED"] == "1" for one in (quick, named, deep)], [True, True, False])
        self.assertIn(deep["PTWOP_SEED"], shown.getvalue())

    def test_list_names_the_areas(self):
        self.assertEqual(self.run_py("--list").stdout.splitlines()[-1].partition(": ")[2].split(), list(suites.AREAS))

    def test_an_area_selects_its_folder_and_its_listed_suites(self):
        listed = {line[:34].strip() for line in self.run_py("--list", "network").stdout.splitlines()}
        self.assertLessEqual({"live hubs", "live sync", "crash bad_kubo", "sim long"}, listed)
        self.assertNotIn("live tables", listed)

    def test_an_area_has_the_suites_of_all_only_at_that_level(self):
        self.assertNotIn("live-systemd", self.purposes("packaging"))
        self.assertNotIn("live-systemd", self.purposes("--deep", "packaging"))
        self.assertIn("live-systemd", self.purposes("--all", "packaging"))

    def test_an_area_has_its_sanitized_suites_and_is_no_substring(self):
        offered = [suites.Suite(name, [], 1, {}, levels={"deep"}) for name in ("unit sql [build-asan]", "live page_tables")]
        self.assertEqual(suites.chosen(offered, ["tables"], "deep"), offered[:1])
        self.assertEqual(suites.chosen(offered, ["_tables"], "deep"), offered[1:])

    def test_suites_with_a_raised_limit_start_first(self):
        offered = [suites.Suite(name, [], limit_s, {}) for name, limit_s in (("a", 300), ("b", 900), ("c", 1800), ("d", 3600))]
        self.assertEqual([suite.name for suite in suites.longest_first(offered)], ["d", "c", "a", "b"])

    def test_a_name_that_selects_nothing_is_an_error(self):
        done = self.run_py("--list", "live rpc", "live rcp")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("'live rcp'", done.stderr)


class Resuming(unittest.TestCase):
    def test_only_a_full_pass_on_the_same_files_and_settings_is_remembered(self):
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            subprocess.run(["git", "init", "-q"], cwd=folder, check=True)

            def passes(**environment):
                return run.Passes(folder / ".git/passed.json", run.state_of(folder, environment))

            (folder / "source").write_text("one")
            for suite, outcome in (("good", run.Outcome(2)), ("failed", run.Outcome(2, 1)), ("skipped", run.Outcome(2, 0, 1))):
                passes().add(suites.Suite(suite, [], 1, {}), outcome)
            self.assertEqual(passes().counts, {"good": 2})
            self.assertEqual(passes(PTWOP_SEEDS="9").counts, {})
            (folder / "source").write_text("two")
            self.assertEqual(passes().counts, {})


class Catalogue(unittest.TestCase):
    def setUp(self):
        self.python = list(suites.python_suites(TESTS))
        declared = "".join(path.read_text() for path in TESTS.rglob("meson.build"))
        self.compiled = set(re.findall(r"^ *test\('([^']+)'", declared, re.MULTILINE))

    def test_every_suite_has_a_description(self):
        self.assertEqual([suite.name for suite in self.python if not suite.description], [])
        self.assertIn("unit engine", self.compiled)
        self.assertEqual(self.compiled - set(suites.meson_descriptions()), set())

    def test_the_lists_name_suites_that_exist(self):
        listed = suites.QUICK | suites.SLOW_UNITS | suites.REPEATED | suites.ONLY_IN_ALL | suites.THREADED
        self.assertEqual(listed - {suite.name for suite in self.python}, set())
        self.assertEqual(suites.DEEP_ASAN - self.compiled, set())
        self.assertEqual(set().union(*suites.AREAS.values()) - self.compiled - {suite.name for suite in self.python}, set())

    def test_every_live_suite_has_an_area(self):
        in_areas = set().union(*map(suites.area_members, suites.AREAS))
        self.assertEqual({suites.python_name(path) for path in suites.LIVE.rglob("*_test.py")} - in_areas, set())

    def test_no_two_suites_have_the_same_name(self):
        names = [*(suite.name for suite in self.python), *self.compiled]
        self.assertEqual({name for name in names if names.count(name) > 1}, set())

    def test_deep_runs_a_suite_that_no_list_names(self):
        self.assertEqual(suites.python_levels("live new", has_short_form=False), {"deep"})

    def test_deep_runs_every_program_with_slow_cases(self):
        marked = {path.parent for path in TESTS.rglob("*.cpp") if 'test_suite("slow")' in path.read_text()}
        self.assertIn(TESTS / "unit/engine", marked)
        self.assertEqual([folder for folder in marked if "'deep'" not in (folder / "meson.build").read_text()], [])

    def test_suites_with_their_own_system_or_cross_build_run_only_in_all(self):
        for path in suites.python_files():
            if re.search(r"^(import|from) (booted|debian_root|fresh_system|packages)\b", path.read_text(), re.MULTILINE):
                self.assertEqual(suites.python_suite(path, TESTS).levels, set(), path.name)


if __name__ == "__main__":
    unittest.main()
