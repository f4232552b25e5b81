"""`ptwopctl keep`: the document survives a restart of the daemon, and is never missing without a message.

Run it when you change `ctl/keep`, `engine/channel/ephemerals`.
"""

import signal
import subprocess

from daemon import PATIENCE_S, PTWOPCTL, Daemon, wait_until
from fixtures import FolderCase

REGISTERED = "is registered while this command runs"


class Keep(FolderCase):
    def setUp(self):
        super().setUp()
        self.local = self.stack.enter_context(Daemon(self.folder / "d"))
        self.local.call("channel.create", name="services", type="doc")
        self.log = self.folder / "keep.log"

    def keep(self, *arguments):
        with open(self.log, "wb") as log:
            process = subprocess.Popen(
                [PTWOPCTL, "--socket", self.local.socket_path, "keep", "services", "web", '{"port": 80}', *arguments],
                stdin=subprocess.DEVNULL,
                stderr=log,
            )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.expect(REGISTERED)
        return process

    def expect(self, text, times=1):
        wait_until(lambda: self.log.read_text().count(text) >= times)

    def ids(self):
        return [entry["id"] for entry in self.local.call("doc.list", channel="services")["entries"]]

    def history(self):
        """For each change, newest first, whether it is a deletion."""
        return ["deleted" in change for change in self.local.call("doc.history", channel="services", id="web")["entries"]]

    def test_a_restart_deletes_nothing(self):
        process = self.keep("request=once")
        for times, end in enumerate((self.local.stop, self.local.kill), 2):
            end()
            self.local.start()
            self.expect(REGISTERED, times)
        self.assertEqual(self.history(), [False] * 3)
        process.kill()
        wait_until(lambda: not self.ids())

    def test_deleted_or_changed_by_another_client(self):
        self.keep("if_version=0", "request=once")
        self.local.call("doc.del", channel="services", id="web")
        self.expect('"web" was deleted')
        self.expect(REGISTERED, 2)
        self.assertEqual(self.ids(), ["web"])
        ports = iter(range(81, 100_000))
        wait_until(
            lambda: (
                self.local.call("doc.patch", channel="services", id="web", patch={"port": next(ports)})
                and "changed by another client" in self.log.read_text()
            ),
            interval_s=0.2,
        )

    def test_a_ttl_is_refreshed(self):
        self.keep("ttl_ms=1000", "if_version=0")
        wait_until(lambda: self.history().count(False) >= 4)
        self.local.restart()
        self.expect(REGISTERED, 2)
        wait_until(self.ids)

    def test_a_daemon_that_hangs(self):
        self.keep("--timeout", "1")
        self.local.process.send_signal(signal.SIGSTOP)
        try:
            self.expect("does not respond")
        finally:
            self.local.process.send_signal(signal.SIGCONT)
        self.expect(REGISTERED, 2)
        self.assertEqual(self.history(), [False])

    def test_kubo_is_unreachable(self):
        self.local.kubo = f"/unix{self.folder}/no-kubo.sock"
        self.local.restart()
        self.keep()
        self.expect("cannot reach Kubo")

    def test_the_channel_is_left(self):
        process = self.keep()
        self.local.call("channel.leave", channel="services")
        self.assertEqual(process.wait(PATIENCE_S), 1)
        self.expect('"web" is no longer registered')
