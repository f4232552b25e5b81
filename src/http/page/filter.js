// Turns a table's filter into SQL. The user's text reaches the query only as arguments.
import {isQuoted, unquoted} from "./filter_syntax.js";
import {isNumber, parse} from "./json.js";

const EQUALITY = /^(==?|!=|<>)$/;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?$/i;

/** Returns a GLOB pattern that finds `text` in any case. LIKE would fold only ASCII letters. */
export const containing = (text) => `*${Array.from(text, (char) => {
  const cases = new Set([char, char.toLowerCase(), char.toUpperCase()].filter((one) => [...one].length === 1));
  return cases.size > 1 || "*?[".includes(char) ? `[${[...cases].join("")}]` : char;
}).join("")}*`;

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
 * Returns a list with the SQL condition for `filter`, a tree from `parseFilter`, or an empty list if
 * there is no filter. `column(name, isExact)` returns the expression for a field, whose name `isExact`
 * if it was quoted. `search(text)` returns the condition that finds text in any field.
 */
export function conditions(filter, bind, {column, search}) {
  const sql = ({kind, terms, text, name, operator, value}) => {
    if (terms) return terms.map((one) => `(${sql(one)})`).join(kind === "or" ? " OR " : " AND ");
    return name === undefined ? search(unquoted(text))
      : comparison(column(unquoted(name), isQuoted(name)), operator, value, bind);
  };
  return filter ? [sql(filter)] : [];
}

export const where = (all) => (all.length ? `WHERE ${all.map((one) => `(${one})`).join(" AND ")}` : "");
