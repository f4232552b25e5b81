// A local copy of a channel with a queue of writes, shared by the tabs of one origin. ../README.md maps its parts.
import { storeAgain } from "./author.js";
import { toBase64 } from "./bases.js";
import { randomId } from "./caller.js";
import { utf8 } from "./cbor.js";
import { fingerprint } from "./conditional.js";
import { countLive } from "./copy.js";
import { mirrorError, PtwopError } from "./errors.js";
import { Gateway, WRITABLE } from "./gateway.js";
import { importLegacy, isLegacy, listDatabases } from "./legacy.js";
import { TabLink } from "./link.js";
import { Listeners } from "./listeners.js";
import { discard, isFailed, isQueued, requeue } from "./outbox.js";
import { applyPatch, isObject } from "./patch.js";
import { inheritsPrivacy } from "./private.js";
import { ADDRESS, isKey, isTime, subtle } from "./record.js";
import { toEntry } from "./rows.js";
import { covers, inScope } from "./selection.js";
import { Store } from "./store.js";
import { Sync } from "./sync.js";
import { importUnnamed, UNKNOWN_USER } from "./unnamed.js";
import { fromJson, toJson, toJsonAt } from "./values.js";
import { View } from "./view.js";

const COUNTS_PER_CALL = 100;

const contentOf = ({ json, patch, private: encrypted, error }) => ({
  ...(json === undefined ? { deleted: true } : { value: fromJson(json) }),
  ...(patch && { patch: fromJson(patch) }), ...(encrypted && { private: true }), ...(error && { error: new PtwopError(error) }),
});
const toWrite = (write) => ({ id: write.request, state: write.state, key: write.key, ...contentOf(write) });

function checkOptions(endpoints, { prefix = "", path, reverse, limit, author, type, user }) {
  // These options imply `owned`, so that a gateway cannot turn verification off by naming another type.
  const signed = author || endpoints.length > 1 || path !== undefined;
  type ??= signed || prefix.startsWith("~") ? "owned" : undefined;
  if (signed && type !== "owned") throw new TypeError("`author`, `gateways` and `path` need a channel of type owned.");
  if (path !== undefined && typeof path !== "string") throw new TypeError("`path` must be a string.");
  if (limit !== undefined && (path === undefined || !isTime(limit))) throw new TypeError("`limit` must be a positive integer, and needs a `path`.");
  if (user !== undefined && (typeof user !== "string" || !user)) throw new TypeError("`user` must be a string that is not empty.");
  const hasToken = endpoints.some(({ token }) => token);
  if (hasToken && !user)
    throw new TypeError("A mirror with a token needs the option `user`, or the next person in this browser would get its data and its queue. "
      + "Nothing was opened. Give the id of the signed-in user.");
  subtle();
  if (!globalThis.navigator?.locks) throw new TypeError("A mirror needs a browser with IndexedDB and Web Locks.");
  return { prefix, path, reverse, limit, author, type, user, hasToken };
}

export class Mirror {
  #options;
  #store;
  #view;
  #link;
  #gateways;  // For this tab's own requests.
  #wanted;
  #listeners = new Listeners();
  #closed = new AbortController();
  #unsaved = new Map();  // Writes on their way into the queue, and their transactions.
  #importErrors = new Map();
  #reported = new Set();
  #known = new WeakSet();  // The stored writes for which the sync was woken.
  #keyStored;
  #lastStatus;
  #snapshot;
  #entries;
  #entryOf = new WeakMap();

