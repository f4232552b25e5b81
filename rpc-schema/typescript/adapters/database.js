// One database of a `sql` or `tables` channel, as the Kysely dialect and the Drizzle driver use it.
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";

import { PtwopError } from "../index.js";
import { withChanges } from "./flags.js";
import { Transaction } from "./replay.js";
import { joinPages, pagesFrom, ROWS_MAX } from "./results.js";
import { isQuery } from "./statements.js";

/**
 * @import { Client } from "../index.js"
 * @import { Flags } from "./flags.js"
 * @import { SqlOptions } from "./options.js"
 * @import { Call, Result } from "./results.js"
 */

const TIMEOUT_MS = 30_000, MIGRATION_MS = 600_000, OUTCOME_MS = 120_000, RETRY_PAUSE_MS = 200, CURSOR_TRIES = 3;

/** @param {unknown} error */
const kindOf = (error) => (error instanceof PtwopError ? error.kind : "");

export class Database {
  #client;
  #channel;
  #options;
  /** @type {Flags} */
  #flags = {};
  /** @param {Flags} before @param {Record<string, unknown> | undefined} session */
  #keepFlags = (before, session) => { this.#flags = withChanges(this.#flags, before, session); };
  /** @type {Call} */
  #call = (method, params) => this.#client.call(method, params);

  /** @param {Client} client @param {string} channel @param {SqlOptions} options */
  constructor(client, channel, { partition, split, timeoutMs = TIMEOUT_MS }) {
    this.#client = client;
    this.#channel = channel;
    this.#options = { partition, split, timeoutMs };
  }

  /** Runs one statement as a transaction of its own, and returns all its rows. @param {string} sql @param {readonly unknown[]} args */
  async run(sql, args = []) {
    if (!isQuery(sql)) return this.#write(sql, args);
    for (let tries = CURSOR_TRIES; ; tries--) {
      try {
        return await joinPages(this.stream(sql, args, ROWS_MAX));
      } catch (error) {
        if (kindOf(error) !== "not_found" || tries <= 1) throw error;  // Otherwise the daemon has closed the cursor.
      }
    }
  }

  /**
   * Like `run`, but yields a query's result in pages of up to `rows`.
   * @param {string} sql @param {readonly unknown[]} args @param {number} rows @returns {AsyncGenerator<Result>}
   */
  async * stream(sql, args, rows) {
    if (!isQuery(sql)) return yield await this.#write(sql, args);
    const { partition, timeoutMs } = this.#options, paging = { limit: Math.min(rows, ROWS_MAX), timeout_ms: timeoutMs };
    const session = Object.keys(this.#flags).length ? this.#flags : undefined;  // The partition "*" takes none.
    const first = await this.#call("sql.query", { channel: this.#channel, partition, sql, args, session, cursor: true, ...paging });
    yield* pagesFrom(this.#call, first, paging);
  }

  /** A migration has foreign keys off and a longer timeout. On a channel with `schema=own`, it may change the schema freely. */
  begin(migration = false) {
    const flags = this.#flags;
    const settings = migration ? { migration, timeoutMs: MIGRATION_MS, flags: { ...flags, foreign_keys: false } } : { flags };
    return new Transaction(this.#client, this.#channel, { ...this.#options, ...settings, keepFlags: this.#keepFlags });
  }

  /**
   * Calls `work` once. Commits when it returns, and rolls back if it throws.
   * @template T @param {(transaction: Transaction) => Promise<T>} work
   */
  async transaction(work, migration = false) {
    const transaction = this.begin(migration);
    try {
      const result = await work(transaction);
      await transaction.commit();
      return result;
    } finally {
      await transaction.rollback();
    }
  }

  /** @param {string} sql @param {readonly unknown[]} args @returns {Promise<Result>} */
  async #write(sql, args) {
    const { partition, split, timeoutMs: timeout_ms } = this.#options, session = this.#flags;
    const response = await this.#execOnce({ channel: this.#channel, partition, statements: [{ sql, args }], split, timeout_ms, session });
    this.#keepFlags(session, response.session);
    const [result] = response.results;
    if (result.more) throw new RangeError("The statement was committed, but its result is too large. Use a transaction for such results.");
    return { columns: [], rows: [], ...result };
  }

  /** If a change of leader leaves the outcome unknown, repeats the call with the same idempotency key. @param {object} params */
  async #execOnce(params) {
    const request = randomUUID(), until = performance.now() + OUTCOME_MS;
    for (let doubt; ; await pause(RETRY_PAUSE_MS)) {
      try {
        return await this.#call("sql.exec", { ...params, request });
      } catch (error) {
        if (kindOf(error) === "outcome_unknown") doubt = error;
        // Only an error of the statement itself proves that the earlier attempt wrote nothing.
        if (!doubt || ["invalid_params", "too_large"].includes(kindOf(error))) throw error;
        if (performance.now() > until) throw doubt;
      }
    }
  }
}
