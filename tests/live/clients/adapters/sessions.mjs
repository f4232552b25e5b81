import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { promisify } from "node:util";

import express from "express";
import session from "express-session";
import { PtwopStore } from "ptwop/express-session";

import { a, b, carry, create, share, sync } from "./support.mjs";

const HOUR_MS = 3_600_000, DAY_MS = 24 * HOUR_MS;
const call = (store, method, ...values) => promisify(store[method]).apply(store, values);
const keysOf = async (channel) => (await a.kv.list(channel)).entries.map((entry) => entry.key.split("/").slice(3).join("/"));

/** Starts a site. Returns a function that runs `action(request.session)` in a request of `browser`, and returns the session's fields. */
async function site(t, client, channel, browser, resave) {
  const actions = [], store = new PtwopStore(client, channel);
  const app = express().use(session({ store, secret: "s", resave, saveUninitialized: false, cookie: { maxAge: HOUR_MS } }));
  app.get("/:number", async (request, response) => {
    await actions[request.params.number](request.session);
    response.json({ ...request.session, cookie: undefined });
  });
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return async (action = () => {}) => {
    const response = await fetch(`http://127.0.0.1:${server.address().port}/${actions.push(action) - 1}`, { headers: browser });
    browser.cookie ??= response.headers.get("set-cookie").split(";")[0];
    return response.json();
  };
}

function skip(t, ms) {
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + ms);
}

for (const resave of [false, true]) describe(`resave: ${resave}`, () => {
  async function loggedIn(t) {
    const channel = await share("kv"), browser = {};
    const [onA, onB] = [await site(t, a, channel, browser, resave), await site(t, b, channel, browser, resave)];
    await onA((s) => Object.assign(s, { user: "ada", admin: true, cart: [] }));
    await carry(a, b, channel);
    return { channel, onA, onB };
  }

  for (const logout of ["destroy", "regenerate"]) test(`another machine does not undo ${logout}`, async (t) => {
    const { channel, onA, onB } = await loggedIn(t);
    await onA((s) => call(s, logout));
    assert.equal((await onB()).user, "ada");
    await onB((s) => { s.user = "eve"; s.cookie.maxAge = DAY_MS; });
    await sync(channel);
    assert.deepEqual([await onA(), await onB()], [{}, {}]);
  });

  test("another machine does not undo a change", async (t) => {
    const { channel, onA, onB } = await loggedIn(t);
    await onA((s) => { delete s.admin; s.cart.push("tea"); });
    await onB();
    await onB(async (s) => { await call(s, "reload"); s.req.session.theme = "dark"; });
    await sync(channel);
    for (const visit of [onA, onB]) assert.deepEqual(await visit(), { user: "ada", cart: ["tea"], theme: "dark" });
  });

  test("another machine does not undo a longer lifetime", async (t) => {
    const { channel, onA, onB } = await loggedIn(t);
    await onA((s) => { s.cookie.maxAge = 30 * DAY_MS; });
    await onB();
    await sync(channel);
    skip(t, 29 * DAY_MS);
    assert.equal((await onB()).user, "ada");
  });

  test("a slow request undoes nothing on its own machine", async (t) => {
    const { onA } = await loggedIn(t);
    await onA(async (s) => { await onA((other) => { other.admin = false; }); s.cart = ["tea"]; });
    assert.deepEqual(await onA(), { user: "ada", admin: false, cart: ["tea"] });
    await onA(async (s) => { await onA((other) => call(other, "destroy")); s.user = "eve"; });
    assert.deepEqual(await onA(), {});
  });

  test("a request can take back what it has saved", async (t) => {
    const { onA } = await loggedIn(t);
    await onA((s) => { s.user = "eve"; s.save(); s.user = "ada"; });
    assert.equal((await onA()).user, "ada");
  });

  test("a cookie may last until the browser closes", async (t) => {
    const { onA } = await loggedIn(t);
    await onA((s) => { s.cookie.expires = false; });
    skip(t, 20 * HOUR_MS);
    assert.equal((await onA((s) => assert.ok(!s.cookie.expires))).user, "ada");
    skip(t, DAY_MS + 1000);
    assert.deepEqual(await onA(), {});
  });

  test("a request that takes no time renews a session without an expiry", async (t) => {
    const { onA } = await loggedIn(t);
    let now = Date.now();
    t.mock.method(Date, "now", () => now);
    await onA((s) => { s.cookie.maxAge = null; });
    for (let i = 0; i < 3; i++) {
      now += 20 * HOUR_MS;
      assert.equal((await onA()).user, "ada");
    }
  });

  test("requests keep a session alive", async (t) => {
    const { onA } = await loggedIn(t);
    for (let i = 0; i < 3; i++) {
      skip(t, 0.75 * HOUR_MS);
      assert.equal((await onA()).user, "ada");
    }
    skip(t, HOUR_MS + 1000);
    assert.deepEqual(await onA(), {});
  });
});

