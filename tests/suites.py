"""The catalogue of suites: which exist, when they run, and what they need. tests/run.py runs them.

A suite is a test of meson, a file tests/KIND/NAME_test.py or tests/live/AREA/NAME_test.py, or the linters. A Python file may set
these to literals, on one line each:

    TIME_LIMIT_S = 1800                    the runner kills the suite after this time; suites with a longer limit start earlier
    RUNS_ALONE = True                      it runs after the other suites, by itself
    BUILD_TARGETS = ("tests/sim/beside",)  what it needs from the build, besides the daemon and ptwopctl
    ASAN_TARGETS = ("tests/sim/sim",)      the same, from build-asan
"""

import ast
import dataclasses
import functools
import json
import os
import pathlib
import re
import subprocess
import sys

REPO = pathlib.Path(__file__).resolve().parents[1]
LIVE = REPO / "tests/live"
PYTHON_KINDS = ("live", "kubo", "crash", "sim", "fuzz", "unit")
SETTING = re.compile(r"^(?:TIME_LIMIT_S|RUNS_ALONE|BUILD_TARGETS|ASAN_TARGETS) = .*", re.MULTILINE)
SUITE_LIMIT_S = 900
LINT_LIMIT_S = 3600  # Without a cache, the linters take half an hour on two busy cores.
SANITIZED_FACTOR = 5  # how much longer a suite may take under a sanitizer


def live(names):
    return {f"live {name}" for name in names.split()}


# The Python suites of the quick check, besides those in tests/unit that are not in SLOW_UNITS.
QUICK = live("""
    backup_kubo backup_monitor backup_quick changes changes_compaction changes_fleet changes_replicas client_disconnect client_outages
    clients conflict_histories connection_scenarios copied_folder ctl ctl_child_processes ctl_csv ctl_keep ctl_lock ctl_stop_and_invite
    ctl_whole_results cut_off data dbapi dbapi_subclasses doctor_advice doctor_findings documents expired_invitation files first_sync
    first_sync_waits gateway gateway_writes generated_sensors go_client history_and_revert http http_headers idempotency index_builds
    intermittent_members kv_cache last_copy limits load_dump load_dump_cells load_dump_tables machine_list machines manual_commands
    many_lists_conflicts members mirror_model_quick mirror_quick names nat_and_dht node_client own_schema owned owned_paths page_quick purge
    python_client query query_random raft raft_snapshot raft_voters raft_wait readme_examples released_data released_programs repair restore
    retention retention_clock_jump rpc shell_recipes signed_records silent_members small_memory sql sql_any_channel sql_cursors
    sql_functions sql_import sql_lock sql_pragma_flags sql_read_only sql_scripts sql_shell sql_split sql_timeouts sqlite_copy
    sqlite_oracle start streams sync sync_state tables tables_import testing_helpers waiting_requests wrong_clocks
""") | {"crash damage", "crash kill", "crash order"}
SLOW_UNITS = {"unit fixtures"}  # Its one test creates a Python environment, which takes over ten seconds.
# --deep repeats these suites of the quick check with more kills. It also repeats those that have a short form (support/slow.py).
REPEATED = {"crash kill", "crash order"}
# --deep runs every other Python suite, except these. They need a system image or a cross build, or are long campaigns of seeds.
ONLY_IN_ALL = live("archive archive_arm64 arm64 container package package_kubo plain_build readme_install systemd")
ONLY_IN_ALL |= live("mirror_model tool_recipes")
# These also run with the daemon of each sanitized build, in --deep.
THREADED = live("cut_off gateway gateway_writes repair rpc sql_cursors sql_functions sql_lock sql_read_only streams sync tables")
# The programs of build-asan that run in --deep. `unit engine` would take most of its time, and the simulators run the same code.
DEEP_ASAN = {f"unit {name}" for name in ("access", "sync", "lane", "net", "kubo", "sql", "tables", "rpc", "ctl")} | {
    f"sim {name}" for name in ("short", "sql", "owned", "tables")
}


