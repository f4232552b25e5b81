// The signed records of `owned` channels.
import { BASE58, fromBase64Url, fromRadix, toBase58, toBase64Url } from "./bases.js";
import { ARRAY, concat, encode, Reader, UINT, utf8 } from "./cbor.js";
import { fromJson } from "./values.js";

const CONTEXT = utf8("ptwop/record/1\0");
const SIGNATURE_HEAD = [0x58, 64], SIGNATURE_ITEM_BYTES = 66;
const ED25519_CODEC = [0xed, 1];
const ORDER_8_Y = 0x5fc536d880238b13933c6d305acdfd5f098eff289f4c345b027b2c28f95e826n;
const DID = /^did:key:z6Mk\w{44}$/;
export const ADDRESS = /^\/ptwop\/b[a-z2-7]+$/;

export function subtle() {
  if (!globalThis.crypto?.subtle) throw new TypeError("WebCrypto is missing. Load the page from https:// or localhost, or use Node 20 or later.");
  return crypto.subtle;
}

export const didOf = (publicKey) => `did:key:z${toBase58([...ED25519_CODEC, ...publicKey])}`;
export const isTime = (ms) => Number.isSafeInteger(ms) && ms > 0;
export const isKey = (key) => typeof key === "string" && key !== "" && utf8(key).length <= 1024;

/** Anybody can sign for a point of small order. Daemons refuse such keys, but WebCrypto may not. */
function isWeak(publicKey) {
  const prime = 2n ** 255n - 19n, y = BigInt.asUintN(255, publicKey.reduceRight((sum, byte) => sum << 8n | BigInt(byte), 0n));
  return y >= prime || [0n, 1n, ORDER_8_Y].some((weak) => y === weak || y === prime - weak);
}

/** Signs `fields`, which are a record's items up to the signature. */
export async function signFields(privateKey, address, fields) {
  const message = encode([...fields, address], 1), signature = await subtle().sign("Ed25519", privateKey, concat([CONTEXT, message]));
  return toBase64Url(concat([message.subarray(0, -encode(address).length), SIGNATURE_HEAD, new Uint8Array(signature)]));
}

/**
 * Verifies the signature on the record's own bytes, and returns `{key, author, time_ms, content}`.
 * `content()` decodes the rest, `{json, expires_ms}`; it can fail although the author signed it.
 */
export async function openRecord(address, record, writer) {
  if (!/^[\w-]+$/.test(record ?? "")) throw new TypeError("The record is missing, or is not base64url.");
  const bytes = fromBase64Url(record), signed = bytes.subarray(0, -SIGNATURE_ITEM_BYTES), tail = bytes.subarray(-SIGNATURE_ITEM_BYTES);
  const reader = new Reader(signed), count = reader.head(ARRAY), operation = reader.text(), key = reader.text(), time_ms = reader.head(UINT);
  const author = key[0] === "~" ? /^~([^/]*)\//.exec(key)?.[1] : writer;
  const named = DID.test(author) ? fromRadix(author.slice("did:key:z".length), BASE58) : [], publicKey = named.slice(2);
  const valid = ["del4", "put5", "put6"].includes(operation + count) && operation.length === 3 && isKey(key) && isTime(time_ms)
    && SIGNATURE_HEAD.every((byte, i) => byte === tail[i]) && didOf(publicKey) === author && !isWeak(publicKey)
    && await subtle().verify("Ed25519", await subtle().importKey("raw", publicKey, "Ed25519", false, ["verify"]), tail.subarray(2),
                             concat([CONTEXT, signed, encode(address)]));
  if (!valid) throw new TypeError("The record is malformed, or the key's author did not sign it for this channel.");
  const content = () => {
    const rest = {};
    if (count > 4) rest.json = reader.item();
    if (count > 5 && !isTime(rest.expires_ms = reader.head(UINT))) throw new TypeError("The record's expiry is out of range.");
    reader.end();
    return rest;
  };
  return { key, author, time_ms, content };
}

export async function verifyRecord(address, record, { writer } = {}) {
  const { content, ...head } = await openRecord(address, record, writer), { json, ...rest } = content();
  return { ...head, ...rest, ...(json === undefined ? { deleted: true } : { value: fromJson(json) }) };
}
