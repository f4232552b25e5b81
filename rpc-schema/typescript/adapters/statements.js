// Classifies SQL statements by their text.

const COMMENT_OR_QUOTED = /--[^\n]*|\/\*[^]*?(?:\*\/|$)|'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]/g;

/** Returns the statement in lower case, without comments, strings and quoted names. @param {string} sql */
export const keywordsOf = (sql) => sql.replace(COMMENT_OR_QUOTED, " ").trim().toLowerCase();

/** Whether the statement only reads, so that `sql.query` can run it. @param {string} sql */
export function isQuery(sql) {
  const text = keywordsOf(sql);
  return /^(select|values|explain)\b/.test(text) || (/^with\b/.test(text) && !/\b(insert|update|delete|replace\s+into)\b/.test(text));
}

/** @param {string} sql */
export function setsForeignKeys(sql) {
  const unquoted = sql.replace(/["'`[](main|foreign_keys)["'`\]]/gi, " $1 ");
  return /^pragma\s+(main\s*\.\s*)?foreign_keys\s*[=(]/.test(keywordsOf(unquoted));
}
