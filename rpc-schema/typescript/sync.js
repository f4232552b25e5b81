// The work of the one tab that talks to the gateways. Reading the feed and sending writes take
// turns, and a write leaves the queue only after the feed has caught up with its outcome.
import { pause } from "./caller.js";
import { sendConditional } from "./conditional.js";
import { shows } from "./copy.js";
import { invalidRequest } from "./errors.js";
import { believedTime, Feed } from "./feed.js";
import { ADDRESS, isTime } from "./record.js";
import { backoff, relay, sendSigned } from "./relay.js";
import { resultOf } from "./storage.js";

export const WRITABLE = ["owned", "kv", "doc"];
const POLL_MS = 25_000;
const EMPTY_PAUSE_MS = 50;  // Slows the loop down if a gateway responds at once with nothing.
const WRITES_PER_ROUND = 20;
const RESENDS_MAX = 3;  // Per record and connection to a gateway.

export const plainError = ({ code, message, data }) => ({ code, message, data });

export class Sync {
  #copy;
  #gateways;  // The first is the current one.
  #options;
  #signal;
  #notify;
  #woken = new AbortController();
  #failures = 0;

  /** `notify({status, events})` is called after each commit and each change of status. */
  constructor(copy, gateways, options, signal, notify) {
    [this.#copy, this.#gateways, this.#options, this.#signal, this.#notify] = [copy, gateways, options, signal, notify];
    signal.addEventListener("abort", () => this.wake());
  }

  /** Ends the current wait, because the queue or the network has changed. */
  wake() { this.#woken.abort(); }

  async run() {
    await this.#copy.refresh().catch(() => {});  // The first commit reports a broken database.
    let next = this.#gateways.find(({ url }) => url === this.#copy.meta.gateway) ?? this.#gateways[0];
    while (!this.#signal.aborted) {
      const at = this.#gateways.indexOf(next);
      this.#gateways = [...this.#gateways.slice(at), ...this.#gateways.slice(0, at)];
      try {
        next = await this.#follow(next);
      } catch (error) {
        if (this.#signal.aborted) return;
        this.#notify({ status: { online: false, gateway: next.url, error: plainError(error) } });
        next = this.#gateways[1] ?? next;
        this.#woken = new AbortController();
        if (++this.#failures % this.#gateways.length === 0) await pause(backoff(error, this.#failures), this.#woken.signal);
      }
    }
  }

  /** Syncs with `gateway` until it fails, or resolves with a better gateway. */
  async #follow(gateway) {
    await this.#describe(gateway);
    const feed = new Feed(this.#copy, gateway, this.#options), resends = new Map();
    for (let round = { outcomes: [] }, wait_ms = 0; ;) {
      await this.#catchUp(feed, wait_ms);
      const withheld = await this.#settle(round.outcomes);
      // Each gateway is left only once for lying, so that two liars cause no endless reloads.
      gateway.lied ||= feed.forged || withheld;
      const honest = gateway.lied && !gateway.left && this.#gateways.find(({ lied }) => !lied);
      if (honest) {
        gateway.left = true;
        return honest;
      }
      if (wait_ms || round.outcomes.length) this.#failures = 0;
      this.#notify({ status: { online: true, gateway: gateway.url, error: round.cause && plainError(round.cause) } });
      this.#woken = new AbortController();
      await this.#copy.refresh();
      round = await this.#send(resends);
      if (round.better) return round.better;
      if (round.cause) this.#notify({ status: { online: true, gateway: gateway.url, error: plainError(round.cause) } });
      wait_ms = round.outcomes.length ? 0 : Math.ceil(Math.max(Math.min(round.retry_at - performance.now(), POLL_MS), 1));
    }
  }

  async #describe({ caller, url }) {
    const copy = this.#copy, { channel } = this.#options;
    const known = copy.meta.address ?? (ADDRESS.test(channel) ? channel : null), expected = this.#options.type ?? copy.meta.type;
    const { address, type, now_ms } = await caller.callOnce("gateway.describe", { channel: known ?? channel }, this.#signal);
    if (!ADDRESS.test(address) || address !== (known ?? address) || !isTime(now_ms)) throw invalidRequest(`${url} described another channel than ${channel}.`);
    if (type !== (expected ?? type)) throw invalidRequest(`${url} reports the channel's type as ${type}, but the mirror expects ${expected}.`);
    if (![...WRITABLE, "count", "log", "raft"].includes(type)) throw invalidRequest(`A channel of type ${type} cannot be mirrored.`);
    await copy.write(({ meta }) => meta.put({ ...copy.meta, address, type, offset_ms: now_ms - Date.now() }, 0));
    await copy.refresh();
  }

  async #catchUp(feed, wait_ms) {
    for (let more = true; more; wait_ms = 0) {
      this.#signal.throwIfAborted();
      const signal = wait_ms ? this.#woken.signal : this.#signal;
      let page;
      try {
        page = await feed.request(wait_ms, signal);
      } catch (error) {
        if (wait_ms && signal.aborted) return;
        if (error.kind !== "rate_limited" || backoff(error, 2) > POLL_MS) throw error;
        await pause(backoff(error, 2), this.#signal);
        continue;
      }
      this.#notify({ events: (await feed.apply(page)).map((event) => ({ ...event, error: plainError(event.error) })) });
      more = page.more && !(feed.forged && !this.#gateways[0].left && this.#gateways.slice(1).some(({ lied }) => !lied));
      if (!page.changes.length && (wait_ms || more)) await pause(EMPTY_PAUSE_MS, signal);
    }
  }

  /** Sends the oldest queued write of some keys, then the author's records that the gateway lacks. */
  async #send(resends) {
    const copy = this.#copy, gateways = this.#gateways, signal = this.#signal, { author } = this.#options, { type } = copy.meta;
    const round = { outcomes: [], retry_at: Infinity }, keys = new Set();
    const isFull = () => round.better || round.outcomes.length === WRITES_PER_ROUND;
    const note = (outcome) => {
      if (outcome.cause) Object.assign(round, { cause: outcome.cause, retry_at: Math.min(round.retry_at, outcome.retry_at) });
      else if (outcome.gateway && outcome.gateway !== gateways[0]) round.better = outcome.gateway;
      else round.outcomes.push(outcome);
    };
    for (const { id, key } of copy.queue) {
      if (isFull() || keys.has(key) || gateways.every(({ wait }) => round.cause && wait)) continue;
      keys.add(key);
      const write = await copy.read(({ queue }) => resultOf(queue.get(id)));
      note({ write, ...await (author ? sendSigned(copy, author, gateways, write, signal)
        : type === "kv" || type === "doc" ? sendConditional(copy, gateways[0], write, signal)
        : { error: invalidRequest(`This mirror of a channel of type ${type} is read-only: nothing was sent.`) }) });
    }
    if (!author || copy.queue.length) return round;
    for (const kept of await copy.read(({ own }) => resultOf(own.index("due").getAll()))) {
      const count = resends.get(kept.record) ?? 0;
      // An expired record matters only while the gateway shows an older one.
      const needless = kept.expires_ms <= copy.now() && copy.rows.get(kept.key)?.json === undefined;
      if (isFull() || round.cause || needless || count === RESENDS_MAX) continue;
      // The record is never signed again, so it cannot undo an admin's deletion.
      const outcome = await relay(copy, gateways, kept.record, signal);
      if (!outcome.cause) resends.set(kept.record, count + 1);
      if (outcome.gateway === gateways[0] || outcome.error) await copy.write(({ own }) => own.put({ ...kept, due: undefined }));
      note(outcome);
    }
    return round;
  }

  /** Replaces the writes in the queue by their outcomes. Resolves with whether the gateway hides a record that it accepted. */
  async #settle(outcomes) {
    const copy = this.#copy, events = [], settled = outcomes.filter(({ write }) => write);
    let withheld = false;
    if (!settled.length) return withheld;
    await copy.write(async ({ log, own, queue, reports }) => {
      const tombstones = [];
      for (const { write: { id, key, json, record, time_ms, expires_ms }, error, conflict, status, time_ms: winner_ms } of settled) {
        const row = copy.rows.get(key);
        queue.delete(id);
        if (error || conflict || status === "superseded") {
          const report = { type: error ? "rejected" : "conflict", key, json, error: error && plainError(error) };
          events.push({ ...report, id: await resultOf(reports.add(report)) });
          if (status && !row?.author) tombstones.push({ key, time_ms: believedTime(copy, winner_ms) });
        } else if (record) {
          const kept = await resultOf(own.get(key));
          if (!(kept?.time_ms >= time_ms)) own.put({ key, record, time_ms, expires_ms, due: shows(row, { time_ms }) || (json === undefined && row?.json === undefined) ? undefined : 1 });
          withheld ||= json !== undefined && !(expires_ms <= copy.now()) && !(row?.time_ms >= time_ms);
        }
        // The key's later writes were made after this one, whatever the clock said.
        if (status)
          for (const later of await resultOf(queue.index("key").getAll(key))) queue.put({ ...later, seen_ms: Math.max(later.seen_ms, time_ms) });
      }
      copy.append(log, tombstones);
    });
    await copy.refresh();
    this.#notify({ events });
    return withheld;
  }
}
