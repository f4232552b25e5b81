// One gateway of a mirror: its description of the channel, its clock, and calls to it.
import { pause } from "./caller.js";
import { Stopwatch } from "./clock.js";
import { invalidRequest } from "./errors.js";
import { ADDRESS, isTime } from "./record.js";

export const WRITABLE = ["owned", "kv", "doc"];
// Over HTTP/1.1, all tabs together get six connections to a host. Two stay free for other requests.
const LONG_POLLS_MAX = 4;
const SHORT_POLL_MS = 1000;
const CLOCK_ROUND_TRIP_MS = 2000;

/** How long to wait after `error`, which was the last of `failures` in a row. An operator can lift a limit early. */
export const backoff = (error, failures) =>
  Math.min(Math.max(Number(error.data?.retry_ms) || Math.min(125 * 2 ** failures, 10_000) * (1 + Math.random()), 100), 60_000);

export class Gateway {
  #caller;
  #signal;
  #described;
  #now_ms;
  #since;

  /** A mirror's gateways share `channel`, which is `{name, address, type}`. The first description completes it. */
  constructor({ url, caller }, channel, signal) {
    [this.url, this.channel, this.#caller, this.#signal] = [url, channel, caller, signal];
  }

  /** Must be awaited before the other methods. Sends a request only if the last description may be outdated. */
  describe() {
    if (this.jumped()) this.forget();
    return this.#described ??= this.#describe().catch((error) => {
      this.forget();
      throw error;
    });
  }

  forget() { this.#described = null; }

  /** The gateway's time. It may be too early if `jumped()`. */
  now() { return this.#now_ms + this.#since.least(); }

  jumped() { return this.#since?.jumped(); }

  call(method, params, signal = this.#signal) {
    return this.#caller.callOnce(method, { channel: this.channel.address ?? this.channel.name, ...params }, signal);
  }

  /** Reads the feed, and waits up to `wait_ms` for a change. `signal` makes the wait fail. */
  async poll(params, wait_ms, signal) {
    for (let slot = 0; wait_ms && slot < LONG_POLLS_MAX; slot++) {
      const page = await navigator.locks.request(`ptwop poll ${new URL(this.url).origin} ${slot}`, { ifAvailable: true },
                                                 (lock) => lock && this.call("channel.changes", { ...params, wait_ms }, signal));
      if (page) return page;
    }
    if (wait_ms) {
      await pause(SHORT_POLL_MS, signal);
      signal.throwIfAborted();
    }
    return this.call("channel.changes", { ...params, wait_ms: 0 });
  }

  async #describe(again = false) {
    const { channel, url } = this, trip = new Stopwatch();
    const { address, type, now_ms, features } = await this.call("gateway.describe");
    // The time in a late response is outdated, for example because the tab was suspended.
    if (!again && trip.most() > CLOCK_ROUND_TRIP_MS) return this.#describe(true);
    if (!ADDRESS.test(address) || address !== (channel.address ?? address) || !isTime(now_ms))
      throw invalidRequest(`${url} described another channel than ${channel.name}.`);
    // Without its features, a gateway that is behind could take the copy back in time unnoticed.
    if (!features) throw invalidRequest(`${url} is too old for this client. Upgrade its daemon.`);
    if (type !== (channel.type ?? type))
      throw invalidRequest(`${url} reports the channel's type as ${type}, but the mirror expects ${channel.type}.`);
    if (![...WRITABLE, "count", "log", "raft"].includes(type)) throw invalidRequest(`A channel of type ${type} cannot be mirrored.`);
    Object.assign(channel, { address, type });
    [this.#now_ms, this.#since] = [now_ms, new Stopwatch()];
  }
}
