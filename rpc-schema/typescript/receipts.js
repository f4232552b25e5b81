// Remembers the accepted writes to a `kv` or `doc` channel while they are in effect, and gives the app those that the daemon loses.
//
// A lost write is never sent again unasked. It would be a new write, and so would win over later ones that the daemon has
// yet to receive from other replicas. The store `own` has {key, json, expires_ms, receipts, failed, due, revision}:
//
// json, expires_ms  The latest known value that includes the writes.
// receipts          {id, at, accepted_ms, patch, fields, lost} for the last put or deletion, and for each later patch.
//                   `patch`, and the `fields` of a document's put, shrink to what nobody has overwritten.
// failed            The `request` of the rejected write that stands for the `lost` receipts.
// due               The URL of a gateway that must be asked whether it has the writes.
import { fromBase64Url } from "./bases.js";
import { randomId } from "./caller.js";
import { isSame, readValue } from "./conditional.js";
import { mirrorError, plainError } from "./errors.js";
import { addSettled, isQueued, ofKey, withdraw } from "./outbox.js";
import { applyPatch, combine, isObject, memberOf } from "./patch.js";
import { resultOf } from "./storage.js";

const save = ({ own }, kept) => (kept.receipts.length ? own.put({ ...kept, revision: randomId() }) : own.delete(kept.key));

const isInEffect = (kept, { patch }, json) => isSame(patch ? applyPatch(json, patch) : kept.json, json);

/** The part of `patch` that `json` shows, if any. */
function shownPart(patch, json) {
  if (!isObject(patch)) return isSame(patch, json ?? null) ? patch : undefined;
  if (!isObject(json)) return undefined;
  const all = Object.entries(patch).map(([name, change]) => [name, shownPart(change, memberOf(json, name))]);
  const shown = all.filter(([, change]) => change !== undefined);
  return shown.length || !all.length ? Object.fromEntries(shown) : undefined;
}

/** Returns `kept` without what other writes have replaced, given that the daemon has the writes and shows `json`. */
function follow(kept, { json, expires_ms }) {
  const receipts = kept.receipts.flatMap((receipt) => {
    if (receipt.lost) return receipt;
    const name = receipt.patch ? "patch" : "fields", part = receipt[name] && shownPart(receipt[name], json);
    return part || isInEffect(kept, receipt, json) ? { ...receipt, [name]: part } : [];
  });
  return { ...kept, receipts, due: undefined, ...(!kept.failed && { json, expires_ms }) };
}

/** Notes that `gateway` has accepted `write`, which now has the `id`. Without `accepted_ms`, nothing had to be written. */
export async function keepReceipt(stores, gateway, { key, json, patch, ttl_ms }, { id, at, accepted_ms }) {
  const kept = patch && await resultOf(stores.own.get(key)), fields = !patch && gateway.channel.type === "doc" ? json : undefined;
  const added = accepted_ms ? [{ id, at, accepted_ms, patch, fields }] : [];
  if (!kept) return save(stores, { key, json, expires_ms: ttl_ms && accepted_ms + ttl_ms, receipts: added });
  const earlier = kept.receipts.filter((one) => one.lost || !one.patch || !isSame(combine(one.patch, patch), patch));
  return save(stores, { ...kept, json: applyPatch(kept.json, patch), receipts: [...earlier, ...added] });
}

/**
 * Compares a key's receipts with the `row` that `gateway` shows. The feed has run without a reset since it passed the writes up to
 * the id `passed`, so only another write can have undone those.
 */
export async function compareReceipts(stores, gateway, key, row = {}, passed = 0) {
  const kept = await resultOf(stores.own.get(key));
  if (!kept) return;
  const certain = !kept.due && !kept.failed && kept.receipts.every((one) => one.id <= passed || isInEffect(kept, one, row.json));
  save(stores, certain ? follow(kept, row) : { ...kept, due: gateway.url });
}

/** Returns `[list, number]` of a position token: 16 bytes of list, a varint, and 8 bytes of tag. Any other text is a list of its own. */
function readPosition(at) {
  try {
    const bytes = fromBase64Url(at);
    if (bytes.length > 24) return [bytes.slice(0, 16).join(), bytes.slice(16, -8).reduceRight((sum, byte) => sum * 128 + byte % 128, 0)];
  } catch { /* The gateway judges it. */ }
  return [at, 0];
}

/**
 * Whether the daemon has applied a write. If its position is not known, only a later value counts as proof.
 * `unreached` has the lowest number of each list that the daemon has not reached. It lacks the higher ones too, and
 * would take a quarter of a second to confirm each.
 */
async function hasWrite(gateway, { at, accepted_ms }, shown, unreached) {
  if (!at) return shown.time_ms >= accepted_ms;
  const [list, number] = readPosition(at);
  if (number >= unreached.get(list)) return false;
  return gateway.call("channel.wait", { at, timeout_ms: 0 }).then(() => true, (error) => {
    if (error.kind === "not_reached") unreached.set(list, number);
    else if (error.kind !== "unreachable") throw error;
    return false;
  });
}

/** Keeps one rejected write that has the effect of all `lost` receipts. Resolves with its `request`. */
async function reportLoss(stores, { key, json, expires_ms }, lost) {
  const request = randomId(), patch = lost.map((one) => one.patch).reduce((all, one) => all && one && combine(all, one));
  const error = plainError(mirrorError("write_lost",
    "The daemon accepted this write but no longer has it, for example after a restore from a backup. Retry or discard it."));
  await addSettled(stores, { key, json, patch, request, error, state: "rejected", base: null, until_ms: expires_ms, scoped: true });
  return request;
}

/**
 * Asks `gateway` about the `due` entry `kept`. Reports the writes that it has lost, and withdraws the report if they come back.
 * Entries that were read together share the map `unreached`, which starts empty.
 */
export async function checkReceipts(store, gateway, kept, unreached) {
  const replaces = (write) => write.key === kept.key && isQueued(write) && !write.patch;
  if (store.writes.some(replaces)) return;  // Its outcome decides whether the receipts still matter.
  // The value is read first, so that a restore between the requests cannot look like an overwrite.
  const shown = await readValue(gateway, kept.key), missing = [];
  for (const one of kept.receipts) if (!await hasWrite(gateway, one, shown, unreached)) missing.push(one);
  await store.publish(async (stores) => {
    const writes = await ofKey(stores, kept.key), listed = writes.find(({ request }) => request === kept.failed);
    if ((await resultOf(stores.own.get(kept.key)))?.revision !== kept.revision || writes.some(replaces)) return;
    // The app has dealt with the write, or has a later value of its own. A patch is no whole value.
    const isObsolete = ({ id, lost }) => (lost && !listed) || writes.some((write) => write.state === "conflict" && !write.patch && write.id > id);
    const lost = kept.expires_ms <= gateway.now() ? [] : missing.filter((one) => !isObsolete(one) && !isInEffect(kept, one, shown.value));
    let failed = listed?.request;
    if (!lost.length || kept.receipts.some((one) => Boolean(one.lost) !== lost.includes(one))) {
      if (listed) await withdraw(stores, listed);
      failed = lost.length ? await reportLoss(stores, kept, lost) : undefined;
    }
    const receipts = kept.receipts.filter((one) => lost.includes(one) || !missing.includes(one)).map((one) => ({ ...one, lost: lost.includes(one) }));
    save(stores, follow({ ...kept, receipts, failed }, { json: shown.value, expires_ms: shown.expires_ms }));
  });
}
