"""Index builds do not block other requests, show their progress and survive a crash.

Run it when you change `types/doc_index_builder`, `engine/replica/indexer`.
"""

import json

from daemon import PTWOPCTL, wait_until
from fixtures import FolderCase
from terminal import on_terminal

DOCUMENTS = 20_000


def put_documents(daemon, count, generation=0):
    with daemon.connect(validate=False) as connection:
        for first in range(0, count, 1000):
            connection.call(
                "doc.batch",
                channel="people",
                ops=[{"put": {"id": f"p{i}", "value": {"age": i % 100, "generation": generation}}} for i in range(first, first + 1000)],
            )


def query(daemon, sql):
    return daemon.call("query.run", sql=sql, timeout_ms=60_000)["rows"]


class Indexes(FolderCase):
    def setUp(self):
        super().setUp()
        self.d = self.daemon("d", None)
        self.d.call("channel.create", name="people", type="doc")
        put_documents(self.d, DOCUMENTS)

    def index(self, **params):
        return self.d.call("doc.index", channel="people", **params)

    def responses(self, *calls):
        """Sends the calls together, and returns their numbers and responses in order of arrival."""
        with self.d.connect() as connection:
            connection.send(
                "".join(
                    json.dumps({"jsonrpc": "2.0", "id": number, "method": method, "params": {"channel": "people", **params}}) + "\n"
                    for number, (method, params) in enumerate(calls)
                ).encode()
            )
            return {reply["id"]: reply for reply in (connection.read_reply() for _ in calls)}

    def uses_index(self):
        return "/age=" in query(self.d, 'EXPLAIN QUERY PLAN SELECT id FROM people WHERE "/age" = 7')[0][3]

    def count(self, age):
        return query(self.d, f'SELECT count(*) FROM people WHERE "/age" = {age}')[0][0]

    def test_writes_continue_and_reach_the_index(self):
        replies = self.responses(("doc.index", {"path": "/age"}), ("doc.patch", {"id": "p0", "patch": {"age": 7}}), ("doc.index", {}))
        self.assertEqual(list(replies)[-1], 0)
        self.assertEqual((replies[2]["result"]["paths"], replies[2]["result"]["building"]["paths"]), ([], ["/age"]))
        self.assertEqual(replies[0]["result"], {"paths": ["/age"]})
        self.assertTrue(self.uses_index())
        self.assertEqual(self.count(7), DOCUMENTS // 100 + 1)

    def test_a_build_resumes_after_a_crash_and_queries_are_right_meanwhile(self):
        self.assertEqual(self.index(path="/age", wait_ms=0)["paths"], [])
        self.d.kill()
        self.d.start()
        moved = 0
        while building := self.index().get("building"):
            self.assertIn(building["total"], (0, DOCUMENTS))
            self.assertLessEqual(building["done"], building["total"])
            if moved < DOCUMENTS // 100:
                self.d.call("doc.patch", channel="people", id=f"p{moved * 100}", patch={"age": 7})
                moved += 1
            self.assertEqual(self.count(7), DOCUMENTS // 100 + moved)
        self.assertTrue(self.uses_index())
        self.assertEqual((self.count(7), self.count(0)), (DOCUMENTS // 100 + moved, DOCUMENTS // 100 - moved))

        # The entries of a dropped index must not come back with the next one.
        self.assertEqual(self.index(path="/age", drop=True), {"paths": []})
        self.assertFalse(self.uses_index())
        self.d.call("doc.del", channel="people", id="p9907")
        self.d.kill()
        self.d.start()
        self.assertEqual(self.index(path="/age"), {"paths": ["/age"]})
        self.assertEqual(self.count(7), DOCUMENTS // 100 + moved - 1)

    def test_dropping_or_leaving_ends_the_wait(self):
        replies = self.responses(
            ("doc.index", {"path": "/age"}),
            ("doc.index", {"path": "/AGE"}),
            ("doc.index", {"path": "/age", "drop": True}),
            ("doc.index", {"path": "/age", "wait_ms": -1}),
        )
        self.assertEqual([replies[number]["result"] for number in (0, 2)], [{"paths": []}] * 2)
        self.assertEqual([replies[number]["error"]["data"]["kind"] for number in (1, 3)], ["invalid_params"] * 2)
        self.index(path="/age", wait_ms=0)
        replies = self.responses(("doc.index", {"path": "/generation"}), ("channel.leave", {}))
        self.assertEqual(replies[0]["error"]["data"]["kind"], "no_channel")

    def test_progress_is_shown_on_a_terminal(self):
        paths = (f"/field{number}" for number in range(15))

        def shows_progress():
            code, screen = on_terminal([PTWOPCTL, "--socket", self.d.socket_path, "doc", "index", "people", f"path={next(paths)}"], [])
            self.assertEqual(code, 0, screen)
            return " documents" in screen

        put_documents(self.d, 2 * DOCUMENTS)
        wait_until(shows_progress)
