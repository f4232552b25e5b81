// A model of a gateway. Its replica is a set of operations {key, value, encrypted, time_ms, expires_ms, record, request, at}.
// `encrypted` is the stored form of a private `value`.
import { ARRAY, Reader, UINT } from "../../../../rpc-schema/typescript/cbor.js";

export const ADDRESS = "/ptwop/bafymodel";
export const TOO_LARGE = "large";  // A value that starts with this is always refused.
const PAGE_MAX = 3;
const PRIVATE_HEAD_BYTES = 27;  // The label and the nonce.

const refuse = (kind, data) => { throw { code: 1, message: kind, data: { kind, ...data } }; };
const pathOf = (key) => key.slice(key.indexOf("/") + 1);
const rankOf = (key) => `${pathOf(key)}\0${key}`;
const wins = (op, old) => !old || op.time_ms > old.time_ms || (op.time_ms === old.time_ms && op.record > old.record);

export const selects = ({ prefix = "", path = "" }, key) => key.startsWith(prefix) && pathOf(key).startsWith(path);

export function decode(record) {
  const reader = new Reader(Buffer.from(record, "base64url")), count = reader.head(ARRAY);
  reader.text();
  const op = { record, key: reader.text(), time_ms: reader.head(UINT) };
  if (count > 4) op.value = reader.item();
  if (op.value?.["/"]) [op.encrypted, op.value] = [op.value, new Reader(Buffer.from(op.value["/"].bytes, "base64").subarray(PRIVATE_HEAD_BYTES)).item()];
  if (count > 5) op.expires_ms = reader.head(UINT);
  return op;
}

export class Gateway {
  /** "up", "down", "silent", "lossy", "read-only", "busy" or "exhausted". */
  mode = "up";
  ops = new Set();
  rows = new Map();
  #polls = [];
  #world;

  constructor(world, url) { [this.#world, this.url] = [world, url]; }

  get reachable() { return this.mode !== "down" && this.mode !== "silent"; }

  add(op) {
    if (this.ops.has(op)) return;
    this.ops.add(op);
    if (wins(op, this.rows.get(op.key))) this.rows.set(op.key, op);
    this.wake();
  }

  /** Starts from a disk image that lacks the last `count` operations. */
  goBack(count) {
    const kept = [...this.ops].slice(0, -count);
    [this.ops, this.rows] = [new Set(), new Map()];
    kept.forEach((op) => this.add(op));
    this.wake();
  }

  wake() { this.#polls.splice(0).forEach((resolve) => resolve()); }

  live(key) {
    const op = this.rows.get(key);
    return op?.value === undefined || op.expires_ms <= this.#world.time.now ? undefined : op;
  }

  /** The live keys of a selection, in its order. */
  list(selection) {
    const rank = selection.path === undefined ? String : rankOf;
    const keys = [...this.rows.keys()].filter((key) => this.live(key) && selects(selection, key)).sort((a, b) => (rank(a) < rank(b) ? -1 : 1));
    return selection.reverse ? keys.reverse() : keys;
  }

  async call(method, params, token) {
    const { type, time } = this.#world;
    if (token === "revoked") refuse("not_permitted");
    if (method === "gateway.describe")
      return { address: ADDRESS, type, now_ms: Math.floor(time.now), features: ["behind", "path", "seen_ms"] };
    if (method === "channel.changes") return this.#poll(params);
    if (method === "kv.get") {
      const { value, encrypted, time_ms, expires_ms } = this.live(params.key) ?? refuse("not_found");
      return { value: encrypted ?? value, time_ms, expires_ms, version: time_ms };
    }
    if (method === "channel.wait") return [...this.ops].some(({ at }) => at === params.at) ? { reached: true } : refuse("not_reached");
    const op = method === "owned.relay" ? decode(params.record) : params;
    if (token === "read" || this.mode === "read-only") refuse("not_permitted");
    if (this.mode === "busy") refuse("rate_limited", { retry_ms: 2000 });
    if (op.value?.startsWith(TOO_LARGE)) refuse("too_large");
    if (this.mode === "exhausted" && op.value) refuse("rate_limited", { retry_ms: 40_000_000 });
    return op.record ? this.#relay(op, params.seen_ms) : this.#write(op);
  }

  #relay(op, seen_ms) {
    const old = this.rows.get(op.key), live = this.live(op.key);
    if (op.time_ms > this.#world.time.now + 300_000) refuse("future_time");
    if (!wins(op, old)) return { status: old.record === op.record ? "duplicate" : "superseded", time_ms: old.time_ms };
    if (live && seen_ms !== undefined && live.time_ms !== seen_ms) return { status: "unseen", time_ms: live.time_ms, record: live.record };
    this.#world.rules.delivered(op, live);
    this.add(op);
    return { status: "stored", time_ms: op.time_ms };
  }

  #write({ key, value, request, if_version, ttl_ms }) {
    const earlier = request && [...this.ops].find((op) => op.request === request);
    if (earlier) return { at: earlier.at };
    if ((this.live(key)?.time_ms ?? 0) !== if_version) refuse("other_version");
    const time_ms = this.#world.nextTime(), op = { key, value, request, time_ms, expires_ms: ttl_ms && time_ms + ttl_ms, at: String(time_ms) };
    this.#world.rules.delivered(op, this.live(key));
    this.add(op);
    return { at: op.at };
  }

  async #poll(params) {
    const { time } = this.#world, until = time.now + (params.wait_ms ?? 0);
    for (;;) {
      const page = this.#page(params);
      if (page.changes.length || page.anew || page.behind || page.more || time.now >= until || !this.reachable) return page;
      await new Promise((resolve) => {
        this.#polls.push(resolve);
        time.after(until - time.now, resolve);
      });
    }
  }

  /** A cursor has the operations that were reported, and the last key that was listed if others follow. */
  #page(params) {
    const { cursors } = this.#world, known = cursors[params.since], rank = params.path === undefined ? String : rankOf;
    const missing = known && [...known.ops].some((op) => !this.ops.has(op)), anew = !known || (missing && known.issuer === this);
    let edge = anew ? undefined : known.edge;
    const beyond = (key) => edge && (params.reverse ? rank(key) < rank(edge) : rank(key) > rank(edge));
    const keys = anew ? [] : [...this.ops].filter((op) => !known.ops.has(op) && selects(params, op.key) && !beyond(op.key)).map(({ key }) => key);
    if (anew || (edge && !params.paused)) {
      const rest = this.list(params).filter((key) => anew || beyond(key)), size = Math.min(params.limit, PAGE_MAX);
      keys.push(...rest.slice(0, size));
      edge = rest.length > size ? rest[size - 1] : undefined;
    }
    const changes = [...new Set(keys)].map((key) => {
      const { value, record, time_ms, expires_ms } = this.rows.get(key);
      return { key, time_ms, deleted: value === undefined, ...(params.records ? { record } : { value, expires_ms }) };
    });
    return {
      changes, anew, at: String(cursors.push({ issuer: this, ops: new Set(this.ops), edge }) - 1), more: Boolean(edge) && !params.paused,
      unlisted: Boolean(edge && params.path), behind: missing && !anew,
    };
  }
}
