"""The signed form of records: the Python client and the daemon agree with the shared test vectors.

Run it when you change `rpc-schema/python`, the record format.
"""

import base64
import json
import random
import subprocess
import sys
import unittest
import unittest.mock

import record_vectors
from daemon import REPO, wait_until
from fixtures import FolderCase
from kubo_nodes import free_port
from scripted_proxy import ScriptedProxy, replace_answer

sys.path.insert(0, str(REPO / "rpc-schema/python"))
import ptwop  # noqa: E402
from ptwop.values import from_json, to_json  # noqa: E402

VECTORS = json.loads((REPO / "rpc-schema/vectors/records.json").read_text())
ADDRESS = VECTORS["address"]
VALID = [*VECTORS["valid"], *VECTORS["tie"].values()]
AUTHORS = {name: ptwop.Author.from_export(one["export"]) for name, one in VECTORS["authors"].items()}
ALICE = AUTHORS["alice"]


def exact(dag_json):
    """As text, because to Python 1, 1.0 and True are equal."""
    return json.dumps(dag_json, sort_keys=True)


class Vectors(unittest.TestCase):
    def test_cbor2_and_openssl_produce_them(self):
        self.assertEqual(record_vectors.vectors(), VECTORS)

    def test_keys(self):
        for name, one in VECTORS["authors"].items():
            for author in (AUTHORS[name], ptwop.Author(bytes.fromhex(one["seed_hex"]))):
                self.assertEqual((author.did, author.prefix, author.export()), (one["did"], one["prefix"], one["export"]))

    def test_signing(self):
        for one in VALID:
            with self.subTest(one["name"]):
                author = AUTHORS[one["author"]]
                if one.get("deleted"):
                    self.assertEqual(author.sign_deletion(ADDRESS, one["key"], one["time_ms"]), one["record"])
                    continue
                dag_json = json.loads(one["value_json"])
                for value in (dag_json, from_json(dag_json)):
                    self.assertEqual(author.sign(ADDRESS, one["key"], value, one["time_ms"], one.get("expires_ms")), one["record"])

    def test_verifying(self):
        for one in VALID:
            with self.subTest(one["name"]):
                record = ptwop.Record.verify(ADDRESS, one["record"])
                self.assertEqual(
                    (record.key, record.author, record.time_ms, record.expires_ms, record.deleted, record.hash.hex()),
                    (one["key"], AUTHORS[one["author"]].did, one["time_ms"], one.get("expires_ms"), "deleted" in one, one["sha256_hex"]),
                )
                self.assertEqual(exact(to_json(record.value)), exact(json.loads(one.get("value_json", "null"))))

    def test_invalid_records(self):
        for one in VECTORS["invalid"]:
            with self.subTest(one["name"]), self.assertRaises(ValueError):
                ptwop.Record.verify(ADDRESS, one["record"], admin=AUTHORS["creator"].did)


class Authors(unittest.TestCase):
    def test_a_new_key_survives_export(self):
        one, other = ptwop.Author.create(), ptwop.Author.create()
        self.assertNotEqual(one.did, other.did)
        self.assertEqual(ptwop.Author.from_export(one.export() + "\n").did, one.did)
        self.assertNotIn(one.export()[-20:], repr(one))

    def test_a_damaged_export_is_refused_without_showing_it(self):
        text = ALICE.export()
        for damaged in (text[:-1], text + "A", text[:-1] + "B", text.removeprefix("ptwop-author:"), ALICE.did, ""):
            with self.subTest(damaged), self.assertRaises(ValueError) as caught:
                ptwop.Author.from_export(damaged)
            self.assertNotIn(text[20:40], str(caught.exception))

    def test_default_times_rise_per_key_even_if_the_clock_does_not(self):
        author = ptwop.Author.create()

        def signed_at(clock_ms, key):
            with unittest.mock.patch("ptwop.author.time.time_ns", return_value=clock_ms * 1_000_000):
                return ptwop.Record.verify(ADDRESS, author.sign_deletion(ADDRESS, author.prefix + key)).time_ms

        steps = [(1000, "a"), (1000, "a"), (1000, "b"), (1001, "a"), (500, "a"), (2000, "a")]
        self.assertEqual([signed_at(*step) for step in steps], [1000, 1001, 1000, 1002, 1003, 2000])

    def test_a_reserved_key_is_named_by_its_path(self):
        for routes in ({"/": "home"}, {"/": "home", "/a": "a"}, {"/": {"bytes": "!"}}):
            with self.assertRaisesRegex(ValueError, '"/sites/0/routes".*reserved.*rename the key'):
                ALICE.sign(ADDRESS, ALICE.prefix + "a", {"sites": [{"routes": routes}]})

    def test_invalid_arguments(self):
        key, circular = ALICE.prefix + "a", []
        circular.append(circular)
        values = [
            2**63,
            float("nan"),
            float("inf"),
            "\ud800",
            {1: 2},
            {"/": 1},
            {"/": "x", "a": 1},
            {"/": {"bytes": "!"}},
            ptwop.Link("bafy"),
            circular,
        ]
        for arguments in [
            ("board", key, 1),
            (ADDRESS, "title", 1),
            (ADDRESS, AUTHORS["bob"].prefix, 1),
            (ADDRESS, key + "é" * 500, 1),
            (ADDRESS, key, 1, 0),
            (ADDRESS, key, 1, 1.5),
            (ADDRESS, key, 1, True),
            (ADDRESS, key, 1, 1, 0),
            *((ADDRESS, key, value) for value in values),
        ]:
            with self.subTest(ascii(arguments)), self.assertRaises(ValueError):
                ALICE.sign(*arguments)
        with self.assertRaisesRegex(TypeError, "set"):
            ALICE.sign(ADDRESS, key, {1})

    def test_damaged_records_raise_only_value_error(self):
        chance = random.Random(1)
        records = [
            "",
            "=",
            "A",
            VALID[0]["record"] + "=",
            *(record_vectors.base64url(byte * 5000) for byte in (b"\x81", b"\xa1", b"\xd8\x2a", b"\x9b\xff")),
        ]
        for one in VALID * 40:
            data = bytearray(base64.urlsafe_b64decode(one["record"] + "=="))
            data[chance.randrange(len(data))] ^= chance.randrange(1, 256)
            records.append(record_vectors.base64url(data))
        for record in records:
            with self.assertRaises(ValueError, msg=record):
                ptwop.Record.verify(ADDRESS, record)

    def test_without_pynacl_only_signing_fails(self):
        done = subprocess.run(
            [sys.executable, "-SB", "-c", "import ptwop; print(ptwop.Client.__name__); ptwop.Author.create()"],
            cwd=REPO / "rpc-schema/python",
            capture_output=True,
            text=True,
        )
        self.assertEqual(done.stdout, "Client\n")
        self.assertRegex(done.stderr.splitlines()[-1], "^ImportError: .*pip install .PyNaCl")


