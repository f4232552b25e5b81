// The life of a write. Each function runs inside one transaction, so any number of tabs can call them at once.
//
// A write is {id, request, state, key, json, patch, ttl_ms, private, public, scoped, tokenless} and a `Copy.stamp`; a deletion has no `json`.
// With a `patch`, `json` is the document as the tab then showed it. A tab of version 0.5 or earlier sends that as a conditional put.
// `request` names it for good. It gets a new `id` with each `state`:
//
// queued    To be sent, unless it is still `unmerged`. `first` is the oldest id of it and the queued writes that it has replaced.
// sent      Accepted by `gateway`, and shown until the copies have caught up.
// rejected  Refused or lost, with `error`. Kept until the app discards it, or puts or deletes the key. A lost one expires at `until_ms`.
// conflict  Lost to another write. Kept until the app discards it.
//
// `after` is the write that the tab showed for the key; a patch has none. private.js, unnamed.js, relay.js, conditional.js,
// unseen.js and order.js describe their own fields.
import { fromBase64 } from "./bases.js";
import { randomId } from "./caller.js";
import { Reader } from "./cbor.js";
import { plainError } from "./errors.js";
import { buildsOn, conflictsUnder, isInOrder, originOf } from "./order.js";
import { combine, undoPatch } from "./patch.js";
import { inheritsPrivacy } from "./private.js";
import { covers } from "./selection.js";
import { resultOf } from "./storage.js";

const SIGNED_TIMES_MAX = 20;
const SEEN_MAX = 20;
const SENT_IDS_MAX = 200;  // How long a sent write waits for a copy that no tab has open.

export const isQueued = ({ state }) => state === "queued";
export const isUnmerged = (write) => isQueued(write) && write.unmerged;
export const isFailed = ({ state }) => state === "rejected" || state === "conflict";

export const ofKey = ({ writes }, key) => resultOf(writes.index("key").getAll(key));
const add = (store, { id: _id, ...item }) => resultOf(store.add(item));

export const report = ({ reports }, event) => add(reports, { request: randomId(), ...event });

/** The stored form of `write`, if it is still queued. */
export const find = async (stores, { key, request }) =>
  (await ofKey(stores, key)).find((one) => one.request === request && isQueued(one));

/** Adds the fields `change(stored)` to a write. Resolves with the result, if the write is still queued. */
export async function amend(stores, write, change) {
  const stored = await find(stores, write);
  if (stored) stores.writes.put(Object.assign(stored, change(stored)));
  return stored;
}

/** Queues a patch. It absorbs the key's last queued write, if that is a patch that cannot have arrived, and both have `seen`. */
async function enqueuePatch(stores, write) {
  const last = (await ofKey(stores, write.key)).findLast(isQueued);
  const canJoin = ({ seen, version }) => seen && version === undefined;
  const patch = last?.patch && canJoin(last) && canJoin(write) && combine(last.patch, write.patch);
  if (!patch) return add(stores.writes, write);
  stores.writes.delete(last.id);
  // The earlier patch has hidden all later changes of its fields.
  const seen = last.seen.map((before) => undoPatch(write.seen[0], last.patch, before));
  return add(stores.writes, { ...write, patch, seen, base: last.base, known: last.known, origin: last.origin, first: last.first ?? last.id });
}

/**
 * Passes privacy on to the signed `write` from the key's stored `writes`, or else from the author's record `own`.
 * The tab may not have shown these, and the gateway may never get them.
 */
function inheritPrivacy(write, writes, own) {
  if (!inheritsPrivacy(write)) return;
  const last = writes.findLast(isQueued);
  const replacesPrivate = writes.some((one) => one.private && (isQueued(one) || one.state === "rejected"));
  if (last?.public && write.after === last.request) write.public = true;
  else if (replacesPrivate || (own?.private && own.time_ms >= write.seen_ms)) write.private = true;
}

/**
 * Queues a write in place of the key's queued ones. Only a new write, which is `unmerged`, also replaces the rejected ones.
 * An `adopted` write may be older than the author's latest record.
 */
async function enqueue(stores, { unmerged, ...write }, { adopted } = {}) {
  if (write.patch) return enqueuePatch(stores, write);
  const signed = write.base === undefined, writes = await ofKey(stores, write.key);
  if (signed) {
    const own = await resultOf(stores.own.get(write.key));
    if (!adopted) write.floor_ms = Math.max(write.floor_ms, own?.time_ms ?? 0);
    if (write.after && own?.request === write.after) write.seen_ms = own.time_ms;
    if (!write.record) inheritPrivacy(write, writes, own);
  }
  for (const earlier of writes.reverse()) {
    const follows = write.after === earlier.request;
    // A conditional write that may have arrived must be resolved, because the next one depends on it. So must a patch.
    const replaces = isQueued(earlier) ? signed || (follows && earlier.version === undefined && !earlier.patch)
      : unmerged && earlier.state === "rejected";
    if (signed) {
      write.floor_ms = Math.max(write.floor_ms, earlier.floor_ms);
      if (follows) write.seen_ms = Math.max(write.seen_ms, earlier.seen_ms);
      if (follows || replaces) write.signed = [...earlier.signed ?? [], ...write.signed ?? []].slice(-SIGNED_TIMES_MAX);
    }
    if (!replaces) continue;
    if (follows) Object.assign(write, { base: earlier.base, after: earlier.after });
    if (isQueued(earlier)) write.first = earlier.first ?? earlier.id;
    stores.writes.delete(earlier.id);
  }
  await add(stores.writes, write);
}

