// A local copy of a channel with a queue of writes, shared by the tabs of one origin.
import { fingerprint } from "./conditional.js";
import { Copy } from "./copy.js";
import { PtwopError } from "./errors.js";
import { ADDRESS, isKey, isTime, subtle } from "./record.js";
import { resultOf } from "./storage.js";
import { Sync, WRITABLE } from "./sync.js";
import { fromJson, toJson, toJsonAt } from "./values.js";

const EXPIRY_CHECK_MAX_MS = 60_000;

export class Mirror {
  #copy = new Copy((keys) => this.#update(keys));
  #options;
  #tabs;
  #sync;
  #closed = new AbortController();
  #subscribers = new Set();
  #waiters = new Set();
  #unsaved = new Set();  // Writes on their way into the queue.
  #pending = new Map();  // Each key's latest write.
  #reported = new Set();
  #link = { online: false, gateway: null };
  #lastStatus;
  #expiry = { keys: new Set(), next_ms: Infinity };

  /** `gateways` are `{url, caller}`. */
  static async open(channel, gateways, { prefix = "", author, type }) {
    // These options imply `owned`, so that a gateway cannot turn verification off by naming another type.
    const signed = author || gateways.length > 1;
    type ??= signed || prefix.startsWith("~") ? "owned" : undefined;
    if (signed && type !== "owned") throw new TypeError("`author` and `gateways` need a channel of type owned.");
    subtle();
    if (!globalThis.navigator?.locks) throw new TypeError("A mirror needs a browser with IndexedDB and Web Locks.");
    const mirror = new Mirror(), { signal } = mirror.#closed;
    const name = `ptwop mirror ${JSON.stringify([ADDRESS.test(channel) ? "" : gateways[0].url, channel, prefix, author?.did, type])}`;
    mirror.#options = { channel, prefix, author, type };
    const database = await mirror.#copy.open(name), tabs = mirror.#tabs = new BroadcastChannel(name);
    database.onclose = database.onversionchange = () => mirror.close();
    signal.addEventListener("abort", () => [tabs, database].forEach((one) => one.close()));
    tabs.onmessage = ({ data }) => mirror.#receive(data);
    mirror.#broadcast({ hello: true });
    addEventListener("online", () => mirror.#sync?.wake(), { signal });
    navigator.locks.request(name, { signal }, () => {
      mirror.#sync = new Sync(mirror.#copy, gateways, mirror.#options, signal, (message) => {
        mirror.#broadcast(message);
        mirror.#show(message);
      });
      return mirror.#sync.run();
    }).catch((error) => signal.aborted || reportError(error));
    return mirror;
  }

  get status() {
    const { error, ...link } = this.#link;
    return { ...link, loaded: Boolean(this.#copy.meta.loaded), queued: this.#writes().length, error: error && new PtwopError(error) };
  }

  get(key) {
    const write = this.#pending.get(key), row = this.#row(key);
    if (!row) return undefined;
    const { json, author, writer, time_ms, expires_ms } = row;
    let value;
    // A list of many entries decodes only the values that are used.
    return { key, get value() { return value ??= fromJson(json); }, author, writer, time_ms, expires_ms, pending: Boolean(write) };
  }

  list({ prefix = "" } = {}) {
    const keys = [...this.#copy.rows.keys(), ...[...this.#pending.keys()].filter((key) => !this.#copy.rows.has(key))];
    return keys.filter((key) => key.startsWith(prefix)).sort().map((key) => this.get(key)).filter(Boolean);
  }

  async put(key, value, { ttl_ms } = {}) {
    if (ttl_ms !== undefined && !isTime(ttl_ms)) throw new TypeError("Nothing was queued: ttl_ms must be a positive integer.");
    const json = toJsonAt(value, ["value"], {});
    fingerprint(json);  // Refuses invalid links.
    return this.#enqueue({ key, json, ttl_ms });
  }

  async delete(key) { return this.#enqueue({ key }); }

  subscribe(subscriber) {
    const own = (event) => subscriber(event);
    this.#subscribers.add(own);
    this.#copy.read(({ reports }) => resultOf(reports.getAll())).then((events) => this.#show({ events }), () => {});
    return () => void this.#subscribers.delete(own);
  }

  async flush() {
    const requests = new Set(this.#writes().map(({ request }) => request));
    return this.#until(() => !this.#writes().some(({ request }) => requests.has(request)));
  }

  loaded() { return this.#until(() => this.#copy.meta.loaded); }

  close() {
    if (this.#sync) this.#broadcast({ status: { ...this.#link, online: false } });
    this.#closed.abort(new Error("The mirror is closed. Queued writes are sent when it is opened again."));
    this.#subscribers.clear();
    clearTimeout(this.#expiry.timer);
    for (const check of this.#waiters) check();
  }

  /** The row that readers see for `key`, if any. */
  #row(key) {
    const write = this.#pending.get(key), { author } = this.#options;
    const time_ms = write && write.made_ms + (this.#copy.meta.offset_ms ?? 0);
    const row = write ? { json: write.json, author: author?.did, time_ms, expires_ms: author && write.ttl_ms && time_ms + write.ttl_ms } : this.#copy.rows.get(key);
    return row?.json === undefined || row.expires_ms <= this.#copy.now() ? undefined : row;
  }

  #writes() {
    const saved = new Set(this.#unsaved.size ? this.#copy.queue.map(({ request }) => request) : []);
    return [...this.#copy.queue, ...[...this.#unsaved].filter(({ request }) => !saved.has(request))];
  }

  async #enqueue(write) {
    const copy = this.#copy, { prefix, author, type = copy.meta.type } = this.#options, { key } = write;
    this.#closed.signal.throwIfAborted();
    if (type === "owned" ? !author : type && !WRITABLE.includes(type))
      throw new TypeError("Nothing was queued: a mirror writes to kv and doc channels, and with an `author` to owned channels.");
    for (const start of [prefix, author?.prefix ?? ""])
      if (!isKey(toJson(key)) || !key.startsWith(start)) throw new TypeError(`Nothing was queued: the key must start with "${start}" and have 1 to 1024 bytes.`);
    Object.assign(write, { request: crypto.randomUUID(), made_ms: Date.now() },
                  author ? { seen_ms: copy.rows.get(key)?.time_ms ?? 0 } : { base: fingerprint(this.#row(key)?.json) });
    this.#unsaved.add(write);
    const saved = copy.write(async ({ own, queue }) => {
      if (author) write.seen_ms = Math.max(write.seen_ms, (await resultOf(own.get(key)))?.time_ms ?? 0);
      queue.add(write);
    }, "strict");
    this.#update(new Set());
    try {
      await saved;
      this.#broadcast({ queued: true });
      this.#sync?.wake();
      if (!this.#closed.signal.aborted) await copy.refresh();
    } finally {
      this.#unsaved.delete(write);
      this.#update(new Set());
    }
  }

  #broadcast(message) {
    if (!this.#closed.signal.aborted) this.#tabs.postMessage(message);
  }

  async #receive(message) {
    if (message.hello && this.#sync) this.#broadcast({ status: this.#link });
    if (message.queued) this.#sync?.wake();
    await this.#copy.refresh().catch(() => {});  // The next message reads the same commits.
    this.#show(message);
  }

  /** Takes over a status, and delivers events. A stored report is deleted once a subscriber has it. */
  #show({ status = this.#link, events = [] }) {
    this.#link = status;
    for (const { id, json, error, ...event } of events) {
      if (!this.#subscribers.size || this.#reported.has(id)) continue;
      this.#emit({ ...event, ...(error && { error: new PtwopError(error) }), ...(id && (json === undefined ? { deleted: true } : { value: fromJson(json) })) });
      if (!id) continue;
      this.#reported.add(id);
      this.#copy.write(({ reports }) => reports.delete(id)).catch(() => {});  // Then it is reported again.
    }
    this.#update(new Set());
  }

  /** Notifies subscribers of the changed rows `keys`, and of changes in the queue, the expiries and the status. */
  #update(keys) {
    if (this.#closed.signal.aborted) return;
    const before = this.#pending;
    this.#pending = new Map(this.#writes().map((write) => [write.key, write]));
    for (const key of [...before.keys(), ...this.#pending.keys()]) if (before.get(key)?.request !== this.#pending.get(key)?.request) keys.add(key);
    this.#watchExpiry(keys);
    if (keys.size) this.#emit({ type: "change", keys: [...keys] });
    const { status } = this, text = JSON.stringify({ ...status, error: status.error?.message });
    if (text !== this.#lastStatus) {
      this.#lastStatus = text;
      this.#emit({ type: "status", status });
    }
    // One turn later, so that the outcomes of settled writes are delivered first.
    if (this.#waiters.size) setTimeout(() => this.#waiters.forEach((check) => check()));
  }

  /** Adds the keys that have expired since the last check to `keys`, and sets a timer for the next expiry. */
  #watchExpiry(keys) {
    const expiry = this.#expiry, now = this.#copy.now(), due = expiry.next_ms <= now;
    if (due) expiry.next_ms = Infinity;
    for (const key of due ? [...expiry.keys, ...keys] : keys) {
      const expires_ms = this.#row(key)?.expires_ms;
      if (expires_ms) {
        expiry.keys.add(key);
        expiry.next_ms = Math.min(expiry.next_ms, expires_ms);
      } else if (expiry.keys.delete(key)) keys.add(key);
    }
    clearTimeout(expiry.timer);
    if (expiry.keys.size) expiry.timer = setTimeout(() => this.#update(new Set()), Math.min(expiry.next_ms - now, EXPIRY_CHECK_MAX_MS));
  }

  #emit(event) {
    for (const subscriber of [...this.#subscribers]) {
      try {
        subscriber(event);
      } catch (error) {
        reportError(error);
      }
    }
  }

  #until(condition) {
    return new Promise((resolve, reject) => {
      const { signal } = this.#closed, check = () => {
        if (condition()) resolve();
        else if (signal.aborted) reject(signal.reason);
        else return;
        this.#waiters.delete(check);
      };
      this.#waiters.add(check);
      check();
    });
  }
}
