"""Transactions on a `sql` channel apply once, atomically and in one order while daemons are killed and paused and voters change. A
model replays them at the end, with 120 responses per kill (`PTWOP_KILLS`).

Threads on three daemons beside three Kubo nodes move money between accounts and append to lists, while one daemon after the
other is killed with kill -9 or stopped for a while. In between, voters leave and rejoin, lose their folder, start from an old
image or a backup, and are removed and added (tests/support/mishaps.py).

Each transaction writes its name into a table, so the database itself says
in which order they came. At the end a model goes through them in that order: each answer has to be what it says, each
transaction has to stand between those that ended before it began and those that began after its end, and what was answered as
not written may not be there. PTWOP_KILLS and PTWOP_SEED choose how often and with which chance.

Run it when you change `sql/databases/databases`, `types/sql`, `types/consensus_type`, `sql`.
"""

import collections
import itertools
import os
import random
import threading
import time
import unittest

from daemon import RpcError
from mishaps import NOT_JOINED
from voters import ThreeCase

KILLS = int(os.environ.get("PTWOP_KILLS", 40))
SEED = int(os.environ.get("PTWOP_SEED", random.SystemRandom().randrange(1 << 32)))
TIME_LIMIT_S = 900
CLIENTS = 9
KINDS = {"move": 50, "append": 25, "look": 24, "ballast": 1}
ACCOUNTS, LISTS = "abcd", "lm"
MONEY = 100
BALLAST_BYTES = 1000  # a row's; a large transaction goes into the order in parts
LOST_S = 30  # a connection that says nothing for so long

NOT_DONE = {601, -32001, -32002, -32004} | NOT_JOINED  # no majority, too late; starting, overloaded
UNKNOWN = 602
NO_TX, OTHERS_WROTE, REFUSED = 102, 603, -32602

TABLES = (
    "create table done(place integer primary key, name text, what text)",
    "create table account(name text primary key, money integer check (money >= 0))",
    "create table list(name text primary key, items text)",
    "create table ballast(place integer primary key, bytes blob)",
)
SEEN = (
    "select (select ifnull(max(place), 0) from done), (select group_concat(money) from (select money from account order by name)), "
    "(select group_concat(items, '|') from (select items from list order by name)), (select count(*) from ballast)"
)


class Model:
    """What the tables have after each transaction."""

    def __init__(self):
        self.money = dict.fromkeys(ACCOUNTS, MONEY)
        self.items = dict.fromkeys(LISTS, "")
        self.ballast = 0

    def seen(self, place):
        return [place, ",".join(map(str, self.money.values())), "|".join(self.items.values()), self.ballast]

    def do(self, what):
        """What the transaction answers, beside its place."""
        kind, *rest = what.split()
        if kind == "move":
            source, target, amount = rest
            self.money[source] -= int(amount)
            self.money[target] += int(amount)
            return [self.money[source], self.money[target]]
        if kind == "append":
            name, item = rest
            self.items[name] += f" {item}"
            return [self.items[name]]
        self.ballast = int(rest[0])
        return []


def statements_of(name, what):
    """As {sql, args}; the first one says the place, and each other one a value of `Model.do`."""
    kind, *rest = what.split()
    out = [("insert into done(name, what) values (?, ?) returning place", [name, what])]
    if kind == "move":
        source, target, amount = rest
        out += [
            ("update account set money = money - ? where name = ? returning money", [int(amount), source]),
            ("update account set money = money + ? where name = ? returning money", [int(amount), target]),
        ]
    elif kind == "append":
        out.append(("update list set items = items || ' ' || ? where name = ? returning items", rest[::-1]))
    else:
        out += [
            ("delete from ballast", []),
            (
                f"with recursive n(i) as (select 1 union all select i + 1 from n where i < ?) "
                f"insert into ballast select i, randomblob({BALLAST_BYTES}) from n",
                [int(rest[0])],
            ),
        ]
    return [{"sql": sql, "args": args} for sql, args in out]


