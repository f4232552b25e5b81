"""Random programs of an app give SQLite's results or are refused, with `schema=own`, a shared schema and in a `sql` channel.

PTWOP_SEEDS sets the number of programs for each, and PTWOP_SEED the first one. A failure prints the program.

Run it when you change `sql/tables` or `sql/sqlite`.
"""

import collections
import os

import fixtures
from oracle.run import KINDS, Difference, Run, with_daemons
from slow import SHORT

FIRST_SEED = int(os.environ.get("PTWOP_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("PTWOP_SEEDS", 6 if SHORT else 40)))
TIME_LIMIT_S = 7200
# The only refusals that the manual allows for these programs, by a part of their message.
REASONS = {
    "without a DELETE statement": "a migration loses rows in a rebuild",
    "cannot change the primary key": "a migration changes the key of a table that has rows",
    "generated keys are not 1, 2, 3": "a migration assumes a generated key",
}


class Oracle(fixtures.FolderCase):
    def compare(self, kind):
        counts = collections.Counter()
        for seed, connections in with_daemons(SEEDS, self.folder):
            with self.subTest(seed=seed):
                run = Run(seed, kind, connections, self.folder / "nodes.car")
                try:
                    run.run()
                except Difference as error:
                    self.fail(error)
                counts["transactions"] += len(run.transactions)
                counts["committed"] += sum(transaction.is_committed for transaction in run.transactions)
                for refusal in filter(None, (transaction.refusal for transaction in run.transactions)):
                    reasons = [reason for text, reason in REASONS.items() if text in refusal and kind == "own"]
                    self.assertTrue(reasons, "\n".join([*run.script, f"an unexpected refusal: {refusal}"]))
                    counts[f"refused because {reasons[0]}"] += 1
        print(KINDS[kind], dict(counts))
        self.assertGreater(counts["committed"], counts["transactions"] / 2)

    def test_a_schema_for_each_device(self):
        self.compare("own")

    def test_a_shared_schema(self):
        self.compare("shared")

    def test_a_sql_channel(self):
        self.compare("sql")
