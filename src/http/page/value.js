// A field in which a value is edited without changing its type, its numbers or its line ends.
import {h} from "./dom.js";
import {parse, same, stringify} from "./json.js";
import {select} from "./widgets.js";

export function fromJson(text, subject = "this") {
  try {
    return parse(text);
  } catch (error) {
    throw new Error(`Nothing was written: ${subject} is not valid JSON. ${error.message}.`, {cause: error});
  }
}

/** For a new value, whose type is not known: JSON if it is valid, otherwise text. */
export function fromJsonOrText(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  return fromJson(text);
}

/**
 * A textarea turns every line end into LF. Returns the line end that restores `text`, or null if it
 * has a lone CR or mixes both kinds.
 */
function lineEndOf(text) {
  if (!text.includes("\r")) return "\n";
  return /[\r\n]/.test(text.replaceAll("\r\n", "")) ? null : "\r\n";
}

export const isPlainText = (value) => typeof value === "string" && lineEndOf(value) !== null;

/** Returns the `text` of a textarea with the line ends of `value`, which it was made from. */
export const withLineEndsOf = (value, text) => (isPlainText(value) ? text.replaceAll("\n", lineEndOf(value)) : text);

/** Returns the text with which the editor shows `value`. */
export function editableText(value) {
  if (value === undefined) return "";
  return isPlainText(value) ? value.replaceAll("\r\n", "\n") : stringify(value, "  ");
}

/** Formats a value as indented JSON. A string is quoted only if it could be mistaken for JSON. */
export function asText(value) {
  try {
    if (typeof value === "string") JSON.parse(value);
  } catch {
    return value;
  }
  return stringify(value, "  ");
}

/** Returns the format in which the editor saves `value`, unless the user chooses another. */
export const formatOf = (value) => (value === undefined ? "either" : isPlainText(value) ? "text" : "json");

/**
 * Builds the value editor. `text` and `format` are its elements. `set` shows the stored value, or
 * starts a new one if that is undefined. `propose` shows a value as if it had been typed. `get`
 * throws if the text is invalid for the chosen format.
 */
export function valueField() {
  const text = h("textarea", {"aria-label": "The value", spellcheck: "false", autocapitalize: "off"});
  const format = select([["either", "JSON if valid, otherwise text"], ["text", "Text"], ["json", "JSON"]],
    {"aria-label": "Save as"});
  let original, shown;
  const propose = (value) => {
    shown = value;
    format.value = formatOf(value);
    text.value = editableText(value);
  };
  const set = (value) => {
    original = value;
    propose(value);
  };
  const get = () => {
    if (format.value === "text") return withLineEndsOf(shown, text.value);
    return format.value === "json" ? fromJson(text.value) : fromJsonOrText(text.value);
  };
  return {text, format, set, propose, get, edited: () => !same(get(), original)};
}
