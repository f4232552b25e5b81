"""`query.run` and `sql.query` over all partitions return what plain SQLite returns, for random data and queries.

PTWOP_SEEDS sets the number of data sets, of 1,700 queries each, and PTWOP_SEED the first one.

Run it when you change `query`.
"""

import contextlib
import os

from fixtures import OfflineCase
from random_queries import PARTITIONS, World, all_partitions, query_run
from slow import SHORT

FIRST_SEED, SEEDS = int(os.environ.get("PTWOP_SEED", "1")), int(os.environ.get("PTWOP_SEEDS", 1 if SHORT else 2))


class RandomQueries(OfflineCase):
    def test_results_equal_those_of_sqlite(self):
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            with (
                self.subTest(seed=seed),
                self.daemon.connect(validate=False) as connection,
                contextlib.closing(World(seed, connection)) as world,
            ):
                world.add_channels()
                for name in (f"one{seed}", f"many{seed}"):
                    connection.call("channel.create", name=name, type="sql")
                world.add_database(f"one{seed}", PARTITIONS[:1])
                partitioned = world.add_database(f"many{seed}", PARTITIONS)
                world.compare(self, world.channels, 700, query_run(connection))
                world.compare_pages(self, 700, query_run(connection))
                world.compare(self, world.channels * 2 + world.tables, 250, query_run(connection))
                world.compare(self, partitioned, 50, all_partitions(connection, f"many{seed}"))
                for channel in connection.call("channel.list")["channels"]:
                    connection.call("channel.leave", channel=channel["name"])
