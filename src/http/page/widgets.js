// The controls and containers that all views share.
import {h, refocus} from "./dom.js";
import {icon} from "./icons.js";

let fields = 0;
/** For each open dialog, a function that returns whether closing it would lose edits. */
const editChecks = new Map();
let question;  // The pending result of `mayDiscard`.

/** A button that calls `run`. It is disabled while `run` is pending, and shows any error nearby. */
export function action(label, run, attributes = {}) {
  const button = h("button", {type: "button", ...attributes, onclick: async (event) => {
    event.preventDefault();
    if (button.type === "submit" && !button.form.reportValidity()) return;
    button.disabled = true;
    button.parentElement?.querySelectorAll(":scope > .wrong").forEach((one) => one.remove());
    try {
      await run();
    } catch (error) {
      button.after(h("span", {class: "wrong", role: "alert"}, error.message));
    }
    button.disabled = false;
    // Disabling the button removed its focus.
    if (document.activeElement === document.body) button.focus();
  }}, label);
  return button;
}

/** A small button for a table row. `key` identifies what it acts on (see `update`). */
export const rowButton = (label, key, onclick) =>
  h("button", {class: "plain", "data-key": `${label} ${key}`, onclick}, label);

/** Wraps `control` with its label and an optional hint. */
export function field(label, control, hint) {
  control.id ||= `field-${++fields}`;
  if (hint) control.setAttribute("aria-describedby", `${control.id}-hint`);
  return h("div", {class: "field"}, h("label", {for: control.id}, label), control,
    hint && h("p", {class: "hint", id: `${control.id}-hint`}, hint));
}

export const input = (attributes = {}) =>
  h("input", {autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...attributes});

/** `options` is a list of [value, label]. */
export const select = (options, attributes = {}) =>
  h("select", attributes, options.map(([value, label]) => h("option", {value}, label)));

export const checkbox = (label, box) => h("label", {class: "check"}, box, label);

/** `level` is good, local, checking, unknown, behind, problem or note. */
export const badge = (level, text) => h("span", {class: `badge ${level}`}, icon(level), text);

export const failure = (error) => h("p", {class: "notice problem", role: "alert"}, error.message);

/** Shows a warning, such as that of a method's result, if there is one. */
export const warningNotice = (text) => text && h("p", {class: "notice behind"}, text);

export const empty = (...parts) => h("div", {class: "empty"}, parts);

export const card = (title, tools, ...parts) => h("section", {class: "card"},
  h("div", {class: "card-head"}, h("h2", {}, title), h("div", {class: "row"}, tools)), parts);

/** A list of [term, description]. Pairs without a description are left out. */
export const facts = (pairs) => h("dl", {class: "facts"}, pairs
  .filter(([, text]) => text !== undefined)
  .map(([term, text]) => h("div", {}, h("dt", {}, term), h("dd", {}, text))));

/** Shows `text` in a box, with a button that copies it where the browser allows that. */
export function copyable(text) {
  const copy = navigator.clipboard && action("Copy", async () => {
    await navigator.clipboard.writeText(text);
    copy.textContent = "Copied";
  });
  return h("div", {class: "row copyable"}, h("code", {}, text), copy);
}

/** Returns the invitation or address in a field, into which users may paste a whole command. */
export const pastedWord = ({value}) =>
  value.split(/\s+/).find((word) => /^(ptwop-|\/ptwop\/)/.test(word)) ?? value.trim();

/**
 * A table named `label`. A column is a title, or {title, heading, number, order}: `heading` is shown
 * instead of the title, `number` aligns the column to the right, and `order` is its aria-sort. With
 * `stack`, a narrow screen shows each row as a card.
 */
export function table(label, columns, rows, {stack = false} = {}) {
  const heads = columns.map((one) => (typeof one === "string" ? {title: one} : one));
  const align = (i) => heads[i].number && "number";
  return h("div", {class: "scroll", role: "group", tabindex: !stack && "0", "aria-label": label},
    h("table", {class: stack && "stack"},
      h("thead", {}, h("tr", {}, heads.map(({title, heading, order}, i) =>
        h("th", {scope: "col", class: align(i), "aria-sort": order},
          heading ?? (title || h("span", {class: "unseen"}, "Actions")))))),
      h("tbody", {}, rows.map((row) => h("tr", {}, row.map((cell, i) =>
        h("td", {class: align(i), "data-label": stack && heads[i].title}, cell)))))));
}

export const hasUnsavedEdits = () => [...editChecks].some(([box, isEdited]) => box.open && isEdited());

/** Asks whether to discard unsaved edits, and resolves to the answer. */
export const mayDiscard = () => (question ??= new Promise((resolve) => {
  const answer = (label, value, kind) => h("button", {class: kind, onclick: () => box.close(value)}, label);
  const keep = answer("Keep editing", "keep", "main");
  const box = dialog("Discard your changes?", h("div", {class: "flow"}, h("p", {}, "You have unsaved changes."),
    h("div", {class: "row"}, keep, answer("Discard", "discard", "danger"))), "question");
  keep.focus();
  box.addEventListener("close", () => {
    question = undefined;
    resolve(box.returnValue === "discard");
  });
}));

// A browser lets a page cancel only the first of several Escapes, so the console handles the key itself.
addEventListener("keydown", (event) => {
  const box = [...document.querySelectorAll("dialog[open]")].at(-1);
  if (event.key !== "Escape" || event.isComposing || !box) return;
  event.preventDefault();
  if (!event.repeat) box.dispatchEvent(new Event("cancel", {cancelable: true}));
});

/** Opens a modal dialog, which is removed when it closes. While `isEdited()`, Close and Escape ask first. */
export function dialog(title, parts, kind = "", isEdited = () => false) {
  const opener = document.activeElement;
  const requestClose = async (event) => {
    event.preventDefault();
    if (!event.cancelable || !isEdited() || await mayDiscard()) box.close();
  };
  const box = h("dialog", {class: kind, "aria-label": title, oncancel: requestClose, onclose: () => {
    editChecks.delete(box);
    box.remove();
    if (!document.querySelector("dialog[open]")) refocus(opener);
  }}, h("div", {class: "card-head"}, h("h2", {}, title),
    h("button", {class: "plain", onclick: requestClose}, "Close")),
  h("div", {class: "dialog-body"}, parts));
  editChecks.set(box, isEdited);
  document.body.append(box);
  box.showModal();
  return box;
}

/**
 * Opens a dialog whose button `verb` calls `run`. The dialog closes if that succeeds. `isEdited`
 * reports unsaved edits other than those in text inputs.
 */
export function formDialog(title, parts, verb, run, kind = "main", isEdited = () => false) {
  const submit = action(verb, async () => {
    await run();
    box.close();
  }, {type: "submit", class: kind});
  const form = h("form", {class: "flow"}, parts, h("div", {class: "row"}, submit));
  // Text that only confirms a dangerous action is not worth a question.
  const box = dialog(title, form, "", () => isEdited() || (kind !== "danger"
    && [...form.querySelectorAll("input")].some((one) => one.value !== one.defaultValue && one.type === "text")));
  box.querySelector("input")?.focus();
  return box;
}

/** Asks before something that cannot be undone. Resolves to true if the user chooses `verb`. */
export const confirmed = (title, text, verb) => new Promise((resolve) => {
  formDialog(title, h("p", {}, text), verb, () => resolve(true), "danger")
    .addEventListener("close", () => resolve(false));
});
