"""Four devices write duplicates, settle conflicts and sync in random order. Every value that a user wrote is shown, is listed in
`ptwop_conflicts`, or was replaced or deleted by a user who could see it. The values of `INSERT OR IGNORE` are exempt.

All devices also end with the same rows and conflicts, a device reads back its `REPLACE`, and a `DELETE` by another column than the key
leaves no matching row. Keys, references and names repeat, so only the values of the other columns are traced.

PTWOP_SEED sets the first of the further seeds, and PTWOP_SEEDS the number of histories. As a script, it prints the histories that fail, and the
counts of faults by kind. `--help` explains the options, such as `--shorten`:

    PYTHONPATH=tests/support python3 tests/live/tables/conflict_histories_test.py

A daemon moves rows shortly after a local write, so a seed can take another course when it is replayed.

Run it when you change how `sql/tables` merges duplicates, moves references or lists lost values.
"""

import contextlib
import os
import sys
import unittest

from slow import slow
from unseen import report
from unseen.histories import Fault, play_seed, play_steps
from unseen.shop import TABLES
from unseen.steps import Delete, Insert, Replace, Sync, Update

FIXED_SEEDS = range(40)
FIRST_SEED = int(os.environ.get("PTWOP_SEED", "1000"))
SEEDS = int(os.environ.get("PTWOP_SEEDS", "200"))
CUSTOMER = TABLES["customer"]
BOB = {"id": 1, "email": "bob", "city": "Rome", "phone": "phone1", "remark": "remark2"}


def running(sql, statement):
    """Returns `statement`, which now runs other SQL. To the checker, that looks like a faulty daemon."""
    statement.sql = lambda: sql
    return statement


class Histories(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.fleet = report.start_fleet(stack)

    def check_seeds(self, seeds):
        for seed in seeds:
            with self.subTest(seed=seed):
                history = play_seed(self.fleet, seed)
                if history.faults:
                    self.fail(f"\n{history.describe()}\nTo replay: {report.replay_command(seed)}")

    def faults_after(self, statement):
        return play_steps(self.fleet, [Insert(0, CUSTOMER, BOB), Sync(0, 1), statement]).faults

    def test_fixed_seeds(self):
        self.check_seeds(FIXED_SEEDS)

    @slow
    def test_further_seeds(self):
        self.check_seeds(range(FIRST_SEED, FIRST_SEED + SEEDS))

    def test_an_edit_of_a_deleted_row_does_not_replace_a_moved_one(self):
        product, price = TABLES["product"], TABLES["price"]
        steps = [
            Insert(0, product, {"id": 2, "name": "tea"}),
            Insert(1, product, {"id": 1, "name": "tea"}),
            Insert(0, price, {"product": 2, "cents": "a", "note": "b"}),
            Insert(1, price, {"product": 1, "cents": "c", "note": "d"}),
            Sync(1, 2),
            Delete(2, price, {"product": 1}),
            Sync(2, 0),
            Update(1, price, {"product": 1}, {"cents": "e"}),
        ]
        self.assertEqual(play_steps(self.fleet, steps).faults, [])

    def test_checker_finds_a_value_that_no_statement_addressed(self):
        update = running("UPDATE customer SET phone = 'phone3', remark = NULL", Update(1, CUSTOMER, {"id": 1}, {"phone": "phone3"}))
        self.assertEqual(self.faults_after(update), [Fault("lost from customer, written by INSERT", "remark2")])

    def test_checker_finds_statements_without_effect(self):
        cases = {
            "REPLACE is not read back": Replace(1, CUSTOMER, BOB | {"city": "Oslo"}),
            "DELETE leaves a matching row": Delete(1, CUSTOMER, {"email": "bob"}),
        }
        for kind, statement in cases.items():
            with self.subTest(kind):
                faults = self.faults_after(running("DELETE FROM customer WHERE id = 2", statement))
                self.assertEqual([fault.kind for fault in faults], [kind])


if __name__ == "__main__":
    sys.exit(report.main())
