"""What a new visitor of the tutorial's board exchanges with its gateway, in Chromium. Also runs alone: `timeline.py [RECORDS]`."""

import contextlib
import http.server
import pathlib
import select
import socket
import socketserver
import sys
import tempfile

REPO = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(REPO / folder) for folder in ("tests/support", "rpc-schema/python", "scripts")]
import demo_board  # noqa: E402
from browser import Browser  # noqa: E402
from daemon import Daemon  # noqa: E402
from kubo_nodes import free_port  # noqa: E402
from mirror_page import serve  # noqa: E402
from ptwop import Author  # noqa: E402

RECORDS = 200_000
AUTHORS, LIKES, PAGE = 1000, 3, 20
GOAL_BYTES = 100_000
SHOWN = """[...document.querySelectorAll('#posts li')].filter((one) => one.innerText.includes('Like %d'))
    .map((one) => parseInt(one.querySelector('.text').innerText)).join()"""


def meter(stack: contextlib.ExitStack, port: int, sizes: list[int]) -> str:
    """Returns the URL of a TCP proxy for `port`, which appends the size of all that passes to `sizes`."""

    class Pipe(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as daemon:
                other = {self.request: daemon, daemon: self.request}
                while data := (source := select.select(other, [], [])[0][0]).recv(1 << 16):
                    sizes.append(len(data))
                    other[source].sendall(data)

    return str(serve(stack, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Pipe)))


def post(address: str, authors: list[Author], number: int) -> list[str]:
    """The records of a post's likes, and of the post."""
    author, *fans = (authors[(number + step) % AUTHORS] for step in range(1 + LIKES))
    name = f"{1_700_000_000_000 + number}-{number:08x}"
    likes = [fan.sign(address, f"{fan.prefix}likes/{name}/{author.did}", True) for fan in fans]
    return [*likes, author.sign(address, f"{author.prefix}posts/{name}", {"text": f"{number} ".ljust(200, "x"), "name": "Ada"})]


def traffic(folder: pathlib.Path, count: int) -> tuple[int, int]:
    """Returns the bytes in both directions until the page shows the newest posts with their likes, and then a new one."""
    with contextlib.ExitStack() as stack:
        port, posts, authors = free_port(), count // (1 + LIKES), [Author.create() for _ in range(AUTHORS)]
        daemon = stack.enter_context(Daemon(folder / "d", extra=["--http", f"127.0.0.1:{port}"]))
        address = daemon.call("channel.create", name="bench", type="owned", public=True)["address"]
        daemon.call("gateway.open", channel=address)
        connection = stack.enter_context(daemon.connect(validate=False))
        sizes: list[int] = []

        def write(numbers: range) -> None:
            records = [record for number in numbers for record in post(address, authors, number)]
            connection.pipeline([("owned.relay", {"channel": address, "record": record}) for record in records])

        def bytes_until(newest: int) -> int:
            browser.wait(f"{SHOWN % LIKES} === '{','.join(map(str, range(newest, newest - PAGE, -1)))}'")
            return sum(sizes)

        for start in range(0, posts, 50):
            write(range(start, min(start + 50, posts)))
        demo_board.build_site(folder / "site", address, [meter(stack, port, sizes)])
        site, browser = stack.enter_context(demo_board.serve(folder / "site")), Browser(folder / "profile")
        stack.callback(browser.close)
        browser.open(site)
        visit = bytes_until(posts - 1)
        write(range(posts, posts + 1))
        return visit, bytes_until(posts) - visit


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        first, update = traffic(pathlib.Path(temporary), int(sys.argv[1]) if sys.argv[1:] else RECORDS)
    print(f"first visit {first:,} bytes, a new post {update:,} bytes")
