"""A JSON-RPC server on a unix socket, which a test puts between a client and its daemon."""

import contextlib
import json
import socketserver
import threading


@contextlib.contextmanager
def socket_proxy(path, respond):
    """Answers each request with `respond(request)`. If that is None, it closes the client's connection instead."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            for line in self.rfile:
                response = respond(json.loads(line))
                if response is None:
                    return
                self.wfile.write(json.dumps(response).encode() + b"\n")

    with socketserver.ThreadingUnixStreamServer(str(path), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
