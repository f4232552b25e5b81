"""Converts CIDs, did:key identifiers and base64url between text and bytes. Invalid input raises ValueError."""

import base64
import re

BASE36 = "0123456789abcdefghijklmnopqrstuvwxyz"
BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
ED25519_PUBLIC_KEY = b"\xed\x01"  # The multicodec prefix.
# A CIDv1: the version, then codec, hash function and digest size as shortest varints.
VARINT = rb"(?:[\x00-\x7f]|[\x80-\xff]{1,8}[\x01-\x7f])"
CID_V1 = re.compile(rb"\x01" + VARINT + VARINT + b"(" + VARINT + b")(.*)", re.DOTALL)


def to_base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def from_base64url(text: str) -> bytes:
    """Accepts only what `to_base64url` returns, so the same bytes cannot have two texts."""
    if re.fullmatch("[A-Za-z0-9_-]*", text) and len(text) % 4 != 1:
        data = base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
        if to_base64url(data) == text:
            return data
    raise ValueError("The text is not base64url without padding.")


def to_base58(data: bytes) -> str:
    number, text = int.from_bytes(data), ""
    while number:
        number, digit = divmod(number, 58)
        text = BASE58[digit] + text
    return BASE58[0] * (len(data) - len(data.lstrip(b"\0"))) + text


def from_radix(text: str, digits: str) -> bytes:
    number = 0
    for digit in text:
        number = number * len(digits) + digits.index(digit)
    return bytes(len(text) - len(text.lstrip(digits[0]))) + number.to_bytes((number.bit_length() + 7) // 8)


def did_from_key(public_key: bytes) -> str:
    return "did:key:z" + to_base58(ED25519_PUBLIC_KEY + public_key)


def key_from_did(did: str) -> bytes:
    if re.fullmatch(f"did:key:z[{BASE58}]{{47}}", did):
        data = from_radix(did.removeprefix("did:key:z"), BASE58)
        if len(data) == 34 and data.startswith(ED25519_PUBLIC_KEY):
            return data[2:]
    raise ValueError(f"{did[:80]!r} is not the did:key of an Ed25519 key.")


def is_cid_v0(data: bytes) -> bool:
    return len(data) == 34 and data.startswith(b"\x12\x20")


def is_cid_v1(data: bytes) -> bool:
    found = CID_V1.fullmatch(data)
    return found is not None and len(found[2]) == sum((byte & 0x7F) << 7 * i for i, byte in enumerate(found[1]))


def cid_to_text(data: bytes) -> str:
    if is_cid_v0(data):
        return to_base58(data)
    if is_cid_v1(data):
        return "b" + base64.b32encode(data).decode().rstrip("=").lower()
    raise ValueError("A link does not contain a CID.")


def cid_from_text(text: str) -> bytes:
    """Accepts the forms that the daemon does: a CIDv0, or a CIDv1 in base32, base36 or base58."""
    digits, data = text[1:], b""
    if re.fullmatch(f"Qm[{BASE58}]{{44}}", text) and is_cid_v0(version_0 := from_radix(text, BASE58)):
        return version_0
    if re.fullmatch("[bB][a-zA-Z2-7]+", text) and len(digits) % 8 not in (1, 3, 6):
        data = base64.b32decode(digits + "=" * (-len(digits) % 8), casefold=True)
    elif re.fullmatch("[kK][a-zA-Z0-9]+", text):
        data = from_radix(digits.lower(), BASE36)
    elif re.fullmatch(f"z[{BASE58}]+", text):
        data = from_radix(digits, BASE58)
    if not is_cid_v1(data):
        raise ValueError(f"{text[:80]!r} is not a CID.")
    return data
