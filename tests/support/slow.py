"""Marks the tests that the quick check leaves to `scripts/test --deep`."""


def slow(test):
    """Decorates a test method or a test class."""
    test.marked_slow = True
    return test


def is_slow(case):
    method = getattr(case, case.id().rpartition(".")[2], None)
    return any(getattr(one, "marked_slow", False) for one in (case, method))
