// Interactive transactions on `sql` channels.
import { isUnavailable, mayHaveRun, pause } from "./caller.js";
import { OTHER_VERSION, OUTCOME_UNKNOWN } from "./errors.js";

const HEARTBEAT_MS = 1000, WAIT_MS = 5000, LAST_WAIT_MS = 1000, OUTCOME_MS = 120_000, OUTCOME_POLL_MS = 5000, RETRY_PAUSE_MS = 200;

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

  async run(channel, work, { partition, tries = 10, immediate = false, waitMs = WAIT_MS, outcomeMs = OUTCOME_MS } = {}) {
    const database = { channel, partition }, attempt = (tx) => this.#attempt(database, work, tx, outcomeMs);
    for (let left = tries, losses = 0; ; left--, immediate = true) {
      const { result, failure } = await (immediate
        ? this.#inOrder(database, waitMs, (leftMs) => this.#attemptLocked(database, attempt, leftMs))
        : attempt((await this.#client.sql.begin(channel, { partition, wait_ms: waitMs })).tx));
      if (!failure) return result;
      // A restart looks like the daemon's `transaction-limit`, which the callback would exceed again on every try.
      if (immediate && failure.kind === "not_found") losses++;
      if (left <= 1 || losses > 1) throw failure;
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

  async #attemptLocked(database, attempt, waitMs) {
    const caller = this.#newCaller();
    let tx, heartbeat;
    try {
      ({ tx } = await beginImmediate(caller, { ...database, wait_ms: waitMs }));
      this.#callers.set(tx, caller);
      // Over HTTP, only requests tell the daemon that the client is alive.
      heartbeat = setInterval(() => caller.callOnce("sql.exec", { channel: database.channel, statements: [{ sql: "SELECT 1" }], tx }).catch(() => {}), HEARTBEAT_MS);
      return await attempt(tx);
    } finally {
      clearInterval(heartbeat);
      this.#callers.delete(tx);
      await caller.close();
    }
  }

  /** Runs `work` in `tx`. `failure` is the error if nothing was written and another attempt may succeed. */
  async #attempt({ channel, partition }, work, tx, outcomeMs) {
    const { sql } = this.#client;
    const rollback = () => sql.rollback(tx).catch(() => {});  // The daemon expires it anyway.
    const isPlain = !this.#callers.has(tx);
    let loss;  // The transaction has expired, or the daemon has restarted. It runs again, with the lock.
    let hasFailed = false;  // One of its own statements has ended it, and would do so again.
    const isLost = (error) => (error.kind === "not_found" && (isPlain || !hasFailed)) || (isPlain && error.data?.expired);
    const noteLoss = (error) => {
      if (isLost(error) || mayHaveRun(error)) loss = error;
      else hasFailed ||= error.kind === "timed_out" || Boolean(error.data?.rolled_back);
      throw error;
    };
    const exec = async (text, args) => {
      const [its] = (await sql.exec(channel, [{ sql: text, args }], { tx }).catch(noteLoss)).results;
      if (its.more) throw new RangeError("The result exceeds the response limit (100,000 rows, 4 MiB). Select fewer rows.");
      return its;
    };
    let result;
    try {
      result = await work({ exec });
    } catch (error) {
      await rollback();
      if (loss && error === loss) return { failure: error };
      throw error;
    }
    try {
      await sql.commit(tx);
      return { result };
    } catch (error) {
      if (error.code === OTHER_VERSION || isLost(error)) return { failure: error };
      if (!mayHaveRun(error) && error.code !== OUTCOME_UNKNOWN) throw error;
      await rollback();  // Ends the transaction if the commit never arrived.
      for (const until = performance.now() + outcomeMs; ; await pause(RETRY_PAUSE_MS)) {
        try {
          const { committed } = await sql.outcome(channel, tx, { partition, timeout_ms: OUTCOME_POLL_MS });
          return committed ? { result } : { failure: error };
        } catch (outage) {
          if (!(isUnavailable(outage) || outage.retryable || outage.code === OUTCOME_UNKNOWN) || performance.now() > until) throw error;
        }
      }
    }
  }
}
