"""The built-in date and random functions match Django's on random input (`PTWOP_SEED`) and at every zone's clock changes. Schemas
cannot use them. Needs PyPI.

Run it when you change `sql/sqlite/django_functions`, `sql/sqlite/django_values`.
"""

import contextlib
import datetime
import itertools
import json
import os
import random
import shutil
import sqlite3
import sys
import zoneinfo
from unittest import mock

import fixtures
import web_sites
from daemon import REPO

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402
from ptwop.functions import Evaluator  # noqa: E402

ZONES = sorted(zoneinfo.available_timezones() - {"localtime"})
OFFSETS = ("UTC+05:30", "UTC-00:45", "+3:00", "-05", "Asia/Tokyo-01:00", "Etc/GMT+5", "Etc/GMT-10", "")
UNITS = ("year", "quarter", "month", "week", "day", "hour", "minute", "second")
FIELDS = (*UNITS, "iso_year", "week_day", "iso_week_day", "microsecond", "other")
ODD_VALUES = (
    *(None, b"2024-01-01", "text", "2023-02-29", "2024-13-01", "0000-01-01", "10000-01-01", "2024-1-2 3:4:5", "2024-01-02 "),
    *("2024-01-02T03:04:05", "2024-01-02 03:04:05Z", "2024-01-02 24:00:00", "2024-01-02 23:59:60", " 2024-01-02  03:04:05\n"),
    *("2024-01-02 03:04:05.5+02:00", "2024-01-02 03:04:05.123456789-05", "2024-01-02 03:04:05 +0200", "03:04", "3:4:5."),
)


def clock_changes(name, year):
    """Yields the first second after each change of a zone's offset, as a wall-clock time in UTC and with both offsets."""
    zone, start = zoneinfo.ZoneInfo(name), int(datetime.datetime(year, 1, 1, tzinfo=datetime.UTC).timestamp())

    def offset(second):
        return datetime.datetime.fromtimestamp(second, zone).utcoffset()

    for low, high in itertools.pairwise(range(start, start + 400 * 86400, 30 * 86400)):
        if offset(low) != offset(high):
            while high - low > 1:
                middle = (low + high) // 2
                low, high = (middle, high) if offset(middle) == offset(low) else (low, middle)
            utc = datetime.datetime(1970, 1, 1) + datetime.timedelta(seconds=high)
            yield from (utc, utc + offset(low), utc + offset(high))


class Input(random.Random):
    def value(self):
        year = self.choice((self.randint(2, 9997), self.randint(1900, 2100)))
        day = self.choice((self.randint(-4, 4), self.randint(57, 60), self.randrange(366)))
        at = datetime.datetime(year, 1, 1) + datetime.timedelta(day, self.randrange(86400), self.choice((0, self.randrange(10**6))))
        return self.choice((str(at), str(at), str(at), str(at.date()), str(at.time()), self.choice(ODD_VALUES)))

    def zones(self):
        one, other = self.choices(ZONES, k=2)
        return self.choice(((None, None), (one, "UTC"), (one, other), (one, one), (None, one), (self.choice(OFFSETS), other)))

    def micros(self, bits=63):
        return self.choice((-1, 1)) * self.choice((self.getrandbits(self.randint(0, bits)), self.randrange(3) * 86400 * 10**6))


class Case(fixtures.OfflineCase):
    def setUp(self):
        super().setUp()
        web_sites.make_importable()
        self.channel("sql")

    def connect(self):
        return self.enterContext(
            contextlib.closing(dbapi.connect(self.name, 60, isolation_level=None, socket=str(self.daemon.socket_path)))
        )


