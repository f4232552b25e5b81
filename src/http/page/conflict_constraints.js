// The sections of a card (conflict_tables.js) for a shown row that needs a correction: it breaks a
// constraint, or a migration may have left it wrong.
import {shortText} from "./cells.js";
import {askForParent, askForValues, confirmEffects} from "./conflict_dialogs.js";
import {areOpen, isDeleted, isHidden, KEEP, resolve, RESTORE_PARENT, shownWrite, withValues} from "./conflict_sql.js";
import {namingRivals, restoreOrAsk} from "./conflict_unique.js";
import {parse, same} from "./json.js";
import {who, withNames} from "./names.js";
import {deletionEffects, notUndone} from "./row_effects.js";
import {rowName} from "./row_names.js";
import {named, sql} from "./sql_text.js";
import {assignment, isRow, isUnchanged, valuesIn} from "./table_reader.js";
import {confirmed} from "./widgets.js";

/** Ends the `detail` of a conflict that an upgrade of its writer can settle. */
const UPGRADE = / Upgrade that device, .*/;

/** Applies `statement` to the row, if the conflict is still open and the row has the values shown. */
const change = (conflict, {reader, table, row}, statement, guards = []) =>
  reader.write(sql`${statement} WHERE ${isRow(table, row)}`, [isUnchanged(table, row), areOpen([conflict]), ...guards]);

const assign = (conflict, subject, pairs, guards) =>
  change(conflict, subject, assignment(subject.table, pairs), guards);

const deletion = (conflict, subject) => ({label: "Delete the row", kind: "danger", async run() {
  const {reader, table, row} = subject;
  confirmEffects({
    title: "Delete the row?", verb: "Delete", effects: await deletionEffects(reader, table, isRow(table, row)),
    write: (guards) => change(conflict, subject, sql`DELETE FROM ${named(table.name)} AS t`, guards),
  });
}});

function correction(conflict, subject, names, text) {
  const writable = subject.table.columns.filter(({generated}) => !generated);
  const wanted = writable.filter(({name}) => names.includes(name));
  return {label: "Correct", run: () => askForValues({
    title: `Correct “${subject.name}”`, text, row: subject.row, columns: wanted.length ? wanted : writable,
    write: namingRivals(subject, (edits) => assign(conflict, subject, edits)),
  })};
}

/** Shows the row's values in `names`. There are no choices if the row has gone since it was listed. */
async function section({row, isShown, describe}, names, write, {choices, ...rest}) {
  const lines = await Promise.all(names.map(async (name) => ({name, versions: [await describe(name, row[name])]})));
  return {...rest, sides: [{title: "Current", write}], lines, choices: isShown ? choices : []};
}

