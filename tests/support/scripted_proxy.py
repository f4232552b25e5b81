"""An HTTP proxy in front of a daemon under test, which fails in the ways that a test scripts."""

import collections
import contextlib
import http.client
import http.server
import json
import ssl
import subprocess
import threading

from daemon import PATIENCE_S


def certificate(folder):
    """A self-signed certificate for `localhost`, with its key, in one file."""
    path = folder / "localhost.pem"
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:prime256v1",
            "-nodes",
            "-subj",
            "/CN=localhost",
            "-addext",
            "subjectAltName=DNS:localhost",
            "-keyout",
            path,
            "-out",
            path,
        ],
        check=True,
        capture_output=True,
    )
    return path


def response(status, body=b"<html>from the proxy</html>"):
    return b"HTTP/1.1 %d Scripted\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body)


def replace_answer(status):
    """A step: the daemon carries the request out, but the client gets the proxy's own page."""

    def step(request, forward):
        forward()
        return response(status)

    return step


def refuse(status):
    """A step: the daemon never sees the request."""
    return lambda request, forward: response(status)


def answer_error(code, retryable=True):
    """A step: a JSON-RPC error, as if from the daemon."""
    return lambda request, forward: response(
        200, json.dumps({"id": request["id"], "error": {"code": code, "message": "Scripted.", "data": {"retryable": retryable}}}).encode()
    )


class ScriptedProxy(http.server.ThreadingHTTPServer):
    """Each request takes the next step from `script`, or else is forwarded.

    A step is called with the request and a function that forwards it and returns the daemon's body.
    It returns the bytes for the client; the connection is then closed.
    """

    def __init__(self, daemon_port, certificate_file=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.daemon_port = daemon_port
        self.script = collections.deque()
        self.requests = []
        self.url = f"http://127.0.0.1:{self.server_port}"
        if certificate_file:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate_file)
            self.socket = context.wrap_socket(self.socket, server_side=True)
            self.url = f"https://localhost:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        request = json.loads(body)

        def forward():
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.daemon_port, timeout=PATIENCE_S)) as daemon:
                daemon.request(
                    "POST",
                    self.path,
                    body,
                    {name: self.headers[name] for name in ("Authorization", "Content-Type") if name in self.headers},
                )
                return daemon.getresponse().read()

        step = self.server.script.popleft() if self.server.script else None
        self.server.requests.append(request)
        self.close_connection = step is not None
        with contextlib.suppress(OSError):
            # A step's answer announces the close; otherwise the client's next request would race with it.
            self.wfile.write(step(request, forward).replace(b"\r\n", b"\r\nConnection: close\r\n", 1) if step else response(200, forward()))
            return
        self.close_connection = True