class SameAsDjango(Case):
    def setUp(self):
        super().setUp()
        from django.db.backends.sqlite3._functions import register

        self.ours, self.theirs = self.connect(), self.enterContext(contextlib.closing(sqlite3.connect(":memory:")))
        register(self.theirs)
        self.input = Input(os.environ.get("PTWOP_SEED", "1"))

    def compare(self, name, *args):
        def outcome(db):
            try:
                return repr(db.execute(f"select {name}({','.join('?' * len(args))})", args).fetchone())
            except (sqlite3.OperationalError, sqlite3.DataError):
                return "an error"

        self.assertEqual(outcome(self.ours), outcome(self.theirs), (name, args))

    def test_fields_and_units(self):
        value, zones, choice = self.input.value, self.input.zones, self.input.choice
        for _ in range(1000):
            self.compare("django_datetime_extract", choice(FIELDS), value(), *zones())
            self.compare("django_datetime_trunc", choice(UNITS), value(), *zones())
            for part in ("date", "time"):
                self.compare(f"django_{part}_extract", choice(FIELDS), value())
                self.compare(f"django_{part}_trunc", choice(UNITS), value(), *zones())
                self.compare(f"django_datetime_cast_{part}", value(), *zones())

    def test_arithmetic(self):
        value, micros, choice = self.input.value, self.input.micros, self.input.choice
        for _ in range(1000):
            self.compare("django_time_diff", value(), value())
            self.compare("django_timestamp_diff", value(), value())
            self.compare("django_format_dtdelta", choice(("+", "-", " - ")), choice((value, micros))(), choice((value, micros))())
            factor = choice((micros(53), self.input.uniform(-9, 9), None))
            self.compare("django_format_dtdelta", choice("*/"), micros(53), factor)
            self.compare("sign", factor)

    def test_the_ends_of_the_ranges(self):
        ends = ("0001-01-01 00:00:00", "9999-12-31 23:59:59.999999", "0001-01-01", "9999-12-31")
        for left, right in itertools.product((*ends, -(2**63), 2**63 - 1, -1, 1), repeat=2):
            self.compare("django_timestamp_diff", left, right)
            for operator in "+-":
                self.compare("django_format_dtdelta", operator, left, right)
        for end, field, zone in itertools.product(ends, FIELDS, ("UTC", "Asia/Tokyo", "America/Lima")):
            self.compare("django_datetime_extract", field, end, zone, "UTC")
            self.compare("django_datetime_trunc", field, end, zone, "UTC")

    def test_clock_changes_in_every_zone(self):
        sql = """select value, django_datetime_trunc('second', value, :zone, 'UTC'), django_datetime_trunc('second', value, 'UTC', :zone),
                 django_datetime_cast_time(value, :zone, :zone) from json_each(:times)"""
        for zone in ZONES:
            # Samoa skipped a day in 2011. After 2037, a rule replaces the list of changes.
            years = (2011, 2025, 2038, self.input.randint(2039, 9990), *self.input.sample(range(1880, 2038), 4))
            times = [f"{year}-07-01 12:00:00" for year in years]
            times += [str(at + datetime.timedelta(0, step)) for year in years for at in clock_changes(zone, year) for step in (-1, 0, 900)]
            args = {"zone": zone, "times": json.dumps(times)}
            for ours, theirs in zip(self.ours.execute(sql, args), self.theirs.execute(sql, args), strict=True):
                self.assertEqual(ours, theirs, zone)

    def test_rand(self):
        numbers = {number for (number,) in self.ours.execute("select rand() from json_each(?)", [str([0] * 1000)])}
        self.assertEqual(len(numbers), 1000)
        self.assertEqual({number * 10 // 1 for number in numbers}, set(range(10)))


class InTheDaemon(Case):
    def test_a_zone_name_is_not_a_path(self):
        db, copy = self.connect(), shutil.copy("/usr/share/zoneinfo/Asia/Tokyo", self.folder)
        paths = (copy, f"file:{copy}", f"../../..{copy}", f"Asia/../../../..{copy}", "Asia//Tokyo", "Asia/./Tokyo", "Asia/Tokyo\0")
        for name in (*paths, "localtime", "zone.tab", "Asia", "Asia/Nowhere", "A" * 100_000):
            for zones in ((name, "UTC"), ("UTC", name)):
                with self.subTest(name[:80]), self.assertRaisesRegex(sqlite3.OperationalError, "no such time zone"):
                    db.execute("select django_datetime_cast_date('2024-01-02 03:04:05', ?, ?)", zones)

    def test_the_number_of_arguments_is_checked(self):
        for call in ("rand(1)", "django_date_trunc()", "django_datetime_extract('day', '2024-01-02', 'UTC')"):
            self.assertRaisesRegex(sqlite3.OperationalError, "wrong number of arguments", self.connect().execute, f"select {call}")

    def test_malformed_values_that_make_django_raise_give_null(self):
        sql = "select django_datetime_cast_date(?1, 'UTC', 'UTC'), django_time_extract('hour', ?1)"
        for value in ("", "9" * 30, "2024-01-02 03:04", 7, 1.5):
            self.assertEqual(self.connect().execute(sql, [value]).fetchone(), (None, None))

    def test_all_partitions(self):
        result = self.daemon.call("sql.query", channel=self.name, partition="*", sql="select django_date_extract('day', '2024-01-02')")
        self.assertEqual(result["rows"], [[2]])

    def test_a_clients_function_wins(self):
        for arity, begin in itertools.product((0, -1), ("select 1", "begin")):
            db = self.connect()
            db.execute(begin)
            self.assertLess(db.execute("select rand()").fetchone()[0], 1)
            db.create_function("RAND", arity, lambda: 4)
            self.assertEqual(db.execute("select rand()").fetchone(), (4,))
            db.rollback()

    def test_a_schema_cannot_use_them(self):
        db = self.connect()
        db.execute("create table t as select rand() as n")
        for call in ('"RAND" ()', "django_date_extract('day', '2024-01-02')"):
            for sql in (
                f"create table x(a default ((1) + 1) check ({call}))",
                f"create table x(a, b as ({call}))",
                f"create index x on t(n + {call})",
                f"create index x on t(n) where {call}",
                f"alter table t add x check ({call})",
            ):
                self.assertRaisesRegex(sqlite3.OperationalError, "A schema cannot use", db.execute, sql)
            # These definitions are accepted, and fail when they are used.
            for definition, use in (
                (f"table x(a, b default ({call}))", "insert into x(a) values (1)"),
                (f"view x as select {call}", "select * from x"),
                (f"trigger x after insert on t begin select {call}; end", "insert into t values (1)"),
            ):
                db.execute(f"create {definition}")
                self.assertRaisesRegex(sqlite3.OperationalError, "unsafe use", db.execute, use)
                db.execute(f"drop {definition.split()[0]} x")

    def test_an_imported_schema_cannot_use_them(self):
        for number, rest in enumerate((" check (rand()))", ", b as (rand()))", "); create index i on t(a + rand())")):
            file = self.folder / f"{number}.db"
            with contextlib.closing(sqlite3.connect(file)) as plain:
                plain.create_function("rand", 0, lambda: 1, deterministic=True)
                plain.executescript(f"create table t(a{rest}")
            self.assertRegex(str(self.daemon.refusal("sql.import", channel=self.name, file=str(file))), "function: rand")


class InTheBackend(Case):
    def setUp(self):
        super().setUp()
        from ptwop.django import functions

        self.db, self.built_in = self.connect(), functions.BUILT_IN
        functions.register(self.db)
        self.callbacks = self.enterContext(mock.patch.object(Evaluator, "evaluate", autospec=True, side_effect=Evaluator.evaluate))

    def test_only_other_functions_call_back(self):
        for definition in ("view x as select rand()", "table x(a default (rand()))"):
            self.assertRaisesRegex(sqlite3.OperationalError, "A schema cannot use", self.db.execute, f"create {definition}")
        self.assertRaisesRegex(sqlite3.OperationalError, "no such function", self.db.execute, "select rand(), missing()")
        calls = ", ".join(f"{name}({','.join(['null'] * arity)})" for name, arity in self.built_in.items())
        self.db.execute(f"create table t as select {calls}, sign(2), floor(2.5)")
        self.callbacks.assert_not_called()
        self.db.execute(f"select {calls}, reverse('ab')")
        self.callbacks.assert_called_once()
        self.db.create_function("rand", 0, lambda: 4)
        self.assertEqual(self.db.execute("select rand()").fetchone(), (4,))

    def test_a_zone_that_only_python_has(self):
        shutil.copy("/usr/share/zoneinfo/Asia/Tokyo", self.folder / "Newtown")
        zoneinfo.reset_tzpath([self.folder, *zoneinfo.TZPATH])
        self.addCleanup(zoneinfo.reset_tzpath)
        self.db.executescript("create table t(hour); begin")
        insert = "insert into t select django_datetime_extract('hour', '2024-01-02 03:04:05', value, 'UTC') from json_each(?)"
        # A request is not repeated once one of its statements has taken effect.
        self.assertRaisesRegex(sqlite3.OperationalError, "no such time zone", self.db.executemany, insert, [['["UTC"]'], ['["Newtown"]']])
        with self.assertLogs("ptwop", "WARNING"):
            self.db.execute(insert, ['["Asia/Dubai", "Newtown"]'])
        self.db.execute(insert, ['["Europe/Paris"]'])
        self.db.commit()
        self.assertEqual(self.db.execute("select hour from t").fetchall(), [(3,), (7,), (12,), (4,)])
