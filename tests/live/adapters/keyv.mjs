// What Keyv's own suite leaves out.
import assert from "node:assert/strict";
import { test } from "node:test";

import Keyv from "keyv";
import { KeyvPtwop } from "ptwop/keyv";

import { a, create } from "./support.mjs";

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

test("a missing channel is an error", () => assert.rejects(new KeyvPtwop(a, "none").delete("key"), { kind: "no_channel" }));
