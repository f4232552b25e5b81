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
    """Those with the same release of the daemon also list the same conflicts."""
    first = {}
    return [
        f"only one of the devices {other} and {device} lists {difference}"
        for device, ending in score.history.endings.items()
        for other in [first.setdefault(ending.daemon, device)]
        if (difference := ending.conflicts ^ score.history.endings[other].conflicts)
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


def unlisted_faults(score):
    """With default settings, a wrong row is listed, unless it is a new app's own copy of a listed value."""
    return score.describe({"silent", "outdated", "old app"}) if score.history.scenario.gated else []


ALL_CHECKS = (different_rows, different_conflicts, unexpected_errors, inexact_results, unlisted_faults)
# A run by 0.7.0 or earlier lists no table.
MIXED_CHECKS = tuple(check for check in ALL_CHECKS if check is not unlisted_faults)


def faults_of(score, checks=ALL_CHECKS):
    return [fault for check in checks for fault in check(score)]
