"""The Python client: forks, interrupts, asyncio, restarts and failing proxies.

Run it when you change `rpc-schema/`, `src/http`.
"""

import asyncio
import concurrent.futures
import contextlib
import copy
import itertools
import math
import multiprocessing
import os
import pickle
import signal
import subprocess
import sys
import threading
import unittest
import unittest.mock

import fixtures
from daemon import PATIENCE_S, REPO, Daemon, wait_until
from kubo_nodes import free_port
from scripted_proxy import (
    ScriptedProxy,
    answer_error,
    certificate,
    refuse,
    replace_answer,
    response,
)

sys.path.insert(0, str(REPO / "rpc-schema/python"))
import ptwop  # noqa: E402

CID = "bafyreigfduauxqelvuthca6ukkz3hl65mtmj5igocekqr4rsteg4uk6ftu"

SHUTTING_DOWN, STARTING, NO_MAJORITY, OUTCOME_UNKNOWN = -32000, -32002, 601, 602


def retry_clock(readings):
    """What the client's clock shows after each failed attempt; at infinity the timeout has passed."""
    return unittest.mock.patch("ptwop.session.time", unittest.mock.Mock(**{"monotonic.side_effect": readings}))


class ClientCase(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        port = self.port = free_port()
        self.daemon = self.stack.enter_context(Daemon(self.folder / "d", extra=["--http", f"127.0.0.1:{port}"]))
        token = self.daemon.call("token.add", name="x", role="admin")["token"]
        self.ways = {"socket": (str(self.daemon.socket_path), ""), "http": (f"http://127.0.0.1:{port}", token)}

    def notes(self, keys="abc"):
        """The channel `notes`, where each key is its own value."""
        self.daemon.call("channel.create", name="notes", type="kv")
        for key in keys:
            self.daemon.call("kv.put", channel="notes", key=key, value=key)

    def client(self, way="socket", **more):
        where, token = self.ways[way]
        return self.stack.enter_context(ptwop.Client(where, token=token, **more))

    def async_client(self, way="socket"):
        where, token = self.ways[way]
        return ptwop.AsyncClient(where, token=token)

    def proxy(self, certificate_file=None):
        proxy = self.stack.enter_context(ScriptedProxy(self.port, certificate_file))
        self.ways["proxy"] = (proxy.url, self.ways["http"][1])
        return proxy

    def in_thread(self, work):
        """A future. Its thread does not keep a failed suite from ending."""
        future = concurrent.futures.Future()

        def run():
            try:
                future.set_result(work())
            except Exception as error:
                future.set_exception(error)

        threading.Thread(target=run, daemon=True).start()
        return future

    def wait_for_calls(self, count):
        """Until the daemon has that many calls waiting."""
        wait_until(lambda: self.daemon.call("system.stats")["queues"]["in_flight"] >= count)

    def wait_for_no_calls(self):
        wait_until(lambda: self.daemon.call("system.stats")["queues"]["in_flight"] == 0)

    def count_polls(self):
        """Returns a function that counts the long polls of followers from now on."""
        spy = self.stack.enter_context(unittest.mock.patch("ptwop.changes.Request", wraps=ptwop.changes.Request))
        return lambda: sum(call.args[1]["wait_ms"] > 0 for call in list(spy.call_args_list))

    def long_poll(self, db):
        return db.channel.changes("notes", since="now", wait_ms=60_000)


class Typed(ClientCase):
    def test_follow_the_schemas(self):
        subprocess.run([sys.executable, "-B", REPO / "rpc-schema/clients.py", "--check"], check=True)

    def test_python(self):
        for name, (where, token) in self.ways.items():
            with self.subTest(name), ptwop.Client(where, token=token) as db:
                db.channel.create(name, "kv")
                value = {"bytes": b"\0\xff", "link": ptwop.Link(CID), "list": [1.5, None, "ü"]}
                db.kv.put(name, "a", value, ttl_ms=60_000)
                self.assertEqual(db.kv.get(name, "a")["value"], value)
                with self.assertRaises(ptwop.errors.NotFound) as refused:
                    db.kv.get(name, "b")
                self.assertEqual((refused.exception.code, refused.exception.retryable), (102, False))
                state = self.folder / name
                changes = db.changes(name, state=state)
                self.assertEqual(next(changes).place, "a")
                db.kv.put(name, "b", None)
                self.assertEqual(next(changes).place, "b")
                db.kv.del_(name, "a")
                self.assertTrue(next(changes).deleted)
                changes.close()
                self.assertEqual([one.place for one in db.changes(name, state=state, wait=False)], ["a"])  # it was not done with that one
                self.assertEqual([one.place for one in db.changes(name, state=state, wait=False)], [])

    def test_python_changes_name_their_key(self):
        with ptwop.Client(str(self.daemon.socket_path)) as db:
            for kind in ("kv", "count", "doc", "log"):
                db.channel.create(f"keyed-{kind}", kind)
            db.kv.put("keyed-kv", "a", 1)
            db.count.add("keyed-count", key="b")
            db.doc.put("keyed-doc", "c", {"n": 1})
            entry = db.log.add("keyed-log", 1)["id"]
            for kind, key in (("kv", "a"), ("count", "b"), ("doc", "c"), ("log", entry)):
                self.assertEqual([(one.key, one.place) for one in db.changes(f"keyed-{kind}", wait=False)], [(key, key)])

    def test_python_waits_for_a_daemon_that_starts_again(self):
        with ptwop.Client(*self.ways["socket"][:1]) as db:
            db.channel.create("c", "count")
            self.assertEqual(db.count.add("c", key="k")["value"], 1)
            self.daemon.restart()
            self.assertEqual(db.count.add("c", key="k")["value"], 2)
            self.daemon.stop()
            db._timeout_s = 0
            with self.assertRaises(ptwop.Disconnected):
                db.log.del_("c", "k")
            self.daemon.start()

    def test_a_write_without_a_key_after_a_restart(self):
        self.notes()
        clients = [self.client(way) for way in self.ways]
        for db in clients:
            db.channel.list()
        self.daemon.restart()
        for db, key in zip(clients, "ab"):
            db.kv.del_("notes", key)
        self.assertEqual([entry["key"] for entry in self.daemon.call("kv.list", channel="notes")["entries"]], ["c"])

    def test_asyncio(self):
        async def main():
            async with ptwop.AsyncClient(self.ways["socket"][0]) as db:
                await db.channel.create("c", "kv")
                await asyncio.gather(*(db.kv.put("c", f"k{i}", i) for i in range(5)))
                return [change.value async for change in db.changes("c", wait=False)]

        self.assertEqual(asyncio.run(main()), [0, 1, 2, 3, 4])

    def test_values_are_stored_faithfully_or_refused(self):
        self.notes("")
        db = self.client()
        for value, reason in (
            ({1: "a", "1": "b"}, "has the key 1"),
            ({"a": [{b"k": 1}]}, r"value\['a'\]\[0\] has the key b'k'"),
            ([math.nan], "NaN"),
            (1 << 63, "64-bit"),
            (-(10**5000), "64-bit"),
            ("\udc80", "surrogate"),
            ({"\ude00\ud83d": 1}, "surrogate"),
            (math.inf, "cannot be stored exactly"),
            ({"/": "index.html"}, "CID"),
            ({"/": 1}, "reserved"),
            ({"/": CID, "a": 1}, "reserved"),
        ):
            with self.subTest(reason), self.assertRaisesRegex(ptwop.errors.InvalidParams, reason):
                db.kv.put("notes", "k", value)
        self.assertEqual(db.kv.list("notes")["entries"], [])
        value = [-(1 << 63), (1 << 63) - 1, 1.0, -0.0, 5e-324, True, "\U0001f600\0\n\u2028", '\\"Infinity', {"Infinity": b""}]
        db.kv.put("notes", "k", value)
        self.assertEqual(repr(db.kv.get("notes", "k")["value"]), repr(value))

    def test_keys_and_surrogate_pairs_are_converted_as_by_json_dumps(self):
        self.notes("")
        db = self.client()
        with self.assertLogs("ptwop") as logged:
            db.kv.put("notes", "k", [{200: {None: b"a"}, True: "\\\ud83d\ude00", 1.5: 3, math.inf: 4}])
        self.assertEqual(len(logged.output), 1)
        self.assertEqual(db.kv.get("notes", "k")["value"], [{"200": {"null": b"a"}, "true": "\\😀", "1.5": 3, "Infinity": 4}])

    def test_errors_without_an_id_reach_the_caller(self):
        self.notes()
        deep = []
        for _ in range(70):
            deep = [deep]
        for way in self.ways:
            db = self.client(way)
            for value, reason in (("x" * (20 << 20), "(at most|exceeds) 4194304 bytes"), (deep, "deep")):
                with self.subTest(way=way, reason=reason):
                    with self.assertRaisesRegex(ptwop.Error, reason):
                        db.kv.put("notes", "k", value)
                    with self.assertRaises(ptwop.errors.NotFound):
                        db.kv.del_("notes", "k")  # It is never retried, so it needs a sound connection.

    def test_exceptions_can_be_pickled_and_copied(self):
        with self.assertRaises(ptwop.errors.NoChannel) as refused:
            self.client().kv.put("none", "k", 1)
        for error in (refused.exception, ptwop.Disconnected("Gone", sent=True), ptwop.Disconnected("Gone", sent=False)):
            error.add_note("a note")
            for clone in (pickle.loads(pickle.dumps(error)), copy.copy(error), copy.deepcopy(error)):
                self.assertEqual((type(clone), str(clone), vars(clone)), (type(error), str(error), vars(error)))

    def test_a_client_stays_with_the_daemon_that_it_found(self):
        other = self.stack.enter_context(Daemon(self.folder / "other"))
        with unittest.mock.patch("ptwop.wire.socket_paths", return_value=[str(self.daemon.socket_path), str(other.socket_path)]):
            db = self.stack.enter_context(ptwop.Client())
        db.channel.create("first", "kv")
        self.daemon.stop()
        db._timeout_s = 0.05
        for _ in range(2):
            with self.assertRaises(ptwop.Disconnected):
                db.channel.list()


class Sharing(ClientCase):
    def test_a_call_after_an_interrupted_one(self):
        class GreenletTimeout(BaseException):
            pass

        self.notes()
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.getsignal(signal.SIGUSR1))
        main = threading.get_ident()

        def interrupt():
            self.wait_for_calls(1)
            signal.pthread_kill(main, signal.SIGUSR1)
            self.daemon.call("kv.put", channel="notes", key="wakes", value=1)
            self.wait_for_no_calls()

        for way, kind in itertools.product(self.ways, (KeyboardInterrupt, GreenletTimeout, TimeoutError)):
            with self.subTest(way=way, kind=kind):
                db = self.client(way)
                signal.signal(signal.SIGUSR1, unittest.mock.Mock(side_effect=kind))
                with self.assertRaises(kind):
                    interrupter = self.in_thread(interrupt)
                    self.long_poll(db)
                interrupter.result(PATIENCE_S)
                self.assertEqual([db.kv.get("notes", key).get("value") for key in "abc"], list("abc"))

    def test_forked_workers_and_threads(self):
        self.notes()
        for way in self.ways:
            with self.subTest(way):
                db = self.client(way)

                def read(key):
                    assert [db.kv.get("notes", key)["value"] for _ in range(100)] == [key] * 100

                read("a")
                workers = [multiprocessing.get_context("fork").Process(target=read, args=key, daemon=True) for key in "abc"]
                for worker in workers:
                    worker.start()
                for thread in [self.in_thread(lambda key=key: read(key)) for key in "abc" * 4]:
                    thread.result(PATIENCE_S)
                for worker in workers:
                    worker.join(PATIENCE_S)
                self.assertEqual([worker.exitcode for worker in workers], [0, 0, 0])

    def test_waiting_calls_block_neither_other_threads_nor_a_forked_child(self):
        self.notes()
        db = self.client()
        polls = [self.in_thread(lambda: self.long_poll(db)) for _ in range(64)]  # Every slot for waiting calls.
        self.wait_for_calls(64)
        self.assertEqual(db.kv.get("notes", "a")["value"], "a")
        child = multiprocessing.get_context("fork").Process(target=lambda: db.channel.changes("notes", wait_ms=1), daemon=True)
        child.start()
        child.join(PATIENCE_S)
        self.assertEqual(child.exitcode, 0)
        db.kv.put("notes", "d", "d")
        self.assertEqual({poll.result(PATIENCE_S)["changes"][0]["key"] for poll in polls}, {"d"})

    def test_a_held_document_lasts_until_close_in_the_process_that_wrote_it(self):
        db = self.client()
        db.channel.create("services", "doc")
        db.doc.put("services", "web", {"port": 80}, held=True)
        with self.assertRaises(ptwop.errors.InvalidRequest):  # The daemon closes that call's connection.
            db.doc.put("services", "large", {"text": "x" * (5 << 20)})
        child = multiprocessing.get_context("fork").Process(target=signal.pause, daemon=True)
        child.start()
        self.addCleanup(child.kill)
        db.doc.put("services", "mail", {"port": 25}, held=True)
        self.assertEqual(db.doc.get("services", "web")["value"], {"port": 80})
        db.close()
        wait_until(lambda: not self.daemon.call("doc.list", channel="services")["entries"])


