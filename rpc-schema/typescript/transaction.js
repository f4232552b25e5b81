// Interactive transactions on `sql` channels.
import { isUnavailable, mayHaveRun, pause } from "./caller.js";
import { OTHER_VERSION, OUTCOME_UNKNOWN } from "./errors.js";

const HEARTBEAT_MS = 1000, WAIT_MS = 5000, LAST_WAIT_MS = 1000, OUTCOME_MS = 120_000, RETRY_PAUSE_MS = 200, MIGRATION_MS = 600_000;

export class Transactions {
  #client;
  #newCaller;
  #callers = new Map();  // By `tx`.
  #queues = new Map();  // For each partition and mode: a promise for its `last` entry, and when the daemon last `granted` a transaction.

  constructor(client, newCaller) {
    this.#client = client;
    this.#newCaller = newCaller;
  }

  /** An immediate transaction has its own connection, so that the requests which wait for it cannot hold it up. */
  callerOf(tx) { return this.#callers.get(tx); }

  async run(channel, work, { partition, tries = 10, split, migration, immediate = migration, waitMs, outcomeMs = OUTCOME_MS } = {}) {
    waitMs = Number(waitMs ?? WAIT_MS);
    const attempt = (tx) => this.#attempt(channel, partition, work, tx, outcomeMs, migration ? MIGRATION_MS : undefined);
    const params = (leftMs) => ({ channel, partition, wait_ms: leftMs, split: split || undefined, migration: migration || undefined });
    // A plain transaction leaves the queue once it has begun. The daemon then sees the next one wait, and can expire this one.
    const begin = async (leftMs, granted) => {
      const { tx } = await this.#client.call("sql.begin", params(leftMs));
      granted();
      return tx;
    };
    for (let losses = 0; ; tries--, immediate = true) {
      const { result, failure } = await (immediate
        ? this.#inOrder([channel, partition, immediate], waitMs, (leftMs, granted) => this.#attemptLocked(params(leftMs), granted, attempt))
        : attempt(await this.#inOrder([channel, partition], waitMs, begin)));
      if (!failure) return result;
      // A restart looks like the daemon's `transaction-limit`, which the callback would exceed again on every try.
      if (tries <= 1 || migration || (immediate && failure.kind === "not_found" && losses++)) throw failure;
    }
  }

  /**
   * A client's transactions wait for each other here, because the daemon limits connections and waiting requests.
   * `waitMs` starts again whenever one of them is granted, so a long queue that advances does not time out.
   */
  #inOrder(name, waitMs, start) {
    const key = JSON.stringify(name), queue = this.#queues.get(key) ?? { granted: 0 }, earlier = queue.last;
    const arrived = performance.now(), leftMs = () => Math.max(arrived, queue.granted) + waitMs - performance.now();
    const waited = new AbortController(), timeout = async () => {
      while (leftMs() > 0 && !waited.signal.aborted) await pause(leftMs(), waited.signal);
    };
    const done = Promise.race([earlier, timeout()]).then(() => {
      waited.abort();
      return start(Math.max(Math.min(waitMs, LAST_WAIT_MS), Math.round(leftMs())), () => { queue.granted = performance.now(); });
    });
    const last = queue.last = Promise.allSettled([earlier, done]).then(() => queue.last === last && this.#queues.delete(key));
    this.#queues.set(key, queue);
    return done;
  }

  async #attemptLocked(params, granted, attempt) {
    const caller = this.#newCaller();
    let tx, heartbeat;
    try {
      ({ tx } = await caller.call("sql.begin", { ...params, immediate: true }));
      granted();
      this.#callers.set(tx, caller);
      // Over HTTP, only requests tell the daemon that the client is alive.
      heartbeat = setInterval(() => caller.callOnce("sql.exec", { channel: params.channel, statements: [{ sql: "SELECT 1" }], tx }).catch(() => {}), HEARTBEAT_MS);
      return await attempt(tx);
    } finally {
      clearInterval(heartbeat);
      this.#callers.delete(tx);
      await caller.close();
    }
  }

  /** Runs `work` in `tx`. `failure` is the error if nothing was written and another attempt may succeed. */
  async #attempt(channel, partition, work, tx, outcomeMs, timeout_ms) {
    const { sql } = this.#client;
    const rollback = () => sql.rollback(tx).catch(() => {});  // The daemon expires it anyway.
    const isPlain = !this.#callers.has(tx);
    let loss;  // The transaction has expired, or the daemon has restarted. It runs again, with the lock.
    let hasFailed;  // One of its own statements has ended it, and would do so again.
    const isLost = (error) => (error.kind === "not_found" && (isPlain || !hasFailed)) || (isPlain && error.data?.expired);
    const noteLoss = (error) => {
      if (isLost(error) || mayHaveRun(error)) loss = error;
      else hasFailed ||= error.kind === "timed_out" || error.data?.rolled_back;
      throw error;
    };
    const exec = async (text, args) => {
      const [its] = (await sql.exec(channel, [{ sql: text, args }], { tx, timeout_ms }).catch(noteLoss)).results;
      if (its.more) throw new RangeError("The result exceeds the response limit (100,000 rows, 4 MiB). Select fewer rows.");
      return its;
    };
    // With `tx` and `call`, adapters/replay.js reads cursors on an immediate transaction's connection. They are not public.
    const call = (method, params) => this.callerOf(tx).call(method, params).catch(noteLoss);
    let result;
    try {
      result = await work({ exec, tx, call });
    } catch (error) {
      await rollback();
      if (loss && error === loss) return { failure: error };
      throw error;
    }
    try {
      await sql.commit(tx, { timeout_ms });
      return { result };
    } catch (error) {
      if (error.code === OTHER_VERSION || isLost(error)) return { failure: error };
      if (!mayHaveRun(error) && error.code !== OUTCOME_UNKNOWN) throw error;
      await rollback();  // Ends the transaction if the commit never arrived.
      for (const until = performance.now() + outcomeMs; ; await pause(RETRY_PAUSE_MS)) {
        try {
          return (await sql.outcome(channel, tx, { partition })).committed ? { result } : { failure: error };
        } catch (outage) {
          if (!(isUnavailable(outage) || outage.retryable) || performance.now() > until) throw error;
        }
      }
    }
  }
}
