// Reads the entries of a channel that is not of type sql: filtered, sorted and counted by query.run.
import {call, callAll, NOT_FOUND, Refused} from "./daemon.js";
import {CURSOR} from "./export.js";
import {isRecord, parse, same, stringify} from "./json.js";
import {containing, quoted, TIMEOUT_MS} from "./sql_source.js";

/** A page loads large values only while they total less than this. The others show their size. */
const PAGE_BYTES = 8 << 20, SMALL_BYTES = 16 << 10;
const LIST_MAX = 1000;

/** Finds ?1 in the values inside JSON, but not in field names or bytes. ?2 is ?1 as JSON text. */
const IN_VALUE = `t.value GLOB ?2 AND EXISTS (SELECT 1 FROM json_tree(t.value) AS j
  WHERE iif(j.type IN ('true', 'false', 'null'), j.type, j.atom) GLOB ?1
  AND NOT (j.key IS 'bytes' AND (j.path GLOB '*./' OR j.path GLOB '*."/"')))`;

/** A sort is "key", "value", "time", or "field:" and the name of a top-level field. */
function statement({address, has}, columns, {filter, sort, descending}) {
  const key = has.ids ? "id" : "key", args = [];
  let from = quoted(address), where = "", order = "";
  if (filter) {
    args.push(containing(filter));
    if (!has.sums) args.push(containing(stringify(filter).slice(1, -1)));
    where = `WHERE ${has.sequence ? "" : `t.${key} GLOB ?1 OR `}${
      has.sums ? "t.value GLOB ?1" : IN_VALUE}`;
  }
  if (sort) {
    // A scan returns a log in its own order, which its ids do not have as text.
    if (has.sequence) from = `(SELECT *, row_number() OVER () AS position FROM ${from})`;
    const unique = has.sequence ? "t.position" : `t.${key}`;
    const first = sort.startsWith("field:")
      ? `(SELECT j.value FROM json_each(t.value) AS j WHERE j.key = ?${args.push(sort.slice(6))})`
      : {value: has.sums ? "t.value" : "t.value ->> '$'", time: !has.sequence && "t.time_ms"}[sort];
    order = `ORDER BY ${[first, unique].filter(Boolean)
      .map((term) => `${term} ${descending ? "DESC" : "ASC"}`).join(", ")}`;
  }
  return {sql: `SELECT ${columns(`t.${key}`)} FROM ${from} AS t ${where} ${order}`, args};
}

const run = (params, signal) => call("query.run", {timeout_ms: TIMEOUT_MS, ...params}, signal);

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

/** Returns a page of a log's latest entries without scanning the log, or null if it is too far back. */
async function latest({address: channel}, offset, limit, signal) {
  if (offset + limit > LIST_MAX) return null;
  const {entries, next} = await call("log.list", {channel, reverse: true, limit: offset + limit}, signal);
  if (next && entries.length < offset + limit) return null;
  return {entries: entries.slice(offset).map((entry) => ({...entry, key: entry.id})), more: !!next};
}

/** Resolves to {entries, more}. An entry has `key`, `value`, `writer`, `time_ms` and `expires_ms`. */
export async function readPage(channel, view, offset, limit, signal) {
  const newest = channel.has.sequence && !view.filter && view.sort === "time" && view.descending;
  const quick = newest && await latest(channel, offset, limit, signal);
  if (quick) return quick;
  const counters = channel.has.sums;
  const {sql, args} = statement(channel,
    (key) => `${key}, ${counters ? "t.value" : "length(t.value), t.writer, t.time_ms"}`, view);
  const {rows, more} = await run({sql: `${sql} LIMIT ${limit + 1} OFFSET ${offset}`, args, limit}, signal);
  return {more, entries: counters ? rows.map(([key, value]) => ({key, value})) : await complete(channel,
    rows.map(([key, bytes, writer, time]) => ({key, bytes, writer, time_ms: time})), signal)};
}

export const countEntries = async (channel, {filter}, signal) =>
  (await run(statement(channel, () => "count(*)", {filter}), signal)).rows[0][0];

export const readAllEntries = (channel, view, signal) => run({...CURSOR, ...statement(channel,
  (key) => `${key}, t.value${channel.has.sums ? "" : ", t.writer, t.time_ms"}`, view)}, signal);

/** Returns the names of the top-level fields if all `values` are objects, and otherwise null. */
export function fieldsOf(values) {
  if (!values.every(isRecord)) return null;
  const names = new Set();
  for (const value of values) for (const name of Object.keys(value)) names.add(name);
  return [...names];
}

export const fieldOf = (value, name) => (value && Object.hasOwn(value, name) ? value[name] : undefined);

/** Prepares `readAllEntries`' rows for a file. In CSV, each field of a document is a column. */
export function shapeForExport({has}, {columns, rows}, format) {
  if (has.sums) return {columns, rows};
  const values = rows.map((row) => parse(row[1]));
  const fields = format === "csv" && has.ids && fieldsOf(values);
  const spread = fields && fields.length > 0 && fields.length <= 1000;
  return {
    columns: spread ? [columns[0], ...fields, ...columns.slice(2)] : columns,
    rows: rows.map(([key, , ...rest], i) =>
      [key, ...(spread ? fields.map((name) => fieldOf(values[i], name)) : [values[i]]), ...rest]),
  };
}
