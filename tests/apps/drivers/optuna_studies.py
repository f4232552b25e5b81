"""Optuna. Both devices create the same study, but only one device at a time adds trials to a study."""

import math
import re
import traceback

import optuna


def migrate(step):
    """Optuna creates its tables on first use. The rest is what `optuna storage upgrade` does."""
    storage = optuna.storages.RDBStorage(step.url, skip_compatibility_check=True)
    if storage.get_current_version() != storage.get_head_version():
        try:
            optuna.storages.RDBStorage(step.migration_url, skip_compatibility_check=True, skip_table_creation=True).upgrade()
        except Exception as error:
            # The manual lists this limit. Alembic has committed, and only Optuna's note of its own release is refused.
            if not re.search("changes version_info.library_version .* does not advance", "".join(traceback.format_exception(error))):
                raise
        assert storage.get_current_version() == storage.get_head_version()


def objective(trial):
    x, depth = trial.suggest_float("x", -10, 10), trial.suggest_int("depth", 1, 9)
    trial.suggest_categorical("kind", ["plain", "fancy"])
    trial.report(x, step=0)
    trial.set_user_attr("square", x * x)
    return math.inf if depth == 3 else (x - 2) ** 2


def study(step, name):
    return optuna.create_study(storage=step.url, study_name=name, load_if_exists=True)


def optimize(step, name, *depths):
    """The parameters are given, so that every run has the same trials."""
    one = study(step, name)
    for depth in depths:
        one.enqueue_trial({"x": depth / 2, "depth": depth, "kind": "plain"})
    one.optimize(objective, n_trials=len(depths))


def start(step):
    optimize(step, "shared", 1, 2, 3)


def work(step):
    optimize(step, step.device, 3, 4, 5)
    optimize(step, "shared" if step.device == "desk" else "both", 6, 7)
    for name in ("shared", "both"):
        study(step, name).set_user_attr(step.device, "was here")


def finish(step):
    for name in ("shared", "both", "desk"):
        optimize(step, name, 8)


def show(step):
    shown = {}
    for summary in optuna.get_all_study_summaries(step.url):
        one = optuna.load_study(storage=step.url, study_name=summary.study_name)
        trials = [
            repr(
                (
                    t.number,
                    t.state.name,
                    t.value,
                    t.intermediate_values,
                    t.user_attrs,
                    sorted(t.params.items()),
                    sorted(t.distributions.items()),
                )
            )
            for t in one.trials
        ]
        shown[one.study_name] = {
            "direction": one.direction.name,
            "attributes": one.user_attrs,
            "best": one.best_trial.number,
            "trials": trials,
        }
    return shown
