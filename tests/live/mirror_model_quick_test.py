"""A few seeds of the suite `live mirror_model`."""

import unittest

import mirror_model_test


class Quick(mirror_model_test.Case):
    def test_seeds(self):
        self.model("1", "12")


if __name__ == "__main__":
    unittest.main()
