// What must hold, judged only by the mirror's public interface and by what the gateways receive. Every value is unique.
import assert from "node:assert/strict";

import { selects, TOO_LARGE } from "./gateway.mjs";

const LAG_MS = 5000;
const SILENT_LAG_MS = 33_000;  // Only a timeout reveals a silent gateway or a suspended tab.

const textOf = (entries) => entries.map(({ key, value }) => `${key.slice(-8)}=${value}`).join();

export class Rules {
  /** `{key, value, made_ms, stored_ms, refused, released}`. A write is `released` if nobody has to keep it. */
  writes = [];
  /** The keys on which a conflict is justified. */
  contested = new Set();
  #world;
  #delivered = [];
  #offered = new Set();
  #known = new Set();  // The values that the app was shown or given.
  #replaced = [];

  constructor(world) { this.#world = world; }

  /** A tab sends the record `op`. */
  offered(op) {
    const { time, last } = this.#world, at = this.writes.findIndex(({ value }) => value && value === op.value), write = this.writes[at];
    if (write && (write.private ?? write.overPrivate)) this.#expect(op.encrypted, `published: ${op.value}`);
    if (write?.private === false) this.#expect(!op.encrypted, `needlessly private: ${op.value}`);
    if (!write || write.retried || this.#offered.has(op.value) || last.clear) return;
    this.#offered.add(op.value);
    const outdated = this.writes.slice(at + 1).some(({ key, stored_ms }) => key === op.key && stored_ms < time.now - LAG_MS);
    this.#expect(!outdated || last.silence, `outdated draft: ${op.value}`);
    this.#expect(op.time_ms > write.made_ms - LAG_MS, `backdated: ${op.value} by ${write.made_ms - op.time_ms} ms`);
  }

  /** `gateway` stores a tab's `op` in place of the live value `old`. */
  delivered(op, old) {
    const resent = op.value?.startsWith("rival") || this.#delivered.some(({ record }) => record && record === op.record);
    if (old?.rival && !resent) this.#replaced.push(old.value);
    if (old?.encrypted && op.value && !op.encrypted && !resent) this.#expect(this.#mayPublish(op.value, old), `published: ${op.value} over ${old.value}`);
    this.#delivered.push({ ...op, at: this.#world.time.now });
  }

  told(tab, event) {
    const { type, key, keys, error, value, replaced } = event, { last } = this.#world, wentBack = last.image && this.#world.type === "kv";
    if (type === "change") for (const one of keys) this.#known.add(tab.mirror.get(one)?.value);
    if (replaced) this.#known.add(replaced.value);
    const excused = error?.kind === "storage_cleared" || (error?.kind === "write_lost" && wentBack);
    if (type === "rejected") this.#expect(value?.startsWith(TOO_LARGE) || excused, `needless refusal: ${error.kind}`);
    if (type === "conflict") this.#expect(this.contested.has(key) || last.clear || wentBack, `needless conflict: ${value}`);
    this.#expect(type !== "invalid", "a valid record was dropped");
  }

  /** Rule 1: a key's last write is delivered, or `mirror` lists it. */
  checkKept(mirror) {
    const { gateways } = this.#world, listed = mirror.writes();
    for (const candidates of this.#lastWrites()) {
      const safe = candidates.some(({ key, value, made_ms }) =>
        [...listed, ...this.#delivered].some((one) => one.key === key && one.value === value && !(one.at < made_ms))
        // Deleting a missing `kv` key sends nothing.
        || (!value && this.#world.type === "kv" && (this.contested.has(key) || this.#world.last.image || !gateways[0].live(key))));
      assert(safe, `lost write: ${textOf(candidates)}`);
    }
  }

  /** Rule 2: a mirror that claims to be in sync shows what its gateway has, after a short lag. */
  checkStatus(tab) {
    const { time, gateways, last } = this.#world, { mirror, options, size } = tab, { status } = mirror, entries = mirror.list();
    const gateway = gateways.find(({ url }) => url === status.gateway), shown = textOf(entries);
    const right = status.synced ? textOf(gateway.list(options).slice(0, size).map((key) => gateway.live(key))) : shown;
    const lie = status.online && !gateway.reachable ? "online" : shown !== right && `in sync with ${shown}, not ${right}`;
    if (lie !== tab.lie) [tab.lie, tab.lie_ms] = [lie, time.now];
    assert(!lie || time.now - tab.lie_ms < (last.silence > tab.lie_ms - 60_000 ? SILENT_LAG_MS : LAG_MS), `false status: tab ${tab.name} ${lie}`);
    assert(!status.synced || !mirror.writes().some(({ state }) => state === "queued"), "false status: writes are queued");
    assert(status.error?.message !== "", "empty error");
    assert(mirror.snapshot() === mirror.snapshot() && textOf(mirror.snapshot().entries) === shown, "outdated snapshot");
    for (const { key, value, time_ms } of entries) {
      this.#known.add(value);
      if (selects({ prefix: this.#world.mine }, key) || last.image || last.clear) continue;
      assert(!(time_ms < tab.times.get(key)), `went back: tab ${tab.name} to ${value}`);
      tab.times.set(key, time_ms);
    }
  }

  /** What the mirror of the whole channel and the gateways must have reached once all faults have ended. */
  checkEnd(mirror) {
    const { gateways, last } = this.#world, failed = new Set(mirror.writes().map(({ key }) => key));
    this.checkKept(mirror);
    if (last.clear) return;
    for (const value of this.#replaced) assert(this.#known.has(value), `replaced unseen: ${value}`);
    for (const candidates of this.#lastWrites()) {
      const [{ key }] = candidates, stored = gateways[0].live(key)?.value;
      assert(failed.has(key) || this.contested.has(key) || candidates.some(({ value }) => value === stored), `undone write: ${textOf(candidates)}`);
    }
  }

  /** Whether the put of `value`, or one that it was made over, says `private: false`, or was made over a public record after `old`. */
  #mayPublish(value, old) {
    const write = this.writes.find((one) => one.value === value);
    if (write?.private === false || this.#world.gateways.some(({ ops }) => [...ops].some((op) => op.value === write?.shown && op.time_ms > old.time_ms))) return true;
    return Boolean(write?.shown) && this.#mayPublish(write.shown, old);
  }

  /** For each key, its last stored write, and the later ones whose tab did not learn the result. */
  * #lastWrites() {
    for (const key of new Set(this.writes.map((write) => write.key))) {
      const all = this.writes.filter((write) => write.key === key && !write.refused), at = all.findLastIndex(({ stored_ms }) => stored_ms);
      if (at >= 0 && !all.slice(at).some(({ released }) => released)) yield all.slice(at);
    }
  }

  /** For checks inside calls from the client, which would catch an exception. */
  #expect(condition, message) {
    if (!condition) this.#world.browser.uncaught.push(new Error(message));
  }
}
