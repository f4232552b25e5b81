"""A few seeds of the suite `live mirror_model`, and its fixed situations.

Run it when you change `rpc-schema/typescript`.
"""

import unittest

import mirror_model_test
from slow import slow


class Quick(mirror_model_test.Case):
    @slow
    def test_seeds(self):
        self.model("1", "12")

    def test_scenes(self):
        self.model("scenes")


if __name__ == "__main__":
    unittest.main()
