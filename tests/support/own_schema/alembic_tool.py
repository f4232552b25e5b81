"""Runs Alembic with its stock env.py on the channel `shop`: `alembic_tool.py STYLE STEP...`.

Each STEP is the body of one revision. STYLE is `stock`, `pool` for SQLAlchemy's default pool, or `transactional` for transactional DDL.
"""

import pathlib
import sys
import tempfile
import textwrap

import sqlalchemy
from alembic import command, config

REVISION = """
from alembic import op
from sqlalchemy import *
revision, down_revision = {revision!r}, {previous!r}
def upgrade():
{body}
"""
STYLES = {
    "stock": ("", ""),
    "pool": ("poolclass=pool.NullPool,", ""),
    "transactional": ("connection=connection,", "connection=connection, transactional_ddl=True,"),
}

sqlalchemy.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")
style, *steps = sys.argv[1:]
with tempfile.TemporaryDirectory() as name:
    folder = pathlib.Path(name)
    command.init(config.Config(folder / "alembic.ini"), str(folder / "app"))
    env = (folder / "app/env.py").read_text()
    assert STYLES[style][0] in env
    (folder / "app/env.py").write_text(env.replace(*STYLES[style]))
    for number, body in enumerate(steps):
        text = REVISION.format(revision=f"v{number + 1}", previous=f"v{number}" if number else None, body=textwrap.indent(body, "    "))
        (folder / f"app/versions/v{number + 1}.py").write_text(text)
    settings = config.Config(folder / "alembic.ini")
    settings.set_main_option("sqlalchemy.url", "sqlite+ptwop:///shop?migration=true")
    command.upgrade(settings, "head")
