// Saves a session, and destroys it for good.
import assert from "node:assert/strict";
import { promisify } from "node:util";
import type { SessionData } from "express-session";
import { Client } from "ptwop";
import { PtwopStore } from "ptwop/express-session";

declare module "express-session" {
  interface SessionData {
    user: string;
  }
}

const client = new Client();
await client.channel.create("sessions", "kv");
const options = { prefix: "shop", ttlMs: 3_600_000, prune: false };
const store = new PtwopStore(client, "sessions", options);
const [get, set] = [promisify(store.get.bind(store)), promisify(store.set.bind(store))];
const session = (): SessionData => ({ cookie: { originalMaxAge: null }, user: "Ada" });

await set("id", session());
assert.equal((await get("id"))?.user, "Ada");
assert.equal(await promisify(store.length.bind(store))(), 1);
await promisify(store.destroy.bind(store))("id");
await set("id", session());
assert.ok(!(await get("id")));
await store.prune();
await client.close();
