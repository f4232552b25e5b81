// What a mirror's readers see: the copy, overlaid with the writes that it does not reflect yet, less what has expired.
import { isQueued } from "./outbox.js";
import { covers, sorted } from "./selection.js";

const EXPIRY_CHECK_MAX_MS = 60_000;

export class View {
  #copy;
  #options;
  #onExpiry;
  #overlay = new Map();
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
    const before = this.#overlay, { synced = 0 } = this.#copy.meta;
    const shown = [...writes.filter(({ state, id }) => state === "sent" && id > synced), ...writes.filter(isQueued)];
    this.#overlay = new Map(shown.filter(({ key }) => covers(this.#options, key)).map((write) => {
      const row = before.get(write.key), same = row?.write.request === write.request && row.write.state === write.state;
      return [write.key, same ? row : this.#toRow(write)];
    }));
    for (const key of [...before.keys(), ...this.#overlay.keys()]) if (before.get(key) !== this.#overlay.get(key)) keys.add(key);
    if (keys.size) this.#sorted = null;
    this.#watchExpiry(keys);
  }

  close() { clearTimeout(this.#timer); }

  #toRow(write) {
    const { key, json, ttl_ms, made_ms, offset_ms = 0, time_ms = made_ms + offset_ms } = write, author = this.#options.author?.did;
    const expires_ms = write.expires_ms ?? (author && ttl_ms && time_ms + ttl_ms);
    return { key, json, private: write.private, author, time_ms, expires_ms, pending: isQueued(write), write };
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