/** Lets the `unmerged` writes to the keys of `writes` replace the earlier ones. */
export async function merge(stores, writes) {
  for (const key of new Set(writes.map((write) => write.key))) {
    const added = (await ofKey(stores, key)).filter(isUnmerged);
    for (const { id } of added) stores.writes.delete(id);
    for (const write of added) await enqueue(stores, { ...write, first: write.id });
  }
}

/** Bases the write that follows `gone` on the value that `gone` was based on. */
async function bypass(stores, gone) {
  for (const next of await ofKey(stores, gone.key))
    if (next.after === gone.request) stores.writes.put({ ...next, base: gone.base, after: gone.after });
}

/** The documents that a write to a `doc` channel was made over. */
export const seenBy = ({ seen, base }) => seen ?? [base ? new Reader(fromBase64(base)).item() : undefined];

/** Adds the documents that `write` was made over to what the patches that are queued after it have seen. */
async function addSeen(stores, write) {
  for (const next of await ofKey(stores, write.key))
    if (isQueued(next) && next.patch && next.id > write.id)
      stores.writes.put({ ...next, seen: [...seenBy(next), ...seenBy(write)].slice(0, SEEN_MAX) });
}

/** Keeps a write that is not queued, and reports it if it has failed. Resolves with its id. */
export async function addSettled(stores, write) {
  const { state, request, key, json, patch, error, scoped } = write, id = await add(stores.writes, write);
  // A conflict is reported once the copy shows the winner.
  const synced = state === "conflict" ? id : 0;
  if (isFailed(write)) await report(stores, { type: state, about: request, key, json, patch, private: write.private, error, scoped, synced });
  return id;
}

/** Deletes a failed write, and its report if no subscriber has received that. */
export async function withdraw({ writes, reports }, write) {
  writes.delete(write.id);
  for (const { id, about } of await resultOf(reports.getAll())) if (about === write.request) reports.delete(id);
}

/** Gives a queued write the `state` and the other fields of `outcome`. Resolves with its new id, if it was still queued. */
export async function settle(stores, write, outcome) {
  const stored = await find(stores, write), sent = outcome.state === "sent";
  const writes = await ofKey(stores, write.key);
  let moved = false;
  for (const other of sent ? writes : []) {
    if (stored && isFailed(other) && buildsOn(stored, other)) stores.writes.put({ ...other, overtaken: true });
    if (stored && !stored.patch && other.state === "sent") stores.writes.delete(other.id);
    // The write was replaced on its way. A `flush` that waits for it need not wait for its successor.
    // The writes after the successor move too, to keep their order.
    if (!stored && isQueued(other) && (moved ||= other.first <= write.id)) {
      stores.writes.delete(other.id);
      await add(stores.writes, { ...other, first: Math.max(other.first ?? other.id, write.id + 1) });
    }
  }
  if (!stored) return undefined;
  stores.writes.delete(stored.id);
  if (outcome.state === "rejected") await bypass(stores, stored);
  if (outcome.state === "conflict") stored.behind = conflictsUnder(stored, writes).map(originOf);
  if (!sent) await addSeen(stores, stored);
  return addSettled(stores, { ...stored, record: undefined, ...outcome });
}

/** Resolves with whether the write was still queued or failed. */
export async function discard(stores, { key, request }) {
  await merge(stores, [{ key }]);  // Otherwise a draft that the write replaces would be sent.
  const stored = (await ofKey(stores, key)).find((one) => one.request === request && one.state !== "sent");
  if (!stored) return false;
  stores.writes.delete(stored.id);
  await bypass(stores, stored);
  if (isQueued(stored)) await addSeen(stores, stored);
  return true;
}

/** Queues `write` in place of `failed`, unless that is gone or out of order, or the key has a queued write. Resolves with whether it did. */
export async function requeue(stores, failed, write) {
  const writes = await ofKey(stores, write.key), stored = writes.find(({ request }) => request === failed.request);
  if (!stored || writes.some(isQueued) || !isInOrder(stored, writes) || !await discard(stores, stored)) return false;
  await enqueue(stores, { ...write, origin: originOf(stored) });
  return true;
}

/** Deletes those of the `sent` writes that no copy needs any more. `meta` is of the copy that has just caught up. */
export async function prune({ copies, writes }, sent, meta) {
  const all = sent.length ? await resultOf(copies.getAll()) : [];
  for (const { id, key } of sent)
    if (all.every((one) => one.synced >= id || !covers(one, key)) || (covers(meta, key) && id < meta.synced - SENT_IDS_MAX))
      writes.delete(id);
}

/** Takes over the writes and reports of the database `source`, each only once. The error `doubt` rejects queued ones. */
export async function adopt(stores, source, writes, reports, doubt) {
  const taken = new Set(await resultOf(stores.marks.get(source))), isNew = ({ request }) => !taken.has(request) && taken.add(request);
  const ours = new Set(writes.map(({ request }) => request));
  for (const write of writes.filter(isNew)) {
    if (!isQueued(write)) await add(stores.writes, write);
    else if (doubt) await addSettled(stores, { ...write, state: "rejected", error: plainError(doubt) });
    else if ((await ofKey(stores, write.key)).every(({ request }) => ours.has(request)))
      await enqueue(stores, { ...write, first: 0 }, { adopted: true });
    else await addSettled(stores, { ...write, state: "conflict" });
  }
  for (const event of reports.filter(isNew)) await report(stores, { ...event, synced: 0 });
  stores.marks.put([...taken], source);
}
