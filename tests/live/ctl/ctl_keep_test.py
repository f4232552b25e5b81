"""`ptwopctl keep`: the document survives a restart of the daemon, and is never missing without a message.

Run it when you change `ctl/keep`, `engine/channel/ephemerals`.
"""

import collections
import contextlib
import signal
import subprocess

from daemon import PATIENCE_S, PTWOPCTL, Connection, Daemon, RpcError, wait_until
from fixtures import FolderCase
from socket_proxy import socket_proxy

REGISTERED = "is registered while this command runs"


class Keep(FolderCase):
    def setUp(self):
        super().setUp()
        self.local = self.stack.enter_context(Daemon(self.folder / "d"))
        self.local.call("channel.create", name="services", type="doc")
        self.log = self.folder / "keep.log"
        self.socket = self.local.socket_path

    def interrupt(self, method, number, before=lambda: None, lose_response=False):
        """Puts a proxy between `keep` and the daemon, which calls `before` ahead of that call of `method`.

        The proxy keeps its own connection open, so the document stays, as it does just after a restart.
        """
        upstream = self.stack.enter_context(Connection(self.socket))
        self.calls = calls = collections.Counter()

        def respond(request):
            chosen = request["method"] == method and calls[method] + 1 == number
            if chosen:
                before()
            response = upstream.exchange(request)
            calls[request["method"]] += 1
            return None if chosen and lose_response else response

        self.socket = self.folder / "proxy.sock"
        self.stack.enter_context(socket_proxy(self.socket, respond))

    def expect_to_go_on(self, process, puts):
        """Waits until `keep` has sent that many writes, and has then read the document back twice."""
        wait_until(lambda: self.calls["doc.put"] >= puts or process.poll() is not None)
        reads = self.calls["doc.get"] + 2
        wait_until(lambda: self.calls["doc.get"] >= reads or process.poll() is not None)
        self.assertIsNone(process.poll(), self.log.read_text())

    def delete(self):
        self.local.call("doc.del", channel="services", id="web")

    def keep(self, *arguments):
        with open(self.log, "wb") as log:
            process = subprocess.Popen(
                [PTWOPCTL, "--socket", self.socket, "keep", "services", "web", '{"port": 80, "id": 1}', *arguments],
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
        self.delete()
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

    def test_the_response_to_the_first_write_is_lost(self):
        self.interrupt("doc.put", 1, lose_response=True)
        self.expect_to_go_on(self.keep("if_version=0"), puts=2)
        self.assertEqual(self.history(), [False])

    def test_the_response_to_a_later_write_is_lost(self):
        self.interrupt("doc.put", 2, lose_response=True)
        process = self.keep("if_version=0")
        self.delete()
        self.expect_to_go_on(process, puts=3)
        self.assertEqual(self.history(), [False, False, True, False])

    def test_the_connection_ends_before_a_write_is_read_back(self):
        self.interrupt("doc.get", 1, lose_response=True)
        self.expect_to_go_on(self.keep("if_version=0"), puts=2)
        self.assertEqual(self.history(), [False, False])

    def test_the_document_disappears_just_before_a_refresh(self):
        def delete():
            with contextlib.suppress(RpcError):  # On a busy machine, it may have expired already.
                self.delete()

        self.interrupt("doc.put", 2, before=delete)
        self.expect_to_go_on(self.keep("ttl_ms=4000", "if_version=0"), puts=3)

    def test_a_condition_protects_what_another_client_wrote_during_an_outage(self):
        theirs = {"port": 81}
        self.interrupt(
            "doc.get", 1, before=lambda: self.local.call("doc.put", channel="services", id="web", value=theirs), lose_response=True
        )
        self.assertEqual(self.keep("if_version=0").wait(PATIENCE_S), 5)
        self.expect('"web" is no longer registered')
        self.assertEqual(self.local.call("doc.get", channel="services", id="web")["value"], theirs)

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
