// Which keys and writes a mirror holds, and in which order it lists them.
import { fromBase64Url } from "./bases.js";
import { utf8 } from "./cbor.js";

const asText = (bytes) => String.fromCharCode(...bytes);

/** The part of an author's key after `~DID/`. Admins' keys have none. */
const pathOf = (key) => (key[0] === "~" ? key.slice(key.indexOf("/") + 1) : undefined);

export const covers = ({ prefix = "", path }, key) =>
  key.startsWith(prefix) && (path === undefined || Boolean(pathOf(key)?.startsWith(path)));

/**
 * Whether a mirror lists and sends a write. An author's writes from version 0.5 or earlier are not `scoped`,
 * and any of that author's mirrors sends them.
 */
export const inScope = ({ prefix, author, user }, { key, scoped }) => Boolean(user || key.startsWith(prefix) || (author && !scoped));

const pathRank = (key) => `${asText(utf8(pathOf(key)))}\0\0${key}`;
const logRank = (id) => (/^([\w-]{4})+$/.test(id) ? asText(fromBase64Url(id)) : id);

/** Sorts the keys of a channel of `type`. Paths and log entries get the daemon's order. */
export function sorted(keys, { path, reverse }, type) {
  const rank = path !== undefined ? pathRank : type === "log" && logRank;
  const ascending = !rank ? keys.sort()
    : keys.map((key) => [rank(key), key]).sort(([a], [b]) => (a < b ? -1 : 1)).map(([, key]) => key);
  return reverse ? ascending.reverse() : ascending;
}
