// The database that all mirrors of one channel, author and user share, and this tab's view of it in memory.
//
// log, copies  One copy for each selection: see copy.js.
// writes       See outbox.js.
// own          See own.js, or without an author receipts.js.
// reports      Events that no subscriber has received.
// marks        The database's `epoch`, and the writes that were adopted from each other database.
import { randomId } from "./caller.js";
import { Stopwatch } from "./clock.js";
import { Copy } from "./copy.js";
import { mirrorError } from "./errors.js";
import { adopt, merge } from "./outbox.js";
import { openDatabase, resultOf, storageError, transact } from "./storage.js";

const NUMBERED = { keyPath: "id", autoIncrement: true };
const STORES = {
  log: {}, copies: {}, writes: { ...NUMBERED, index: "key" }, own: { keyPath: "key", index: "due" }, reports: NUMBERED, marks: {},
};
const FRESH_MS = 5000;

/** Updates `known`, the items of a numbered store, and reads only the new ones. */
async function readNumbered(store, known) {
  const newer = IDBKeyRange.lowerBound(known.at(-1)?.id ?? 0, true);
  const [ids, added] = await Promise.all([store.getAllKeys(), store.getAll(newer)].map(resultOf)), present = new Set(ids);
  return [...known.filter(({ id }) => present.has(id)), ...added];
}

export class Store {
  writes = [];
  reports = [];
  /** The keys in `own` that wait for the copy's gateway. */
  due = [];
  /** Why the last refresh failed. */
  error;
  /** Set when the browser has cleared the database. */
  cleared;
  #name;
  #on;
  #connection;
  #epoch;
  #wiped = false;
  #appended = [];  // Stored, but not yet read into `writes`.
  #closed = false;
  #running = Promise.resolve();
  #next;
  #sinceRefresh;

  /** Calls `on.refresh(keys)` with the keys whose rows changed, `on.commit()`, and `on.deleted()`. */
  constructor(name, { prefix, path, type, reverse, limit }, on) {
    [this.#name, this.#on] = [name, on];
    this.copy = new Copy(JSON.stringify([prefix, path, type, limit && Boolean(reverse)]), { prefix, path });
  }

  read(work) { return this.#transact("readonly", work); }

  /** For changes that no reader shows. */
  write(work, durability) { return this.#transact("readwrite", work, durability); }

  /** Like `write`, and then shows the change in all tabs. */
  async publish(work, durability) {
    const result = await this.write(work, durability);
    this.#on.commit();
    await this.refresh();
    return result;
  }

  /** Queues a write. Storing it takes a single step, so that a page can still do it while it is being frozen. */
  async append(write) {
    await this.#transact("readwrite", ({ writes }) => writes.add({ ...write, unmerged: true }), "strict", true);
    this.#appended.push(write);
    await this.publish((stores) => merge(stores, [write])).catch(() => this.refresh());  // Then the sender merges it.
  }

  /** Reads what any tab has committed. Never rejects, but sets `error`. */
  refresh() { return this.#next ??= this.#running = this.#running.then(() => this.#load()); }

  close() {
    this.#closed = true;
    this.#connection?.then((database) => database.close(), () => {});
  }

  async #load() {
    let keys = new Set();
    const appended = this.#appended.length;
    this.#next = null;
    try {
      const started = new Stopwatch(), [rows, writes, reports, due] = await this.read(async (stores) => {
        const parts = await Promise.all([
          this.copy.read(stores), ...["writes", "reports"].map((name) => readNumbered(stores[name], this.#wiped ? [] : this[name]))]);
        const [[{ gateway = "" }]] = parts;
        return [...parts, await resultOf(stores.own.index("due").getAllKeys(gateway))];
      });
      keys = this.copy.replay(rows);
      this.#appended.splice(0, appended);
      [this.writes, this.reports, this.due, this.error, this.#wiped, this.#sinceRefresh] = [writes, reports, due, undefined, false, started];
    } catch (error) {
      this.error = error;
    }
    this.#on.refresh(keys);
  }

  async #transact(...given) {
    if (this.#closed) throw mirrorError("closed", "The mirror is closed.");
    const connection = this.#connection ??= this.#connect();
    let database;
    try {
      database = await connection;
      return await transact(database, ...given);
    } catch (error) {
      // A connection can end without a `close` event.
      if ((!database || error.name === "InvalidStateError") && connection === this.#connection) this.#connection = null;
      throw storageError(error);
    }
  }

  async #connect() {
    const database = await openDatabase(this.#name, STORES), { name } = this.copy;
    database.onversionchange = this.#on.deleted;
    database.onclose = () => {
      this.#connection = null;
      this.refresh();
    };
    const epoch = await transact(database, "readwrite", async (stores) => {
      const { copies, marks } = stores, fresh = randomId();
      const [meta, stored = fresh] = await Promise.all([copies.get(name), marks.get("epoch")].map(resultOf));
      if (!meta) copies.add({ ...this.copy.blank(), revision: fresh }, name);
      if (stored === fresh) marks.add(fresh, "epoch");
      if (this.#epoch && this.#epoch !== stored) await this.#restore(stores);
      return stored;
    }).catch((error) => {
      database.close();
      throw error;
    });
    if (epoch !== this.#epoch) [this.#epoch, this.#wiped] = [epoch, true];
    return database;
  }

  /** Stores this tab's writes again after the browser cleared the database. A suspended tab's may be outdated. */
  #restore(stores) {
    this.cleared = true;
    const doubt = this.#sinceRefresh?.most() > FRESH_MS && mirrorError("storage_cleared",
      "The browser cleared its storage, and whether this write was sent is not known. Retry or discard it.");
    return adopt(stores, this.#epoch, [...this.writes.filter(({ state }) => state !== "sent"), ...this.#appended], this.reports, doubt);
  }
}
