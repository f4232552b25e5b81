"""The change feed misses nothing.

Run it when you change `engine/channel/change_feed`, `engine/services/watchers`.
"""

import json
import random
import threading
import time

from daemon import Daemon, RpcError, wait_until
from fixtures import OfflineCase
from slow import slow


class Follower:
    """Keeps a copy."""

    def __init__(self, connection, channel, **params):
        self.connection, self.params = connection, {"channel": channel, **params}
        self.at, self.copy, self.told = None, {}, []

    def follow(self, **more):
        """Until there is no more; what it was told."""
        self.told = []
        while True:
            page = self.connection.call("channel.changes", since=self.at, **self.params, **more)
            assert len(page["changes"]) <= self.params.get("limit", 100)
            if page["anew"]:
                self.copy = {}
            for change in page["changes"]:
                place = change.get("key", change.get("id"))
                self.told.append(place)
                if "deleted" in change:
                    self.copy.pop(place, None)
                else:
                    self.copy[place] = change["value"]
            self.at = page["at"]
            if not page["more"]:
                return self.told


class Mirror:
    """Keeps a copy of the tables of a `sql` channel: {(partition, table): {key: row}}."""

    KEYS = {"t": "json_array(id)", "pair": "json_array(b, a)", "bare": "json_array(rowid)"}

    def __init__(self, connection, channel, limit):
        self.connection, self.channel, self.limit = connection, channel, limit
        self.at, self.copy, self.looked = None, {}, 0

    def tables(self, partition):
        """As they are now."""
        ask = lambda sql: self.connection.call("sql.query", channel=self.channel, partition=partition, sql=sql, limit=100_000)
        for (table,) in ask("select name from sqlite_schema where type = 'table'")["rows"]:
            page = ask(f"select {self.KEYS[table]}, * from {table}")
            yield table, {row[0]: dict(zip(page["columns"][1:], row[1:], strict=True)) for row in page["rows"]}

    def look(self, partition, only=None):
        self.looked += 1
        self.copy = {place: rows for place, rows in self.copy.items() if place[0] != partition or only not in (None, place[1])}
        self.copy |= {(partition, table): rows for table, rows in self.tables(partition) if only in (None, table)}

    def follow(self):
        while True:
            page = self.connection.call("channel.changes", channel=self.channel, since=self.at, limit=self.limit)
            for change in page["changes"]:
                partition, table = change["partition"], change.get("table")
                if "key" not in change:
                    self.look(partition, table)
                    continue
                key = change["key"] if isinstance(change["key"], list) else [change["key"]]
                rows = self.copy.setdefault((partition, table), {})
                rows.pop(json.dumps(key, separators=(",", ":")), None)
                if "deleted" not in change:
                    rows[json.dumps(key, separators=(",", ":"))] = change["value"]
            self.at = page["at"]
            if not page["more"]:
                return


