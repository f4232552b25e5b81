// A field in which a value is edited without changing its type, its numbers or its line ends.
import {h} from "./dom.js";
import {parse, same, stringify} from "./json.js";

export function fromJson(text) {
  try {
    return parse(text);
  } catch (error) {
    throw new Error(`Nothing was written: this is not valid JSON. ${error.message}.`);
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

/** A textarea turns every line end into LF. Returns the line end that restores `text`, or null if it has a lone CR or mixes both kinds. */
function lineEndOf(text) {
  if (!text.includes("\r")) return "\n";
  return /[\r\n]/.test(text.replaceAll("\r\n", "")) ? null : "\r\n";
}

/**
 * Builds the value editor. `text` and `format` are its elements. `set(undefined)` starts a new
 * value. `get` throws if the text is invalid for the chosen format.
 */
export function valueField() {
  const text = h("textarea", {"aria-label": "The value", spellcheck: "false"});
  const format = h("select", {"aria-label": "Save as"}, h("option", {value: "either"}, "JSON if valid, otherwise text"),
    h("option", {value: "text"}, "Text"), h("option", {value: "json"}, "JSON"));
  let original, lineEnd;
  const set = (value) => {
    original = value;
    lineEnd = typeof value === "string" ? lineEndOf(value) : null;
    format.value = value === undefined ? "either" : lineEnd ? "text" : "json";
    text.value = value === undefined ? "" : lineEnd ? value : stringify(value, "  ");
  };
  const get = () => {
    if (format.value === "text") return text.value.replaceAll("\n", lineEnd ?? "\n");
    return format.value === "json" ? fromJson(text.value) : fromJsonOrText(text.value);
  };
  return {text, format, set, get, edited: () => !same(get(), original)};
}
