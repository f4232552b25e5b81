"""What `scripts/demo --board` shows: the message board of src/manual/start-dapp.md, on two gateways."""

import contextlib
import functools
import http.server
import pathlib
import shutil
import threading
import time
from collections.abc import Iterator
from typing import Any

REPO = pathlib.Path(__file__).resolve().parents[1]
NOTICE = "Anyone can post here. Only its author can change a post."


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: Any) -> None:
        pass


def build_site(folder: pathlib.Path, address: str, gateways: list[str]) -> None:
    """Copies the page and the client into `folder`, and fills in the channel and the gateways."""
    shutil.copytree(REPO / "src/manual/board", folder)
    shutil.copytree(REPO / "rpc-schema/typescript", folder / "ptwop")
    page = folder / "index.html"
    page.write_text(page.read_text().replace("CHANNEL", address).replace("GATEWAYS", " ".join(gateways)))


@contextlib.contextmanager
def serve(folder: pathlib.Path, port: int = 0) -> Iterator[str]:
    """Serves static files on loopback. Yields their URL."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", port), functools.partial(Files, directory=str(folder))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


def open_board(admin: Any, other: Any) -> str:
    """Creates the channel on the daemon `admin`, and opens it to the web on both daemons. Returns its address."""
    address: str = admin.call("channel.create", name="board", type="owned", public=True)["address"]
    other.call("channel.join", address=address, name="board")
    granted = admin.call("channel.grant", channel="board", id=other.call("identity.show")["id"], role="write")["at"]
    other.call("channel.wait", channel="board", at=granted, timeout_ms=60_000)
    for daemon in (admin, other):
        daemon.call("gateway.open", channel="board", write=True)
    return address


def run(folder: pathlib.Path, daemons: dict[str, Any], gateways: list[str], ctl: str) -> None:
    """Serves the board until both daemons have stopped. `gateways` are the URLs of the daemons A and B."""
    address = open_board(daemons["A"], daemons["B"])
    daemons["A"].call("kv.put", channel="board", key="notice", value=NOTICE)
    with contextlib.ExitStack() as stack:
        print("\nOpen both pages. Each has its own origin, so your browser is a different visitor on each:")
        for name, order in (("A", gateways), ("B", gateways[::-1])):
            site = folder / f"site-{name}"
            build_site(site, address, order)
            print(f"  {stack.enter_context(serve(site))}  (uses the gateway {name}, {order[0]}, while that is up)")
        admin = f"{ctl} --socket {daemons['A'].socket_path}"
        print(
            f"""
A is the admin. From another terminal, in this folder:
  list the posts:   {admin} kv list board
  remove a post:    {admin} kv del board 'KEY'
  block an author:  {admin} owned block board DID
  stop gateway A:   {admin} system stop
Ctrl-C here stops everything and removes the data.""",
            flush=True,
        )
        while any(daemon.running() for daemon in daemons.values()):
            time.sleep(0.5)