test("the store's own methods", async () => {
  const channel = await create("kv"), store = new PtwopStore(a, channel), other = new PtwopStore(a, channel, { prefix: "default/a" });
  const cookie = { originalMaxAge: null, expires: null }, odd = JSON.parse('{"__proto__": {"/": 1}, "a/b": "\\ud800", "": null}');
  await call(store, "set", "a", { cookie, old: 1 });
  await call(store, "set", "a", { cookie, user: "ada" });
  await call(store, "set", "a/f", { cookie, ...odd });
  await call(other, "set", "a", { cookie });
  await call(store, "touch", "a", { cookie, user: "stale" });
  await call(store, "touch", "absent", { cookie });
  assert.deepEqual(await call(store, "all"), { "a": { cookie, user: "ada" }, "a/f": { cookie, ...odd } });
  await call(store, "clear");
  assert.deepEqual([await call(store, "length"), await call(store, "get", "a"), await call(other, "length")], [0, null, 1]);
  await assert.rejects(call(new PtwopStore(a, "none"), "get", "a"), { kind: "no_channel" });
});

test("a logout may arrive before its session", async () => {
  const channel = await share("kv");
  await call(new PtwopStore(a, channel), "destroy", "id");
  await call(new PtwopStore(b, channel), "set", "id", { cookie: {}, user: "ada" });
  await sync(channel);
  assert.equal(await call(new PtwopStore(b, channel), "get", "id"), null);
  await new PtwopStore(a, channel).prune();
  assert.deepEqual(await keysOf(channel), ["ended"]);
});

test("a machine that is cut off does not prune a session that is in use elsewhere", async (t) => {
  const channel = await share("kv"), here = new PtwopStore(a, channel), there = new PtwopStore(b, channel);
  await call(here, "set", "id", { cookie: {}, user: "ada" });
  await sync(channel);
  skip(t, 3 * DAY_MS);
  await call(there, "touch", "id", { cookie: {} });
  await here.prune();
  await sync(channel);
  assert.equal((await call(here, "get", "id"))?.user, "ada");
  skip(t, 33 * DAY_MS);
  await here.prune();
  assert.deepEqual(await keysOf(channel), ["ended"]);
});

test("the hourly prune leaves only a mark that expires", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const channel = await create("kv"), store = new PtwopStore(a, channel, { ttlMs: HOUR_MS }), { mock } = t.mock.method(store, "prune");
  const prune = () => { t.mock.timers.tick(HOUR_MS); return mock.calls.at(-1).result; };
  await call(store, "set", "id", { cookie: {}, user: "ada" });
  skip(t, 2 * HOUR_MS);
  await prune();
  assert.deepEqual([await call(store, "get", "id"), await keysOf(channel)], [null, ["cookie", "f/user", "renewed"]]);
  skip(t, DAY_MS);
  await prune();
  assert.deepEqual(await keysOf(channel), ["ended"]);
  assert.ok((await a.kv.get(channel, "express-session/default/id/ended")).expires_ms);
  store.close();
  await prune();
  assert.equal(mock.calls.length, 2);
});
