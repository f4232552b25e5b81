// Interactive transactions on `sql` channels.
import { mayHaveRun, pause } from "./caller.js";
import { OTHER_VERSION, OUTCOME_UNKNOWN } from "./errors.js";

const HEARTBEAT_MS = 1000, WAIT_MS = 5000, LAST_WAIT_MS = 1000, OUTCOME_MS = 30_000;

/** Begins a plain transaction instead if the daemon is too old. */
function beginImmediate(caller, params) {
  return caller.call("sql.begin", { ...params, immediate: true })
    .catch((error) => (error.message.includes('has no parameter "immediate"') ? caller.call("sql.begin", params) : Promise.reject(error)));
}

export class Transactions {
  #client;
  #newCaller;
  #callers = new Map();  // By `tx`.
  #last = new Map();  // For each partition, a promise for the end of its immediate transactions.

  constructor(client, newCaller) { [this.#client, this.#newCaller] = [client, newCaller]; }

  /** An immediate transaction has its own connection, so that the requests which wait for it cannot hold it up. */
  callerOf(tx) { return this.#callers.get(tx); }

  async run(channel, work, { partition, tries = 10, immediate = false, waitMs = WAIT_MS } = {}) {
    const database = { channel, partition };
    for (let left = tries; ; left--, immediate = true) {
      const { result, failure } = await (immediate
        ? this.#inOrder(database, waitMs, (leftMs) => this.#attemptLocked(database, work, leftMs))
        : this.#attempt(database, work, (await this.#client.sql.begin(channel, { partition, wait_ms: waitMs })).tx));
      if (!failure) return result;
      if (left <= 1) throw failure;
    }
  }

  /** A client's immediate transactions wait for each other here, because the number of connections is limited. */
  #inOrder(database, waitMs, start) {
    const key = JSON.stringify(database), earlier = this.#last.get(key), until = performance.now() + waitMs, waited = new AbortController();
    const done = Promise.race([earlier, pause(waitMs, waited.signal)]).then(() => {
      waited.abort();
      return start(Math.max(Math.min(waitMs, LAST_WAIT_MS), Math.round(until - performance.now())));
    });
    const last = Promise.allSettled([earlier, done]).then(() => this.#last.get(key) === last && this.#last.delete(key));
    this.#last.set(key, last);
    return done;
  }

  async #attemptLocked(database, work, waitMs) {
    const caller = this.#newCaller();
    let tx, heartbeat;
    try {
      ({ tx } = await beginImmediate(caller, { ...database, wait_ms: waitMs }));
      this.#callers.set(tx, caller);
      // Over HTTP, only requests tell the daemon that the client is alive.
      heartbeat = setInterval(() => this.#client.sql.exec(database.channel, [{ sql: "SELECT 1" }], { tx }).catch(() => {}), HEARTBEAT_MS);
      return await this.#attempt(database, work, tx);
    } finally {
      clearInterval(heartbeat);
      this.#callers.delete(tx);
      await caller.close();
    }
  }

  /** Runs `work` in `tx`. `failure` is the error if nothing was written and another attempt may succeed. */
  async #attempt({ channel, partition }, work, tx) {
    const { sql } = this.#client;
    const rollback = () => sql.rollback(tx).catch(() => {});  // The daemon expires it anyway.
    let expiry;  // A plain transaction that has expired runs again, with the lock.
    const noteExpiry = (error) => {
      if (!this.#callers.has(tx) && (error.kind === "not_found" || error.data?.expired)) expiry = error;
      throw error;
    };
    const exec = async (text, args) => {
      const [its] = (await sql.exec(channel, [{ sql: text, args }], { tx }).catch(noteExpiry)).results;
      if (its.more) throw new RangeError("The result exceeds the response limit (100,000 rows, 4 MiB). Select fewer rows.");
      return its;
    };
    let result;
    try {
      result = await work({ exec });
    } catch (error) {
      await rollback();
      if (expiry && error === expiry) return { failure: error };
      throw error;
    }
    try {
      await sql.commit(tx).catch(noteExpiry);
      return { result };
    } catch (error) {
      if (error.code === OTHER_VERSION || error === expiry) return { failure: error };
      if (!mayHaveRun(error) && error.code !== OUTCOME_UNKNOWN) throw error;
      await rollback();  // Ends the transaction if the commit never arrived.
      const { committed } = await sql.outcome(channel, tx, { partition, timeout_ms: OUTCOME_MS }).catch(() => Promise.reject(error));
      return committed ? { result } : { failure: error };
    }
  }
}
