// Applies a gateway's change feed to a mirror's copy. Nothing in a response is trusted to be well formed.
import { shows } from "./copy.js";
import { isTime, openRecord } from "./record.js";
import { OFFSET_MAX_MS, SKEW_MAX_MS } from "./relay.js";
import { resultOf } from "./storage.js";
import { fromJson } from "./values.js";

const PAGE_CHANGES = 1000;

/** Limits a time that nobody signed, since the author's next record must be later. */
export const believedTime = (copy, time_ms) =>
  (isTime(time_ms) ? Math.min(time_ms, Math.min(copy.now(), Date.now() + OFFSET_MAX_MS) + SKEW_MAX_MS - 1) : 0);

export class Feed {
  /** Whether the gateway has sent a record that its author did not sign. */
  forged = false;
  #copy;
  #gateway;
  #options;
  #at;
  #staged;  // During a reload, the new content. Readers see the old content until it is complete.

  constructor(copy, gateway, options) {
    [this.#copy, this.#gateway, this.#options] = [copy, gateway, options];
    // Another gateway's position would skip whatever that gateway withheld.
    if (copy.meta.gateway === gateway.url) this.#at = copy.meta.at;
    else if (copy.meta.gateway) this.#staged = [];
  }

  request(wait_ms, signal) {
    const { address, type } = this.#copy.meta;
    return this.#gateway.caller.callOnce("channel.changes", {
      channel: address, prefix: this.#options.prefix || undefined, since: this.#at, limit: PAGE_CHANGES, wait_ms, records: type === "owned" || undefined,
    }, signal);
  }

  /** Stores a response. Resolves with the events for the changes that were dropped. */
  async apply({ changes, at, more, anew }) {
    const copy = this.#copy, dropped = [];
    if (typeof at !== "string") throw new TypeError("The gateway's change feed has no position.");
    if (anew && this.#at) this.#staged = [];
    let items = (await Promise.all(changes.map((change) => this.#read(change, dropped)))).filter(Boolean);
    const reset = Boolean(this.#staged), idle = !reset && !items.length && at === this.#at && copy.meta.loaded;
    this.#at = at;
    if (reset) {
      this.#staged.push(items);
      if (more) return dropped;
      [items, this.#staged] = [this.#staged.flat(), null];
    }
    if (idle) return dropped;
    await copy.write(async ({ log, meta, own }) => {
      copy.append(log, items.map(({ row }) => row), reset);
      meta.put({ ...copy.meta, at, gateway: this.#gateway.url, loaded: copy.meta.loaded || !more }, 0);
      if (this.#options.author) await this.#compareOwn(own, items, reset);
    });
    await copy.refresh();
    return dropped;
  }

  async #read(change, dropped) {
    const { address, type } = this.#copy.meta, key = change.key ?? change.id, { writer, time_ms, value, record } = change;
    if (typeof key !== "string" || !key.startsWith(this.#options.prefix)) return null;
    let row = { key }, authentic = type !== "owned";
    try {
      if (authentic) {
        fromJson(value);  // Throws now, so that no read can.
        if (!change.deleted) row = { key, json: value, writer, time_ms };
      } else if (change.deleted && !record) row.time_ms = believedTime(this.#copy, time_ms);
      else {
        const { content, ...head } = await openRecord(address, record, writer);
        if (head.key !== key) throw new TypeError("The record was signed for another key.");
        [row, authentic] = [head, true];
        Object.assign(row, content(), change.deleted && { json: undefined });
        return { row, record };
      }
    } catch (error) {
      dropped.push({ type: "invalid", key, gateway: this.#gateway.url, error });
      this.forged ||= !authentic;
      if (!authentic) row = this.#copy.rows.get(key);
    }
    return row && { row };
  }

  /** Keeps the author's newer records, and marks those that the gateway no longer shows. */
  async #compareOwn(own, items, reset) {
    const mine = new Map(items.filter(({ row }) => row.key.startsWith(this.#options.author.prefix)).map((item) => [item.row.key, item]));
    const stored = await (reset ? resultOf(own.getAll()) : Promise.all([...mine.keys()].map((key) => resultOf(own.get(key)))));
    for (const kept of stored.filter(Boolean)) {
      if (shows(mine.get(kept.key)?.row, kept)) own.put({ ...kept, due: undefined });
      else {
        own.put({ ...kept, due: 1 });
        mine.delete(kept.key);
      }
    }
    for (const [key, { row: { time_ms, expires_ms }, record }] of mine) if (record) own.put({ key, record, time_ms, expires_ms });
  }
}