class Asyncio(ClientCase):
    def test_followers_block_no_call_and_can_be_cancelled(self):
        async def main(db):
            async with db, asyncio.timeout(PATIENCE_S):
                threads, polls = set(threading.enumerate()), self.count_polls()
                followers = [asyncio.create_task(anext(db.changes("notes", since="now"))) for _ in range(40)]
                poll = asyncio.create_task(self.long_poll(db))
                while polls() < 40 or (await db.system.stats())["queues"]["in_flight"] < 41:
                    await asyncio.sleep(0.01)
                self.assertLessEqual(set(threading.enumerate()), threads)
                for task in (poll, *followers[1:]):
                    task.cancel()
                await db.kv.put("notes", "d", "d")
                self.assertEqual((await followers[0]).place, "d")
                self.assertTrue(all(task.cancelled() for task in (poll, *followers[1:])))
                self.assertEqual([(await db.kv.get("notes", key))["value"] for key in "abc"], list("abc"))

        self.notes()
        for way in self.ways:
            with self.subTest(way):
                asyncio.run(main(self.async_client(way)))
                self.wait_for_no_calls()

    def test_more_tasks_than_the_daemon_takes_connections_in_two_event_loops(self):
        async def main():
            keys = "abc" * 200
            self.assertEqual([one["value"] for one in await asyncio.gather(*(db.kv.get("notes", key) for key in keys))], list(keys))

        self.notes()
        db = self.async_client()
        asyncio.run(main())
        asyncio.run(main())
        self.assertLessEqual(self.daemon.call("system.stats")["queues"]["connections"], 8 + 1)
        asyncio.run(db.close())

    def test_https(self):
        async def read():
            async with self.async_client("proxy") as db:
                return [(await db.kv.get("notes", key))["value"] for key in ("large", "a")]

        self.notes()
        trusted = certificate(self.folder)
        self.proxy(trusted)
        for call in (lambda: self.client("proxy", timeout_s=10 * PATIENCE_S).channel.list(), lambda: asyncio.run(read())):
            with self.assertRaisesRegex(ptwop.Disconnected, "not trusted.*nothing was sent"):
                self.in_thread(call).result(PATIENCE_S)
        value = os.urandom(300_000)
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=str(trusted)):
            self.client("proxy").kv.put("notes", "large", value)
            self.assertEqual(asyncio.run(read()), [value, "a"])
            self.ways["proxy"] = (self.ways["proxy"][0].replace("localhost", "127.0.0.1"), "")
            with self.assertRaisesRegex(ptwop.Disconnected, "mismatch"):
                self.client("proxy").channel.list()


