// The source (grid.js) for a table of a sql channel, and helpers that keep input out of SQL text.
import {allNumbers, cell} from "./cells.js";
import {h} from "./dom.js";
import {CURSOR} from "./export.js";
import {conditions, containing, queryArguments, where} from "./filter.js";
import {icon} from "./icons.js";

export const TIMEOUT_MS = 60_000;
const COLUMNS_MAX = 2000;

export const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/**
 * A query returns text that is not UTF-8 as bytes, like a blob. So an export selects both with a mark
 * of three bytes, which are four characters of base64.
 */
const marked = ({name}) => `CASE typeof(t.${quoted(name)}) WHEN 'text' THEN 'ttt' || t.${quoted(name)}
  WHEN 'blob' THEN CAST('bbb' || t.${quoted(name)} AS BLOB) ELSE t.${quoted(name)} END AS ${quoted(name)}`;

/** Returns a value that was selected with `marked`, in the form of `ptwopctl dump`. */
function unmarked(value) {
  if (typeof value === "string") return value.slice(3);
  const base64 = value?.["/"]?.bytes;
  if (base64 === undefined) return value;
  const bytes = {"/": {bytes: base64.slice(4)}};
  return base64.startsWith(btoa("bbb")) ? bytes : {"/": {text: bytes}};
}

/** Returns a warning for each way in which the result of a query is incomplete or doubtful. */
export function partitionNotes({differs = [], omitted, warning}) {
  const notes = differs.map(({table, columns, partitions, count}) =>
    `${table} ${columns ? `has different columns (${columns.join(", ")})` : "is missing"} in ${
      partitions.join(", ")}${count > partitions.length ? ` and ${count - partitions.length} more` : ""}.`);
  if (omitted) notes.push(`Rows are missing, because these partitions are unreachable: ${omitted.join(", ")}.`);
  if (warning) notes.push(warning);
  return notes.map((text) => h("p", {class: "notice behind"}, text));
}

/** Returns the columns of a query's result, as `table` takes them. */
export const resultColumns = ({columns, rows}) => columns.map((title, i) =>
  ({title, number: allNumbers(rows.map((row) => row[i]))}));

/**
 * Resolves to {columns, isWritable, rowid} for the table `name`. A column is {name, hint, number,
 * isKey, generated}. `rowid` is a name by which the rowid can be read, if there is one.
 */
async function describe(name, run, signal) {
  const {rows} = await run({args: [name], limit: COLUMNS_MAX, sql: `SELECT c.name, c.type, c.pk, c.hidden, t.type, t.wr
    FROM pragma_table_list(?1) AS t, pragma_table_xinfo(?1) AS c
    WHERE t.schema = 'main' AND c.hidden <> 1 ORDER BY c.cid`}, signal);
  if (!rows.length) throw new Error(`The table ${name} no longer exists.`);
  const columns = rows.map(([column, type, key, hidden]) => ({
    name: column, isKey: key > 0, generated: hidden > 1, number: /INT|REAL|FLOA|DOUB|NUM|DEC|BOOL/i.test(type),
    hint: [type, key > 0 && "primary key", hidden > 1 && "generated"].filter(Boolean).join(", "),
  }));
  const [kind, withoutRowid] = rows[0].slice(4);
  const rowid = kind === "table" && !withoutRowid
    && ["rowid", "_rowid_", "oid"].find((alias) => !columns.some((one) => one.name.toLowerCase() === alias));
  return {columns, rowid, isWritable: kind === "table" && !!(withoutRowid || rowid)};
}

/** The tables of all partitions together have no schema, and cannot be written. */
const describeUnion = async (name, run, signal) => ({
  columns: (await run({sql: `SELECT * FROM ${quoted(name)} LIMIT 0`}, signal)).columns.map((one) => ({name: one})),
});

/** Returns {key, stored}, two lists of [column, value], for a `row` that ends with its rowid if it has one. */
function identityOf({columns, rowid}, row) {
  const pairs = (wanted) => columns.flatMap((column, i) => (wanted(column) ? [[column.name, row[i]]] : []));
  return {key: rowid ? [[rowid, row.at(-1)]] : pairs((one) => one.isKey), stored: pairs((one) => !one.generated)};
}

