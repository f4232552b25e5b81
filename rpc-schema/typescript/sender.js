// Offers the queued writes, and the author's records that a gateway has lost, to the gateways until one takes them.
// Without an author, it asks the gateway about the accepted writes that may be lost.
import { pause } from "./caller.js";
import { sendConditional } from "./conditional.js";
import { Disconnected, isRefusal, plainError } from "./errors.js";
import { backoff } from "./gateway.js";
import { find, isQueued, isUnmerged, merge, settle } from "./outbox.js";
import { keepOwn, settleOwn } from "./own.js";
import { checkReceipts, keepReceipt } from "./receipts.js";
import { sendSigned } from "./relay.js";
import { inScope } from "./selection.js";
import { resultOf } from "./storage.js";
import { takeTurn } from "./tabs.js";
import { sendPatch } from "./unseen.js";

const IDLE_MS = 30_000, STORAGE_RETRY_MS = 5000;
const RESEND_PAUSE_MS = 10_000;  // Between two deliveries of one record to one gateway.
const CHECKS_IN_A_ROW = 50;  // New writes wait for the receipts of at most this many keys.
const RATE_PATIENCE_MS = 10_000;  // A shorter wait is not worth moving to another gateway.

const isBriefLimit = (error) => error.kind === "rate_limited" && backoff(error, 0) < RATE_PATIENCE_MS;

/** Whether other writes may succeed although one has failed with `error`. */
const isSelective = (error) => ["not_permitted", "future_time", "rate_limited", "other_version"].includes(error.kind) && !isBriefLimit(error);

export class Sender {
  /** Why writes are waiting. */
  error;
  #store;
  #options;
  #author;
  #signal;
  #sync;
  #woken;
  // For each gateway `{all, retries}`, each `{error, since, until, failures}`: the wait of all writes, and of those in `#failed`.
  #waits = new Map();
  #failed = new Map();  // When each write or record last failed with an error that may be its own.
  #resent = new Map();
  #retry_at;
  #cause;

