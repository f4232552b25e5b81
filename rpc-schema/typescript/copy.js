// One selection of a channel's rows: their log in IndexedDB, and this tab's view of it in memory.
//
// A row is {key, json, private, author, writer, time_ms, expires_ms}; a deletion has no `json`. The log holds batches,
// which load much faster than single rows. A batch with `reset` starts a snapshot. The copy's `meta` has:
//
// prefix, path           The selection.
// address, type          The channel.
// created_ms             Tells a copy from an earlier one of the same name, which was cleared or deleted.
// revision, batches      A new value with each commit; the number of the last batch.
// gateway, at, unlisted  The feed's position and who issued it; whether a window has further records.
// listed                 The number of rows when a window was last extended.
// time_ms, offset_ms     That gateway's time at the commit, and its lead over the browser's clock.
// loaded                 The copy has been complete once.
// synced                 The rows reflect the settled writes up to this id.
// ahead                  See spare.js.
// stale, audit           A reload is due; a check of the mirror's own writes is due.
// scoped, tokenless      See unnamed.js.
import { randomId } from "./caller.js";
import { Stopwatch } from "./clock.js";
import { resultOf } from "./storage.js";
import { stringify } from "./values.js";

const SNAPSHOT_BATCH_ROWS = 1000;
const BATCH_COST = 10;  // Loading a batch costs about as much as loading this many rows.
export const UNUSED_MS = 30 * 86_400_000;

const batchesAfter = (name, batch = 0) => IDBKeyRange.bound([name, batch], [name, Infinity], true);

export function deleteCopy({ log, copies }, name) {
  copies.delete(name);
  log.delete(batchesAfter(name));
}

/** Deletes the copies whose `meta` passes `test`. A tab that has one open loads it again. */
export async function deleteCopies(stores, test) {
  const [names, metas] = await Promise.all([stores.copies.getAllKeys(), stores.copies.getAll()].map(resultOf));
  for (const name of names.filter((_, i) => test(metas[i]))) deleteCopy(stores, name);
}

/** Deletes the copies that have not been synced for a long time before `now_ms`. */
export const deleteUnused = (stores, now_ms) => deleteCopies(stores, (meta) => (meta.time_ms ?? meta.created_ms) < now_ms - UNUSED_MS);

export const countLive = (rows) => [...rows].filter(({ json }) => json !== undefined).length;

export class Copy {
  rows = new Map();
  meta = {};
  #selection;
  #logCost = 0;
  #sinceCommit = new Stopwatch();

  constructor(name, selection) { [this.name, this.#selection] = [name, selection]; }

  /** The `meta` of a copy that is not stored. */
  blank() { return { ...this.#selection, created_ms: Date.now() }; }

  /** The gateway's time, as far as it is known. */
  now() { return Date.now() + (this.meta.offset_ms ?? 0); }

  /** What `madeAt` needs to know about a write that is made now. */
  stamp() {
    const { offset_ms, time_ms = 0 } = this.meta;
    return { made_ms: Date.now(), offset_ms, earliest_ms: time_ms + this.#sinceCommit.least() };
  }

  /** Reads what any tab has committed since the last `replay`. */
  async read({ log, copies }) {
    const meta = await resultOf(copies.get(this.name)) ?? this.blank(), known = meta.created_ms === this.meta.created_ms;
    return [meta, await resultOf(log.getAll(batchesAfter(this.name, known ? this.meta.batches : 0)))];
  }

  /** Takes over the result of `read`. Returns the keys whose rows changed. */
  replay([meta, batches]) {
    const before = this.rows, keys = new Set();
    if (meta.time_ms !== this.meta.time_ms) this.#sinceCommit = new Stopwatch();
    this.meta = meta;
    for (const { reset, rows } of batches) {
      if (reset) [this.rows, this.#logCost] = [new Map(), 0];
      for (const row of rows) {
        this.rows.set(row.key, row);
        keys.add(row.key);
      }
      this.#logCost += rows.length + BATCH_COST;
    }
    if (this.rows !== before)
      for (const [key, row] of before) keys[stringify(row) === stringify(this.rows.get(key)) ? "delete" : "add"](key);
    return keys;
  }

  /**
   * Stores `meta` and adds `rows`, or with `reset` replaces all rows. Resolves with false, and stores nothing, if there
   * was another commit since `meta` was read. So a tab that resumes cannot store an outdated response.
   */
  async commit({ log, copies }, meta, rows = [], reset = false) {
    if ((await resultOf(copies.get(this.name)))?.revision !== meta.revision) return false;
    let { batches = 0 } = meta;
    if (reset || this.#logCost >= 2 * this.rows.size + 2000) {
      const all = new Map(reset ? [] : this.rows);
      for (const row of rows) all.set(row.key, row);
      // Without a time, a deletion has nothing to remember.
      const kept = [...all.values()].filter((row) => row.json !== undefined || row.time_ms);
      log.delete(batchesAfter(this.name));
      for (let at = 0; at === 0 || at < kept.length; at += SNAPSHOT_BATCH_ROWS)
        log.add({ reset: !at, rows: kept.slice(at, at + SNAPSHOT_BATCH_ROWS) }, [this.name, ++batches]);
    } else if (rows.length) log.add({ rows }, [this.name, ++batches]);
    copies.put({ ...meta, batches, revision: randomId() }, this.name);
    return true;
  }
}
