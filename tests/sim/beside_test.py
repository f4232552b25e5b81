"""The Raft core behaves like etcd's (https://github.com/etcd-io/raft) on known hard schedules and 500 random ones
(`PTWOP_SCHEDULES`, starting at `PTWOP_SEED`). `tests/support/beside_etcd/main.go` lists the intended differences.

Both get the same schedules (tests/sim/beside.cpp says what is in one): fixed ones for what is hard, and random ones, which are
made while the core goes through them, so that each step means something. PTWOP_SEED and PTWOP_SCHEDULES choose which and how many.
What differs on purpose stands at the top of tests/support/beside_etcd/main.go.

Run it when you change `raft`.
"""

import collections
import json
import os
import random
import subprocess
import unittest

from daemon import BUILD
from go_program import go_program

SEED = int(os.environ.get("PTWOP_SEED", 1))
SCHEDULES = int(os.environ.get("PTWOP_SCHEDULES", 500))
STEPS = 60
BUILD_TARGETS = ("tests/sim/beside",)
CORE = BUILD / "tests/sim/beside"
BUGS = ("any_term", "votes_for_shorter", "no_first_entry", "change_at_once")  # of tests/sim/group_mutants.txt
LEASE_TICKS = 10  # Core::kElectionTicks


def etcd():
    """The program with etcd's core."""
    return go_program("beside_etcd")


class Schedule:
    """Steps that were done by the core, and what it answered."""

    def __init__(self, core, replicas, voters):
        self.core = core
        self.steps = []
        self.answers = []
        self.on_way = collections.defaultdict(list)  # (from, to) -> the steps in which something was said
        self.number = 0
        self.everybody = range(1, replicas + 1)
        self.leader = None
        self.asked = set()  # steps with a read: asked twice, the two may answer with another of both
        self.leaving = set()  # may have been put out
        self.left = set()
        self.ask({"do": "begin", "replicas": replicas, "voters": voters})

    def ask(self, step):
        self.core.stdin.write(json.dumps(step) + "\n")
        self.core.stdin.flush()
        answer = self.core.stdout.readline().rstrip("\n")
        if answer != "!":
            self.steps.append(step)
            self.answers.append(answer)
        return answer

    def do(self, what, at=None, **more):
        """Whether it was done."""
        self.number += 1
        answer = self.ask({"n": self.number, "do": what} | ({"at": at} if at else {}) | more)
        if answer == "!":
            return False
        if what == "rest":
            self.on_way.clear()
        if what == "read":
            self.asked.add(self.number)
        if more.get("to") == "gone":
            self.leaving.add(more["who"])
            self.left.add(more["who"])
        states, _, news = answer.partition("\t")
        for link in news.split():
            sender, to = link.split(">")
            self.on_way[int(sender), int(to)].append(self.number)
        leaders = [
            (int(state[1:].split("/")[0]), number) for number, state in enumerate(states.split("|")[0].split(), 1) if state[0] == "L"
        ]
        leader = max(leaders)[1] if leaders else None
        if leader != self.leader:  # what it said when it led before is for the next rest: the answers differ
            for link in self.on_way:
                if link[0] == leader:
                    self.on_way[link] = [number for number in self.on_way[link] if number == self.number]
        self.leader = leader
        if what == "rest" and self.leader:
            self.leaving.clear()
        return True

    def pass_on(self, sender, to, which=0, what="deliver", **more):
        said = self.on_way[sender, to]
        if which < len(said):
            if said[which] in self.asked:
                more.pop("again", None)
            number = said[which] if "again" in more else said.pop(which)
            self.do(what, **{"from": sender}, to=to, sent=number, **more)

    def talk(self, one, other):
        """All that is on its way between the two arrives."""
        for link in ((one, other), (other, one)):
            while self.on_way[link]:
                self.pass_on(*link)

    def silence(self, *replicas):
        """They hear no leader for so long that they would help to replace it."""
        for at in replicas:
            for _ in range(LEASE_TICKS):
                self.do("tick", at)


def disturb(schedule, rng):
    leader = schedule.leader or rng.choice(schedule.everybody)
    at, who = rng.choice(schedule.everybody), rng.choice(schedule.everybody)
    links = [link for link, said in schedule.on_way.items() if said]
    chance = rng.random()
    if chance < 0.6 and links:
        kind = rng.random()
        schedule.pass_on(
            *rng.choice(links), which=kind < 0.1, what="lose" if kind > 0.9 else "deliver", **({"again": True} if 0.1 < kind < 0.2 else {})
        )
    elif chance < 0.7:
        schedule.do("propose", leader)
    elif chance < 0.75:
        schedule.do("read", at)
    elif chance < 0.8:
        schedule.do("tick", rng.choice((at, leader)))
    elif chance < 0.83 and at not in schedule.leaving:
        schedule.do("campaign", at)
    elif chance < 0.86 and at not in schedule.leaving:
        schedule.silence(*(one for one in schedule.everybody if one != schedule.leader))
        schedule.do("campaign", at)
    elif chance < 0.88:
        schedule.do("rest")
        if schedule.leader and who not in schedule.leaving:
            schedule.do("hand", schedule.leader, who=who)
    elif chance < 0.92:
        schedule.do("change", leader, who=who, to=rng.choice(("voter", "learner", "gone")))
        if who in schedule.left:  # if it is back, the core's leader still knows how far it was
            schedule.do("rest")
    elif chance < 0.95:
        schedule.do("restart", at)
    elif chance < 0.97:
        schedule.do("rest")
        if schedule.leader:
            schedule.do("forget", at)


