// Takes over the data of version 0.3, which kept one database and one lock for each `prefix`.
// A tab that still runs that version keeps its database, and sends its own queue, until it closes.
import { pause } from "./caller.js";
import { fingerprint } from "./conditional.js";
import { UNUSED_MS } from "./copy.js";
import { adopt } from "./outbox.js";
import { openDatabase, resultOf, storageError, transact } from "./storage.js";

const HEAD = "ptwop mirror ";
const RETRY_MS = 5000;

async function withDatabase(name, work) {
  const database = await openDatabase(name).catch((error) => (error.name === "AbortError" ? null : Promise.reject(error)));
  if (database) await work(database).finally(() => database.close());
}

const readAll = (database, ...names) =>
  transact(database, "readonly", (stores) => Promise.all(names.map((name) => resultOf(stores[name].getAll()))));

/** The rows lack expiry times and decrypted values, so they are shown until a reload is complete. */
async function copyRows(store, database) {
  const { copy } = store, empty = copy.meta, [[meta], log] = await readAll(database, "meta", "log");
  if (!empty.gateway)
    await store.publish((stores) => copy.commit(stores, { ...empty, ...meta, stale: true }, log.flatMap(({ rows }) => rows), true));
}

async function moveWrites(store, database) {
  const [[meta], queue, own, reports] = await readAll(database, "meta", "queue", "own", "reports"), last = new Map();
  if (!queue.length && !own.length && !reports.length) return;
  const writes = queue.map((write) => {
    const before = last.get(write.key), follows = before && (write.base === undefined || write.base === fingerprint(before.json));
    last.set(write.key, write);
    return { ...write, state: "queued", after: follows ? before.request : undefined, offset_ms: meta?.offset_ms,
             floor_ms: write.seen_ms, signed: write.record && [write.time_ms] };
  });
  await store.publish(async (stores) => {
    await adopt(stores, database.name, writes, reports.map((one) => ({ ...one, request: `${database.name} ${one.id} ${one.key}` })));
    await Promise.all(own.map(async (kept) => {
      if (!((await resultOf(stores.own.get(kept.key)))?.time_ms >= kept.time_ms)) stores.own.put({ ...kept, due: kept.due && meta.gateway });
    }));
  }, "strict");
  await transact(database, "readwrite", (stores) => ["queue", "own", "reports"].forEach((name) => stores[name].clear()));
}

/** The databases of this origin, if the browser can list them. */
export const listDatabases = () => globalThis.indexedDB?.databases?.().catch(() => undefined);

/** Whether `name` may be a database of version 0.3. */
export const isLegacy = (name) => name.startsWith(HEAD);

/** Resolves once the databases that no old tab uses are taken over. One that fails is in the map `errors` until a retry succeeds. */
export async function importLegacy(store, databases, [url, channel, did], { prefix, path, type }, signal, errors) {
  const exact = path === undefined && HEAD + JSON.stringify([url, channel, prefix, did, type]);
  const start = `${HEAD}${JSON.stringify([url, channel]).slice(0, -1)},`;
  for (const { name } of databases ?? [{ name: exact || "" }]) {
    if (!name.startsWith(start) || (JSON.parse(name.slice(HEAD.length))[3] ?? undefined) !== did) continue;
    // Without room for the rows, they are loaded again after the old database is deleted.
    if (name === exact && !store.copy.meta.gateway) await withDatabase(name, (database) => copyRows(store, database)).catch(() => {});
    const take = (options) => navigator.locks.request(name, { mode: "shared", ...options }, async (lock) => {
      const { pending } = await navigator.locks.query();
      if (!lock || pending.some((one) => one.name === name && one.mode === "exclusive")) return void take({ signal });
      await withDatabase(name, (database) => moveWrites(store, database));
      // The rows of another prefix wait for its own mirror, as long as an unused copy would.
      if (name === exact || store.copy.meta.created_ms < Date.now() - UNUSED_MS) indexedDB.deleteDatabase(name);
      errors.delete(name);
    }).catch((error) => {
      errors.set(name, storageError(error));
      pause(RETRY_MS, signal).then(() => signal.aborted || take({ signal }));
    });
    await take({ ifAvailable: true });
  }
}
