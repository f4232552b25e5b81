"""Plays upgrades of an app on four devices, and compares the result with plain SQLite (live/tables/upgrade_histories_test.py).

shapes     the kinds of migration
app        the three versions of an app that has one of them
devices    four daemons that run the app on one channel
histories  the random order in which the devices write, sync and upgrade
recorded   histories that old releases have begun
scoring    the specification, and a verdict on each row
checks     what must hold for every history
report     the command line, which prints the counts or replays a history
case       the base class of the suites
"""