def settle(schedule):
    """Until somebody leads."""
    schedule.do("rest")
    for at in schedule.everybody:
        if not schedule.leader and at not in schedule.leaving:
            schedule.silence(*schedule.everybody)
            schedule.do("campaign", at)
            schedule.do("rest")


def leader_falls_while_one_joins(schedule, heard_by, heir):
    schedule.do("campaign", 1)
    schedule.do("rest")
    schedule.do("change", 1, who=4, to="learner")
    schedule.talk(1, 2)
    schedule.talk(1, 4)
    schedule.do("tick", 1)  # 4 has all of it: now it is made a voter
    for one in heard_by:
        schedule.talk(1, one)
    schedule.do("restart", 1)
    schedule.silence(2, 3, 4)
    schedule.do("campaign", heir)
    for one in (2, 3, 4):
        schedule.talk(heir, one)


def two_leaders_change_the_members(schedule, heard_by):
    schedule.do("campaign", 1)
    schedule.do("rest")
    schedule.do("change", 1, who=5, to="gone")
    for one in heard_by:
        schedule.talk(1, one)
    schedule.silence(2, 3, 4)
    schedule.do("campaign", 2)
    schedule.talk(2, 3)
    schedule.talk(2, 4)
    schedule.do("change", 2, who=4, to="gone")  # not before what it found in its log is decided
    schedule.do("change", 1, who=6, to="voter")
    schedule.talk(2, 3)
    schedule.do("change", 2, who=7, to="learner")
    schedule.talk(1, 5)


def late_snapshot(schedule, heir):
    schedule.do("campaign", 1)
    schedule.do("rest")
    schedule.do("propose", 1)
    schedule.talk(1, 3)
    schedule.talk(1, 4)
    schedule.do("forget", 1)
    schedule.on_way.clear()
    schedule.do("tick", 1)
    schedule.pass_on(1, 2, alone=True)
    schedule.pass_on(2, 1, alone=True)  # 2 lacks what 1 has forgotten: a snapshot is on its way
    schedule.silence(2, 3, 4, 5)
    schedule.do("campaign", 3)
    for voter in (5, 4, 2, 2):  # 2 has the last vote, and so the first entries
        schedule.pass_on(3, voter)
    schedule.do("propose", 3)
    schedule.pass_on(3, 2)
    schedule.do("tick", 1)
    schedule.pass_on(1, 2, 1)  # 1 learns that it leads no more: by the core's answer to the snapshot it would, too
    schedule.pass_on(1, 2, late=True)
    schedule.do("restart", 3)
    schedule.silence(1, 2, 4, 5)
    schedule.do("campaign", heir)
    for one in (1, 2, 4, 5):
        schedule.talk(heir, one)


def sent_again_what_was_forgotten(schedule, leader):
    schedule.do("campaign", 1)
    schedule.do("rest")
    for _ in range(3):
        schedule.do("propose", 1)
    for which in range(3):
        schedule.pass_on(1, 2, which, again=True)
    schedule.do("tick", 1)
    schedule.pass_on(1, 2, 3, again=True)
    schedule.do("forget", 2)
    for _ in range(4):
        schedule.pass_on(1, 2)
    schedule.do("restart", 1)
    schedule.silence(2, 3)
    schedule.do("campaign", leader)
    schedule.talk(leader, 3 - leader)
    schedule.talk(leader, 3)


def members_change_within_a_message(schedule, heir):
    schedule.do("campaign", 1)
    schedule.do("rest")
    for who, to in ((4, "voter"), (5, "learner"), (2, "gone")):
        schedule.do("propose", 1)
        schedule.do("change", 1, who=who, to=to)
        schedule.do("propose", 1)
        schedule.talk(1, 2)
        schedule.talk(1, 4)
    schedule.on_way.pop((1, 3))
    schedule.do("tick", 1)
    schedule.talk(1, 3)  # gets all of that at once
    schedule.do("restart", 1)
    schedule.silence(3, 4)
    schedule.do("campaign", heir)
    schedule.talk(heir, 1)
    schedule.talk(heir, 7 - heir)


HARD = [  # replicas, voters, what happens, its variants
    (4, 3, leader_falls_while_one_joins, [(heard, heir) for heard in ((), (2,), (4,), (2, 4)) for heir in (2, 3, 4)]),
    (7, 5, two_leaders_change_the_members, [((),), ((2,),), ((2, 5),)]),
    (5, 5, late_snapshot, [(2,), (4,)]),
    (3, 3, sent_again_what_was_forgotten, [(1,), (2,)]),
    (5, 3, members_change_within_a_message, [(3,), (4,)]),
]


