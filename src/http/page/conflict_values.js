// The sections of a card (conflict_tables.js) for values that lost to an update or a deletion.
import {restoreDuplicate} from "./conflict_duplicates.js";
import {areOpen, KEEP, resolve, RESTORE, shownWrite, withValues} from "./conflict_sql.js";
import {restoreOrAsk} from "./conflict_unique.js";
import {notUndone} from "./row_effects.js";
import {sql} from "./sql_text.js";
import {assignment, isRow, isUnchanged} from "./table_reader.js";

const CAUSES = {
  duplicate: "This row was a hidden duplicate. It was removed when an app replaced or deleted the row that hid it.",
  app_behind: "An older version of the app deleted this row. " +
    "It may have misread values that a newer version had converted.",
};

export async function overwritten(conflicts, {reader, table, row, isShown, describe}) {
  const lines = await Promise.all(conflicts.map(async (conflict) => {
    const name = conflict.column_name, isKnown = Object.hasOwn(row, name);
    const guard = isShown && isKnown
      ? isUnchanged(table, row, [name]) : sql`shown_time_ms IS ${conflict.shown_time_ms}`;
    const settle = (statement) => resolve(reader, statement, [conflict], [guard]);
    // Any write of the column ends its conflict.
    const restore = () => restoreOrAsk({reader, table, row: {...row, [name]: conflict.lost_value}},
      (edits) => (edits.length
        ? reader.write(sql`${assignment(table, edits)} WHERE ${isRow(table, row)}`, [areOpen([conflict]), guard])
        : settle(RESTORE)),
      (column) => column === name);
    return {name, versions: [
      {...(isKnown ? await describe(name, row[name]) : {note: "not on this device"}),
        write: shownWrite(conflict), choice: {label: "Keep", run: () => settle(KEEP)}},
      {...await describe(name, conflict.lost_value), write: conflict,
        choice: isShown && isKnown && {label: "Restore", run: restore}}]};
  }));
  return {label: "Changed twice", text: "Two devices changed this row before they synced.",
    sides: [{title: "Current"}, {title: "Lost"}], lines};
}

/** Restoring any value brings the whole row back, so there is one choice for all of them. */
export async function deletedRow(conflicts, subject) {
  const {reader, table, describe} = subject, cause = conflicts.find((one) => one.cause !== null)?.cause;
  // As in the daemon, an edit prevails over a listed copy, and a later edit over an earlier one.
  const values = conflicts.filter(({column_name: column}) => Object.hasOwn(subject.row, column))
    .sort((a, b) => (a.cause === null) - (b.cause === null) || a.time_ms - b.time_ms)
    .map((one) => [one.column_name, one.lost_value]);
  const restored = {...subject, row: {...subject.row, ...Object.fromEntries(values)}};
  const restore = () => (cause === "duplicate" ? restoreDuplicate(conflicts, restored)
    : restoreOrAsk(restored, (edits) => resolve(reader, withValues(RESTORE, edits), conflicts)));
  const lines = await Promise.all(conflicts.map(async (conflict) => {
    const {column_name: column, lost_value: value} = conflict;
    return {name: column ?? "the row", versions: [{},
      {...(column === null ? {note: "inserted"} : await describe(column, value)), write: conflict}]};
  }));
  return {
    label: "Deleted", text: CAUSES[cause] ?? "One device deleted this row while another changed it.",
    warning: table && await notUndone(reader, table),
    sides: [{title: "Current", write: shownWrite(conflicts[0])}, {title: "Lost"}], lines,
    choices: [{label: "Keep deleted", run: () => resolve(reader, KEEP, conflicts)},
      table && {label: "Restore the row", run: restore}],
  };
}
