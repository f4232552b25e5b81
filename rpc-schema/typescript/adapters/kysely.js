// The Kysely dialect: `new Kysely({ dialect: new PtwopDialect(client, "shop") })`.
import { Kysely, SqliteAdapter, SqliteIntrospector, SqliteQueryCompiler } from "kysely";

import { Database } from "./database.js";
import { quoteName, withUsualNames } from "./names.js";
import { namedRows } from "./results.js";

/**
 * @import { CompiledQuery, DatabaseConnection, Dialect, Driver } from "kysely"
 * @import { Client } from "../index.js"
 * @import { Connection as DatabaseHandle } from "./database.js"
 * @import { SqlOptions } from "./options.js"
 * @import { Result } from "./results.js"
 */

// The migrator runs these before its transaction. With `schema=own`, only a migration may write to a journal.
const JOURNAL_SETUP = /^(create table if not exists [`"]kysely_migration(_lock)?|insert into [`"]kysely_migration_lock)[`"] /;
const NESTED = "ptwop_nested";  // The savepoint of a transaction within a migration.

/** @param {number | bigint | null | undefined} count */
const toBigInt = (count) => (count === null || count === undefined ? undefined : BigInt(count));

/** @param {Result} result @param {CompiledQuery} compiled */
const toKysely = (result, { query, queryId }) => ({
  rows: withUsualNames(namedRows(result), () => (query ? new SqliteQueryCompiler().compileQuery(query, queryId).sql : "")),
  numAffectedRows: toBigInt(result.changed),
  insertId: toBigInt(result.last_id),
});

/** For each compiled query, how many connections had been acquired by then. @type {WeakMap<object, number>} */
const compiledAfter = new WeakMap();
let acquired = 0;

class Compiler extends SqliteQueryCompiler {
  /** @type {SqliteQueryCompiler["compileQuery"]} */
  compileQuery(node, queryId) {
    const compiled = super.compileQuery(node, queryId);
    compiledAfter.set(compiled, acquired);
    return compiled;
  }

  getLeftIdentifierWrapper() { return "`"; }
  getRightIdentifierWrapper() { return "`"; }

  /** @param {string} name */
  sanitizeIdentifier(name) { return quoteName(name).slice(1, -1); }
}

/**
 * Kysely acquires one for each statement of the root `db`, and one for a whole `db.connection()` or transaction, without saying which.
 * A statement of the root is compiled before its connection is acquired, and is the only one there.
 * @implements {DatabaseConnection}
 */
class Connection {
  isMigrating = false;
  /** How many statements and transactions it has begun. */
  uses = 0;
  #number = ++acquired;
  #isHeld = false;
  #database;
  /** @type {DatabaseHandle | undefined} */
  #handle;
  /** How many transactions are open. Only a migration can nest them. */
  #depth = 0;
  /** @type {ReturnType<DatabaseHandle["begin"]> | undefined} */
  #transaction;

  /** @param {Database} database */
  constructor(database) { this.#database = database; }

  /** @param {CompiledQuery} query */
  async executeQuery(query) {
    const { sql, parameters } = query;
    this.#use(query);
    if (this.#depth || !JOURNAL_SETUP.test(sql)) return toKysely(await this.run(sql, parameters), query);
    return toKysely(await this.#connected().transaction((migration) => migration.run(sql, parameters), true), query);
  }

  /** A transaction keeps its results for a replay, so it reads them at once. @param {CompiledQuery} query */
  async * streamQuery(query, chunkSize = 100) {
    const { sql, parameters } = query;
    this.#use(query);
    if (this.#depth) yield toKysely(await this.run(sql, parameters), query);
    else for await (const result of this.#connected().stream(sql, parameters, chunkSize)) yield toKysely(result, query);
  }

  /**
   * Some versions of the migrator take their lock after `begin`, so the first statement creates the transaction.
   * @param {string} sql @param {readonly unknown[]} [args]
   */
  run(sql, args) {
    return (this.#depth ? (this.#transaction ??= this.#connected().begin(this.isMigrating)) : this.#connected()).run(sql, args);
  }

  async begin() {
    this.uses++;
    if (this.#depth) await this.run(`savepoint ${NESTED}`);
    this.#depth++;
  }

  /** A transaction whose commit fails stays in place until the rollback. */
  async commit() {
    if (this.#depth > 1) await this.run(`release ${NESTED}`);
    else await this.#transaction?.commit();
    this.#leave();
  }

  async rollback() {
    try {
      if (this.#depth > 1) for (const command of ["rollback to", "release"]) await this.run(`${command} ${NESTED}`);
      else await this.#transaction?.rollback();
    } finally {
      this.#leave();
    }
  }

  release() { this.#handle?.release(!this.#isHeld); }

  #leave() {
    this.#depth = Math.max(this.#depth - 1, 0);
    if (!this.#depth) this.#transaction = undefined;
  }

  /** @param {CompiledQuery} query */
  #use(query) {
    if (this.uses++ || (compiledAfter.get(query) ?? 0) >= this.#number) this.#isHeld = true;
  }

  #connected() { return this.#handle ??= this.#database.connect(); }
}

/** @param {string} command */
const savepointCommand = (command) => async (/** @type {Connection} */ connection, /** @type {string} */ name) => {
  await connection.run(`${command} ${quoteName(name)}`);
};

/** @param {Kysely<any>} db bound to one connection */
const connectionOf = (db) => db.getExecutor().provideConnection(async (connection) => /** @type {Connection} */ (connection));

/** Returns a plain `Kysely` with the connection and plugins of `tx`. @param {Kysely<any>} tx */
const unrestricted = (tx) => Kysely.prototype.withPlugin
  .call(tx, { transformQuery: ({ node }) => node, transformResult: async ({ result }) => result });

/** Makes the migrator run in one transaction, and marks that as a migration. Its write lock keeps other migrators out. */
class Adapter extends SqliteAdapter {
  get supportsMultipleConnections() { return true; }
  get supportsTransactionalDdl() { return true; }

  /**
   * The migrator passes its transaction to the migrations, where Kysely would refuse `transaction()`. Unless it has begun that
   * already or has `disableTransactions`, it does so with its next use of `db`. The migrations then get a plain `Kysely` that is
   * bound to the transaction.
   * @param {Kysely<any>} db
   */
  async acquireMigrationLock(db) {
    const connection = await connectionOf(db), { uses } = connection;
    connection.isMigrating = true;
    db.transaction = () => {
      const builder = Kysely.prototype.transaction.call(db), execute = builder.execute.bind(builder);
      if (connection.uses === uses) builder.execute = (work) => execute((tx) => work(/** @type {any} */ (unrestricted(tx))));
      return builder;
    };
  }

  /** @param {Kysely<any>} db */
  async releaseMigrationLock(db) {
    Reflect.deleteProperty(db, "transaction");
    (await connectionOf(db)).isMigrating = false;
  }
}

/** @implements {Dialect} */
export class PtwopDialect {
  #database;

  /** @param {Client} client @param {string} channel @param {SqlOptions} options */
  constructor(client, channel, options = {}) { this.#database = new Database(client, channel, options); }

  /** @returns {Driver} */
  createDriver() {
    return {
      init: async () => {},
      acquireConnection: async () => new Connection(this.#database),
      beginTransaction: (/** @type {Connection} */ connection) => connection.begin(),
      commitTransaction: (/** @type {Connection} */ connection) => connection.commit(),
      rollbackTransaction: (/** @type {Connection} */ connection) => connection.rollback(),
      savepoint: savepointCommand("savepoint"),
      rollbackToSavepoint: savepointCommand("rollback to"),
      releaseSavepoint: savepointCommand("release"),
      releaseConnection: async (/** @type {Connection} */ connection) => connection.release(),
      destroy: async () => {},
    };
  }

  createAdapter() { return new Adapter(); }
  createQueryCompiler() { return new Compiler(); }

  /** @param {Kysely<any>} db */
  createIntrospector(db) { return new SqliteIntrospector(db); }
}
