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
const CHANGED = "Nothing was written: the value has changed. Look at it again.";

const namesIn = (path) => path.split("/").slice(1).map((name) => name.replaceAll("~1", "/").replaceAll("~0", "~"));
const fieldAt = (value, names) =>
  names.reduce((inner, name) => (isRecord(inner) && Object.hasOwn(inner, name) ? inner[name] : undefined), value);

/** Returns a copy of `value` with the field at `names` set to `field`, or removed if that is undefined. */
function withField(value, [name, ...rest], field) {
  if (name === undefined) return field;
  const inner = withField(fieldAt(value, [name]), rest, field);
  const others = Object.entries(isRecord(value) ? value : {}).filter(([one]) => one !== name);
  return Object.fromEntries(inner === undefined ? others : [...others, [name, inner]]);
}

/** The operation that sets one field. A patch keeps concurrent edits to others, but cannot hold every value. */
function settingOp(id, stored, names, field) {
  const common = {id, if_version: stored?.version ?? 0};
  if (!names.length && field === undefined) return {del: common};
  if (!names.length || field === null || isRecord(field))
    return {put: {...common, value: withField(stored?.value, names, field), expires_ms: stored?.expires_ms}};
  return {patch: {...common, patch: withField({}, names, field ?? null)}};
}

/**
 * These resolve to {conflicts, more}. A conflict is {place, key, field, current, lost, writer, time_ms}.
 * It has `note` instead of the two values if there is nothing to choose, and otherwise the functions
 * `keep` and `restore`, if they are possible. An undefined value is a deletion.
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
    const choose = (field, keeps) => async () => {
      const stored = await read();
      if (!same(fieldAt(stored?.value, names), current)) throw new Error(CHANGED);
      await call("doc.batch", {channel, ops: [settingOp(id, stored, keeps && !stored ? [] : names, field)]});
    };
    return {place: id, field: path || "the document", current, lost: value, writer, time_ms,
      keep: choose(current, true), restore: choose(value, false)};
  }));
  return {conflicts, more: found.length > SHOWN};
}

async function inTables(channel, signal) {
  const query = async (sql, args) =>
    (await call("sql.query", {channel, sql, args, timeout_ms: TIMEOUT_MS}, signal)).rows;
  const rows = await query(`SELECT kind, table_name, row_key, column_name, lost_value, detail, writer, time_ms
    FROM ptwop_conflicts LIMIT ${SHOWN + 1}`);
  const conflicts = await Promise.all(rows.slice(0, SHOWN).map(async (one) => {
    const [kind, name, key, column, lost, detail, writer, time] = one;
    const conflict = {place: [name, key !== null && shortText(key)].filter(Boolean).join(" ") || "the schema",
      key, field: column, writer, time_ms: time};
    if (kind === "schema") return {...conflict, note: [detail, lost].join(" ")};
    if (kind !== "value") return {...conflict, note: `Violates ${detail}`};
    const keys = (await query("SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", [name])).flat();
    const where = `WHERE ${keys.map((part) => `${quoted(part)} = ?`).join(" AND ")}`;
    const args = keys.length > 1 ? parse(key) : [key];
    const [row] = await query(`SELECT ${quoted(column)} FROM ${quoted(name)} ${where}`, args);
    if (!row) return {...conflict, lost};
    const choose = (value) => async () => {
      const sql = `UPDATE ${quoted(name)} SET ${quoted(column)} = ? ${where} AND ${quoted(column)} IS ? COLLATE BINARY`;
      const {results} = await call("sql.exec", {channel, statements: [{sql, args: [value, ...args, row[0]]}]});
      if (!results[0].changed) throw new Error(CHANGED);
    };
    return {...conflict, current: row[0], lost, keep: choose(row[0]), restore: choose(lost)};
  }));
  return {conflicts, more: rows.length > SHOWN};
}

const identity = ({place, key, field, current, lost}) => stringify({place, key, field, current, lost});

export function conflictsTab(info, signal) {
  const out = h("div", {class: "flow", id: "conflicts"});
  const choice = (one, value, label, run, asks) => h("div", {class: "row choice"},
    run && mayWrite(info) && action(label, async () => {
      if (asks && !await confirmed("Delete it?", "It is deleted on all replicas.", "Delete")) return;
      await run();
      await refresh();
    }, {"data-key": `${label} ${identity(one)}`}),
    value === undefined ? h("span", {class: "dim"}, "deleted") : cell(value));
  const row = (one) => [h("bdi", {}, one.place), h("bdi", {}, one.field ?? ""),
    one.note ? h("bdi", {}, shortText(one.note)) : choice(one, one.current, "Keep", one.keep),
    one.note ? "" : choice(one, one.lost, "Restore", one.restore, one.lost === undefined),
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
