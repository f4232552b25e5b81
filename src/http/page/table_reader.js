// Reads the schema and single rows of a tables channel, and writes to it under a condition.
import {call} from "./daemon.js";
import {parse, stringify} from "./json.js";
import {TIMEOUT_MS} from "./sql_source.js";
import {allOf, isExactly, joined, named, sql} from "./sql_text.js";

export const CHANGED = "Nothing was written: the data has changed since it was shown. Look at it again.";
const ROWS_MAX = 100_000;

/** SQLite ignores the case of ASCII letters in names. */
const folded = (name) => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

/** Returns the lists of the items for which `keyOf` gives equal JSON, in their order. */
export function grouped(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = stringify(keyOf(item));
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return [...groups.values()];
}

/** A row is an object with a value for each column, and for `rowid` if that is the table's key. */
export const fieldsOf = (table) => [...new Set([...table.key, ...table.columns.map(({name}) => name)])];

/** Returns the columns that an edit can change. */
export const editable = (table) => table.columns.filter(({isKey, generated}) => !isKey && !generated);

/** The condition that the row with the alias t has these values in `columns`. */
export const hasValues = (columns, values) =>
  allOf(columns.map((name, i) => sql`${named("t", name)} IS ${values[i]}`));

/** Returns the values in a `row_key` of ptwop_conflicts. Returns none if it is no key of `table`. */
export function keyValues(table, key) {
  if (table.key.length === 1) return [key];
  try {
    const values = parse(key);
    return Array.isArray(values) ? values : [];
  } catch {
    return [];
  }
}

export const valuesIn = (row, columns) => columns.map((name) => row[name] ?? null);
export const isRow = (table, row) => hasValues(table.key, valuesIn(row, table.key));

/** Begins an UPDATE of the table, as t. OR ABORT overrides ON CONFLICT REPLACE, which would delete a row. */
export const assignment = (table, pairs) => sql`UPDATE OR ABORT ${named(table.name)} AS t
  SET ${joined(pairs.map(([name, value]) => sql`${named(name)} = ${value}`))}`;

/** The condition that `row` still exists, with the same values in `columns`. */
export const isUnchanged = (table, row, columns = Object.keys(row)) => sql`EXISTS (SELECT 1
  FROM ${named(table.name)} AS t WHERE ${isRow(table, row)}
  AND 0 NOT IN (${joined(columns.map((name) => isExactly(named("t", name), row[name])))}))`;

function tableFrom(columns) {
  const key = columns.filter(({pk}) => pk).sort((a, b) => a.pk - b.pk).map(({name}) => name);
  const rowid = ["rowid", "_rowid_", "oid"].find((alias) => !columns.some(({name}) => folded(name) === alias));
  return {
    name: columns[0].owner, key: key.length ? key : [rowid], references: [], referrers: [],
    hasTriggers: !!columns[0].triggers,
    columns: columns.map(({name, type, pk, required, hidden}) => ({
      name, isKey: pk > 0, nullable: !required && !pk, generated: hidden > 1,
      number: /INT|REAL|FLOA|DOUB|NUM|DEC|BOOL/i.test(type),
    })),
  };
}

/**
 * Resolves to {tableNamed, version}. `tableNamed` finds a table, and `version` changes with the schema.
 * A table is {name, key, columns, hasTriggers, references, referrers}. The last two list foreign keys
 * as {child, from, parent, parentName, to, onDelete}. `parent` is undefined if this device lacks the
 * table or the columns that the key names.
 */
export async function readSchema({records}) {
  const [columns, keys] = await Promise.all([
    sql`SELECT m.name AS owner, c.name, c.type, c.pk, c."notnull" AS required, c.hidden,
      m.name COLLATE NOCASE IN (SELECT tbl_name FROM sqlite_schema WHERE type = 'trigger') AS triggers
      FROM sqlite_schema AS m, pragma_table_xinfo(m.name) AS c WHERE m.type = 'table' AND m.rootpage > 0`,
    sql`SELECT m.name AS owner, k.id, k."table" AS parent, k."from", k."to", k.on_delete
      FROM sqlite_schema AS m, pragma_foreign_key_list(m.name) AS k WHERE m.type = 'table' ORDER BY k.id DESC, k.seq`,
  ].map(records));
  const tables = new Map(grouped(columns, ({owner}) => owner).map(tableFrom).map((one) => [folded(one.name), one]));
  const tableNamed = (name) => tables.get(folded(name ?? ""));
  for (const parts of grouped(keys, ({owner, id}) => [owner, id])) {
    const child = tableNamed(parts[0].owner), parent = tableNamed(parts[0].parent);
    const to = parts.map((part, i) =>
      (part.to === null ? parent?.key[i] : parent?.columns.find(({name}) => folded(name) === folded(part.to))?.name));
    const reference = {child, from: parts.map(({from}) => from), to, onDelete: parts[0].on_delete,
      parent: to.includes(undefined) ? undefined : parent, parentName: parent?.name ?? parts[0].parent};
    child?.references.push(reference);
    reference.parent?.referrers.push(reference);
  }
  return {tableNamed, version: stringify([columns, keys])};
}

/** `written` is called and awaited after each write. */
export function tableReader(channel, signal, written) {
  const found = new Map();
  const query = async ({text, args}) => {
    const {columns, rows, more} =
      await call("sql.query", {channel, sql: text, args, limit: ROWS_MAX, timeout_ms: TIMEOUT_MS, stale: true}, signal);
    return {rows, more, records: rows.map((row) => Object.fromEntries(columns.map((name, i) => [name, row[i]])))};
  };
  const records = async (statement) => (await query(statement)).records;
  const rowsOf = (table, condition, limit) => records(sql`
    SELECT ${joined(fieldsOf(table).map((name) => sql`${named("t", name)} AS ${named(name)}`))}
    FROM ${named(table.name)} AS t WHERE ${condition} LIMIT ${limit}`);
  return {
    query,
    /** Resolves to a query's rows as objects. */
    records,
    /** Resolves to the first rows that meet a condition, in which the table has the alias t. */
    rowsOf,
    /** Resolves to the row with these values, or undefined. Each is read only once. */
    rowWith(table, columns, values) {
      const key = stringify([table.name, columns, values]);
      if (!found.has(key)) found.set(key, rowsOf(table, hasValues(columns, values), 1).then(([row]) => row));
      return found.get(key);
    },
    /**
     * Runs a statement that ends with a WHERE clause, and in the same transaction another such `sequel`, if
     * given. Throws, and writes nothing, unless all `guards` hold.
     */
    async write(statement, guards, sequel = undefined) {
      const statements = [sql`${statement} AND ${allOf(guards)}`, ...(sequel ? [sql`${sequel} AND changes()`] : [])]
        .map(({text, args}) => ({sql: text, args}));
      const {results} = await call("sql.exec", {channel, statements, timeout_ms: TIMEOUT_MS});
      if (!results[0].changed) throw new Error(CHANGED);
      await written();
    },
  };
}