class InADaemon(FolderCase):
    """The daemon is the creator of the vectors' channel."""

    def setUp(self):
        super().setUp()
        self.port = free_port()
        self.one = self.daemon("one", None, extra=["--http", f"127.0.0.1:{self.port}"])
        (self.folder / "key").touch(0o600)
        (self.folder / "key").write_bytes(bytes.fromhex(VECTORS["authors"]["creator"]["seed_hex"]))
        (self.folder / "board.car").write_bytes(bytes.fromhex(VECTORS["channel_car_hex"]))
        self.one.call("identity.import", **{"from": str(self.folder / "key")})
        wait_until(lambda: not self.one.running())
        self.one.kill()
        self.one.start()
        self.one.call("channel.import", **{"from": str(self.folder / "board.car")}, name="board")

    def test_it_accepts_the_valid_records_and_no_others(self):
        for one in VECTORS["invalid"]:
            with self.subTest(one["name"]):
                self.assertEqual(self.one.refusal("owned.relay", channel=ADDRESS, record=one["record"]).data["kind"], one["error"])
        for one in VALID:
            with self.subTest(one["name"]):
                self.assertEqual(self.one.call("owned.relay", channel=ADDRESS, record=one["record"])["status"], "stored")
        visible = [one for one in VALID if one["name"] not in ("expired", "deletion", VECTORS["tie"]["loser"]["name"])]
        self.assertEqual(
            {entry["key"]: exact(entry["value"]) for entry in self.one.call("kv.list", channel=ADDRESS)["entries"]},
            {one["key"]: exact(json.loads(one["value_json"])) for one in visible},
        )

    def test_it_signs_the_same_bytes_as_the_client(self):
        creator = AUTHORS["creator"]
        values = {f"{creator.prefix}{i}": json.loads(one.get("value_json", "0")) for i, one in enumerate(VALID)}
        self.one.call("kv.batch", channel=ADDRESS, ops=[{"put": {"key": key, "value": value}} for key, value in values.items()])
        changes = self.one.call("channel.changes", channel=ADDRESS, records=True)["changes"]
        self.assertEqual(len(changes), len(values))
        for change in changes:
            self.assertEqual(change["record"], creator.sign(ADDRESS, change["key"], values[change["key"]], change["time_ms"]))

    def test_the_client_needs_no_token_and_retries_a_relay(self):
        self.one.call("gateway.open", channel="board", write=True)
        with ScriptedProxy(self.port) as proxy, ptwop.Client(proxy.url) as db:
            address = db.gateway.describe("board")["address"]
            proxy.script.append(replace_answer(502))
            self.assertEqual(db.owned.relay(address, ALICE.sign(address, ALICE.prefix, b"hello"))["status"], "duplicate")
        with ptwop.Client(f"http://127.0.0.1:{self.port}") as db:
            (change,) = db.channel.changes(address, prefix="~", records=True)["changes"]
        self.assertEqual(ptwop.Record.verify(address, change["record"]).value, b"hello")


if __name__ == "__main__":
    unittest.main()
