"""Runs playhouse.migrate on the channel `shop`: `peewee_tool.py STEP...`. `user_version` counts the steps that have run."""

import sys

import peewee
from playhouse import migrate
from ptwop.peewee import Database

db = Database("shop")
names = {**vars(peewee), "db": db, "migrate": migrate.migrate, "m": migrate.SqliteMigrator(db)}
with db.migration():
    for step in sys.argv[1 + db.user_version :]:
        exec(step, names)
        db.user_version += 1
