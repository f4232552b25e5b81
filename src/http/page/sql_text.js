// Composes SQL from fragments, so that values are always arguments and names are always quoted.
import {quoted} from "./sql_source.js";

class Fragment {
  constructor(text, args = []) { Object.assign(this, {text, args}); }
}

/** A template tag. A fragment is inserted as SQL, and any other value becomes an argument. */
export function sql(texts, ...values) {
  const parts = values.map((value) => (value instanceof Fragment ? value : new Fragment("?", [value])));
  return new Fragment(texts.map((text, i) => text + (parts[i]?.text ?? "")).join(""), parts.flatMap(({args}) => args));
}

/** A quoted name. Several parts are joined by dots. */
export const named = (...parts) => new Fragment(parts.map(quoted).join("."));

export const joined = (fragments, separator = ", ") =>
  new Fragment(fragments.map(({text}) => text).join(separator), fragments.flatMap(({args}) => args));

export const allOf = (conditions) => (conditions.length ? sql`(${joined(conditions, " AND ")})` : sql`1`);
export const anyOf = (conditions) => (conditions.length ? sql`(${joined(conditions, " OR ")})` : sql`0`);

/** A query returns text that is not UTF-8 as bytes, so bytes are compared with either type. */
export const isExactly = (expression, value) => (value?.["/"]
  ? sql`CAST(${expression} AS BLOB) IS ${value}` : sql`${expression} IS ${value} COLLATE BINARY`);
