// Converts between JavaScript values and DAG-JSON. A value that would lose data is refused, and a doubtful one causes a warning.
import { fromBase64, toBase64 } from "./bases.js";

const DEPTH_MAX = 62;  // The daemon takes 64 levels of brackets, two of which are the request's own.
const LONE_SURROGATE = /\p{Surrogate}/u;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const OPAQUE = ["Error", "Promise", "RegExp", "String"];  // Their content is not in their fields.
const REMEDIES = {
  Date: "Use toISOString() or getTime()",
  Map: "Use Object.fromEntries(map)",
  Set: "Use [...set]",
  Blob: "Use await blob.arrayBuffer()",
  File: "Use await file.arrayBuffer()",
};

/** A link to a block, by its CID. */
export class Link {
  constructor(cid) { this.cid = cid; }
}

/** DAG-JSON from a mirror's storage. Its integers beyond 2^53 are marked as such, so a `number` of that size is a float, and stays one. */
export class StoredJson {
  // An `Author` from another copy of this package does not know the class, but calls an own `toJSON`.
  constructor(json) { this.toJSON = () => fromJson(json); }
}

// These checks avoid `instanceof`, which fails for values from another realm (an iframe, or a test runner's sandbox).
const tagOf = (value) => Object.prototype.toString.call(value).slice(8, -1);

/**
 * Whether `value` is a plain object or a class instance with public fields. An instance without any
 * may have private state, which cannot be stored.
 */
function isRecord(value) {
  const tag = tagOf(value), parent = Object.getPrototypeOf(value);
  if (typeof value !== "object" || ArrayBuffer.isView(value) || tag in REMEDIES || OPAQUE.includes(tag)) return false;
  if (Object.keys(value).length > 0) return true;
  return parent === null || (Object.getPrototypeOf(parent) === null && Object.keys(parent).length === 0);
}

const warned = new Set();

/** Prints a warning, once for each `remedy`. */
export function warn(problem, remedy) {
  if (!warned.has(remedy)) console.warn(`ptwop: ${problem}. ${remedy}.`);
  warned.add(remedy);
}

const nameOf = (path) => path.join(".") || "The value";

function refuse(path, problem, remedy) {
  throw new TypeError(`${nameOf(path)} ${problem}: nothing was sent. ${remedy}.`);
}

function checkText(text, path) {
  if (LONE_SURROGATE.test(text)) refuse(path, "contains a lone surrogate, which UTF-8 cannot encode", "Do not cut a string inside a character");
  return text;
}

function checkNumber(number, path, rules) {
  if (Number.isNaN(number) || (!Number.isFinite(number) && !rules.allowsInfinity?.(path)))
    refuse(path, `is ${number}, which cannot be stored`, "Use null or a string");
  // A number beyond the range of 64-bit integers is unambiguous: it is a float.
  if (rules.keepsNumbers || Math.abs(number) < 2 ** 53 || Math.abs(number) > 2 ** 63) return number;
  const exact = BigInt(number);
  if (String(exact) !== String(number))
    refuse(path, `is a number that prints as ${number} but equals ${exact}`, "Use a BigInt, and read such integers with { bigint: true }");
  warn(`${nameOf(path)} is ${number}, an integer beyond 2^53 that may have been rounded`, "Use a BigInt");
  return exact;
}

function objectToJson(object, path, rules) {
  const isDagJson = Object.keys(object).length === 1 && typeof (object["/"]?.bytes ?? object["/"]) === "string";  // a link or bytes
  if (Object.hasOwn(object, "/") && !isDagJson) refuse(path, 'has the key "/", which is reserved', "Use a Link or a Uint8Array, or rename the key");
  if (Object.getOwnPropertySymbols(object).some((key) => Object.prototype.propertyIsEnumerable.call(object, key)))
    warn(`${nameOf(path)} has a symbol as a key, which is left out`, "Use string keys");
  const members = Object.entries(object).filter(([name, member]) => {
    if (typeof member !== "function") return member !== undefined;
    warn(`${nameOf([...path, name])} is a function, which is left out`, "Pass only data");
    return false;
  });
  return Object.fromEntries(members.map(([name, member]) => [checkText(name, path), toJsonAt(member, [...path, name], rules)]));
}

