"""A test that needs an old commit cannot be skipped unnoticed in CI, and the quick check builds no released daemon."""

import os
import unittest
from unittest import mock

import fixtures
import older

MISSING = "0" * 40


class OldCommits(fixtures.FolderCase):
    def outcome_of_a_missing_commit(self, ci):
        """Catches both kinds, because a SkipTest that escapes would skip this test too."""
        with mock.patch.dict(os.environ, CI=ci), self.assertRaisesRegex((unittest.SkipTest, AssertionError), MISSING) as caught:
            older.extract(MISSING, self.folder)
        return type(caught.exception)

    def test_a_missing_commit_fails_in_ci(self):
        self.assertIs(self.outcome_of_a_missing_commit("true"), AssertionError)

    def test_a_missing_commit_is_skipped_elsewhere(self):
        self.assertIs(self.outcome_of_a_missing_commit(""), unittest.SkipTest)

    def test_a_short_form_gets_no_released_daemon(self):
        with mock.patch.object(older, "SHORT", True):
            self.assertRaisesRegex(AssertionError, "@slow", older.PreviousDaemon, self.folder)