function clauses(name, columns, {filter, sort, descending}) {
  const {args, bind} = queryArguments(), names = columns.map((column) => column.name);
  const all = conditions(filter, bind, {
    search(text) {
      const pattern = bind(containing(text));
      return `1 IN (${names.map((one) => `t.${quoted(one)} GLOB ${pattern}`)})`;
    },
    column(wanted) {
      const found = [wanted, ...names].find((one) => names.includes(one) && one.toLowerCase() === wanted.toLowerCase());
      if (found === undefined) throw new Error(`There is no column ${wanted}. To find this text, put it in quotes.`);
      return `t.${quoted(found)}`;
    },
  });
  return {args, from: `FROM ${quoted(name)} AS t ${where(all)}`,
    order: names.includes(sort) ? `ORDER BY t.${quoted(sort)} ${descending ? "DESC" : "ASC"}` : ""};
}

/** Throws if an export of the table or view `name` of a `tables` channel would lack hidden rows. */
async function checkNoHiddenRows(name, run, signal) {
  const {rows} = await run({args: [name], timeout_ms: TIMEOUT_MS, sql: `SELECT table_name FROM ptwop_conflicts
    WHERE kind IN ('unique', 'rejected') AND (table_name = ?1
      OR EXISTS (SELECT 1 FROM pragma_table_list WHERE name = ?1 AND type IN ('view', 'virtual'))) LIMIT 1`}, signal);
  if (rows.length) {
    throw new Error(`The table ${rows[0][0]} has hidden rows. Settle them under Conflicts. `
      + "To export only the rows that are shown, run a SELECT and export its result.");
  }
}

/**
 * `run(params, signal)` calls sql.query for the table's channel and partition. `open(columns, row)`
 * opens a row, which is {values, identity}; it has no identity if it cannot be written. The source's
 * `adder` is a button that calls `open` without a row.
 */
export function tableSource({channel, partition, hidesRows}, name, run, open) {
  let table;  // of the page that was loaded last
  const adder = h("button", {class: "main", hidden: true, onclick: () => open(table.columns)}, "Add a row");
  const described = (signal) => (partition === "*" ? describeUnion : describe)(name, run, signal);
  const select = ({columns}, view, statement, params, signal) => {
    const {args, ...parts} = clauses(name, columns, view);
    return run({sql: statement(parts), args, timeout_ms: TIMEOUT_MS, ...params}, signal);
  };
  return {
    id: `${channel} ${name}`, name, noun: ["row", "rows"], order: {}, adder,
    async page(view, offset, limit, signal) {
      const now = await described(signal), {columns, rowid, isWritable} = now;
      const list = [...columns.map((column) => `t.${quoted(column.name)}`), ...(rowid ? [`t.${rowid}`] : [])];
      const result = await select(now, view, ({from, order}) =>
        `SELECT ${list} ${from} ${order} LIMIT ${limit + 1} OFFSET ${offset}`, {limit}, signal);
      [table, adder.hidden] = [now, !isWritable];
      return {
        columns: columns.map(({name: title}, i) => ({id: title, title, sort: title,
          number: allNumbers(result.rows.map((row) => row[i])), show: (row) => cell(row.values[i])})),
        rows: result.rows.map((row, i) => ({columns, number: offset + i + 1, values: row.slice(0, columns.length),
          identity: isWritable && identityOf(now, row)})),
        more: result.more, notes: partitionNotes(result),
      };
    },
    count: async (view, signal) =>
      (await select(table, view, ({from}) => `SELECT count(*) ${from}`, {}, signal)).rows[0][0],
    async all(view, signal) {
      if (hidesRows) await checkNoHiddenRows(name, run, signal);
      const now = await described(signal);
      return select(now, view, ({from, order}) => `SELECT ${now.columns.map(marked)} ${from} ${order}`, CURSOR, signal);
    },
    shape: ({columns, rows}) => ({columns, rows: rows.map((row) => row.map(unmarked))}),
    opener: ({number}) =>
      h("button", {class: "open", "data-key": `open ${number}`, "aria-label": `Open row ${number}`}, icon("open")),
    open: (row) => open(row.columns, row),
  };
}
