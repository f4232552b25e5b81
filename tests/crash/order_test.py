"""A `raft` channel stays linearizable while daemons are killed and paused, and while voters leave, are removed, lose their folder,
or start from an old image or a backup. Porcupine (https://github.com/anishathalye/porcupine) checks the histories, with 250
responses per kill (`PTWOP_KILLS`).

Threads on three daemons beside three Kubo nodes read, write and lock at random, while one daemon after the other, often the
leader, is killed with kill -9 or stopped for a while. In between, voters leave and rejoin, lose their folder, start from an old
image or a backup, and are removed and added (tests/support/mishaps.py). Each answer goes into a history, for which
tests/support/linearizable looks for an order that explains all of it. PTWOP_KILLS and PTWOP_SEED choose how often and with which
chance; a history that has no order is kept, and its path printed.

Run it when you change `raft`, `engine/consensus/group`, `types/raft`.
"""

import collections
import itertools
import json
import os
import random
import signal
import subprocess
import tempfile
import threading
import time
import unittest

from daemon import RpcError, wait_until
from go_program import go_program
from mishaps import NOT_JOINED
from voters import ThreeCase, begin, leader_of

KILLS = int(os.environ.get("PTWOP_KILLS", 40))
SEED = int(os.environ.get("PTWOP_SEED", random.SystemRandom().randrange(1 << 32)))
TIME_LIMIT_S = 900
KILLS_A_HISTORY = 8  # then another channel begins, and another history
CLIENTS = 12
KEYS = ("a", "b", "c", "d")
LOCKS = ("l", "m")
LOST_S = 30  # a connection that says nothing for so long

NOT_DONE = {601, -32002, -32004} | NOT_JOINED  # no majority; starting, overloaded
UNKNOWN = 602
NOT_HOLDER = 605
MEANT = {102, 603, 604, NOT_HOLDER}  # answers like any other


def check(history):
    """(whether some order explains the history, what the checker says); None: it took too long."""
    lines = "".join(json.dumps(operation) + "\n" for operation in history)
    done = subprocess.run([go_program("linearizable")], input=lines, stdout=subprocess.PIPE, text=True)
    return {0: True, 1: False}.get(done.returncode), done.stdout


