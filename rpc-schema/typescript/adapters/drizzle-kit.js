// Reads the migrations of drizzle-kit. It writes some column names in double quotes, which get backticks here (see names.js).
// Other double-quoted text stays as it is, because a program's own SQL may use it for strings.
import { existsSync, readFileSync } from "node:fs";

import { readMigrationFiles } from "drizzle-orm/migrator";

import { quoteName, unquote } from "./names.js";
import { COMMENT_OR_QUOTED, keywordsOf } from "./statements.js";

/**
 * @import { MigrationConfig } from "drizzle-orm/migrator"
 * @typedef {Record<string, { columns: Record<string, unknown> }>} Tables
 */

const TOKEN = new RegExp(`${COMMENT_OR_QUOTED.source}|[\\w$]+|\\S`, "g");
const DEFINITION = /^(CREATE (TABLE|VIEW|INDEX|UNIQUE INDEX)|ALTER TABLE) `/;

/**
 * Splits tokens at their top-level commas, up to a closing parenthesis or FROM.
 * @param {RegExpExecArray[]} tokens @param {number} start @returns {{ items: RegExpExecArray[][], end: number }}
 */
function listAt(tokens, start) {
  /** @type {RegExpExecArray[][]} */
  const items = [[]];
  let end = start;
  for (let depth = 0; end < tokens.length && (depth || !/^(\)|from)$/i.test(tokens[end][0])); end++) {
    const [text] = tokens[end];
    depth += Number(text === "(") - Number(text === ")");
    if (text === "," && !depth) items.push([]);
    else items[items.length - 1].push(tokens[end]);
  }
  return { items, end };
}

/**
 * Returns the values of `INSERT INTO new("a", "b") SELECT "a", "b" FROM old` that repeat their column.
 * @param {RegExpExecArray[]} tokens
 */
function copiedColumns(tokens) {
  const columns = listAt(tokens, tokens.findIndex(([text]) => text === "(") + 1), values = listAt(tokens, columns.end + 2);
  if (!/^insert select from$/i.test([0, columns.end + 1, values.end].map((at) => tokens[at]?.[0]).join(" "))) return [];
  return values.items.filter((value, i) => value.length === 1 && value[0][0] === columns.items[i]?.[0]?.[0]).flat();
}

/** Returns the tokens that name a column of a table or view in the statement. @param {RegExpExecArray[]} tokens @param {Tables} tables */
function knownColumns(tokens, tables) {
  const quoted = tokens.filter(([text]) => /^["`]/.test(text)), names = quoted.map(([text]) => unquote(text).replace(/^__new_/, ""));
  const columns = Object.entries(tables).flatMap(([name, table]) => (names.includes(name) ? Object.keys(table.columns) : []));
  return quoted.filter(([text]) => columns.includes(unquote(text)));
}

/** @param {string} sql @param {Tables} tables the schema that drizzle-kit has generated the statement from */
function withStrictNames(sql, tables) {
  const tokens = [...sql.matchAll(TOKEN)].filter(([text]) => !/^(--|\/\*)/.test(text));
  const names = DEFINITION.test(sql.slice(tokens[0].index)) ? knownColumns(tokens, tables) : copiedColumns(tokens);
  const offsets = new Set(names.map(({ index }) => index));
  return sql.replace(COMMENT_OR_QUOTED, (text, offset) => (text[0] === '"' && offsets.has(offset) ? quoteName(unquote(text)) : text));
}

/** Returns the migrations in order. `statements` prepares those of one migration. @param {MigrationConfig} config */
export function readMigrations(config) {
  const migrations = readMigrationFiles(config), meta = `${config.migrationsFolder}/meta`;
  const { entries } = JSON.parse(readFileSync(`${meta}/_journal.json`, "utf8"));
  return migrations.map(({ sql, hash, folderMillis }, i) => ({
    hash,
    folderMillis,
    file: `${entries[i].tag}.sql`,
    statements() {
      const snapshot = `${meta}/${String(entries[i].tag).split("_")[0]}_snapshot.json`;
      const { tables, views } = existsSync(snapshot) ? JSON.parse(readFileSync(snapshot, "utf8")) : {};
      return sql.filter(keywordsOf).map((statement) => withStrictNames(statement, { ...tables, ...views }));
    },
  }));
}