class Following(ClientCase):
    def test_across_an_outage_longer_than_the_timeout(self):
        async def follow_async(way):
            db = self.async_client(way)
            async with contextlib.aclosing(db.changes("notes", since="now")) as changes:
                return [(await anext(changes)).place for _ in range(2)]

        def follow(way):
            with contextlib.closing(self.client(way).changes("notes", since="now")) as changes:
                return [next(changes).place for _ in range(2)]

        self.notes()
        polls = self.count_polls()
        followers = [
            self.in_thread(lambda way=way, run=run: run(way))
            for way in self.ways
            for run in (follow, lambda way: asyncio.run(follow_async(way)))
        ]
        wait_until(lambda: polls() == 4)
        with self.assertLogs("ptwop", "WARNING") as logged, retry_clock(itertools.repeat(math.inf)):
            self.daemon.stop()
            wait_until(lambda: len({record.thread for record in logged.records}) == 4 or any(one.done() for one in followers))
            # The followers cannot reach the daemon while it takes this write.
            with self.hidden_daemon() as hidden:
                hidden.call("kv.put", channel="notes", key="unseen", value=1)
            self.daemon.start()
            self.daemon.call("kv.put", channel="notes", key="later", value=2)
            self.assertEqual([one.result(PATIENCE_S) for one in followers], [["unseen", "later"]] * 4)

    def hidden_daemon(self):
        hidden = Daemon(self.daemon.folder)
        hidden.socket_path = self.folder / "hidden.sock"
        return hidden

    def test_through_the_answers_of_a_restart_behind_a_proxy(self):
        self.notes("a")
        proxy = self.proxy()
        changes = self.stack.enter_context(contextlib.closing(self.client("proxy").changes("notes")))
        self.assertEqual(next(changes).place, "a")
        self.daemon.call("kv.put", channel="notes", key="b", value=1)
        proxy.script += [answer_error(SHUTTING_DOWN), replace_answer(504), refuse(502), answer_error(STARTING)]
        self.assertEqual(next(changes).place, "b")
        self.daemon.call("channel.leave", channel="notes")
        with self.assertRaises(ptwop.errors.NoChannel):
            next(changes)

    def test_a_daemon_that_never_answered_is_an_error(self):
        with self.assertRaisesRegex(ptwop.Disconnected, "nothing was sent"):
            next(ptwop.Client(str(self.folder / "none.sock"), timeout_s=0.05).changes("notes"))

    def take(self, count):
        with contextlib.closing(self.client().changes("notes", state=self.folder / "at", wait=False)) as changes:
            return ["anew" if change.anew else change.place for change in itertools.islice(changes, count)]

    def test_a_run_that_stops_early_repeats_only_its_last_change(self):
        self.notes("abcde")
        self.assertEqual([self.take(3) for _ in range(4)], [list("abc"), list("cde"), ["e"], []])
        for key in "fghi":
            self.daemon.call("kv.put", channel="notes", key=key, value=1)
        self.assertEqual(self.take(3), list("fgh"))
        self.daemon.call("kv.put", channel="notes", key="g", value=2)
        self.assertEqual(self.take(9), list("ghi"))

    def test_a_deletion_during_an_interrupted_first_listing_is_not_missed(self):
        self.notes("abcd")
        self.assertEqual(self.take(2), ["a", "b"])
        self.daemon.call("kv.del", channel="notes", key="b")
        self.assertEqual([self.take(3) for _ in range(3)], [["anew", "a", "c"], ["c", "d"], []])


