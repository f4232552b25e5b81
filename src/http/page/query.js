// A box that runs SQL and shows the result, and the view that queries across channels with it.
import {cell} from "./cells.js";
import {bars} from "./charts.js";
import {call} from "./daemon.js";
import {h} from "./dom.js";
import {CURSOR, exportButton} from "./export.js";
import {plural} from "./format.js";
import {isNumber} from "./json.js";
import {partitionNotes, resultColumns} from "./sql_source.js";
import {action, card, field, table} from "./widgets.js";

const BARS_MAX = 40;
const LAST_QUERY_KEY = "ptwop-sql";

/** Shows the rows of a query. `tools` go into the heading. */
export function resultCard(result, tools) {
  const {columns, rows, more} = result;
  const hasChart = columns.length > 1 && rows.length > 1 && rows.length <= BARS_MAX
    && rows.every((row) => isNumber(row.at(-1)) && Number.isFinite(Number(row.at(-1))));
  return card(more ? `The first ${plural(rows.length, "row")}` : plural(rows.length, "row"), tools,
    h("div", {class: "grid"}, partitionNotes(result),
      table("Result", resultColumns(result), rows.map((row) => row.map(cell)))),
    hasChart && bars(rows));
}

/**
 * Builds a query box. `prepare()` returns the function `(params, signal)` that sends a query, so
 * that an export goes where its query went. Returns the box's elements.
 */
export function queryBox(label, hint, prepare) {
  const sql = h("textarea", {id: "sql", spellcheck: "false", autocapitalize: "off"}), out = h("div", {id: "result"});
  const run = action("Run", async () => {
    out.replaceChildren();
    const send = prepare(), text = sql.value, started = performance.now();
    const result = await send({sql: text});
    out.append(resultCard(result, [
      h("span", {class: "hint", role: "status"}, `${Math.round(performance.now() - started)} ms`),
      exportButton(() => ({name: "query", scope: "Runs the query again, and saves all its rows.",
        start: (signal) => send({sql: text, ...CURSOR}, signal)}))]));
  }, {class: "main"});
  sql.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) run.click();
  });
  const buttons = h("div", {class: "row"}, run);
  return {sql, buttons, out, form: h("div", {class: "card flow padded"},
    field(label, sql, `${hint} Ctrl+Enter runs the query.`), buttons)};
}

export function queryView() {
  const {sql, form, out} = queryBox("Query across channels", "Each channel is a table.",
    () => async (params, signal) => {
      sessionStorage.setItem(LAST_QUERY_KEY, params.sql);
      const result = await call("query.run", params, signal);
      if (result.omitted)
        throw new Error(`The result is incomplete: no daemon that holds ${result.omitted.join(", ")} is reachable.`);
      return result;
    });
  sql.value = sessionStorage.getItem(LAST_QUERY_KEY) ?? "SELECT name, type, columns FROM channels";
  return [h("h1", {}, "SQL query"), form, out];
}
