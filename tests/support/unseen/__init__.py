"""Plays users' writes on four devices, and finds values that vanish unseen (live/unseen_histories_test.py)."""
