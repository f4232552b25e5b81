// The sections of a card (conflict_tables.js) for values that lost to an update or a deletion.
import {restoreDuplicate} from "./conflict_duplicates.js";
import {KEEP, resolve, RESTORE, shownWrite} from "./conflict_sql.js";
import {sql} from "./sql_text.js";
import {isUnchanged} from "./table_reader.js";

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
    const choice = (label, statement) => ({label, run: () => resolve(reader, statement, [conflict], [guard])});
    return {name, versions: [
      {...(isKnown ? await describe(name, row[name]) : {note: "not on this device"}),
        write: shownWrite(conflict), choice: choice("Keep", KEEP)},
      {...await describe(name, conflict.lost_value), write: conflict,
        choice: isShown && isKnown && choice("Restore", RESTORE)}]};
  }));
  return {label: "Changed twice", text: "Two devices changed this row before they synced.",
    sides: [{title: "Current"}, {title: "Lost"}], lines};
}

/** Restoring any value brings the whole row back, so there is one choice for all of them. */
export async function deletedRow(conflicts, subject) {
  const {reader, table, describe} = subject, cause = conflicts.find((one) => one.cause !== null)?.cause;
  const restore = () =>
    (cause === "duplicate" ? restoreDuplicate(conflicts, subject) : resolve(reader, RESTORE, conflicts));
  const lines = await Promise.all(conflicts.map(async (conflict) => {
    const {column_name: column, lost_value: value} = conflict;
    return {name: column ?? "the row", versions: [{},
      {...(column === null ? {note: "inserted"} : await describe(column, value)), write: conflict}]};
  }));
  return {
    label: "Deleted", text: CAUSES[cause] ?? "One device deleted this row while another changed it.",
    sides: [{title: "Current", write: shownWrite(conflicts[0])}, {title: "Lost"}], lines,
    choices: [{label: "Keep deleted", run: () => resolve(reader, KEEP, conflicts)},
      table && {label: "Restore the row", run: restore}],
  };
}
