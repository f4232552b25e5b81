"""A test case with a daemon under a 256 MiB memory limit, several clients, and another one that keeps reading and writing."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib
import shutil
import tempfile
import threading
import unittest

from daemon import PATIENCE_S, Schemas, wait_until
from kubo_nodes import free_port
from limit_inputs import REQUEST_BYTES_MAX, dumps
from memory_limit import LimitedDaemon

MEMORY_BYTES_MAX = 256 << 20
CLIENTS = 3  # the last one uses HTTP where the method allows it


def request_text(method, params):
    """`params` has the JSON text of each parameter."""
    return '{"jsonrpc":"2.0","id":1,"method":"%s","params":{%s}}' % (method, ",".join(f'"{name}":{text}' for name, text in params.items()))


class Client:
    """Sends one request at a time, and checks that an error is documented for the method."""

    def __init__(self, case, number):
        self.case, self.number = case, number
        self.results = {}

    def channel(self, name):
        """Clients have their own channels, so that they do not wait for each other's locks. Names have the maximum length."""
        return f"{name}_{self.number}_".ljust(64, "x")

    def http(self, verb, path, body, content_type="application/json"):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.case.port, timeout=PATIENCE_S)) as connection:
            with contextlib.suppress(ConnectionError):  # an oversized body is refused before it has been sent
                connection.request(verb, path, body, {"Authorization": f"Bearer {self.case.token}", "Content-Type": content_type})
            response = connection.getresponse()
            return response.status, response.read()

    def send(self, method, text):
        """Returns the kind of the error, or None, and the error or result."""
        if self.number == CLIENTS - 1 and method not in self.case.local:
            status, body = self.http("POST", "/rpc", text.encode())
            if status == 413:
                return "invalid_request", json.loads(body)
            reply = json.loads(body)
        else:
            with self.case.daemon.connect() as connection:
                with contextlib.suppress(ConnectionError):
                    connection.send(text.encode() + b"\n")
                reply = connection.read_reply()
        if "result" in reply:
            return None, reply["result"]
        error = reply["error"]
        kind = error["data"]["kind"]
        assert kind != "internal" and len(error["message"]) < 5000, f"{kind}: {error['message'][:300]}"
        if len(text) <= REQUEST_BYTES_MAX:
            self.case.schemas.check_error(method, error)
        return kind, error

    def call(self, method, **params):
        kind, result = self.send(method, request_text(method, {name: dumps(value) for name, value in params.items()}))
        assert kind is None, f"{method}: {result}"
        return result


class LimitCase(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        # /tmp may be a tmpfs, whose files would count as the daemon's memory.
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="ptwop-", dir="/var/tmp"))
        self.stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
        self.port = free_port()
        self.daemon = self.limited_daemon("d", extra=["--http", f"127.0.0.1:{self.port}"])
        self.schemas = Schemas()
        self.document = self.daemon.call("rpc.discover")
        self.local = {
            method["name"]
            for method in self.document["methods"]
            if method.get("x-local") or any(param["schema"].get("$ref", "").endswith("/path") for param in method["params"])
        }
        self.token = self.daemon.call("token.add", name="clients", role="admin")["token"]
        self.clients = [Client(self, number) for number in range(CLIENTS)]
        self.pool = self.stack.enter_context(concurrent.futures.ThreadPoolExecutor(64))
        self.daemon.call("channel.create", name="bystander", type="kv")
        self.rounds, self.done = 0, threading.Event()
        self.stack.callback(self.done.set)
        self.bystander = self.pool.submit(self.read_and_write)

    def tearDown(self):
        self.check_daemon()
        self.done.set()
        self.bystander.result()
        print(f"  peak {self.daemon.peak_bytes() >> 20} MiB, {'in a' if self.daemon.cgroup else 'without a'} cgroup")
        self.daemon.restart()
        self.assertEqual(self.daemon.call("kv.get", channel="bystander", key="k")["value"], self.rounds - 1)
        self.assertEqual(self.clients[-1].http("GET", "/kv/bystander/k", None)[0], 200)
        self.daemon.check_memory()

    def limited_daemon(self, name, **more):
        daemon = LimitedDaemon(self.folder / name, MEMORY_BYTES_MAX, **more)
        self.stack.callback(daemon.close)
        return daemon.start()

    def read_and_write(self):
        with self.daemon.connect(validate=False) as connection:
            while not self.done.wait(0.005):
                connection.call("kv.put", channel="bystander", key="k", value=self.rounds)
                self.assertEqual(connection.call("kv.get", channel="bystander", key="k")["value"], self.rounds)
                self.rounds += 1

    def check_daemon(self):
        """The daemon is within its limit, and still serves the other client."""
        before = self.rounds
        wait_until(lambda: self.rounds > before or self.bystander.done(), interval_s=0.002)
        self.daemon.check_memory()
        if self.bystander.done():
            self.bystander.result()

    def together(self, work, clients=None):
        """Runs `work(client)` for all clients at once, and returns the results."""
        futures = [self.pool.submit(work, client) for client in clients or self.clients]
        concurrent.futures.wait(futures)
        if any(future.exception() for future in futures):
            self.check_daemon()
        return [future.result() for future in futures]

    def create(self, *kinds):
        for client, kind in itertools.product(self.clients, kinds):
            client.call("channel.create", name=client.channel(kind), type=kind, public=True)

    def outcomes(self, method, **params):
        """The kinds of errors, or None, when all clients send these JSON texts to their channel of the method's type."""
        if any(param["name"] == "timeout_ms" for param in self.schemas.methods[method]["params"]):
            params["timeout_ms"] = str(int(PATIENCE_S * 1000))

        def send(client):
            channel = {} if method == "query.run" else {"channel": dumps(client.channel(method.partition(".")[0]))}
            return client.send(method, request_text(method, {**channel, **params}))[0]

        return set(self.together(send))
