// Reads the entries of a channel that is not of type sql: filtered, sorted and counted by query.run.
import {call, callAll, NOT_FOUND, Refused} from "./daemon.js";
import {CURSOR} from "./export.js";
import {conditions, containing, queryArguments, where} from "./filter.js";
import {namesIn, unquoted} from "./filter_syntax.js";
import {isRecord, parse, same, stringify} from "./json.js";
import {entryTime} from "./log_time.js";
import {quoted, TIMEOUT_MS} from "./sql_source.js";

/** A page loads large values only while they total less than this. The others show their size. */
const PAGE_BYTES = 8 << 20, SMALL_BYTES = 16 << 10;

/** Finds `text` in the values inside JSON, but not in field names or bytes. */
const inValue = (text, bind) => `t.value GLOB ${bind(containing(stringify(text).slice(1, -1)))}
  AND EXISTS (SELECT 1 FROM json_tree(t.value) AS j
    WHERE iif(j.type IN ('true', 'false', 'null'), j.type, j.atom) GLOB ${bind(containing(text))}
    AND NOT (j.key IS 'bytes' AND (j.path GLOB '*./' OR j.path GLOB '*."/"')))`;

/** Converts JSON to SQL. Booleans, objects and arrays become blobs, because they are neither numbers nor text. */
const comparable = (type, value) => `CASE WHEN ${type} IN ('true', 'false') THEN CAST(${type} AS BLOB)
  WHEN ${type} IN ('object', 'array') THEN CAST(${value} AS BLOB) ELSE ${value} END`;

/**
 * Returns the expression for the field at `path`, a list of names, or for `otherwise` if the field
 * is missing. SQLite's own JSON paths cannot express every name.
 */
function fieldAt(path, bind, otherwise = undefined) {
  const last = `j${path.length - 1}`;
  const levels = path.map((_, i) =>
    `json_each(${i ? `iif(j${i - 1}.type = 'object', j${i - 1}.value, NULL)` : "t.value"}) AS j${i}`);
  return `(SELECT ${comparable(`${last}.type`, `${last}.value`)} FROM ${levels}
    WHERE ${path.map((name, i) => `j${i}.key = ${bind(name)}`).join(" AND ")}
    ${otherwise ? `UNION ALL SELECT ${otherwise}` : ""})`;
}

/** The SQL for the entries that `view` selects. `column` takes "value", or "field:" and a name. */
export function selected({address, has}, {filter, from, until, timeField}) {
  const {args, bind} = queryArguments(), key = has.ids ? "t.id" : "t.key";
  const value = has.sums ? "t.value" : comparable("json_type(t.value)", "t.value ->> '$'");
  const all = conditions(filter, bind, {
    search: (text) => `${has.sequence ? "" : `${key} GLOB ${bind(containing(text))} OR `}${
      has.sums ? `t.value GLOB ${bind(containing(text))}` : inValue(text, bind)}`,
    column: (name, isExact) => fieldAt(isExact ? [name] : name.split("."), bind,
      /^(id|key)$/i.test(name) ? key : /^value$/i.test(name) && !has.documents && value),
  });
  const time = entryTime(timeField, bind);
  if (from !== undefined) all.push(time.compare(">=", from));
  if (until !== undefined) all.push(time.compare("<", until));
  return {args, bind, key, time, rows: `${quoted(address)} AS t ${where(all)}`,
    column: (id) => (id === "value" ? value : fieldAt([id.slice("field:".length)], bind))};
}

/** `view.sort` is "key", "time" or a column of `selected`. `columns(key)` lists what to return. */
export function statement(channel, columns, view) {
  const {args, key, rows, column} = selected(channel, view), {sort, descending} = view, {sequence} = channel.has;
  const first = sort === "key" ? null : sort === "time" ? !sequence && "t.time_ms" : column(sort);
  return {args, sql: `SELECT ${columns(key)} FROM ${rows} ORDER BY ${[first, sequence ? "t.log_order" : key]
    .filter(Boolean).map((term) => `${term} ${descending ? "DESC" : "ASC"}`)}`};
}

export const run = (params, signal) => call("query.run", {timeout_ms: TIMEOUT_MS, ...params}, signal);

/** Returns the requests whose results together describe an entry. */
function reads({address: channel, noun, has}, key) {
  if (has.consensus) return [["raft.get", {channel, key, stale: true}], ["raft.ttl", {channel, key}]];
  if (has.ids) return [[`${noun}.get`, {channel, id: key}]];
  return [["kv.get", {channel, key, siblings: true}]];
}

