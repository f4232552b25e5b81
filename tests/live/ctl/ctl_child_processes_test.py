"""The commands of `ptwopctl lock`, `watch` and `keep` end with ptwopctl, and before a lock's next holder starts.

Run it when you change `ctl/lock`, `ctl/process/shell`, `ctl/process/child`, `ctl/process/supervisor`.
"""

import os
import pty
import select
import shlex
import signal
import subprocess

from daemon import PATIENCE_S, PTWOPCTL, wait_until
from fixtures import OfflineCase
from processes import Observed, children

LOST = 124


class ChildrenCase(OfflineCase):
    def setUp(self):
        super().setUp()
        self.pid_file, self.cleaned = self.folder / f"{self.name}.pid", self.folder / f"{self.name}.cleaned"

    def worker(self, on_term=None):
        """A shell command that writes its id and runs on. `on_term` is its trap for SIGTERM."""
        trap = "" if on_term is None else f"trap {shlex.quote(on_term)} TERM; "
        return "sh -c " + shlex.quote(f"{trap}echo $$ > {self.pid_file}; while :; do sleep 0.05; done")

    def command(self, *arguments):
        return [str(PTWOPCTL), "--socket", str(self.daemon.socket_path), *arguments]

    def start(self, *arguments, ignore=None):
        """Returns ptwopctl, which has no terminal, and the worker."""

        def set_signals():
            for number in (signal.SIGHUP, signal.SIGINT):
                signal.signal(number, signal.SIG_IGN if number == ignore else signal.SIG_DFL)

        process = subprocess.Popen(
            self.command(*arguments),
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            preexec_fn=set_signals,
        )
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process, Observed(self, self.pid_file)


class LockCase(ChildrenCase):
    def lock(self, script, every="0.5"):
        return "lock", "raft", self.name, "--every", every, "--", "sh", "-c", script

    def assert_ends_before_the_next_holder(self, worker):
        self.daemon.call("raft.lock", channel="raft", name=self.name, ttl_ms=100, wait_ms=60_000)
        self.assertFalse(worker.running())


class Lock(LockCase):
    def test_killed_with_its_process_group(self):
        process, worker = self.start(*self.lock(self.worker(f"touch {self.cleaned}") + "; true"))
        os.killpg(process.pid, signal.SIGKILL)
        self.assert_ends_before_the_next_holder(worker)
        self.assertTrue(self.cleaned.exists())

    def test_frozen_with_a_worker_in_another_session(self):
        process, worker = self.start(*self.lock(f"setsid {self.worker('')} & wait"))
        process.send_signal(signal.SIGSTOP)
        self.assert_ends_before_the_next_holder(worker)
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(PATIENCE_S), LOST)

    def test_a_daemon_that_hangs(self):
        process, worker = self.start(*self.lock(self.worker(f"touch {self.cleaned}") + "; true"))
        self.daemon.process.send_signal(signal.SIGSTOP)
        try:
            self.assertEqual(process.wait(PATIENCE_S), LOST)
        finally:
            self.daemon.process.send_signal(signal.SIGCONT)
        self.assertFalse(worker.running())
        self.assertTrue(self.cleaned.exists())

    def test_the_lock_is_held_until_a_terminated_worker_has_ended(self):
        go_on = self.folder / "go-on"
        process, worker = self.start(
            *self.lock(self.worker(f"echo >> {self.cleaned}; until [ -e {go_on} ]; do sleep 0.01; done; exit") + "; true", "5")
        )
        process.terminate()
        wait_until(self.cleaned.exists)
        self.assertEqual(self.daemon.ctl("lock", "raft", self.name, "--wait", "300ms", "--", "true").returncode, 75)
        go_on.touch()
        self.assertEqual(process.wait(PATIENCE_S), 128 + signal.SIGTERM)
        self.assertFalse(worker.running())

    def test_a_killed_supervisor_takes_the_group_with_it(self):
        process, worker = self.start(*self.lock(self.worker("") + "; true", "5"))
        os.kill(*children(process.pid), signal.SIGKILL)
        self.assertEqual(process.wait(PATIENCE_S), 128 + signal.SIGKILL)
        worker.wait()

    def test_what_a_finished_command_started_stays(self):
        process, worker = self.start(*self.lock(f"{self.worker()} & read line", "5"), ignore=signal.SIGHUP)
        process.send_signal(signal.SIGHUP)  # as under nohup
        process.communicate(b"\n", PATIENCE_S)
        self.assertEqual(process.returncode, 0)
        self.assertTrue(worker.running())


