// Sends a queued patch, unless it would overwrite something that its author had not seen, or builds on a conflict.
// A patch has these fields:
//
// seen      The documents whose fields count as seen; the first is the one that the tab showed. A missing document is undefined.
//           Version 0.6 recorded only `base`. After a conflict it is the daemon's document, for a retry by a mirror that lacks the key.
// version   Always 0, and only marks the patch as possibly arrived. With another number, a tab of version 0.5 or earlier
//           would overwrite the other fields.
// checked   The document's version at the last check. It is void if version 0.7 has set `replaced`, because that check failed.
//
// The patch is always sent on the condition that the version is still `checked`. A repeated request succeeds whatever the version.
// So `other_version` proves that the patch has not arrived, and success that it has overwritten nothing unseen.
import { callOn, isSame, readValue } from "./conditional.js";
import { invalidRequest } from "./errors.js";
import { conflictsUnder } from "./order.js";
import { amend, ofKey, seenBy } from "./outbox.js";
import { applyPatch, isObject, memberOf } from "./patch.js";
import { resultOf } from "./storage.js";
import { StoredJson } from "./values.js";

const ATTEMPTS_MAX = 4;  // Then the patch waits, so that a busy document cannot hold up other keys.
const NEVER_CHECKED = 1;  // Stands for a version that no document has.

/** Whether `patch` changes a part of `json` that none of the values `seen` has. */
function overwritesUnseen(patch, json, seen) {
  const inMember = (name, change) => overwritesUnseen(change, memberOf(json, name), seen.map((one) => memberOf(one, name)));
  if (!isObject(json)) return !isSame(json, patch === null ? undefined : patch) && !seen.some((one) => isSame(one, json));
  if (isObject(patch)) return Object.entries(patch).some(([name, change]) => inMember(name, change));
  return !seen.some(isObject) || Object.keys(json).some((name) => inMember(name, null));
}

/** Whether the patch `write` conflicts with the daemon's document `json`, or builds on a conflict. */
async function conflicts(store, write, json) {
  if (conflictsUnder(write, await store.read((stores) => ofKey(stores, write.key))).length) return true;
  // A tab may not have shown the patches that other tabs had sent.
  const { receipts = [] } = await store.read(({ own }) => resultOf(own.get(write.key))) ?? {}, seen = seenBy(write);
  const own = receipts.reduce((all, one) => (one.patch ? applyPatch(all, one.patch) : all), seen[0]);
  return overwritesUnseen(write.patch, json, [...seen, own]);
}

/** Resolves with the outcome for `settle` and `keepReceipt`, or with nothing if the write has left the queue. */
export async function sendPatch(store, gateway, write) {
  if (gateway.channel.type !== "doc") throw invalidRequest("Only a doc channel takes patches: nothing was sent. Use put().");
  const { key, patch, request } = write;
  for (let attempt = 1; ; attempt++) {
    if (attempt > 1 || write.version === undefined) {
      const { value, version } = await readValue(gateway, key);
      if (await conflicts(store, write, value)) return { state: "conflict", seen: [value] };
      write = await store.write((stores) => amend(stores, write, () => ({ version: 0, checked: version, replaced: undefined })), "strict");
      if (!write) return undefined;
    }
    try {
      const if_version = write.replaced ? NEVER_CHECKED : write.checked ?? NEVER_CHECKED;
      const { at } = await callOn(gateway, key, "patch", { patch: new StoredJson(patch), request, if_version });
      return { state: "sent", at, accepted_ms: gateway.now() };
    } catch (error) {
      if (error.kind !== "other_version" || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