class Changes(OfflineCase):
    def create(self, kind):
        return self.daemon.call("channel.create", name=f"{self.name[:50]} {kind}", type=kind)["name"]

    def entries(self, kind, channel):
        found, after = {}, None
        while True:
            page = self.connection.call(f"{kind}.list", channel=channel, limit=1000, after=after)
            found |= {entry.get("key", entry.get("id")): entry["value"] for entry in page["entries"]}
            after = page["next"]
            if after is None:
                return found

    def test_a_copy_is_the_channel(self):
        chance = random.Random(7)
        for kind in ("kv", "doc", "log", "count"):
            with self.subTest(kind=kind):
                channel, ids = self.create(kind), []
                call = lambda method, **params: self.connection.call(f"{kind}.{method}", channel=channel, **params)
                place = lambda: {"id" if kind == "doc" else "key": chance.choice(("a", "b", "ab", "ü")) * chance.randint(1, 3)}
                followers = [Follower(self.connection, channel, limit=limit) for limit in (1, 7, 1000)]
                for _ in range(60):
                    for _ in range(chance.randint(0, 8)):
                        if kind == "log":
                            if ids and chance.random() < 0.3:
                                call("del", id=chance.choice(ids))
                            else:
                                ids.append(call("add", value=chance.random())["id"])
                        elif kind == "count":
                            call("add", by=chance.randint(-5, 5), **place())
                        else:
                            value = {"n": chance.randint(0, 9)}
                            ops = [
                                {"put": {**place(), "value": value}},
                                {"del": place()},
                                {"put": {**place(), "value": value, "ttl_ms": chance.randint(1, 60)}},
                            ]
                            if kind == "doc":
                                ops.append({"patch": {**place(), "patch": {str(chance.randint(0, 3)): value}}})
                            call("batch", ops=chance.choices(ops, k=chance.randint(1, 9)))
                    for follower in followers:
                        if chance.random() < 0.4:
                            follower.follow()
                time.sleep(0.07)  # the last expires
                followers.append(Follower(self.connection, channel))
                for follower in followers:
                    follower.follow()
                    self.assertEqual(follower.copy, self.entries(kind, channel))
                    self.assertEqual(follower.follow(), [])

    @slow
    def test_a_copy_of_databases(self):
        chance = random.Random(11)
        channel = self.create("sql")
        tables = [
            "create table if not exists t(id integer primary key, x)",
            "create table if not exists pair(a, b, x, primary key (b, a)) without rowid",
            "create table if not exists bare(x)",
        ]
        number = lambda: chance.randint(1, 12)
        changes = [
            lambda: f"replace into t values ({number()}, {number()})",
            lambda: f"delete from t where id > {number()}",
            lambda: f"update or replace t set id = {number()} where id = {number()}",
            lambda: f"replace into pair values ({number() % 3}, 'b{number() % 3}', {number()})",
            lambda: f"update or ignore pair set a = a + 1 where x < {number()}",
            lambda: f"insert into bare values ({number()})",
            lambda: f"delete from bare where x = {number()}",
            lambda: f"update bare set x = {number()} where rowid % 3 = 1",
        ]
        rare = [
            "delete from t",
            "delete from pair",
            "drop table bare",
            "alter table t add column y{}",
            "with recursive n(i) as (select 1 union all select i + 1 from n where i < 1200) insert into bare select i from n",
        ]
        mirrors = [Mirror(self.connection, channel, limit) for limit in (1, 7, 1000)]
        for turn in range(60):
            for _ in range(chance.randint(0, 4)):
                statements = [change() for change in chance.choices(changes, k=chance.randint(1, 5))]
                if chance.random() < 0.05:
                    statements.append(chance.choice(rare).format(turn))
                if chance.random() < 0.3:
                    statements = ["savepoint s", *statements, "rollback to s", chance.choice(changes)()]
                partition = chance.choice(("main", "north"))
                try:
                    self.connection.call(
                        "sql.exec", channel=channel, partition=partition, statements=[{"sql": sql} for sql in [*tables, *statements]]
                    )
                except RpcError as error:  # a row of t has more columns than before
                    self.assertIn("columns", str(error))
                    self.connection.call("sql.exec", channel=channel, partition=partition, statements=[{"sql": "drop table t"}])
            for mirror in mirrors:
                if chance.random() < 0.4:
                    mirror.follow()
            if turn == 30:
                self.daemon.kill()
                self.daemon.start()
                self.connection = self.daemon.connect()
                for mirror in mirrors:
                    mirror.connection = self.connection
        for mirror in mirrors:
            mirror.follow()
            self.assertEqual(
                mirror.copy, {(partition, table): rows for partition in ("main", "north") for table, rows in mirror.tables(partition)}
            )
            self.assertLess(mirror.looked, 60)

    def test_only_what_changed_is_told(self):
        channel = self.create("kv")
        self.connection.call("kv.batch", channel=channel, ops=[{"put": {"key": f"k{i}", "value": i}} for i in range(3000)])
        all_of_it, some = Follower(self.connection, channel), Follower(self.connection, channel, prefix="k29")
        self.assertEqual(len(all_of_it.follow()), 3000)
        self.assertEqual(len(some.follow()), 111)
        for key in ("k1", "k2", "k1", "k2999"):
            self.connection.call("kv.put", channel=channel, key=key, value="new")
        self.daemon.restart()
        all_of_it.connection = some.connection = self.connection = self.daemon.connect()
        self.assertEqual((sorted(all_of_it.follow()), some.follow()), (["k1", "k2", "k2999"], ["k2999"]))

    def test_an_entry_that_arrives_during_the_listing_is_reported_once(self):
        channel = self.create("log")
        ids = [self.connection.call("log.add", channel=channel, value=n)["id"] for n in range(2)]
        follower = Follower(self.connection, channel, limit=1)
        follower.at = self.connection.call("channel.changes", channel=channel, limit=1)["at"]
        ids.append(self.connection.call("log.add", channel=channel, value=2)["id"])
        self.assertEqual(follower.follow(), ids[1:])

    def test_pages_keep_their_size(self):
        channel = self.create("doc")
        follower = Follower(self.connection, channel, limit=10)
        follower.follow()
        for i in range(6):
            self.connection.call("doc.put", channel=channel, id=f"large {i}", value={"x": str(i) * 600_000})
        self.assertEqual(len(self.connection.call("channel.changes", channel=channel)["changes"]), 2)
        follower.follow()
        self.connection.call("doc.batch", channel=channel, ops=[{"put": {"id": f"{i:04}", "value": {}, "ttl_ms": 300}} for i in range(200)])
        follower.follow()
        self.assertEqual(len(follower.copy), 206)
        time.sleep(0.31)
        self.assertEqual((len(follower.follow()), len(follower.copy), follower.follow()), (200, 6, []))

    def test_from_one_replica_to_another(self):
        """What a replica shows that lacks a write is told again when that comes."""
        other = Daemon(self.folder / "other")
        self.addCleanup(other.kill)
        other.start()
        for kind in ("kv", "doc"):
            channel, file = self.create(kind), str(self.folder / f"{kind}.car")

            def carry(source, target, channel=channel, file=file):
                source.call("channel.export", channel=channel, to=file)
                target.call("channel.import", **{"from": file, "name": channel})

            def write(at, value, kind=kind, channel=channel):
                at.call(f"{kind}.put", channel=channel, value={"v": value}, **{"id" if kind == "doc" else "key": "r"})

            self.daemon.call("channel.grant", channel=channel, id=other.call("identity.show")["id"], role="write")
            write(self.daemon, 0)
            carry(self.daemon, other)
            write(other, "earlier")
            time.sleep(0.02)
            write(self.daemon, "later")
            follower = Follower(self.connection, channel)
            follower.follow()
            follower.connection = other.connect()
            follower.follow()
            self.assertEqual(follower.copy, {"r": {"v": "earlier"}})
            carry(self.daemon, other)
            follower.follow()
            self.assertEqual((follower.copy, follower.follow()), ({"r": {"v": "later"}}, []))

    def test_tokens_and_now(self):
        channel, other = self.create("kv"), self.create("count")
        before = self.connection.call("kv.put", channel=channel, key="a", value=1)["at"]
        clock = self.connection.call("channel.clock", channel=channel)["at"]
        self.connection.call("kv.put", channel=channel, key="b", value=2)
        told = lambda since: [change["key"] for change in self.connection.call("channel.changes", channel=channel, since=since)["changes"]]
        self.assertEqual((told(clock), told(before), told("now")), (["b"], ["b"], []))
        at = self.connection.call("channel.changes", channel=other)["at"]
        for since in (at, at[:-3], "", "x", "!", self.connection.call("channel.clock", channel=other)["at"], [at]):
            self.refused("invalid_params", "channel.changes", {"channel": channel, "since": since})
        for wrong in ({"limit": 0}, {"limit": 1001}, {"wait_ms": -1}, {"wait_ms": 60001}, {"since": 7}):
            self.refused("invalid_params", "channel.changes", {"channel": channel, **wrong})

    def test_waiting(self):
        """Many wait, and do not keep a connection from its other requests; a write wakes whom it concerns."""
        channel = self.create("kv")
        at = self.connection.call("channel.changes", channel=channel, since="now")["at"]
        waiting = [self.daemon.connect(validate=False) for _ in range(50)]
        answers = []

        def take(number, connection):
            for _ in range(10):
                answers.append((number, connection.read_line()))

        threads = [threading.Thread(target=take, args=one) for one in enumerate(waiting)]
        for number, connection in enumerate(waiting):
            self.addCleanup(connection.close)
            params = {"channel": channel, "since": at, "wait_ms": 20000, "prefix": f"{number % 2}"}
            request = {"jsonrpc": "2.0", "id": number, "method": "channel.changes", "params": params}
            connection.send((json.dumps(request) + "\n").encode() * 10)
            self.assertEqual(connection.exchange({"jsonrpc": "2.0", "id": "else", "method": "system.ready"})["id"], "else")
        for thread in threads:
            thread.start()
        self.connection.call("kv.put", channel=channel, key="1", value=1)
        wait_until(lambda: len(answers) == 250)
        self.assertEqual({number % 2 for number, _ in answers}, {1})
        self.connection.call("kv.put", channel=channel, key="0", value=1)
        for thread in threads:
            thread.join()
        self.assertEqual(len(answers), 500)
        started = time.monotonic()
        page = self.connection.call("channel.changes", channel=channel, since="now", wait_ms=200)
        self.assertEqual((page["changes"], page["more"]), ([], False))
        self.assertGreater(time.monotonic() - started, 0.19)

    def test_what_was_deleted_does_not_expire(self):
        for kind, name in (("kv", "key"), ("doc", "id")):
            channel = self.create(kind)
            self.connection.call(f"{kind}.put", channel=channel, value={}, ttl_ms=50, **{name: "d"})
            self.connection.call(f"{kind}.del", channel=channel, **{name: "d"})
            at = self.connection.call("channel.changes", channel=channel)["at"]
            self.assertEqual(self.connection.call("channel.changes", channel=channel, since=at, wait_ms=100)["changes"], [])

    def test_who_left_makes_room(self):
        """4,096 wait at most; who does not want to wait is answered."""
        channel = self.create("kv")
        waits = {"channel": channel, "since": "now", "wait_ms": 60000}
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "channel.changes", "params": waits}) + "\n"
        waiting = [self.daemon.connect(validate=False) for _ in range(54)]
        for connection in waiting:
            self.addCleanup(connection.close)
            connection.send(request.encode() * 77)
        ask = lambda wait_ms: self.connection.exchange(
            {"jsonrpc": "2.0", "id": 1, "method": "channel.changes", "params": waits | {"wait_ms": wait_ms}}
        )

        def refused():
            random.choice(waiting).send(request.encode())  # takes the place that `ask` had
            return ask(1000).get("error", {}).get("data", {}).get("kind") == "overloaded"

        wait_until(refused)
        self.assertIn("result", ask(0))
        for connection in waiting:
            connection.close()
        wait_until(lambda: "result" in ask(1000))

    def test_what_expires_while_one_waits(self):
        channel = self.create("doc")
        follower = Follower(self.connection, channel)
        self.connection.call("doc.put", channel=channel, id="d", value={}, ttl_ms=300)
        follower.follow()
        self.assertEqual(follower.copy, {"d": {}})
        self.assertEqual((follower.follow(wait_ms=20000), follower.copy), (["d"], {}))
