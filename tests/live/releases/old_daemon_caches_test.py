"""The caches work with a daemon of the previous release, which refuses the parameter `stale`.

Run it when you change `rpc-schema/python/ptwop/breaker.py`, `rpc-schema/typescript/adapters/breaker.js`.
"""

import unittest

import fixtures
from caches import check_caches
from older import PreviousDaemon

TIME_LIMIT_S = 3600  # The release may have to be built.


class Caches(fixtures.FolderCase):
    def test_they_repeat_a_call_without_stale(self):
        old = self.stack.enter_context(PreviousDaemon(self.folder / "old"))
        old.call("channel.create", name="cache", type="kv")
        check_caches(self, old, "cache")


if __name__ == "__main__":
    unittest.main()
