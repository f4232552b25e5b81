// A mirror's data in IndexedDB, which all tabs share, and this tab's view of it in memory.
//
// log      Batches of rows {key, json, author, writer, time_ms, expires_ms}; a deletion has no
//          `json`. A batch with `reset` starts a snapshot. Batches load much faster than single rows.
// meta     {address, type, gateway, at, loaded, offset_ms}
// queue    Writes that are not settled yet.
// own      The author's latest record for each key; `due: 1` if the gateway does not show it.
// reports  Conflicts and refusals that no subscriber has received.
import { openDatabase, resultOf, transact } from "./storage.js";
import { stringify } from "./values.js";

const NUMBERED = { keyPath: "id", autoIncrement: true };
const STORES = { log: NUMBERED, meta: {}, queue: { ...NUMBERED, index: "key" }, own: { keyPath: "key", index: "due" }, reports: NUMBERED };
const SNAPSHOT_BATCH_ROWS = 1000;
const BATCH_COST = 10;  // Loading a batch costs about as much as loading this many rows.

const after = (id) => IDBKeyRange.lowerBound(id, true);

/** Whether `row` is the author's record `own`, or a later one. */
export const shows = (row, own) => Boolean(row?.author) && row.time_ms >= own.time_ms;

export class Copy {
  rows = new Map();
  queue = [];
  meta = {};
  #database;
  #onChange;
  #lastBatch = 0;
  #logCost = 0;
  #refreshed = Promise.resolve();

  /** `onChange(keys)` is called after each refresh, with the keys whose rows changed. */
  constructor(onChange) { this.#onChange = onChange; }

  async open(name) {
    this.#database = await openDatabase(name, STORES);
    await this.refresh();
    return this.#database;
  }

  read(work) { return transact(this.#database, "readonly", work); }

  write(work, durability) { return transact(this.#database, "readwrite", work, durability); }

  /** The gateway's time, as far as it is known. */
  now() { return Date.now() + (this.meta.offset_ms ?? 0); }

  /** Reads what any tab has committed since the last refresh. */
  refresh() {
    const run = async () => {
      const [batches, meta, ids, added] = await this.read(({ log, meta, queue }) => Promise.all(
        [log.getAll(after(this.#lastBatch)), meta.get(0), queue.getAllKeys(), queue.getAll(after(this.queue.at(-1)?.id ?? 0))].map(resultOf)));
      const queued = new Set(ids);
      this.queue = [...this.queue.filter(({ id }) => queued.has(id)), ...added];
      this.meta = meta ?? {};
      this.#onChange(this.#replay(batches));
    };
    return this.#refreshed = this.#refreshed.then(run, run);
  }

  /** Adds `rows` to the log, or with `reset` replaces all rows. Only the tab that syncs may call it. */
  append(log, rows, reset) {
    if (!reset && this.#logCost < 2 * this.rows.size + 2000) return rows.length && log.add({ rows });
    const all = new Map(reset ? [] : this.rows);
    for (const row of rows) all.set(row.key, row);
    // Without a time, a deletion has nothing to remember.
    const kept = [...all.values()].filter((row) => row.json !== undefined || row.time_ms);
    log.clear();
    for (let at = 0; at === 0 || at < kept.length; at += SNAPSHOT_BATCH_ROWS) log.add({ reset: !at, rows: kept.slice(at, at + SNAPSHOT_BATCH_ROWS) });
  }

  #replay(batches) {
    const before = this.rows, keys = new Set();
    for (const { id, reset, rows } of batches) {
      if (reset) [this.rows, this.#logCost] = [new Map(), 0];
      for (const row of rows) {
        this.rows.set(row.key, row);
        keys.add(row.key);
      }
      this.#logCost += rows.length + BATCH_COST;
      this.#lastBatch = id;
    }
    if (this.rows !== before)
      for (const [key, row] of before) keys[stringify(row) === stringify(this.rows.get(key)) ? "delete" : "add"](key);
    return keys;
  }
}
