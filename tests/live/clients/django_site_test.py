"""A site under gunicorn on three voters loses no update. Through a leader's kill and a rolling restart, only requests in flight
fail. It prints its rates (`PTWOP_REQUESTS`). Needs PyPI.

Run it when you change `sql/sqlite/django_functions`, `sql/sqlite/django_values`, `sql/partitions/write_arbiter`.
"""

import concurrent.futures
import contextlib
import dataclasses
import json
import os
import threading
import time
import unittest
import urllib.error
import urllib.request
import uuid

import voters
from daemon import wait_until
from web_sites import LIMIT_S, Sites

REQUESTS = int(os.environ.get("PTWOP_REQUESTS", "600"))
TIMEOUT_S = 5 if "PTWOP_REQUESTS" in os.environ else 60  # A measurement has the machine to itself, and uses the default.
CLIENTS = 12
VIEWS = ("read", "order", "read", "insert", "order")
FIRST_ORDER = "Order.objects.create(customer=Customer.objects.create(name='first'), placed='2025-02-03 04:05Z')"


@dataclasses.dataclass
class Request:
    view: str
    name: str
    status: int = 0


class ThreeSites(voters.ThreeCase):
    channel, kind = "shop", "sql"

    def setUp(self):
        super().setUp()
        sites = Sites(self.folder)
        options = {"SITE_OPTIONS": json.dumps({"transaction_mode": "IMMEDIATE", "timeout": TIMEOUT_S})}
        for command in (["makemigrations", "shop"], ["migrate"], ["shell", "-c", FIRST_ORDER]):
            sites.manage(self.daemons[1], *command, **options)
        self.urls = [sites.serve(self.stack, daemon, "order_site", **options) for daemon in self.daemons]
        self.requests = []
        with self.load(self.urls):
            self.wait_for_requests(100)

    @contextlib.contextmanager
    def load(self, urls):
        stopping = threading.Event()

        def client(url):
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            while not stopping.is_set():
                request = Request(VIEWS[len(self.requests) % len(VIEWS)], uuid.uuid4().hex)
                self.requests.append(request)
                try:
                    with opener.open(f"{url}/{request.view}/{request.name}", timeout=LIMIT_S) as response:
                        request.status = response.status
                except urllib.error.HTTPError as error:
                    request.status = error.code

        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(client, urls[number % len(urls)]) for number in range(CLIENTS)]
            try:
                yield
            finally:
                stopping.set()
        for one in clients:
            one.result()

    def wait_for_requests(self, count):
        total = len(self.requests) + count
        wait_until(lambda: len(self.requests) >= total, LIMIT_S)

    def in_flight(self):
        return {request.name for request in self.requests if not request.status}

    def check(self, may_fail):
        """Exactly the writes that succeeded are stored, and no update is lost."""
        failed = {request.name for request in self.requests if request.status != 200}
        print(f"  {len(failed)} of {len(self.requests)} requests failed")
        self.assertEqual(failed - may_fail, set())
        written = [request for request in self.requests if request.view != "read" and request.status == 200]
        orders = sum(request.view == "order" for request in written)
        for daemon in self.daemons:
            names, totals = (
                daemon.call("sql.query", channel="shop", sql=sql, limit=100_000, timeout_ms=60_000)["rows"]
                for sql in ("select name from shop_customer where id > 1", "select count(*) - 1, sum(total) from shop_order")
            )
            self.assertEqual({name for (name,) in names}, {request.name for request in written})
            self.assertEqual(totals, [[orders, orders]])

    def test_healthy_machines(self):
        leader = self.daemons.index(voters.leader_of(self.daemons, "shop"))
        for label, urls in (("one site, on the leader", [self.urls[leader]]), ("three sites", self.urls)):
            with self.load(urls):
                started = time.monotonic()
                self.wait_for_requests(REQUESTS)
                print(f"  {label}: {REQUESTS / (time.monotonic() - started):.0f} requests a second")
        self.check(may_fail=set())

    def test_the_leader_is_killed_and_all_restart_in_turn(self):
        interrupted = set()
        with self.load(self.urls):
            self.wait_for_requests(100)
            leader = voters.leader_of(self.daemons, "shop")
            for daemon, end in ((leader, leader.kill), *((daemon, daemon.stop) for daemon in self.daemons)):
                first = len(self.requests)
                interrupted |= self.in_flight()
                end()
                interrupted |= {request.name for request in self.requests[first:]}
                self.wait_for_requests(100)
                daemon.start()
                daemon.call("sql.query", channel="shop", sql="select 1", timeout_ms=60_000)
                self.wait_for_requests(100)
        self.check(may_fail=interrupted)


if __name__ == "__main__":
    unittest.main()
