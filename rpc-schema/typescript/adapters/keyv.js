// The Keyv store for a `kv` channel: `new Keyv(new KeyvPtwop(client, "cache"))`.
//
// An entry is `{key, value}`. It is stored under `keyv/NAMESPACE/v/KEY`, or `keyv/NAMESPACE/h/HASH` if that would be too long.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";

import { Breaker, callStale } from "./breaker.js";
import { entriesOf } from "./entries.js";

/** @import { Client } from "../index.js" */

const KEY_BYTES_MAX = 1024, KEYS_PER_CALL = 1000;

export class KeyvPtwop extends EventEmitter {
  /** Keyv 5 offers `iterator()` only for the dialects that it knows, and uses the name for nothing else. */
  opts = { dialect: "etcd" };
  /** Keyv sets it. @type {string | undefined} */
  namespace;
  #client;
  #channel;
  #breaker;

  /** @param {Client} client @param {string} channel */
  constructor(client, channel) {
    super();
    this.#client = client;
    this.#channel = channel;
    this.#breaker = Breaker.of(client);
  }

  /** @param {string} key */
  async get(key) { return (await this.getMany([key]))[0]; }

  /** @param {string[]} keys */
  async getMany(keys) {
    const names = keys.map((key) => this.#nameOf(key));
    /** @type {Map<string, any>} */
    const found = new Map();
    for (let done = 0; done < names.length;) {
      const params = { channel: this.#channel, keys: names.slice(done, done + KEYS_PER_CALL) };
      const { entries, next } = await this.#breaker.read("kv.get_many", params);
      for (const { key, value } of entries) found.set(key, value);
      done += next ?? KEYS_PER_CALL;
    }
    return names.map((name) => found.get(name)?.value);
  }

  /** @param {string} key @param {any} value @param {number} [ttl] in milliseconds; 0 means none */
  async set(key, value, ttl) {
    if (ttl && ttl < 0) await this.delete(key);
    else await this.#client.kv.put(this.#channel, this.#nameOf(key), { key, value }, { ttl_ms: ttl ? Math.ceil(ttl) : undefined });
    this.#breaker.reset();
    return true;
  }

  /** Returns whether the key existed. @param {string} key */
  async delete(key) {
    return callStale(this.#client, "kv.del", { channel: this.#channel, key: this.#nameOf(key) })
      .then(() => true, (error) => (error.kind === "not_found" ? false : Promise.reject(error)));
  }

  async clear() {
    const params = { channel: this.#channel, prefix: this.#prefix };
    for (let more = true; more;) ({ more } = await callStale(this.#client, "kv.del_prefix", params));
  }

  async * iterator() {
    for await (const { value: entry } of entriesOf((method, params) => this.#breaker.read(method, params), this.#channel, this.#prefix)) {
      if (typeof entry?.key === "string") yield [entry.key, entry.value];
    }
  }

  get #prefix() { return `keyv/${encodeURIComponent(this.namespace ?? "")}/`; }

  /** @param {string} key */
  #nameOf(key) {
    const name = `${this.#prefix}v/${key}`;
    return Buffer.byteLength(name) <= KEY_BYTES_MAX ? name : `${this.#prefix}h/${createHash("sha256").update(key).digest("hex")}`;
  }
}
