"""Four devices write duplicates, settle conflicts and sync in random order. Every value that a user wrote is shown, is listed in
`ptwop_conflicts`, or was replaced or deleted by a user who could see it. The values of `INSERT OR IGNORE` are exempt.

All devices also end with the same rows and conflicts, a device reads back its `REPLACE`, and a `DELETE` leaves no matching row and
reveals no duplicate. Keys, references and names repeat, so only the values of the other columns are traced.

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
from unseen.shop import TABLES, Conflict
from unseen.steps import Delete, Insert, Replace, Settle, Sync, Update

FIXED_SEEDS = range(40)
FIRST_SEED = int(os.environ.get("PTWOP_SEED", "1000"))
SEEDS = int(os.environ.get("PTWOP_SEEDS", "200"))
CUSTOMER = TABLES["customer"]
BOB = {"id": 1, "email": "bob", "city": "Rome", "phone": "phone1", "remark": "remark2"}
DUPLICATE = BOB | {"id": 2, "phone": "phone3", "remark": "remark4"}
REPLACEMENT = BOB | {"id": 3, "phone": "phone5", "remark": "remark6"}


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

    def restore_edited_duplicate(self, column, value, *steps):
        """Device 0 removes the hidden duplicate while device 1 changes its unique value. After `steps`, it restores one listed value."""
        setup = [
            Insert(0, CUSTOMER, BOB),
            Insert(1, CUSTOMER, DUPLICATE),
            Sync(1, 0),
            Replace(0, CUSTOMER, REPLACEMENT),
            Update(1, CUSTOMER, {"id": 2}, {"email": "rob"}),
            Sync(1, 0),
        ]
        restore = Settle(0, CUSTOMER, Conflict("value", "customer", 2, column, value, "row deleted", None), "restore")
        history = play_steps(self.fleet, [*setup, *steps, restore])
        self.assertEqual(history.faults, [])
        return history

    def test_a_restored_duplicate_spares_the_row_that_has_its_former_value(self):
        for column, value in (("email", "rob"), ("email", "bob"), ("phone", "phone3")):
            with self.subTest(value):
                view = self.restore_edited_duplicate(column, value).final_views[0]
                self.assertEqual(view.rows["customer"], [DUPLICATE | {"email": "rob"}, REPLACEMENT])
                self.assertEqual(view.conflicts, [])

    def test_a_restored_duplicate_does_not_replace_a_row_that_has_its_edited_value(self):
        rob = {"id": 4, "email": "rob", "city": "Oslo", "phone": "phone7", "remark": "remark8"}
        history = self.restore_edited_duplicate("phone", "phone3", Insert(0, CUSTOMER, rob))
        self.assertIn("Change the row that is in its way", history.describe())
        self.assertEqual(history.final_views[0].rows["customer"], [REPLACEMENT, rob])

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
