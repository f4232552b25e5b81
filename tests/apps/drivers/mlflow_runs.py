"""MLflow's tracking store and model registry. Both devices log to one experiment and one run, and set the same tag."""

import os

os.environ["MLFLOW_DISABLE_TELEMETRY"] = "true"
import mlflow.db  # noqa: E402
from mlflow import MlflowClient  # noqa: E402
from mlflow.entities import ViewType  # noqa: E402


def migrate(step):
    MlflowClient(step.migration_url).search_experiments()  # MLflow runs its migrations on the first use of an empty database.
    mlflow.db.commands(["upgrade", step.migration_url], standalone_mode=False)


def train(client, experiment, name):
    run = client.create_run(experiment, run_name=name).info.run_id
    client.log_param(run, "rate", len(name))
    for epoch in range(3):
        client.log_metric(run, "loss", len(name) / (epoch + 1), step=epoch)
    client.set_terminated(run)
    return run


def find(client, name):
    """Returns the ids of the shared experiment and of its run with this name."""
    experiment = client.get_experiment_by_name("shared").experiment_id
    return experiment, client.search_runs([experiment], f"run_name = '{name}'")[0].info.run_id


def start(step):
    client = MlflowClient(step.url)
    run = train(client, client.create_experiment("shared"), "first")
    client.create_registered_model("shared")
    client.create_model_version("shared", "models/first", run)


def work(step):
    client = MlflowClient(step.url)
    experiment, first = find(client, "first")
    run = train(client, experiment, step.device)
    train(client, client.create_experiment(step.device), f"private on {step.device}")
    client.set_tag(first, "reviewed", "yes")
    client.log_metric(first, f"score on {step.device}", 0.5)
    model = "shared" if step.device == "desk" else client.create_registered_model(step.device).name
    client.create_model_version(model, f"models/{step.device}", run)


def collide(step):
    """A model's next version is its largest one plus 1."""
    MlflowClient(step.url).create_model_version("shared", f"models/{step.device}")


def finish(step):
    client = MlflowClient(step.url)
    client.set_registered_model_alias("shared", "best", client.create_model_version("shared", "models/last").version)
    client.delete_run(find(client, "desk")[1])


def show(step):
    client = MlflowClient(step.url)

    def describe(run):
        losses = sorted((one.step, one.value) for one in client.get_metric_history(run.info.run_id, "loss"))
        return run.info.status, run.info.lifecycle_stage, run.data.params, run.data.metrics, run.data.tags, losses

    return {
        "experiments": {
            one.name: {run.info.run_name: describe(run) for run in client.search_runs([one.experiment_id], run_view_type=ViewType.ALL)}
            for one in client.search_experiments()
        },
        "versions": sorted((one.name, one.version, one.source) for one in client.search_model_versions()),
        "aliases": {one.name: one.aliases for one in client.search_registered_models()},
    }
