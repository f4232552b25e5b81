"""Other users of the machine: who may connect, and what each may call. Needs root.

Run it when you change `rpc`, `types`.
"""

import json
import os
import select
import unittest

import fixtures
from daemon import PATIENCE_S, Daemon, RpcError, wait_until

READER, WRITER, OTHER = 51001, 51002, 51003
GROUP, WRITERS = 52000, 52001  # the socket's folder's, and one that a rule names
NOT_PERMITTED = -32003


class Clients(fixtures.FolderCase):
    def setUp(self):
        fixtures.needs_root("only root can be somebody else")
        super().setUp()
        self.folder.chmod(0o711)  # the way to the socket's folder
        self.daemon = Daemon(self.folder / "d")
        self.stack.callback(self.daemon.kill)
        os.chown(self.daemon.folder, -1, GROUP)
        self.daemon.folder.chmod(0o750)
        self.file = self.folder / "own.toml"
        self.daemon.extra = ["--config", self.file]

    def start(self, *rules):
        self.file.write_text(f"clients = {json.dumps(rules)}\n" if rules else "")
        self.daemon.start()
        self.daemon.call("channel.create", name="kv", type="kv")
        return self.daemon

    def connect_as(self, uid, groups):
        """A connection of another user: the kernel notes whose it is when it is made."""
        before = os.getgroups()
        os.setgroups(groups)
        os.setegid(uid)
        os.seteuid(uid)
        try:
            return self.daemon.connect(validate=False)
        finally:
            os.seteuid(0)
            os.setegid(0)
            os.setgroups(before)

    @staticmethod
    def hear(connection, *calls):
        """For each (method, params) "ok" or the error's code; or that the connection was refused."""
        said = []
        for method, params in calls:
            try:
                connection.call(method, **params)
                said.append("ok")
            except RpcError as error:
                said.append(error.code)
            except KeyError:  # the refusal of a connection bears no id
                return "refused"
        return said

    def as_user(self, uid, groups, *calls):
        try:
            with self.connect_as(uid, groups) as connection:
                return self.hear(connection, *calls)
        except OSError as error:
            return type(error).__name__

    READ, WRITE = ("kv.list", {"channel": "kv"}), ("kv.put", {"channel": "kv", "key": "k", "value": 1})
    ADMIN = ("channel.create", {"name": "other", "type": "kv"})
    STOP = ("system.stop", {})

    def test_roles(self):
        daemon = self.start(f"uid:{READER}=read", f"gid:{WRITERS}=write")
        calls = [self.READ, self.WRITE, self.ADMIN, self.STOP]
        self.assertEqual(self.as_user(READER, [GROUP, WRITERS], *calls), ["ok"] + [NOT_PERMITTED] * 3)
        self.assertEqual(daemon.call("kv.list", channel="kv")["entries"], [])
        self.assertEqual(self.as_user(WRITER, [GROUP, WRITERS], *calls), ["ok", "ok"] + [NOT_PERMITTED] * 2)
        self.assertEqual(daemon.call("kv.get", channel="kv", key="k")["value"], 1)
        self.assertEqual(self.as_user(OTHER, [GROUP], self.READ), "refused")  # the folder lets it in, no rule does
        self.assertEqual(self.as_user(WRITER, [WRITERS], self.READ), "PermissionError")  # a rule, but not the folder
        # The daemon's own user goes on as before, and nothing of all this stopped the daemon.
        self.assertEqual(daemon.call("system.info")["role"], "admin")
        daemon.call(self.ADMIN[0], **self.ADMIN[1])

    def test_admin(self):
        daemon = self.start(f"uid:{OTHER}=admin")
        self.assertEqual(self.as_user(OTHER, [GROUP], self.READ, self.WRITE, self.ADMIN, self.STOP), ["ok"] * 4)
        self.assertEqual(daemon.process.wait(PATIENCE_S), 0)

    def test_without_rules_the_group_is_as_the_daemon_itself(self):
        self.start()
        self.assertEqual(self.as_user(OTHER, [GROUP], self.READ, self.WRITE, self.ADMIN), ["ok"] * 3)
        self.assertEqual(self.as_user(OTHER, [], self.READ), "PermissionError")

    def test_rules_are_read_again(self):
        daemon = self.start(f"uid:{READER}=read")
        self.assertEqual(self.as_user(READER, [GROUP], self.WRITE), [NOT_PERMITTED])
        self.file.write_text(f'clients = ["uid:{READER}=write"]\n')
        daemon.process.send_signal(1)
        wait_until(lambda: "reloaded" in daemon.log_path.read_text())
        self.assertEqual(self.as_user(READER, [GROUP], self.WRITE), ["ok"])
        self.file.write_text('clients = ["uid:alice=write"]\n')
        daemon.process.send_signal(1)
        wait_until(lambda: "uid:alice" in daemon.log_path.read_text())
        self.assertEqual(self.as_user(READER, [GROUP], self.WRITE), ["ok"])

    def test_new_rules_count_for_open_connections(self):
        daemon = self.start(f"uid:{READER}=read", f"uid:{WRITER}=write", f"uid:{OTHER}=read")
        reader, writer, other = (self.stack.enter_context(self.connect_as(uid, [GROUP]))
                                 for uid in (READER, WRITER, OTHER))
        self.assertEqual([self.hear(one, self.READ, self.WRITE) for one in (reader, writer, other)],
                         [["ok", NOT_PERMITTED], ["ok", "ok"], ["ok", NOT_PERMITTED]])
        self.file.write_text(f'clients = ["uid:{READER}=write", "uid:{WRITER}=read"]\n')
        daemon.process.send_signal(1)
        wait_until(lambda: "reloaded" in daemon.log_path.read_text())
        self.assertEqual([self.hear(one, self.READ, self.WRITE) for one in (reader, writer)],
                         [["ok", "ok"], ["ok", NOT_PERMITTED]])
        self.assertEqual(other.read_reply()["error"]["code"], NOT_PERMITTED)
        self.assertIsNone(other.read_line())
        self.assertEqual(daemon.call("system.info")["role"], "admin")

    def test_who_loses_its_role_in_the_midst_of_a_batch(self):
        daemon = self.start(f"uid:{READER}=read")
        daemon.pipeline([("kv.put", {"channel": "kv", "key": str(key), "value": "x" * 4000}) for key in range(200)])
        batch = [{"jsonrpc": "2.0", "id": number, "method": "kv.list", "params": {"channel": "kv", "limit": 1000}}
                 for number in range(100)]
        with self.connect_as(READER, [GROUP]) as reader:
            reader.send(json.dumps(batch).encode() + b"\n")  # more than the daemon keeps for who does not read
            self.assertTrue(select.select([reader.socket], [], [], 10)[0])  # its first answers are there
            self.file.write_text(f'clients = ["uid:{OTHER}=read"]\n')
            daemon.process.send_signal(1)
            wait_until(lambda: "reloaded" in daemon.log_path.read_text())
            answers, refusal = reader.read_reply(), reader.read_reply()
            self.assertTrue(0 < len(answers) < 100, len(answers))
            self.assertEqual(refusal["error"]["code"], NOT_PERMITTED)
            self.assertIsNone(reader.read_line())
        self.assertEqual(daemon.call("kv.get", channel="kv", key="7")["value"], "x" * 4000)

    def test_a_rule_without_a_way_in_is_said(self):
        self.daemon.folder.chmod(0o700)
        self.start(f"uid:{READER}=read")
        self.assertRegex(self.daemon.log_path.read_text(), "clients.*0750")
        self.assertEqual(self.as_user(READER, [GROUP], self.READ), "PermissionError")
        self.daemon.folder.chmod(0o750)
        self.daemon.process.send_signal(1)
        wait_until(lambda: "reloaded" in self.daemon.log_path.read_text())
        self.assertEqual(self.as_user(READER, [GROUP], self.READ, self.WRITE), ["ok", NOT_PERMITTED])


if __name__ == "__main__":
    unittest.main()
