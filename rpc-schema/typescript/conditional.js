// Sends a queued put or deletion to a `kv` or `doc` channel, only over the value that it was based on. It has these fields:
//
// base     The fingerprint of that value, or null for any value.
// version  The key's version, stored before the write is sent. From then on it may have arrived.
import { toBase64 } from "./bases.js";
import { encode } from "./cbor.js";
import { invalidRequest } from "./errors.js";
import { amend } from "./outbox.js";
import { StoredJson } from "./values.js";

const SENT = { state: "sent" }, CONFLICT = { state: "conflict" };

/** Equal values have equal fingerprints; "" stands for no value. */
export const fingerprint = (json) => (json === undefined ? "" : toBase64(encode(json)));

export const isSame = (a, b) => fingerprint(a) === fingerprint(b);

export const callOn = (gateway, key, verb, params) =>
  (gateway.channel.type === "doc" ? gateway.call(`doc.${verb}`, { id: key, ...params }) : gateway.call(`kv.${verb}`, { key, ...params }));

/** Resolves with the result of `get`. A missing key has the version 0. */
export const readValue = (gateway, key) =>
  callOn(gateway, key, "get").catch((error) => (error.kind === "not_found" ? { version: 0 } : Promise.reject(error)));

/** Resolves with the outcome for `settle` and `keepReceipt`, or with nothing if the write has left the queue. */
export async function sendConditional(store, gateway, write) {
  const { type } = gateway.channel, { key, json, ttl_ms, request } = write, repeated = write.version !== undefined;
  if (type !== "kv" && type !== "doc") throw invalidRequest(`This mirror of a channel of type ${type} is read-only: nothing was sent.`);
  const accepted = ({ at } = {}) => ({ ...SENT, at, accepted_ms: gateway.now() });
  const send = (verb, params) => callOn(gateway, key, verb, params).then(accepted);
  if (!repeated) {
    const { value, version } = await readValue(gateway, key);
    if (!version && json === undefined) return SENT;
    if (write.base !== null && fingerprint(value) !== write.base) return CONFLICT;
    write = await store.write((stores) => amend(stores, write, (stored) => ({ version: stored.version ?? version })), "strict");
    if (!write) return undefined;
  }
  try {
    const if_version = write.version;
    return await (json === undefined ? send("del", { if_version }) : send("put", { value: new StoredJson(json), ttl_ms, request, if_version }));
  } catch (error) {
    if (error.kind !== "other_version") throw error;
    // A deletion has no idempotency key, and a put's is remembered only for a day.
    return (repeated || json === undefined) && fingerprint((await readValue(gateway, key)).value) === fingerprint(json) ? accepted() : CONFLICT;
  }
}
