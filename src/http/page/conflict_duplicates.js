// The sections of a card (conflict_tables.js) for a hidden row: a duplicate, or one that was rejected.
import {askForValues, confirmEffects} from "./conflict_dialogs.js";
import {KEEP, MERGE, resolve, RESTORE, shownWrite, showWith} from "./conflict_sql.js";
import {sentence} from "./format.js";
import {parse, same, stringify} from "./json.js";
import {deletionEffects, referrersOfHidden} from "./row_effects.js";
import {allOf, anyOf, named, sql} from "./sql_text.js";
import {grouped, isRow, isUnchanged, keyValues} from "./table_reader.js";

const editable = (table) => table.columns.filter(({isKey, generated}) => !isKey && !generated);
const inWords = (columns) => columns.join(" and ") || "unique value";

/**
 * Resolves to the table's UNIQUE indexes, as {columns, isPartial, clash}. `clash` is the condition that
 * the row t has the same values as `row`. An index on an expression has neither `columns` nor `clash`.
 */
async function uniqueIndexes({reader, table, row}) {
  const parts = await reader.records(sql`SELECT i.name AS owner, i.partial, c.name, c.coll
    FROM pragma_index_list(${table.name}) AS i, pragma_index_xinfo(i.name) AS c
    WHERE i."unique" AND i.origin <> 'pk' AND c.key`);
  return grouped(parts, ({owner}) => owner).map((index) => (index.some(({name}) => !Object.hasOwn(row, name)) ? {} : {
    columns: index.map(({name}) => name), isPartial: !!index[0].partial,
    clash: allOf(index.map(({name, coll}) => sql`${named("t", name)} = ${row[name]} COLLATE ${named(coll)}`)),
  }));
}

/** Resolves to the columns in which the hidden row clashes with a row that meets `condition`. */
async function clashingColumns({reader, table}, indexes, condition) {
  const clashes = await Promise.all(indexes.map(({clash}) =>
    clash && reader.rowsOf(table, allOf([condition, clash]), 1)));
  return [...new Set(indexes.flatMap(({columns}, i) => (clashes[i]?.length ? columns : [])))];
}

/** Resolves to the effects of deleting the hidden row. `kind` says what happens to the rows that refer to it. */
const removal = async ({reader, table, row, name}, kind) => [
  {kind: "deleted", table, count: 1, names: [`${name} (the hidden row)`]},
  ...await referrersOfHidden(reader, table, row, kind)];

const deletion = (conflict, subject, guards) => async () => confirmEffects({
  title: "Delete the hidden row?", verb: "Delete", effects: await removal(subject, "orphaned"),
  write: (more) => resolve(subject.reader, KEEP, [conflict], [...guards, ...more]),
});

const correct = (conflict, {reader, row}, form) => askForValues({...form, row,
  write: (edits) =>
    resolve(reader, showWith(stringify({...parse(conflict.lost_value), ...Object.fromEntries(edits)})), [conflict]),
});

export async function duplicate(conflict, subject) {
  const {reader, table, row, describe} = subject;
  const [shown, indexes] = await Promise.all([
    reader.rowWith(table, table.key, keyValues(table, conflict.shown_key)), uniqueIndexes(subject)]);
  if (!shown) return {label: "Duplicate", text: "This row is hidden by another row, which has just changed."};
  const clashing = await clashingColumns(subject, indexes, isRow(table, shown)), guards = [isUnchanged(table, shown)];
  const names = table.columns.map(({name}) => name).filter((name) => Object.hasOwn(row, name));
  const isKey = (name) => Number(table.key.includes(name));
  const lines = await Promise.all(names.sort((a, b) => isKey(a) - isKey(b)).map(async (name) => ({
    name, isMarked: !isKey(name) && !same(shown[name], row[name]),
    versions: await Promise.all([shown, row].map((one) => describe(name, one[name]))),
  })));
  const differing = lines.filter(({isMarked}) => isMarked).map(({name}) => name);

  const merge = async () => confirmEffects({
    title: "Merge the two rows?", verb: "Merge", effects: await removal(subject, "moved"),
    text: `The shown row stays as it is.${
      differing.length ? ` The hidden row's values for ${differing.join(", ")} are discarded.` : ""}`,
    write: (more) => resolve(reader, MERGE, [conflict], [...guards, ...more]),
  });
  const keepBoth = async () => {
    const taken = await clashingColumns(subject, indexes, sql`1`);
    const columns = editable(table).filter(({name}) => taken.includes(name));
    correct(conflict, subject, {title: "Keep both rows", text: `Give the hidden row another ${inWords(taken)}.`,
      columns: columns.length && indexes.every(({clash}) => clash) ? columns : editable(table)});
  };
  const replace = async () => {
    // The hidden row replaces every row that it clashes with, not only the one beside it.
    const certain = indexes.filter(({clash, isPartial}) => clash && !isPartial).map(({clash}) => clash);
    const isUnsure = indexes.length > 1 && certain.length < indexes.length;
    confirmEffects({
      title: "Delete the shown row?", verb: "Delete",
      text: `The hidden row takes the place of the shown row${
        isUnsure ? ", and of any other row with one of its unique values" : ""}.`,
      effects: await deletionEffects(reader, table, anyOf([isRow(table, shown), ...certain]), row),
      write: (more) => resolve(reader, RESTORE, [conflict], [...guards, ...more]),
    });
  };
  return {
    label: "Duplicate", state: shown, lines,
    text: `Two rows have the same ${inWords(clashing)}, so one is hidden. Merge them if they are the same thing.`,
    sides: [{title: "Shown", write: shownWrite(conflict)}, {title: "Hidden", write: conflict}],
    choices: [
      {label: "Merge", run: merge},
      {label: "Keep both", run: keepBoth},
      {label: "Delete shown", kind: "danger", run: replace},
      {label: "Delete hidden", kind: "danger", run: deletion(conflict, subject, guards)},
    ],
  };
}

/** A row with the table's former primary key has no `row_json`, and cannot be corrected. */
export async function rejected(conflict, subject) {
  const {table, row, describe} = subject;
  return {
    label: "Rejected", text: `This row is hidden, because its table does not accept it. ${sentence(conflict.detail)}`,
    sides: [{title: "Hidden", write: conflict}],
    lines: await Promise.all(Object.entries(row).map(async ([name, value]) =>
      ({name, versions: [await describe(name, value)]}))),
    choices: [
      conflict.row_json !== null && {label: "Correct", run: () => correct(conflict, subject,
        {title: "Correct the row", text: sentence(conflict.detail), columns: editable(table)})},
      {label: "Delete hidden", kind: "danger", run: deletion(conflict, subject, [])},
    ],
  };
}
