// Names a row or a document for a person, who would not recognize a generated key.
import {plainText} from "./cells.js";
import {isNumber} from "./json.js";

const NAME_MAX = 60, VALUES_NAMED = 3;
/** The names of columns that usually identify a row, best first. */
const NAMING = [/^(name|title|label|subject)$/i, /_(name|title)$/i, /(name|title)$/i,
  /^(number|no|code|sku|e?mail|slug)$|_(number|no)$/i];
const GENERATED = /^[\da-f-]{32,}$|^\d{4}-\d\d-\d\d|^data:/i;

const clipped = (text) => (text.length > NAME_MAX ? `${text.slice(0, NAME_MAX)}…` : text);
const isWords = (value) => typeof value === "string" && value.trim() !== "" && !GENERATED.test(value);

/** Returns the value of a field such as `name` or `title`, from a list of [field, value]. */
export function givenName(pairs) {
  const usable = pairs.filter(([, value]) => isWords(value) || isNumber(value));
  const best = NAMING.map((pattern) => usable.filter(([name]) => pattern.test(name))).find((all) => all.length);
  return best && clipped(best.slice(0, 2).map(([, value]) => plainText(value)).join(" "));
}

/** Returns the row's given name, or else its first text, a few of its values, or its key. */
export function rowName(table, row) {
  const references = table?.references.flatMap(({from}) => from) ?? [], key = table?.key ?? [];
  const all = Object.entries(row).filter(([, value]) => value !== null && !value["/"]);
  const own = all.filter(([name]) => !references.includes(name));
  const text = own.find(([name, value]) => isWords(value) && !/password|secret|token/i.test(name));
  const others = own.filter(([name]) => !key.includes(name));
  return givenName(own) ?? clipped(text?.[1] ?? ((others.length ? others : all).slice(0, VALUES_NAMED)
    .map(([name, value]) => `${name} ${plainText(value)}`).join(", ") || "a row"));
}

/** Resolves to {value, refersTo}. If `column` is a foreign key, `refersTo` names the row that `value` means. */
export async function described(reader, table, column, value) {
  const reference = table?.references.find(({from, parent}) => parent && from.length === 1 && from[0] === column);
  const row = reference && (value ?? null) !== null && await reader.rowWith(reference.parent, reference.to, [value]);
  const name = row ? rowName(reference.parent, row) : undefined;
  return {value, refersTo: name === value ? undefined : name};
}
