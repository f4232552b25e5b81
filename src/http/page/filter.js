// Turns the text of a table's filter into SQL. The text reaches the query only as arguments.
import {isNumber, parse} from "./json.js";

const QUOTED = String.raw`"[^"]*"|'[^']*'`;
const CONDITION = new RegExp(String.raw`^(${QUOTED}|[^\s"'!=<>~:?]+)\s*(!=|<>|<=|>=|==|[=<>~])\s*([^\s=<>].*)$`, "su");
/** An apostrophe within a word, as in O'Brien, starts no quotation. */
const SEPARATOR = new RegExp(String.raw`(?<![\p{L}\p{N}])(?:${QUOTED})|(\s+and\s+)`, "giu");
const EQUALITY = /^(==?|!=|<>)$/;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?$/i;

const isQuoted = (text) => new RegExp(`^(${QUOTED})$`).test(text);
const unquoted = (text) => (isQuoted(text) ? text.slice(1, -1) : text);

/** Returns a GLOB pattern that finds `text` in any case. LIKE would fold only ASCII letters. */
export const containing = (text) => `*${Array.from(text, (char) => {
  const cases = new Set([char, char.toLowerCase(), char.toUpperCase()].filter((one) => [...one].length === 1));
  return cases.size > 1 || "*?[".includes(char) ? `[${[...cases].join("")}]` : char;
}).join("")}*`;

/** Splits `filter` at each "and" that is outside quotes, and before a condition or quoted text. */
function terms(filter) {
  const found = [];
  let end = filter.length;
  for (const match of [...filter.matchAll(SEPARATOR)].filter((one) => one[1]).reverse()) {
    const term = filter.slice(match.index + match[0].length, end).trim();
    if (!CONDITION.test(term) && !isQuoted(term)) continue;
    found.push(term);
    end = match.index;
  }
  return [...found, filter.slice(0, end).trim()];
}

/** Returns the number that is `written`, or else its text. No stored integer exceeds 64 bits. */
function valueOf(written) {
  const isTooLong = /^-?\d+$/.test(written) && BigInt.asIntN(64, BigInt(written)) !== BigInt(written);
  return NUMBER.test(written) && !isTooLong ? parse(written) : unquoted(written);
}

function comparison(column, operator, written, bind) {
  const text = unquoted(written), value = valueOf(written);
  const exact = `+${column} COLLATE BINARY`;  // without the column's affinity and collation
  if (operator === "~") return `CAST(${column} AS TEXT) GLOB ${bind(containing(text))}`;
  if (EQUALITY.test(operator)) {
    const isEqual = operator.startsWith("=");
    if (written === "null") return `${column} IS ${isEqual ? "" : "NOT"} NULL`;
    const forms = `(${bind(value)}, ${bind(text)}, CAST(${bind(text)} AS BLOB))`;
    // The first term lets SQLite use an index.
    return isEqual ? `${column} IN ${forms} AND ${exact} IN ${forms}` : `(${exact} IN ${forms}) IS NOT 1`;
  }
  // SQLite orders all text after all numbers, so "n/a" would be greater than 50.
  return `typeof(${column}) IN (${isNumber(value) ? "'integer', 'real'" : "'text'"})
    AND ${exact} ${operator} ${bind(value)}`;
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
  return terms(filter).filter(Boolean).map((term) => {
    const [, name, operator, value] = CONDITION.exec(term) ?? [];
    return name === undefined ? search(unquoted(term))
      : comparison(column(unquoted(name), isQuoted(name)), operator, value, bind);
  });
}

export const where = (all) => (all.length ? `WHERE ${all.map((one) => `(${one})`).join(" AND ")}` : "");