  /** `endpoints` are `{url, token, caller}`. */
  static async open(channel, endpoints, options) {
    const mirror = new Mirror();
    await mirror.#open(channel, endpoints, checkOptions(endpoints, options)).catch((error) => {
      mirror.close();
      throw error;
    });
    return mirror;
  }

  get status() {
    const { meta } = this.#store.copy, writes = this.#writes(), link = this.#link.state;
    const broken = this.#closed.signal.reason ?? this.#store.error, error = broken ?? link.error ?? [...this.#importErrors.values()][0];
    const online = link.online && !broken, loaded = Boolean(meta.loaded), queued = writes.filter(isQueued).length;
    // A tab with another token may have filled the copy from another gateway.
    const current = link.current && link.gateway === meta.gateway;
    const checking = !this.#options.author && (meta.audit || this.#store.due.some((key) => inScope(this.#options, { key })));
    return {
      online, gateway: link.gateway ?? null, loaded, queued, failed: writes.filter(isFailed).length,
      synced: Boolean(online && current && loaded && !queued && !checking && !error), error: error && new PtwopError(error),
      ...(this.#wanted && { more: Boolean(meta.unlisted) || this.#view.rows().length > this.#wanted }),
    };
  }

  now() { return this.#store.copy.now(); }

  get(key) {
    const row = this.#view.row(key);
    return row && toEntry(row);
  }

  list(selection = {}) { return this.#rows().filter(({ key }) => covers(selection, key)).map(toEntry); }

  // This and `subscribe` are bound, because React calls them as plain functions.
  snapshot = () => this.#snapshot ??= Object.freeze({
    entries: this.#entries ??= Object.freeze(this.#rows().map((row) => this.#entryOf.get(row) ?? this.#entryOf.set(row, toEntry(row)).get(row))),
    status: this.status,
    failed: this.#writes().filter(isFailed).map(toWrite),
  });

  subscribe = (subscriber) => {
    this.#store.refresh();  // Delivers the stored reports.
    return this.#listeners.subscribe(subscriber);
  };

  async more(count = this.#options.limit) {
    if (!this.#wanted || !isTime(count)) throw new TypeError("more() needs a mirror with a `limit`, and a positive integer or no argument.");
    const { copy } = this.#store, shown = this.#wanted, wanted = this.#wanted += count;
    this.#link.ping();
    this.#update(new Set(this.#rows().slice(shown).map(({ key }) => key)));
    await this.#listeners.until(() => copy.meta.loaded && (!copy.meta.unlisted || countLive(copy.rows.values()) >= wanted));
  }

  async count(paths, { exact, limit } = {}) {
    if (!Array.isArray(paths)) throw new TypeError("count() takes an array of paths.");
    const isCurrent = ({ url }) => url === this.#link.state.gateway;
    let failure;
    for (const gateway of [...this.#gateways].sort((a, b) => isCurrent(b) - isCurrent(a))) {
      try {
        await gateway.describe();
        const counts = [];
        for (let at = 0; at < paths.length; at += COUNTS_PER_CALL)
          counts.push(...(await gateway.call("owned.count", { paths: paths.slice(at, at + COUNTS_PER_CALL), exact, limit })).counts);
        return counts;
      } catch (error) {
        gateway.forget();
        failure ??= error;
      }
    }
    throw failure;
  }

  async put(key, value, { ttl_ms, private: encrypted } = {}) {
    if (ttl_ms !== undefined && !isTime(ttl_ms)) throw new TypeError("Nothing was queued: ttl_ms must be a positive integer.");
    if (encrypted && !this.#options.author) throw new TypeError("Nothing was queued: a private value needs an `author`.");
    const json = toJsonAt(value, ["value"], {});
    fingerprint(json);  // Refuses invalid links.
    await this.#enqueue({ key: this.#checkKey(key), json, ttl_ms, private: Boolean(encrypted), public: encrypted === false });
  }

  async patch(key, fields) {
    const { type = this.#store.copy.meta.type ?? "doc" } = this.#options, patch = toJsonAt(fields, ["patch"], {});
    if (type !== "doc") throw new TypeError("Nothing was queued: only a doc channel takes patches. Use put().");
    if (!isObject(patch)) throw new TypeError("Nothing was queued: a patch must be an object.");
    fingerprint(patch);
    await this.#enqueue({ key: this.#checkKey(key), json: applyPatch(this.#view.row(key)?.json, patch), patch });
  }

  async delete(key) { await this.#enqueue({ key: this.#checkKey(key) }); }

  writes() { return this.#writes().filter(({ state }) => state !== "sent").map(toWrite); }

  async retry(id) {
    const failed = this.#writes().find((write) => write.request === id && isFailed(write));
    if (!failed || this.#view.latest(failed.key)?.pending) return false;
    const { key, patch, until_ms } = failed, ttl_ms = until_ms ? until_ms - this.now() : failed.ttl_ms;
    if (ttl_ms <= 0) return this.discard(id).then(() => false);
    const json = patch && covers(this.#options, key) ? applyPatch(this.#view.row(key)?.json, patch) : failed.json;
    return this.#enqueue({ key, json, patch, ttl_ms: patch ? undefined : ttl_ms, private: failed.private, public: failed.public }, failed);
  }

  async discard(id) {
    const write = this.#writes().find(({ request }) => request === id);
    return Boolean(write) && this.#store.publish((stores) => discard(stores, write), "strict");
  }

  async flush() {
    const store = this.#store, untilNone = (test) => {
      const last = store.writes.at(-1)?.id ?? Infinity;
      return this.#listeners.until(() => !store.error && !store.writes.some((write) => covers(this.#options, write.key) && test(write, last)));
    };
    await Promise.allSettled(this.#unsaved.values());
    await this.#listeners.until(() => !store.error);
    await untilNone((write, last) => isQueued(write) && (write.id <= last || write.first <= last));
    // The copy then shows the outcomes. Only a conflict has to wait for the first sync.
    await untilNone(({ id, state }, last) => id <= last && !(id <= store.copy.meta.synced)
      && (state === "conflict" || (state === "sent" && store.copy.meta.loaded)));
  }

  loaded() { return this.#listeners.until(() => this.#store.copy.meta.loaded); }

  close() { this.#stop(mirrorError("closed", "The mirror is closed. Queued writes are sent when it is opened again.")); }

  async #open(channel, endpoints, options) {
    const isAddress = ADDRESS.test(channel), identity = [isAddress ? "" : endpoints[0].url, channel, options.author?.did];
    const unnamed = `ptwop mirrors ${JSON.stringify(identity)}`, { signal } = this.#closed;
    const name = options.user ? `${unnamed} ${JSON.stringify(options.user)}` : unnamed;
    const store = this.#store = new Store(name, options, {
      refresh: (keys) => this.#update(keys),
      commit: () => this.#link?.post(),
      deleted: () => this.#stop(mirrorError("closed", "A script has deleted the mirror's database. Open the mirror again."), true),
    });
    [this.#options, this.#wanted, this.#view] = [options, options.limit, new View(store.copy, options, () => this.#update())];
    // Tabs with different tokens sync separately, so that none depends on another's permissions.
    const access = subtle().digest("SHA-256", utf8(JSON.stringify(endpoints.map(({ url, token }) => [url, token]))));
    const [, databases] = await Promise.all([store.refresh(), listDatabases()]);
    if (store.error) throw store.error;
    const fill = (target) => importLegacy(target, databases, identity, options, signal, this.#importErrors);
    if (!options.user) await fill(store);
    else if (databases?.some((one) => one.name === unnamed || isLegacy(one.name)) ?? true)
      await importUnnamed(store, unnamed, options, signal, this.#importErrors, fill);
    const { meta } = store.copy, described = { name: channel, address: isAddress ? channel : meta.address, type: options.type ?? meta.type };
    const gateways = (until) => endpoints.map((endpoint) => new Gateway(endpoint, described, until));
    this.#gateways = gateways(signal);
    this.#link = new TabLink(name, store.copy.name + toBase64(new Uint8Array(await access)), {
      sync: (term, notify) => new Sync(store, gateways(term), options, term, notify),
      wanted: () => this.#wanted,
      refresh: () => store.refresh(),
      update: (events) => this.#update(new Set(), events),
    });
    signal.throwIfAborted();
    this.#update();
  }

  #stop(reason, notify) {
    this.#closed.abort(reason);
    for (const part of [this.#link, this.#store, this.#view]) part?.close();
    this.#snapshot = null;
    if (notify && this.#link) this.#listeners.emit({ type: "status", status: this.status });
    this.#listeners.close(reason);
  }

  #rows() { return this.#view.rows().slice(0, this.#wanted); }

  #writes() {
    const writes = this.#store.writes.filter((write) => inScope(this.#options, write));
    const saved = new Set(this.#unsaved.size ? writes.map(({ request }) => request) : []);
    return [...writes, ...[...this.#unsaved.keys()].filter(({ request }) => !saved.has(request))];
  }

  #checkKey(key) {
    const { prefix, path = "", author, type = this.#store.copy.meta.type } = this.#options;
    if (type === "owned" ? !author : type && !WRITABLE.includes(type))
      throw new TypeError("Nothing was queued: a mirror writes to kv and doc channels, and with an `author` to owned channels.");
    for (const start of [prefix, author ? author.prefix + path : ""])
      if (!isKey(toJson(key)) || !key.startsWith(start))
        throw new TypeError(`Nothing was queued: the key must start with "${start}" and have 1 to 1024 bytes.`);
    return key;
  }

  /** Queues `write`. If it retries the write `failed`, resolves with the result of `requeue`. */
  async #enqueue(write, failed) {
    this.#closed.signal.throwIfAborted();
    const { copy } = this.#store, { key } = write, shown = this.#view.latest(key);
    Object.assign(write, copy.stamp(), { state: "queued", request: randomId(), scoped: !failed || failed.scoped, tokenless: !this.#options.user });
    if (!failed) write.known = this.#store.writes.at(-1)?.id ?? 0;
    // A retry keeps the basis of the failed write if the mirror cannot show the key. Writes are taken over without their copy.
    const showsKey = covers(this.#options, key) && (copy.meta.loaded || shown || failed?.error?.data?.kind !== UNKNOWN_USER);
    if (!write.patch) write.after = shown?.write?.request;
    else write.seen = showsKey ? [this.#view.row(key)?.json] : failed.seen;
    if (this.#options.author) {
      if (shown?.private && inheritsPrivacy(write)) write.private = true;
      write.seen_ms = shown?.write?.seen_ms ?? shown?.time_ms ?? 0;
      write.floor_ms = Math.max(copy.rows.get(key)?.time_ms ?? 0, failed?.floor_ms ?? 0);
    } else if (showsKey) write.base = fingerprint(this.#view.row(key)?.json);
    else write.base = failed.state === "conflict" ? null : failed.base;
    const saved = failed ? this.#store.publish((stores) => requeue(stores, failed, write), "strict") : this.#store.append(write);
    this.#unsaved.set(write, saved);
    this.#update();
    try {
      return await saved;
    } finally {
      this.#unsaved.delete(write);
      this.#update();
      await this.#keyStored;
    }
  }

  /** Notifies the app of the changed rows `keys`, of `events`, and of whatever else has changed. */
  #update(keys = new Set(), events = []) {
    if (this.#closed.signal.aborted) return;
    const { writes } = this.#store;
    this.#view.update(this.#writes(), keys);
    // After a reload, only this author's key leads to its queue.
    if (this.#store.cleared && writes.length)
      [this.#store.cleared, this.#keyStored] = [false, storeAgain(this.#options.author).catch(() => this.#store.cleared = true)];
    if (!this.#link) return;
    const added = writes.filter((write) => !this.#known.has(write) && this.#known.add(write));
    const settled = added.some((write) => !isQueued(write) && covers(this.#options, write.key));
    const { status } = this, text = JSON.stringify([status, status.error?.message, writes.findLast(isFailed)?.id]);
    const changed = text !== this.#lastStatus;
    this.#lastStatus = text;
    // A copy that was cleared must not wait for the end of a long poll.
    if (added.length || changed) this.#link.sync?.wake({ feed: settled || (status.online && !status.loaded) });
    if (keys.size) this.#entries = null;
    if (keys.size || changed) this.#snapshot = null;
    if (keys.size) this.#listeners.emit({ type: "change", keys: [...keys] });
    if (changed) this.#listeners.emit({ type: "status", status: this.status });
    this.#deliver(events);
    this.#listeners.check();
  }

  /** Emits `events` and the stored reports. A report is passed to the other tabs and deleted once a subscriber has it. */
  #deliver(events) {
    const { copy, reports } = this.#store;
    for (const event of [...reports.filter(({ synced = 0 }) => synced <= (copy.meta.synced ?? 0)), ...events]) {
      const { id, request, type, key, row } = event;
      if (!this.#listeners.any || this.#reported.has(request) || !covers(this.#options, key)) continue;
      if (request) this.#reported.add(request);
      if (reports.includes(event)) {
        this.#link.post({ events: [event] });
        this.#store.write((stores) => stores.reports.delete(id)).catch(() => {});  // Then it is reported again.
      }
      this.#listeners.emit(row ? { type: "change", keys: [key], replaced: toEntry(row) }
        : request ? { type, key, ...contentOf(event) } : { ...event, error: new PtwopError(event.error) });
    }
  }
}
