"""Requests for remote partitions are forwarded, without fetching the partitions. Three daemons with real Kubos.

Run it when you change `engine/consensus/forwarder`, `sql/remote/forwarding`, `sql/query/partition_table`.
"""

import contextlib
import json
import signal
import subprocess
import threading
import time
import unittest

import fixtures
from daemon import PTWOPCTL, RpcError, wait_until
from fixtures import identity
from random_queries import World, all_partitions, query_run
from voters import ThreeCase, states


class Elsewhere(ThreeCase):
    """Two of the daemons keep the partition `paris`; the third, a guest, has nothing of it."""

    def setUp(self):
        super().setUp()
        self.one, self.two, self.guest = self.daemons
        fixtures.share("shop", "sql", *self.daemons)
        self.one.call("raft.add", channel="shop", id=identity(self.two), timeout_ms=60_000)
        wait_until(lambda: states(self.one, "shop") == ["follower", "leader"])
        self.write(self.one, "create table stock(item integer primary key, name text, left_over integer check (left_over >= 0), note text)")
        self.write(
            self.one,
            "insert into stock with recursive n(i) as (select 1 union all select i + 1 from n where i < 1000) select i, 'item ' || i, i % 10, printf('%700d', i) from n",
        )
        wait_until(lambda: self.entry(self.guest).get("here") is False)
        # Else it would fetch what it asks for.
        wait_until(lambda: [peer["lane"] for peer in self.guest.call("channel.info", channel="shop")["peers"]].count("stream") == 2)

    def write(self, daemon, *statements, **params):
        given = [{"sql": one} for one in statements]
        return daemon.call("sql.exec", channel="shop", partition="paris", statements=given, timeout_ms=30_000, **params)

    def ask(self, daemon, sql, **params):
        return daemon.call("sql.query", **{"channel": "shop", "partition": "paris", "sql": sql, "timeout_ms": 30_000, **params})["rows"]

    def entry(self, daemon):
        return next((one for one in daemon.call("sql.partitions", channel="shop")["entries"] if one["partition"] == "paris"), {})

    def test_cancel_on_close_stops_a_forwarded_write(self):
        endless = "with recursive n(i) as (select 1 union all select i + 1 from n) update stock set left_over = (select max(i) from n)"
        params = {"channel": "shop", "partition": "paris", "statements": [{"sql": endless}], "timeout_ms": 600_000, "cancel_on_close": True}

        def is_blocked(holder):
            try:
                self.write(holder, "select 1", busy_timeout_ms=1000)
            except RpcError as error:
                return error.data.get("locked")

        with self.guest.connect() as client:
            client.send(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.exec", "params": params}).encode() + b"\n")
            wait_until(lambda: is_blocked(self.one) or is_blocked(self.two))
        wait_until(lambda: not is_blocked(self.one) and not is_blocked(self.two))

    def test_forwarded_cursors_beyond_the_places_are_stored(self):
        params = {"channel": "shop", "partition": "paris", "sql": "select item from stock", "limit": 1, "timeout_ms": 30_000}
        cursors = [self.guest.call("sql.query", **params, cursor=True, busy_timeout_ms=30_000)["cursor"] for _ in range(70)]
        for cursor in cursors:
            self.assertEqual(len(self.guest.call("query.next", cursor=cursor, timeout_ms=30_000)["rows"]), 999)

    def test_a_read_only_transaction_fetches_the_partition(self):
        tx = self.guest.call("sql.begin", channel="shop", partition="paris", read_only=True, wait_ms=60_000)["tx"]
        self.write(self.one, "delete from stock")
        wait_until(lambda: self.ask(self.guest, "select count(*) from stock") == [[0]])
        self.assertEqual(self.write(self.guest, "select count(*) from stock", tx=tx)["results"][0]["rows"], [[1000]])

    def test_a_write_that_calls_its_client_runs_here_and_again_after_a_conflict(self):
        client = self.stack.enter_context(self.guest.connect())
        response = client.call(
            "sql.exec",
            channel="shop",
            partition="paris",
            functions=[{"name": "twice"}],
            timeout_ms=60_000,
            statements=[{"sql": "update stock set left_over = twice(left_over) where item = 7"}],
        )
        self.write(self.one, "update stock set left_over = 50 where item = 7")
        arguments = []
        while callback := response.get("callback"):
            arguments += callback["calls"][0]["args"]
            response = client.call("query.resume", continuation=callback["continuation"], value=2 * arguments[-1])
        self.assertEqual((arguments, response["result"]["results"][0]["changed"]), ([7, 50], 1))
        self.assertEqual(self.ask(self.two, "select left_over from stock where item = 7"), [[100]])

    def test_reads_and_writes_run_where_it_is(self):
        guest = self.guest
        self.assertEqual(self.ask(guest, "select name from stock where item = ?", args=[7]), [["item 7"]])
        sold = self.write(guest, "update stock set left_over = left_over - 1 where item = 7 returning left_over", request="sale")
        self.assertEqual(sold["results"][0]["rows"], [[6]])
        self.assertTrue(guest.call("channel.wait", channel="shop", at=sold["at"], timeout_ms=5000))
        for daemon in (guest, self.one):
            self.assertEqual(
                self.write(daemon, "update stock set left_over = left_over - 1 where item = 7 returning left_over", request="sale")[
                    "results"
                ],
                sold["results"],
            )
        for daemon in self.daemons:
            self.assertEqual(self.ask(daemon, "select left_over from stock where item = 7"), [[6]])
        with self.assertRaises(RpcError) as refused:
            self.write(guest, "select 1", "update stock set left_over = -1")
        self.assertEqual(
            (refused.exception.code, refused.exception.data["statement"], refused.exception.data["constraint"]), (-32602, 2, "check")
        )
        self.assertIn("no such table", str(guest.refusal("sql.query", channel="shop", partition="paris", sql="select * from none")))
        many = self.ask(guest, "select item, printf('%1000d', item) from stock", limit=1000)
        self.assertEqual((len(many), many[-1][0], len(many[-1][1])), (1000, 1000, 1000))
        self.assertFalse(self.entry(guest)["here"])

        self.one.kill()  # what the other one has can still be read
        self.assertEqual(self.ask(guest, "select count(*) from stock", stale=True), [[1000]])
        self.assertEqual(guest.refusal("sql.query", channel="shop", partition="paris", sql="select 1", timeout_ms=1500).code, 601)
        self.one.start()
        wait_until(lambda: self.ask(guest, "select count(*) from stock") == [[1000]])
        self.assertFalse(self.entry(guest)["here"])

        # Who is to be told of its changes has it.
        at = guest.call("channel.changes", channel="shop", prefix="paris")["at"]
        wait_until(lambda: self.entry(guest)["here"])
        self.write(guest, "delete from stock where item = 9")
        told = []
        while not any(one.get("key") == 9 and one.get("deleted") for one in told):
            page = guest.call("channel.changes", channel="shop", prefix="paris", since=at, wait_ms=30_000)
            told, at = page["changes"], page["at"]

    def test_a_query_names_the_partitions_that_it_cannot_reach(self):
        self.one.call("sql.exec", channel="shop", statements=[{"sql": "create table stock(item integer primary key)"}], timeout_ms=30_000)
        self.ask(self.guest, "select * from stock", partition="main")  # brings `main` up to date there
        count = 'select count(*) from "shop.stock"'
        self.assertNotIn("omitted", self.guest.call("query.run", sql=count, timeout_ms=30_000))
        self.one.kill()
        self.two.kill()
        wait_until(lambda: "stream" not in [peer["lane"] for peer in self.guest.call("channel.info", channel="shop")["peers"]])
        for has_empty_copy in (False, True):
            if has_empty_copy:  # The daemon begins to fetch a partition that it cannot forward a request to.
                self.guest.refusal("sql.begin", channel="shop", partition="paris", wait_ms=100)
            self.assertEqual(self.entry(self.guest)["here"], has_empty_copy)
            refusal = self.guest.refusal("query.run", sql=count, timeout_ms=30_000)
            self.assertEqual(refusal.data["kind"], "no_majority")
            self.assertRegex(refusal.message, "paris.*stale=true")
            result = self.guest.call("query.run", sql=count, timeout_ms=30_000, stale=True)
            self.assertEqual((result["rows"], result["omitted"]), ([[0]], ["paris"]))
        command = [PTWOPCTL, "--socket", self.guest.socket_path, "--csv", "query", count, "stale=true"]
        export = subprocess.run(command, capture_output=True, text=True)
        self.assertEqual(export.returncode, 1)
        self.assertIn("paris", export.stderr)

    def test_a_forwarded_query_ends_when_its_client_leaves(self):
        self.write(
            self.one,
            "create view endless as with recursive n(s) as (select hex(zeroblob(400000)) union all select replace(s, '0', '0') from n) select count(*) as rows from n",
        )
        self.two.call("sql.query", channel="shop", partition="paris", sql="select 1", timeout_ms=30_000)  # it has the view too
        self.assertEqual(
            self.guest.refusal("sql.query", channel="shop", partition="paris", sql="select * from endless", timeout_ms=1000).data["kind"],
            "timed_out",
        )
        holders_cpu = lambda: self.one.cpu_seconds() + self.two.cpu_seconds()
        for partition in ("paris", "*"):
            params = {"channel": "shop", "partition": partition, "sql": "select * from endless", "timeout_ms": 600_000}
            for _ in range(4):  # as many as both holders have threads for forwarded queries
                before = holders_cpu()
                with self.guest.connect() as client:
                    client.send(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.query", "params": params}).encode() + b"\n")
                    wait_until(lambda: holders_cpu() > before + 0.2)
            self.assertEqual(self.ask(self.guest, "select count(*) from stock"), [[1000]])
        self.assertFalse(self.entry(self.guest)["here"])

    def test_a_cursor_stays_on_the_holder(self):
        def first_page(partition="paris"):
            return self.guest.call(
                "sql.query",
                channel="shop",
                partition=partition,
                sql="select item, note from stock order by random()",
                limit=10,
                cursor=True,
                timeout_ms=30_000,
            )

        pages, closed, lost = [first_page(), first_page("*")], first_page()["cursor"], first_page()["cursor"]
        self.write(self.one, "delete from stock")
        for page in pages:
            rows = page["rows"]
            while page["more"]:
                page = self.guest.call("query.next", cursor=page["cursor"], limit=400, timeout_ms=30_000)
                rows += page["rows"]
            self.assertEqual(sorted(item for item, _ in rows), list(range(1, 1001)))
        self.assertFalse(self.entry(self.guest)["here"])
        self.assertTrue(self.guest.call("query.close", cursor=closed)["closed"])
        for holder in (self.one, self.two):
            holder.restart()
        self.assertIn("Run the query again", str(self.guest.refusal("query.next", cursor=lost, timeout_ms=30_000)))

    def test_sessions_and_infinity_are_forwarded(self):
        def execute(sql, session):
            return self.guest.call(
                "sql.exec", channel="shop", partition="paris", timeout_ms=30_000, statements=[{"sql": sql}], session=session
            )

        result = execute("select last_insert_rowid(), -9e999", {"last_insert_rowid": 7})
        self.assertEqual((result["results"][0]["rows"], result["session"]["last_insert_rowid"]), ([[7, float("-inf")]], 7))
        self.assertFalse(self.entry(self.guest)["here"])

    def test_the_holder_applies_each_flag_to_a_forwarded_request(self):
        self.write(
            self.one,
            "create table sale(item references stock)",
            "create table chain(n)",
            "create trigger next after insert on chain when new.n < 3 begin insert into chain values (new.n + 1); end",
            "create table before(n)",
            "create view shown as select n from before",
        )

        def last_rows(session, *statements):
            result = self.write(self.guest, *statements, session=session)
            self.assertLessEqual(session.items(), result["session"].items())
            self.assertFalse(self.entry(self.guest)["here"], session)
            return result["results"][-1]["rows"]

        orphan = "insert into sale values (5000) returning item"
        self.assertEqual(last_rows({"foreign_keys": False}, orphan), [[5000]])
        self.assertRaisesRegex(RpcError, "FOREIGN KEY", last_rows, {}, orphan)

        chain = ("delete from chain", "insert into chain values (1)", "select count(*) from chain")
        self.assertEqual([last_rows(session, *chain) for session in ({"recursive_triggers": True}, {})], [[[3]], [[2]]])

        rename = (
            "alter table before rename to after",
            "create table seen as select instr(sql, 'after') > 0 from sqlite_schema where name = 'shown'",
            "alter table after rename to before",
            "select * from seen",
        )
        self.assertEqual(last_rows({"legacy_alter_table": True}, *rename), [[0]])
        self.assertEqual(last_rows({}, "drop table seen", *rename), [[1]])

        count = "select count(*) from stock where name like 'ITEM%'"
        for session, expected in (({"case_sensitive_like": True}, [[0]]), ({}, [[1000]])):
            self.assertEqual(last_rows(session, count), expected)
            self.assertEqual(self.ask(self.guest, count, session=session), expected)
            self.assertFalse(self.entry(self.guest)["here"])

    def test_all_partitions_are_asked_as_one(self):
        call = self.one.call
        for name, first in (("rome", 5000), ("oslo", 7000)):
            call(
                "sql.exec",
                channel="shop",
                partition=name,
                timeout_ms=30_000,
                statements=[
                    {"sql": "create table stock(item integer primary key, name text, left_over integer)"},
                    {
                        "sql": "insert into stock values (?1, 'first', 3), (?1 + 1, 'second', null), (?1 + 2, x'00ff', 9e999)",
                        "args": [first],
                    },
                ],
            )
        call(
            "sql.exec",
            channel="shop",
            partition="oslo",
            statements=[{"sql": "create table only_here(a)"}, {"sql": "insert into only_here values (1)"}],
        )
        wait_until(lambda: len(self.guest.call("sql.partitions", channel="shop")["entries"]) == 3)
        questions = (
            "select partition, count(*) from stock group by partition order by 1",
            "select count(*), sum(left_over), max(item), min(name), typeof(max(left_over)) from stock",
            "select partition, item, name from stock where item in (7, 5001, 7002) order by item desc",
            "select item from stock where name >= 'item 99' and item > 10 order by item",
            "select partition from stock where partition = 'rome' limit 1",
            "select a.item, b.item from stock a join stock b on b.item = a.item + 2000 where a.partition = 'rome' order by 1",
            "select count(note), sum(length(note)), count(distinct note) from stock",
            "select * from only_here",
        )
        for question in questions:
            with self.subTest(question=question):
                expected = self.ask(self.one, question, partition="*")
                self.assertTrue(expected)
                for stale in (False, True):
                    self.assertEqual(self.ask(self.guest, question, partition="*", stale=stale), expected)
                named = question.replace(" stock", ' "shop.stock"').replace("only_here", '"shop.only_here"')
                self.assertEqual(*(daemon.call("query.run", sql=named, timeout_ms=30_000)["rows"] for daemon in (self.one, self.guest)))
        differs = self.guest.call("sql.query", channel="shop", partition="*", sql="select a from only_here", timeout_ms=30_000)["differs"]
        self.assertEqual([(one["columns"], one["partitions"]) for one in differs], [(None, ["paris", "rome"])])
        self.assertIn("no such column", str(self.guest.refusal("sql.query", channel="shop", partition="*", sql="select none from stock")))
        self.assertEqual({one["here"] for one in self.guest.call("sql.partitions", channel="shop")["entries"]}, {False})

    def test_results_equal_those_of_sqlite(self):
        with (
            self.one.connect() as writer,
            self.guest.connect(validate=False) as reader,
            contextlib.closing(World(1, writer, remote=True)) as world,
        ):
            sources = world.add_database("shop", ("a", "A"))
            wait_until(lambda: len(self.guest.call("sql.partitions", channel="shop")["entries"]) == 3)
            world.compare(self, sources, 100, all_partitions(reader, "shop"))
            world.compare(self, sources, 100, query_run(reader))
            page = reader.call("query.run", sql='SELECT item, note FROM "shop.stock"', limit=100, cursor=True, timeout_ms=30_000)
            self.write(self.one, "delete from stock")
            items = [row[0] for row in page["rows"]]
            while page["more"]:
                page = reader.call("query.next", cursor=page["cursor"], limit=100, timeout_ms=30_000)
                items += [row[0] for row in page["rows"]]
        self.assertEqual(items, list(range(1, 1001)))
        self.assertEqual({one["here"] for one in self.guest.call("sql.partitions", channel="shop")["entries"]}, {False})

    def test_who_does_not_answer_holds_up_no_other_question(self):
        def signal_others(which):
            for daemon in (self.one, self.two):
                daemon.process.send_signal(which)

        self.addCleanup(signal_others, signal.SIGCONT)
        signal_others(signal.SIGSTOP)
        ended = []
        question = ("sql.query", {"channel": "shop", "partition": "*", "sql": "select * from stock", "stale": True, "timeout_ms": 5000})

        def ask_all():
            with self.guest.connect() as connection:
                ended.extend(connection.pipeline([question] * 4))

        waiting = threading.Thread(target=ask_all)
        waiting.start()
        time.sleep(1)
        self.assertEqual(self.ask(self.guest, "select 1", partition="main", stale=True, timeout_ms=2000), [[1]])
        self.assertEqual(ended, [])
        waiting.join()
        self.assertEqual([type(one) for one in ended], [RpcError] * 4)


if __name__ == "__main__":
    unittest.main()
