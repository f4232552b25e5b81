"""How long a mirror takes to start from IndexedDB, in Chromium. Also runs alone: `mirror.py [RECORDS]`."""

import contextlib
import pathlib
import statistics
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from browser import PROGRAM
from daemon import Daemon
from kubo_nodes import free_port
from mirror_page import Tabs, serve_client

RECORDS = 10_000
GOAL_MS = 100
AVAILABLE = bool(PROGRAM)
SIGN = """
const me = await Author.create(), text = () => btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(150))));
return Promise.all(Array.from({ length: 100 }, (_, i) => me.sign("%s", `${me.prefix}posts/${i}`, { text: text() })));
"""
START = """
const started = performance.now(), mirror = await new Client("%s").mirror("%s", { prefix: "~" });
const value = mirror.get("%s")?.value, read_ms = performance.now() - started;
const values = mirror.list().map((entry) => entry.value);
return [read_ms, performance.now() - started, value ? values.length : 0];
"""


def start_ms(folder: pathlib.Path, count: int, rounds: int) -> tuple[float, float]:
    """Returns the median times from `db.mirror()` in a new page to the first value, and to all values."""
    with contextlib.ExitStack() as stack:
        host = f"127.0.0.1:{free_port()}"
        daemon = stack.enter_context(Daemon(folder / "d", extra=["--http", host]))
        address = daemon.call("channel.create", name="bench", type="owned", public=True)["address"]
        daemon.call("gateway.open", channel=address)
        origin, browser = serve_client(stack), Tabs(folder / "profile")
        stack.callback(browser.close)
        browser.load(origin)
        with daemon.connect(validate=False) as connection:
            for _ in range(count // 100):
                connection.pipeline([("owned.relay", {"channel": address, "record": record}) for record in browser.do(SIGN % address)])
        key = daemon.call("kv.list", channel=address, limit=1)["entries"][0]["key"]
        browser.do(f'await (await new Client("http://{host}").mirror("{address}", {{ prefix: "~" }})).loaded()')
        daemon.stop()
        found = []
        for _ in range(rounds):
            browser.load(origin)
            found.append(browser.do(START % (f"http://{host}", address, key)))
        if any(listed != count for _, _, listed in found):
            sys.exit(f"The mirror does not show {count} records: {found}")
        return statistics.median(one[0] for one in found), statistics.median(one[1] for one in found)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        first, whole = start_ms(pathlib.Path(temporary), int(sys.argv[1]) if sys.argv[1:] else RECORDS, 9)
    print(f"first read {first:.0f} ms, all values {whole:.0f} ms")
