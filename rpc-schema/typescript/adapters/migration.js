// A migration runs with foreign keys off, so that it can rebuild a table without losing the rows that refer to it.
// The check in this file takes their place: the migration must leave no new orphans.
import { quoteName } from "./names.js";
import { isQuery, keywordsOf } from "./statements.js";

/**
 * @import { Transaction } from "./replay.js"
 * @typedef {{ table: string, parent: string, rowid: string | null, key: string[] | null }} Orphan its names are in lower case
 * @typedef {Pick<Transaction, "run">} Runner
 */

/** Returns the rows that break a foreign key. @param {Runner} reader @param {string} table @param {number} id @param {boolean} hasRowid */
async function orphansOfKey(reader, table, id, hasRowid) {
  /** @type {(sql: string, ...args: unknown[]) => Promise<any[][]>} */
  const select = async (sql, ...args) => (await reader.run(sql, args)).rows;
  const columns = await select("SELECT k.`table`, k.`from`, coalesce(k.`to`, p.name) FROM pragma_foreign_key_list(?) k "
    + "LEFT JOIN pragma_table_info(k.`table`) p ON p.pk = k.seq + 1 WHERE k.id = ? ORDER BY k.seq", table, id);
  const [[parent]] = columns, values = columns.map(([, from]) => `c.${quoteName(from)}`);
  const conditions = values.map((value) => `${value} IS NOT NULL`);
  if ((await select("SELECT 1 FROM pragma_table_info(?)", parent)).length) {
    // With the unary plus, the parent's affinity applies, as it does in a foreign key.
    const matches = columns.map(([, , to], i) => `p.${quoteName(to)} = +${values[i]}`);
    conditions.push(`NOT EXISTS (SELECT 1 FROM ${quoteName(parent)} p WHERE ${matches.join(" AND ")})`);
  }
  const rows = await select(`SELECT ${hasRowid ? "quote(c.rowid)" : "NULL"}, ${values.map((value) => `hex(${value})`).join(", ")} `
    + `FROM ${quoteName(table)} c WHERE ${conditions.join(" AND ")}`);
  return rows.map(([rowid, ...key]) => ({ rowid, key }));
}

/**
 * Returns the table names and the orphans that `transaction` sees. Only `reader` runs statements that name a table.
 * @param {Runner} transaction @param {Runner} reader
 */
async function inspect(transaction, reader) {
  const { rows: schema } = await transaction.run("SELECT * FROM sqlite_schema");
  const tables = schema.filter(([type]) => type === "table").map(([, name]) => String(name));
  /** @type {Orphan[]} */
  const orphans = [];
  for (const table of tables) {
    // SQLite cannot check a table with a malformed foreign key.
    /** @type {any[][]} */
    const broken = await transaction.run("SELECT * FROM pragma_foreign_key_check(?)", [table])
      .then(({ rows }) => rows, (error) => (error.message.includes("foreign key mismatch") ? [] : Promise.reject(error)));
    for (const id of new Set(broken.map((row) => row[3]))) {
      const rows = broken.filter((row) => row[3] === id), [[, first, parent]] = rows;
      const read = await orphansOfKey(reader, table, id, first !== null), keys = new Map(read.map(({ rowid, key }) => [rowid, key]));
      const found = first === null ? read : rows.map(([, rowid]) => ({ rowid: `${rowid}`, key: keys.get(`${rowid}`) ?? null }));
      for (const one of found) orphans.push({ table: table.toLowerCase(), parent: parent.toLowerCase(), ...one });
    }
  }
  return { tables: new Set(tables.map((name) => name.toLowerCase())), orphans };
}

/**
 * Removes the pairs of an old and a current orphan that have the same identity.
 * @param {Set<Orphan>} old @param {Set<Orphan>} current @param {(orphan: Orphan) => unknown} identify returns null to skip one
 */
function removePairs(old, current, identify) {
  /** @type {Map<string, Orphan[]>} */
  const byIdentity = new Map();
  for (const orphan of old) {
    const identity = JSON.stringify(identify(orphan));
    if (identity !== "null") byIdentity.get(identity)?.push(orphan) ?? byIdentity.set(identity, [orphan]);
  }
  for (const orphan of current) {
    const match = byIdentity.get(JSON.stringify(identify(orphan)))?.pop();
    if (match && old.delete(match)) current.delete(orphan);
  }
}

/** A rebuild can change an orphan's rowid, an update its key, and a rename its tables. @param {Orphan[]} before @param {Transaction} now */
async function findNewOrphans(before, now) {
  const { tables, orphans } = await inspect(now, now), old = new Set(before), current = new Set(orphans);
  removePairs(old, current, ({ table, parent, key }) => key && [table, parent, key]);
  removePairs(old, current, ({ table, parent, rowid }) => rowid && [table, parent, rowid]);
  removePairs(new Set([...old].filter(({ table, parent }) => !tables.has(table) || !tables.has(parent))), current, ({ key }) => key);
  return [...current];
}

/** Wraps a transaction, and refuses its commit if it leaves new orphans. Await each statement before the next. */
export class Migration {
  #transaction;
  #outside;
  /** @type {Orphan[] | undefined} */
  #before;

  /**
   * With `schema=own`, the daemon treats each table that a migration names as a source of its later writes. So the keys of the
   * old orphans are read `outside` of it.
   * @param {Transaction} transaction @param {Runner} outside
   */
  constructor(transaction, outside) {
    this.#transaction = transaction;
    this.#outside = outside;
  }

  /** The check reads whole tables, so it begins only with a statement that can make an orphan. @type {Transaction["run"]} */
  async run(sql, args) {
    if (!this.#before && !isQuery(sql) && !/^create\b/.test(keywordsOf(sql))) {
      this.#before = (await inspect(this.#transaction, this.#outside)).orphans;
    }
    return this.#transaction.run(sql, args);
  }

  async commit() {
    const [orphan] = this.#before ? await findNewOrphans(this.#before, this.#transaction) : [];
    if (!orphan) return this.#transaction.commit();
    throw new Error(`FOREIGN KEY constraint failed: the migration leaves rows of "${orphan.table}" that refer to missing rows of `
      + `"${orphan.parent}". Nothing was written. A migration runs no ON DELETE or ON UPDATE action, so change those rows in it.`);
  }

  rollback() { return this.#transaction.rollback(); }
}