class Terminal(LockCase):
    """`lock` as a job of an interactive shell."""

    def setUp(self):
        super().setUp()
        shell, self.terminal = pty.fork()
        if shell == 0:
            try:
                for number in (signal.SIGINT, signal.SIGTSTP):
                    signal.signal(number, signal.SIG_DFL)
                os.execvpe(
                    "bash", ["bash", "--norc", "--noediting", "-i"], {"PATH": os.environ["PATH"], "PS1": "prompt:$?:", "HISTFILE": ""}
                )
            finally:
                os._exit(99)
        self.addCleanup(os.waitpid, shell, 0)
        self.addCleanup(os.kill, shell, signal.SIGKILL)
        self.addCleanup(os.close, self.terminal)
        self.screen = b""
        self.expect("prompt:0:")

    def type(self, text):
        os.write(self.terminal, text.encode())

    def expect(self, text):
        while text.encode() not in self.screen:
            self.assertTrue(select.select([self.terminal], [], [], PATIENCE_S)[0], self.screen)
            self.screen += os.read(self.terminal, 4096)
        self.screen = self.screen.partition(text.encode())[2]

    def run_job(self, *arguments):
        self.type(shlex.join(self.command(*arguments)) + "\n")
        return Observed(self, self.pid_file)

    def test_suspended_and_resumed(self):
        job = self.run_job(*self.lock(f'echo $$ > {self.pid_file}; read code; exit "$code"', "5"))
        self.type("\x1a")
        self.expect("prompt:148:")
        wait_until(job.stopped)
        self.type("fg\n")
        wait_until(lambda: not job.stopped())
        self.type("7\n")
        self.expect("prompt:7:")

    def test_suspended_for_too_long(self):
        worker = self.run_job(*self.lock(self.worker("") + "; true"))
        self.type("\x1a")
        self.assert_ends_before_the_next_holder(worker)
        self.type("fg\n")
        self.expect("The lock was lost")
        self.expect(f"prompt:{LOST}:")

    def test_interrupted(self):
        worker = self.run_job(*self.lock(f"{self.worker()} & wait", "5"))  # a background job ignores Ctrl-C
        self.type("\x03")
        self.expect("prompt:130:")
        self.assertFalse(worker.running())

    def test_killed(self):
        worker = self.run_job(*self.lock(self.worker("") + "; true"))
        os.kill(os.tcgetpgrp(self.terminal), signal.SIGKILL)
        self.assert_ends_before_the_next_holder(worker)


class WatchAndKeep(ChildrenCase):
    def commands(self, script):
        self.daemon.call("kv.put", channel="kv", key="k", value=1)
        return ("watch", "kv", "--exec", script), ("keep", "doc", self.name, "{}", "--every", "600", "--check", script)

    def test_terminated(self):
        for arguments in self.commands(self.worker() + "; true"):
            for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGKILL):
                with self.subTest(command=arguments[0], signal=number):
                    process, worker = self.start(*arguments)
                    process.send_signal(number)
                    self.assertEqual(process.wait(PATIENCE_S), -number)
                    if number == signal.SIGKILL:
                        worker.wait()
                    self.assertFalse(worker.running())

    def test_what_a_finished_command_started_stays(self):
        for arguments in self.commands(self.worker() + " &"):
            with self.subTest(command=arguments[0]):
                process, worker = self.start(*arguments)
                wait_until(lambda: not children(process.pid))
                process.terminate()
                process.wait(PATIENCE_S)
                self.assertTrue(worker.running())

    def test_an_ignored_signal_stays_ignored(self):
        process, _ = self.start(*self.commands(self.worker())[0], ignore=signal.SIGHUP)
        process.send_signal(signal.SIGHUP)
        process.terminate()
        self.assertEqual(process.wait(PATIENCE_S), -signal.SIGTERM)
