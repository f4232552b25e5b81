"""Devices that share the channel `shop` with `schema=own`. They have no Kubo, and exchange files."""

import os
import subprocess

import fixtures
from daemon import PATIENCE_S, REPO, Daemon


class DevicesCase(fixtures.FolderCase):
    def setUp(self) -> None:
        super().setUp()
        self.till = self.stack.enter_context(Daemon(self.folder / "till"))
        self.till.call("channel.create", name="shop", type="tables", schema="own")

    def device(self, name: str, role: str = "write") -> Daemon:
        """A new member that has all that the till has."""
        daemon = self.stack.enter_context(Daemon(self.folder / name))
        self.till.call("channel.grant", channel="shop", id=fixtures.identity(daemon), role=role)
        self.carry(self.till, daemon)
        return daemon

    def carry(self, source: Daemon, target: Daemon) -> None:
        at = source.call("channel.clock", channel="shop")["at"]  # First, because a daemon merges duplicates at any time.
        source.call("channel.export", channel="shop", to=str(self.folder / "file.car"))
        target.call("channel.import", name="shop", **{"from": str(self.folder / "file.car")})
        fixtures.wait_for(target, "shop", at)

    def sync(self, other: Daemon) -> None:
        self.carry(other, self.till)
        self.carry(self.till, other)

    def write(self, daemon: Daemon, *statements: str) -> None:
        daemon.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements])

    def rows(self, daemon: Daemon, sql: str, channel: str = "shop") -> list:
        return daemon.call("sql.query", channel=channel, sql=sql, timeout_ms=60_000)["rows"]

    def columns(self, table: str) -> list:
        return [name for (name,) in self.rows(self.till, f"SELECT name FROM pragma_table_info('{table}')")]

    def environment(self, daemon: Daemon, **more: str) -> dict:
        client = {"PYTHONPATH": str(REPO / "rpc-schema/python"), "PYTHONDONTWRITEBYTECODE": "1"}
        return {"PATH": os.environ["PATH"], "PTWOP_SOCKET": str(daemon.socket_path), **client, **more}

    def run_program(self, daemon: Daemon, *command: object, fails: bool = False, **environment: str) -> str:
        """Returns its output, including standard error."""
        done = subprocess.run(
            list(map(str, command)),
            env=self.environment(daemon, **environment),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=PATIENCE_S,
        )
        self.assertEqual(bool(done.returncode), fails, done.stdout)
        return done.stdout
