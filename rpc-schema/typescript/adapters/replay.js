// A transaction with `run`, `commit` and `rollback`, on top of `Client.transaction`.
//
// The client calls its callback again after a conflict, a change of leader or a restart of the daemon. The callbacks of
// Kysely and Drizzle must run only once, so this one replays the recorded statements, and continues if their results are the same.
import { isDeepStrictEqual } from "node:util";

import { PtwopError } from "../index.js";
import { joinPages, pagesFrom, ROWS_MAX } from "./results.js";
import { setsForeignKeys } from "./statements.js";

/**
 * @import { Client } from "../index.js"
 * @import { Call, Result } from "./results.js"
 * @import { ConnectionState, Session } from "./state.js"
 * @typedef {{ sql: string, args: unknown[] }} Statement
 * @typedef {{ tx: string, call: Call }} Attempt
 * @typedef {{ partition?: string, split?: boolean, migration?: boolean, timeoutMs: number, state: ConnectionState }} Settings
 */

const OTHER_VERSION = 603;

/** Whether `error` concerns one statement, and leaves its transaction open. @param {unknown} error */
function isStatementError(error) {
  if (!(error instanceof PtwopError)) return error instanceof TypeError;  // An argument was refused, and nothing was sent.
  return ["invalid_params", "invalid_request"].includes(error.kind) && !error.data.rolled_back;
}

function conflict() {
  const message = "The transaction was interrupted, and its statements now give other results. Nothing was written. Run it again.";
  // @ts-expect-error The constructor is not public.
  return new PtwopError({ code: OTHER_VERSION, message, data: { kind: "other_version", retryable: true } });
}

/** @param {Result | Error} outcome */
const comparable = (outcome) => (outcome instanceof Error ? outcome.message : structuredClone(outcome));

/** It takes the write lock with its first statement. After a failure that ends it, `run` and `commit` reject with that error. */
export class Transaction {
  #client;
  #channel;
  #settings;
  /** @type {Array<{ statement: Statement, session: Session, outcome: Result | string }>} */
  #recorded = [];
  /** @type {Array<{ statement: Statement, resolve: (result: Result) => void, reject: (error: unknown) => void }>} */
  #pending = [];
  /** @type {"commit" | "rollback" | undefined} */
  #end;
  /** @type {Promise<void> | undefined} */
  #done;
  /** @type {unknown} */
  #failure;
  #wake = () => {};

  /** @param {Client} client @param {string} channel @param {Settings} settings */
  constructor(client, channel, settings) {
    this.#client = client;
    this.#channel = channel;
    this.#settings = settings;
  }

  /** Runs one statement, after those that were passed earlier. @param {string} sql @param {readonly unknown[]} args */
  async run(sql, args = []) {
    if (this.#end) throw new Error("The transaction has ended, so the statement was not run. Await every statement within it.");
    if (this.#failure) throw this.#failure;
    // SQLite ignores this pragma in a transaction, and scripts that rebuild tables rely on that. The daemon would apply it.
    if (setsForeignKeys(sql)) return { columns: [], rows: [] };
    // The caller may reuse a buffer before a replay.
    const statement = { sql, args: args.map((arg) => (arg instanceof Uint8Array ? new Uint8Array(arg) : arg)) };
    /** @type {Promise<Result>} */
    const result = new Promise((resolve, reject) => { this.#pending.push({ statement, resolve, reject }); });
    this.#done ??= this.#begin();
    this.#wake();
    return result;
  }

  async commit() {
    await this.#finish("commit");
    if (this.#failure) throw this.#failure;
  }

  /** Never rejects. It has no effect after `commit`. */
  rollback() { return this.#finish("rollback"); }

  /** @param {"commit" | "rollback"} end */
  async #finish(end) {
    this.#end ??= end;
    this.#wake();
    await this.#done;
  }

  async #begin() {
    const { partition, split, migration, timeoutMs } = this.#settings;
    const options = { partition, split, migration, immediate: true, waitMs: timeoutMs };
    try {
      await this.#client.transaction(this.#channel, (/** @type {any} */ attempt) => this.#serve(attempt), options);
    } catch (error) {
      this.#failure = error;
      for (const { reject } of this.#pending.splice(0)) reject(error);
    }
  }

  /** The client's callback. A statement stays pending until it has a result, so the next attempt takes it over. @param {Attempt} attempt */
  async #serve(attempt) {
    for (const { statement, session, outcome } of this.#recorded) {
      if (!isDeepStrictEqual(comparable(await this.#execute(attempt, statement, session)), outcome)) throw conflict();
    }
    while (this.#end !== "rollback") {
      if (this.#pending.length) {
        const [{ statement, resolve, reject }] = this.#pending;
        const outcome = this.#settings.state.refusalOf(statement.sql) || await this.#executeFirst(attempt, statement);
        this.#pending.shift();
        if (outcome instanceof Error) reject(outcome);
        else resolve(outcome);
      } else if (this.#end) return;
      else await new Promise((resolve) => { this.#wake = () => resolve(undefined); });
    }
    throw new Error("The transaction was rolled back, and nothing was written.");
  }

  /** Like `#execute`, and records the statement and its effect on the connection. @param {Attempt} attempt @param {Statement} statement */
  async #executeFirst(attempt, statement) {
    const { migration, state } = this.#settings, session = migration ? { ...state.session, foreign_keys: false } : state.session;
    let response;
    const outcome = await this.#execute(attempt, statement, session, (received) => { response = received; });
    if (response) state.update(statement.sql, session, response);
    else state.fail(outcome);
    if (!migration) this.#recorded.push({ statement, session, outcome: comparable(outcome) });
    return outcome;
  }

  /**
   * Returns the statement's result or its own error. Throws an error that ends the attempt.
   * @param {Attempt} attempt @param {Statement} statement @param {Session} session @param {(response: any) => void} [onResponse]
   * @returns {Promise<Result | Error>}
   */
  async #execute({ tx, call }, statement, session, onResponse) {
    const { timeoutMs: timeout_ms } = this.#settings;
    const params = { channel: this.#channel, statements: [statement], tx, timeout_ms, session, cursor: true };
    const response = await call("sql.exec", params).catch((error) => (isStatementError(error) ? error : Promise.reject(error)));
    if (response instanceof Error) return response;
    onResponse?.(response);
    const first = { columns: [], rows: [], ...response.results[0], cursor: response.cursor };
    return joinPages(pagesFrom(call, first, { limit: ROWS_MAX, timeout_ms }));
  }
}
