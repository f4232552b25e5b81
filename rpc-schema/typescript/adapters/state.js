// The state that SQLite keeps per connection: PRAGMA flags and counters. It travels in the `session` of each request.
//
// A dialect or Drizzle database has a root state. Each connection works on a fork of it, and merges its changes when it is
// released. So sequential use behaves like SQLite's single connection, and concurrent connections do not affect each other.
import { countersReadBy, writesRows } from "./statements.js";

/**
 * @typedef {Record<string, boolean | number | bigint>} Session
 * @typedef {{ value: any }} Cell replaced by each write, even of the same value; `value` is undefined if it is ambiguous
 */

const FLAGS = { case_sensitive_like: false, foreign_keys: true, legacy_alter_table: false, recursive_triggers: false };
/** @type {Session} */
const INITIAL = { ...FLAGS, last_insert_rowid: 0, changes: 0, total_changes: 0 };

export class ConnectionState {
  #parent;
  /** @type {Record<string, Cell>} */
  #cells;
  #atFork;

  /** @param {ConnectionState} [parent] */
  constructor(parent) {
    this.#parent = parent;
    this.#atFork = parent ? { ...parent.#cells } : Object.fromEntries(Object.entries(INITIAL).map(([name, value]) => [name, { value }]));
    this.#cells = { ...this.#atFork };
  }

  get hasForeignKeys() { return Boolean(this.#cells.foreign_keys.value); }

  /** The values that differ from the initial ones. @returns {Session} */
  get session() {
    const set = Object.entries(this.#cells).filter(([name, { value }]) => value !== undefined && value !== INITIAL[name]);
    return Object.fromEntries(set.map(([name, { value }]) => [name, value]));
  }

  /** Returns an error if the statement reads an ambiguous counter. @param {string} sql */
  refusalOf(sql) {
    if (Object.values(this.#cells).every(({ value }) => value !== undefined)) return undefined;
    const name = countersReadBy(sql).find((counter) => this.#cells[counter].value === undefined);
    return name && new Error(`The statement was not run, because concurrent writes have made ${name}() ambiguous. `
      + "Use the result of the write, or run both statements in one transaction.");
  }

  /**
   * Records the effects of a statement that has succeeded.
   * @param {string} sql @param {Session} sent @param {{ session?: Session, results: Array<{ last_id: unknown }> }} response
   */
  update(sql, sent, { session, results: [{ last_id }] }) {
    if (!session) return;
    for (const [name, initial] of Object.entries(INITIAL)) {
      const value = session[name] ?? initial;
      // Two tables can generate the same rowid. An upsert reports the rowid that was sent, which must not end an ambiguity.
      const isRepeated = name === "changes" ? writesRows(sql)
        : name === "last_insert_rowid" && last_id !== null && this.#cells[name].value !== undefined;
      if (isRepeated || value !== (sent[name] ?? initial)) this.#cells[name] = { value };
    }
  }

  /** Records the effect of a statement that has failed. @param {any} error */
  fail(error) {
    if (error?.data?.constraint) this.#cells.changes = { value: 0 };
  }

  /** Passes this fork's changes to its parent. Call it once. @param {boolean} withForeignKeys */
  merge(withForeignKeys) {
    const target = /** @type {ConnectionState} */ (this.#parent).#cells;
    for (const [name, cell] of Object.entries(this.#cells)) {
      const before = this.#atFork[name];
      if (cell === before || (name === "foreign_keys" && !withForeignKeys)) continue;
      if (name === "total_changes") target[name] = { value: target[name].value + cell.value - before.value };
      else target[name] = name in FLAGS || target[name] === before ? cell : { value: undefined };
    }
  }
}
