"""Runs one seed's program on plain SQLite and on a channel."""

import base64
import collections
import contextlib
import dataclasses
import random
import re
import sqlite3
import tempfile

from daemon import Daemon, RpcError

from .migrations import Migrations
from .model import KEY_STEP, description

KINDS = {"own": {"type": "tables", "schema": "own"}, "shared": {"type": "tables"}, "sql": {"type": "sql"}}
TRANSACTIONS, SEEDS_PER_DAEMON = 16, 20
WAIT = {"timeout_ms": 120_000}


class Difference(Exception):
    pass


class Refusal(Exception):
    """The channel has refused what SQLite accepts."""


@dataclasses.dataclass
class Transaction:
    is_upgrade: bool  # It changes the schema, and ends at its first error.
    is_migration: bool
    statements: list = dataclasses.field(default_factory=list)
    is_committed: bool = False
    refusal: str = ""


class Device:
    def __init__(self, connection, channel):
        self.connection, self.channel = connection, channel
        self.session = {}

    def call(self, method, **params):
        return self.connection.call(method, channel=self.channel, **params)

    def rows(self, sql):
        return self.call("sql.query", sql=sql, limit=100_000, **WAIT)["rows"]

    def begin(self, is_migration, kind):
        self.session.pop("legacy_alter_table", None)
        self.session["foreign_keys"] = not is_migration
        return self.call("sql.begin", migration=is_migration and kind == "own", immediate=True, wait_ms=120_000)["tx"]

    def commit(self, tx):
        self.connection.call("sql.commit", tx=tx, **WAIT)

    def roll_back(self, tx):
        with contextlib.suppress(RpcError):  # An error may have ended it.
            self.connection.call("sql.rollback", tx=tx)

    def purge(self) -> bool:
        """Returns False if dropped columns or tables have kept their values."""
        try:
            self.call("channel.purge", **WAIT)
        except RpcError as error:
            if error.data.get("causes") != ["dropped"]:
                raise
            return False
        return True

    def leave(self):
        with contextlib.suppress(RpcError):  # It may never have joined.
            self.call("channel.leave", force=True)

    def run(self, sql, tx):
        response = self.call("sql.exec", statements=[{"sql": sql}], tx=tx, session=self.session, **WAIT)
        self.session = response["session"]
        return response["results"][0]

    def receive(self, other, file):
        other.call("channel.export", to=str(file))
        self.connection.call("channel.import", name=self.channel, **{"from": str(file)})
        self.call("channel.wait", at=other.call("channel.clock")["at"], **WAIT)


def with_daemons(seeds, folder):
    """Yields each seed with connections to two daemons. They are replaced at times, because hundreds of left channels slow them down."""
    for first in range(0, len(seeds), SEEDS_PER_DAEMON):
        with contextlib.ExitStack() as stack:
            folders = [stack.enter_context(tempfile.TemporaryDirectory(dir=folder)) for _ in range(2)]
            daemons = [stack.enter_context(Daemon(its)) for its in folders]
            connections = [stack.enter_context(daemon.connect(validate=False)) for daemon in daemons]
            for seed in seeds[first : first + SEEDS_PER_DAEMON]:
                yield seed, connections


def decoded(value):
    """JSON carries text that is not UTF-8 as bytes."""
    return base64.b64decode(value["/"]["bytes"] + "==").decode(errors="backslashreplace") if isinstance(value, dict) else value


def assert_same(what, ours, theirs):
    ours, theirs = (collections.Counter(tuple(map(decoded, row)) for row in rows) for rows in (ours, theirs))
    if ours != theirs:
        raise Difference(f"{what}\n  only in the channel: {list(ours - theirs)}\n  only in SQLite: {list(theirs - ours)}")


def without_update_triggers(_action, _first, _second, _database, trigger):
    return sqlite3.SQLITE_IGNORE if (trigger or "").startswith("updated") else sqlite3.SQLITE_OK


