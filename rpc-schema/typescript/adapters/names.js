// Quotes names with backticks. The daemon reads a double-quoted name that matches no column as a string, but never one in backticks.
import { COMMENT_OR_QUOTED } from "./statements.js";

/** @param {string} name */
export const quoteName = (name) => `\`${name.replaceAll("`", "``")}\``;

/** @param {string} token a name in double quotes or backticks */
export const unquote = (token) => token.slice(1, -1).replaceAll(token[0] + token[0], token[0]);

/** @param {string} text */
const withDoubleQuotes = (text) => text
  .replace(COMMENT_OR_QUOTED, (token) => (token[0] === "`" ? `"${unquote(token).replaceAll('"', '""')}"` : token));

/**
 * SQLite names a result column without an alias after its text, as in `count("id")`. Returns the rows with the names that the
 * library's own quoting gives.
 * @param {any[]} rows @param {() => string} usualSql returns the statement in that quoting @returns {any[]}
 */
export function withUsualNames(rows, usualSql) {
  const names = Object.keys(rows[0] ?? {});
  if (!names.some((name) => name.includes("`"))) return rows;
  const sql = usualSql();
  const usual = names.map((name) => (!sql.includes(name) && sql.includes(withDoubleQuotes(name)) ? withDoubleQuotes(name) : name));
  return rows.map((row) => Object.fromEntries(names.map((name, i) => [usual[i], row[name]])));
}
