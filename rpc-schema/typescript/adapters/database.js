// One database of a `sql` or `tables` channel, as the Kysely dialect and the Drizzle driver use it.
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";

import { PtwopError } from "../index.js";
import { Migration } from "./migration.js";
import { Transaction } from "./replay.js";
import { joinPages, pagesFrom, rowByRow, ROWS_MAX } from "./results.js";
import { ConnectionState } from "./state.js";
import { isQuery, keywordsOf } from "./statements.js";

/**
 * @import { Client } from "../index.js"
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
  #state = new ConnectionState();

  /** @param {Client} client @param {string} channel @param {SqlOptions} options */
  constructor(client, channel, { partition, split, timeoutMs = TIMEOUT_MS }) {
    this.#client = client;
    this.#channel = channel;
    this.#options = { partition, split, timeoutMs };
  }

  /** The caller must release the connection. */
  connect() { return new Connection(this.#client, this.#channel, this.#options, new ConnectionState(this.#state)); }

  /** Runs one statement on a connection of its own. @type {Connection["run"]} */
  async run(sql, args) {
    const connection = this.connect();
    return connection.run(sql, args).finally(() => connection.release(true));
  }

  /** Runs a transaction on a connection of its own. @type {Connection["transaction"]} */
  async transaction(work, migration) {
    const connection = this.connect();
    return connection.transaction(work, migration).finally(() => connection.release(false));
  }
}

/** Holds no socket, only SQLite's per-connection state. */
export class Connection {
  #client;
  #channel;
  #options;
  #state;
  /** @type {Call} */
  #call = (method, params) => this.#client.call(method, params);

  /** @param {Client} client @param {string} channel @param {SqlOptions & { timeoutMs: number }} options @param {ConnectionState} state */
  constructor(client, channel, options, state) {
    this.#client = client;
    this.#channel = channel;
    this.#options = options;
    this.#state = state;
  }

  /** Later connections start from this one's state. @param {boolean} withForeignKeys whether that includes `PRAGMA foreign_keys` */
  release(withForeignKeys) { this.#state.merge(withForeignKeys); }

  /** Runs one statement as a transaction of its own, and returns all its rows. @param {string} sql @param {readonly unknown[]} args */
  async run(sql, args = []) {
    return isQuery(sql) ? this.#read(sql, args) : this.#write(sql, args);
  }

  /**
   * Like `run`, but yields a query's rows one by one, and reads up to `rows` at a time.
   * @param {string} sql @param {readonly unknown[]} args @param {number} rows @returns {AsyncGenerator<Result>}
   */
  async * stream(sql, args, rows) {
    if (isQuery(sql)) yield* rowByRow(await this.#query(sql, args, rows));
    else yield await this.#write(sql, args);
  }

  /** A migration has foreign keys off and a longer timeout. On a channel with `schema=own`, it may change the schema freely. */
  begin(migration = false) {
    const settings = { ...this.#options, state: this.#state, ...(migration && { migration, timeoutMs: MIGRATION_MS }) };
    const transaction = new Transaction(this.#client, this.#channel, settings);
    const outside = { run: this.#readEvenIfBehind.bind(this) };
    return migration && this.#state.hasForeignKeys ? new Migration(transaction, outside) : transaction;
  }

  /**
   * Calls `work` once. Commits when it returns, and rolls back if it throws.
   * @template T @param {(transaction: Transaction | Migration) => Promise<T>} work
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

  /** Returns the session for a statement, or throws if the statement cannot run with it. @param {string} sql */
  #sessionFor(sql) {
    const refusal = this.#state.refusalOf(sql);
    if (refusal) throw refusal;
    return this.#state.session;
  }

  /** Returns all rows of a query. @param {string} sql @param {readonly unknown[]} args @param {true} [stale] */
  async #read(sql, args, stale) {
    for (let tries = CURSOR_TRIES; ; tries--) {
      try {
        return await joinPages(await this.#query(sql, args, ROWS_MAX, stale));
      } catch (error) {
        if (kindOf(error) !== "not_found" || tries <= 1) throw error;  // Otherwise the daemon has closed the cursor.
      }
    }
  }

  /** Also reads the tables that are refused because the device's app is behind. @param {string} sql @param {readonly unknown[]} args */
  #readEvenIfBehind(sql, args = []) {
    return this.#read(sql, args).catch((error) => (kindOf(error) === "app_behind" ? this.#read(sql, args, true) : Promise.reject(error)));
  }

  /**
   * Starts a query, and returns its pages.
   * @param {string} sql @param {readonly unknown[]} args @param {number} rows @param {true} [stale]
   */
  async #query(sql, args, rows, stale) {
    const { partition, timeoutMs } = this.#options, paging = { limit: Math.min(rows, ROWS_MAX), timeout_ms: timeoutMs };
    const state = this.#sessionFor(sql), session = Object.keys(state).length ? state : undefined;  // The partition "*" takes none.
    const params = { channel: this.#channel, partition, sql, args, session, stale, cursor: true, ...paging };
    // With `busy_timeout_ms`, a query waits for a free cursor instead of displacing another.
    const first = await this.#call("sql.query", { ...params, busy_timeout_ms: timeoutMs });
    return pagesFrom(this.#call, first, paging);
  }

  /** @param {string} sql @param {readonly unknown[]} args @returns {Promise<Result>} */
  async #write(sql, args) {
    if (/^savepoint\b/.test(keywordsOf(sql))) throw new Error("The savepoint was not set. Set it within a transaction.");
    const { partition, split, timeoutMs: timeout_ms } = this.#options, session = this.#sessionFor(sql);
    const params = { channel: this.#channel, partition, statements: [{ sql, args }], split, timeout_ms, session };
    const response = await this.#execOnce(params).catch((error) => {
      this.#state.fail(error);
      throw error;
    });
    this.#state.update(sql, session, response);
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
