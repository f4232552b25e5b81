"""Celery with its broker and its results on a `sql` channel. Needs PyPI.

Run it when you change `rpc-schema/python/ptwop/sqlalchemy.py`.
"""

import subprocess
import unittest

import fixtures
from daemon import PATIENCE_S, REPO
from slow import slow

PACKAGES = ("celery==5.7.0", "kombu==5.7.0", "sqlalchemy==2.1.10")
APP = """
import os
import celery, sqlalchemy
sqlalchemy.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")
URL = os.environ["URL"]
app = celery.Celery("jobs", broker=f"sqla+{URL}", backend=f"db+{URL}")

@app.task
def double(number):
    return 2 * number
"""
SEND = "import jobs; print([one.get(timeout=60) for one in [jobs.double.delay(number) for number in range(5)]])"
# Declaring a queue reads, and leaves the session open.
DECLARE = """
import jobs
from ptwop import dbapi
with jobs.app.connection() as connection:
    for _ in range(2):
        connection.default_channel.queue_declare("celery")
    dbapi.connect("jobs").execute("create table other(a)")
"""
OWN_BEGIN = """
import jobs, sqlalchemy as sa
engine = sa.create_engine(jobs.URL)
with engine.begin() as db:
    db.exec_driver_sql("create table t(a)")
for before, accepted in (("select * from t", True), ("begin", False), ("insert into t values (0)", False)):
    with engine.connect() as db:
        db.exec_driver_sql(before)
        try:
            db.exec_driver_sql("begin immediate transaction")
        except sa.exc.OperationalError as error:
            assert not accepted and "within a transaction" in str(error), error
        else:
            assert accepted, before
            db.exec_driver_sql("insert into t values (1)")
            db.commit()
with engine.connect() as db:
    print(db.exec_driver_sql("select * from t").all())
"""


@slow
class Immediate(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.python = fixtures.python_with(*PACKAGES)
        daemon = self.daemon("d", None)
        daemon.call("channel.create", name="jobs", type="sql")
        (self.folder / "jobs.py").write_text(APP)
        self.environment = {
            "PYTHONPATH": f"{REPO}/rpc-schema/python:{self.folder}",
            "PYTHONDONTWRITEBYTECODE": "1",
            "PTWOP_SOCKET": str(daemon.socket_path),
            "URL": "sqlite+ptwop:///jobs?transaction_mode=IMMEDIATE&timeout=30",
        }

    def run_python(self, script):
        done = subprocess.run([self.python, "-c", script], env=self.environment, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr[-2000:])
        return done.stdout

    def test_a_worker_runs_jobs(self):
        self.run_python(DECLARE)  # kombu fails if two processes create its tables at once, also with SQLite itself.
        command = [self.python, "-m", "celery", "--quiet", "--app=jobs", "worker", "--concurrency=2"]
        worker = self.stack.enter_context(subprocess.Popen(command, env=self.environment))
        self.stack.callback(worker.terminate)
        self.assertEqual(self.run_python(SEND), "[0, 2, 4, 6, 8]\n")

    def test_an_idle_broker_connection_holds_no_lock(self):
        self.run_python(DECLARE)

    def test_a_program_may_send_its_own_begin(self):
        self.assertEqual(self.run_python(OWN_BEGIN), "[(1,)]\n")


if __name__ == "__main__":
    unittest.main()