class Client:
    """Does one random operation after the other, and writes down when each was asked and answered, and how.

    With a `request` it asks, also at another daemon, until there is an answer. Without one a lost answer stays unknown.
    """

    def __init__(self, number, seed, daemons, channel):
        self.number = number
        self.rng = random.Random(f"{seed} {number}")
        self.daemons = daemons[number % 3 :] + daemons[: number % 3]
        self.channel = channel
        self.connections = {}
        self.history = []
        self.outcomes = collections.Counter()
        self.versions = {}  # key -> the last one seen
        self.tokens = {}  # lock -> ours
        self.stopping = threading.Event()
        self.failure = None
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        try:
            while not self.stopping.is_set():
                self.operate(*self.choose())
        except BaseException as error:
            self.failure = error
        self.close()

    @property
    def answered(self):
        return len(self.history)

    def close(self):
        for connection in self.connections.values():
            connection.close()

    def choose(self):
        rng = self.rng
        self.outcomes["asked"] += 1
        value = f"{self.number}.{self.outcomes['asked']}"
        key, other = rng.sample(KEYS, 2)
        version = self.versions.get(key, 0)
        method = rng.choices(("raft.get", "raft.put", "raft.del", "raft.txn", "raft.lock"), (30, 25, 8, 22, 15))[0]
        if method == "raft.lock":
            name = rng.choice(LOCKS)
            if name in self.tokens and rng.random() < 0.8:  # else it ends by itself
                return "raft.unlock", {"name": name, "token": self.tokens.pop(name)}
            params = {"name": name, "ttl_ms": rng.choice((200, 1000, 5000)), "wait_ms": rng.choice((0, 0, 200))}
        elif method == "raft.txn":
            params = {
                "if": rng.choice(
                    ([], [{"key": key, "version": version}], [{"key": one, "version": self.versions.get(one, 0)} for one in (key, other)])
                ),
                "then": rng.choice(
                    (
                        [{"put": {"key": key, "value": value}}, {"put": {"key": other, "value": value}}],
                        [{"get": {"key": other}}, {"put": {"key": key, "value": value}}, {"get": {"key": key}}],
                        [{"del": {"key": key}}, {"put": {"key": other, "value": value}}],
                    )
                ),
                "else": [{"get": {"key": key}}, {"get": {"key": other}}],
            }
        else:
            params = {"key": key}
            if method == "raft.put":
                params["value"] = value
            if method != "raft.get" and rng.random() < 0.5:
                params["if_version"] = version
        if method != "raft.get" and (method == "raft.lock" or rng.random() < 0.9):
            params["request"] = value
        return method, params

    def operate(self, method, params):
        """Whether something was written down."""
        known = "request" in params or method == "raft.unlock"  # once it is answered
        operation = {"client": self.number, "call": time.monotonic_ns(), "method": method, "params": params}
        unsure = False
        for daemon in itertools.cycle(self.daemons):
            code, answer = self.ask(daemon, method, params)
            if code == UNKNOWN:
                self.outcomes["unknown"] += 1
                unsure = True
                if method == "raft.get":
                    return False
                if not known:
                    self.history.append(operation)
                    return True
            elif code in NOT_DONE:
                self.outcomes["not done"] += 1
                if not unsure:
                    time.sleep(0.01)
                    return False
            elif code == NOT_HOLDER and method == "raft.lock":  # it had the lock, and that ended before anybody heard of it
                self.history.append(operation)
                return True
            elif code is not None:
                break
            time.sleep(0.01)
        operation["end"] = time.monotonic_ns()
        if not (unsure and method == "raft.unlock"):  # which may have found that it was done before
            operation["answer"] = answer
        self.history.append(operation)
        self.learn(params, answer)
        return True

    def ask(self, daemon, method, params):
        """(0 or the error's code, answer); None where nothing was sent, UNKNOWN where it was and nothing came back."""
        try:
            connection = self.connections.get(daemon) or daemon.connect(validate=False, timeout_s=LOST_S)
        except OSError:
            return None, None
        self.connections[daemon] = connection
        timeout_ms = self.rng.choice((300, 1000, 5000))
        try:
            return 0, connection.call(method, channel=self.channel, timeout_ms=timeout_ms, **params)
        except OSError:
            self.connections.pop(daemon).close()
            return UNKNOWN, None
        except RpcError as error:
            if error.code not in MEANT | NOT_DONE | {UNKNOWN}:
                raise AssertionError(f"{method} {params}: {error}") from error
            return error.code, {"code": error.code, "version": error.data.get("version", 0)}

    def learn(self, params, answer):
        if "key" in params:
            self.versions[params["key"]] = answer.get("version", 0)
        elif "token" in answer:
            self.tokens[params["name"]] = answer["token"]
        elif answer.get("held") is False:
            for step, result in zip(params["else"], answer["results"]):
                self.versions[step["get"]["key"]] = result["version"] if result else 0


def did(call, end, method, answer=None, **params):
    """An operation of a small history; an answer that is a number is an error's code."""
    operation = {"call": call, "method": f"raft.{method}", "params": {name.rstrip("_"): value for name, value in params.items()}}
    if answer is not None:
        operation["answer"] = {"code": answer} if isinstance(answer, int) else answer
    return operation | ({} if end is None else {"end": end})


def put(call, end, key, value, version, **more):
    return did(call, end, "put", version and {"version": version}, key=key, value=value, **more)


def got(call, end, key, value, version):
    return did(call, end, "get", {"value": value, "version": version}, key=key)


def locked(call, end, token, ttl_ms=1000):
    return did(call, end, "lock", {"token": token}, name="l", ttl_ms=ttl_ms)


