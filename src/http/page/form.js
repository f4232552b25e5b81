// Edits a document or a SQL row as a form with one field per column, or as JSON.
import {h} from "./dom.js";
import {isNumber, isRecord, stringify} from "./json.js";
import {editableText, fromJson, fromJsonOrText, isPlainText, withLineEndsOf} from "./value.js";
import {action, input, select} from "./widgets.js";

const FIELDS_MAX = 200, LINES_MAX = 12;
const MODE_KEY = "ptwop-editor";
const KINDS = {text: "Text", number: "Number", boolean: "True or false", json: "JSON", null: "Null", unset: "Not set"};

let fields = 0;

function kindOf(value) {
  if (value === undefined) return "unset";
  if (value === null) return "null";
  if (typeof value === "boolean") return "boolean";
  return isNumber(value) ? "number" : isPlainText(value) ? "text" : "json";
}

/** Returns {name, element, get}. `get` returns `original` itself until the user edits the field. */
export function formField({name, hint, number, readOnly}, original, kinds) {
  const id = `form-field-${++fields}`, first = kindOf(original), isEmpty = () => ["null", "unset"].includes(kind.value);
  const kind = select(Object.entries(KINDS).filter(([one]) => one === first || kinds.includes(one)),
    {"aria-label": `Type of ${name}`, disabled: readOnly});
  const text = h("textarea", {id, spellcheck: "false", autocapitalize: "off", readonly: readOnly});
  const box = h("input", {type: "checkbox", "aria-label": name, checked: original === true, disabled: readOnly});
  kind.value = first;
  text.value = isEmpty() ? "" : editableText(original);
  const firstText = text.value;
  const draw = () => {
    [text.hidden, box.parentElement.hidden] = [kind.value === "boolean", kind.value !== "boolean"];
    text.placeholder = isEmpty() ? KINDS[kind.value].toLowerCase() : "";
    text.rows = Math.min(LINES_MAX, text.value.split("\n").length);
  };
  text.addEventListener("input", () => { if (isEmpty()) kind.value = number ? "number" : "text"; });
  kind.addEventListener("input", () => { if (isEmpty()) text.value = ""; });
  const get = () => {
    if (kind.value === "boolean") return box.checked;
    if (kind.value === first && text.value === firstText) return original;
    if (isEmpty()) return kind.value === "null" ? null : undefined;
    if (kind.value === "text") return withLineEndsOf(original, text.value);
    if (kind.value === "json") return fromJson(text.value, `"${name}"`);
    const value = fromJsonOrText(text.value);
    if (!isNumber(value)) throw new Error(`Nothing was written: "${name}" is not a number.`);
    return value;
  };
  const element = h("div", {class: "form-field", oninput: draw},
    h("label", {for: id}, h("bdi", {}, name), hint && h("span", {class: "hint"}, ` ${hint}`)),
    kind, text, h("div", {class: "check"}, box));
  draw();
  return {name, element, get};
}

/**
 * Builds the editor for the object `value`. `columns` lists {name, hint, number, readOnly} for the
 * fields to show even if `value` lacks them. `kinds` are the keys of KINDS that a field can be
 * given, and if it has "unset", fields can be removed. With `extensible`, fields can be added.
 *
 * Returns {element, get, set, isEdited}. `get` throws if the input is invalid. `element` emits an
 * `input` event for each change.
 */
export function recordEditor(value, {label, columns, kinds, extensible, readOnly}) {
  const json = h("textarea", {"aria-label": label, spellcheck: "false", autocapitalize: "off", readonly: readOnly});
  const form = h("div", {class: "form", role: "group", "aria-label": label});
  const described = new Map(columns.map((column) => [column.name, column]));
  let controls = null;  // null while the JSON is shown
  const control = (name, its) => formField({name, readOnly, ...described.get(name)}, its, kinds);

  const get = () => {
    if (controls)
      return Object.fromEntries(controls.map((one) => [one.name, one.get()]).filter(([, its]) => its !== undefined));
    const record = fromJson(json.value);
    if (!isRecord(record)) throw new Error("Nothing was written: this must be a JSON object.");
    return record;
  };
  const show = (record, asForm) => {
    const values = new Map(Object.entries(record)), names = [...new Set([...described.keys(), ...values.keys()])];
    controls = asForm && names.length <= FIELDS_MAX ? names.map((name) => control(name, values.get(name))) : null;
    form.replaceChildren(...(controls ?? []).map((one) => one.element));
    json.value = stringify(record, "  ");
    [json.hidden, form.hidden, adder.hidden] = [!!controls, !controls, !controls];
    modes.forEach((button, i) => { button.ariaPressed = String(!controls === (i === 1)); });
  };
  const modes = ["Form", "JSON"].map((mode) => action(mode, () => {
    show(get(), mode === "Form");
    if (mode === "Form" && !controls) throw new Error(`A form shows at most ${FIELDS_MAX} fields.`);
    sessionStorage.setItem(MODE_KEY, mode);
  }));
  const newName = input({required: true, placeholder: "New field", "aria-label": "Name of a new field"});
  const adder = h("form", {class: "row"}, newName, action("Add field", () => {
    if (!controls.some((one) => one.name === newName.value)) {
      controls.push(control(newName.value, undefined));
      form.append(controls.at(-1).element);
    }
    controls.find((one) => one.name === newName.value).element.querySelector("textarea").focus();
    newName.value = "";
  }, {type: "submit"}));

  show(value, sessionStorage.getItem(MODE_KEY) !== "JSON");
  const first = stringify(get());
  return {
    element: h("div", {class: "record"}, h("div", {class: "row"}, modes), form, extensible && !readOnly && adder, json),
    get,
    set: (record) => show(record, !!controls),
    isEdited() {
      try {
        return stringify(get()) !== first;
      } catch {
        return true;
      }
    },
  };
}
