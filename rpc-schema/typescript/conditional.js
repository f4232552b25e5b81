// Sends a mirror's queued writes to a `kv` or `doc` channel, each only over the value that it was based on.
import { toBase64 } from "./bases.js";
import { encode } from "./cbor.js";
import { isRefusal } from "./errors.js";

/** Equal values have equal fingerprints; "" stands for no value. */
export const fingerprint = (json) => (json === undefined ? "" : toBase64(encode(json)));

/** Resolves with the outcome: `{}`, `{conflict: true}` or `{error}`. Rejects if the write must be retried. */
export async function sendConditional(copy, gateway, write, signal) {
  const { address, type } = copy.meta, { key, json, ttl_ms, request } = write;
  const call = (verb, params) => gateway.caller.callOnce(`${type}.${verb}`, { channel: address, [type === "doc" ? "id" : "key"]: key, ...params }, signal);
  const read = () => call("get").catch((error) => (error.kind === "not_found" ? { version: 0 } : Promise.reject(error)));
  // A stored version means that an earlier attempt may have succeeded, so the same request is repeated.
  const repeated = write.version !== undefined;
  try {
    if (!repeated) {
      const { value, version } = await read();
      if (!version && json === undefined) return {};
      if (fingerprint(value) !== write.base) return { conflict: true };
      write.version = version;
      await copy.write(({ queue }) => queue.put(write), "strict");
    }
    await (json === undefined ? call("del", { if_version: write.version }) : call("put", { value: json, ttl_ms, request, if_version: write.version }));
    return {};
  } catch (error) {
    // A deletion has no idempotency key, and a put's is remembered only for a day.
    if (error.kind === "other_version") return { conflict: !((repeated || json === undefined) && fingerprint((await read()).value) === fingerprint(json)) };
    if (isRefusal(error)) return { error };
    throw error;
  }
}
