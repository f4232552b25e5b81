// The editor for a row of a SQL table. It writes only the edited columns, and only if the row is
// still the one that it shows.
import {h, update} from "./dom.js";
import {cannotSave, confirmDeletion, openEditor, valueChanges} from "./editor.js";
import {recordEditor} from "./form.js";
import {same} from "./json.js";
import {once} from "./requests.js";
import {quoted} from "./sql_source.js";
import {action} from "./widgets.js";

const KINDS = ["text", "number", "json", "null"];

const names = (pairs) => pairs.map(([name]) => quoted(name)).join(", ");
const places = (pairs, suffix = "") => pairs.map(() => `?${suffix}`).join(", ");
const values = (pairs) => pairs.map(([, value]) => value);

// OR ABORT overrides a constraint's ON CONFLICT REPLACE, which would delete another row.
const insertion = (table, pairs) => ({
  sql: `INSERT OR ABORT INTO ${quoted(table)}
    ${pairs.length ? `(${names(pairs)}) VALUES (${places(pairs)})` : "DEFAULT VALUES"}`,
  args: values(pairs),
});

/** Applies `statement` to the row with `key`, if it has exactly the `stored` values. A key may be reused. */
const guarded = (statement, args, {key, stored}) => ({
  sql: `${statement} WHERE (${names(key)}) IS (${places(key)})
    AND (${names(stored)}) IS (${places(stored, " COLLATE BINARY")})`,
  args: [...args, ...values(key), ...values(stored)],
});

/**
 * Opens `row` of `table`, or a new row if that is undefined. `columns` and `row` are as
 * `tableSource` makes them. `target` is {channel, partition}, or null if this user cannot write.
 */
export function editRow(target, table, columns, row) {
  const writable = !!target && (!row || !!row.identity);
  const base = Object.fromEntries(row?.values.map((value, i) => [columns[i].name, value]) ?? []);
  const editor = recordEditor(base, {
    label: "The row", kinds: row ? KINDS : [...KINDS, "unset"], readOnly: !writable,
    columns: columns.filter((column) => row || !column.generated)
      .map((column) => ({...column, readOnly: column.generated || !writable})),
  });
  const preview = h("div", {class: "flow"}), notice = h("div", {class: "flow", role: "alert"});
  const refuse = (text) => {
    update(notice, h("p", {class: "notice problem"}, text));
    notice.scrollIntoView();
  };
  const edits = () => {
    const record = editor.get(), missing = Object.keys(base).find((name) => !Object.hasOwn(record, name));
    if (missing !== undefined) throw new Error(`Nothing was written: "${missing}" is missing. Set it to null instead.`);
    return Object.entries(record).filter(([name, value]) => !Object.hasOwn(base, name) || !same(base[name], value));
  };
  const redraw = () => {
    try {
      update(preview, valueChanges(base, {...base, ...Object.fromEntries(edits())}));
    } catch (error) {
      update(preview, cannotSave(error));
    }
  };
  const buttons = h("div", {class: "row"});
  const {write, again} = once({
    buttons, waits: (now) => { editor.element.inert = now; },
    written: ({results: [{changed}]}) => (changed ? box.close()
      : refuse("The row was not written: it has changed or was deleted since you opened it, or a trigger "
        + "skipped the write. Close it, and open it again.")),
    conflicted: () => refuse("Nothing was written: another write conflicted with this one. Try again."),
  });
  const run = (statement) => {
    update(notice);
    return write("sql.exec", {...target, statements: [statement]});
  };
  const save = () => {
    const after = edits();
    if (!row) return run(insertion(table, after));
    if (!after.length) return box.close();
    const statement = `UPDATE OR ABORT ${quoted(table)} SET (${names(after)}) = (${places(after)})`;
    return run(guarded(statement, values(after), row.identity));
  };
  const remove = async () => await confirmDeletion("this row")
    && run(guarded(`DELETE FROM ${quoted(table)}`, [], row.identity));
  buttons.append(action("Save", save, {class: "main"}),
    ...(row ? [action("Delete", remove, {class: "danger last"})] : []));
  editor.element.addEventListener("input", redraw);
  redraw();
  const box = openEditor(`${row ? "Row of" : "New row in"} ${table}`, {
    state: h("p", {class: "hint"}, !row ? "A column that is not set gets its default."
      : !row.identity && "Rows of views, of virtual tables and of all partitions at once are read-only."),
    text: editor.element, value: base, isEdited: editor.isEdited, controls: writable && [buttons, again, notice],
    side: writable && [h("h3", {}, "Changes"), preview],
  });
}
