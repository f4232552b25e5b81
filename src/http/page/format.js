// Formats numbers, sizes and times for people.

const DATE_MAX_MS = 8.64e15;
const TIME_UNITS = [["days", 86_400_000], ["h", 3_600_000], ["min", 60_000], ["s", 1000]];

export const number = (value) => Number(value).toLocaleString("en");

export const plural = (count, one, many = `${one}s`) =>
  `${number(count)} ${Number(count) === 1 ? one : many}`;

export const batches = (count) => plural(count, "batch", "batches");

export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power && value < 10 ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export function duration(ms) {
  const [unit, length] = TIME_UNITS.find(([, its]) => ms >= 2 * its) ?? TIME_UNITS.at(-1);
  return `${number(Math.round(Math.max(0, ms) / length))} ${unit}`;
}

export function ago(ms) {
  const age = Date.now() - ms;
  return age < 10_000 ? "just now" : `${duration(age)} ago`;
}

/** Returns the local time as 2026-12-31 23:59:59, which aligns in a column. */
export function when(ms) {
  const date = new Date(Math.min(ms, DATE_MAX_MS));
  const two = (...parts) => parts.map((part) => String(part).padStart(2, "0"));
  return `${two(date.getFullYear(), date.getMonth() + 1, date.getDate()).join("-")} ${
    two(date.getHours(), date.getMinutes(), date.getSeconds()).join(":")}`;
}

/** An identity at the start keeps its case, so that `withNames` still finds it. */
export const sentence = (text) =>
  `${text.replace(/^(?!did:)./, (first) => first.toUpperCase())}${text.endsWith(".") ? "" : "."}`;

/** Joins `names` as "a, b and c". Those after the first `max` are only counted. */
export function listed(names, max = Infinity) {
  const parts = names.length > max + 1 ? [...names.slice(0, max), `${number(names.length - max)} more`] : names;
  return parts.length > 1 ? `${parts.slice(0, -1).join(", ")} and ${parts.at(-1)}` : parts.join("");
}
