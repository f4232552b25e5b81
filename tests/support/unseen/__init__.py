"""Plays users' writes on four devices, and finds values that vanish unseen (live/tables/conflict_histories_test.py)."""