/**
 * Returns a checked copy of `value` in the form of DAG-JSON, for `stringify`. Throws a TypeError that names the `path` of what
 * cannot be stored. `rules.allowsInfinity(path)` says where infinity is accepted, and `rules.replace(value, path)` converts each
 * part first. A whole number beyond 2^53 becomes a BigInt, unless `rules.keepsNumbers` is set.
 */
export function toJsonAt(value, path, rules) {
  if (value instanceof StoredJson) rules = { ...rules, keepsNumbers: true };
  if (typeof value?.toJSON === "function" && Object.hasOwn(value, "toJSON")) value = value.toJSON();
  if (rules.replace) value = rules.replace(value, path);
  if (value === undefined && typeof path.at(-1) === "number") {
    warn(`${nameOf(path)} is undefined, and is stored as null`, "Use null in arrays");
    return null;
  }
  if (value === null || typeof value === "boolean") return value;
  if (typeof value === "string") return checkText(value, path);
  if (typeof value === "number") return checkNumber(value, path, rules);
  if (typeof value === "bigint")
    return BigInt.asIntN(64, value) === value ? value : refuse(path, "does not fit into a signed 64-bit integer", "Use a string");
  if (value === undefined) refuse(path, "is undefined", "Use null");
  const tag = tagOf(value), isBytes = tag === "Uint8Array" || tag === "ArrayBuffer";
  if (path.length + (isBytes ? 1 : 0) > DEPTH_MAX) refuse(path.slice(0, 4), `is circular or more than ${DEPTH_MAX} levels deep`, "Flatten it");
  if (isBytes) return { "/": { bytes: toBase64(new Uint8Array(value)) } };
  if (value instanceof Link)
    return typeof value.cid === "string" ? { "/": checkText(value.cid, path) } : refuse(path, "is a Link without a CID string", "Use new Link(String(cid))");
  if (Array.isArray(value)) return Array.from(value, (item, index) => toJsonAt(item, [...path, index], rules));
  if (isRecord(value)) return objectToJson(value, path, rules);
  const remedy = ArrayBuffer.isView(value) ? "Use an array of numbers, or a Uint8Array of its bytes" : REMEDIES[tag] ?? "Convert it to a plain object, an array or a string";
  return refuse(path, `is of type ${value.constructor?.name || tag}, which cannot be stored`, remedy);
}

export const toJson = (value) => toJsonAt(value, [], { keepsNumbers: true });

/** JSON.stringify for the result of `toJsonAt`, exact for every number. */
export function stringify(json) {
  if (typeof json === "bigint") return String(json);
  if (typeof json === "number") {
    if (!Number.isFinite(json)) return json > 0 ? "9e999" : "-9e999";
    if (Object.is(json, -0)) return "-0.0";
    return Math.abs(json) > Number.MAX_SAFE_INTEGER ? json.toExponential() : String(json);
  }
  if (Array.isArray(json)) return `[${json.map(stringify).join(",")}]`;
  if (json === null || typeof json !== "object") return JSON.stringify(json);
  return `{${Object.entries(json).map(([name, member]) => `${JSON.stringify(name)}:${stringify(member)}`).join(",")}}`;
}

/** JSON.parse that keeps the digits of an integer beyond 2^53, under the reserved key "/", for `fromJson`. */
export function parse(text) {
  const isLong = (token) => /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token));
  return JSON.parse(!/\d{16}/.test(text) ? text : text.replace(STRING_OR_NUMBER, (token) => (isLong(token) ? `{"/":{"integer":"${token}"}}` : token)));
}

/** Converts the result of `parse` to JavaScript values. `longInteger(digits)` converts an integer beyond 2^53. */
export function fromJson(json, longInteger = BigInt) {
  if (Array.isArray(json)) return json.map((item) => fromJson(item, longInteger));
  if (json === null || typeof json !== "object") return json;
  const members = Object.entries(json);
  if (members.length === 1 && members[0][0] === "/") {
    const content = members[0][1];
    if (typeof content === "string") return new Link(content);
    if (typeof content?.bytes === "string") return fromBase64(content.bytes);
    if (typeof content?.integer === "string") return longInteger(content.integer);
  }
  return Object.fromEntries(members.map(([name, member]) => [name, fromJson(member, longInteger)]));
}
