"""Transactions and schema changes above 32 MiB, and the disk space that dropped data gives back.

Schema changes of up to 256 MiB are atomic, also beside other writers and when a daemon is killed. The procedure for larger ones
works. Dropped data frees its disk space.

Run it when you change `sql/partitions/staging`, `sql/partitions/advisory_lock`, `sql/sqlite/blocks`.
"""

import contextlib
import sqlite3
import threading
import unittest
import uuid

import fixtures
import voters
from daemon import RpcError, wait_until
from fixtures import identity
from sql_test import execute

TIME_LIMIT_S = 3600
LONG_MS = 600_000
ROW_BYTES = 1000
REBUILD = (
    "create table new(id integer primary key, name text not null)",
    "insert into new select id, name from events",
    "drop table events",
    "alter table new rename to events",
)


def change(daemon, *statements, **params):
    given = [{"sql": one} for one in statements]
    with daemon.connect(timeout_s=LONG_MS / 1000) as client:
        return client.call("sql.exec", channel="shop", statements=given, timeout_ms=LONG_MS, **params)


def ask(daemon, sql, **params):
    with daemon.connect(timeout_s=LONG_MS / 1000) as client:
        return client.call("sql.query", channel="shop", sql=sql, timeout_ms=LONG_MS, **params)["rows"]


def rows(count):
    return (
        f"with recursive n(i) as (select 1 union all select i + 1 from n where i < {count}) "
        f"insert into events(name, spare) select hex(randomblob({ROW_BYTES // 2 - 20})), 'x' from n"
    )


def insert_20_mib(daemon, **params):
    """On a busy machine a voter can fall behind and catch up from a snapshot, which does not have the result of its own write."""
    request = str(uuid.uuid4())
    try:
        change(daemon, rows(20 << 10), request=request, **params)
    except RpcError as error:
        if error.data["kind"] != "outcome_unknown":
            raise
        change(daemon, rows(20 << 10), request=request, **params)


