"""A Django test runner that records each test's outcome in the file $PTWOP_OUTCOMES, as ptwop_plugin does for pytest."""

import json
import os
import pathlib
import unittest

from django.test.runner import DiscoverRunner
from ptwop.client import Client

outcomes = {}
current = {"daemon": False}  # Whether the running test has used it.
call = Client.call


def noted_call(*arguments):
    current["daemon"] = True
    return call(*arguments)


Client.call = noted_call


class Result(unittest.TextTestResult):
    def startTest(self, test):
        current["daemon"] = False
        super().startTest(test)

    def addSuccess(self, test):
        outcomes[test.id()] = {"passed": True, "reason": "", **current}
        super().addSuccess(test)


class Runner(DiscoverRunner):
    def get_resultclass(self):
        return Result

    def suite_result(self, suite, result, **options):
        for test, text in (*result.skipped, *result.failures, *result.errors):
            lines = text.rpartition("Traceback (most recent call last):\n")[2].splitlines()
            reason = next((line for line in lines if not line.startswith(" ")), "")
            outcomes[getattr(test, "test_case", test).id()] = {"passed": False, "reason": reason[:200]}  # A subtest fails its test.
        pathlib.Path(os.environ["PTWOP_OUTCOMES"]).write_text(json.dumps(outcomes))
        return super().suite_result(suite, result, **options)
