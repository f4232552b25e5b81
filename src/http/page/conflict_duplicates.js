// The sections of a card (conflict_tables.js) for a hidden row: a duplicate, or one that was rejected.
import {askForValues, confirmEffects, versionChooser} from "./conflict_dialogs.js";
import {KEEP, MERGE, resolve, RESTORE, shownWrite, showWith, withValues} from "./conflict_sql.js";
import {clashingColumns, columnsToChange, inWords, namingRivals, restoreOrAsk, uniqueIndexes}
  from "./conflict_unique.js";
import {sentence} from "./format.js";
import {parse, same, stringify} from "./json.js";
import {deletionEffects, referrersOfHidden} from "./row_effects.js";
import {anyOf, sql} from "./sql_text.js";
import {assignment, editable, isRow, isUnchanged, keyValues} from "./table_reader.js";

const isBlank = (value) => value === null || value === "";

/** Resolves to the effects of deleting the hidden row. `kind` says what happens to the rows that refer to it. */
const removal = async ({reader, table, row, name}, kind) => [
  {kind: "deleted", table, count: 1, names: [`${name} (the hidden row)`]},
  ...await referrersOfHidden(reader, table, row, kind)];

const deletion = (conflict, subject, guards) => async () => confirmEffects({
  title: "Delete the hidden row?", verb: "Delete", effects: await removal(subject, "orphaned"),
  write: (more) => resolve(subject.reader, KEEP, [conflict], [...guards, ...more]),
});

const correct = (conflict, subject, form) => askForValues({...form, row: subject.row,
  write: namingRivals(subject, (edits) => resolve(subject.reader,
    showWith(stringify({...parse(conflict.lost_value), ...Object.fromEntries(edits)})), [conflict])),
});

/** Offers a choice in each of the `differing` lines. The hidden value is preferred only to a blank. */
async function confirmMerge(conflict, subject, shown, differing) {
  const {reader, table, row} = subject;
  const offers = differing.filter((line) => editable(table).some(({name}) => name === line.name));
  const {element, chosen} = versionChooser([{title: "Shown"}, {title: "Hidden"}], offers,
    (name) => Number(isBlank(shown[name]) && !isBlank(row[name])));
  confirmEffects({
    title: "Merge the two rows?", verb: "Merge", effects: await removal(subject, "moved"),
    text: offers.length ? "The shown row stays, with the values that you keep. The others are discarded."
      : "The shown row stays as it is.",
    options: offers.length > 0 && element,
    write(guards) {
      const merge = (kept) => resolve(reader, MERGE, [conflict], [isUnchanged(table, shown), ...guards],
        kept.length ? sql`${assignment(table, kept)} WHERE ${isRow(table, shown)}` : undefined);
      return namingRivals({...subject, row: shown}, merge)(chosen(1).map((name) => [name, row[name]]));
    },
  });
}

/** Restoring a duplicate replaces every row that it clashes with, not only `shown`, which may be undefined. */
async function confirmReplacement(conflicts, subject, indexes, shown) {
  const {reader, table, row} = subject;
  const certain = indexes.filter(({clash, isPartial}) => clash && !isPartial).map(({clash}) => clash);
  const isUnsure = certain.length < indexes.length && (indexes.length > 1 || !shown);
  const effects = await deletionEffects(reader, table, anyOf([shown ? isRow(table, shown) : sql`0`, ...certain]), row);
  // A deleted duplicate replaces nothing if an edit has changed one of its unique values.
  const write = (guards) => (shown ? resolve(reader, RESTORE, conflicts, [isUnchanged(table, shown), ...guards])
    : restoreOrAsk(subject, (edits) => resolve(reader, withValues(RESTORE, edits), conflicts, guards)));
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
  const differing = lines.filter(({isMarked}) => isMarked);

  const merge = () => confirmMerge(conflict, subject, shown, differing);
  const keepBoth = async () => {
    const taken = await clashingColumns(subject, indexes, sql`1`);
    correct(conflict, subject, {title: "Keep both rows", text: `Give the hidden row another ${inWords(taken)}.`,
      columns: columnsToChange(table, indexes, taken)});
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
