#!/usr/bin/python3
"""Prints rpc-schema/vectors/records.json.

It uses cbor2 and the `openssl` command, and no code of the daemon or the clients, so the vectors are
an independent check of all three.
"""

import base64
import functools
import hashlib
import json
import pathlib
import struct
import subprocess
import tempfile

import cbor2

BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
PKCS8_ED25519 = bytes.fromhex("302e020100300506032b657004220420")  # Followed by the seed (RFC 8410).
GROUP_ORDER = 2**252 + 27742317777372353535851937790883648493  # L in RFC 8032.
TIME_MS = 1_700_000_000_000


def base64url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def base58(data):
    number = int.from_bytes(data)
    return "".join(BASE58[number // 58**place % 58] for place in reversed(range(2 * len(data)))).lstrip("1")


def cid_of(block):
    return b"\x01\x71\x12\x20" + hashlib.sha256(block).digest()


def cid_text(cid):
    return base58(cid) if len(cid) == 34 else "b" + base64.b32encode(cid).decode().rstrip("=").lower()


def link(cid):
    return cbor2.CBORTag(42, b"\0" + cid)


def did_of(public_key):
    return "did:key:z" + base58(b"\xed\x01" + public_key)


class Encoded:
    """CBOR that `cbor` copies as it is."""

    def __init__(self, hex_digits):
        self.data = bytes.fromhex(hex_digits)


def with_sorted_maps(value):
    if isinstance(value, dict):
        return {key: with_sorted_maps(value[key]) for key in sorted(value, key=lambda key: (len(key.encode()), key.encode()))}
    return [with_sorted_maps(item) for item in value] if isinstance(value, list) else value


def cbor(value):
    """Avoids cbor2's canonical mode, which shortens floats."""
    return cbor2.dumps(with_sorted_maps(value), default=lambda encoder, encoded: encoder.write(encoded.data))


def dag_json(value):
    def special(item):
        return {"/": {"bytes": base64.b64encode(item).decode().rstrip("=")} if isinstance(item, bytes) else cid_text(item.value[1:])}

    return json.dumps(value, default=special, ensure_ascii=False, separators=(",", ":"))


class Key:
    def __init__(self, name):
        self.name, self.seed = name, hashlib.sha256(f"ptwop test vectors: {name}".encode()).digest()
        self.public = self.openssl("pkey", "-inform", "DER", "-in", "key", "-pubout", "-outform", "DER")[-32:]
        self.did = did_of(self.public)
        self.prefix = f"~{self.did}/"

    def sign(self, message):
        return self.openssl("pkeyutl", "-sign", "-rawin", "-keyform", "DER", "-inkey", "key", "-in", "message", message=message)

    def openssl(self, *arguments, message=b""):
        with tempfile.TemporaryDirectory() as folder:
            (pathlib.Path(folder) / "key").write_bytes(PKCS8_ED25519 + self.seed)
            (pathlib.Path(folder) / "message").write_bytes(message)
            return subprocess.run(["openssl", *arguments], cwd=folder, capture_output=True, check=True).stdout

    def describe(self):
        return {"seed_hex": self.seed.hex(), "did": self.did, "prefix": self.prefix, "export": "ptwop-author:" + base64url(self.seed)}


def channel_of(creator):
    """The address of a public `owned` channel, and a CAR file that holds its manifest."""
    fields = {
        "kind": "manifest",
        "salt": bytes(range(16)),
        "type": "owned",
        "public": True,
        "created": TIME_MS,
        "creator": creator.public,
        "version": 1,
    }
    block = cbor({**fields, "signature": creator.sign(b"ptwop/manifest/1\0" + cbor(fields))})
    cid = cid_of(block)
    header, section = cbor({"roots": [link(cid)], "version": 1}), cid + block
    assert len(header) < 128 <= len(section) < 128**2  # Their lengths are varints of one and two bytes.
    return "/ptwop/" + cid_text(cid), bytes([len(header)]) + header + bytes([len(section) % 128 + 128, len(section) // 128]) + section


def message_of(address, fields):
    return b"ptwop/record/1\0" + cbor([*fields, address])


def valid(address, name, author, rest, *value, time_ms=TIME_MS, expires_ms=None):
    """A put, or a deletion if there is no value."""
    key = author.prefix + rest
    fields = ["put" if value else "del", key, time_ms, *value, *([expires_ms] if expires_ms else [])]
    message = message_of(address, fields)
    record = cbor([*fields, author.sign(message)])
    return {
        "name": name,
        "author": author.name,
        "key": key,
        "time_ms": time_ms,
        **({"value_json": dag_json(*value)} if value else {"deleted": True}),
        **({"expires_ms": expires_ms} if expires_ms else {}),
        "signed_hex": message.hex(),
        "record": base64url(record),
        "sha256_hex": hashlib.sha256(record).hexdigest(),
    }


def valid_records(address, alice, bob):
    make = functools.partial(valid, address)
    digest = hashlib.sha256(b"hello").digest()
    edges = [0, 1, 23, 24, 255, 256, 65535, 65536, 2**32 - 1, 2**32, 2**53 - 1]
    values = {
        "null": None,
        "booleans": [True, False],
        "text": "hello",
        "non-ASCII text": 'ü\n"\\\0 日本語 \U0001f30d',
        "text that starts with a byte order mark": "\ufeffa",
        "integers": edges,
        "negative integers": [-1 - number for number in edges[:-1]] + [-edges[-1]],
        "integers beyond 2^53": [2**53 + 1, -(2**53) - 1, 2**63 - 1, -(2**63)],
        "floats": [1.5, -0.1, 1e300, 5e-324, -0.0],
        "floats without a fraction": [1.0, 0.0, -2.0],
        "bytes": [b"", b"\0\xff\xfe", bytes(range(24))],
        "links": [link(b"\x01\x55\x12\x20" + digest), link(b"\x12\x20" + digest), link(b"\x01\x55\x00\x02hi")],
        "empty containers": [[], {}, ""],
        # By length in UTF-8, then by bytes. UTF-16 would sort the last two the other way round.
        "map key order": {"bb": 1, "é": 2, "z": 3, "10": 4, "9": 5, "": 6, "aaa": 7, "B": 8, "\U00010000": 9, "\uffffa": 10},
        "map keys that JavaScript objects have": {"__proto__": {"a": 1}, "constructor": 2},
        "long containers": {"text": "x" * 256, "list": list(range(24)), "map": {f"k{i}": i for i in range(24)}},
        "nested": {"text": "<b>hi</b>", "tags": ["a", {"b": [None, b"\x01"]}]},
    }
    records = [make(name, alice, f"values/{i}", value) for i, (name, value) in enumerate(values.items())]
    next(one for one in records if one["name"] == "floats without a fraction")["integral_floats"] = True
    return records + [
        make("the prefix alone as the key", bob, "", 1),
        make("non-ASCII key", bob, "größe/日本/~", 1),
        make("earliest time", bob, "earliest", 1, time_ms=1),
        make("latest expiry", bob, "expires", 1, expires_ms=2**53 - 1),
        make("expired", bob, "expired", 1, expires_ms=TIME_MS + 1000),
        make("deletion", bob, "deleted"),
    ]


def invalid_records(address, alice, bob, creator):
    key = alice.prefix + "invalid"
    put = ["put", key, TIME_MS, "hello"]

    def signed(fields, signer=alice, channel=address):
        return cbor([*fields, signer.sign(message_of(channel, fields))])

    def with_value(hex_digits):
        return signed([*put[:3], Encoded(hex_digits)])

    signature = alice.sign(message_of(address, put))
    plus_order = signature[:32] + (int.from_bytes(signature[32:], "little") + GROUP_ORDER).to_bytes(32, "little")
    neutral = (1).to_bytes(32, "little")  # With this point as the key and as R, and S = 0, the equation holds for any message.
    not_author = {
        "wrong channel": signed(put, channel="/ptwop/" + cid_text(cid_of(b"another"))),
        "wrong author": signed(put, bob),
        "signed by an admin": signed(put, creator),
        "an admins' key": signed(["put", "title", TIME_MS, "hello"]),
        "altered key": cbor(["put", key + "2", TIME_MS, "hello", signature]),
        "altered time": cbor(["put", key, TIME_MS + 1, "hello", signature]),
        "altered value": cbor(["put", key, TIME_MS, "jello", signature]),
        "added expiry": cbor([*put, TIME_MS + 1, signature]),
        "put turned into a deletion": cbor(["del", key, TIME_MS, signature]),
        "altered signature": cbor([*put, bytes([signature[0] ^ 1]) + signature[1:]]),
        "signature with S + L": cbor([*put, plus_order]),
        "signed without the context": cbor([*put, alice.sign(cbor([*put, address]))]),
        "small-order key": cbor(["put", f"~{did_of(neutral)}/a", TIME_MS, "hello", neutral + bytes(32)]),
    }
    malformed = {
        "prefix without a slash": signed(["put", "~" + alice.did, TIME_MS, "hello"]),
        "prefix without a DID": signed(["put", "~alice/a", TIME_MS, "hello"]),
        "prefix with a padded DID": signed(["put", alice.prefix.replace(":z", ":z1") + "a", TIME_MS, "hello"]),
        "key of 1,025 bytes": signed(["put", key.ljust(1025, "x"), TIME_MS, "hello"]),
        "time 0": signed(["put", key, 0, "hello"]),
        "time 2^53": signed(["put", key, 2**53, "hello"]),
        "time as a float": signed(["put", key, float(TIME_MS), "hello"]),
        "expiry 0": signed([*put, 0]),
        "expiry 2^53": signed([*put, 2**53]),
        "expiry null": signed([*put, None]),
        "unknown operation": signed(["set", *put[1:]]),
        "an admin's operation": cbor(["hide", key, TIME_MS]),
        "deletion with a value": signed(["del", *put[1:]]),
        "no signature": cbor(put),
        "short signature": cbor([*put, signature[:-1]]),
        "cut off": signed(put)[:-1],
        "trailing byte": signed(put) + b"\0",
        "array head that is not the shortest": b"\x98\x05" + signed(put)[1:],
        "integer that is not the shortest": with_value("1801"),
        "integer 2^63": signed([*put[:3], 2**63]),
        "integer below -2^63": signed([*put[:3], -(2**63) - 1]),
        "32-bit float": with_value("fa" + struct.pack(">f", 1.5).hex()),
        "NaN": with_value("fb7ff8000000000000"),
        "infinity": with_value("fb7ff0000000000000"),
        "undefined": with_value("f7"),
        "indefinite length": with_value("9f01ff"),
        "invalid UTF-8": with_value("61ff"),
        "unsorted map keys": with_value("a2616201616102"),
        "map keys sorted by bytes alone": with_value("a262616101616202"),
        "duplicate map key": with_value("a2616101616102"),
        "integer as a map key": with_value("a10102"),
        "map with the key /": signed([*put[:3], {"/": cid_text(cid_of(b"a link?"))}]),
        "tag other than 42": with_value("c101"),
        "link without a CID": signed([*put[:3], link(b"hello")]),
    }
    return [
        {"name": name, "error": error, "record": base64url(record)}
        for error, records in (("not_author", not_author), ("invalid_params", malformed))
        for name, record in records.items()
    ]


def vectors():
    alice, bob, creator = keys = [Key(name) for name in ("alice", "bob", "creator")]
    address, car = channel_of(creator)
    tie = [valid(address, f"tie: {value}", alice, "tie", value) for value in ("heads", "tails")]
    loser, winner = sorted(tie, key=lambda one: one["sha256_hex"])
    return {
        "authors": {key.name: key.describe() for key in keys},
        "address": address,
        "channel_car_hex": car.hex(),
        "valid": valid_records(address, alice, bob),
        "tie": {"loser": loser, "winner": winner},
        "invalid": invalid_records(address, alice, bob, creator),
    }


if __name__ == "__main__":
    print(json.dumps(vectors(), indent=1))
