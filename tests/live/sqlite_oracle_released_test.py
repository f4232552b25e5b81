"""No transaction of `live sqlite_oracle` is refused for which 0.5.0 gives SQLite's result.

It takes the same PTWOP_SEED and PTWOP_SEEDS. Run it when you add a refusal to `sql/tables`.
"""

import collections
import contextlib
import os

import fixtures
from daemon import Daemon, RpcError
from older import OlderGoDaemon
from oracle.run import KINDS, Device, Difference, Run, assert_same, with_daemons

FIRST_SEED = int(os.environ.get("PTWOP_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("PTWOP_SEEDS", "200")))
TIME_LIMIT_S = 7200


def commits(device, transaction):
    tx = device.begin(transaction.is_migration, "own")
    try:
        for sql in transaction.statements:
            # SQLite has failed on some statements of an ordinary transaction too.
            with contextlib.suppress(*[] if transaction.is_upgrade else [RpcError]):
                device.run(sql, tx)
        device.commit(tx)
    except RpcError:
        device.roll_back(tx)
        return False
    return True


def is_right(device, transaction):
    """Ignores the order of keys, which 0.5.0 always gets wrong."""
    try:
        both = (device.rows(transaction.query), transaction.expected)
        assert_same("", *([row for row in rows if not row[0].startswith("order of")] for rows in both))
    except (Difference, RpcError):
        return False
    return True


def outcome(device, earlier, refused):
    """Returns what the device does with a refused transaction, after the earlier ones."""
    if not all(commits(device, one) for one in earlier) or (earlier and not is_right(device, earlier[-1])):
        return "has failed earlier"
    if not commits(device, refused):
        return "refuses it too"
    return "is right" if is_right(device, refused) else "is wrong"


class Refusals(fixtures.FolderCase):
    def test_the_release_refuses_them_too_or_is_wrong(self):
        counts = collections.Counter()
        for seed, (*current, old) in with_daemons(SEEDS, self.folder, (Daemon, Daemon, OlderGoDaemon)):
            run = Run(seed, "own", current, self.folder / "nodes.car")
            run.run()
            for at, transaction in enumerate(run.transactions):
                if not transaction.refusal:
                    continue
                device = Device(old, f"old{seed}-{at}")
                old.call("channel.create", name=device.channel, **KINDS["own"])
                result = outcome(device, [one for one in run.transactions[:at] if one.is_committed], transaction)
                device.leave()
                counts[result] += 1
                with self.subTest(seed=seed):
                    self.assertNotEqual(result, "is right", "\n".join(run.script))
        print("0.5.0", dict(counts))
        self.assertGreater(counts["refuses it too"] + counts["is wrong"], 0)