def named(**kinds):
    """`named(unit="sync lane")` is {"unit sync", "unit lane"}. A name's second and later words are joined with hyphens."""
    return {f"{kind} {name.replace('-', ' ')}" for kind, names in kinds.items() for name in names.split()}


# An area is the suites in tests/live/AREA, and those listed here. A suite can belong to several areas.
AREAS = {
    "api": named(
        live="clients data hostile rpc start",
        unit="app base engine ipld limits net rpc rpc-schemas types",
        sim="owned owned-mutants short",
        fuzz="fuzz",
    ),
    "clients": named(unit="python_imports rpc-schemas"),
    "console": named(),
    "ctl": named(live="ctl sql_import sql_scripts", unit="ctl"),
    "http": named(unit="net rpc"),
    "membership": named(live="hostile_peer identity members", unit="access engine", sim="short status"),
    "mirror": named(live="bundle"),
    "network": named(
        live="hostile_peer kubo members offline routing streams sync topics verify",
        unit="engine kubo lane list net sync",
        sim="fixed fleet long more short status",
        crash="bad_kubo",
        kubo="conformance-fake conformance-real",
    ),
    "packaging": named(live="scripts start systemd", unit="installed_manual pages"),
    "raft": named(live="recovery_procedures", unit="engine raft", sim="beside group-mutants groups sql", crash="order sql"),
    "releases": named(live="mirror_storage"),
    "sql": named(
        live="connection_scenarios dbapi partition_forwarding sql_shell sqlite_oracle",
        unit="sql sqldb",
        sim="sql sql-mutants",
        crash="sql",
    ),
    "storage": named(
        live="backup carry disk released_data rest verify",
        unit="engine mutants store",
        sim="files forgetting mutants rows short",
        crash="damage kill slow_disk",
    ),
    "tables": named(
        live="load_dump_tables page_choices page_conflicts upgrade_histories_released",
        unit="sql tables",
        sim="tables tables-mutants upgrades",
    ),
}


@dataclasses.dataclass
class Suite:
    name: str
    command: list
    limit_s: float
    environment: dict
    folder: pathlib.Path = REPO
    description: str = ""
    levels: frozenset = frozenset()  # "quick" and "deep"; --all runs every suite
    targets: tuple = ()  # pairs of a build folder and a ninja target
    alone: bool = False


def levels(quick=False, deep=False):
    return frozenset(name for name, chosen in (("quick", quick), ("deep", deep)) if chosen)


def meson_descriptions():
    """Maps the name of each test in a meson.build to the comment above it."""
    text = "".join(path.read_text() for path in sorted((REPO / "tests").rglob("meson.build")))
    found = re.findall(r"((?:^ *#.*\n)+) *test\('([^']+)'", text, re.MULTILINE)
    return {name: " ".join(line.strip("# ") for line in comment.splitlines()) for comment, name in found}


def meson_suites(build):
    listed = subprocess.run(["meson", "introspect", "--tests", str(build)], check=True, capture_output=True).stdout
    descriptions = meson_descriptions()
    for test in json.loads(listed):
        paths = [pathlib.Path(os.path.normpath(word)) for word in test["cmd"]]
        yield Suite(
            test["name"],
            test["cmd"],
            max(test["timeout"] or 0, SUITE_LIMIT_S),
            test["env"],
            pathlib.Path(test["workdir"] or build),
            descriptions.get(test["name"], ""),
            levels("ptwopdb:quick" in test["suite"], "ptwopdb:deep" in test["suite"]),
            tuple((build, str(path.relative_to(build))) for path in paths if build in path.parents),
        )


def python_levels(name, has_short_form):
    quick = name in QUICK or (name.startswith("unit ") and name not in SLOW_UNITS)
    if quick:
        return levels(quick=True, deep=has_short_form or name in REPEATED)
    return levels(deep=name not in ONLY_IN_ALL)


def python_name(path):
    return f"{path.relative_to(REPO / 'tests').parts[0]} {path.stem.removesuffix('_test')}"


