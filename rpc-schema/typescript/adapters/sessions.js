// Login sessions on a `kv` channel. The keys of a session, below `express-session/PREFIX/ID/`:
//
//     f/NAME    one top-level field, as JSON
//     cookie    the cookie's settings, without its expiry
//     renewed   when its lifetime last started
//     ended     the mark of a logout, which hides the others
//
// In a `kv` channel, a write wins over an earlier one that its machine has not received yet. So a request writes only what it
// has changed, and never the mark. Extending a TTL would write the value again, so only the mark has one; `prune` deletes the rest.
import { entriesOf } from "./entries.js";

/**
 * @import { Client } from "../index.js"
 * @typedef {Map<string, any>} Stored the keys of one session, without their common prefix
 */

const DAY_MS = 86_400_000, OPS_PER_BATCH = 1000;
// A mark must outlast any write that it hides: the session's lifetime, but at least MARK_MS_MIN, and the time that replication may take.
const MARK_MS_MIN = 31 * DAY_MS, REPLICATION_MS = DAY_MS;
const SYNC_MS = 5000, CUT_OFF_MS = 31 * DAY_MS;
const DRIFT_MS = 1000;  // express-session recomputes `originalMaxAge` from the clock in each request.

/** express-session copies `expires = false` into `originalMaxAge`. @param {unknown} maxAge */
const durationOf = (maxAge) => (typeof maxAge === "number" ? maxAge : null);

/** Converts a session to the keys that hold it. @param {Record<string, any>} session @returns {Stored} */
export function toStored(session) {
  const { cookie: { expires, maxAge, ...cookie } = /** @type {any} */ ({}), ...fields } = JSON.parse(JSON.stringify(session));
  const now = Date.now(), end = expires ? Date.parse(expires) : undefined;
  cookie.originalMaxAge = durationOf(cookie.originalMaxAge) ?? (end === undefined ? durationOf(maxAge) : end - now);
  const stored = new Map([["cookie", cookie], ["renewed", end === undefined ? now : end - cookie.originalMaxAge]]);
  for (const [name, value] of Object.entries(fields)) stored.set(`f/${name}`, JSON.stringify(value));
  return stored;
}

/** @param {string} name @param {any} before @param {any} after */
function isSame(name, before, after) {
  if (name !== "cookie" || !before) return before === after;
  return Object.keys({ ...before, ...after }).every((setting) => before[setting] === after[setting]
    || (setting === "originalMaxAge" && Math.abs((before[setting] ?? NaN) - (after[setting] ?? NaN)) < DRIFT_MS));
}

export class Sessions {
  #client;
  #channel;
  #root;
  #ttlMs;

  /** @param {Client} client @param {string} channel @param {{ prefix?: string, ttlMs?: number }} options */
  constructor(client, channel, { prefix = "default", ttlMs = DAY_MS }) {
    this.#client = client;
    this.#channel = channel;
    this.#root = `express-session/${encodeURIComponent(prefix)}/`;
    this.#ttlMs = ttlMs;
  }

  /** Yields the ID and the keys of each session below `prefix`, including ended ones. @returns {AsyncGenerator<[string, Stored]>} */
  async * scan(prefix = this.#root) {
    let id = "", stored = new Map();
    for await (const { key, value } of entriesOf((method, params) => this.#client.call(method, params), this.#channel, prefix)) {
      const [owner, ...name] = key.slice(this.#root.length).split("/");
      if (owner !== id && stored.size) {
        yield [decodeURIComponent(id), stored];
        stored = new Map();
      }
      id = owner;
      stored.set(name.join("/"), value);
    }
    if (stored.size) yield [decodeURIComponent(id), stored];
  }

  /** @param {string} id @returns {Promise<Stored>} */
  async read(id) {
    for await (const [, stored] of this.scan(this.#prefixOf(id))) return stored;
    return new Map();
  }

  /** Returns the session, or null if it is absent, expired or ended. @param {Stored} stored @returns {any} */
  toSession(stored) {
    const expiry = this.#expiryOf(stored), cookie = stored.get("cookie");
    if (stored.has("ended") || expiry <= Date.now()) return null;
    const fields = [...stored].filter(([name]) => name.startsWith("f/")).map(([name, json]) => [name.slice(2), JSON.parse(json)]);
    const expires = durationOf(cookie.originalMaxAge) === null ? null : new Date(expiry).toISOString();
    return { ...Object.fromEntries(fields), cookie: { ...cookie, expires } };
  }

  /** Atomically writes the keys in which `after` differs from `before`. @param {string} id @param {Stored} before @param {Stored} after */
  async write(id, before, after) {
    const prefix = this.#prefixOf(id);
    const changed = [...after].filter(([name, value]) => !isSame(name, before.get(name), value));
    const removed = [...before.keys()].filter((name) => name.startsWith("f/") && !after.has(name));
    const ops = [
      ...changed.map(([name, value]) => ({ put: { key: prefix + name, value } })),
      ...removed.map((name) => ({ del: { key: prefix + name } })),
    ];
    if (ops.length) await this.#client.kv.batch(this.#channel, ops);
  }

  /** Ends the session for good, even if it has not reached this replica yet. @param {string} id */
  async end(id) {
    const stored = await this.read(id), prefix = this.#prefixOf(id);
    const ttl_ms = Math.ceil(Math.max(this.#lifetimeOf(stored), MARK_MS_MIN)) + REPLICATION_MS;
    const ops = [
      ...(stored.delete("ended") ? [] : [{ put: { key: `${prefix}ended`, value: true, ttl_ms } }]),
      ...[...stored.keys()].map((name) => ({ del: { key: prefix + name } })),
    ];
    while (ops.length) await this.#client.kv.batch(this.#channel, ops.splice(0, OPS_PER_BATCH));
  }

  /** Deletes what was written after a logout, and the sessions that expired so long ago that no renewal can still be on its way. */
  async prune() {
    // A replica that reaches no other member may be cut off from the renewals, so it waits much longer.
    const marginMs = await this.#client.channel.sync(this.#channel, { timeout_ms: SYNC_MS }).then(() => REPLICATION_MS, (error) => {
      if (error.kind !== "not_reached") throw error;
      return CUT_OFF_MS;
    });
    const isDue = (/** @type {Stored} */ stored) => {
      if (stored.has("ended")) return stored.size > 1;
      // A renewal can arrive before the session itself, which another machine wrote.
      return (stored.get("renewed") ?? 0) + this.#lifetimeOf(stored) + marginMs < Date.now();
    };
    for await (const [id, stored] of this.scan()) if (isDue(stored)) await this.end(id);
  }

  /** @param {string} id */
  #prefixOf(id) { return `${this.#root}${encodeURIComponent(id)}/`; }

  /** @param {Stored} stored @returns {number} */
  #lifetimeOf(stored) { return durationOf(stored.get("cookie")?.originalMaxAge) ?? this.#ttlMs; }

  /** @param {Stored} stored */
  #expiryOf(stored) { return stored.has("cookie") && stored.has("renewed") ? stored.get("renewed") + this.#lifetimeOf(stored) : 0; }
}
