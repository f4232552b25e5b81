// JSON Merge Patch (RFC 7396) on the DAG-JSON form of values.js, with the results of `doc.patch`.

/** Links, bytes and long integers are single values, although they have the form of an object. */
export const isObject = (json) => typeof json === "object" && json !== null && !Array.isArray(json) && !Object.hasOwn(json, "/");

export function applyPatch(json, patch) {
  if (!isObject(patch)) return patch;
  const members = new Map(isObject(json) ? Object.entries(json) : []);
  for (const [name, change] of Object.entries(patch)) {
    if (change === null) members.delete(name);
    else members.set(name, applyPatch(members.get(name), change));
  }
  return Object.fromEntries(members);
}

/** One patch with the effect of `first` and then `second`. Undefined if there is none: a patch cannot replace an object by another. */
export function combine(first, second) {
  if (!isObject(second)) return second;
  if (!isObject(first)) return undefined;
  const members = new Map(Object.entries(first));
  for (const [name, change] of Object.entries(second)) members.set(name, members.has(name) ? combine(members.get(name), change) : change);
  return [...members.values()].includes(undefined) ? undefined : Object.fromEntries(members);
}
