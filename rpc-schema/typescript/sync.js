// The work of the tab that talks to the gateways: it chooses one, follows its feed, and runs the sender beside it.
import { pause } from "./caller.js";
import { Stopwatch } from "./clock.js";
import { deleteUnused } from "./copy.js";
import { mirrorError, plainError } from "./errors.js";
import { Feed } from "./feed.js";
import { backoff } from "./gateway.js";
import { auditOwn } from "./own.js";
import { Sender } from "./sender.js";
import { isHeld, release } from "./spare.js";

export const POLL_MS = 25_000;
const REVIEW_MS = 10_000;  // How often a mirror on a spare, or on a gateway that is behind, looks for a better one.
const CLEANUP_DELAY_MS = 10_000;  // Lets the page's other mirrors sync first.
const EMPTY_PAUSE_MS = 50;  // Slows the loop down if a gateway responds at once with nothing.

export class Sync {
  #store;
  #gateways;
  #options;
  #signal;
  #notify;
  #sender;
  #current;
  #liars = new Set();
  #wanted;
  #woken = new AbortController();
  #failures = 0;
  #state = { online: false };
  #sinceResponse = new Stopwatch();

  /** `notify(events)` is called whenever `link` may have changed. */
  constructor(store, gateways, options, signal, notify) {
    [this.#store, this.#gateways, this.#options, this.#signal, this.#notify] = [store, gateways, options, signal, notify];
    this.#current = gateways.find(({ url }) => url === store.copy.meta.gateway) ?? gateways[0];
    this.#wanted = options.limit;
    this.#sender = new Sender(store, options, signal, {
      gateways: () => this.#inTurn(), accepted: (gateway) => this.#liars.has(gateway) || this.#moveTo(gateway), changed: notify,
    });
    signal.addEventListener("abort", () => this.wake());
  }

  /** `{online, current, gateway, error, age_ms}`. If `current`, the copy was complete `age_ms` ago. */
  get link() {
    const error = this.#state.error ?? this.#sender.error;
    return { ...this.#state, error: error && plainError(error), age_ms: this.#sinceResponse.most() };
  }

  run() { return Promise.all([this.#sender.run(), this.#read(), this.#review(), this.#cleanUp()]); }

  /** Ends the current waits, because the writes have changed, or with `network` the connection or the clock. */
  wake({ network = false, feed = true } = {}) {
    if (feed) this.#woken.abort();
    this.#sender.wake(network);
  }

  /** Grows the window to `size` records. */
  want(size) {
    if (!(size > this.#wanted)) return;
    this.#wanted = size;
    this.#woken.abort();
  }

  #inTurn() {
    const at = this.#gateways.indexOf(this.#current);
    return [...this.#gateways.slice(at), ...this.#gateways.slice(0, at)];
  }

  #moveTo(gateway) {
    if (gateway !== this.#current) this.#woken.abort();
    this.#current = gateway;
  }

  async #read() {
    while (!this.#signal.aborted) {
      const gateway = this.#current;
      try {
        await this.#follow(gateway);
      } catch (error) {
        if (this.#signal.aborted) return;
        this.#state = { online: false, gateway: gateway.url, error };
        this.#notify();
        gateway.forget();
        if (gateway === this.#current && !error.kind?.startsWith?.("storage")) this.#current = this.#inTurn()[1] ?? gateway;
        this.#woken = new AbortController();
        if (++this.#failures % this.#gateways.length === 0) await pause(backoff(error, this.#failures), this.#woken.signal);
      }
    }
  }

  /** Follows `gateway` until it fails or another one is chosen. */
  async #follow(gateway) {
    const store = this.#store, feed = new Feed(store, gateway, this.#options, this.#notify);
    for (let wait_ms = 0; gateway === this.#current;) {
      this.#signal.throwIfAborted();
      const { signal } = this.#woken = new AbortController();
      await gateway.describe();
      const { complete, raced, empty } = await feed.pull(this.#wanted, wait_ms, signal).catch(async (error) => {
        if (wait_ms && signal.aborted) return { raced: true };
        if (error.kind !== "rate_limited" || backoff(error, 2) > POLL_MS) throw error;
        Object.assign(this.#state, { current: false, error });
        this.#notify();
        await pause(backoff(error, 2), this.#signal);
        return { raced: true };
      });
      if (store.error) throw store.error;
      const current = !await this.#leaveLiar(gateway, feed) && complete && await this.#tidy(gateway, feed);
      if (!raced) {
        if (current) this.#sender.wake(!this.#state.online);
        if (wait_ms) this.#failures = 0;
        this.#sinceResponse = new Stopwatch();
        this.#state = { online: this.#state.online || Boolean(current), current, gateway: gateway.url, error: this.#doubt(gateway, feed) };
      }
      this.#notify();
      if (empty && (wait_ms || !current)) await pause(EMPTY_PAUSE_MS, signal);
      wait_ms = !current ? 0 : isHeld(store.copy.meta) ? REVIEW_MS : POLL_MS;
    }
  }

  /** Does what is due once the copy has caught up. Resolves with whether the copy needs no reload. */
  async #tidy(gateway, feed) {
    const store = this.#store, { copy } = store, { author, limit } = this.#options;
    if (isHeld(copy.meta)) {
      const meta = await release(copy.meta, gateway, (at) => feed.probe(at));
      if (meta.ahead.length < copy.meta.ahead?.length) {
        await store.publish((stores) => copy.commit(stores, meta));
        return false;
      }
    } else if (copy.meta.stale) return false;
    if (copy.meta.audit) await auditOwn(store, gateway, author, author && (limit || isHeld(copy.meta)));
    return true;
  }

  #doubt(gateway, feed) {
    const { meta } = this.#store.copy;
    if (feed.forged) return mirrorError("gateway_forged", `${gateway.url} sent forged records, which are not shown.`);
    if (!isHeld(meta)) return undefined;
    return mirrorError("gateway_behind", `${gateway.url} lacks writes that ${meta.ahead[0].gateway} has shown. The mirror keeps them.`);
  }

  /** Each gateway is left only once for lying, so that two liars cause no endless reloads. */
  async #leaveLiar(gateway, { forged, withheld }) {
    if (!(forged || withheld) || this.#liars.has(gateway)) return false;
    const { copy } = this.#store, honest = this.#gateways.find((one) => one !== gateway && !this.#liars.has(one));
    // The liar's position would skip whatever it withheld.
    const distrust = forged ? { at: undefined, ahead: [] } : { stale: true };
    if (honest && !await this.#store.publish((stores) => copy.commit(stores, { ...copy.meta, ...distrust }))) return true;
    this.#liars.add(gateway);
    if (honest) this.#moveTo(honest);
    return Boolean(honest);
  }

  /** Uses the time of this copy's last sync, so that neither an outage nor a wrong clock makes the others look unused. */
  async #cleanUp() {
    await pause(CLEANUP_DELAY_MS, this.#signal);
    if (!this.#signal.aborted) await this.#store.write((stores) => deleteUnused(stores, this.#store.copy.meta.time_ms)).catch(() => {});
  }

  /** Returns to a gateway that comes earlier in the list, or moves to one that has what the current one lacks. */
  async #review() {
    while (this.#gateways.length > 1 && !this.#signal.aborted) {
      await pause(REVIEW_MS, this.#signal);
      const current = this.#current, { meta } = this.#store.copy, behind = this.#state.error?.kind === "gateway_behind";
      for (const [rank, other] of this.#gateways.entries()) {
        const earlier = rank < this.#gateways.indexOf(current);
        if (!this.#state.current || other === current || !(earlier || behind) || (this.#liars.has(other) && !behind)) continue;
        const probe = (at) => other.describe().then(() => new Feed(this.#store, other, this.#options).probe(at)).catch(() => null);
        const pages = await Promise.all([meta, ...(earlier ? [] : meta.ahead ?? [])].map(({ at }) => probe(at)));
        const better = pages.every((page) => page && (!page.behind || (earlier && (behind || page.changes?.length))));
        if (better && current === this.#current) this.#moveTo(other);
      }
    }
  }
}
