// One seed's run on a `doc` channel: tabs patch documents through outages, while another member changes and deletes them.
// Every value is unique, and documents are flat.
import assert from "node:assert/strict";

import { FAULTS } from "./actions.mjs";
import { Tab } from "./browser.mjs";
import { ADDRESS } from "./gateway.mjs";

const STEPS = 60;
const PAUSES_MS = [0, 3, 30, 100, 300, 1000, 8000];
const RECOVERY_MS = 120_000;
const IDS = ["a", "b"], SHARED = ["s", "t"];  // Only the other member writes the field "theirs".

export class PatchRun {
  #world;
  #gateway;
  #patches = [];  // `{id, field, value, shown, stored}`; `shown` is the document that the tab showed.
  #applied = new Set();
  #contested = new Set();  // "ID FIELD" for each shared field that the other member has changed or deleted.
  #count = 0;

  constructor(world) {
    [this.#world, this.#gateway] = [Object.assign(world, { type: "doc", gateways: [world.gateways[0]] }), world.gateways[0]];
    const call = this.#gateway.call.bind(this.#gateway);
    this.#gateway.call = async (method, params, token) =>
      (method === "doc.patch" ? this.#receive(params) : method === "doc.get" ? call("kv.get", { key: params.id }, token) : call(method, params, token));
  }

  async run() {
    const world = this.#world, { time, browser } = world, canDelete = time.chance(0.5), sharesFields = time.chance(0.5);
    for (const id of IDS) this.#store(id, { s: "first", t: "first" });
    this.#open();
    await time.advance(2000);
    for (let step = 0; step < STEPS; step++) {
      const tab = time.pick(world.running()), action = time.pick(["patch", "patch", "patch", "patch", "other", "other", "outage", "tabs"]);
      if (action === "patch" && tab) this.#patch(tab);
      else if (action === "other") this.#other(canDelete && time.chance(0.15) ? undefined : time.pick(sharesFields ? [...SHARED, "theirs"] : ["theirs"]));
      else if (action === "outage") FAULTS.outage(world);
      else if (action === "tabs") {
        if (browser.tabs.length > 1) time.pick(browser.tabs).kill();
        this.#open();
      }
      await time.advance(time.pick(PAUSES_MS));
    }
    this.#gateway.mode = "up";
    const last = this.#open();
    await time.advance(RECOVERY_MS);
    if (browser.uncaught.length) throw browser.uncaught[0];
    this.#checkEnd(last.mirror);
  }

  #open() {
    const { browser } = this.#world, tab = new Tab(browser);
    browser.tabs.push(tab);
    new tab.client.Client(this.#gateway.url, { token: "write" }).mirror(ADDRESS, { user: "ada" })
      .then((mirror) => tab.mirror = mirror, (error) => browser.uncaught.push(error));
    return tab;
  }

  #store(key, value, request) {
    const time_ms = this.#world.nextTime(), op = { key, value, request, time_ms, at: String(time_ms) };
    this.#gateway.add(op);
    return op;
  }

  #patch({ mirror }) {
    const { time, browser } = this.#world, id = time.pick(IDS), field = time.pick(SHARED), value = `mine${++this.#count}`;
    const patch = { id, field, value, shown: mirror.get(id)?.value };
    this.#patches.push(patch);
    mirror.patch(id, { [field]: value }).then(() => patch.stored = true, (error) => browser.uncaught.push(error));
  }

  /** The other member changes `field`, or without one deletes the document. */
  #other(field) {
    const id = this.#world.time.pick(IDS);
    for (const name of field ? [field] : SHARED) this.#contested.add(`${id} ${name}`);
    this.#store(id, field && { ...this.#gateway.live(id)?.value, [field]: `theirs${++this.#count}` });
  }

  #receive({ id, patch, request, if_version }) {
    const earlier = [...this.#gateway.ops].find((op) => op.request === request), old = this.#gateway.live(id);
    if (earlier) return { at: earlier.at };
    if (if_version !== undefined && if_version !== (old?.time_ms ?? 0)) throw { code: 1, message: "other_version", data: { kind: "other_version" } };
    for (const [field, value] of Object.entries(patch)) {
      // A patch that was made over an earlier one of the mirror has seen what that one has.
      const before = this.#patches.slice(0, this.#patches.findIndex((one) => one.value === value) + 1).filter((one) => one.id === id);
      const lost = old?.value[field], seen = lost?.startsWith("mine") || before.some(({ shown }) => (old ? shown?.[field] === lost : !shown));
      if (!seen) this.#world.browser.uncaught.push(new Error(`overwrote unseen: ${id} ${field}=${old ? lost : "deleted"} by ${value}`));
      this.#applied.add(value);
    }
    return { at: this.#store(id, { ...old?.value, ...patch }, request).at };
  }

  #checkEnd(mirror) {
    const failed = mirror.writes();
    assert(mirror.status.synced, `stuck: ${JSON.stringify(mirror.status)}`);
    for (const { key, patch } of failed) {
      assert(Object.keys(patch).some((field) => this.#contested.has(`${key} ${field}`)), `needless conflict: ${key} ${JSON.stringify(patch)}`);
      for (const field of Object.keys(patch)) this.#contested.add(`${key} ${field}`);  // A later patch of the field may fail with this one.
    }
    for (const id of IDS)
      for (const field of SHARED) {
        // The last stored patch, and the later ones whose tab did not learn the result.
        const all = this.#patches.filter((one) => one.id === id && one.field === field), at = all.findLastIndex(({ stored }) => stored);
        const isKept = ({ value }) => this.#applied.has(value) || failed.some(({ patch }) => patch[field] === value);
        assert(at < 0 || all.slice(at).some(isKept), `lost write: ${id} ${field}=${all[at]?.value}`);
      }
  }
}
