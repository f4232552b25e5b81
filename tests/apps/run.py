"""Runs real apps on two devices, and compares them with plain SQLite. See scripts/apps."""

import argparse
import pathlib
import sys
import textwrap
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import scenarios  # noqa: E402
from catalog import APPS  # noqa: E402
from daemon import RpcError  # noqa: E402
from devices import Devices  # noqa: E402


def select(given):
    """Returns the pairs of an app's and a scenario's name that `APP` or `APP:SCENARIO` stands for."""
    app, _, scenario = given.partition(":")
    return [(name, one) for name in APPS if name.startswith(app) for one in scenarios.of(APPS[name]) if one.startswith(scenario)]


def run(name, scenario):
    """Returns why the scenario failed, or None. Progress goes to standard error."""
    print(f"{name}:{scenario} …", end="", file=sys.stderr, flush=True)
    try:
        with Devices(name) as devices:
            scenarios.of(APPS[name])[scenario](APPS[name], devices)
    except (AssertionError, RpcError, unittest.SkipTest) as error:  # SkipTest: the app could not be installed.
        return str(error) or repr(error)
    finally:
        print(file=sys.stderr)
    return None


def main():
    parser = argparse.ArgumentParser(prog="scripts/apps")
    parser.add_argument("names", nargs="*", metavar="NAME")
    names = parser.parse_args().names or [""]
    if unknown := [given for given in names if not select(given)]:
        parser.error(f"unknown app or scenario {unknown[0]}; the apps are {', '.join(APPS)}")
    chosen, failed = dict.fromkeys(pair for given in names for pair in select(given)), 0
    for name, scenario in chosen:
        fault = run(name, scenario)
        print(f"{'FAILED' if fault else 'ok':6} {name}:{scenario} ({APPS[name].releases[-1][0]})", flush=True)
        if fault:
            failed += 1
            print(textwrap.indent(fault, "    "), flush=True)
    print(f"{len(chosen) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
