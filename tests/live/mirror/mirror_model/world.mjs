// One seed's run: a browser and its gateways go through random steps, then all faults end.
import assert from "node:assert/strict";

import { FAULTS, USE } from "./actions.mjs";
import { Browser, Tab } from "./browser.mjs";
import { ADDRESS, decode, Gateway } from "./gateway.mjs";
import { Rules } from "./rules.mjs";
import { Scheduler } from "./scheduler.mjs";

const STEPS = 50;
const PAUSES_MS = [0, 1, 3, 10, 30, 30, 100, 100, 300, 1000, 1000, 8000];
const RECOVERY_S = 200;
const KEYS = ["B", "C"].map((letter) => `ptwop-author:${letter.repeat(42)}A`);

export class World {
  cursors = [];
  partitioned = false;
  /** When a `clear`, an `image` and a `silence` last happened. */
  last = {};
  rules = new Rules(this);
  #trace;
  #opened = 0;
  #lastTime = 0;

  constructor(seed, load, trace) {
    const time = this.time = new Scheduler(seed), start = time.now;
    this.#trace = trace && ((text) => trace(`${((time.now - start) / 1000).toFixed(3)} ${text}`));
    this.type = seed % 4 ? "owned" : "kv";
    this.user = seed % 3 ? "ada" : undefined;
    const urls = this.type === "kv" || time.chance(0.3) ? ["http://a"] : ["http://a", "http://b"];
    this.gateways = urls.map((url) => new Gateway(this, url));
    this.browser = new Browser(time, load, (...given) => this.#fetch(...given));
  }

  async run() {
    const { time } = this, { Author } = new Tab(this.browser).client;
    this.authors = await Promise.all(KEYS.map((key) => Author.import(key)));
    this.mine = this.authors[0].prefix;
    // Each run leaves some faults out, because a fault such as cleared storage excuses much else.
    const faults = ["tabs", ...Object.keys(FAULTS).filter((name) => time.chance(name === "clear" || name === "image" ? 0.25 : 0.65))];
    this.open();
    for (let step = 0; step < STEPS; step++) {
      const tab = time.pick(this.running());
      const name = time.pick(tab && time.chance(0.65) ? ["write", "write", "write", "write", "other", "other", ...Object.keys(USE)] : faults);
      this.#note(name, await (USE[name] ?? FAULTS[name])(this, tab));
      await this.#pass(time.chance(0.015) ? 40_000 : time.pick(PAUSES_MS));
    }
    // After an earlier loss, further writes to the same keys usually hide whether it was reported.
    if (faults.includes("image")) this.#note("image", FAULTS.image(this));
    await this.#recover();
  }

  #note(action, text) { this.#trace?.(`* ${action} ${text}`); }

  running() { return this.browser.tabs.filter(({ mirror, suspended }) => mirror && !suspended); }

  nextTime() { return this.#lastTime = Math.max(this.#lastTime + 1, Math.floor(this.time.now)); }

  setMode(modes) {
    const gateway = this.time.pick(this.gateways);
    gateway.mode = gateway.mode === "up" ? this.time.pick(modes) : "up";
    gateway.wake();
    return `${gateway.url} ${gateway.mode}`;
  }

  /** Opens a tab. With `whole`, it may write, and mirrors the whole channel. */
  open(whole) {
    const { time, browser, rules } = this, tab = new Tab(browser), owned = this.type === "owned", { Author, Client } = tab.client;
    const window = owned ? { path: "a/", reverse: true, limit: 2 } : {};
    const options = whole ? {} : time.pick([{}, {}, { prefix: `${this.mine}a/` }, window]);
    const token = whole || !this.user || time.chance(0.75) ? "write" : time.pick(["read", "revoked"]);
    browser.tabs.push(Object.assign(tab, { name: ++this.#opened, options, token, size: options.limit, times: new Map(), waiting: 0 }));
    // Without a user, the mirror has no token, and the gateways let anybody write.
    const [first, ...gateways] = this.gateways.map(({ url }) => new Client(url, { token: this.user && token }));
    Author.import(KEYS[0]).then((author) => first.mirror(ADDRESS, { ...options, user: this.user, type: this.type, ...(owned && { author, gateways }) })).then((mirror) => {
      tab.mirror = mirror;
      rules.told(tab, { type: "change", keys: mirror.list().map(({ key }) => key) });
      mirror.subscribe((event) => {
        this.#trace?.(`tab ${tab.name} ${JSON.stringify(event)}`);
        rules.told(tab, event);
      });
    }, (error) => error.kind?.startsWith("storage") || browser.uncaught.push(error));
    return tab;
  }

  async #pass(ms) {
    const { browser, gateways, time } = this;
    do {
      if (browser.tabs.some(({ suspended }) => suspended) || gateways.some(({ mode }) => mode === "silent")) this.last.silence = time.now;
      await time.advance(Math.min(ms, 1000));
      if (browser.uncaught.length) throw browser.uncaught[0];
      if (!this.partitioned) for (const from of gateways) for (const to of gateways) if (from.reachable) from.ops.forEach((op) => to.add(op));
      for (const tab of browser.tabs) if (tab.suspended) tab.lie = null;
      for (const tab of this.running()) this.rules.checkStatus(tab);
    } while ((ms -= 1000) > 0);
  }

  /** Suspended tabs and weak tokens stay, because they must not hold up the others. */
  async #recover() {
    this.#trace?.("* recover");
    this.browser.full = false;
    const whole = this.open(true);
    await this.#pass(500);
    this.rules.checkKept(whole.mirror);
    this.partitioned = false;
    for (const gateway of this.gateways) gateway.mode = "up";
    // A disk image can lack writes for good, which a mirror waits a day for.
    const isDone = ({ token, lie, waiting, mirror: { status } }) => token !== "write"
      || (!lie && !waiting && (status.synced || (this.last.image && !status.queued && status.error?.kind === "gateway_behind")));
    for (let second = 0, calm = 0; calm < 3; second++) {
      await this.#pass(1000);
      const stuck = this.running().find((tab) => !isDone(tab));
      try {
        assert(!stuck, `stuck: tab ${stuck?.name} ${JSON.stringify(stuck?.mirror.status)}`);
        this.rules.checkEnd(whole.mirror);
        calm++;
      } catch (error) {
        if (second > RECOVERY_S) throw error;
        calm = 0;
      }
    }
  }

  #fetch(tab, url, { body, signal }) {
    const { time } = this, gateway = this.gateways.find((one) => url.startsWith(one.url)), { method, params } = JSON.parse(body);
    const delay = () => time.pick([2, 5, 20, 150]);
    if (params.record) this.rules.offered(decode(params.record));
    return new Promise((resolve, reject) => {
      signal.addEventListener("abort", () => reject(signal.reason));
      time.after(delay(), async () => {
        const response = gateway.reachable && await gateway.call(method, params, tab.token)
          .then((result) => ({ result }), (error) => (error instanceof Error ? Promise.reject(error) : { error }));
        this.#trace?.(`tab ${tab.name} ${gateway.url} ${method} ${JSON.stringify([params, response], (name, value) =>
          (name === "record" && value ? { ...decode(value), record: undefined } : name === "channel" ? undefined : value))}`);
        if (gateway.mode === "silent") return;
        const lost = !response || gateway.mode === "down" || (gateway.mode === "lossy" && time.chance(0.4));
        tab.after(delay(), () => (lost ? reject(new TypeError("Failed to fetch"))
          : resolve({ ok: true, text: async () => JSON.stringify({ jsonrpc: "2.0", ...response }) })));
      });
    });
  }
}
