// Finds the rows that hold a row's unique values, so that a refused write can name them.
// `subject` is {reader, table, row}, as in conflict_tables.js.
import {askForValues} from "./conflict_dialogs.js";
import {rowName} from "./row_names.js";
import {allOf, anyOf, named, sql} from "./sql_text.js";
import {editable, grouped, isRow} from "./table_reader.js";

const RIVALS_NAMED = 3;

export const inWords = (columns) => columns.join(" and ") || "unique value";

/**
 * Resolves to the table's UNIQUE indexes, as {columns, isPartial, clash}. `clash` is the condition that
 * the row t has the same values as `row`. An index on an expression has neither `columns` nor `clash`.
 */
export async function uniqueIndexes({reader, table, row}) {
  const parts = await reader.records(sql`SELECT i.name AS owner, i.partial, c.name, c.coll
    FROM pragma_index_list(${table.name}) AS i, pragma_index_xinfo(i.name) AS c
    WHERE i."unique" AND i.origin <> 'pk' AND c.key`);
  return grouped(parts, ({owner}) => owner).map((index) => (index.some(({name}) => !Object.hasOwn(row, name)) ? {} : {
    columns: index.map(({name}) => name), isPartial: !!index[0].partial,
    clash: allOf(index.map(({name, coll}) => sql`${named("t", name)} = ${row[name]} COLLATE ${named(coll)}`)),
  }));
}

/** Resolves to the columns in which the row clashes with one that meets `condition`. */
export async function clashingColumns({reader, table}, indexes, condition) {
  const clashes = await Promise.all(indexes.map(({clash}) =>
    clash && reader.rowsOf(table, allOf([condition, clash]), 1)));
  return [...new Set(indexes.flatMap(({columns}, i) => (clashes[i]?.length ? columns : [])))];
}

/** Returns the columns to offer for an end of the clash in `taken`. An expression may read any column. */
export function columnsToChange(table, indexes, taken) {
  const columns = editable(table).filter(({name}) => taken.includes(name));
  return columns.length && indexes.every(({clash}) => clash) ? columns : editable(table);
}

/**
 * Resolves to {text, columns, rivals} if `error` says that a unique value of the row is taken, and
 * otherwise rethrows it. `text` names the `rivals`, and `columns` are those to change.
 */
async function clashOf(error, subject) {
  const {reader, table, row} = subject;
  // Triggers, and the parents that are restored with a row, can fail in other tables.
  if (![`${table.name}.`, "index "].some((what) => error.message.includes(`UNIQUE constraint failed: ${what}`)))
    throw error;
  const indexes = await uniqueIndexes(subject), isOther = sql`NOT ${isRow(table, row)}`;
  const rivals = await reader.rowsOf(table,
    allOf([isOther, anyOf(indexes.flatMap(({clash}) => clash ?? []))]), RIVALS_NAMED);
  const taken = await clashingColumns(subject, indexes, isOther);
  const names = rivals.map((one) => `“${rowName(table, one)}”`).join(" and ") || "Another row";
  return {text: `${names} already ${rivals.length > 1 ? "have" : "has"} the same ${inWords(taken)}.`,
    columns: columnsToChange(table, indexes, taken), rivals};
}

/** Wraps the `write` of `askForValues`, so that its error names the rows that have the values. */
export const namingRivals = (subject, write) => (edits) => write(edits).catch(async (error) => {
  const {text} = await clashOf(error, {...subject, row: {...subject.row, ...Object.fromEntries(edits)}});
  throw new Error(`Nothing was written. ${text} Choose another value.`);
});

/**
 * Calls `restore([])`, which gives the row the values that `subject` has. If another row has a unique
 * one of them, asks for others in the columns that `mayChange`, and passes them as [name, value].
 */
export const restoreOrAsk = (subject, restore, mayChange = () => true) => restore([]).catch(async (error) => {
  const {table, row} = subject, {text, columns, rivals} = await clashOf(error, subject);
  askForValues({
    title: `Restore “${rowName(table, row)}” with other values`, verb: "Restore", row,
    text: `${text} Enter another value here, or close this and change the other row first.`,
    rivals: rivals.map((one) => [rowName(table, one), one]),
    columns: columns.filter(({name}) => mayChange(name)), write: namingRivals(subject, restore),
  });
});