BOTH = [{"put": {"key": "a", "value": 1}}, {"put": {"key": "b", "value": 1}}]
SECOND = 1_000_000_000
WRONG = {
    "a stale read": [put(1, 2, "a", 1, 1), put(3, 4, "a", 2, 2), got(5, 6, "a", 1, 1)],
    "a read that goes back": [put(1, 2, "a", 1, 1), put(3, 9, "a", 2, 2), got(4, 5, "a", 2, 2), got(6, 7, "a", 1, 1)],
    "a lost acknowledged write": [put(1, 2, "a", 1, 1), did(3, 4, "get", 102, key="a")],
    "a lost write below another": [put(1, 2, "a", 1, 1), put(3, 4, "a", 2, 1)],
    "a write done twice": [put(1, 2, "a", 1, 1), put(3, 4, "b", 1, 3)],
    "a write that was refused, done": [
        put(1, 2, "a", 1, 1),
        did(3, 4, "put", {"code": 603, "version": 1}, key="a", value=2, if_version=0),
        got(5, 6, "a", 2, 2),
    ],
    "a condition that did not hold": [put(1, 2, "a", 1, 1), put(3, 4, "a", 2, 2, if_version=0)],
    "a write refused for no reason": [did(1, 2, "put", 603, key="a", value=1, if_version=0)],
    "a deleted key that is back": [put(1, 2, "a", 1, 1), did(3, 4, "del", {}, key="a"), got(5, 6, "a", 1, 1)],
    "half a transaction": [
        did(1, 4, "txn", {"held": True, "results": [{"version": 1}] * 2}, if_=[], then=BOTH),
        got(2, 3, "a", 1, 1),
        did(5, 6, "get", 102, key="b"),
    ],
    "half a transaction for a moment": [
        did(1, 9, "txn", {"held": True, "results": [{"version": 1}] * 2}, if_=[], then=BOTH),
        got(2, 3, "a", 1, 1),
        did(4, 5, "get", 102, key="b"),
    ],
    "two holders of a lock": [locked(1, 2, 1), locked(3, 4, 2)],
    "a holder who lost it too soon": [locked(1, 2, 1), did(3, 4, "unlock", 605, name="l", token=1)],
    "a lock held by nobody": [locked(1, 2, 1), did(3, 4, "unlock", {}, name="l", token=1), did(5, 6, "lock", 604, name="l", ttl_ms=1000)],
    "an unknown write, there and gone": [put(1, None, "a", 1, None), got(2, 3, "a", 1, 1), did(4, 5, "get", 102, key="a")],
}
RIGHT = {
    "nothing": [],
    "writes at the same time": [put(1, 9, "a", 1, 2), put(2, 8, "a", 2, 1), got(10, 11, "a", 1, 2)],
    "an unknown write that comes late": [put(1, None, "a", 1, None), did(2, 3, "get", 102, key="a"), got(4, 5, "a", 1, 1)],
    "an unknown write that never comes": [put(1, None, "a", 1, None), put(2, 3, "a", 2, 1), got(4, 5, "a", 2, 1)],
    "a lock that ended": [locked(1, 2, 1), locked(3, SECOND + 1, 2), did(SECOND + 2, SECOND + 3, "unlock", 605, name="l", token=1)],
    "a lock let go, unheard": [locked(1, 2, 1), did(3, 4, "unlock", name="l", token=1), locked(5, 6, 2)],
    "a transaction that did not hold": [
        put(1, 2, "a", 1, 1),
        did(
            3,
            4,
            "txn",
            {"held": False, "results": [{"value": 1, "version": 1}, None]},
            if_=[{"key": "a", "version": 0}],
            then=BOTH,
            else_=[{"get": {"key": "a"}}, {"get": {"key": "b"}}],
        ),
    ],
}


