"""A browser whose tabs have the JavaScript client loaded, and a proxy that plays a faulty gateway."""

import contextlib
import functools
import http.client
import http.server
import json
import threading

from browser import Browser
from daemon import PATIENCE_S, REPO

PAGE = b"""<!doctype html><meta charset="utf-8"><script type="module">
import * as ptwop from "./index.js";
Object.assign(globalThis, ptwop, { ready: true });
</script>"""


def serve(stack, server):
    stack.enter_context(server)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    stack.callback(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


class Files(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/":
            return super().do_GET()
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(PAGE)
        return None

    def log_message(self, *_):
        pass


def serve_client(stack, folder=REPO / "rpc-schema/typescript"):
    """Serves the page, and returns its origin."""
    return serve(stack, http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Files, directory=folder)))


class Tabs(Browser):
    """Commands go to the tab whose session is in `session`."""

    def new_tab(self, origin):
        self.session = None
        target = self._call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self._call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        self._call("Runtime.enable")
        self.load(origin)
        return self.session

    def close_tab(self):
        target = self._call("Target.getTargetInfo")["targetInfo"]["targetId"]
        self.session = None
        self._call("Target.closeTarget", targetId=target)

    def load(self, origin):
        self.run("globalThis.ready = false")
        self.open(f"{origin}/")
        self.wait("globalThis.ready")

    def do(self, body):
        """Runs the body of an async function."""
        return self.run(
            f"Promise.race([(async () => {{ {body} }})(), new Promise((_, fail) => setTimeout(fail, {PATIENCE_S * 1000}, 'timed out'))])"
        )


class Gateway(http.server.ThreadingHTTPServer):
    """Forwards calls to the daemon at `port`, unless it is `down`.

    `faults[method]` is called with the parameters and a function that forwards the call and returns
    the response. It returns the response for the browser, or None to drop the connection.
    """

    def __init__(self, stack, port):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.port, self.down, self.faults, self.calls, self.tokens = port, False, {}, [], set()
        self.url = serve(stack, self)

    def sent(self, method):
        return [params for name, params in self.calls if name == method]


class Forwarder(http.server.BaseHTTPRequestHandler):
    def respond(self, body):
        self.send_response(200)
        self.send_header("Access-Control-Allow-Origin", "*")
        self.send_header("Access-Control-Allow-Headers", "Authorization, Content-Type")
        self.send_header("Access-Control-Max-Age", "600")
        self.end_headers()
        self.wfile.write(body)

    def do_OPTIONS(self):
        self.respond(b"")

    def do_POST(self):
        gateway, body = self.server, self.rfile.read(int(self.headers["Content-Length"]))
        request = json.loads(body)
        if gateway.down:
            return
        gateway.calls.append((request["method"], request["params"]))
        gateway.tokens.add(self.headers["Authorization"])

        def forward():
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", gateway.port, timeout=PATIENCE_S)) as daemon:
                daemon.request(
                    "POST", "/rpc", body, {name: self.headers[name] for name in ("Authorization", "Content-Type") if self.headers[name]}
                )
                return json.loads(daemon.getresponse().read())

        with contextlib.suppress(OSError, http.client.HTTPException):
            fault = gateway.faults.get(request["method"])
            response = fault(request["params"], forward) if fault else forward()
            if response and not gateway.down:
                self.respond(json.dumps({"jsonrpc": "2.0", **response}).encode())

    def log_message(self, *_):
        pass