def fill(daemon, mib, **params):
    """Creates the table `events` with about `mib` MiB of rows, and the small table `ticks`."""
    change(daemon, "create table events(id integer primary key, name text, spare text)", "create table ticks(who)", **params)
    for _ in range(mib // 20):
        insert_20_mib(daemon, **params)
    return content(daemon, **params)


def content(daemon, **params):
    return ask(daemon, "select count(*), sum(id * unicode(name)), sum(length(name)) from events", **params)


def columns(daemon, **params):
    return [name for (name,) in ask(daemon, "select name from pragma_table_info('events')", **params)]


def integrity(daemon, **params):
    return ask(daemon, "pragma integrity_check", **params)


def disk_mib(daemon):
    total = 0
    for path in daemon.data.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total >> 20


@contextlib.contextmanager
def steady_writes(daemons, **params):
    """Two clients of each daemon write without pause. Checks that every acknowledged write is there afterwards."""
    stop, written, failures = threading.Event(), [], []

    def write(daemon):
        try:
            with daemon.connect(timeout_s=LONG_MS / 1000) as client:
                while not stop.is_set():
                    client.call(
                        "sql.exec", channel="shop", statements=[{"sql": "insert into ticks values (1)"}], timeout_ms=LONG_MS, **params
                    )
                    written.append(daemon)
        except BaseException as error:
            failures.append(error)

    before = ask(daemons[0], "select count(*) from ticks", **params)[0][0]
    threads = [threading.Thread(target=write, args=(daemon,)) for daemon in daemons * 2]
    for thread in threads:
        thread.start()
    try:
        wait_until(lambda: len(written) > 10 or failures)
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert not failures, failures
    assert ask(daemons[0], "select count(*) from ticks", **params) == [[before + len(written)]]


class TablesChannel(fixtures.FolderCase):
    def test_a_huge_insert_is_refused_with_the_limit_of_the_channel(self):
        daemon = self.daemon("one", None)
        daemon.call("channel.create", name="shop", type="tables")
        change(daemon, "create table t(id integer primary key, a)")
        fill = "with n(i) as (select 1 union all select i + 1 from n limit 1000) insert into t select i, zeroblob(500000) from n"
        for split, limit in ((False, "940 KiB"), (True, "64 MiB")):
            with self.assertRaisesRegex(RpcError, f"may write {limit}.*split=true") as refusal:
                change(daemon, fill, split=split)
            self.assertNotIn("320", str(refusal.exception))
        self.assertEqual(ask(daemon, "select count(*) from t"), [[0]])


class Alone(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)
        self.one.call("channel.create", name="shop", type="sql")

    def test_schema_changes_of_256_mib(self):
        before = fill(self.one, 260)
        for statements in (["alter table events drop column spare"], REBUILD, ["create index by_name on events(name)"]):
            change(self.one, *statements)
            self.assertEqual(content(self.one), before)
        self.assertEqual((columns(self.one), integrity(self.one)), (["id", "name"], [["ok"]]))

    def test_a_larger_change_goes_through_a_file(self):
        before = fill(self.one, 340)
        with self.assertRaisesRegex(RpcError, "sql.export.*sqlite3.*sql.import and replace=true"):
            change(self.one, "alter table events drop column spare")
        self.assertEqual(columns(self.one), ["id", "name", "spare"])
        path = str(self.folder / "shop.db")
        with self.one.connect(timeout_s=LONG_MS / 1000) as client:
            schema = client.call("sql.export", channel="shop", file=path)["schema"]
            with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as file:
                file.execute("alter table events drop column spare")
            self.assertEqual(client.refusal("sql.import", channel="shop", file=path).data["kind"], "exists")
            client.call("sql.import", channel="shop", file=path, schema=schema, replace=True)
        self.assertEqual((columns(self.one), content(self.one)), (["id", "name"], before))

    def test_a_failed_statement_and_a_retry(self):
        before = fill(self.one, 40)
        tx = self.one.call("sql.begin", channel="shop")["tx"]
        change(self.one, "update events set spare = 'y'", tx=tx)
        with self.assertRaisesRegex(RpcError, "malformed JSON"):  # rolls back from a journal on disk
            change(self.one, "update events set name = iif(id < 40000, lower(name), json('{')), spare = 'z'", tx=tx)
        self.one.call("sql.commit", tx=tx, timeout_ms=LONG_MS)
        self.assertEqual((content(self.one), ask(self.one, "select distinct spare from events")), (before, [["y"]]))
        writes = []
        for _ in range(2):
            self.assertEqual(change(self.one, rows(40 << 10), request="once")["results"][0]["changed"], 40 << 10)
            writes.append(self.one.call("raft.status", channel="shop")["committed"])
        self.assertLess(writes[1] - writes[0], 10, "the retry copied the partition again")
        self.assertEqual((content(self.one)[0][0], integrity(self.one)), (80 << 10, [["ok"]]))

    def test_an_import_right_after_a_drop(self):
        path = str(self.folder / "small.db")
        with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as file:
            file.execute("create table small as select 7")
        for partition, replace in (("north", False), ("south", True)):
            with self.subTest(replace=replace):
                fill(self.one, 40, partition=partition)
                change(self.one, "drop table events", "drop table ticks", partition=partition)  # starts the vacuum
                self.one.call("sql.import", channel="shop", file=path, partition=partition, replace=replace)
                self.assertEqual(ask(self.one, "select * from small", partition=partition), [[7]])

    def test_a_partition_dropped_during_a_change_stays_dropped(self):
        fill(self.one, 40, partition="north")

        def run():
            with contextlib.suppress(RpcError):
                change(self.one, "alter table events drop column spare", partition="north")

        def writes():
            return self.one.call("system.stats")["writes"]["operations"]

        before = writes()
        thread = threading.Thread(target=run)
        thread.start()
        wait_until(lambda: writes() > before + 10)  # the copy has begun
        self.one.call("sql.place", channel="shop", partition="north", drop=True)
        thread.join()
        self.assertEqual(self.one.call("sql.partitions", channel="shop")["entries"], [])

    def test_vacuum_in_a_transaction(self):
        fill(self.one, 40)
        change(self.one, "delete from events")
        self.assertGreater(ask(self.one, "pragma page_count")[0][0], 10_000)
        change(self.one, " Vacuum;")
        self.assertLess(ask(self.one, "pragma page_count")[0][0], 10)
        wait_until(lambda: disk_mib(self.one) < 10)


class Tables(fixtures.FolderCase):
    def test_an_index_on_values_that_are_too_large_to_sort(self):
        one = self.daemon("one", None)
        one.call("channel.create", name="shop", type="tables")
        change(one, "create table t(k integer primary key, body)", "create index i on t(body)")
        for n in range(250):
            change(one, f"insert into t(body) values (printf('%800000d', {n}))")
        change(one, "alter table t add c")
        self.assertEqual(ask(one, "select count(*) from t indexed by i"), [[250]])


class Three(voters.ThreeCase):
    channel, kind = "shop", "sql"

    def roles(self):
        leader = wait_until(lambda: voters.leader_of(self.daemons, "shop"))
        return leader, *(one for one in self.daemons if one is not leader)

    def assert_everywhere(self, names, before, **params):
        for daemon in self.daemons:
            self.assertEqual((columns(daemon, **params), content(daemon, **params), integrity(daemon, **params)), (names, before, [["ok"]]))

    def test_other_writes_do_not_starve_a_change(self):
        leader, follower, _ = self.roles()
        before = fill(leader, 40)
        # A command between the statements makes the shell use an interactive transaction.
        script = f"begin; {';'.join(REBUILD)}; select 1;\n.headers off\ncommit;"
        with steady_writes(self.daemons):
            change(follower, "alter table events drop column spare")
            rebuilt = follower.ctl("--timeout", "600", "sql", "shop", stdin=script, timeout_s=600)
            self.assertEqual(rebuilt.returncode, 0, rebuilt.stderr)
            with follower.connect(timeout_s=LONG_MS / 1000) as client:
                migrated = client.call(
                    "sql.migrate",
                    channel="shop",
                    version=1,
                    timeout_ms=LONG_MS,
                    statements=[{"sql": "create index by_name on events(name)"}],
                )
            self.assertNotIn("failed", migrated)
        self.assert_everywhere(["id", "name"], before)
        self.assertEqual(ask(leader, "select count(*) from sqlite_schema where name = 'by_name' or sql like '%not null%'"), [[2]])

    def test_a_forwarded_change_and_a_drop(self):
        a, b, _ = self.daemons
        a.call("sql.place", channel="shop", partition="north", voters=[identity(a), identity(b)])
        before = fill(a, 40, partition="north")
        guest = self.daemon("guest", self.nodes[2])
        guest.call("channel.join", address=a.call("channel.info", channel="shop")["address"], name="shop")
        fixtures.wait_for(guest, "shop", a.call("channel.grant", channel="shop", id=identity(guest), role="write")["at"])
        wait_until(lambda: sum(peer.get("lane") == "stream" for peer in guest.call("channel.info", channel="shop")["peers"]) >= 2)
        with steady_writes([a, b], partition="north"):
            change(guest, *REBUILD, partition="north")
        self.assertEqual(
            [one["here"] for one in guest.call("sql.partitions", channel="shop")["entries"] if one["partition"] == "north"], [False]
        )
        self.assert_everywhere(["id", "name"], before, partition="north")
        change(guest, "drop table events", partition="north")
        wait_until(lambda: disk_mib(a) < 10 and disk_mib(b) < 10)

    def interrupt(self, writer, victim, watcher):
        """Starts a change, and kills `victim` once a part of it is committed. Returns the thread and its outcome."""
        outcome = []

        def run():
            try:
                outcome.append(change(writer, "alter table events drop column spare"))
            except Exception as error:
                outcome.append(error)

        content(watcher)
        committed = watcher.call("raft.status", channel="shop")["committed"]
        thread = threading.Thread(target=run)
        thread.start()
        wait_until(lambda: watcher.call("raft.status", channel="shop")["committed"] > committed + 10)
        victim.kill()
        thread.join()
        return outcome[0]

    def test_the_leader_is_killed(self):
        leader, writer, other = self.roles()
        before = fill(leader, 60)
        self.assertIsInstance(self.interrupt(writer, leader, other), dict)
        leader.start()
        self.assert_everywhere(["id", "name"], before)

    def test_the_writer_is_killed(self):
        leader, writer, other = self.roles()
        before = fill(leader, 60)
        self.assertIsInstance(self.interrupt(writer, writer, leader), Exception)
        execute(other, "insert into ticks values (1)", timeout_ms=60_000)  # once the lock has expired
        writer.start()
        names = columns(other)
        self.assertIn(names, (["id", "name", "spare"], ["id", "name"]))
        self.assert_everywhere(names, before)


if __name__ == "__main__":
    unittest.main()
