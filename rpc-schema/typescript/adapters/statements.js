// Classifies SQL statements by their text.

export const COMMENT_OR_QUOTED = /--[^\n]*|\/\*[^]*?(?:\*\/|$)|(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]/g;

/** Returns the statement in lower case, without comments, strings and quoted names. @param {string} sql */
export const keywordsOf = (sql) => sql.replace(COMMENT_OR_QUOTED, " ").trim().toLowerCase();

/** Whether the statement only reads, so that `sql.query` can run it. @param {string} sql */
export function isQuery(sql) {
  const text = keywordsOf(sql);
  return /^(select|values|explain)\b/.test(text) || (/^with\b/.test(text) && !/\b(insert|update|delete|replace\s+into)\b/.test(text));
}

/** Whether it is an INSERT, UPDATE or DELETE. @param {string} sql */
export const writesRows = (sql) => /^(insert|replace|update|delete|with)\b/.test(keywordsOf(sql)) && !isQuery(sql);

/** Returns the functions through which the statement reads the effect of an earlier write. @param {string} sql */
export function countersReadBy(sql) {
  const text = keywordsOf(sql.replace(/["`[](last_insert_rowid|changes)["`\]]/gi, " $1 "));
  if (/^create\s+(trigger|view)\b/.test(text)) return [];
  const calls = [...text.matchAll(/\b(last_insert_rowid|changes)\s*\(\s*\)/g)];
  const returning = /^(insert|replace)\b/.test(text) ? text.search(/\breturning\b/) : -1;  // It sees the statement's own rowid.
  return calls.filter((call) => call[1] === "changes" || returning < 0 || call.index < returning).map((call) => call[1]);
}

/** @param {string} sql */
export function setsForeignKeys(sql) {
  const unquoted = sql.replace(/["'`[](main|foreign_keys)["'`\]]/gi, " $1 ");
  return /^pragma\s+(main\s*\.\s*)?foreign_keys\s*[=(]/.test(keywordsOf(unquoted));
}