def python_suite(path, build):
    """Reads the suite's settings without importing it. Parsing all suites whole would take a second."""
    text = path.read_text()
    docstring = re.match(r'(?:#!.*\n)?"""((?s:.*?))"""', text)
    settings = ast.parse("\n".join(SETTING.findall(text)))
    assigned = {ast.unparse(name): line.value for line in settings.body for name in line.targets}

    def setting(name, default):
        return ast.literal_eval(assigned[name]) if name in assigned else default

    name = python_name(path)
    targets = [(build, target) for target in (*(() if name.startswith("unit ") else ("programs",)), *setting("BUILD_TARGETS", ()))]
    targets += [(REPO / "build-asan", target) for target in setting("ASAN_TARGETS", ())]
    return Suite(
        name,
        [sys.executable, str(REPO / "tests/support/run_suite.py"), str(path)],
        setting("TIME_LIMIT_S", SUITE_LIMIT_S),
        {},
        description=" ".join((docstring[1] if docstring else "").partition("\n\n")[0].split()),
        levels=python_levels(name, has_short_form="\nfrom slow import" in text),
        targets=tuple(targets),
        alone=setting("RUNS_ALONE", False),
    )


def python_files():
    return [path for kind in PYTHON_KINDS for path in sorted((REPO / "tests" / kind).glob("*_test.py"))] + sorted(LIVE.glob("*/*_test.py"))


def python_suites(build):
    return [python_suite(path, build) for path in python_files()]


def lint_suite():
    description = "Formatters, linters and the type checker. The quick check includes them only if CI is set."
    return Suite("lint", [str(REPO / "scripts/lint")], LINT_LIMIT_S, {}, REPO, description, levels(quick=os.environ.get("CI")))


def instrumented_suites(build, level):
    """The suites of a build with a sanitizer or with injected bugs. Only --all runs them whole, because they are much slower."""

    def labelled(suite, deep, **environment):
        return dataclasses.replace(
            suite,
            name=f"{suite.name} [{build.name}]",
            limit_s=suite.limit_s * SANITIZED_FACTOR,
            levels=levels("quick" in suite.levels, deep),
            environment=suite.environment | environment | ({} if level == "all" else {"PTWOP_SHORT": "1"}),
        )

    if build.name != "build-mutants":
        options = f"history_size=7:suppressions='{REPO}/tests/support/thread_sanitizer.txt'"
        for suite in python_suites(build):
            if suite.name in THREADED:
                yield labelled(suite, True, PTWOP_BUILD=str(build), TSAN_OPTIONS=options)
    for suite in meson_suites(build):
        if build in pathlib.Path(suite.command[0]).parents:
            yield labelled(suite, build.name == "build-asan" and suite.name in DEEP_ASAN)


@functools.cache
def area_members(area):
    return AREAS[area] | {python_name(path) for path in (LIVE / area).glob("*_test.py")}


def selects(name, suite, level):
    """An area's name selects its suites, except that those of --all still need that level. Any other name selects by substring."""
    if name not in AREAS:
        return name in suite.name
    return suite.name.partition(" [")[0] in area_members(name) and (level == "all" or bool(suite.levels))


def chosen(suites, names, level):
    """The suites that one of `names` selects. Without names, those of the level "quick", "deep" or "all"."""
    if names:
        return [suite for suite in suites if any(selects(name, suite, level) for name in names)]
    return [suite for suite in suites if level == "all" or level in suite.levels]


def longest_first(suites):
    """A long suite that started last would keep the run going on one core. A raised time limit marks a suite as long."""
    return sorted(suites, key=lambda suite: -max(suite.limit_s, SUITE_LIMIT_S))


def package_purposes(suites):
    """The purposes in scripts/packages.txt that name one of these suites: `live-page` names `live page`."""
    lines = (REPO / "scripts/packages.txt").read_text().splitlines()
    known = {purpose for line in lines if line.strip() and not line.startswith("#") for purpose in line.split()[1].split(",")}
    return sorted(known & {"-".join(suite.name.split()[:2]) for suite in suites})


def targets_in(build, suites):
    return sorted({target for suite in suites for folder, target in suite.targets if folder == build})