/** Returns the columns that the constraint of a conflict names. */
function columnsIn({column_name: column, detail}, table) {
  const words = detail.toLowerCase().match(/"(?:[^"]|"")*"|`[^`]*`|\[[^\]]*\]|'[^']*'|[\p{L}\p{N}_$]+/gu)
    .map((word) => (/^["`[]/.test(word) ? word.slice(1, -1).replaceAll('""', '"') : word));
  return table.columns.map(({name}) => name).filter((name) => name === column || words.includes(name.toLowerCase()));
}

export function brokenConstraint(conflict, subject) {
  const text = conflict.kind === "not_null" ? `${conflict.column_name} must have a value.`
    : `This row violates ${conflict.detail}.`;
  const names = columnsIn(conflict, subject.table);
  return section(subject, names, shownWrite(conflict), {
    label: conflict.kind === "not_null" ? "Missing value" : "Broken rule", text,
    choices: [correction(conflict, subject, names, text), deletion(conflict, subject)],
  });
}

/** Returns the foreign key that a conflict says is broken, or undefined. */
const referenceOf = ({kind, column_name: columns, detail}, table) => (kind !== "foreign_key" ? undefined
  : table?.references.find(({from, parentName}) =>
    from.join(", ") === columns && `REFERENCES ${parentName}`.toLowerCase() === detail.toLowerCase()));

/**
 * Returns a map from each broken reference in `conflicts` to its cause, if that is in `conflicts` too:
 * the conflict of a hidden or deleted row. Settling the cause may repair the reference.
 */
export function causesOfReferences(conflicts, tableNamed) {
  const withRows = conflicts.filter(({row_json: json}) => json !== null).map((one) => [one, parse(one.row_json)]);
  const absent = withRows.filter(([one]) => isHidden(one) || isDeleted(one));
  return new Map(withRows.flatMap(([one, row]) => {
    const {parent, from, to} = referenceOf(one, tableNamed(one.table_name)) ?? {};
    const cause = parent && absent.find(([other, target]) =>
      other.table_name === parent.name && same(valuesIn(target, to), valuesIn(row, from)));
    return cause ? [[one, cause[0]]] : [];
  }));
}

export async function brokenReference(conflict, subject) {
  const {reader, table} = subject, label = "Broken reference";
  const reference = referenceOf(conflict, table);
  if (!reference) return {label, text: `This row violates ${conflict.detail}.`};
  const {parent, parentName, from, to} = reference, columns = table.columns.filter(({name}) => from.includes(name));
  const isWritable = !columns.some(({generated}) => generated), nullable = columns.filter((one) => one.nullable);
  const repoint = () => askForParent({
    title: `Point “${subject.name}” at another row`, reader, reference,
    write: (target) =>
      assign(conflict, subject, from.map((name, i) => [name, target[to[i]]]), [isUnchanged(parent, target)]),
  });
  const deleted = parent && conflict.parent_json !== null && parse(conflict.parent_json);
  const missing = deleted ? `“${rowName(parent, deleted)}” in ${parentName}, which was deleted`
    : `a row of ${parentName} that is missing`;
  const restore = () => restoreOrAsk({reader, table: parent, row: deleted}, (edits) =>
    resolve(reader, withValues(RESTORE_PARENT, edits), [conflict], [sql`parent_json = ${conflict.parent_json}`]));
  return section(subject, from, shownWrite(conflict), {
    label, text: `This row refers to ${parent ? missing : `${parentName}, which this device lacks`}.`,
    warning: deleted && await notUndone(reader, parent, deleted),
    details: Object.entries(deleted || {}).map(([name, value]) => [name, {value}]),
    choices: [
      deleted && {label: "Restore the deleted row", run: restore},
      isWritable && parent && {label: "Choose another", run: repoint},
      isWritable && nullable.length > 0
        && {label: "Clear", run: () => assign(conflict, subject, nullable.map(({name}) => [name, null]))},
      deletion(conflict, subject),
    ],
  });
}

const writerOf = ({writer}) => (writer ? who(writer) : "the device that wrote it");

/** Returns the cause of a conflict of the kind `unconverted`, and the one step to take next. */
export const unconvertedText = (conflict) => conflict.detail.replace(UPGRADE,
  () => ` Upgrade the app on ${writerOf(conflict)}, and let it sync. That normally settles this card.`);

/** The choice that accepts an unconverted row. It asks first, because no later upgrade converts that row. */
export const acceptance = (label, conflict, reader) => ({label, async run() {
  const text = `This stops the conversion for good, on all replicas. The row stays as it is${
    UPGRADE.test(conflict.detail) ? `, even after the app is upgraded on ${writerOf(conflict)}` : ""}.`;
  if (await confirmed("Leave the row unconverted?", text, label)) await resolve(reader, KEEP, [conflict]);
}});

/** For a conflict of the kind `unconverted` that has no row, and so lists its whole table. */
export const unconvertedTable = (conflict, reader) => ({
  label: "Table not converted", text: withNames(conflict.detail), write: conflict,
  warning: "Any row of this table may be wrong. Check and correct its rows, and then accept the table.",
  choices: [{label: "Accept the table", async run() {
    const text = "This removes the card for good, on all replicas. No row changes.";
    if (await confirmed(`Accept ${conflict.table_name} as it is?`, text, "Accept the table"))
      await resolve(reader, KEEP, [conflict]);
  }}],
});

// The conflict names one column, which may be a dropped one. A migration may have left any other one wrong.
export async function unconverted(conflict, subject) {
  const {reader, table, row, isShown, describe} = subject, {column_name: column, lost_value: lost} = conflict;
  const isKnown = table.columns.some(({name}) => name === column);
  const others = Object.entries({...parse(conflict.other_json ?? "{}"), ...(!isKnown && {[column]: lost})});
  const lines = others.map(([name, value]) => ({name, isMarked: true, versions: [{value}, {note: "no such column"}]}));
  if (isKnown) {
    lines.push({name: column, versions: [lost === null ? {note: "no value"} : await describe(column, lost),
      await describe(column, row[column])]});
  }
  const written = others.map(([name, value]) => `${name} ${shortText(value)}`).join(", ");
  return {
    label: "Not converted", text: unconvertedText(conflict), lines,
    sides: [{title: "As written", write: conflict}, {title: "Shown here"}],
    choices: isShown ? [
      correction(conflict, subject, [], `Enter the values as this version of the app expects them.${
        written && ` Another version wrote ${written}.`}`),
      acceptance("Accept as it is", conflict, reader)] : [],
  };
}