class Client:
    """Does one transaction after the other, and writes down when each was asked and answered, and how."""

    def __init__(self, number, seed, daemons, where):
        self.number = number
        self.rng = random.Random(f"{seed} {number}")
        self.daemons = daemons[number % 3 :] + daemons[: number % 3]
        self.where = where  # parameters: a database
        self.connections = {}
        self.history = []  # (name, what, call, end, outcome, answer, way)
        self.outcomes = collections.Counter()
        self.answered = 0
        self.stopping = threading.Event()
        self.failure = None
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        try:
            while not self.stopping.is_set():
                self.operate()
        except BaseException as error:
            self.failure = error
        for connection in self.connections.values():
            connection.close()

    def operate(self):
        rng = self.rng
        name = f"{self.number}.{len(self.history)}"
        kind = rng.choices(*zip(*KINDS.items(), strict=True))[0]
        if kind == "move":
            what = " ".join(("move", *rng.sample(ACCOUNTS, 2), str(rng.randrange(1, 60))))
        else:
            what = f"append {rng.choice(LISTS)} {name}" if kind == "append" else f"ballast {rng.randrange(1, 2000)}"
        call = time.monotonic_ns()
        way = self.look if kind == "look" else rng.choice((self.once, self.once, self.perhaps, self.over_calls))
        outcome, answer = way(name, what)
        self.history.append((name, "" if kind == "look" else what, call, time.monotonic_ns(), outcome, answer, way.__name__))
        self.outcomes[f"{way.__name__} {outcome}"] += 1
        if outcome in ("not", "unknown"):
            time.sleep(0.01)
        else:
            self.answered += 1

    def look(self, *_):
        stale = self.rng.random() < 0.3
        code, answer = self.ask(self.daemons[0], "sql.query", **self.where, sql=SEEN, stale=stale)
        return ("unknown", None) if code else ("stale" if stale else "seen", answer["rows"][0])

    def once(self, name, what):
        """With a `request`: asked until there is an answer, also at another daemon."""
        unsure = False
        for daemon in itertools.cycle(self.daemons):
            code, answer = self.exec(daemon, what, name, request=name)
            if code == 0:
                return "done", answer
            if code == REFUSED:
                return "refused", answer
            if code == UNKNOWN:
                unsure = True
            elif code in NOT_DONE and not unsure:
                return "not", None
            time.sleep(0.01)

    def perhaps(self, name, what):
        code, answer = self.exec(self.daemons[0], what, name)
        return {0: "done", UNKNOWN: "unknown", REFUSED: "refused"}.get(code, "not"), answer

    def over_calls(self, name, what):
        daemon = self.daemons[0]
        code, begun = self.ask(daemon, "sql.begin", **self.where, wait_ms=3000)
        if code:
            return "not", None
        code, answer = self.exec(daemon, what, name, tx=begun["tx"])
        if code:  # after a mistake the transaction goes on as it was before that statement
            if code != UNKNOWN:
                self.ask(daemon, "sql.rollback", tx=begun["tx"])
            return "refused" if code == REFUSED else "not", answer
        if self.rng.random() < 0.1:
            return "not", self.ask(daemon, "sql.rollback", tx=begun["tx"]) and None
        while True:
            code, _ = self.ask(daemon, "sql.commit", tx=begun["tx"])
            if code == 0:
                return "done", answer
            if code != UNKNOWN:
                return "not", None
            if daemon not in self.connections:  # it may have fallen, and then knows nothing of it
                return "unknown", None

    def exec(self, daemon, what, name, **more):
        code, answer = self.ask(daemon, "sql.exec", **self.where, statements=statements_of(name, what), **more)
        return code, answer if code else [rows[0][0] for result in answer["results"] if (rows := result.get("rows"))]

    def ask(self, daemon, method, **params):
        """(0 or the error's code, answer); UNKNOWN where it was sent and nothing came back."""
        try:
            connection = self.connections.get(daemon) or daemon.connect(validate=False, timeout_s=LOST_S)
        except OSError:
            return 601, None
        self.connections[daemon] = connection
        if method in ("sql.exec", "sql.query", "sql.commit"):
            params["timeout_ms"] = self.rng.choice((300, 1000, 5000))
        try:
            return 0, connection.call(method, **params)
        except OSError:
            self.connections.pop(daemon).close()
            return UNKNOWN, None
        except RpcError as error:
            if params.get("stale") and "no such table" in error.message:  # the replica is empty again
                return error.code, None
            if error.code not in NOT_DONE | {UNKNOWN, NO_TX, OTHERS_WROTE} and "CHECK constraint" not in error.message:
                raise AssertionError(f"{method} {params}: {error}") from error
            return error.code, None


def check(history, done):
    """`done`: rows (place, name, what). Raises AssertionError where an answer does not fit to them."""
    places = {name: place for place, name, _ in done}
    assert len(places) == len(done), (
        f"done twice: {[one for one, count in collections.Counter(row[1] for row in done).items() if count > 1]}"
    )
    assert [row[0] for row in done] == list(range(1, len(done) + 1)), "a place is empty"
    model, answers, states = Model(), {}, [Model().seen(0)]
    for place, name, what in done:
        answers[name] = [place, *model.do(what)]
        states.append(model.seen(place))

    # The places that a transaction may have: after what ended before its call, before what was called after its end.
    events = sorted(
        [(call, 1, index) for index, (_, _, call, *_) in enumerate(history)]
        + [(end, 0, index) for index, (_, _, _, end, *_) in enumerate(history)]
    )
    place_of = [
        places.get(name) if outcome == "done" else answer[0] if outcome == "seen" else None
        for name, _, _, _, outcome, answer, *_ in history
    ]
    earliest, latest = [0] * len(history), [len(done)] * len(history)
    last = 0
    for _, begins, index in events:
        if begins:
            earliest[index] = last
        else:
            last = max(last, place_of[index] or 0)
    first = len(done) + 1
    for _, begins, index in reversed(events):
        if not begins:
            latest[index] = first
        elif (name := history[index][0]) in places:  # whatever was answered, it was not there before its call
            first = min(first, places[name])
        elif place_of[index] is not None:
            first = min(first, place_of[index] + 1)

    for index, (name, what, _, _, outcome, answer, *way) in enumerate(history):
        about = f"{name} ({what or 'look'}): {outcome} {answer} {''.join(way)}"
        if outcome == "done":
            assert name in places, f"lost: {about}"
            assert answer == answers[name], f"{about}, but it was {answers[name]}"
            assert earliest[index] < places[name] < latest[index], f"{about} is not between {earliest[index]} and {latest[index]}"
        elif outcome in ("not", "refused"):
            assert name not in places, f"there at {places.get(name)}: {about}"
        if outcome == "refused":
            _, source, _, amount = what.split()
            column = ACCOUNTS.index(source)
            assert any(int(states[place][1].split(",")[column]) < int(amount) for place in range(earliest[index], latest[index])), (
                f"there was enough: {about}"
            )
        if outcome in ("seen", "stale"):
            assert answer == states[answer[0]], f"{about}, but it was {states[answer[0]]}"
        if outcome == "seen":
            assert earliest[index] <= answer[0] < latest[index], f"{about} is not between {earliest[index]} and {latest[index]}"
    return states[-1]


