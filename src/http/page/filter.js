// Turns the text of a table's filter into SQL. The text reaches the query only as arguments.
import {isNumber, parse} from "./json.js";

const QUOTED = String.raw`"[^"]*"|'[^']*'`;
const CONDITION = new RegExp(String.raw`^(${QUOTED}|[\p{L}\p{N}_.-]+)\s*(!=|<>|<=|>=|==|[=<>~])\s*(.*)$`, "su");
/** An apostrophe within a word, as in O'Brien, starts no quotation. */
const SEPARATOR = new RegExp(String.raw`(?<![\p{L}\p{N}])(?:${QUOTED})|(\s+and\s+)`, "giu");
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?$/i;

const isQuoted = (text) => new RegExp(`^(${QUOTED})$`).test(text);
const unquoted = (text) => (isQuoted(text) ? text.slice(1, -1) : text);

/** Returns a GLOB pattern that finds `text` in any case. LIKE would fold only ASCII letters. */
export const containing = (text) => `*${Array.from(text, (char) => {
  const cases = new Set([char, char.toLowerCase(), char.toUpperCase()].filter((one) => [...one].length === 1));
  return cases.size > 1 || "*?[".includes(char) ? `[${[...cases].join("")}]` : char;
}).join("")}*`;

/** Splits `filter` at each "and" outside quotes, unless it is plain text without any condition. */
function terms(filter) {
  const found = [];
  let start = 0;
  for (const match of filter.matchAll(SEPARATOR)) {
    if (!match[1]) continue;
    found.push(filter.slice(start, match.index).trim());
    start = match.index + match[0].length;
  }
  found.push(filter.slice(start).trim());
  return found.some((term) => CONDITION.test(term)) ? found : [filter];
}

function comparison(column, operator, written, bind) {
  const text = unquoted(written), value = NUMBER.test(written) ? parse(written) : text;
  if (operator === "~") return `${column} GLOB ${bind(containing(text))}`;
  if (["=", "==", "!=", "<>"].includes(operator)) {
    const equal = written === "null" ? `${column} IS NULL` : `${column} IN (${bind(value)}, ${bind(text)})`;
    return operator.startsWith("=") ? equal : `(${equal}) IS NOT 1`;
  }
  // SQLite orders all text after all numbers, so "n/a" would be greater than 50.
  return `typeof(${column}) IN (${isNumber(value) ? "'integer', 'real'" : "'text'"})
    AND ${column} ${operator} ${bind(value)}`;
}

/** Returns {args, bind}. `bind(value)` adds an argument, and returns its placeholder. */
export function queryArguments() {
  const args = [];
  return {args, bind: (value) => `?${args.push(value)}`};
}

/**
 * Returns the SQL conditions for `filter`, which must all hold. `column(name, isExact)` returns the
 * expression for a field, whose name `isExact` if it was quoted. `search(text)` returns the
 * condition that finds text in any field.
 */
export function conditions(filter, bind, {column, search}) {
  return terms(filter).flatMap((term) => {
    const [, name, operator, value] = CONDITION.exec(term) ?? [];
    if (name === undefined) return term ? [search(unquoted(term))] : [];
    // A condition without a value is still being typed.
    return value ? [comparison(column(unquoted(name), isQuoted(name)), operator, value, bind)] : [];
  });
}

export const where = (all) => (all.length ? `WHERE ${all.map((one) => `(${one})`).join(" AND ")}` : "");
