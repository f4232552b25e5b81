// JSON Merge Patch (RFC 7396) on the DAG-JSON form of values.js, with the results of `doc.patch`.

/** Links, bytes and long integers are single values, although they have the form of an object. */
export const isObject = (json) => typeof json === "object" && json !== null && !Array.isArray(json) && !Object.hasOwn(json, "/");

export const memberOf = (json, name) => (isObject(json) && Object.hasOwn(json, name) ? json[name] : undefined);

export function applyPatch(json, patch) {
  if (!isObject(patch)) return patch;
  const members = new Map(isObject(json) ? Object.entries(json) : []);
  for (const [name, change] of Object.entries(patch)) {
    if (change === null) members.delete(name);
    else members.set(name, applyPatch(members.get(name), change));
  }
  return Object.fromEntries(members);
}

/** Returns `json` with the fields that `patch` sets as they were in `before`. */
export function undoPatch(json, patch, before) {
  if (!isObject(patch) || !isObject(json)) return before;
  const members = new Map(Object.entries(json));
  for (const [name, change] of Object.entries(patch)) members.set(name, undoPatch(members.get(name), change, memberOf(before, name)));
  const present = [...members].filter(([, value]) => value !== undefined);
  return present.length || isObject(before) ? Object.fromEntries(present) : before;
}

/** Whether two patches change a common field. Anything but an object changes all fields. */
export const overlap = (a, b) =>
  !isObject(a) || !isObject(b) || Object.keys(a).some((name) => Object.hasOwn(b, name) && overlap(a[name], b[name]));

/** One patch with the effect of `first` and then `second`. Undefined if there is none: a patch cannot replace an object by another. */
export function combine(first, second) {
  if (!isObject(second)) return second;
  if (!isObject(first)) return undefined;
  const members = new Map(Object.entries(first));
  for (const [name, change] of Object.entries(second)) members.set(name, members.has(name) ? combine(members.get(name), change) : change);
  return [...members.values()].includes(undefined) ? undefined : Object.fromEntries(members);
}