  /** `sync.gateways()` lists the current gateway first. Calls `sync.accepted(gateway)`, and `sync.changed()` for `error`. */
  constructor(store, options, signal, sync) {
    [this.#store, this.#options, this.#author, this.#signal, this.#sync] = [store, options, options.author, signal, sync];
  }

  /** Looks for work. With `network`, unreachable gateways are tried again at once. */
  wake(network) {
    for (const waits of this.#waits.values()) if (network && waits.all?.error instanceof Disconnected) waits.all.until = 0;
    this.#woken?.abort();
  }

  async run() {
    while (!this.#signal.aborted) {
      [this.#woken, this.#retry_at, this.#cause] = [new AbortController(), performance.now() + IDLE_MS, undefined];
      try {
        await this.#sendQueued();
        if (this.#author) await this.#resendOwn();
        else await this.#checkReceipts();
      } catch (error) {
        this.#postpone(error, performance.now() + STORAGE_RETRY_MS);
      }
      if (!this.#cause) this.#failed.clear();
      if (this.error !== this.#cause) {
        this.error = this.#cause;
        this.#sync.changed();
      }
      await pause(Math.ceil(this.#retry_at - performance.now()), this.#woken.signal);
    }
  }

  #postpone(error, until) {
    this.#cause ??= error;
    this.#retry_at = Math.min(this.#retry_at, until);
  }

  /** Puts the items that have failed last, so that none can block the others. */
  #fairly(items, name) { return items.sort((a, b) => (this.#failed.get(a[name]) ?? -1) - (this.#failed.get(b[name]) ?? -1)); }

  async #sendQueued() {
    const store = this.#store, keys = new Set();
    const unmerged = store.writes.filter(isUnmerged);
    if (unmerged.length) await store.publish((stores) => merge(stores, unmerged));
    const oldest = store.writes.filter((write) =>
      isQueued(write) && !write.unmerged && inScope(this.#options, write) && !keys.has(write.key) && keys.add(write.key));
    for (const queued of this.#fairly(oldest, "request")) {
      const { refusal } = await this.#offer(queued.request, (gateway) => takeTurn(`ptwop send ${queued.request}`, async () => {
        const write = await store.read((stores) => find(stores, queued));
        const send = this.#author ? sendSigned : queued.patch ? sendPatch : sendConditional;
        const outcome = write && await send(store, gateway, write, this.#author);
        if (!outcome) return store.refresh();
        this.#sync.accepted(gateway);
        await store.publish(async (stores) => {
          if (this.#author && outcome.state === "sent") await keepOwn(stores, write);
          const id = await settle(stores, write, { ...outcome, gateway: gateway.url });
          if (!this.#author && outcome.state === "sent") await keepReceipt(stores, gateway, write, { ...outcome, id });
        });
      }));
      if (refusal) await store.publish((stores) => settle(stores, queued, { state: "rejected", error: plainError(refusal) }));
    }
  }

  /** The entries of the store `own` that wait for `gateway`. */
  async #due(gateway) {
    const due = await this.#store.read(({ own }) => resultOf(own.index("due").getAll(gateway.url)));
    return due.filter(({ key }) => inScope(this.#options, { key, scoped: true }));
  }

  async #checkReceipts() {
    const due = await this.#due(this.#sync.gateways()[0]), unreached = new Map();
    // The oldest come first, because the loss of one write implies the loss of the later ones in its list.
    due.sort((a, b) => a.receipts.at(-1).id - b.receipts.at(-1).id);
    for (const [index, kept] of this.#fairly(due, "key").entries()) {
      if (index >= CHECKS_IN_A_ROW && this.#woken.signal.aborted) return;
      await this.#offer(kept.key, (gateway) => checkReceipts(this.#store, gateway, kept, unreached));
    }
  }

  /** A record is never signed again, so it cannot undo an admin's deletion. */
  async #resendOwn() {
    const [current] = this.#sync.gateways(), due = await this.#due(current);
    for (const [name, until] of this.#resent) if (until <= performance.now()) this.#resent.delete(name);
    for (const { key, record } of this.#fairly(due, "record")) {
      const name = current.url + record;
      if (this.#resent.has(name)) {
        this.#postpone(undefined, this.#resent.get(name));
        continue;
      }
      const { taker, refusal } = await this.#offer(record, (gateway) => gateway.call("owned.relay", { record }));
      if (!taker && !refusal) continue;
      this.#resent.set(name, performance.now() + RESEND_PAUSE_MS);
      if (taker && taker !== current) return this.#sync.accepted(taker);
      await settleOwn(this.#store, current, this.#author, { key, record }, refusal);
      if (this.#woken.signal.aborted) return;  // New writes come first.
    }
  }

  /** Calls `send` with each gateway in turn. Resolves with `{taker}`, with a final `{refusal}`, or with `{}` to wait. */
  async #offer(name, send) {
    const obstacles = [], isRetry = this.#failed.has(name);
    let refusal;
    for (const gateway of this.#sync.gateways()) {
      const waits = this.#waits.get(gateway) ?? {};
      this.#waits.set(gateway, waits);
      let wait = [waits.all, isRetry && waits.retries].find((one) => one?.until > performance.now()), described = false;
      try {
        if (!wait) {
          await gateway.describe();
          described = true;
          await send(gateway);
          waits.all = null;
          if (isRetry) waits.retries = null;
          return { taker: gateway };
        }
      } catch (error) {
        if (this.#signal.aborted || error.kind?.startsWith?.("storage")) throw error;
        if (described && error.kind === "blocked") return { refusal: error };
        if (described && isRefusal(error)) {
          refusal ??= error;
          continue;
        }
        const scope = described && isSelective(error) ? "retries" : "all";
        const { since = performance.now(), failures = 0, until } = waits[scope] ?? {};
        // New writes that fail must not put off the retries for ever.
        wait = waits[scope] = until > performance.now() ? waits[scope]
          : { error, since, failures: failures + 1, until: performance.now() + backoff(error, failures) };
        if (described && !isBriefLimit(error)) this.#failed.set(name, performance.now());
        if (error.kind === "future_time") gateway.forget();
      }
      obstacles.push(wait);
      if (isBriefLimit(wait.error) && wait.until - wait.since < RATE_PATIENCE_MS) break;
    }
    // A read-only spare must not keep an invalid write in the queue.
    if (refusal && obstacles.every(({ error }) => error.kind === "not_permitted")) return { refusal };
    for (const { error, until } of obstacles) this.#postpone(error, until);
    return {};
  }
}
