// What Keyv's own suite leaves out.
import assert from "node:assert/strict";
import { once } from "node:events";
import { symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";

import Keyv from "keyv";
import { Client } from "ptwop";
import { KeyvPtwop } from "ptwop/keyv";

import { a, create, folder, sockets } from "./support.mjs";

const open = (channel, namespace) => new Keyv({ store: new KeyvPtwop(a, channel), namespace, throwOnErrors: true });

async function entriesOf(keyv) {
  const entries = [];
  for await (const entry of keyv.iterator()) entries.push(entry);
  return entries;
}

test("more keys and bytes than one call holds", async () => {
  const keyv = open(await create("kv"), "n"), keys = Array.from({ length: 1200 }, (_, i) => `k${i}`);
  const values = keys.map((key, i) => (i < 5 ? key.repeat(300_000) : key));
  await keyv.setMany(keys.map((key, i) => ({ key, value: values[i] })));
  assert.deepEqual(await keyv.getMany([...keys, "absent", "k9"]), [...values, undefined, "k9"]);
  assert.equal((await entriesOf(keyv)).length, 1200);
  await keyv.clear();
  assert.deepEqual(await entriesOf(keyv), []);
});

test("long keys, and namespaces that begin alike", async () => {
  const channel = await create("kv"), [one, other] = [open(channel, "n"), open(channel, "n/v")], key = "é".repeat(600);
  await a.kv.put(channel, "foreign", 1);
  await one.set(key, 1);
  await other.set(key, 2);
  assert.deepEqual([await one.get(key), await entriesOf(one)], [1, [[key, 1]]]);
  await one.clear();
  assert.deepEqual([await one.has(key), await other.delete(key), await other.delete(key)], [false, true, false]);
  assert.deepEqual((await a.kv.list(channel)).entries.map((entry) => entry.key), ["foreign"]);
});

test("the daemon expires entries", async () => {
  const channel = await create("kv"), store = new KeyvPtwop(a, channel);
  await store.set("gone", "1");
  await store.set("gone", "1", -1);
  await open(channel, "n").set("later", 1, 3_600_000.5);
  const { entries } = await a.kv.list(channel);
  assert.equal(entries.length, 1);
  assert.ok((await a.kv.get(channel, entries[0].key)).expires_ms);
});

// These clients would retry for longer than a test may take.
const PATIENT = { timeoutMs: 3_600_000 };

test("while the daemon is away, reads give up and writes wait", async (t) => {
  const channel = await create("kv"), path = `${folder}/away.sock`, client = new Client(path, PATIENT);
  const store = new KeyvPtwop(client, channel), other = new KeyvPtwop(client, channel);
  await new KeyvPtwop(a, channel).set("old", 1);
  const writes = Promise.all([store.set("new", 2), store.delete("old")]);
  await assert.rejects(store.get("old"), { name: "Disconnected" });
  const { mock } = t.mock.method(client, "call");
  for (const read of [() => other.get("old"), () => store.getMany(["old"]), () => store.iterator().next()]) {
    await assert.rejects(read, { name: "Disconnected" });
  }
  assert.ok(mock.calls.every((call) => call.arguments[2].once), "only probes were sent, which are not retried");
  symlinkSync(sockets[0], path);
  assert.equal(await store.get("absent").catch(() => writes.then(() => store.get("absent"))), undefined);
  assert.deepEqual([await writes, await other.getMany(["old", "new"])], [[true, true], [undefined, 2]]);
});

test("reads give up on a daemon that hangs, and resume after it", async (t) => {
  const channel = await create("kv"), path = `${folder}/hung.sock`, store = new KeyvPtwop(new Client(path, PATIENT), channel);
  const connections = [], server = createServer((connection) => connections.push(connection)).listen(path);
  await once(server, "listening");
  t.after(() => server.close());
  await new KeyvPtwop(a, channel).set("key", 1);
  for (let i = 0; i < 3; i++) await assert.rejects(store.get("key"), { name: "Disconnected" });
  for (const connection of connections) connection.destroy();
  await once(server.close(), "close");
  symlinkSync(sockets[0], path);
  while (await store.get("key").catch(() => pause(10)) !== 1);
});

test("a missing channel is an error", () => assert.rejects(new KeyvPtwop(a, "none").delete("key"), { kind: "no_channel" }));
