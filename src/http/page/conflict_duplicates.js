// The sections of a card (conflict_tables.js) for a hidden row: a duplicate, or one that was rejected.
import {cell} from "./cells.js";
import {askForValues, confirmEffects} from "./conflict_dialogs.js";
import {KEEP, MERGE, resolve, RESTORE, shownWrite, showWith} from "./conflict_sql.js";
import {h} from "./dom.js";
import {sentence} from "./format.js";
import {parse, same, stringify} from "./json.js";
import {deletionEffects, referrersOfHidden} from "./row_effects.js";
import {allOf, anyOf, named, sql} from "./sql_text.js";
import {assignment, grouped, isRow, isUnchanged, keyValues} from "./table_reader.js";
import {checkbox} from "./widgets.js";

const editable = (table) => table.columns.filter(({isKey, generated}) => !isKey && !generated);
const isBlank = (value) => value === null || value === "";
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

/** Offers to keep the hidden row's values in those of the `differing` columns that are blank in `shown`. */
async function confirmMerge(conflict, subject, shown, differing) {
  const {reader, table, row} = subject;
  const offers = editable(table).map(({name}) => name)
    .filter((name) => differing.includes(name) && isBlank(shown[name]) && !isBlank(row[name]))
    .map((name) => ({name, box: h("input", {type: "checkbox", checked: true})}));
  const discarded = differing.filter((name) => !isBlank(row[name]) && !offers.some((one) => one.name === name));
  confirmEffects({
    title: "Merge the two rows?", verb: "Merge", effects: await removal(subject, "moved"),
    text: `The shown row stays${offers.length ? ", and gets the values that you select" : " as it is"}.${
      discarded.length ? ` The hidden row's values for ${discarded.join(", ")} are discarded.` : ""}`,
    options: offers.map(({name, box}) =>
      checkbox(h("span", {}, "Keep ", h("bdi", {}, name), ": ", cell(row[name])), box)),
    write(guards) {
      const kept = offers.filter(({box}) => box.checked).map(({name}) => [name, row[name]]);
      return resolve(reader, MERGE, [conflict], [isUnchanged(table, shown), ...guards],
        kept.length ? sql`${assignment(table, kept)} WHERE ${isRow(table, shown)}` : undefined);
    },
  });
}

/** Restoring a duplicate replaces every row that it clashes with, not only `shown`, which may be undefined. */
async function confirmReplacement(conflicts, {reader, table, row}, indexes, shown) {
  const certain = indexes.filter(({clash, isPartial}) => clash && !isPartial).map(({clash}) => clash);
  const isUnsure = certain.length < indexes.length && (indexes.length > 1 || !shown);
  const effects = await deletionEffects(reader, table, anyOf([shown ? isRow(table, shown) : sql`0`, ...certain]), row);
  const write = (guards) =>
    resolve(reader, RESTORE, conflicts, [...(shown ? [isUnchanged(table, shown)] : []), ...guards]);
  if (!shown && !isUnsure && !effects.some(({count}) => count > 0)) {
    await write(effects.map(({guard}) => guard));
    return;
  }
  confirmEffects({
    title: "Delete the shown row?", verb: "Delete", effects, write,
    text: `The ${shown ? "hidden" : "restored"} row takes the place of the shown row${
      isUnsure ? ", and of any other row with one of its unique values" : ""}.`,
  });
}

/** Restores a duplicate that a statement has removed while it was hidden. */
export const restoreDuplicate = async (conflicts, subject) =>
  confirmReplacement(conflicts, subject, await uniqueIndexes(subject));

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

  const merge = () => confirmMerge(conflict, subject, shown, differing);
  const keepBoth = async () => {
    const taken = await clashingColumns(subject, indexes, sql`1`);
    const columns = editable(table).filter(({name}) => taken.includes(name));
    correct(conflict, subject, {title: "Keep both rows", text: `Give the hidden row another ${inWords(taken)}.`,
      columns: columns.length && indexes.every(({clash}) => clash) ? columns : editable(table)});
  };
  const replace = () => confirmReplacement([conflict], subject, indexes, shown);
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