class Proxied(ClientCase):
    def setUp(self):
        super().setUp()
        self.daemon.call("channel.create", name="sums", type="count")
        self.front = self.proxy()
        self.db = self.client("proxy")

    def test_a_write_is_retried_and_applied_once(self):
        self.front.script += [
            replace_answer(502),
            replace_answer(503),
            replace_answer(504),
            replace_answer(200),
            lambda request, forward: response(200, forward())[:-5],
            lambda request, forward: response(502, b'{"message": "x"}'),
            lambda request, forward: response(200, b'{"id": "other", "result": {"value": 7}}'),
        ]
        self.assertEqual(self.db.count.add("sums", key="k")["value"], 1)
        self.assertEqual((len(self.front.requests), self.db.count.get("sums", key="k")["value"]), (8, 1))

    def test_a_write_without_a_key_is_retried_only_if_it_was_not_carried_out(self):
        self.front.script += [answer_error(STARTING), replace_answer(504)]
        with self.assertRaisesRegex(ptwop.Disconnected, "504.*not known"):
            self.db.channel.create("new", "kv")
        self.front.script.append(answer_error(SHUTTING_DOWN))
        with self.assertRaises(ptwop.errors.ShuttingDown):
            self.db.channel.create("other", "kv")
        self.assertEqual(len(self.front.requests), 3)

    def test_a_failed_retry_does_not_claim_that_nothing_was_written(self):
        self.front.script += [replace_answer(502), answer_error(NO_MAJORITY)]
        with self.assertRaises(ptwop.Disconnected) as failed:
            self.db.count.add("sums", key="k")
        self.assertTrue(failed.exception.sent)
        self.assertEqual(self.db.count.add("sums", key="k", request=failed.exception.request)["value"], 1)
        self.front.script.append(answer_error(OUTCOME_UNKNOWN))
        with self.assertRaises(ptwop.errors.OutcomeUnknown) as failed:
            self.db.count.add("sums", key="k")
        self.assertEqual(failed.exception.request, self.front.requests[-1]["params"]["request"])

    def test_a_refused_reconnection_does_not_claim_that_nothing_was_sent(self):
        def go_down(request, forward):
            self.front.__exit__()
            return response(502)

        self.front.script.append(go_down)
        with retry_clock([0, math.inf]), self.assertRaisesRegex(ptwop.Disconnected, "Cannot connect") as failed:
            self.db.count.add("sums", key="k")
        self.assertTrue(failed.exception.sent)

    def test_refusals_are_errors(self):
        for status, kind in ((301, ptwop.errors.InvalidRequest), (401, ptwop.errors.NotPermitted), (413, ptwop.errors.TooLarge)):
            self.front.script.append(refuse(status))
            with self.assertRaisesRegex(kind, f"HTTP {status}"):
                self.db.count.add("sums", key="k")
        self.assertEqual(len(self.front.requests), 3)
        with ptwop.Client(self.ways["http"][0], token="wrong") as db, self.assertRaisesRegex(ptwop.errors.NotPermitted, "token"):
            db.channel.list()

    def test_response_framings(self):
        def chunked(body):
            parts = b"".join(b"%X;a=b\r\n%b\r\n" % (len(part), part) for part in (body[:11], body[11:]))
            return (
                b"HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 200 OK\r\ntransfer-encoding: Chunked\r\nConnection: close\r\n\r\n%b0\r\nA: b\r\n\r\n"
                % parts
            )

        for frame in (chunked, lambda body: b"HTTP/1.0 200 OK\r\n\r\n" + body):
            self.front.script.append(lambda request, forward: frame(forward()))
            self.assertEqual(self.db.count.list("sums")["entries"], [])
        self.assertEqual(len(self.front.requests), 2)


if __name__ == "__main__":
    unittest.main()
