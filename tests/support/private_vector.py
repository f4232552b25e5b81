"""Prints rpc-schema/vectors/private.json, without any code of the clients. Needs python3-cryptography."""

import base64
import json
import pathlib

import cbor2
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

LABEL = b"ptwop/private/1"

if __name__ == "__main__":
    records = json.loads((pathlib.Path(__file__).resolve().parents[2] / "rpc-schema/vectors/records.json").read_text())
    address, author = records["address"], records["authors"]["alice"]
    key, value, nonce = author["prefix"] + "drafts/é", {"text": "for my eyes", "n": [1, None]}, bytes(range(12))
    seed = base64.urlsafe_b64decode(author["export"].partition(":")[2] + "=")
    secret = HKDF(SHA256(), 32, address.encode(), LABEL).derive(seed)
    sealed = LABEL + nonce + AESGCM(secret).encrypt(nonce, cbor2.dumps(value, canonical=True), key.encode())
    given = {"author": author["export"], "address": address, "key": key, "value": value, "nonce_hex": nonce.hex()}
    print(json.dumps(given | {"aes_key_hex": secret.hex(), "bytes_hex": sealed.hex()}, indent=1))