class Run:
    def __init__(self, seed, kind, connections, file):
        self.kind, self.file = kind, file
        self.first, self.second = (Device(connection, f"{kind}{seed}") for connection in connections)
        self.plain = sqlite3.connect(":memory:", isolation_level=None, cached_statements=0)
        self.plain.text_factory = lambda text: text.decode(errors="backslashreplace")
        self.app = Migrations(random.Random(f"{kind}{seed}"), self.read, kind)
        self.script, self.transactions = [], []
        self.keys_in_use, self.used_keys = set(), set()
        self.has_converted_offline = False

    def read(self, sql):
        return self.plain.execute(sql).fetchall()

    def compare_statement(self, sql, tx, is_migration):
        """Returns whether the statement has succeeded."""
        self.script.append(sql + ";")
        expected = ours = None
        try:
            expected = self.read(sql)
        except sqlite3.Error as error:
            failure = str(error)
            self.script.append(f"-- {failure}")
        try:
            ours = self.first.run(sql, tx)
        except RpcError as error:
            if expected is not None or failure.split()[0] not in error.message:
                raise Refusal(error.message) from error
            if bool(error.data.get("rolled_back")) == self.plain.in_transaction:
                raise Difference("only one of the transactions has ended") from error
            self.first.session["changes"] = self.read("SELECT changes()")[0][0]
            return False
        if expected is None:
            if is_migration and self.kind == "own" and failure.startswith("UNIQUE") and " VALUES " in sql:
                return False  # A default row gives way to a user's row. The manual lists that difference.
            raise Difference("the statement fails only in SQLite")
        assert_same("the statement's rows", ours.get("rows", []), expected)
        if sql.startswith(("INSERT", "UPDATE", "DELETE")) and not is_migration:
            assert_same("the number of changes", [[ours["changed"]]], self.read("SELECT changes()"))
        return True

    def compare_transaction(self, transaction, tx):
        """Returns whether both have committed it."""
        is_upgrade, is_migration = transaction.is_upgrade, transaction.is_migration
        for sql in self.app.migration() if is_migration else self.app.additions() if is_upgrade else self.app.transaction():
            transaction.statements.append(sql)
            if (not self.compare_statement(sql, tx, is_migration) and is_upgrade) or not self.plain.in_transaction:
                return False
        failure = None
        try:
            self.first.commit(tx)
        except RpcError as error:
            if "FOREIGN KEY" not in error.message:
                raise Refusal(error.message) from error
            failure = error
        try:
            self.plain.execute("COMMIT")
        except sqlite3.Error as error:
            if failure:
                return False
            raise Difference(f"the commit fails only in SQLite: {error}") from error
        if failure:
            raise Difference(f"the commit fails only in the channel: {failure.message}")
        return True

    def transact(self, is_upgrade, is_migration):
        is_own = is_migration and self.kind == "own"
        self.script.append("BEGIN; -- a migration" if is_migration else "BEGIN;")
        self.plain.execute(f"PRAGMA foreign_keys = {not is_migration}")
        self.plain.execute("PRAGMA legacy_alter_table = OFF")
        self.plain.set_authorizer(without_update_triggers if is_own else None)
        self.plain.execute("BEGIN")
        transaction, tx = Transaction(is_upgrade, is_migration), self.first.begin(is_migration, self.kind)
        saved, session = self.app.saved() if is_upgrade else None, dict(self.first.session)
        try:
            transaction.is_committed = self.compare_transaction(transaction, tx)
        except Refusal as error:
            transaction.refusal = str(error)
        self.transactions.append(transaction)
        self.script.append("COMMIT;" if transaction.is_committed else f"ROLLBACK; -- {transaction.refusal}")
        if not transaction.is_committed:
            self.plain.rollback()
            self.first.roll_back(tx)
            if is_upgrade:
                self.app.restore(saved)
                self.plain.execute("PRAGMA writable_schema = RESET")  # SQLite 3.40 would keep FTS5's new settings.
        self.compare_tables("after the transaction", self.first)
        self.check_keys()
        if transaction.is_committed and transaction.statements and is_upgrade and self.kind == "own":
            self.repeat_upgrade(transaction, session)

    def repeat_upgrade(self, transaction, session):
        """The second device has all earlier rows, and at times the results of this migration too."""
        # A late migration also gives defaults to the newer rows that it finds, and fires triggers for them, as the manual says.
        finds_rows = re.search(
            r" SELECT n \+ | IS NULL|;(UPDATE|DELETE) .*;INSERT|;DROP TABLE .*;INSERT OR IGNORE",
            ";" + ";".join(transaction.statements),
        )
        if (self.app.chance(60) and not finds_rows) or not transaction.is_migration:
            self.second.receive(self.first, self.file)
        elif any(sql.startswith(("UPDATE", "DELETE", "REPLACE", "INSERT OR REPLACE")) for sql in transaction.statements):
            self.has_converted_offline = True
        statements = [{"sql": sql} for sql in transaction.statements]
        try:
            self.second.call("sql.exec", statements=statements, migration=transaction.is_migration, session=session, **WAIT)
        except RpcError as error:
            raise Difference(f"the migration fails on the second device: {error.message}") from error

    def compare_tables(self, when, device):
        query = description(self.app.tables, self.kind)
        assert_same(when, device.rows(query), self.read(query))

    def check_keys(self):
        """With AUTOINCREMENT, a generated key never returns."""
        queries = [
            f"SELECT '{one.name}', id FROM {one.name} WHERE id % {KEY_STEP}" for one in self.app.tables if one.key == "autoincrement"
        ]
        keys = set(map(tuple, self.first.rows(" UNION ALL ".join(queries)))) if queries and self.kind != "sql" else set()
        self.used_keys = {key for key in self.used_keys if any(f"'{key[0]}'" in query for query in queries)}
        if reused := (keys - self.keys_in_use) & self.used_keys:
            raise Difference(f"keys are used again despite AUTOINCREMENT: {reused}")
        self.keys_in_use = keys
        self.used_keys |= keys

    def check_conflicts(self):
        """Only what the second device has converted without a sync may lose, to the first one's later writes."""
        loser = self.second.connection.call("identity.show")["id"] if self.has_converted_offline else None
        conflicts = self.second.rows("SELECT kind, writer, * FROM ptwop_conflicts WHERE kind != 'foreign_key'")
        assert_same("conflicts", [row for row in conflicts if row[:2] != ["value", loser]], [])

    def run(self):
        """Raises Difference, with the program in its text."""
        has_replica = self.kind != "sql"  # Those of a `sql` channel copy its pages.
        self.first.connection.call("channel.create", name=self.first.channel, **KINDS[self.kind])
        try:
            if has_replica:
                self.first.call("channel.grant", id=self.second.connection.call("identity.show")["id"], role="write")
            for _ in range(TRANSACTIONS):
                is_migration = not self.app.tables or self.app.chance(25)
                if is_migration and self.kind == "own":
                    self.second.receive(self.first, self.file)
                self.transact(is_migration or self.app.chance(8), is_migration)
            if has_replica:
                self.second.receive(self.first, self.file)
                self.compare_tables("on the second device", self.second)
                self.check_conflicts()
                is_erased = self.first.purge()
                self.compare_tables("after the tables were built again", self.first)
                if not is_erased:
                    self.first.call("channel.purge", dropped=True, **WAIT)
                    self.compare_tables("after the dropped columns and tables were erased", self.first)
        except (Difference, RpcError) as error:
            raise Difference("\n".join([*self.script, str(error)])) from None
        finally:
            self.plain.close()
            self.first.leave()
            self.second.leave()
