// Applies one gateway's change feed to a mirror's copy. Nothing in a response is trusted to be well formed.
import { countLive } from "./copy.js";
import { plainError } from "./errors.js";
import { isQueued, prune } from "./outbox.js";
import { compareOwn, keepOwn } from "./own.js";
import { compareReceipts } from "./receipts.js";
import { readChange } from "./rows.js";
import { covers } from "./selection.js";
import { afterSwitch, isHeld, isProgress } from "./spare.js";

const PAGE_MIN = 20, PAGE_MAX = 1000;
// A window is listed again instead of reading a longer backlog, or growing by more rows.
const BACKLOG_PAGES_MAX = 3, GROWTH_ROWS_MAX = 1000;

export class Feed {
  /** The gateway has sent a record that its author did not sign. */
  forged = false;
  /** The gateway hides a record that it accepted. */
  withheld = false;
  #store;
  #gateway;
  #options;
  #notify;
  #reload;  // `{items, at, unlisted, switched}`. Readers see the old content until the new one is complete.
  #backlog = 0;

  /** `notify(events)` is called for the changes that are dropped. */
  constructor(store, gateway, options, notify) { [this.#store, this.#gateway, this.#options, this.#notify] = [store, gateway, options, notify]; }

  /** Resolves with the gateway's response to the position `since`, and stores nothing. */
  probe(since) { return this.#gateway.poll(this.#params(since, 1, true), 0); }

  /**
   * Reads and stores one page. `wanted` is the size of a window. Resolves with `{complete, raced, empty}`:
   * the copy has caught up; another tab was faster; the page had no changes.
   */
  async pull(wanted, wait_ms, signal) {
    const { copy, writes } = this.#store, { meta } = copy, gateway = this.#gateway, foreign = meta.at && meta.gateway !== gateway.url;
    const overgrown = wanted && (this.#backlog >= BACKLOG_PAGES_MAX || copy.rows.size > meta.listed + GROWTH_ROWS_MAX);
    const skipped = meta.forged && !this.forged;  // An earlier feed has passed over a forged record.
    if ((meta.stale || overgrown || skipped) && !foreign && !isHeld(meta)) this.#reload ??= { items: new Map() };
    const lacking = this.#lacking(wanted), { at } = this.#reload ?? meta;
    const settled = writes.filter((write) => !isQueued(write)), unsynced = settled.filter(({ id }) => !(id <= meta.synced));
    const limit = Math.min(Math.max(lacking || wanted || PAGE_MAX, PAGE_MIN), PAGE_MAX);
    const hurried = this.#reload || lacking || unsynced.some(({ key }) => covers(meta, key));
    const page = await gateway.poll(this.#params(at, limit, !lacking), hurried ? 0 : wait_ms, signal).catch((error) => {
      // One gateway must not lock the mirror out of the others by issuing an invalid position.
      if (at && error.kind === "invalid_params" && !this.#reload) return gateway.poll(this.#params(undefined, limit, true), 0);
      throw error;
    });
    if (typeof page.at !== "string") throw new TypeError("The gateway's change feed has no position.");

    const switched = this.#reload ? this.#reload.switched : foreign && afterSwitch(meta, gateway, page);
    if (page.behind && !page.anew && (this.#reload || !foreign)) {  // The gateway itself has gone back.
      this.#reload = { items: new Map(), switched };
      return { empty: true };
    }
    const items = await this.#read(page), position = { at: page.at, unlisted: page.unlisted };
    const reset = Boolean(page.anew || this.#reload), empty = !items.length;
    this.#backlog = page.more && !lacking && !reset ? this.#backlog + 1 : 0;
    if (page.anew && (meta.loaded || this.#reload)) this.#reload = { items: new Map(), switched };
    if (this.#reload) {
      for (const item of items) this.#reload.items.set(item.key, item);
      Object.assign(this.#reload, position);
      if (page.more || this.#lacking(wanted)) return { empty };
    }

    const next = { ...meta, ...switched, ...position, ...(!page.more && { loaded: true, synced: unsynced.at(-1)?.id ?? meta.synced }) };
    const all = this.#reload ? [...this.#reload.items.values()] : items;
    if (reset || lacking) next.listed = all.length + (reset ? 0 : copy.rows.size);
    const sent = page.more ? [] : settled.filter(({ state }) => state === "sent");
    if (!await this.#commit(next, all, reset, sent, meta.synced ?? 0)) return { raced: !reset && !page.more, empty };
    this.#reload = null;
    return { complete: !page.more && !this.#lacking(wanted), empty };
  }

  #params(since, limit, paused) {
    const { prefix, path, reverse, limit: windowed } = this.#options, records = this.#gateway.channel.type === "owned" || undefined;
    return { prefix: prefix || undefined, path, since, limit, records, ...(windowed && { reverse: Boolean(reverse), paused }) };
  }

  /** How many more records a window of size `wanted` must list. */
  #lacking(wanted) {
    const { copy } = this.#store, reload = this.#reload;
    if (!wanted || !(reload ?? copy.meta).unlisted) return 0;
    return Math.max(wanted - countLive(reload ? Array.from(reload.items.values(), ({ row }) => row) : copy.rows.values()), 0);
  }

  async #read({ changes }) {
    const selected = changes.filter(({ id, key = id }) => typeof key === "string" && covers(this.#options, key)), events = [];
    const items = await Promise.all(selected.map((change) => readChange(this.#gateway, this.#options.author, change)));
    for (const item of items.filter(({ error }) => error)) {
      events.push({ type: "invalid", key: item.key, gateway: this.#gateway.url, error: plainError(item.error) });
      this.forged ||= !item.row;
      item.row ??= this.#store.copy.rows.get(item.key);
    }
    if (events.length) this.#notify(events);
    return items.filter(({ row }) => row);
  }

  /** `sent` are the writes that were accepted before the request. Those up to the id `checked` were found earlier. */
  #commit(meta, items, reset, sent, checked) {
    const { copy } = this.#store, gateway = this.#gateway, { address, type } = gateway.channel, { author, limit, user } = this.#options;
    const held = isHeld(meta), isOwn = ({ key }) => author && key.startsWith(author.prefix);
    let rows = items.map(({ row }) => row);
    if (held) {
      const listed_ms = limit ? 0 : meta.ahead[0].time_ms;
      rows = rows.filter((row) => isProgress(row, copy.rows.get(row.key), isOwn(row) ? 0 : listed_ms));
    }
    Object.assign(meta, { address, type, gateway: gateway.url, time_ms: gateway.now(), audit: meta.audit || reset, scoped: true, tokenless: !user });
    meta.stale = reset ? held : meta.stale || rows.length < items.length;
    meta.forged = this.forged || (meta.forged && !reset);
    if (!gateway.jumped()) meta.offset_ms = gateway.now() - Date.now();
    return this.#store.publish(async (stores) => {
      if (!await copy.commit(stores, meta, rows, reset && !held)) return false;
      const mine = new Map(items.filter(isOwn).map((item) => [item.key, item]));
      await Promise.all(Array.from(mine.values(), async ({ key, row, record }) => {
        if (record) await keepOwn(stores, { ...row, record });
        await compareOwn(stores, gateway, key, row);
      }));
      for (const write of sent) {
        const row = mine.get(write.key)?.row ?? copy.rows.get(write.key);
        if (!author || reset || write.id <= checked || !covers(meta, write.key) || row?.time_ms >= write.time_ms) continue;
        await compareOwn(stores, gateway, write.key, row);
        this.withheld ||= copy.meta.loaded && write.gateway === gateway.url && write.json !== undefined && !write.expires_ms && !limit;
      }
      if (!meta.audit && (type === "kv" || type === "doc")) {
        const changed = new Map(rows.map((row) => [row.key, row]));
        const keys = new Set([...changed.keys(), ...sent.filter(({ id, key }) => id > checked && covers(meta, key)).map(({ key }) => key)]);
        await Promise.all(Array.from(keys, (key) => compareReceipts(stores, gateway, key, changed.get(key) ?? copy.rows.get(key), checked)));
      }
      await prune(stores, sent, meta);
      return true;
    });
  }
}
