"""django-celery-beat, through its scheduler. Both devices add tasks with the same schedules, and change one task."""

from celery import Celery
from celery.schedules import crontab
from django_celery_beat.models import PeriodicTask
from django_celery_beat.schedulers import DatabaseScheduler, ModelEntry

celery = Celery(broker="memory://")
celery.conf.result_expires = None  # Otherwise each start of the scheduler rewrites a task that deletes results.


def add(name, schedule, *arguments):
    ModelEntry.from_entry(name, app=celery, task="jobs.run", schedule=schedule, args=arguments)


def run(name):
    scheduler = DatabaseScheduler(celery)
    scheduler.apply_async(scheduler.schedule[name])
    scheduler.sync()


def start(_):
    add("shared", 3600)
    add("obsolete", 3600)


def work(step):
    add(f"poll {step.device}", 60, step.device)
    add(f"report {step.device}", crontab(minute=30, hour=7))
    run(f"poll {step.device}")
    shared = PeriodicTask.objects.get(name="shared")
    setattr(shared, "description" if step.device == "desk" else "queue", step.device)
    shared.save()
    PeriodicTask.objects.filter(name="obsolete").delete()


def collide(step):
    """Tasks with one name may be different things."""
    add("backup", 3600, step.device)


def finish(_):
    add("third poll", 60)
    add("third report", crontab(minute=30, hour=7))
    run("poll desk")


def show(_):
    return {
        task.name: (str(task.scheduler), task.args, task.enabled, task.total_run_count, task.description, task.queue)
        for task in PeriodicTask.objects.all()
    }
