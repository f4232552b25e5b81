// The Conflicts tab of doc and tables channels: lists what lost a merge, and lets the user choose.
import {cell, shortText} from "./cells.js";
import {call, follow} from "./daemon.js";
import {h, update} from "./dom.js";
import {when} from "./format.js";
import {isRecord, parse, same, stringify} from "./json.js";
import {who} from "./names.js";
import {poll} from "./poll.js";
import {find} from "./requests.js";
import {mayWrite} from "./roles.js";
import {quoted, TIMEOUT_MS} from "./sql_source.js";
import {action, card, confirmed, empty, failure, table} from "./widgets.js";

const SHOWN = 50;
const KEEP = "DELETE FROM ptwop_conflicts", RESTORE = "UPDATE ptwop_conflicts SET restore = 1";
const CHANGED = "Nothing was written: the value has changed. Look at it again.";

const namesIn = (path) => path.split("/").slice(1).map((name) => name.replaceAll("~1", "/").replaceAll("~0", "~"));
const fieldAt = (value, names) =>
  names.reduce((inner, name) => (isRecord(inner) && Object.hasOwn(inner, name) ? inner[name] : undefined), value);

/**
 * These resolve to {conflicts, more}. A conflict is {place, key, field, current, lost, writer, time_ms}.
 * It has `note` instead of the two values if there is nothing to choose, and the functions `keep` and
 * `restore`, as far as they are possible. An undefined value is a deletion. With `deletes`, `keep` deletes a row.
 */
async function inDocuments(channel, signal) {
  const found = [];
  let after;
  do {
    const {entries, next} = await call("doc.conflicts", {channel, after, limit: SHOWN}, signal);
    found.push(...entries.flatMap(({id, conflicts}) => conflicts.map((one) => ({id, ...one}))));
    after = next;
  } while (after && found.length <= SHOWN);
  const conflicts = await Promise.all(found.slice(0, SHOWN).map(async ({id, path, value, writer, time_ms}) => {
    const read = () => find("doc.get", {channel, id});
    const names = namesIn(path), current = fieldAt((await read())?.value, names);
    const choose = (restore) => async () => {
      const stored = await read();
      if (!same(fieldAt(stored?.value, names), current)) throw new Error(CHANGED);
      await call("doc.resolve", {channel, id, path, writer, restore, if_version: stored?.version ?? 0});
    };
    return {place: id, field: path || "the document", current, lost: value, writer, time_ms,
      keep: choose(false), restore: choose(true)};
  }));
  return {conflicts, more: found.length > SHOWN};
}

async function inTables(channel, signal) {
  const query = async (sql, args) =>
    (await call("sql.query", {channel, sql, args, timeout_ms: TIMEOUT_MS}, signal)).rows;
  const rows = await query(`SELECT rowid, kind, table_name, row_key, column_name, lost_value, detail, writer, time_ms
    FROM ptwop_conflicts LIMIT ${SHOWN + 1}`);
  const conflicts = await Promise.all(rows.slice(0, SHOWN).map(async (one) => {
    const [rowid, kind, name, key, column, lost, detail, writer, time] = one;
    const conflict = {place: [name, key !== null && shortText(key)].filter(Boolean).join(" ") || "the schema",
      key, field: column, writer, time_ms: time};
    // The other conditions only spare a search through all conflicts.
    const choose = (verb, guard = "1", guardArgs = []) => async () => {
      const place = kind === "value" ? "AND table_name = ? AND row_key = ?" : "";
      const sql = `${verb} WHERE rowid = ? AND kind = ? ${place} AND ${guard}`;
      const args = [rowid, kind, ...(place ? [name, key] : []), ...guardArgs];
      const {results} = await call("sql.exec", {channel, statements: [{sql, args}]});
      if (!results[0].changed) throw new Error(CHANGED);
    };
    if (kind === "schema") return {...conflict, note: [detail, lost].join(" "), keep: choose(KEEP)};
    if (kind === "unique")
      return {...conflict, field: column ?? detail, current: "another row with this value", lost: parse(lost),
        keep: choose(KEEP), restore: choose(RESTORE), deletes: true};
    if (kind !== "value") return {...conflict, note: `Violates ${detail}`};
    if (detail === "row deleted")
      return {...conflict, lost: column === null ? "the row" : lost, keep: choose(KEEP), restore: choose(RESTORE)};
    const keys = (await query("SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", [name])).flat();
    const select = `SELECT ${quoted(column)} FROM ${quoted(name)}
      WHERE ${keys.map((part) => `${quoted(part)} = ?`).join(" AND ")}`;
    const args = keys.length > 1 ? parse(key) : [key];
    const [row] = await query(select, args);
    if (!row) return {...conflict, lost};
    const unchanged = [`(${select}) IS ? COLLATE BINARY`, [...args, row[0]]];
    return {...conflict, current: row[0], lost,
      keep: choose(KEEP, ...unchanged), restore: choose(RESTORE, ...unchanged)};
  }));
  return {conflicts, more: rows.length > SHOWN};
}

const identity = ({place, key, field, current, lost, note}) => stringify({place, key, field, current, lost, note});

export function conflictsTab(info, signal) {
  const out = h("div", {class: "flow", id: "conflicts"});
  const button = (one, label, run, asks) => run && mayWrite(info) && action(label, async () => {
    if (asks && !await confirmed("Delete it?", "It is deleted on all replicas.", "Delete")) return;
    await run();
    await refresh();
  }, {"data-key": `${label} ${identity(one)}`});
  const choice = (one, value, ...rest) => h("div", {class: "row choice"}, button(one, ...rest),
    value === undefined ? h("span", {class: "dim"}, "deleted") : cell(value));
  const row = (one) => [h("bdi", {}, one.place), h("bdi", {}, one.field ?? ""),
    one.note ? h("bdi", {}, shortText(one.note)) : choice(one, one.current, "Keep", one.keep, one.deletes),
    one.note ? button(one, "Dismiss", one.keep) || ""
      : choice(one, one.lost, "Restore", one.restore, one.lost === undefined),
    one.writer ? `${who(one.writer)} · ${when(one.time_ms)}` : ""];
  const places = info.has.tables ? ["Row", "Column"] : ["Document", "Field"];
  const refresh = poll(signal, 30_000, async () => {
    try {
      const found = await (info.has.tables ? inTables : inDocuments)(info.address, signal);
      update(out, !found.conflicts.length ? empty("No conflicts.") : card("Conflicts", null,
        table("Conflicts", [...places, "Current", "Lost", "Lost write"],
          found.conflicts.map(row), {stack: true}),
        found.more && h("p", {class: "hint padded"}, `Only the first ${SHOWN} are shown.`)));
    } catch (error) {
      if (!signal.aborted) update(out, failure(error));
    }
  });
  follow(info.address, signal, refresh);
  return out;
}
