// Fixed situations that the random steps do not reach. Each gets a world whose channel is `owned`, unless it changes that.
import assert from "node:assert/strict";

import { Tab } from "./browser.mjs";
import { ADDRESS, decode, TOO_LARGE } from "./gateway.mjs";

/** `store` puts a record on the gateway, and `open` resolves with a mirror, its events and its tab. */
async function start({ browser, gateways: [gateway], time }) {
  const author = await new Tab(browser).client.Author.create();
  const store = async (name, value, times) => {
    const op = decode(await author.sign(ADDRESS, author.prefix + name, value, times));
    gateway.add(op);
    return op;
  };
  const open = async (options) => {
    const tab = new Tab(browser), events = [];
    browser.tabs.push(tab);
    const opening = new tab.client.Client(gateway.url).mirror(ADDRESS, { author, ...options });
    await time.advance(1000);
    const mirror = await opening;
    mirror.subscribe((event) => events.push(event));
    return { mirror, events, tab };
  };
  return { author, gateway, time, store, open };
}

/** A mirror of a `kv` channel. `save` waits until a write is accepted, and `lose` makes the gateway lose its last writes. */
async function startKv(world) {
  world.type = "kv";
  const { gateway, time, open } = await start(world), first = await open({ author: undefined });
  const save = async (key, value, options) => {
    if (value) first.mirror.put(key, value, options);
    else first.mirror.delete(key);
    await time.advance(2000);
  };
  const other = async (key, value) => {
    gateway.add({ key, value, time_ms: world.nextTime() });
    await time.advance(2000);
  };
  const lose = async (count) => {
    const lost = [...gateway.ops].slice(-count);
    gateway.goBack(count);
    await time.advance(5000);
    return lost;
  };
  return { ...first, gateway, time, save, other, lose, open: (options) => open({ author: undefined, ...options }) };
}

const listed = (mirror) => mirror.writes().map(({ key, value, state, error }) => `${key}=${value} ${error?.kind ?? state}`);

