"""A test case with a daemon that serves HTTP, and clients that have no token."""

import contextlib
import http.client
import itertools
import json
import subprocess

import fixtures
from daemon import PATIENCE_S, PTWOPCTL, Daemon, wait_until
from kubo_nodes import free_port

FOREIGN = "https://app.test"
NAMES = (f"c{number}" for number in itertools.count())


def call(method, /, **params):
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}


def kind_of(reply):
    """The error kind of a JSON-RPC reply or an HTTP problem, or None."""
    return reply["error"]["data"]["kind"] if "error" in reply else reply.get("kind")


class GatewayCase(fixtures.FolderCase):
    """The daemon believes X-Forwarded-For from 127.0.0.1 and 10.0.0.0/9."""

    @classmethod
    def setUpClass(cls):
        shared = contextlib.ExitStack()
        cls.addClassCleanup(shared.close)
        cls.port = free_port()
        flags = ["--http", f"127.0.0.1:{cls.port}", "--http-trusted-proxy", "127.0.0.1,10.0.0.0/9"]
        cls.daemon = shared.enter_context(Daemon(fixtures.temporary_folder(shared) / "d", extra=flags))

    def channel(self, kind="kv", public=True):
        """Creates a channel and returns its name."""
        return self.daemon.call("channel.create", name=next(NAMES), type=kind, public=public)["name"]

    def opened(self, kind="kv", **settings):
        name = self.channel(kind)
        self.daemon.call("gateway.open", channel=name, **settings)
        return name

    def address(self, name):
        return self.daemon.call("gateway.describe", channel=name)["address"]

    def send(self, verb, target, body=None, token=None, source="127.0.0.1", **headers):
        """Sends a request from the loopback address `source`, and returns its connection."""
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        if token:
            fields["Authorization"] = f"Bearer {token}"
        if isinstance(body, (dict, list)):
            body, fields = json.dumps(body), {"Content-Type": "application/json", **fields}
        one = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S, source_address=(source, 0))
        self.addCleanup(one.close)
        one.request(verb, target, body=body, headers=fields)
        return one

    def receive(self, connection):
        """Returns the status, the headers without Date, and the body, which is parsed if it is JSON."""
        with contextlib.closing(connection):
            response = connection.getresponse()
            body = response.read()
        headers = {name: value for name, value in response.getheaders() if name != "Date"}
        self.assertEqual(
            (headers["X-Content-Type-Options"], headers["Content-Security-Policy"]), ("nosniff", "default-src 'none'; sandbox")
        )
        return response.status, headers, json.loads(body) if body and "json" in headers.get("Content-Type", "") else body

    def ask(self, *request, **more):
        return self.receive(self.send(*request, **more))

    def rpc(self, method, /, token=None, **params):
        return self.ask("POST", "/rpc", call(method, **params), token=token)[2]

    def wait_for_calls(self, count):
        """Waits until so many calls are in progress, apart from the one that asks."""
        wait_until(lambda: self.daemon.call("system.stats")["queues"]["in_flight"] == count)

    def ctl(self, *words, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE):
        return subprocess.run(
            [PTWOPCTL, "--socket", self.daemon.socket_path, *words],
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
            timeout=PATIENCE_S,
            check=False,
        )
