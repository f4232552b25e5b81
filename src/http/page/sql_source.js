// The source (grid.js) for a table of a sql channel, and helpers that keep input out of SQL text.
import {allNumbers, cell} from "./cells.js";
import {h} from "./dom.js";
import {CURSOR} from "./export.js";

export const TIMEOUT_MS = 60_000;

export const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/** Returns a GLOB pattern that finds `text` in any case. LIKE would fold only ASCII letters. */
export const containing = (text) => `*${Array.from(text, (char) => {
  const cases = new Set([char, char.toLowerCase(), char.toUpperCase()].filter((one) => [...one].length === 1));
  return cases.size > 1 || "*?[".includes(char) ? `[${[...cases].join("")}]` : char;
}).join("")}*`;

/** Returns a warning for each way in which the result of a query is incomplete or doubtful. */
export function partitionNotes({differs = [], omitted, warning}) {
  const notes = differs.map(({table, columns, partitions, count}) =>
    `${table} ${columns ? `has different columns (${columns.join(", ")})` : "is missing"} in ${
      partitions.join(", ")}${count > partitions.length ? ` and ${count - partitions.length} more` : ""}.`);
  if (omitted) notes.push(`Rows are missing, because these partitions are unreachable: ${omitted.join(", ")}.`);
  if (warning) notes.push(warning);
  return notes.map((text) => h("p", {class: "notice behind"}, text));
}

/** Returns the columns of a query's result, as `table` and `grid` take them. */
export const resultColumns = ({columns, rows}) => columns.map((title, i) =>
  ({title, sort: title, number: allNumbers(rows.map((row) => row[i]))}));

/** `run(params, signal)` calls sql.query for the table's channel and partition. */
export function tableSource(name, run) {
  const select = async (what, {filter, sort, descending}, rest, params, signal) => {
    const from = `FROM ${quoted(name)} AS t`;
    let where = "";
    if (filter) {
      const {columns} = await run({sql: `SELECT * ${from} LIMIT 0`}, signal);
      where = `WHERE 1 IN (${columns.map((one) => `t.${quoted(one)} GLOB ?1`).join(", ")})`;
    }
    const order = sort === undefined ? "" : `ORDER BY t.${quoted(sort)} ${descending ? "DESC" : "ASC"}`;
    return run({sql: `SELECT ${what} ${from} ${where} ${order} ${rest}`,
      args: filter ? [containing(filter)] : [], timeout_ms: TIMEOUT_MS, ...params}, signal);
  };
  return {
    name, noun: ["row", "rows"], order: {},
    async page(view, offset, limit, signal) {
      const result = await select("*", view, `LIMIT ${limit + 1} OFFSET ${offset}`, {limit}, signal);
      return {columns: resultColumns(result), rows: result.rows.map((row) => row.map(cell)),
        more: result.more, notes: partitionNotes(result)};
    },
    count: async ({filter}, signal) => (await select("count(*)", {filter}, "", {}, signal)).rows[0][0],
    all: (view, signal) => select("*", view, "", CURSOR, signal),
  };
}
