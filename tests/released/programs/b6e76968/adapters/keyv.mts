// Keeps two namespaces in one channel.
import assert from "node:assert/strict";
import Keyv from "keyv";
import { Client } from "ptwop";
import { KeyvPtwop } from "ptwop/keyv";

const client = new Client();
await client.channel.create("cache", "kv", { history_ms: 0 });
const [pages, users] = ["pages", "users"].map((namespace) => new Keyv({ store: new KeyvPtwop(client, "cache"), namespace }));
await pages.set("home", { html: "<p>" }, 3_600_000);
await users.set("home", "Ada");
assert.deepEqual(await pages.get(["home", "other"]), [{ html: "<p>" }, undefined]);
await pages.clear();
assert.deepEqual([await pages.get("home"), await users.get("home")], [undefined, "Ada"]);
assert.equal(await users.delete("home"), true);
await client.close();
