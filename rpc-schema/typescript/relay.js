// Signs a queued write to an `owned` channel, and relays it to one gateway. Such a write has these fields:
//
// floor_ms  It must be signed later than this.
// seen_ms   The time of the latest record that the app knows for the key.
// signed    The times with which it, and the writes that it replaced, were signed.
// record, time_ms, expires_ms   Stored before they are sent, so that a retry is a duplicate. `private` changes only with them.
import { believedTime, madeAt, OFFSET_MAX_MS, SKEW_MAX_MS } from "./clock.js";
import { fingerprint, readValue } from "./conditional.js";
import { amend, report } from "./outbox.js";
import { inheritsPrivacy, isEncryptedJson } from "./private.js";
import { readChange } from "./rows.js";
import { StoredJson } from "./values.js";

const ATTEMPTS_MAX = 4;

async function sign(gateway, write, author) {
  await gateway.describe();
  const { address } = gateway.channel, { key, json, ttl_ms, signed = [] } = write, now_ms = gateway.now();
  const made_ms = madeAt(write, now_ms), believed_ms = Math.min(made_ms, Date.now() + OFFSET_MAX_MS);
  // No gateway has accepted a record from beyond the skew.
  const earlier = [write.floor_ms, ...signed.filter((ms) => ms <= now_ms + SKEW_MAX_MS)];
  const time_ms = Math.max(believed_ms, Math.max(...earlier) + 1);
  const expires_ms = ttl_ms && Math.min(made_ms + ttl_ms, Number.MAX_SAFE_INTEGER);
  const value = new StoredJson(json), record = await (json === undefined ? author.signDeletion(address, key, { time_ms })
    : author.sign(address, key, write.private ? await author.encrypt(address, key, value) : value, { time_ms, expires_ms }));
  return { record, time_ms, expires_ms, private: write.private, signed: [...new Set([...signed, time_ms])], backdated: believed_ms < made_ms };
}

/** Gives `write` a new record, or the one that another tab has just stored. Resolves with whether the write is still queued. */
async function storeRecord(store, gateway, write, author, encrypted) {
  const fields = await sign(gateway, { ...write, private: write.private || encrypted }, author);
  const wins = (stored) => stored.record === write.record || (fields.private && !stored.private);
  const stored = await store.write((stores) => amend(stores, write, (one) => wins(one) && fields));
  Object.assign(write, stored);
  return Boolean(stored);
}

/** Whether `write` would replace a private value at `gateway`. The copy may lack that value, and the gateway must not get the plaintext. */
async function replacesPrivate(gateway, { key, seen_ms }) {
  const { value, time_ms } = await readValue(gateway, key);
  return isEncryptedJson(value) && time_ms >= seen_ms;
}

/** Resolves with the outcome for `settle`, or with nothing if the write has left the queue. Updates `write`. */
export async function sendSigned(store, gateway, write, author) {
  const { key, json } = write, corrected = write.backdated && gateway.now() <= Date.now() + OFFSET_MAX_MS;
  const encrypted = inheritsPrivacy(write) && await replacesPrivate(gateway, write);
  const needsRecord = !write.record || encrypted || corrected || write.time_ms > gateway.now() + SKEW_MAX_MS;
  if (needsRecord && !await storeRecord(store, gateway, write, author, encrypted)) return undefined;
  for (let attempt = 0, { seen_ms } = write; attempt < ATTEMPTS_MAX; attempt++) {
    // The status is "unseen" if the record would replace a value whose time is not `seen_ms`.
    const { status, time_ms, record } = await gateway.call("owned.relay", { record: write.record, seen_ms });
    if (status === "stored" || status === "duplicate") return { state: "sent", seen_ms: write.time_ms };
    if (status === "superseded") return { state: "conflict", floor_ms: believedTime(time_ms, gateway.now()) };
    const { row, error } = await readChange(gateway, author, { key, record });
    if (!row) throw error;
    if (row.private && row.time_ms >= write.seen_ms && inheritsPrivacy(write) && !await storeRecord(store, gateway, write, author, true)) return undefined;
    seen_ms = row.time_ms;
    if (write.signed.includes(seen_ms) || row.json === undefined || fingerprint(row.json) === fingerprint(json)) continue;
    // The report is stored first, because the gateway shows the record no more once it is replaced.
    const queued = await store.publish(async (stores) => {
      let isNew;
      const stored = await amend(stores, write, (one) => (isNew = seen_ms > one.seen_ms) && { seen_ms });
      if (isNew) await report(stores, { key, row });
      return stored;
    }, "strict");
    if (!queued) return undefined;
  }
  throw new Error(`Another device keeps changing ${key}. The write stays queued.`);
}
