// The conflicts of a tables channel, as one card (conflict_cards.js) for each row.
//
// A conflict is a row of ptwop_conflicts. The functions that make a card's sections also get its
// subject: {reader, table, row, name, isShown, describe}. `table` is undefined if this device lacks
// it. `row` may be hidden or deleted.
import {plainText, shortText} from "./cells.js";
import {acceptance, brokenConstraint, brokenReference, causesOfReferences, unconverted, unconvertedTable,
  unconvertedText} from "./conflict_constraints.js";
import {duplicate, rejected} from "./conflict_duplicates.js";
import {isDeleted, isHidden, KEEP, listing, resolve} from "./conflict_sql.js";
import {deletedRow, overwritten} from "./conflict_values.js";
import {plural, sentence} from "./format.js";
import {parse} from "./json.js";
import {described, rowName} from "./row_names.js";
import {grouped, keyValues, readSchema, tableReader} from "./table_reader.js";

const CONFLICTS_PER_CARD = 8;
const SECTIONS = {
  unique: duplicate, rejected, foreign_key: brokenReference, check: brokenConstraint, not_null: brokenConstraint,
  unconverted,
};

/** For a conflict that offers no choice between values. */
const note = (conflict, {reader}, mayDismiss = false) => ({
  label: conflict.kind === "schema" ? "Schema" : "Conflict", text: sentence(conflict.detail ?? conflict.kind),
  code: conflict.lost_value === null ? undefined : plainText(conflict.lost_value),
  write: conflict,
  choices: [mayDismiss && {label: "Dismiss", run: () => resolve(reader, KEEP, [conflict])}],
});

/** For a row of a table that a migration has dropped. */
const unconvertedNote = (conflict, subject) => ({...note(conflict, subject),
  label: "Not converted", text: unconvertedText(conflict), choices: [acceptance("Dismiss", conflict, subject.reader)]});

async function subjectOf(reader, table, conflicts) {
  const [{row_key: key, row_json: json, kind, lost_value: lost}] = conflicts;
  const values = table && keyValues(table, key);
  const isKeyed = !!table && json !== null && values.length === table.key.length;
  const shown = isKeyed && !conflicts.some(isHidden) ? await reader.rowWith(table, table.key, values) : undefined;
  const row = shown ?? {...(isKeyed && Object.fromEntries(table.key.map((name, i) => [name, values[i]]))),
    ...parse(json ?? (kind === "rejected" ? lost : "{}"))};
  return {reader, table, row, isShown: !!shown,
    name: Object.keys(row).length ? rowName(table, row) : shortText(key),
    describe: (column, value) => described(reader, table, column, value)};
}

/** `references` are the broken references to a row. Unless `isComplete`, there may be others. */
function referrersRemark(references, isComplete) {
  const counts = grouped(references, ({table_name: table}) => table)
    .map((all) => `${plural(all.length, "row")} of ${all[0].table_name}`);
  return counts.length > 0 && `Settling this also affects ${isComplete ? "" : "at least "}${counts.join(", ")}, which ${
    references.length === 1 ? "refers" : "refer"} to this row.`;
}

async function rowCard(reader, table, conflicts, remark) {
  const subject = await subjectOf(reader, table, conflicts);
  const lost = conflicts.filter(({kind}) => kind === "value");
  const sections = await Promise.all([
    ...(lost.length ? [(isDeleted(lost[0]) ? deletedRow : overwritten)(lost, subject)] : []),
    ...conflicts.filter(({kind}) => kind !== "value")
      .map((one) => (table && SECTIONS[one.kind]
        ? SECTIONS[one.kind](one, subject) : (one.kind === "unconverted" ? unconvertedNote : note)(one, subject))),
  ]);
  const compared = sections.flatMap(({lines = []}) => lines.map(({name}) => name));
  const rank = ([name, value]) => (value === null ? 2 : table?.key.includes(name) ? 1 : 0);
  const details = await Promise.all(Object.entries(subject.row).filter(([name]) => !compared.includes(name))
    .sort((a, b) => rank(a) - rank(b)).map(async ([name, value]) => [name, await subject.describe(name, value)]));
  return {title: subject.name, place: conflicts[0].table_name, details, remark, sections,
    state: [conflicts, subject.row, sections.map(({state = null}) => state)]};
}

/** Resolves to {cards, more}, with at most `limit` cards. `written` is awaited after each write. */
export async function inTables({address, has}, limit, signal, written) {
  const reader = tableReader(address, signal, written), wanted = limit * CONFLICTS_PER_CARD;
  const {records: listed, more} = await reader.query(listing(wanted));
  if (!listed.length) return {cards: [], more: false};
  const {tableNamed, version} = await readSchema(reader), isComplete = !more && listed.length < wanted;
  const causes = causesOfReferences(listed, tableNamed);
  const groups = grouped(listed.filter((one) => !causes.has(one)),
    (one) => (one.row_key === null ? [one.id, one.kind, one.table_name, one.detail] : [one.table_name, one.row_key]));
  const cards = await Promise.all(groups.slice(0, limit).map((conflicts) => {
    const [first] = conflicts;
    if (first.row_key === null && first.kind === "unconverted")
      return {title: first.table_name, state: first, sections: [unconvertedTable(first, reader)]};
    if (first.row_key === null) {
      // Only a migration ends a conflict of a device's own schema.
      const mayDismiss = first.kind === "schema" && !(has.own_schema && first.writer === null);
      return {title: first.table_name ?? "The schema", place: first.column_name, state: first,
        sections: [note(first, {reader}, mayDismiss)]};
    }
    const references = listed.filter((one) => conflicts.includes(causes.get(one)));
    return rowCard(reader, tableNamed(first.table_name), conflicts, referrersRemark(references, isComplete));
  }));
  return {cards: cards.map((one) => ({...one, state: [one.state, version]})),
    more: !isComplete || groups.length > limit};
}
