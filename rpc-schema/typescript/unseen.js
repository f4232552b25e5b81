// Sends a queued patch, and finds out whether it overwrites something that its author had not seen. A patch has these fields:
//
// seen      The documents whose fields count as seen; the first is the one that the tab showed. A missing document is undefined.
//           Version 0.6 or earlier did not record this, so its patches are sent unchecked.
// version   Always 0, and only marks the patch as possibly arrived. With another number, a tab of version 0.5 or earlier
//           would overwrite the other fields.
// checked   The document's version at the last check, which was at `checked_ms`.
// replaced  The row with that version, if the patch overwrites an unseen part of it. It is reported once the patch is accepted.
//
// The patch is sent on the condition that the version is still `checked`. A repeated request succeeds whatever the version.
// So `other_version` proves that the patch has not arrived, and success that `replaced` is what it has overwritten.
import { callOn, isSame, readValue } from "./conditional.js";
import { invalidRequest, isRefusal } from "./errors.js";
import { amend } from "./outbox.js";
import { applyPatch, isObject, memberOf } from "./patch.js";
import { resultOf } from "./storage.js";

const CONDITIONAL_ATTEMPTS = 3;  // The next one has no condition, so that a busy document cannot hold up a patch.
const REQUEST_KEPT_MS = 86_400_000;  // How long the daemon recognizes a repeated request.
const NEVER_CHECKED = 1;  // Stands for a version that no document has.

/** Whether `patch` changes a part of `json` that none of the values `seen` has. */
function overwritesUnseen(patch, json, seen) {
  const inMember = (name, change) => overwritesUnseen(change, memberOf(json, name), seen.map((one) => memberOf(one, name)));
  if (!isObject(json)) return !isSame(json, patch === null ? undefined : patch) && !seen.some((one) => isSame(one, json));
  if (isObject(patch)) return Object.entries(patch).some(([name, change]) => inMember(name, change));
  return !seen.some(isObject) || Object.keys(json).some((name) => inMember(name, null));
}

/** Resolves with the fields `checked` and `replaced` for the daemon's present document. */
async function check(store, gateway, { key, patch, seen, replaced, checked_ms }) {
  // A document that cannot be read, for example because it is too large, can still be patched.
  const shown = await readValue(gateway, key).catch((error) => (isRefusal(error) ? undefined : Promise.reject(error)));
  if (!shown) return { checked: undefined, replaced: undefined };
  const { value: json, version: checked, writer, time_ms, expires_ms } = shown;
  // An earlier attempt has arrived, but the daemon has forgotten its request.
  if (gateway.now() - checked_ms > REQUEST_KEPT_MS && isSame(applyPatch(json, patch), json)) return { checked, replaced };
  // A tab may not have shown the patches that other tabs had sent.
  const { receipts = [] } = await store.read(({ own }) => resultOf(own.get(key))) ?? {};
  const own = receipts.reduce((all, one) => (one.patch ? applyPatch(all, one.patch) : all), seen[0]);
  const row = json === undefined ? { key, json: null, deleted: true } : { key, json, writer, time_ms, expires_ms };
  return { checked, checked_ms: gateway.now(), replaced: overwritesUnseen(patch, json, [...seen, own]) ? row : undefined };
}

/** Resolves with the outcome for `settle` and `keepReceipt`, or with nothing if the write has left the queue. */
export async function sendPatch(store, gateway, write) {
  if (gateway.channel.type !== "doc") throw invalidRequest("Only a doc channel takes patches: nothing was sent. Use put().");
  const { key, patch, request, seen } = write;
  let if_version = seen && (write.checked ?? NEVER_CHECKED);
  for (let attempt = 0; ; attempt++) {
    if (attempt || write.version === undefined) {
      const found = seen && await check(store, gateway, write);
      write = await store.write((stores) => amend(stores, write, () => ({ ...found, version: 0 })), "strict");
      if (!write) return undefined;
      if_version = attempt < CONDITIONAL_ATTEMPTS ? write.checked : undefined;
    }
    try {
      const { at } = await callOn(gateway, key, "patch", { patch, request, if_version });
      return { state: "sent", at, accepted_ms: gateway.now(), replaced: write.replaced };
    } catch (error) {
      if (error.kind !== "other_version" || if_version === undefined) throw error;
    }
  }
}
