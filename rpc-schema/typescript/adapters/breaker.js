// A circuit breaker for cache reads, which must not wait long for a daemon that is down.
import { Disconnected } from "../index.js";

/** @import { Client } from "../index.js" */

const READ_MS = 5000, PROBE_WAIT_MS = 100;

/** @param {any} error */
const isOutage = (error) => error instanceof Disconnected || ["starting", "shutting_down"].includes(error.kind);

/**
 * Calls a `kv` method without waiting for the channel's first sync.
 * @param {any} client @param {string} method @param {object} params @param {object} [options] @returns {Promise<any>}
 */
export async function callStale(client, method, params, options) {
  try {
    return await client.call(method, { ...params, stale: true }, options);
  } catch (/** @type {any} */ error) {
    // Release 0.7.0 refuses the parameter, and never waits.
    if (error.kind !== "invalid_params" || !error.message.includes('"stale"')) throw error;
    return client.call(method, params, options);
  }
}

/** @type {WeakMap<Client, Breaker>} */
const breakers = new WeakMap();

/** After a read has waited READ_MS for the daemon, reads reject with `Disconnected` at once, until the daemon responds to a probe. */
export class Breaker {
  /** @type {any} Its third argument of `call` is not public. */
  #client;
  /** @type {unknown} the failure that began the current outage */
  #outage;
  /** @type {Promise<void> | undefined} resolves once reads have waited long enough for the running probe */
  #probeWait;

  /** @param {Client} client */
  constructor(client) { this.#client = client; }

  /** Returns the breaker that all stores of `client` share. @param {Client} client */
  static of(client) {
    if (!breakers.has(client)) breakers.set(client, new Breaker(client));
    return /** @type {Breaker} */ (breakers.get(client));
  }

  /** @param {string} method @param {{ channel: string } & Record<string, unknown>} params @returns {Promise<any>} */
  async read(method, params) {
    if (this.#outage) await (this.#probeWait ??= this.#probe(params.channel));
    const result = this.#outage ? undefined : await this.#attempt(method, params, false);
    if (result) return result;
    // @ts-expect-error The constructor is not public.
    throw new Disconnected("The cache cannot be read until its daemon responds again", false, { cause: this.#outage });
  }

  /** Call it when the daemon has responded to another request. */
  reset() { this.#outage = undefined; }

  /**
   * A daemon that hangs takes all of READ_MS to fail, so reads wait only for the start of a probe.
   * @param {string} channel @returns {Promise<void>}
   */
  #probe(channel) {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, PROBE_WAIT_MS);
      this.#attempt("kv.get_many", { channel, keys: ["keyv/probe"] }, true).catch(() => {}).then(() => {
        this.#probeWait = undefined;
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /** Returns undefined if the daemon is unavailable. @param {string} method @param {object} params @param {boolean} once */
  async #attempt(method, params, once) {
    const limit = new AbortController(), timer = setTimeout(() => limit.abort(new Error(`No response within ${READ_MS} ms`)), READ_MS);
    try {
      // Keyv reports a failed read by its `error` event.
      const result = await callStale(this.#client, method, params, { signal: limit.signal, once, quiet: true });
      this.reset();
      return result;
    } catch (error) {
      this.#outage = limit.signal.aborted || isOutage(error) ? error : undefined;
      if (!this.#outage) throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}
