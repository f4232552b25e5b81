"""Encryption at rest: data folders, backups and logs contain no plain data.

Run it when you change `store/backup`, `ipld/car`, `app/identity_file`, `engine/blocks/verify`.
"""

import contextlib
import json
import unittest

import fixtures
from daemon import RpcError, wait_until
from fixtures import Trio, identity, share, wait_for

MARKER = "Schmetterling"
BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


def in_bytes(base58):
    """What a peer id or a key's text stands for: kept in a file it would be these bytes."""
    number = 0
    for letter in base58:
        number = number * 58 + BASE58.index(letter)
    return number.to_bytes((number.bit_length() + 7) // 8, "big")


class Rest(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.trio = Trio()
        self.stack.callback(self.trio.close)
        debug = ["--log-level", "debug"]
        self.own = self.trio.daemon("own", self.trio.k1, extra=debug)
        self.other = self.trio.daemon("other", self.trio.k2, extra=debug)

    def secrets(self):
        """What nobody may find, by what it is: bytes that tell of what own has, and of who other is and where."""
        peer = json.loads(self.trio.k2.rpc("id"))
        did = identity(self.other)
        found = {"marker": MARKER.encode(), "part of it": MARKER[4:].encode(),
                 "other's id": did.encode(), "its key": in_bytes(did.removeprefix("did:key:z"))[2:],
                 "its Kubo's id": peer["ID"].encode(), "that one's key": in_bytes(peer["ID"])[-32:]}
        for address in peer["Addresses"]:
            found[f"address {address}"] = address.split("/p2p/")[0].encode()
        self.assertGreater(len(found), 6)
        found |= {f"{what}, in hex": secret.hex().encode() for what, secret in list(found.items())}
        return found

    @staticmethod
    def search(secrets, *places):
        files = {path: path.read_bytes() for place in places
                 for path in ([place] if place.is_file() else place.rglob("*")) if path.is_file()}
        return [(str(path), what) for path, content in files.items() for what, secret in secrets.items()
                if secret in content]

    def write_all_types(self):
        for kind, method, params in (("kv", "kv.put", {"key": f"{MARKER}-key", "value": f"{MARKER}-value"}),
                                     ("log", "log.add", {"value": [f"{MARKER}-entry"]}),
                                     ("count", "count.add", {"key": f"{MARKER}-counter"})):
            for public in (False, True):
                name = f"{MARKER}-{kind}-{public}"
                share(name, kind, self.own, self.other, public=public)
                at = [one.call(method, channel=name, request=f"{MARKER}-{number}", **params)["at"]
                      for number in range(20) for one in (self.own, self.other)]
                for one in (self.own, self.other):
                    wait_for(one, name, at)

    def go_wrong(self):
        """What is refused is a thing to log."""
        for method, params in (("kv.get", {"channel": MARKER, "key": MARKER}), (MARKER, {}), ("kv.get", {MARKER: 1}),
                               ("channel.join", {"address": MARKER, "name": MARKER}),
                               ("channel.grant", {"channel": f"{MARKER}-kv-False", "id": MARKER, "role": "read"})):
            with contextlib.suppress(RpcError), self.own.connect(validate=False) as connection:
                connection.call(method, **params)
        for line in (f'{{"{MARKER}": }}', f'"{MARKER}"', MARKER, f'{{"jsonrpc": "{MARKER}", "id": {{"{MARKER}": 1}}}}'):
            with self.own.connect(validate=False) as connection:
                connection.send(line.encode() + b"\n")
                self.assertIn(b"error", connection.read_line())
        topic = fixtures.topic_of(self.own.call("channel.info", channel=f"{MARKER}-kv-False")["address"])
        fixtures.publish(self.trio.k2, topic, MARKER.encode())

    def test_nothing_to_grep(self):
        self.write_all_types()
        self.go_wrong()
        secrets = self.secrets()
        known = self.own.call("channel.info", channel=f"{MARKER}-kv-False")["peers"]
        self.assertIn(identity(self.other), [peer["id"] for peer in known])  # there was something to keep
        backup = self.folder / "backup"
        self.own.call("system.backup", to=str(backup))
        places = self.own.data, backup, self.own.log_path
        self.assertEqual(self.search(secrets, *places), [])
        self.own.restart()  # what was in RocksDB's log is in tables now
        self.other.stop()
        self.trio.k2.kill()  # what cannot be reached is a thing to log too
        wait_until(lambda: not json.loads(self.trio.k1.rpc("swarm/peers")).get("Peers"))
        self.own.call("kv.put", channel=f"{MARKER}-kv-False", key="k", value=MARKER)
        self.own.call("system.backup", to=str(backup))
        self.assertEqual(self.search(secrets, *places), [])
        self.trio.k1.kill()
        wait_until(lambda: not fixtures.connected(self.own))
        self.own.stop()
        self.assertEqual(self.search(secrets, *places), [])
        # The search itself finds what is there: each secret, alone in a file.
        for number, secret in enumerate(secrets.values()):
            (self.folder / str(number)).write_bytes(b"x" + secret + b"x")
            self.assertNotEqual(self.search(secrets, self.folder / str(number)), [])


if __name__ == "__main__":
    unittest.main()
