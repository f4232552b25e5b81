"""A test case with one daemon that serves HTTP. It has a channel of each type, named after the type."""

import contextlib
import http.client
import json
import socket

import fixtures
from daemon import Daemon
from kubo_nodes import free_port

PLAIN, BYTES, JSON = "text/plain; charset=utf-8", "application/octet-stream", "application/json"


class HttpCase(fixtures.FolderCase):
    @classmethod
    def setUpClass(cls):
        cls.shared = contextlib.ExitStack()
        cls.addClassCleanup(cls.shared.close)
        cls.port = free_port()
        folder = fixtures.temporary_folder(cls.shared)
        cls.daemon = cls.shared.enter_context(
            Daemon(folder / "d", extra=["--http", f"127.0.0.1:{cls.port}", "--http-host", "db.test", "--http-origin", "https://other.test"])
        )
        for kind in ("kv", "doc", "count", "log", "raft", "sql"):
            cls.daemon.call("channel.create", name=kind, type=kind)
        cls.token = cls.daemon.call("token.add", name="all", role="admin")["token"]

    def ask(self, verb, target, body=None, token=None, connection=None, **headers):
        """Status, headers, and the body: read where it is JSON."""
        fields = {"Authorization": f"Bearer {token or self.token}"} if token != "" else {}
        fields |= {name.replace("_", "-"): value for name, value in headers.items()}
        if isinstance(body, (dict, list)):
            body, fields = json.dumps(body), {"Content-Type": JSON, **fields}
        one = connection or http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        one.request(verb, target, body=body, headers=fields)
        answer = one.getresponse()
        content = answer.read()
        if not connection:
            one.close()
        if "json" in (answer.getheader("Content-Type") or "") and verb != "HEAD" and not answer.getheader("Content-Encoding"):
            content = json.loads(content)
        self.assertEqual(answer.getheader("X-Content-Type-Options"), "nosniff")
        return answer.status, answer, content

    def refused(self, status, code, verb, target, body=None, **more):
        got, answer, problem = self.ask(verb, target, body, **more)
        self.assertEqual((got, problem["code"], problem["status"]), (status, code, status), problem)
        self.assertEqual(answer.getheader("Content-Type"), "application/problem+json")
        return answer

    def raw(self, data, end=True):
        with socket.create_connection(("127.0.0.1", self.port), 30) as one:
            one.sendall(data)
            if end:
                one.shutdown(socket.SHUT_WR)
            return b"".join(iter(lambda: one.recv(65536), b""))

    def events(self, target, token=None, **headers):
        one = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.addCleanup(one.close)
        one.request("GET", target, headers={"Authorization": f"Bearer {token or self.token}", "Accept": "text/event-stream", **headers})
        answer = one.getresponse()
        self.assertEqual((answer.status, answer.getheader("Content-Type")), (200, "text/event-stream"))
        return answer

    def next_event(self, answer):
        event = {}
        while line := answer.readline().decode().rstrip("\n"):
            name, _, text = line.partition(": ")
            event[name] = text
        return event if "data" in event else self.next_event(answer)

    def open(self, data):
        """A connection on which this was sent."""
        one = socket.create_connection(("127.0.0.1", self.port), 30)
        self.addCleanup(one.close)
        one.sendall(data)
        return one

    def head(self, line, *more):
        return "\r\n".join((f"{line} HTTP/1.1", "Host: localhost", f"Authorization: Bearer {self.token}", *more, "", "")).encode()