class Checker(unittest.TestCase):
    """What finds no fault has to be able to."""

    def test_wrong_histories_are_refused(self):
        for name, history in WRONG.items():
            with self.subTest(name):
                fits, said = check(history)
                self.assertIs(fits, False)
                self.assertIn("No order explains this answer", said)
                self.assertTrue(check(history[:-1])[0], "only the last answer is wrong")

    def test_right_ones_pass(self):
        for name, history in RIGHT.items():
            with self.subTest(name):
                self.assertEqual(check(history), (True, f"ok: {len(history)} operations\n"))


class Order(ThreeCase):
    def history(self, rng, daemons, channel, kills):
        clients = [Client(number, rng.random(), daemons, channel) for number in range(CLIENTS)]
        done, outcomes = self.work(clients, rng, daemons, channel, kills)
        for number in range(3):  # what each of them has at the end
            clients.append(Client(CLIENTS + number, 0, daemons, channel))
            for key in KEYS:
                wait_until(lambda: clients[-1].operate("raft.get", {"key": key}))
            clients[-1].close()
        return [operation for client in clients for operation in client.history], done, outcomes

    def test_answers_after_a_time_out(self):
        begin(self.daemons, "late")
        leader = leader_of(self.daemons, "late")
        asked, *others = sorted(self.daemons, key=lambda one: one is leader)

        def answers(*calls):
            lines = [
                json.dumps({"jsonrpc": "2.0", "id": number, "method": method, "params": {"channel": "late", **params}}) + "\n"
                for number, (method, params) in enumerate(calls)
            ]
            with asked.connect(validate=False) as connection:
                connection.send("".join(lines).encode())  # at once: one node has them all
                threading.Timer(1, self.signal, [others, signal.SIGCONT]).start()
                replies = sorted((connection.read_reply() for _ in calls), key=lambda reply: reply["id"])
            return [reply.get("result") or reply["error"]["code"] for reply in replies]

        self.signal(others, signal.SIGSTOP)
        both = [{"put": {"key": "b", "value": 1}}, {"get": {"key": "b"}}]
        first, second = answers(
            ("raft.put", {"key": "a", "value": 1, "timeout_ms": 100}), ("raft.txn", {"if": [], "then": both, "timeout_ms": 60_000})
        )
        with self.subTest("each gets its own"):
            self.assertEqual((first, len(second["results"])), (UNKNOWN, 2), second)

        wait_until(lambda: asked.call("raft.status", channel="late")["leader"])
        self.signal(others, signal.SIGSTOP)
        wait_until(lambda: not asked.call("raft.status", channel="late")["leader"])
        refused, _ = answers(
            ("raft.put", {"key": "c", "value": 1, "timeout_ms": 100}), ("raft.put", {"key": "d", "value": 1, "timeout_ms": 60_000})
        )
        with self.subTest("what was refused is not done"):
            if refused == 601:
                self.assertEqual(asked.refusal("raft.get", channel="late", key="c", timeout_ms=60_000).code, 102)

    @staticmethod
    def signal(daemons, number):
        for daemon in daemons:
            daemon.process.send_signal(number)

    def test_clients_see_one_order(self):
        print(f"  PTWOP_SEED={SEED}")
        go_program("linearizable")
        rng = random.Random(SEED)
        for first in range(0, KILLS, KILLS_A_HISTORY):
            channel = f"order {first}"
            begin(self.daemons, channel)
            started = time.monotonic()
            history, done, outcomes = self.history(rng, self.daemons, channel, min(KILLS_A_HISTORY, KILLS - first))
            ended = time.monotonic()
            fits, said = check(history)
            print(
                f"  {len(history)} operations in {ended - started:.1f} s, looked at in {time.monotonic() - ended:.1f} s; "
                f"{done}; {dict(outcomes)}",
                flush=True,
            )
            if not fits:
                with tempfile.NamedTemporaryFile("w", prefix="ptwop-order-", suffix=".jsonl", delete=False) as kept:
                    kept.writelines(json.dumps(operation) + "\n" for operation in history)
                self.fail(f"{said}\nAll of it: {kept.name}")


if __name__ == "__main__":
    unittest.main()
