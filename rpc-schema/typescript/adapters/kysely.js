// The Kysely dialect: `new Kysely({ dialect: new PtwopDialect(client, "shop") })`.
import { SqliteAdapter, SqliteIntrospector, SqliteQueryCompiler } from "kysely";

import { Database } from "./database.js";
import { namedRows } from "./results.js";

/**
 * @import { CompiledQuery, DatabaseConnection, Dialect, Driver, Kysely } from "kysely"
 * @import { Client } from "../index.js"
 * @import { SqlOptions } from "./options.js"
 * @import { Transaction } from "./replay.js"
 * @import { Result } from "./results.js"
 */

// The migrator runs these before its transaction. With `schema=own`, only a migration may write to a journal.
const JOURNAL_SETUP = /^(create table if not exists "kysely_migration(_lock)?"|insert into "kysely_migration_lock") /;

/** @param {number | bigint | null | undefined} count */
const toBigInt = (count) => (count === null || count === undefined ? undefined : BigInt(count));

/** @param {Result} result */
const toKysely = (result) => ({ rows: namedRows(result), numAffectedRows: toBigInt(result.changed), insertId: toBigInt(result.last_id) });

/** Holds no socket, only the state of a transaction. @implements {DatabaseConnection} */
class Connection {
  isMigrating = false;
  #database;
  #inTransaction = false;
  /** @type {Transaction | undefined} */
  #transaction;

  /** @param {Database} database */
  constructor(database) { this.#database = database; }

  /** @param {Pick<CompiledQuery, "sql" | "parameters">} query */
  async executeQuery({ sql, parameters }) {
    if (this.#inTransaction || !JOURNAL_SETUP.test(sql)) return toKysely(await this.#runner().run(sql, parameters));
    return toKysely(await this.#database.transaction((migration) => migration.run(sql, parameters), true));
  }

  /** A transaction keeps its results for a replay, so it reads them at once. @param {CompiledQuery} query */
  async * streamQuery({ sql, parameters }, chunkSize = 100) {
    if (this.#inTransaction) yield toKysely(await this.#runner().run(sql, parameters));
    else for await (const page of this.#database.stream(sql, parameters, chunkSize)) yield toKysely(page);
  }

  begin() { this.#inTransaction = true; }

  /** A transaction whose commit fails stays in place until the rollback. @param {"commit" | "rollback"} how */
  async end(how) {
    await this.#transaction?.[how]();
    this.#inTransaction = false;
    this.#transaction = undefined;
  }

  /** Some versions of the migrator take their lock after `begin`, so the first statement creates the transaction. */
  #runner() { return this.#inTransaction ? (this.#transaction ??= this.#database.begin(this.isMigrating)) : this.#database; }
}

/** @param {string} command */
const savepointCommand = (command) => async (/** @type {Connection} */ connection, /** @type {string} */ name) => {
  await connection.executeQuery({ sql: `${command} "${name.replaceAll('"', '""')}"`, parameters: [] });
};

/** Makes the migrator run in one transaction, and marks that as a migration. Its write lock keeps other migrators out. */
class Adapter extends SqliteAdapter {
  get supportsMultipleConnections() { return true; }
  get supportsTransactionalDdl() { return true; }

  /** @param {Kysely<any>} db */
  acquireMigrationLock(db) { return setMigrating(db, true); }

  /** @param {Kysely<any>} db */
  releaseMigrationLock(db) { return setMigrating(db, false); }
}

/** @param {Kysely<any>} db bound to one connection @param {boolean} isMigrating */
async function setMigrating(db, isMigrating) {
  await db.getExecutor().provideConnection(async (connection) => { /** @type {Connection} */ (connection).isMigrating = isMigrating; });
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
      beginTransaction: async (/** @type {Connection} */ connection) => connection.begin(),
      commitTransaction: (/** @type {Connection} */ connection) => connection.end("commit"),
      rollbackTransaction: (/** @type {Connection} */ connection) => connection.end("rollback"),
      savepoint: savepointCommand("savepoint"),
      rollbackToSavepoint: savepointCommand("rollback to"),
      releaseSavepoint: savepointCommand("release"),
      releaseConnection: async () => {},
      destroy: async () => {},
    };
  }

  createAdapter() { return new Adapter(); }
  createQueryCompiler() { return new SqliteQueryCompiler(); }

  /** @param {Kysely<any>} db */
  createIntrospector(db) { return new SqliteIntrospector(db); }
}
