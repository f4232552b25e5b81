"""What must hold for every history, whatever its seed. Each check takes a Score, and returns a line for each fault."""

from daemon import RpcError

from .scoring import VERDICTS

NOT_RIGHT = VERDICTS.keys() - {"right"}


def different_rows(score):
    """All devices that have the last version show the same rows."""
    first = score.ending.rows
    return [
        f"{row} is {ending.rows.get(row)} on device {device}, and {first.get(row)} on device {min(score.history.endings)}"
        for device, ending in score.history.endings.items()
        for row in sorted(first.keys() | ending.rows.keys())
        if ending.rows.get(row) != first.get(row)
    ]


def different_conflicts(score):
    """They also list the same conflicts."""
    return [
        f"only one of the devices {min(score.history.endings)} and {device} lists {difference}"
        for device, ending in score.history.endings.items()
        if (difference := ending.conflicts ^ score.ending.conflicts)
    ]


def unexpected_errors(score):
    """An upgrade may fail in the app's own code. In a history with late writes, a daemon may also refuse a step that changes data."""
    scenario = score.history.scenario
    allowed = () if scenario.must_be_exact else ("invalid_params",)
    errors = [error for error in score.history.failed_upgrades if isinstance(error, RpcError)]
    return [f"an upgrade has failed with {error}" for error in errors if error.data["kind"] not in allowed]


def inexact_results(score):
    """A plain rename or rebuild, and any orderly upgrade, gives SQLite's result and no conflict."""
    history = score.history
    if not history.scenario.must_be_exact:
        return []
    faults = score.describe(NOT_RIGHT)
    faults += [f"device {device} lists {ending.conflicts}" for device, ending in history.endings.items() if ending.conflicts]
    if history.conflicts_after_upgrades:
        faults.append(f"an upgrade has added the conflicts {history.conflicts_after_upgrades}")
    return faults


def wrong_copies(score):
    """With `require_upgrade`, no old app copies a converted value.

    This leaves out histories in which the late device runs a step first. Its tables are empty then, so it may convert nothing.
    """
    history = score.history
    return score.describe({"old app"}) if history.scenario.gated and not history.late_device_led else []


ALL_CHECKS = (different_rows, different_conflicts, unexpected_errors, inexact_results, wrong_copies)


def faults_of(score, checks=ALL_CHECKS):
    return [fault for check in checks for fault in check(score)]
