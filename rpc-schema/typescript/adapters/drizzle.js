// The Drizzle driver and its migrator: `drizzle(client, "shop", { schema })`. It extends Drizzle's `sqlite-proxy`.
// These are namespace imports, because a missing named import would fail before the version is checked.
import * as orm from "drizzle-orm";
import * as core from "drizzle-orm/sqlite-core";
import * as proxy from "drizzle-orm/sqlite-proxy";
import { npmVersion } from "drizzle-orm/version";

import { Database } from "./database.js";
import { readMigrations } from "./drizzle-kit.js";
import { quoteName, withUsualNames } from "./names.js";
import { namedRows } from "./results.js";

/**
 * @import { DrizzleConfig, RelationalSchemaConfig, SQL } from "drizzle-orm"
 * @import { MigrationConfig } from "drizzle-orm/migrator"
 * @import { SQLiteRemoteSessionOptions } from "drizzle-orm/sqlite-proxy"
 * @import { Client } from "../index.js"
 * @import { SqlOptions } from "./options.js"
 * @import { Result } from "./results.js"
 * @typedef {{ database: Database, dialect: Dialect, schema?: RelationalSchemaConfig<any> } & SQLiteRemoteSessionOptions} Setup
 */

if (!npmVersion.startsWith("0.")) {
  throw new Error(`"ptwop/drizzle" does not work with drizzle-orm ${npmVersion}. It needs a version before 1.0, and is tested with 0.45. `
    + "Run: npm install drizzle-orm@0.45");
}

/** @type {WeakMap<object, Database>} */
const databases = new WeakMap();

class Dialect extends core.SQLiteAsyncDialect {
  #usual;

  /** @param {Pick<DrizzleConfig, "casing">} config */
  constructor(config) {
    super(config);
    this.#usual = new core.SQLiteAsyncDialect(config);
  }

  /** @param {string} name */
  escapeName(name) { return quoteName(name); }

  /** @param {any} result a raw query's rows, or its first row if any @param {SQL} query */
  withUsualNames(result, query) {
    const rename = (/** @type {unknown[]} */ rows) => withUsualNames(rows, () => this.#usual.sqlToQuery(query).sql);
    return Array.isArray(result) ? rename(result) : rename([result])[0];
  }
}

/**
 * Returns `result` in the form that `sqlite-proxy` expects for `method`. Drizzle maps no rows of a raw query, so they become objects here.
 * @param {Result} result @param {string} method @param {boolean} isRaw @returns {any}
 */
function toDrizzle(result, method, isRaw) {
  if (method === "run") return { changes: result.changed ?? 0, lastInsertRowid: result.last_id ?? 0 };
  const rows = isRaw && method !== "values" ? namedRows(result) : result.rows;
  return { rows: method === "get" ? rows[0] : rows };
}

/**
 * Savepoints form a stack, so the rollback of one nested transaction would undo the writes of a concurrent one.
 * @param {proxy.SQLiteProxyTransaction<any, any>} tx
 */
function nestingOneAtATime(tx) {
  const nest = tx.transaction.bind(tx);
  let isNesting = false;
  tx.transaction = async (work) => {
    if (isNesting) throw new Error("This nested transaction was not begun, because another one is still open. Await that one first.");
    isNesting = true;
    try {
      return await nest((inner) => work(nestingOneAtATime(inner)));
    } finally {
      isNesting = false;
    }
  };
  return tx;
}

/**
 * Each transaction has a session of its own. In `sqlite-proxy` they share one, so the statements of concurrent requests would mix.
 * @extends {proxy.SQLiteRemoteSession<any, any>}
 */
class Session extends proxy.SQLiteRemoteSession {
  #setup;
  #raw;

  /** @param {Setup} setup @param {Pick<Database, "run">} runner */
  constructor(setup, runner) {
    /** @type {(isRaw: boolean) => ConstructorParameters<typeof proxy.SQLiteRemoteSession<any, any>>} */
    const parameters = (isRaw) => [
      async (sql, args, method) => toDrizzle(await runner.run(sql, args), method, isRaw), setup.dialect, setup.schema, undefined, setup,
    ];
    super(...parameters(false));
    this.#raw = new proxy.SQLiteRemoteSession(...parameters(true));
    this.#setup = setup;
  }

