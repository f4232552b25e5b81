"""Runs random SQL programs on plain SQLite and on a channel, and compares the results (live/tables/sqlite_oracle_test.py)."""
