// Sends a queued write to a `kv` or `doc` channel, only over the value that it was based on. Such a write has these fields:
//
// base     The fingerprint of that value, or null for any value.
// version  The key's version, stored before the write is sent. From then on it may have arrived.
import { toBase64 } from "./bases.js";
import { encode } from "./cbor.js";
import { invalidRequest } from "./errors.js";
import { amend } from "./outbox.js";

const SENT = { state: "sent" }, CONFLICT = { state: "conflict" };

/** Equal values have equal fingerprints; "" stands for no value. */
export const fingerprint = (json) => (json === undefined ? "" : toBase64(encode(json)));

/** Resolves with the outcome for `settle`, or with nothing if the write has left the queue. */
export async function sendConditional(store, gateway, write) {
  const { type } = gateway.channel, { key, json, ttl_ms, request } = write, repeated = write.version !== undefined;
  if (type !== "kv" && type !== "doc") throw invalidRequest(`This mirror of a channel of type ${type} is read-only: nothing was sent.`);
  const call = (verb, params) => gateway.call(`${type}.${verb}`, { [type === "doc" ? "id" : "key"]: key, ...params });
  const read = () => call("get").catch((error) => (error.kind === "not_found" ? { version: 0 } : Promise.reject(error)));
  if (!repeated) {
    const { value, version } = await read();
    if (!version && json === undefined) return SENT;
    if (write.base !== null && fingerprint(value) !== write.base) return CONFLICT;
    write = await store.write((stores) => amend(stores, write, (stored) => ({ version: stored.version ?? version })), "strict");
    if (!write) return undefined;
  }
  try {
    const if_version = write.version;
    await (json === undefined ? call("del", { if_version }) : call("put", { value: json, ttl_ms, request, if_version }));
    return SENT;
  } catch (error) {
    if (error.kind !== "other_version") throw error;
    // A deletion has no idempotency key, and a put's is remembered only for a day.
    return (repeated || json === undefined) && fingerprint((await read()).value) === fingerprint(json) ? SENT : CONFLICT;
  }
}
