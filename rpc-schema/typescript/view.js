// What a mirror's readers see: the copy, overlaid with the writes that it does not reflect yet, less what has expired.
import { isQueued } from "./outbox.js";
import { applyPatch } from "./patch.js";
import { covers, sorted } from "./selection.js";

const EXPIRY_CHECK_MAX_MS = 60_000;

export class View {
  #copy;
  #options;
  #onExpiry;
  #overlay = new Map();
  #rowOf = new Map();  // By `request`.
  #sorted;
  #expiring = new Map();  // Whether each key with an expiry time was visible at the last check.
  #checked_ms = 0;
  #next_ms = Infinity;
  #timer;

  constructor(copy, options, onExpiry) { [this.#copy, this.#options, this.#onExpiry] = [copy, options, onExpiry]; }

  /** The latest row for `key`, even if it is deleted or expired. One that comes from a write has that `write`. */
  latest(key) {
    const over = this.#overlay.get(key), row = this.#copy.rows.get(key);
    return !over || (!over.pending && row?.time_ms >= over.write.time_ms) ? row : over;
  }

  row(key) {
    const row = this.latest(key);
    return row?.json === undefined || row.expires_ms <= this.#copy.now() ? undefined : row;
  }

  /** All visible rows, in order. */
  rows() {
    const { rows, meta } = this.#copy;
    this.#sorted ??= sorted([...rows.keys(), ...[...this.#overlay.keys()].filter((key) => !rows.has(key))], this.#options, meta.type);
    return this.#sorted.map((key) => this.row(key)).filter(Boolean);
  }

  /** Takes over `writes`. `keys` are those whose rows changed; adds those that changed for another reason. */
  update(writes, keys) {
    const before = this.#overlay, known = this.#rowOf, { synced = 0 } = this.#copy.meta;
    const shown = [...writes.filter(({ state, id }) => state === "sent" && id > synced), ...writes.filter(isQueued)];
    [this.#overlay, this.#rowOf] = [new Map(), new Map()];
    for (const write of shown.filter(({ key }) => covers(this.#options, key))) {
      const under = write.patch && this.row(write.key), old = known.get(write.request);
      const row = old?.write.state === write.state && old.private === write.private && old.under === under ? old : this.#toRow(write, under);
      this.#overlay.set(write.key, row);
      this.#rowOf.set(write.request, row);
    }
    for (const key of [...before.keys(), ...this.#overlay.keys()]) if (before.get(key) !== this.#overlay.get(key)) keys.add(key);
    if (keys.size) this.#sorted = null;
    this.#watchExpiry(keys);
  }

  close() { clearTimeout(this.#timer); }

  /** A patch applies to the row `under`, and keeps its expiry. */
  #toRow(write, under) {
    const { key, patch, ttl_ms, made_ms, offset_ms = 0, time_ms = made_ms + offset_ms } = write, author = this.#options.author?.did;
    const json = patch ? applyPatch(under?.json, patch) : write.json;
    const expires_ms = under?.expires_ms ?? write.expires_ms ?? (author && ttl_ms && time_ms + ttl_ms);
    return { key, json, private: write.private, author, time_ms, expires_ms, pending: isQueued(write), write, under };
  }

  #watchExpiry(keys) {
    // A clock that is set back makes expired keys visible again.
    const now = this.#copy.now(), due = this.#next_ms <= now || now < this.#checked_ms;
    this.#checked_ms = now;
    if (due) this.#next_ms = Infinity;
    for (const key of due ? [...this.#expiring.keys(), ...keys] : keys) {
      const expires_ms = this.latest(key)?.expires_ms, visible = expires_ms > now;
      if (!expires_ms && !this.#expiring.size) continue;
      if (this.#expiring.get(key) !== visible) keys.add(key);
      if (expires_ms) this.#expiring.set(key, visible);
      else this.#expiring.delete(key);
      if (visible) this.#next_ms = Math.min(this.#next_ms, expires_ms);
    }
    clearTimeout(this.#timer);
    if (this.#next_ms < Infinity) this.#timer = setTimeout(this.#onExpiry, Math.min(this.#next_ms - now, EXPIRY_CHECK_MAX_MS));
  }
}
