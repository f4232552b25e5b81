// The Tables tab of sql and tables channels: browses a partition's tables, and runs statements in it.
import {follow} from "./daemon.js";
import {h, update} from "./dom.js";
import {plural} from "./format.js";
import {grid} from "./grid.js";
import {icon} from "./icons.js";
import {poll} from "./poll.js";
import {queryBox, resultCard} from "./query.js";
import {ask, once} from "./requests.js";
import {mayWrite} from "./roles.js";
import {editRow} from "./rows.js";
import {tableSource} from "./sql_source.js";
import {quorumWarning} from "./voters.js";
import {action, confirmed, empty, failure, field, input} from "./widgets.js";

const TABLES = `SELECT name FROM pragma_table_list WHERE schema = 'main' AND type <> 'shadow'
  AND name NOT LIKE 'sqlite~_%' ESCAPE '~' ORDER BY name`;

const NOT_KEYWORDS = /'[^']*'|"[^"]*"|--.*|\/\*[^]*?\*\//g;
const DELETES = /\bdelete\s+from\b|\bdrop\b(?!\s+(index|trigger|view)\b)/i;

/** The box for the user's own statements. `partition` is the field that names the database. */
function statementBox(info, partition, chosen) {
  const {address: channel} = info;
  const label = `SQL for this ${info.has.consensus ? "partition" : "channel"}`;
  const box = queryBox(label, "Run reads, and Write changes data.", () => {
    const its = chosen();
    return (params, signal) =>
      ask("sql.query", {channel, partition: its, stale: !info.has.consensus && !params.cursor, ...params}, signal);
  });
  const {write, again} = once({
    buttons: box.buttons, waits: (now) => { box.sql.readOnly = partition.disabled = now; },
    written: ({results: [done]}) => box.out.replaceChildren(h("div", {class: "flow"},
      h("p", {class: "notice good", role: "alert"}, `Written: ${plural(done.changed, "row")} changed.`),
      done.columns && resultCard(done))),
    conflicted: () => box.out.replaceChildren(h("p", {class: "notice problem", role: "alert"},
      "The write conflicted with another one. Nothing was written. Try again.")),
  });
  if (mayWrite(info)) {
    box.buttons.append(action("Write", async () => {
      if (DELETES.test(box.sql.value.replace(NOT_KEYWORDS, " ")) && !await confirmed("Run this statement?",
        "It deletes data on all replicas. This cannot be undone.", "Run it")) return;
      box.out.replaceChildren();
      await write("sql.exec", {channel, statements: [{sql: box.sql.value}], partition: chosen()});
    }));
  }
  box.form.append(again);
  return box;
}

export function databases(info, signal) {
  const {address: channel, has} = info;
  const partition = input({id: "partition", list: "partitions", value: "main"});
  const known = h("datalist", {id: "partitions"}), rows = h("div", {id: "rows"});
  const tables = h("div", {class: "row chips", id: "tables", role: "group", "aria-label": "Tables"});
  const chosen = () => partition.value || "main";
  const box = statementBox(info, partition, chosen);
  const query = (its) => (params, loading) =>
    ask("sql.query", {channel, partition: its, stale: !(params.cursor && info.first_sync), ...params}, loading);
  let names = [], listed, current, shown, closing = new AbortController();
  signal.addEventListener("abort", () => closing.abort());

  const tableGrid = (name) => {
    const target = {channel, partition: listed}, writable = mayWrite(info) && listed !== "*";
    const source = tableSource({...target, hidesRows: !has.consensus}, name, query(listed),
      (columns, row) => editRow(writable ? target : null, name, columns, row));
    return grid(source, closing.signal, writable && h("div", {class: "row add"}, source.adder));
  };
  /** Shows the table `name` of the listed partition, or nothing if it is undefined. */
  const open = (name) => {
    closing.abort();
    closing = new AbortController();
    current = name;
    shown = name === undefined ? null : tableGrid(name);
    rows.replaceChildren(shown?.element ?? empty("No tables yet."));
    drawTables();
  };
  const drawTables = () => update(tables, names.map((name) => h("button", {
    "data-key": `table ${name}`, "aria-pressed": String(name === current), onclick: () => open(name),
  }, icon("sql"), name)));
  const list = poll(signal, 10_000, async () => {
    const its = chosen();
    try {
      const {entries} = await ask("sql.partitions", {channel, limit: 1000}, signal);
      const all = entries.map((one) => one.partition);
      update(known, all.map((value) => h("option", {value})),
        all.length > 1 && h("option", {value: "*"}, "all partitions"));
      names = (await query(its === "*" ? all[0] ?? "main" : its)({sql: TABLES}, signal)).rows.flat();
      if (signal.aborted) return;
      const moved = its !== listed;
      listed = its;
      if (moved || !names.includes(current)) open(names.includes(current) ? current : names[0]);
      else drawTables();
    } catch (error) {
      closing.abort();
      [names, listed, shown] = [[], undefined, null];
      drawTables();
      rows.replaceChildren(failure(error));
    }
  });
  partition.addEventListener("change", () => {
    box.out.replaceChildren();
    list();
  });
  follow(channel, signal, () => {
    list();
    shown?.refresh();
  });
  return [has.consensus && quorumWarning(channel, signal),
    h("div", {class: "row database"}, has.consensus && [field("Partition (* for all)", partition), known], tables,
      h("button", {onclick: () => box.sql.focus()}, icon("query"), "Open the SQL editor")),
    rows, box.form, box.out];
}
