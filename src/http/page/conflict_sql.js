// Lists and resolves the rows of ptwop_conflicts.
import {stringify} from "./json.js";
import {allOf, joined, sql} from "./sql_text.js";

export const KEEP = sql`DELETE FROM ptwop_conflicts`;
export const RESTORE = sql`UPDATE ptwop_conflicts SET restore = 1`;
export const RESTORE_PARENT = sql`UPDATE ptwop_conflicts SET restore_parent = 1`;
export const MERGE = sql`UPDATE ptwop_conflicts SET merge = 1`;
/** Makes RESTORE or RESTORE_PARENT give the deleted row other values, if there are `edits`: [name, value]. */
export const withValues = (statement, edits) =>
  (edits.length ? sql`${statement}, new_values = ${stringify(Object.fromEntries(edits))}` : statement);
/** Shows a hidden row, with the values in `json`. */
export const showWith = (json) => sql`UPDATE ptwop_conflicts SET lost_value = ${json}`;

export const listing = (limit) => sql`SELECT rowid AS id, kind, table_name, row_key, column_name, lost_value, detail,
  writer, time_ms, shown_key, row_json, shown_writer, shown_time_ms, parent_json, cause, other_json
  FROM ptwop_conflicts LIMIT ${limit}`;

export const isHidden = ({kind}) => kind === "unique" || kind === "rejected";
export const isDeleted = ({kind, detail}) => kind === "value" && detail === "row deleted";
export const shownWrite = ({shown_writer: writer, shown_time_ms: time}) => ({writer, time_ms: time});

/** The condition that selects `conflicts` of one row and kind. Only `rowid` is needed; the rest spares a search. */
function selection(conflicts) {
  const [{kind, table_name: table, row_key: key, detail}] = conflicts;
  return allOf([sql`rowid IN (${joined(conflicts.map(({id}) => sql`${id}`))})`, sql`kind = ${kind}`,
    sql`detail IS ${detail}`, ...(key === null && kind !== "unconverted" ? [] : [sql`table_name = ${table}`]),
    ...(key === null ? [] : [sql`row_key = ${key}`])]);
}

/** The condition that all `conflicts` are still open. */
export const areOpen = (conflicts) =>
  sql`(SELECT count(*) FROM ptwop_conflicts WHERE ${selection(conflicts)}) = ${conflicts.length}`;

/** Applies `statement` to `conflicts`, if all of them are still open and `guards` hold. See tableReader. */
export const resolve = (reader, statement, conflicts, guards = [], sequel = undefined) =>
  reader.write(sql`${statement} WHERE ${selection(conflicts)}`, [areOpen(conflicts), ...guards], sequel);
