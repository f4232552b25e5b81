// The dialogs of the Conflicts tab. Each stays open, and shows the error, if its write fails.
import {plainText} from "./cells.js";
import {comparison} from "./conflict_cards.js";
import {h} from "./dom.js";
import {containing} from "./filter.js";
import {formField} from "./form.js";
import {number, plural} from "./format.js";
import {same} from "./json.js";
import {rowName} from "./row_names.js";
import {anyOf, named, sql} from "./sql_text.js";
import {fieldsOf, valuesIn} from "./table_reader.js";
import {checkbox, dialog, failure, field, formDialog, input, select} from "./widgets.js";

const CHOICES_MAX = 50;
const EFFECTS = {
  deleted: (rows) => `Deletes ${rows}`,
  moved: (rows) => `Moves ${rows} to the row that stays`,
  cleared: (rows) => `Clears the reference in ${rows}`,
  reset: (rows) => `Resets the reference in ${rows} to its default`,
  orphaned: (rows) => `Leaves ${rows} with a broken reference`,
  blocking: (rows) => `Still needed by ${rows}`,
};

const effectList = (effects) => effects.length > 0 && h("ul", {class: "effects"},
  effects.map(({kind, table, count, names}) => h("li", {},
    h("b", {}, EFFECTS[kind](`${plural(count, "row")} of ${table.name}`)),
    h("ul", {}, names.map((name) => h("li", {}, h("bdi", {}, name))),
      count > names.length && h("li", {class: "dim"}, `and ${number(count - names.length)} more`)))));

/**
 * Asks before a write, and names its `effects` (row_effects.js). `write` gets their guards. If a
 * foreign key would refuse the write, the dialog only names the rows in the way. `options` are further controls.
 */
export function confirmEffects({title, text, options, verb, effects, write}) {
  const present = effects.filter(({count}) => count > 0), blocking = present.filter(({kind}) => kind === "blocking");
  if (blocking.length) {
    dialog("This row cannot be deleted yet", h("div", {class: "flow"}, effectList(blocking),
      h("p", {}, "Delete those rows first, or point them at another row.")));
    return;
  }
  const triggering = new Set(present.filter(({table}) => table.hasTriggers).map(({table}) => table.name));
  formDialog(title, [text && h("p", {}, text), options, effectList(present),
    triggering.size > 0 && h("p", {}, `Triggers on ${[...triggering].join(", ")} may change other rows too.`),
    h("p", {class: "hint"}, "This applies to all replicas, and cannot be undone.")],
  verb, () => write(effects.flatMap(({guard}) => guard ?? [])), "danger");
}

/**
 * Lets the user choose a version in each of `lines` (conflict_cards.js). `preferred(name)` is the side
 * that is chosen at first. Returns {element, chosen}, where `chosen(side)` lists the lines' names.
 */
export function versionChooser(sides, lines, preferred) {
  const radios = lines.map(({name}, line) => sides.map(({title}, side) => h("input",
    {type: "radio", name: `line-${line}`, "aria-label": `${name}: ${title}`, checked: side === preferred(name)})));
  return {
    element: comparison({label: "Values to keep", sides, lines: lines.map(({name, versions}, line) =>
      ({name, versions: versions.map((one, side) => ({...one, choice: radios[line][side]}))}))},
    (radio) => checkbox("Keep", radio)),
    chosen: (side) => lines.filter((_, line) => radios[line][side].checked).map(({name}) => name),
  };
}

/** Compares `row` with its `rivals`, which are [name, row]. */
const rivalTable = (row, rivals) => comparison({
  label: "The rows that clash", sides: [{title: "To restore"}, ...rivals.map(([title]) => ({title}))],
  lines: Object.keys(row).map((name) =>
    ({name, versions: [row, ...rivals.map(([, one]) => one)].map((one) => ({value: one[name], note: ""}))})),
}, () => null);

/** Asks for new values for `columns` of `row`. `write` gets those that were changed, as [name, value]. */
export function askForValues({title, text, columns, row, rivals = [], verb = "Save", write}) {
  const fields = columns.map((column) =>
    formField(column, row[column.name], ["text", "number", ...(column.nullable ? ["null"] : [])]));
  const edits = () => fields.map(({name, get}) => [name, get()]).filter(([name, value]) => !same(value, row[name]));
  let isEdited = false;
  const form = h("div", {class: "form", oninput: () => { isEdited = true; }}, fields.map(({element}) => element));
  formDialog(title, [h("p", {}, text), rivals.length > 0 && rivalTable(row, rivals), form], verb, () => {
    if (!edits().length) throw new Error("Nothing was written: change a value first.");
    return write(edits());
  }, "main", () => isEdited).querySelector("textarea")?.focus();
}

/** Asks for one of the rows that `reference` can refer to, and passes it to `write`. */
export async function askForParent({title, reader, reference: {parent, to}, write}) {
  const search = input({type: "search", oninput: () => load().catch((error) => state.replaceChildren(failure(error)))});
  const list = select([], {size: 8, required: true}), state = h("div", {class: "hint", role: "status"});
  let rows = [];
  const load = async () => {
    const text = search.value;
    const matches = fieldsOf(parent).map((name) => sql`${named("t", name)} GLOB ${containing(text)}`);
    const found = await reader.rowsOf(parent, anyOf(matches), CHOICES_MAX + 1);
    if (text !== search.value) return;
    const names = new Map(found.slice(0, CHOICES_MAX).map((row) => [row, rowName(parent, row)]));
    rows = [...names.keys()].filter((row) => !valuesIn(row, to).includes(null))
      .sort((a, b) => names.get(a).localeCompare(names.get(b)));
    list.replaceChildren(...rows.map((row) =>
      h("option", {}, `${names.get(row)} (${valuesIn(row, to).map(plainText).join(", ")})`)));
    state.replaceChildren(found.length > CHOICES_MAX ? `Only ${CHOICES_MAX} rows are listed. Search for others.`
      : rows.length ? "" : "No row was found.");
  };
  await load();
  formDialog(title, [field("Search", search), field(`Row of ${parent.name}`, list), state], "Save",
    () => write(rows[list.selectedIndex]));
}
