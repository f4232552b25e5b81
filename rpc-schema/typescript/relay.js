// Signs a mirror's queued writes to an `owned` channel, and finds a gateway that takes each record.
import { isRefusal } from "./errors.js";
import { isTime } from "./record.js";

export const SKEW_MAX_MS = 300_000;  // How far a signed time may be ahead of a daemon.
// A gateway's clock is believed only this far ahead, so that it cannot collect postdated records.
export const OFFSET_MAX_MS = 86_400_000;
const RATE_PATIENCE_MS = 10_000;  // A shorter wait is not worth reloading from another gateway.

/** How long to wait after `error`, which was the last of `failures` in a row. */
export const backoff = (error, failures) =>
  Math.min(Math.max(Number(error.data?.retry_ms) || Math.min(125 * 2 ** failures, 15_000) * (1 + Math.random()), 100), 3_600_000);

/** Signs `write` with the time at which it was made, by the gateway's clock, and stores the record with it. */
export async function sign(copy, author, write) {
  const { address, offset_ms } = copy.meta, made = Math.min(write.made_ms, Date.now());
  const time_ms = Math.max(made + Math.min(offset_ms, OFFSET_MAX_MS), write.seen_ms + 1);
  const expires_ms = write.ttl_ms && Math.min(made + offset_ms + write.ttl_ms, Number.MAX_SAFE_INTEGER);
  const record = await (write.json === undefined ? author.signDeletion(address, write.key, { time_ms })
    : author.sign(address, write.key, write.json, { time_ms, expires_ms }));
  Object.assign(write, { record, time_ms, expires_ms });
  await copy.write(({ queue }) => queue.put(write));
}

/**
 * Offers a record to `gateways` in turn, of which the first is the current one. Resolves with
 * `{gateway, status, time_ms}`, with `{error}` if the refusal is final, or with `{retry_at, cause}`.
 */
export async function relay(copy, gateways, record, signal) {
  let refusal, cause, retry_at = Infinity;
  for (const gateway of gateways) {
    if (!(gateway.wait?.until > performance.now())) {
      try {
        const { status, time_ms } = await gateway.caller.callOnce("owned.relay", { channel: copy.meta.address, record }, signal);
        gateway.wait = null;
        return { gateway, status, time_ms };
      } catch (error) {
        signal.throwIfAborted();
        if (error.kind === "blocked") return { error };
        if (isRefusal(error)) {
          refusal ??= error;
          continue;
        }
        const { since = performance.now(), failures = 0 } = gateway.wait ?? {};
        gateway.wait = { error, since, failures: failures + 1, until: performance.now() + backoff(error, failures) };
      }
    }
    const { error, since, until } = gateway.wait;
    cause ??= error;
    retry_at = Math.min(retry_at, until);
    if (gateway === gateways[0] && error.kind === "rate_limited" && until - since < RATE_PATIENCE_MS) break;
  }
  return cause ? { retry_at, cause } : { error: refusal };
}

/** Signs `write` if necessary, and relays it. A record that is ahead of the gateway's clock is signed again. */
export async function sendSigned(copy, author, gateways, write, signal) {
  if (!write.record || write.time_ms > copy.now() + SKEW_MAX_MS) await sign(copy, author, write);
  const outcome = await relay(copy, gateways, write.record, signal), error = gateways[0].wait?.error;
  if (outcome.cause && error?.kind === "future_time" && isTime(error.data.now_ms) && !error.applied) {
    error.applied = true;
    await copy.write(({ meta }) => meta.put({ ...copy.meta, offset_ms: error.data.now_ms - Date.now() }, 0));
    await copy.refresh();
  }
  return outcome;
}