  /** @param {Parameters<proxy.SQLiteRemoteSession<any, any>["prepareQuery"]>} parameters @returns {proxy.RemotePreparedQuery<any>} */
  prepareQuery(...parameters) {
    const [, fields, , , mapper] = parameters;
    return fields || mapper ? super.prepareQuery(...parameters) : this.#raw.prepareQuery(...parameters);
  }

  /** @param {SQL} query */
  async all(query) { return this.#setup.dialect.withUsualNames(await super.all(query), query); }

  /** @param {SQL} query */
  async get(query) { return this.#setup.dialect.withUsualNames(await super.get(query), query); }

  /** @template T @param {(tx: proxy.SQLiteProxyTransaction<any, any>) => Promise<T>} work @returns {Promise<T>} */
  transaction(work) {
    const { database, dialect, schema } = this.#setup;
    return database.transaction((runner) => {
      return work(nestingOneAtATime(new proxy.SQLiteProxyTransaction("async", dialect, new Session(this.#setup, runner), schema)));
    });
  }

  /** @param {readonly any[]} queries */
  batch(queries) {
    return this.#setup.database.transaction(async (transaction) => {
      const results = [];
      for (const prepared of queries.map((query) => query._prepare())) {
        const { sql, params, method } = prepared.getQuery(), isRaw = !(prepared instanceof proxy.RemotePreparedQuery);
        this.#setup.logger?.logQuery(sql, params);
        const result = toDrizzle(await transaction.run(sql, params), method, isRaw);
        if (method === "run") results.push(result);
        else results.push(isRaw ? this.#setup.dialect.withUsualNames(result.rows, prepared.getSQL()) : prepared.mapResult(result, true));
      }
      return results;
    });
  }
}

/** @param {Record<string, unknown>} fullSchema */
function relationsOf(fullSchema) {
  const { tables, tableNamesMap } = orm.extractTablesRelationalConfig(fullSchema, orm.createTableRelationsHelpers);
  return { fullSchema, schema: tables, tableNamesMap };
}

/** @param {Client} client @param {string} channel @param {DrizzleConfig<any> & SqlOptions} config */
export function drizzle(client, channel, config = {}) {
  const database = new Database(client, channel, config), dialect = new Dialect({ casing: config.casing });
  const schema = config.schema && relationsOf(config.schema), { cache } = config;
  const logger = config.logger === true ? new orm.DefaultLogger() : config.logger || undefined;
  const session = new Session({ database, dialect, schema, logger, cache }, database);
  const db = new proxy.SqliteRemoteDatabase("async", dialect, session, schema);
  if (cache) db.$cache = { invalidate: (params) => cache.onMutate(params) };
  databases.set(db, database);
  return Object.assign(db, { $client: client });
}

/**
 * The journal is that of Drizzle's own migrators, but its rows get a key, which a `tables` channel requires.
 * @param {object} db @param {MigrationConfig} config
 */
export async function migrate(db, config) {
  const database = databases.get(db);
  if (!database) throw new TypeError('Nothing was migrated. Pass a database that drizzle() of "ptwop/drizzle" has returned.');
  const migrations = readMigrations(config), journal = `"${(config.migrationsTable ?? "__drizzle_migrations").replaceAll('"', '""')}"`;
  await database.transaction(async (transaction) => {
    await transaction.run(`CREATE TABLE IF NOT EXISTS ${journal} (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric)`);
    const [[latest]] = (await transaction.run(`SELECT max(created_at) FROM ${journal}`)).rows;
    for (const { statements, hash, folderMillis, file } of migrations) {
      if (latest !== null && Number(latest) >= folderMillis) continue;
      try {
        for (const sql of statements()) await transaction.run(sql);
      } catch (error) {
        if (error instanceof Error) error.message += `\nThe migration ${file} failed, and nothing was migrated.`;
        throw error;
      }
      await transaction.run(`INSERT INTO ${journal} (id, hash, created_at) VALUES (?, ?, ?)`, [folderMillis, hash, folderMillis]);
    }
  }, true);
}
