// Converts between strict DAG-CBOR and the DAG-JSON form of values.js.
import { BASE36, BASE58, fromBase32, fromBase64, fromRadix, toBase32, toBase58, toBase64 } from "./bases.js";

export const UINT = 0, TEXT = 3, ARRAY = 4;
const NEGATIVE = 1, BYTES = 2, MAP = 5, TAG = 6, SIMPLE = 7;
const LINK_TAG = 42, FALSE = 0xf4, TRUE = 0xf5, NULL = 0xf6, FLOAT = 0xfb;
const DEPTH_MAX = 128;
const encoder = new TextEncoder(), decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const utf8 = (text) => encoder.encode(text);

export function concat(parts) {
  const out = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  parts.reduce((at, part) => (out.set(part, at), at + part.length), 0);
  return out;
}

function compare(a, b) {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return a.length - b.length || (at < 0 ? 0 : a[at] - b[at]);
}

const isCidV0 = (bytes) => bytes.length === 34 && bytes[0] === 0x12 && bytes[1] === 32;

function isCid(bytes) {
  let at = 1, size;
  for (let field = 0; field < 3; field++) {  // The codec, the hash function and the digest's size are varints.
    size = 0;
    for (let weight = 1, more = true; more; weight *= 128) {
      size += (bytes[at] & 127) * weight;
      more = bytes[at++] > 127;
    }
  }
  return isCidV0(bytes) || (bytes[0] === 1 && at + size === bytes.length);
}

function cidBytes(text) {
  const base = text[0]?.toLowerCase(), digits = text.slice(1);
  const bytes = base === "b" ? fromBase32(digits.toLowerCase()) : base === "k" ? fromRadix(digits.toLowerCase(), BASE36) : fromRadix(text.replace(/^z/, ""), BASE58);
  if (!isCid(bytes)) throw new TypeError(`"${text}" is not a CID.`);
  return bytes;
}

/** Returns `decode(text)` for the link or bytes at `path`. `form` names what the text must be. */
function reservedBytes(decode, text, form, path) {
  try {
    return decode(text);
  } catch (cause) {
    throw new TypeError(`${path.join(".") || "The value"} has the key "/", which is reserved for links and bytes, and "${text.slice(0, 200)}" is not ${form}: `
      + "nothing was sent. If this is ordinary data, rename the key, or put the object into a field as a string of JSON.", { cause });
  }
}

function head(major, count) {
  const size = count < 24 ? 0 : count < 256 ? 1 : count < 65536 ? 2 : count < 2 ** 32 ? 4 : 8;
  const bytes = [major << 5 | (size ? 24 + Math.log2(size) : Number(count))];
  for (let i = size; i--;) bytes.push(Number(BigInt(count) >> BigInt(8 * i) & 255n));
  return bytes;
}

/** Encodes the result of `toJsonAt` or `parse`. Paths in errors leave out the `envelope` outermost levels. */
export function encode(json, envelope = 0) {
  const parts = [], string = (major, bytes) => parts.push(head(major, bytes.length), bytes);
  const write = (item, path = []) => {
    const reserved = item?.["/"];
    if (item === null || typeof item === "boolean") parts.push([item === null ? NULL : item ? TRUE : FALSE]);
    else if (typeof item === "string") string(TEXT, utf8(item));
    else if (typeof item === "bigint" || (Number.isSafeInteger(item) && !Object.is(item, -0)))
      parts.push(item < 0 ? head(NEGATIVE, -1n - BigInt(item)) : head(UINT, item));
    else if (typeof item === "number") {
      const view = new DataView(new ArrayBuffer(8));
      view.setFloat64(0, item);
      parts.push([FLOAT], new Uint8Array(view.buffer));
    } else if (Array.isArray(item)) {
      parts.push(head(ARRAY, item.length));
      item.forEach((one, index) => write(one, [...path, index]));
    } else if (typeof reserved === "string") {
      parts.push(head(TAG, LINK_TAG));
      string(BYTES, concat([[0], reservedBytes(cidBytes, reserved, "a CID", path.slice(envelope))]));
    } else if (typeof reserved?.bytes === "string") string(BYTES, reservedBytes(fromBase64, reserved.bytes, "base64", path.slice(envelope)));
    else if (typeof reserved?.integer === "string") write(BigInt(reserved.integer));
    else {
      const members = Object.entries(item).map(([name, member]) => [utf8(name), member, name]).sort(([a], [b]) => compare(a, b));
      parts.push(head(MAP, members.length));
      for (const [bytes, member, name] of members) {
        string(TEXT, bytes);
        write(member, [...path, name]);
      }
    }
  };
  write(json);
  return concat(parts);
}

function check(condition) {
  if (!condition) throw new TypeError("The record is not strict DAG-CBOR, or JSON cannot express its value.");
}

/** Reads items from untrusted bytes. Every method throws a TypeError on invalid input. */
export class Reader {
  #bytes;
  #at = 0;

  constructor(bytes) { this.#bytes = bytes; }

  end() { check(this.#at === this.#bytes.length); }

  /** Reads the head of an item of type `major`, and returns its number: a BigInt beyond 2^53. */
  head(major) {
    const [first] = this.#take(1), info = first & 31;
    check(first >> 5 === major && info < 28);
    if (info < 24) return info;
    const size = 1 << info - 24, count = this.#take(size).reduce((sum, byte) => sum << 8n | BigInt(byte), 0n);
    check(count >= (size === 1 ? 24 : 2 ** (size * 4)));
    return count < 2 ** 53 ? Number(count) : count;
  }

  text() { return decoder.decode(this.#take(this.head(TEXT))); }

  item(depth = 0) {
    const major = this.#bytes[this.#at] >> 5;
    if (major === TEXT) return this.text();
    if (major === SIMPLE) return this.#simple();
    const count = this.head(major);
    check(count < 2 ** 63);
    if (major === UINT) return count;
    if (major === NEGATIVE) return count < Number.MAX_SAFE_INTEGER ? -1 - count : -1n - BigInt(count);
    if (major === BYTES) return { "/": { bytes: toBase64(this.#take(count)) } };
    if (major === TAG) {
      const bytes = this.#take(this.head(BYTES)), cid = bytes.subarray(1);
      check(count === LINK_TAG && bytes[0] === 0 && isCid(cid));
      return { "/": isCidV0(cid) ? toBase58(cid) : `b${toBase32(cid)}` };
    }
    check(depth < DEPTH_MAX);
    const items = [];
    for (let previous; items.length < count;) {
      if (major === MAP) {
        const bytes = this.#take(this.head(TEXT)), name = decoder.decode(bytes);
        check(name !== "/" && (!previous || compare(previous, bytes) < 0));
        previous = bytes;
        items.push([name, this.item(depth + 1)]);
      } else items.push(this.item(depth + 1));
    }
    return major === MAP ? Object.fromEntries(items) : items;  // fromEntries keeps "__proto__" an ordinary key.
  }

  #simple() {
    const [first] = this.#take(1);
    if (first >= FALSE && first <= NULL) return first === NULL ? null : first === TRUE;
    const number = new DataView(this.#take(8).slice().buffer).getFloat64(0);
    check(first === FLOAT && Number.isFinite(number));
    return number;
  }

  #take(size) {
    check(size <= this.#bytes.length - this.#at);
    return this.#bytes.subarray(this.#at, this.#at += size);
  }
}
