"""Times Django's date and random expressions on a `sql` channel, and on a SQLite file with the same rows."""

import contextlib
import json
import sqlite3

from web_sites import Sites

ROWS = 1_000_000
TABLE = """
create table event(id integer primary key, at datetime);
with recursive s(i) as (select 1 union all select i + 1 from s where i < %d)
insert into event select i, datetime(1700000000 + i * 300, 'unixepoch') from s
"""
QUERIES = {
    "`__date`": "rows.filter(at__date='2024-01-05').count()",
    "count by `TruncMonth`": "list(rows.values(month=TruncMonth('at')).annotate(n=Count('*')).order_by('month'))",
    "adding a `timedelta`": "rows.alias(due=F('at') + timedelta(30)).filter(due__lt='2024-01-05 00:00Z').count()",
    '`order_by("?")`': "len(rows.order_by('?')[:1])",
}
PROGRAM = """
import json, sys, time, django
from datetime import timedelta
from django.conf import settings
from django.db.models import Count, DateTimeField, F, Model
from django.db.models.functions import TruncMonth
engine, name, query = sys.argv[1:]
settings.configure(DATABASES={"default": {"ENGINE": engine, "NAME": name, "OPTIONS": {"timeout": 120}}}, TIME_ZONE="Europe/Paris")
django.setup()

class Event(Model):
    at = DateTimeField()
    class Meta:
        app_label, db_table = "bench", "event"

rows = Event.objects
rows.first()
started, cpu = time.monotonic(), time.process_time()
result = eval(query)
print(json.dumps([time.monotonic() - started, time.process_time() - cpu, repr(result)]))
"""


def measure(daemon, folder, rows):
    """Returns {what: (our seconds, sqlite3's seconds)}. Our CPU time includes the daemon's."""
    sites, file = Sites(folder), folder / "plain.db"
    with contextlib.closing(sqlite3.connect(file)) as plain:
        plain.executescript(TABLE % rows)
    with daemon.connect(timeout_s=300) as connection:
        connection.call("sql.exec", channel="bench", statements=[{"sql": sql} for sql in (TABLE % rows).split(";")], timeout_ms=300_000)
    figures = {}
    for what, query in QUERIES.items():
        their_s, their_cpu, expected = json.loads(sites.run(daemon, "-c", PROGRAM, "django.db.backends.sqlite3", file, query))
        before = daemon.cpu_seconds()
        our_s, our_cpu, result = json.loads(sites.run(daemon, "-c", PROGRAM, "ptwop.django", "bench", query))
        assert result == expected, what
        figures[what] = our_s, their_s
        figures[f"{what}, CPU time"] = our_cpu + daemon.cpu_seconds() - before, their_cpu
    return figures
