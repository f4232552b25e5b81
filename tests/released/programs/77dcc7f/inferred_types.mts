// A variable that starts as a new client, a result or a mirror's status accepts any other.
import { Client, type Mirror, type MirrorEvent, type MirrorStatus, type Value } from "ptwop";

function same(seen: unknown, expected: unknown) {
  if (JSON.stringify(seen) !== JSON.stringify(expected)) throw new Error(`Unexpected: ${JSON.stringify(seen)}`);
}

const shared: Client = new Client(undefined, { bigint: true });
await shared.channel.create("notes", "kv");
await shared.kv.put("notes", "a", null);

async function keys(db = new Client()) {
  return (await db.kv.list("notes")).entries.map((entry) => entry.key);
}
same(await keys(shared), ["a"]);

class Store {
  db = new Client();
  async read(fallback: Value) {
    let value = (await this.db.kv.get("notes", "a")).value;
    value ??= fallback;
    return value;
  }
  async entries(from: Client) {
    let page = await this.db.kv.list("notes");
    page = await from.kv.list("notes");
    return page.entries.length;
  }
}
const store = new Store();
same(await store.read("none"), "none");
same(await store.entries(shared), 1);
await store.db.close();
store.db = shared;
same(await store.read([1]), [1]);

const long: Value = 2n ** 60n;
await shared.kv.put("notes", "long", long);
const { value } = await shared.kv.get("notes", "long");
same(typeof value === "bigint" && (value + 1n).toString(), "1152921504606846977");
await shared.close();

// Mirrors need a browser, so these are only type-checked.
export const offline: MirrorStatus = { online: false, gateway: null, loaded: false, queued: 0 };
export function follow(mirror: Mirror) {
  let status = mirror.status;
  mirror.subscribe((event: MirrorEvent) => {
    if (event.type === "status") status = event.status;
  });
  return () => status;
}
