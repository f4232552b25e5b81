// An author of `owned` channels: an Ed25519 key that signs records.
import { fromBase64Url, toBase64Url } from "./bases.js";
import { concat } from "./cbor.js";
import { decrypt, encrypt } from "./private.js";
import { ADDRESS, didOf, isKey, isTime, signFields, subtle } from "./record.js";
import { openDatabase, resultOf, transact } from "./storage.js";
import { fromJson, toJson, toJsonAt } from "./values.js";

const EXPORT_PREFIX = "ptwop-author:";
const PKCS8_HEAD = fromBase64Url("MC4CAQAwBQYDK2VwBCIEIA");  // RFC 8410; the 32-byte seed follows.

async function withKeys(work) {
  const database = await openDatabase("ptwop authors", { keys: {} });
  return transact(database, "readwrite", ({ keys }) => work(keys), "strict").finally(() => database.close());
}

// One transaction reads and writes, so tabs that start together get the same key.
const storeOnce = (name, text) => withKeys(async (keys) => await resultOf(keys.get(name)) ?? (keys.add(text, name), text));
const storedAs = new WeakMap();

/** Stores a key that was loaded or saved again, because the browser has cleared it. */
export const storeAgain = async (author) => storedAs.has(author) && storeOnce(storedAs.get(author), await author.export());

export class Author {
  #key;
  #seed;
  #last = 0;

  constructor(key, { d, x }) {
    this.#key = key;
    this.#seed = d;
    this.did = didOf(fromBase64Url(x));
    this.prefix = `~${this.did}/`;
  }

  static async create() {
    subtle();
    return Author.import(EXPORT_PREFIX + toBase64Url(crypto.getRandomValues(new Uint8Array(32))));
  }

  static async import(text) {
    const seed = /^ptwop-author:([\w-]{43})$/.exec(String(text).trim())?.[1];
    if (!seed) throw new TypeError(`This is not an exported author key: expected "${EXPORT_PREFIX}" and 43 characters.`);
    const key = await subtle().importKey("pkcs8", concat([PKCS8_HEAD, fromBase64Url(seed)]), "Ed25519", true, ["sign"]).catch((cause) => {
      throw new TypeError("This browser's WebCrypto does not support Ed25519. Update the browser.", { cause });
    });
    return new Author(key, await subtle().exportKey("jwk", key));
  }

  static async load(name = "default") {
    const author = await Author.import(await storeOnce(name, await (await Author.create()).export()));
    storedAs.set(author, name);
    return author;
  }

  async save(name = "default") {
    const text = await this.export();
    await withKeys((keys) => keys.put(text, name));
    storedAs.set(this, name);
  }

  async export() { return EXPORT_PREFIX + this.#seed; }

  async sign(address, key, value, { time_ms, expires_ms } = {}) {
    return this.#sign(address, "put", key, time_ms, [toJsonAt(value, [], {})], expires_ms === undefined ? [] : [expires_ms]);
  }

  async signDeletion(address, key, { time_ms } = {}) { return this.#sign(address, "del", key, time_ms, [], []); }

  async encrypt(address, key, value) {
    if (!ADDRESS.test(address) || !isKey(key)) throw new TypeError("Nothing was encrypted: give the channel's address (/ptwop/…) and a key.");
    return encrypt(fromBase64Url(this.#seed), address, key, toJsonAt(value, ["value"], {}));
  }

  async decrypt(address, key, bytes) { return fromJson(await decrypt(fromBase64Url(this.#seed), address, key, bytes)); }

  #sign(address, operation, key, time_ms, value, expiry) {
    time_ms ??= this.#last = Math.max(Date.now(), this.#last + 1);
    if (!ADDRESS.test(address)) throw new TypeError("Nothing was signed: give the channel's address (/ptwop/…), not its name.");
    if (!isKey(key) || !key.startsWith(this.prefix)) throw new TypeError(`Nothing was signed: the key must start with ${this.prefix} and fit into 1 KiB.`);
    if (![time_ms, ...expiry].every(isTime)) throw new TypeError("Nothing was signed: times must be positive whole Unix milliseconds.");
    return signFields(this.#key, address, [operation, toJson(key), time_ms, ...value, ...expiry]);
  }
}
