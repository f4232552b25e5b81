// The SQL query box, and the Tables tab of sql channels.
import {follow} from "./daemon.js";
import {action, bars, h, table} from "./dom.js";
import {isNumber} from "./json.js";
import {ask, once, trouble} from "./raft.js";

const FEW = 100, MOST = 100_000;
const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/** Returns a warning for each table that is missing or has different columns in some partitions. */
const differences = (differs = []) => differs.map(({table: name, columns, partitions, count}) =>
  h("p", {class: "bad"}, `${name} ${columns ? `has different columns (${columns.join(", ")})` : "is missing"} in ${partitions.join(", ")}${count > partitions.length ? ` and ${count - partitions.length} more` : ""}.`));

/**
 * Builds a query box. Run shows the result of `answer(sql)` below it, followed by the element that
 * `more(result)` returns.
 */
export function box(label, first, answer, more = () => "") {
  const sql = h("textarea", {id: "sql", spellcheck: "false"}), out = h("div", {"aria-live": "polite"});
  sql.value = first;
  const show = (its, started) => {
    const {columns, rows} = its;
    const draws = columns.length > 1 && rows.length > 1 && rows.length <= 40 && rows.every((row) => isNumber(row.at(-1)) && Number.isFinite(Number(row.at(-1))));
    out.replaceChildren(h("p", {class: "dim small"}, `${rows.length} rows${its.more ? " (more available)" : ""}, ${Math.round(performance.now() - started)} ms`),
      ...differences(its.differs), h("div", {class: "answer"}, table(columns, rows)), more(its), draws ? bars(rows) : "");
  };
  const clear = () => buttons.querySelectorAll(".wrong").forEach((one) => one.remove());
  const run = action("Run (Ctrl+Enter)", async () => {
    clear();
    out.replaceChildren();
    const started = performance.now();
    show(await answer(sql.value), started);
  }, {class: "main"});
  sql.addEventListener("keydown", (event) => { if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) run.click(); });
  const buttons = h("div", {class: "row"}, run);
  return {sql, out, show, clear, buttons, parts: [h("label", {for: "sql"}, label), sql, buttons]};
}

/** Builds the Tables tab. It follows the channel's changes until `signal` aborts. */
export function databases({name: channel, writable}, signal) {
  const partition = h("input", {id: "partition", list: "partitions", value: "main", autocomplete: "off"}), known = h("datalist", {id: "partitions"});
  const tables = h("div", {class: "row", id: "tables"});
  const chosen = () => partition.value || "main";
  let limit = FEW, open = null;  // `open` is the query for the table being shown, or null.

  const asked = box("SQL for this partition", "", (sql) => {
    if (sql !== open) [open, limit] = [null, 1000];
    return ask("sql.query", {channel, sql, partition: chosen(), limit});
  }, (answer) => (answer.more && open && limit < MOST ? action("More", () => look(limit * 10)) : ""));
  const look = async (rows) => {
    const started = performance.now(), mine = open;
    limit = rows;
    const answer = await ask("sql.query", {channel, sql: mine, partition: chosen(), limit, stale: true});
    if (mine === open) asked.show(answer, started);  // Otherwise the user has moved on to another query.
  };

  const notice = h("div", {role: "alert"});
  const forget = () => {
    asked.clear();
    notice.replaceChildren();
  };

  const list = async () => {
    const {entries} = await ask("sql.partitions", {channel, limit: 1000});
    const names = entries.map((one) => one.partition);
    known.replaceChildren(...names.map((one) => h("option", {value: one})), names.length > 1 ? h("option", {value: "*"}, "all partitions") : "");
    const its = chosen() === "*" ? names[0] ?? "main" : chosen();
    const {rows} = await ask("sql.query", {channel, partition: its, stale: true, limit: 1000,
      sql: "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type <> 'shadow' AND name NOT LIKE 'sqlite~_%' ESCAPE '~' ORDER BY name"});
    if (JSON.stringify(rows) === tables.dataset.shown) return;  // Rebuilding would lose the keyboard focus.
    tables.dataset.shown = JSON.stringify(rows);
    tables.replaceChildren(...rows.map(([one]) => action(one, async () => {
      forget();
      open = asked.sql.value = `SELECT * FROM ${quoted(one)}`;
      await look(FEW);
      asked.out.scrollIntoView({block: "nearest"});
    })), rows.length ? "" : h("p", {class: "dim"}, "No tables yet."));
  };
  const failed = (error) => {
    tables.dataset.shown = "";
    tables.replaceChildren(h("p", {class: "bad", role: "alert"}, error.message));
  };
  partition.addEventListener("change", () => {
    open = null;
    forget();
    asked.out.replaceChildren();
    list().catch(failed);
  });
  list().catch(failed);
  follow(channel, signal, () => {
    list().catch(() => {});
    if (open) look(limit).catch(() => {});
  });

  const {write, again} = once({buttons: asked.buttons, waits: (now) => { asked.sql.readOnly = partition.disabled = now; },
    written: ({results: [done]}) => {
      open = null;
      notice.replaceChildren(h("p", {class: "good"}, `Written: ${done.changed} ${done.changed === 1 ? "row" : "rows"} changed.`));
      done.columns ? asked.show(done, performance.now()) : asked.out.replaceChildren();
    },
    conflicted: () => notice.replaceChildren(h("p", {class: "bad"}, "The write conflicted with another one. Nothing was written. Try again."))});
  asked.sql.className = "short";
  if (writable)
    asked.buttons.append(action("Write", () => {
      forget();
      return write("sql.exec", {channel, statements: [{sql: asked.sql.value}], partition: chosen()});
    }));
  return h("div", {}, trouble(channel, signal), h("label", {for: "partition"}, "Partition (* for all)"), partition, known, h("h3", {}, "Tables"), tables,
    asked.parts, again, notice, asked.out);
}
