"""Signed writes without a token, and each of their limits.

Run it when you change `rpc/allowances`, `http/client_address`.
"""

import base64
import sys
import time

from daemon import REPO, Daemon
from fixtures import identity
from gateway_case import FOREIGN, GatewayCase, call, kind_of

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import Author  # noqa: E402

DAY_S = 86_400


def size_of(record):
    return len(base64.urlsafe_b64decode(record + "=="))


class Writes(GatewayCase):
    def board(self, **settings):
        """Opens a new channel for writing, not just before the daily limits start afresh."""
        if (left_s := DAY_S - time.time() % DAY_S) < 60:
            time.sleep(left_s)
        self.name = self.opened("owned", write=True, **settings)
        self.target = self.address(self.name)

    def record(self, author=None, key="k", value="x", **more):
        author = author or Author.create()
        return author.sign(self.target, author.prefix + key, value, **more)

    def relay(self, record, **more):
        """Returns the record's status, or the error's kind."""
        body = self.ask("POST", f"/owned/{self.name}", {"record": record}, **more)[2]
        return body.get("kind", body["status"])

    def relay_all(self, records):
        replies = self.ask("POST", "/rpc", [call("owned.relay", channel=self.name, record=record) for record in records])[2]
        return [kind_of(reply) or reply["result"]["status"] for reply in replies]

    def usage(self):
        (found,) = (one for one in self.daemon.call("gateway.list")["channels"] if one["name"] == self.name)
        return found["used_bytes"], found["exhausted"]

    def test_a_stranger_writes(self):
        self.board()
        author = Author.create()
        status, headers, _ = self.ask("POST", f"/owned/{self.name}", {"record": self.record(author)}, Origin=FOREIGN)
        self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (200, "*"))
        self.assertEqual(self.rpc("kv.get", channel=self.target, key=author.prefix + "k")["result"]["writer"], author.did)
        self.assertIn("record", self.rpc("channel.changes", channel=self.target, records=True)["result"]["changes"][0])
        early = self.ask("POST", f"/owned/{self.name}", {"record": self.record(time_ms=2**52)})[2]
        self.assertEqual((early["kind"], type(early["now_ms"])), ("future_time", int))
        self.assertEqual(self.relay_all(["", "!", "gw"]), ["invalid_params"] * 3)
        self.daemon.call("gateway.open", channel=self.name)
        self.assertEqual(self.relay(self.record()), "not_permitted")

    def test_prefixes_apply_to_the_key_in_the_record(self):
        author = Author.create()
        prefixes = [author.prefix + "in/"]
        self.board(prefixes=prefixes)
        for token in (None, self.daemon.call("token.add", name="confined", role="write", prefixes=prefixes)["token"]):
            records = self.record(author, "in/a"), self.record(author, "out"), self.record(key="in/a")
            self.assertEqual([self.relay(record, token=token) for record in records], ["stored", "not_permitted", "not_permitted"])

    def test_record_size(self):
        self.board()
        self.assertEqual(self.ask("POST", f"/owned/{self.name}", {"record": self.record(value="x" * 17_000)})[0], 413)
        large = self.record(value="x" * 500_000)
        for less, expected in ((1, "too_large"), (0, "stored")):
            self.daemon.call("gateway.open", channel=self.name, write=True, record_bytes=size_of(large) - less)
            self.assertEqual(self.relay(large), expected)

    def test_padding_is_accepted_and_not_counted(self):
        self.board()
        for record in [self.record(value="x" * size) for size in (1000, 1001, 1002)]:
            self.daemon.call("gateway.open", channel=self.name, write=True, record_bytes=size_of(record))
            self.assertEqual(self.relay(record + "=" * (-len(record) % 4)), "stored")

    def test_author_rate(self):
        self.board(author_rate=2)
        author = Author.create()
        self.assertCountEqual(self.relay_all([self.record(author, str(n)) for n in range(20)]), ["stored"] * 2 + ["rate_limited"] * 18)
        status, headers, problem = self.ask("POST", f"/owned/{self.name}", {"record": self.record(author)}, X_Forwarded_For="192.0.2.1")
        self.assertEqual((status, int(headers["Retry-After"])), (429, -(-problem["retry_ms"] // 1000)))
        self.assertGreater(self.rpc("owned.relay", channel=self.name, record=self.record(author))["error"]["data"]["retry_ms"], 0)
        self.assertEqual(self.relay(self.record()), "stored")
        token = self.daemon.call("token.add", name="unlimited", role="write")["token"]
        self.assertEqual(self.relay(self.record(author), token=token), "stored")
        self.assertIn(b'ptwop_refused_total{kind="rate_limited"}', self.ask("GET", "/metrics", token=token)[2])

    def test_records_that_write_nothing_cost_their_author_nothing(self):
        self.board(author_rate=2)
        author = Author.create()
        older, first = self.record(author), self.record(author)
        forged = base64.urlsafe_b64encode(base64.urlsafe_b64decode(self.record(author) + "==")[:-64] + bytes(64)).decode().rstrip("=")
        self.assertEqual(self.relay(first), "stored")
        self.assertCountEqual(self.relay_all([first, older, forged] * 20), ["duplicate", "superseded", "not_author"] * 20)
        self.assertEqual(self.usage(), (size_of(first), False))
        self.assertEqual(self.relay(self.record(author)), "stored")

    def test_client_addresses(self):
        self.board(client_rate=1)
        clients = (
            [{"source": "127.0.0.2"}, {"source": "127.0.0.2", "X_Forwarded_For": "192.0.2.9"}, {"X_Forwarded_For": "127.0.0.2"}],
            [{"X_Forwarded_For": one} for one in ("192.0.2.1", "192.0.2.7, 192.0.2.1", '", 192.0.2.1:80, 10.127.0.1', "::ffff:192.0.2.1")],
            [{"X_Forwarded_For": one} for one in ("10.128.0.1", "192.0.2.7,10.128.0.1")],
            [{"X_Forwarded_For": one} for one in ("2001:db8::1", "2001:db8::ffff:0:0:2", "[2001:db8::3]:80")],
            [{"X_Forwarded_For": "2001:db8:0:1::1"}],
            [{}, {"X_Forwarded_For": "192.0.2.7, unknown"}],
        )
        for first, *same in clients:
            self.assertEqual(self.relay("malformed", **first), "invalid_params", first)
            for other in same:
                self.assertEqual(self.relay(self.record(), **other), "rate_limited", other)

    def test_daily_bytes(self):
        self.board()
        size, author = size_of(self.record()), Author.create()
        settings = {"channel": self.name, "write": True, "author_bytes": 2 * size, "client_bytes": 4 * size, "total_bytes": 5 * size + 10}
        self.daemon.call("gateway.open", **settings)
        self.assertEqual(self.relay_all([self.record(author, str(n)) for n in range(9)]).count("stored"), 2)
        self.assertEqual(self.relay_all([self.record() for _ in range(9)]).count("stored"), 2)
        self.assertEqual(self.usage(), (4 * size, False))
        self.assertEqual([self.relay(self.record(), X_Forwarded_For=f"192.0.2.{n}") for n in range(2)], ["stored", "rate_limited"])
        self.assertEqual(self.usage(), (5 * size, True))
        self.daemon.call("token.add", name="barrier", role="read")  # runs after the total was saved, on the same thread
        self.daemon.kill()
        self.daemon.start()
        self.assertEqual(self.relay(self.record()), "rate_limited")
        self.daemon.call("gateway.open", **settings)
        self.assertEqual(self.relay(self.record()), "rate_limited")
        self.daemon.call("gateway.open", **settings | {"total_bytes": 10 * size})
        self.assertEqual(self.relay(self.record()), "stored")

    def test_a_value_can_be_deleted_once_beyond_the_daily_bytes(self):
        for limit in ("author_bytes", "client_bytes", "total_bytes"):
            self.board(**{limit: 200})
            author = Author.create()
            self.assertEqual(self.relay(self.record(author)), "stored")
            deletions = [author.sign_deletion(self.target, author.prefix + key) for key in ("other", "k", "k")]
            self.assertEqual([self.relay(record) for record in deletions], ["rate_limited", "stored", "rate_limited"])
            for value, kind in (("x", "rate_limited"), ("x" * 200, "too_large")):
                problem = self.ask("POST", f"/owned/{self.name}", {"record": self.record(author, value=value)})[2]
                self.assertEqual((problem["kind"], problem["limit"]), (kind, limit))

    def test_an_unseen_value_is_returned_instead_of_replaced(self):
        self.board()
        author = Author.create()
        first, second, third = (self.record(author, time_ms=time_ms) for time_ms in (1, 2, 5))

        def relay(record, seen_ms):
            result = self.rpc("owned.relay", channel=self.name, record=record, seen_ms=seen_ms)["result"]
            return result["status"], result.get("record")

        self.assertEqual([relay(first, 0), relay(second, 0)], [("stored", None), ("unseen", first)])
        self.assertEqual(self.usage()[0], size_of(first))
        self.assertEqual([relay(second, 1), relay(second, 1)], [("stored", None), ("duplicate", None)])
        self.assertEqual([relay(first, 0), relay(first, None)], [("superseded", second), ("superseded", None)])
        self.relay(self.record(author, time_ms=3, expires_ms=4))
        self.assertEqual([relay(first, 0), relay(third, 0)], [("superseded", None), ("stored", None)])

    def test_opening_again_names_what_it_withdraws(self):
        self.board(prefixes=["~"])
        for settings, withdrawn in (({"prefixes": ["~"]}, None), ({"prefixes": ["a"], "author_rate": 1}, ["prefixes", "author_rate"])):
            self.assertEqual(self.daemon.call("gateway.open", channel=self.name, write=True, **settings).get("withdrawn"), withdrawn)
        self.assertIn("no longer write", self.ctl("gateway", "open", self.name, "--prefix", "a", "total_bytes=9000").stderr)
        self.assertIn("total_bytes=9000", self.daemon.refusal("gateway.open", channel=self.name, write=True, prefixes=["a"]).message)
        self.assertEqual(self.ctl("gateway", "open", self.name, "--prefix", "a").stderr, "")

    def test_the_read_rate_spares_writes_streams_and_other_clients(self):
        self.board(read_rate=1)
        stream = self.send("GET", f"/changes/{self.name}", Accept="text/event-stream").getresponse()
        status, _, problem = self.ask("GET", f"/kv/{self.name}")
        self.assertEqual((status, problem["limit"]), (429, "read_rate"))
        self.assertEqual(self.ask("GET", f"/kv/{self.name}", X_Forwarded_For="192.0.2.1")[0], 200)
        self.assertEqual(self.relay(self.record(expires_ms=2**52)), "stored")
        self.assertTrue(any(b'"expires_ms":%d' % 2**52 in line for line in stream))

    def test_a_gateway_without_the_read_key_stores_nothing(self):
        admin, stick = self.stack.enter_context(Daemon(self.folder / "admin")), str(self.folder / "stick.car")
        self.name, member = "keyless", {"channel": "keyless", "id": identity(self.daemon)}
        self.target = admin.call("channel.create", name=self.name, type="owned")["address"]

        def grant(role):
            admin.call("channel.grant", **member, role=role)
            admin.call("channel.export", channel=self.name, to=stick + role)
            self.daemon.call("channel.import", **{"from": stick + role}, name=self.name)

        grant("write")
        self.daemon.call("gateway.open", channel=self.name, write=True, allow_private=True)
        admin.call("channel.revoke", **member)
        grant("send")
        self.assertEqual(self.relay(self.record()), "no_read_key")
        self.assertEqual(self.daemon.call("owned.relay", channel=self.name, record=self.record())["status"], "stored")

    def test_the_feed_lists_an_authors_keys_once_per_node(self):
        self.board()
        author = Author.create()
        self.relay_all([self.record(author, key) for key in "abc"])
        at, more, reported = self.ask("GET", f"/changes/{self.name}")[2]["at"], True, 0
        nodes = {one["at"] for one in self.daemon.pipeline([("owned.block", {"channel": self.name, "author": author.did})] * 50)}
        while more:
            page = self.ask("GET", f"/changes/{self.name}?limit=1&since={at}")[2]
            at, more, reported = page["at"], page["more"], reported + len(page["changes"])
        self.assertEqual(reported, 3 * len(nodes))
