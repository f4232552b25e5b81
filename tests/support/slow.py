"""The short form of a Python suite, which the quick check runs. `scripts/test --deep` runs the suites that import this whole."""

import os

SHORT = "PTWOP_SHORT" in os.environ


def slow(test):
    """Leaves a test method or a test class out of the short form."""
    test.marked_slow = True
    return test


def is_slow(case):
    method = getattr(case, case.id().rpartition(".")[2], None)
    return any(getattr(one, "marked_slow", False) for one in (case, method))
