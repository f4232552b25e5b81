"""`ptwopctl lock` runs one command at a time, and ends it if the lock is lost.

Run it when you change `ctl/lock`, `rpc/methods/raft`.
"""

import signal
import subprocess
import sys

from daemon import PATIENCE_S, PTWOPCTL, Connection, RpcError, wait_until
from fixtures import OfflineCase
from socket_proxy import socket_proxy
from terminal import on_terminal

USAGE, HELD, LOST, CANNOT_RUN, NOT_FOUND = 3, 75, 124, 126, 127
# Says that it runs, then runs until a line comes.
WAITS = ("sh", "-c", 'echo "$PTWOP_LOCK_TOKEN"; read line; exit "${line:-1}"')
ASKS = "import getpass, signal; came = []; signal.signal(signal.SIGINT, lambda *_: came.append(1)); getpass.getpass(); print(len(came))"


class Lock(OfflineCase):
    def setUp(self):
        super().setUp()
        self.seats = self.channel("raft")

    def ctl(self, *arguments, code=0, **options):
        done = self.daemon.ctl("lock", self.seats, "job", *arguments, **options)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def start(self, *arguments, socket=None):
        """The running process, and its lock's token."""
        process = subprocess.Popen(
            [PTWOPCTL, "--socket", socket or self.daemon.socket_path, "lock", self.seats, "job", *arguments],
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL),
        )  # a shell traps none that was ignored
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process, int(process.stdout.readline())

    def end(self, process, line=""):
        """Its exit code, and what it said; before that its command gets the line."""
        process.stdin.write(line)
        process.stdin.flush()
        code = process.wait(PATIENCE_S)
        return code, process.stderr.read()

    def take(self, ttl_ms=60_000, **params):
        return self.daemon.call("raft.lock", channel=self.seats, name="job", ttl_ms=ttl_ms, **params)["token"]

    def let_go(self, token):
        self.daemon.call("raft.unlock", channel=self.seats, name="job", token=token)

    def left_ms(self):
        """How long somebody still has the lock."""
        try:
            self.let_go(self.take())
        except RpcError as error:
            self.assertEqual(error.code, 604)
            return error.data["left_ms"]
        return 0

    def test_a_command_runs_as_it_would_alone(self):
        done = self.ctl(
            "--", "sh", "-c", 'cat; echo "$@" "$PTWOP_LOCK_TOKEN"; echo beside >&2; exit 7', "sh", "--raw", "a=1", stdin="in\n", code=7
        )
        text, words = done.stdout.splitlines()
        self.assertEqual((text, done.stderr), ("in", "beside\n"))
        *words, token = words.split()
        self.assertEqual(words, ["--raw", "a=1"])
        self.assertGreater(self.take(), int(token))  # free again

    def test_how_it_ended(self):
        self.ctl("--", "sh", "-c", "kill -KILL $$", code=128 + signal.SIGKILL)
        self.ctl("--hold", "1h", "--", "/no/such/program", code=NOT_FOUND)
        self.ctl("--hold", "1h", "--", "/etc", code=CANNOT_RUN)
        self.assertEqual(self.left_ms(), 0)

    def test_one_at_a_time(self):
        process, _ = self.start("--", *WAITS)
        refused = self.ctl("--", "echo", "ran", code=HELD)
        self.assertEqual(refused.stdout, "")
        self.assertIn("Another client", refused.stderr)
        self.ctl("--wait", "300ms", "--", "true", code=HELD)
        self.assertEqual(self.end(process, "0\n"), (0, ""))
        self.take(ttl_ms=700)
        self.ctl("--wait", "60s", "--", "true")  # once that has ended

    def test_it_is_renewed(self):
        process, _ = self.start("--every", "1", "--", *WAITS)
        seen = [self.left_ms()]
        self.assertLessEqual(seen[0], 3000)
        wait_until(lambda: seen.append(self.left_ms()) or seen[-1] > seen[-2])
        self.assertEqual(self.end(process, "3\n"), (3, ""))

    def test_a_renewal_counts_in_full_although_it_waited_for_a_quorum(self):
        """The daemon subtracts that wait from `left_ms`. A proxy makes it look as long as the lease."""
        path, renewals = self.daemon.folder / "proxy.sock", []

        def respond(request):
            reply = upstream.exchange(request)
            if request["method"] == "raft.renew" and "result" in reply:
                reply["result"]["left_ms"] = 1
                renewals.append(reply)
            return reply

        with Connection(self.daemon.socket_path) as upstream, socket_proxy(path, respond):
            process, _ = self.start("--every", "2", "--", *WAITS, socket=path)
            wait_until(lambda: len(renewals) >= 2 or process.poll() is not None)
            self.assertIsNone(process.poll())
            self.assertEqual(self.end(process, "3\n"), (3, ""))

    def test_signals_are_passed_on(self):
        process, _ = self.start(
            "--", "sh", "-c", "trap 'exit 9' TERM; trap 'echo again' HUP; echo $PTWOP_LOCK_TOKEN; while :; do sleep 0.01; done"
        )
        process.send_signal(signal.SIGHUP)
        self.assertEqual(process.stdout.readline(), "again\n")
        process.terminate()
        self.assertEqual(self.end(process)[0], 9)
        self.assertEqual(self.left_ms(), 0)

    def test_it_has_the_terminal(self):
        code, screen = on_terminal(
            [PTWOPCTL, "--socket", self.daemon.socket_path, "lock", self.seats, "job", "--", sys.executable, "-c", ASKS], ["\x03"]
        )
        self.assertEqual((code, screen.split()[-1]), (0, "1"), screen)  # Ctrl-C came once

    def test_who_loses_it_is_ended(self):
        process, token = self.start("--every", "0.5", "--", "sh", "-c", f"trap '' TERM; {WAITS[2]}")
        self.let_go(token)
        code, said = self.end(process)
        self.assertEqual(code, LOST)
        self.assertIn("no longer hold the lock", said)

    def test_lost_before_the_end(self):
        process, token = self.start("--", *WAITS)
        self.let_go(token)
        self.assertEqual(self.end(process, "0\n")[0], LOST)

    def test_a_restart_is_no_loss(self):
        process, _ = self.start("--", *WAITS)
        self.daemon.restart()
        self.assertGreater(self.left_ms(), 0)
        self.assertEqual(self.end(process, "0\n"), (0, ""))
        self.assertEqual(self.left_ms(), 0)

    def test_a_daemon_that_stays_away(self):
        process, _ = self.start("--every", "0.5", "--", *WAITS)
        self.daemon.stop()
        code, said = self.end(process)
        self.daemon.start()
        self.assertEqual(code, LOST)
        self.assertIn("Cannot reach ptwopd", said)

    def test_a_daemon_that_hangs(self):
        process, _ = self.start("--every", "0.5", "--", *WAITS)
        self.daemon.process.send_signal(signal.SIGSTOP)
        try:
            code, said = self.end(process)
        finally:
            self.daemon.process.send_signal(signal.SIGCONT)
        self.assertEqual(code, LOST)
        self.assertIn("did not respond", said)

    def test_hold(self):
        self.ctl("--hold", "1h", "--", "true")
        self.assertGreater(self.left_ms(), 3_500_000)
        self.ctl("--", "true", code=HELD)

    def test_killed(self):
        process, _ = self.start("--hold", "1h", "--", *WAITS)
        wait_until(lambda: self.left_ms() > 3_500_000)
        process.kill()
        self.assertEqual(process.stdout.read(), "")  # its command has ended, too
        self.assertGreater(self.left_ms(), 3_500_000)

    def test_what_is_left_of_the_hold(self):
        self.ctl("--hold", "300ms", "--", "true")
        self.take(wait_ms=5_000)  # not only after the 15 s for which it was taken

    def test_wrong_usage(self):
        for arguments in (
            (),
            ("true",),
            ("--",),
            ("more", "--", "true"),
            ("--hold", "10", "--", "true"),
            ("--hold", "0s", "--", "true"),
            ("--hold", "31d", "--", "true"),
            ("--wait", "--", "true"),
            ("--check", "x", "--", "true"),
        ):
            with self.subTest(arguments=arguments):
                self.assertTrue(self.ctl(*arguments, code=USAGE).stderr)
        self.assertIn("90s", self.ctl("--hold", "10 minutes", "--", "true", code=USAGE).stderr)
        self.assertEqual(self.daemon.ctl("kv", "get", "a", "b", "--hold", "1s").returncode, USAGE)
