"""Runs random SQL programs on plain SQLite and on a channel, and compares the results (live/sqlite_oracle_test.py)."""