export const SCENES = {
  async a_lost_write_is_reported_once_and_withdrawn_when_it_returns(world) {
    const { mirror, events, gateway, time, save, other, lose, open } = await startKv(world);
    await open({ prefix: "a" });
    await save("a", "mine");
    const lost = await lose(1);
    await other("b", "later");
    await lose(1);
    assert.deepEqual([listed(mirror), gateway.live("a")], [["a=mine write_lost"], undefined]);
    assert.equal(events.filter(({ type }) => type === "rejected").length, 1);
    lost.forEach((op) => gateway.add(op));
    await time.advance(5000);
    assert.deepEqual([listed(mirror), mirror.get("a").value], [[], "mine"]);
  },

  async a_write_is_lost_before_the_copy_has_it(world) {
    const { tab, gateway, time, save, open } = await startKv(world), call = gateway.call.bind(gateway);
    gateway.call = async (method, ...given) => {
      const result = await call(method, ...given);
      return method === "channel.changes" ? new Promise(() => {}) : result;
    };
    gateway.wake = () => {};
    await save("a", "mine");
    tab.kill();
    gateway.goBack(1);
    delete gateway.call;
    delete gateway.wake;
    const { mirror } = await open();
    await time.advance(5000);
    assert.deepEqual(listed(mirror), ["a=mine write_lost"]);
  },

  async a_replaced_write_is_not_reported_as_lost(world) {
    const { mirror, time, gateway, save, other, lose } = await startKv(world);
    for (const key of ["changed", "deleted", "edited offline"]) await save(key, "mine");
    await other("changed", "theirs");
    await other("deleted");
    gateway.mode = "down";
    await save("edited offline", "later");
    await lose(5);
    gateway.mode = "up";
    await time.advance(30_000);
    assert.deepEqual([listed(mirror), gateway.ops.size], [["edited offline=later conflict"], 0]);
  },

  async a_lost_write_keeps_its_expiry(world) {
    const { mirror, gateway, time, save, lose } = await startKv(world);
    for (const [key, ttl_ms] of [["gone", 1000], ["short", 60_000], ["long", 600_000]]) await save(key, "mine", { ttl_ms });
    const { expires_ms } = gateway.live("long");
    await lose(3);
    assert.deepEqual(listed(mirror).sort(), ["long=mine write_lost", "short=mine write_lost"]);
    await time.advance(60_000);
    for (const { id } of mirror.writes()) mirror.retry(id);
    await time.advance(2000);
    assert.deepEqual([listed(mirror), [...gateway.rows.keys()]], [[], ["long"]]);
    assert(Math.abs(gateway.live("long").expires_ms - expires_ms) < 2000);
  },

  async a_discarded_loss_is_not_reported_again(world) {
    const { mirror, time, save, other, lose } = await startKv(world);
    await other("a", "old");
    await save("a");
    await lose(1);
    assert.deepEqual(listed(mirror), ["a=undefined write_lost"]);
    mirror.discard(mirror.writes()[0].id);
    await other("a", "new");
    await lose(1);
    await time.advance(30_000);
    assert.deepEqual([listed(mirror), mirror.get("a").value], [[], "old"]);
  },

  async users_and_prefixes_keep_their_queues_apart(world) {
    const { tab, gateway, time, open } = await startKv(world), owners = [{ user: "ada" }, { user: "bob" }, { prefix: "a" }, { prefix: "b" }];
    const keyOf = ({ user, prefix }) => (prefix ?? "a") + (user ?? "");
    tab.kill();
    gateway.mode = "down";
    for (const owner of owners) {
      const opened = await open(owner);
      opened.mirror.put(keyOf(owner), "unsent");
      await time.advance(100);
      assert.deepEqual([listed(opened.mirror), opened.mirror.list().length], [[`${keyOf(owner)}=unsent queued`], 1]);
      opened.tab.kill();
    }
    gateway.mode = "up";
    for (const [at, owner] of owners.entries()) {
      const { mirror } = await open(owner);
      await time.advance(5000);
      assert.deepEqual([[...gateway.rows.keys()], mirror.status.synced], [owners.slice(0, at + 1).map(keyOf), true]);
    }
  },

  async private_writes_are_marked(world) {
    const { author, gateway, time, store, open } = await start(world);
    gateway.mode = "down";
    await store("1", "older", { time_ms: time.now - 1000 });
    await store("2", "newer", { time_ms: time.now + 100_000 });
    const { mirror, events } = await open();
    for (const [name, value] of [[1, "secret"], [2, "secret"], [3, TOO_LARGE]]) mirror.put(author.prefix + name, value, { private: true });
    await time.advance(100);
    gateway.mode = "up";
    await time.advance(20_000);
    assert.deepEqual(Object.fromEntries(events.filter(({ key }) => key).map((event) => [event.type, event.private])),
                     { conflict: true, rejected: true });
    assert.deepEqual(events.filter(({ replaced }) => replaced).map(({ type, keys, replaced }) => [type, keys, replaced.value]),
                     [["change", [author.prefix + 1], "older"]]);
    assert.deepEqual(mirror.writes().map((write) => write.private), [true, true]);
  },

  /** Version 0.3 stranded a draft under one prefix, and delivered a later value under another. */
  async a_stranded_draft_loses_to_a_later_write(world, full_ms = 0) {
    const { browser } = world, { load, storage } = browser, room_ms = world.time.now + full_ms;
    browser.load = (globals) => {
      Object.assign(globals.indexedDB, { databases: () => storage.databases(), deleteDatabase: (name) => storage.deleteDatabase(name) });
      globals.navigator.locks.query = async () => {  // Runs just before a queue is taken over.
        browser.full = world.time.now < room_ms;
        return { pending: [] };
      };
      return load(globals);
    };
    const { author, gateway, time, store, open } = await start(world), later = await store("1", "later"), { key } = later;
    const draft = { key, json: "draft", request: "old", made_ms: time.now - 60_000, seen_ms: 0 };
    for (const [prefix, content] of [["", { own: later }], ["~", { queue: draft }]])
      storage.open(`ptwop mirror ${JSON.stringify(["", ADDRESS, prefix, author.did, "owned"])}`).onupgradeneeded = ({ target }) => {
        target.result.browser = browser;
        target.onsuccess = () => target.result.close();
        for (const name of ["log", "meta", "queue", "own", "reports"]) target.result.createObjectStore(name);
        for (const [name, item] of Object.entries({ meta: { offset_ms: 0 }, ...content })) target.transaction.objectStore(name).add(item, 0);
      };
    await time.advance(100);
    const { mirror } = await open();
    await time.advance(20_000);
    assert.deepEqual([gateway.live(key).value, ...mirror.writes().map(({ state }) => state)], ["later", "conflict"]);
    assert(mirror.status.synced);
    // The copy under the other prefix waits for a mirror that takes it over, but not for ever.
    mirror.close();
    for (const [days, databases] of [[1, 2], [30, 1]]) {
      await time.advance(days * 86_400_000);
      (await open()).mirror.close();
      assert.equal((await storage.databases()).length, databases);
    }
  },

  async a_forged_record_is_requested_again_after_a_reload(world) {
    const { time, store, open } = await start(world), { key } = await store("1", "value");
    const stored = world.gateways[0].live(key), { record } = stored;
    stored.record = record.slice(0, -8) + "AAAAAAAA";
    const first = (await open()).mirror;
    await time.advance(5000);
    assert.equal(first.status.error.kind, "gateway_forged");
    first.close();
    stored.record = record;
    const { mirror } = await open();
    await time.advance(10_000);
    assert.deepEqual([mirror.status.synced, mirror.get(key)?.value], [true, "value"]);
  },

  async storage_is_cleared_at_any_moment_of_a_put(world) {
    const { author, gateway, time, open } = await start(world), { mirror } = await open();
    for (let ms = 0; ms < 20; ms += 0.5) {
      const key = author.prefix + ms;
      let outcome;
      mirror.put(key, "value").then(() => outcome = "queued", ({ kind }) => outcome = kind);
      await time.advance(ms);
      world.browser.clearStorage();
      await time.advance(7000);
      assert(outcome === "storage_failed" || (outcome && gateway.live(key)), `after ${ms} ms: ${outcome}, but not delivered`);
      assert(mirror.status.synced, `after ${ms} ms: not in sync`);
    }
  },

  async a_put_outlives_a_frozen_page(world) {
    const { author, gateway, time, open } = await start(world);
    for (const steps of [["put", "freeze"], ["freeze", "put"]]) {
      const { mirror, tab } = await open(), key = author.prefix + steps, sent = gateway.ops.size;
      gateway.mode = "down";
      mirror.put(key, "draft");
      await time.advance(100);
      for (const step of steps) {
        if (step === "freeze") tab.events.dispatchEvent(new Event(step));
        else for (const value of ["later draft", "last"]) mirror.put(key, value);
        await time.advance(0);
      }
      tab.kill();
      await time.advance(1000);
      gateway.mode = "up";
      const next = await open();
      await time.advance(3000);
      assert.deepEqual([steps, gateway.live(key)?.value, gateway.ops.size - sent, next.mirror.writes()], [steps, "last", 1, []]);
      next.tab.kill();
    }
  },

  // From the seed 238. The storage fills up before the last write has replaced the draft.
  async a_discard_brings_no_draft_back(world) {
    const { author, gateway, time, open } = await start(world), { mirror } = await open(), key = author.prefix + "1";
    gateway.mode = "down";
    mirror.put(key, "draft");
    await time.advance(100);
    mirror.put(key, "last");
    await time.advance(0);
    world.browser.full = true;
    await time.advance(100);
    assert.deepEqual(mirror.writes().map(({ value }) => value), ["draft", "last"]);
    world.browser.full = false;
    mirror.discard(mirror.writes().at(-1).id);
    await time.advance(100);
    assert.deepEqual(mirror.writes(), []);
  },

  async a_retry_replaces_no_other_write(world) {
    const { author, gateway, time, store, open } = await start(world);
    gateway.mode = "down";
    const { key } = await store("1", "rival", { time_ms: time.now + 100_000 });
    const { mirror } = await open({ user: "ada" }), outsider = (await open({ user: "ada", prefix: author.prefix + "2" })).mirror, results = [];
    const step = async (mode, act) => {
      gateway.mode = mode;
      act();
      await time.advance(25_000);
      return mirror.writes().map(({ state, value }) => `${state} ${value}`);
    };
    await step("down", () => mirror.put(key, "old"));
    assert.deepEqual(await step("up", () => {}), ["conflict old"]);
    const [{ id }] = mirror.writes(), retry = (one) => one.retry(id).then((done) => results.push(done));
    assert.deepEqual(await step("down", () => {
      mirror.put(key, TOO_LARGE);
      [mirror, outsider].forEach(retry);
      assert.equal(mirror.get(key).value, TOO_LARGE);
    }), ["conflict old", `queued ${TOO_LARGE}`]);
    await step("up", () => {});
    assert.deepEqual(await step("up", () => retry(mirror)), [`rejected ${TOO_LARGE}`]);
    assert.deepEqual([results, gateway.live(key).value], [[false, false, true], "old"]);
  },

  async a_kv_conflict_can_be_retried_under_a_new_prefix(world) {
    world.type = "kv";
    const { gateway, time, open } = await start(world), { mirror } = await open({ author: undefined, user: "ada" });
    mirror.put("a", "mine");
    gateway.add({ key: "a", value: "rival", time_ms: world.nextTime() });
    const updated = (await open({ author: undefined, user: "ada", prefix: "b" })).mirror, [{ id, state }] = updated.writes();
    updated.retry(id);
    await time.advance(3000);
    assert.deepEqual([state, gateway.live("a").value], ["conflict", "mine"]);
  },

  async a_refused_resend_is_reported_once(world) {
    const { gateway, time, store, open } = await start(world), { key } = await store("1", TOO_LARGE);
    const { mirror, events } = await open();
    for (let round = 0; round < 2; round++) {
      await store("2", "value");
      await time.advance(1000);
      gateway.goBack(2);
      await time.advance(30_000);
      assert.deepEqual(mirror.writes().map((write) => [write.key, write.value, write.error.kind]), [[key, TOO_LARGE, "too_large"]]);
    }
    assert.equal(events.filter(({ type }) => type === "rejected").length, 1);
  },

  async an_audit_ends_although_the_feed_does_not(world) {
    const { gateway, time, store, open } = await start(world), call = gateway.call.bind(gateway);
    gateway.call = async (method, params) => ({ ...await call(method, params), ...(params.prefix && { changes: [], more: true }) });
    await store("a/1", "value");
    const { mirror } = await open({ path: "a/", limit: 2 });
    await time.advance(5000);
    assert(mirror.status.synced);
  },

  async an_unused_copy_is_deleted(world) {
    const { author, time, store, open } = await start(world), { browser } = world;
    const storedCopies = async () => {
      const [{ name }] = await browser.storage.databases(), names = new Set();
      browser.storage.open(name).onsuccess = ({ target: { result } }) => {
        for (const part of ["copies", "log"])
          result.transaction(part).objectStore(part).getAllKeys().onsuccess = ({ target }) => target.result.forEach((key) => names.add([key].flat()[0]));
      };
      await time.advance(100);
      return names.size;
    };
    const leave = async (prefix, days) => {
      const opened = await open({ prefix: author.prefix + prefix });
      for (const name of "123") {
        await store(prefix + name, "value");
        await time.advance(500);
      }
      await time.advance(15_000);
      opened.tab.suspended = true;
      await time.advance(days * 86_400_000);
      return opened;
    };
    const { mirror, tab } = await leave("a", 20);
    await leave("b", 20);
    assert.equal(await storedCopies(), 2);
    await leave("c", 0);
    assert.equal(await storedCopies(), 2);
    // The first tab was open all the time, and another one has meanwhile started its copy again.
    await store("a4", "value");
    await open({ prefix: `${author.prefix}a` });
    await time.advance(10_000);
    tab.resume();
    await time.advance(10_000);
    assert.deepEqual([mirror.status.synced, mirror.list().length], [true, 4]);
  },

  an_upgrade_waits_for_room: (world) => SCENES.a_stranded_draft_loses_to_a_later_write(world, 2000),
};
