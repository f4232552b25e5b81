// Finds the rows that declared foreign keys tie to a row, for the confirmation of a change to it.
//
// An effect is {kind, table, count, names, guard}. `names` has the first few of its `count` rows.
// `guard` is a SQL condition that holds while the count and the named rows stay the same.
import {rowName} from "./row_names.js";
import {allOf, anyOf, joined, named, sql} from "./sql_text.js";
import {hasValues, isRow, valuesIn} from "./table_reader.js";

const ROWS_NAMED = 5;
const KIND_BY_RULE = {"SET NULL": "cleared", "SET DEFAULT": "reset", "NO ACTION": "blocking", "RESTRICT": "blocking"};

async function effect(reader, kind, table, condition) {
  const counted = (also) => sql`(SELECT count(*) FROM ${named(table.name)} AS t WHERE ${condition} AND ${also})`;
  const {rows: [[count]]} = await reader.query(sql`SELECT ${counted(sql`1`)}`);
  const rows = count ? await reader.rowsOf(table, condition, ROWS_NAMED) : [];
  const stillNamed = sql`${counted(anyOf(rows.map((row) => isRow(table, row))))} = ${rows.length}`;
  return {kind, table, count, names: rows.map((row) => rowName(table, row)),
    guard: allOf([sql`${counted(sql`1`)} = ${count}`, ...(count ? [stillNamed] : [])])};
}

/** `ties` lists {kind, table, condition}. Resolves to one effect for each kind and table. */
function effects(reader, ties) {
  const alike = (one) => ties.filter(({kind, table}) => kind === one.kind && table === one.table);
  return Promise.all(ties.filter((one) => alike(one)[0] === one)
    .map((one) => effect(reader, one.kind, one.table, anyOf(alike(one).map(({condition}) => condition)))));
}

/** The condition that the row t refers to the row p. */
const refers = ({from, to}) => allOf(from.map((name, i) => sql`${named("p", to[i])} = ${named("t", name)}`));

/** Resolves to the effects of the given kind on the rows that refer to `row`, which is hidden. */
export const referrersOfHidden = (reader, table, row, kind) => effects(reader, table.referrers
  .filter(({to}) => !valuesIn(row, to).includes(null))
  .map((reference) => ({kind, table: reference.child, condition: sql`(${
    hasValues(reference.from, valuesIn(row, reference.to))}
    AND NOT EXISTS (SELECT 1 FROM ${named(table.name)} AS p WHERE ${refers(reference)}))`})));

/**
 * Returns the tables that a deletion of the rows that meet `condition` can reach by ON DELETE CASCADE,
 * and `isDeleted(table, alias)`, the condition that it deletes a row. One recursive query follows
 * all keys, so that cycles end, and a row with several paths counts once.
 */
function cascade(root, condition) {
  const tables = [root], cascades = [];
  for (const table of tables) {
    for (const reference of table.referrers.filter(({onDelete}) => onDelete === "CASCADE")) {
      cascades.push(reference);
      if (!tables.includes(reference.child)) tables.push(reference.child);
    }
  }
  const slots = Array.from({length: Math.max(...tables.map(({key}) => key.length))}, (_, i) => named(`k${i}`));
  const keyOf = (table, alias) => joined(table.key.map((name) => named(alias, name)));
  const slotsOf = (table) => joined(table.key.map((_, i) => sql`g.${slots[i]}`));
  const select = (table) => sql`SELECT ${tables.indexOf(table)},
    ${joined(slots.map((_, i) => (i < table.key.length ? named("t", table.key[i]) : sql`NULL`)))}`;
  const steps = cascades.map((reference) => sql`${select(reference.child)}
    FROM ptwop_gone AS g, ${named(reference.parent.name)} AS p, ${named(reference.child.name)} AS t
    WHERE g.owner = ${tables.indexOf(reference.parent)}
    AND (${keyOf(reference.parent, "p")}) = (${slotsOf(reference.parent)}) AND ${refers(reference)}`);
  const gone = sql`WITH RECURSIVE ptwop_gone(owner, ${joined(slots)}) AS (${
    joined([sql`${select(root)} FROM ${named(root.name)} AS t WHERE ${condition}`, ...steps], " UNION ")})`;
  return {tables, isDeleted: (table, alias) => (!tables.includes(table) ? sql`0` : sql`(${keyOf(table, alias)})
    IN (${gone} SELECT ${slotsOf(table)} FROM ptwop_gone AS g WHERE g.owner = ${tables.indexOf(table)})`)};
}

/**
 * Resolves to a text on what stays as it is if a deleted row of `table` is restored, or to "". The daemon
 * does not record which rows a deletion has reached, so the text names all that the foreign keys allow.
 * Pass `row` if its deleted parents are restored with it.
 */
export async function notUndone(reader, table, row = {}) {
  const roots = new Set();
  for (const {parent, from, to} of table.references) {
    const values = valuesIn(row, from);
    if (parent && !values.includes(null) && !await reader.rowWith(parent, to, values)) roots.add(parent);
  }
  for (const root of roots) root.references.forEach(({parent}) => parent && roots.add(parent));
  const reached = new Set([...roots, table].flatMap((root) => cascade(root, sql`0`).tables));
  const names = (rule, nameOf) => [...new Set([...reached].flatMap(({referrers}) => referrers)
    .filter(({onDelete}) => onDelete === rule).map(nameOf))].join(", ");
  const column = ({child, from}) => `${child.name} (${from.join(", ")})`;
  const deleted = names("CASCADE", ({child}) => child.name);
  const cleared = names("SET NULL", column), reset = names("SET DEFAULT", column);
  const sentences = [deleted && `Any deleted rows of ${deleted} stay deleted.`,
    cleared && `Any cleared references in ${cleared} stay empty.`,
    reset && `Any reset references in ${reset} keep their default.`].filter(Boolean).join(" ");
  return sentences && `Restoring does not undo what the deletion did to other rows. ${sentences}`;
}

/**
 * Resolves to the effects of deleting the rows of `root` that meet `condition`, including those rows.
 * `successor` is the row that the same statement inserts into `root`, if there is one.
 */
export function deletionEffects(reader, root, condition, successor = undefined) {
  const {tables, isDeleted} = cascade(root, condition);
  const others = tables.flatMap(({referrers}) => referrers).filter(({onDelete}) => onDelete !== "CASCADE");
  return effects(reader, [
    ...tables.map((table) => ({kind: "deleted", table, condition: isDeleted(table, "t")})),
    ...others.map((reference) => {
      const {child, from, parent, to, onDelete} = reference;
      const isAdopted = successor && parent === root && onDelete === "NO ACTION"
        ? hasValues(from, valuesIn(successor, to)) : sql`0`;
      return {kind: KIND_BY_RULE[onDelete], table: child, condition: allOf([
        sql`EXISTS (SELECT 1 FROM ${named(parent.name)} AS p WHERE ${refers(reference)} AND ${isDeleted(parent, "p")})`,
        sql`NOT (${isDeleted(child, "t")})`, sql`NOT ${isAdopted}`])};
    }),
  ]);
}