/** Adds its value, expiry and conflict to each entry. One that has gone meanwhile is `gone`. */
async function complete(channel, entries, signal) {
  let bytes = 0;
  const calls = entries.filter((entry) => entry.bytes <= SMALL_BYTES || (bytes += entry.bytes) <= PAGE_BYTES)
    .flatMap((entry) => reads(channel, entry.key).map((request) => ({entry, request})));
  const outcomes = await callAll(calls.map(({request}) => request), signal);
  calls.forEach(({entry}, i) => {
    const found = outcomes[i];
    if (found instanceof Refused && found.code !== NOT_FOUND) throw found;
    if (found instanceof Refused) entry.gone = true;
    else Object.assign(entry, found);
    if ((found.left_ms ?? null) !== null) entry.expires_ms = Date.now() + Number(found.left_ms);
    entry.conflict ||= found.siblings?.some((one) => !same(one.value, found.value));
  });
  return entries;
}

/** Resolves to {entries, more}. An entry has `key`, `value`, `writer`, `time_ms` and `expires_ms`. */
export async function readPage(channel, view, offset, limit, signal) {
  const counters = channel.has.sums;
  const {sql, args} = statement(channel,
    (key) => `${key}, ${counters ? "t.value" : "length(t.value), t.writer, t.time_ms"}`, view);
  const {rows, more} = await run({sql: `${sql} LIMIT ${limit + 1} OFFSET ${offset}`, args, limit}, signal);
  return {more, entries: counters ? rows.map(([key, value]) => ({key, value})) : await complete(channel,
    rows.map(([key, bytes, writer, time]) => ({key, bytes, writer, time_ms: time})), signal)};
}

export async function countEntries(channel, view, signal) {
  const {args, rows} = selected(channel, view);
  return (await run({sql: `SELECT count(*) FROM ${rows}`, args}, signal)).rows[0][0];
}

/** Resolves to the fields in the view's filter that are null or missing in every entry of its time range. */
export async function emptyFields(channel, view, signal) {
  const finds = async (filter) => {
    const {args, rows} = selected(channel, {...view, filter});
    return (await run({sql: `SELECT 1 FROM ${rows} LIMIT 1`, args}, signal)).rows.length > 0;
  };
  const empty = new Set();
  for (const name of new Set(view.filter ? namesIn(view.filter) : []))
    if (!await finds({name, operator: "!=", value: "null"})) empty.add(unquoted(name));
  return empty.size && await finds(undefined) ? [...empty] : [];
}

export const readAllEntries = (channel, view, signal) => run({...CURSOR, ...statement(channel,
  (key) => `${key}, t.value${channel.has.sums ? "" : ", t.writer, t.time_ms"}`, view)}, signal);

/** Returns the names of the top-level fields if all `values` are objects, and otherwise null. */
export function fieldsOf(values) {
  if (!values.every(isRecord)) return null;
  const names = new Set();
  for (const value of values) for (const name of Object.keys(value)) names.add(name);
  return [...names];
}

export const fieldOf = (value, name) => (isRecord(value) && Object.hasOwn(value, name) ? value[name] : undefined);

/** Resolves to a Map from key to expiry time. Queries do not return those. */
async function readExpiries({address: channel, noun, has}, signal) {
  const expiries = new Map();
  if (has.sequence || has.consensus) return expiries;
  let after;
  do {
    const page = await call(`${noun}.list`, {channel, after, limit: 1000}, signal);
    for (const entry of page.entries) if (entry.expires_ms) expiries.set(entry.key ?? entry.id, entry.expires_ms);
    after = page.next;
  } while (after);
  return expiries;
}

/** Like `ptwopctl dump`, gives an entry's own column more underscores than any field of that name has. */
function ownHeading(name, fields) {
  const rivals = fields.filter((field) => field.replace(/^_+/, "").toLowerCase() === name);
  return name.padStart(Math.max(0, ...rivals.map((field) => field.length + 1)), "_");
}

/** Prepares `readAllEntries`' rows for a file. In CSV, each field of a document is a column. */
export async function shapeForExport(channel, {columns, rows}, format, signal) {
  if (channel.has.sums) return {columns, rows};
  const entries = rows.map(([key, value, ...rest]) => [key, parse(value), ...rest]);
  if (format !== "csv") {
    const expiries = await readExpiries(channel, signal);
    return {columns: [...columns, "expires_ms"], rows: entries.map((entry) => [...entry, expiries.get(entry[0])])};
  }
  const fields = channel.has.ids && fieldsOf(entries.map((entry) => entry[1]));
  if (!fields || fields.length === 0 || fields.length > 1000) return {columns, rows: entries};
  const [id, , ...others] = columns.map((name) => ownHeading(name, fields));
  return {
    columns: [id, ...fields, ...others],
    rows: entries.map(([key, value, ...rest]) => [key, ...fields.map((name) => fieldOf(value, name)), ...rest]),
  };
}
