// The sections of a card (conflict_tables.js) for a shown row that needs a correction: it breaks a
// constraint, or a migration may have left it wrong.
import {plainText} from "./cells.js";
import {askForParent, askForValues, confirmEffects} from "./conflict_dialogs.js";
import {areOpen, isDeleted, isHidden, KEEP, resolve, RESTORE_PARENT, shownWrite} from "./conflict_sql.js";
import {parse, same} from "./json.js";
import {deletionEffects} from "./row_effects.js";
import {rowName} from "./row_names.js";
import {named, sql} from "./sql_text.js";
import {assignment, isRow, isUnchanged, valuesIn} from "./table_reader.js";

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
    write: (edits) => assign(conflict, subject, edits),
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

export function brokenReference(conflict, subject) {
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
  const restore = () => resolve(reader, RESTORE_PARENT, [conflict], [sql`parent_json = ${conflict.parent_json}`]);
  return section(subject, from, shownWrite(conflict), {
    label, text: `This row refers to ${parent ? missing : `${parentName}, which this device lacks`}.`,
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

// The conflict may name a dropped column. A migration may have left any other one wrong.
export function unconverted(conflict, subject) {
  const names = subject.table.columns.map(({name}) => name).filter((name) => name === conflict.column_name);
  return section(subject, names, conflict, {
    label: "Not converted", text: `${conflict.detail} Upgrade the app on all devices before you change it here.`,
    code: names.length ? undefined : `${conflict.column_name}: ${plainText(conflict.lost_value)}`,
    choices: [correction(conflict, subject, [], "Enter the values as this version of the app expects them."),
      {label: "Accept as it is", run: () => resolve(subject.reader, KEEP, [conflict])}],
  });
}