def random_schedule(core, seed):
    rng = random.Random(seed)
    voters = rng.choice((3, 3, 4, 5))
    schedule = Schedule(core, voters + rng.randrange(3), voters)
    schedule.do("campaign", 1)
    for _ in range(STEPS):
        disturb(schedule, rng)
    settle(schedule)
    return schedule


def parts(answer):
    """(a word for each replica, and after a rest where somebody leads: members, words, decided, reads)"""
    states, *rest = answer.partition("\t")[0].split("|")
    return states.split(), rest if len(rest) > 1 else None


def difference(steps, ours, theirs):
    """(number of the first step after which the two differ, what each says); None: they agree."""
    members = set(range(steps[0]["voters"]))
    late = False  # the core took a snapshot of an earlier term, and knows more to be committed until the next rest
    for number, (step, our, their) in enumerate(zip(steps, ours, theirs, strict=True)):
        if step["do"] == "begin":
            continue
        if our == "!":  # a deliberate bug made it stand at another time
            return number, our, their
        if step["do"] == "change" and step["to"] == "gone":
            members.discard(step["who"] - 1)
        (our_states, our_rest), (their_states, their_rest) = parts(our), parts(their)
        if our_rest:
            members = {int(digit) - 1 for digit in our_rest[0].replace("+", "")}
        late = (late or "late" in step) and step["do"] != "rest"
        if late:
            our_states, their_states = ([state.rpartition("/")[0] for state in states] for states in (our_states, their_states))
        same = all(our_states[one] == their_states[one] for one in members) and bool(our_rest) == bool(their_rest)
        if same and our_rest and their_rest:
            our_known, their_known = our_rest[1].split(), their_rest[1].split()
            our_reads, their_reads = (dict(read.split("=") for read in rest[3].split()) for rest in (our_rest, their_rest))
            same = (
                our_rest[0] == their_rest[0]
                and our_rest[2] == their_rest[2]
                and all(our_known[one] == their_known[one] for one in members)
                and all(our_reads[read] == their_reads[read] for read in our_reads.keys() & their_reads.keys())
            )
        if not same:
            return number, our, their
    return None


def run(program, steps):
    lines = "".join(json.dumps(step) + "\n" for step in steps)
    return subprocess.run(program, input=lines, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def disagree(steps, core):
    """As `difference`, where the core does all of these steps."""
    ours = run(core, steps)
    return None if "!" in ours else difference(steps, ours, run([etcd()], steps))


def shortest(steps, core):
    """What still differs when no step can be left out."""
    steps = steps[: disagree(steps, core)[0] + 1]
    size = len(steps) // 2
    while size:
        at = len(steps) - size
        while at > 0:
            fewer = steps[:at] + steps[at + size :]
            if found := disagree(fewer, core):
                steps = fewer[: found[0] + 1]
                at = min(at, len(steps))
            at -= size
        size //= 2
    return steps


def conversation(steps, ours, theirs):
    """Steps with both answers, to be read."""
    return "".join(
        f"{json.dumps(step)}\n    core {our.partition(chr(9))[0]}\n    etcd {their}\n" for step, our, their in zip(steps, ours, theirs)
    )


class Beside(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.core = subprocess.Popen([CORE], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    @classmethod
    def tearDownClass(cls):
        cls.core.stdin.close()
        cls.core.stdout.close()
        cls.core.wait()

    def compare(self, schedules):
        """`schedules`: by name."""
        theirs = iter(run([etcd()], [step for schedule in schedules.values() for step in schedule.steps]))
        for name, schedule in schedules.items():
            answers = [next(theirs) for _ in schedule.steps]
            if difference(schedule.steps, schedule.answers, answers):
                steps = shortest(schedule.steps, [CORE])
                self.fail(f"{name} ends differently:\n{conversation(steps, run([CORE], steps), run([etcd()], steps))}")
        print(f"{len(schedules)} schedules, {sum(len(schedule.steps) for schedule in schedules.values())} steps agree")

    def test_hard_schedules(self):
        for replicas, voters, happens, variants in HARD:
            with self.subTest(happens.__name__):
                schedules = {}
                for variant in variants:
                    schedule = schedules[f"{happens.__name__}{variant}"] = Schedule(self.core, replicas, voters)
                    happens(schedule, *variant)
                    settle(schedule)
                    self.assertTrue(schedule.leader)
                self.compare(schedules)

    def test_random_schedules(self):
        self.compare({f"PTWOP_SEED={seed} PTWOP_SCHEDULES=1": random_schedule(self.core, seed) for seed in range(SEED, SEED + SCHEDULES)})

    def test_deliberate_bugs_differ(self):
        schedules = [random_schedule(self.core, seed) for seed in range(1, 101)]
        theirs = [run([etcd()], schedule.steps) for schedule in schedules]
        for bug in BUGS:
            with self.subTest(bug):
                self.assertTrue(
                    any(
                        difference(schedule.steps, run([CORE, "--mutant", bug], schedule.steps), answers)
                        for schedule, answers in zip(schedules, theirs)
                    )
                )
