// The time of a log's entry in SQL: when it was written, or the time that one of its fields holds.
import {isNumber} from "./json.js";

/** Smaller numbers are before 1973 as Unix times, and are more likely to be counts or placeholders. */
const UNIX_MIN = 1e8, UNIX_MAX = 1e20;
const digits = (pattern) => `'${pattern.replaceAll("#", "[0-9]")}'`;

export const looksLikeTime = (value) => (isNumber(value) ? value >= UNIX_MIN && value < UNIX_MAX
  : typeof value === "string" && /^\d{4}-\d\d-\d\d([T ]\d\d:\d\d|$)/.test(value));

// SQLite reads a time without a zone as UTC. These convert between that reading and the browser's zone.
const toWallClock = (ms) => ms - new Date(ms).getTimezoneOffset() * 60_000;
export const fromWallClock = (ms) => new Date(new Date(ms).toISOString().slice(0, -1)).getTime();

/** SQLite needs +01:00 where strftime writes +0100, and mosquitto_sub Z+0100. */
const ISO = `iif(j.atom GLOB ${digits("*:*[+-]####")},
  replace(substr(j.atom, 1, length(j.atom) - 2), 'Z', '') || ':' || substr(j.atom, -2), j.atom)`;
/** The size of a number tells its unit: seconds, milliseconds, microseconds or nanoseconds. */
const MS = `CAST(round(CASE
  WHEN j.type = 'text' THEN iif(j.atom GLOB ${digits("####-##-##*")}, (julianday(${ISO}) - 2440587.5) * 864e5, NULL)
  WHEN j.atom < ${UNIX_MIN} THEN NULL WHEN j.atom < 1e11 THEN j.atom * 1e3 WHEN j.atom < 1e14 THEN j.atom
  WHEN j.atom < 1e17 THEN j.atom / 1e3 WHEN j.atom < ${UNIX_MAX} THEN j.atom / 1e6 END) AS INTEGER)`;
const IS_LOCAL = "(j.type = 'text' AND substr(j.atom, 11) NOT GLOB '*[Zz+-]*')";

/**
 * Returns functions that build SQL for the time of the entry `t`: that in its top-level field `name`,
 * or that of its writing if `name` is undefined.
 *   ms()                   The time in milliseconds, or NULL if the field holds none.
 *   isLocal()              Whether it has no zone, so that `ms` needs `fromWallClock`.
 *   compare(operator, ms)  Compares it with a Unix time.
 */
export function entryTime(name, bind) {
  if (name === undefined)
    return {ms: () => "t.time_ms", isLocal: () => "0", compare: (operator, ms) => `t.time_ms ${operator} ${bind(ms)}`};
  const inField = (sql) => `(SELECT ${sql} FROM json_each(t.value) AS j WHERE j.key = ${bind(name)})`;
  return {
    ms: () => inField(MS), isLocal: () => inField(IS_LOCAL),
    compare: (operator, ms) => inField(`${MS} ${operator} iif(${IS_LOCAL}, ${bind(toWallClock(ms))}, ${bind(ms)})`),
  };
}