FIRST, SECOND = (1, "x", "move a b 10"), (2, "y", "append l y")
X, Y = ("x", FIRST[2], 1, 2, "done", [1, 90, 110]), ("y", SECOND[2], 3, 4, "done", [2, " y"])
LOOKED = [1, "90,110,100,100", "|", 0]


class Checker(unittest.TestCase):
    """What finds no fault has to be able to."""

    def test_right_ones_pass(self):
        check([], [])
        check([X, Y, ("z", "", 2, 3, "seen", LOOKED), ("z", "", 5, 6, "stale", LOOKED)], [FIRST, SECOND])
        check([("x", FIRST[2], 1, 2, "unknown", None), Y], [FIRST, SECOND])
        check([X, ("z", "move a b 95", 1, 2, "refused", None)], [FIRST])

    def test_wrong_ones_are_refused(self):
        wrong = {
            "lost": ([X, Y], [FIRST]),
            "done twice": ([X], [FIRST, (2, *FIRST[1:])]),
            "there at": ([("x", FIRST[2], 1, 2, "not", None)], [FIRST]),
            "but it was": ([("x", FIRST[2], 1, 2, "done", [1, 90, 100])], [FIRST]),
            "is not between": ([("x", FIRST[2], 5, 6, "done", [1, 90, 110]), Y], [FIRST, SECOND]),
            "y .* is not between": ([X, Y, ("z", "", 5, 6, "seen", LOOKED)], [FIRST, SECOND]),
            "between 0 and 1": ([("z", "", 1, 2, "seen", LOOKED), (*X[:2], 3, 4, *X[4:])], [FIRST]),
            "there was enough": ([X, ("z", "move a b 80", 3, 4, "refused", None)], [FIRST]),
        }
        for said, (history, done) in wrong.items():
            with self.subTest(said), self.assertRaisesRegex(AssertionError, said):
                check(history, done)


class Sql(ThreeCase):
    channel, kind = "bank", "sql"

    def test_transactions_happen_once_in_one_order(self):
        print(f"  PTWOP_SEED={SEED}")
        rng = random.Random(SEED)
        daemons = self.daemons
        where = {"channel": self.channel, "partition": ("main", "vault")[SEED % 2]}  # the latter has an order of its own
        daemons[0].call(
            "sql.exec",
            **where,
            timeout_ms=60_000,
            statements=[{"sql": sql} for sql in TABLES]
            + [{"sql": "insert into account values (?, ?)", "args": [name, MONEY]} for name in ACCOUNTS]
            + [{"sql": "insert into list values (?, '')", "args": [name]} for name in LISTS],
        )
        for daemon in daemons:  # whoever asks for what is there finds the tables
            daemon.call("sql.query", **where, sql="select 1", timeout_ms=60_000)
        clients = [Client(number, rng.random(), daemons, where) for number in range(CLIENTS)]

        started = time.monotonic()
        fallen, outcomes = self.work(clients, rng, daemons, self.channel, KILLS, "vault" if SEED % 2 else None)
        history = [operation for client in clients for operation in client.history]
        print(f"  {len(history)} operations in {time.monotonic() - started:.1f} s; {fallen}; {dict(sorted(outcomes.items()))}", flush=True)

        def ask(daemon, sql):
            return daemon.call("sql.query", **where, sql=sql, limit=100_000, timeout_ms=60_000)["rows"]

        done = ask(daemons[0], "select place, name, what from done order by place")
        state = check(history, done)
        ballast = ask(daemons[0], "select place, hex(substr(bytes, 1, 16)) from ballast order by place")
        for daemon in daemons:
            self.assertEqual(ask(daemon, SEEN), [state])
            self.assertEqual(ask(daemon, "select place, name, what from done order by place"), done)
            self.assertEqual(ask(daemon, "select place, hex(substr(bytes, 1, 16)) from ballast order by place"), ballast)
            self.assertEqual(ask(daemon, "pragma integrity_check"), [["ok"]])


if __name__ == "__main__":
    unittest.main()
