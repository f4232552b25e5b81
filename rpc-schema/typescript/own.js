// The author's latest record for each key, {key, record, request, time_ms, expires_ms, deleted, private, due, reported},
// kept in case a gateway loses it. `due` is the URL of a gateway that lacks the record.
import { randomId } from "./caller.js";
import { plainError } from "./errors.js";
import { addSettled } from "./outbox.js";
import { compareReceipts } from "./receipts.js";
import { readChange } from "./rows.js";
import { covers } from "./selection.js";
import { resultOf } from "./storage.js";

/** Keeps a signed write or row, unless a later one is kept. */
export async function keepOwn({ own }, { key, json, record, request, time_ms, expires_ms, private: encrypted }) {
  const kept = await resultOf(own.get(key));
  if (!kept || kept.time_ms < time_ms) own.put({ key, record, request, time_ms, expires_ms, deleted: json === undefined, private: encrypted });
  else if (request && kept.record === record) own.put({ ...kept, request });
}

/** Notes whether `gateway`, which shows `row` for `key`, lacks the author's record. */
export async function compareOwn({ own }, gateway, key, row) {
  const kept = await resultOf(own.get(key));
  if (!kept) return;
  // A deletion or an expired record matters only while the gateway shows an older value.
  const matters = row?.json !== undefined || !(kept.deleted || kept.expires_ms <= gateway.now());
  const due = matters && !(row?.time_ms >= kept.time_ms) ? gateway.url : undefined;
  if (due !== kept.due) own.put({ ...kept, due });
}

/** Notes that a record was sent to `gateway` again. Its first `refusal` becomes a rejected write. */
export async function settleOwn(store, gateway, author, { key, record }, refusal) {
  // A block hides the author's records, and is no sign that they are lost.
  const { row } = refusal && refusal.kind !== "blocked" ? await readChange(gateway, author, { key, record }) : {};
  await store.publish(async (stores) => {
    const kept = await resultOf(stores.own.get(key));
    if (kept?.record !== record || kept.due !== gateway.url) return;
    stores.own.put({ ...kept, due: undefined, reported: kept.reported || Boolean(row) });
    if (!row || kept.reported) return;
    const ttl_ms = row.expires_ms && Math.max(row.expires_ms - row.time_ms, 1);
    await addSettled(stores, { ...row, request: randomId(), state: "rejected", error: plainError(refusal), floor_ms: row.time_ms, ttl_ms, scoped: true });
  });
}

/** Compares all the author's records, or all receipts, in the copy's selection. With `ask`, the copy cannot tell what `gateway` shows. */
export async function auditOwn(store, gateway, author, ask) {
  const { copy } = store, { meta } = copy, rows = ask ? new Map() : copy.rows;
  const keys = (await store.read(({ own }) => resultOf(own.getAllKeys()))).filter((key) => covers(meta, key));
  const mine = ask ? author.prefix + (meta.path ?? "") : "", prefix = meta.prefix.startsWith(mine) ? meta.prefix : mine;
  // A record that is not found is sent again, which takes one request. So more pages than keys would save nothing.
  for (let page = { more: ask }, left = keys.length; page.more && left--;) {
    page = await gateway.call("channel.changes", { prefix, since: page.at, limit: 1000 });
    if (page.anew) rows.clear();
    for (const { key, value, time_ms } of page.changes) rows.set(key, { json: value, time_ms });
  }
  await store.publish(async (stores) => {
    if (await copy.commit(stores, { ...meta, audit: false }))
      await Promise.all(keys.map((key) => (author ? compareOwn : compareReceipts)(stores, gateway, key, rows.get(key))));
  });
}
