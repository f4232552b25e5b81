// Lets a mirror with a `user` take over what versions 0.3 to 0.5 stored. Those had no such option, so their writes name no owner.
// What a later version stores without a `user` is marked as `scoped`, and stays where it is.
import { pause } from "./caller.js";
import { deleteCopy } from "./copy.js";
import { adopt } from "./outbox.js";
import { inScope } from "./selection.js";
import { resultOf } from "./storage.js";
import { Store } from "./store.js";
import { takeTurn } from "./tabs.js";

const RETRY_MS = 5000;

async function moveWrites(store, old, name, { prefix, author }) {
  const isOurs = (item) => !item.scoped && inScope({ prefix, author }, item);
  const writes = old.writes.filter((write) => isOurs(write) && !(write.state === "sent" && write.id <= old.copy.meta.synced));
  const reports = old.reports.filter(isOurs), isFirst = !await store.read(({ marks }) => resultOf(marks.get(name)));
  if (!isFirst && !writes.length && !reports.length) return;
  const records = author ? await old.read(({ own }) => resultOf(own.getAll())) : [];
  await store.publish(async (stores) => {
    await adopt(stores, name, writes, reports);
    await Promise.all(records.map(async (kept) => {
      if (!((await resultOf(stores.own.get(kept.key)))?.time_ms >= kept.time_ms)) stores.own.put(kept);
    }));
  }, "strict");
  await old.write((stores) => {
    for (const { id } of writes) stores.writes.delete(id);
    for (const { id } of reports) stores.reports.delete(id);
  }, "strict");
}

/** The rows are shown until a reload with this user's token is complete. */
async function moveRows(store, old) {
  const { copy } = store, { meta, rows, name } = old.copy, { revision, batches, created_ms } = copy.meta;
  if (copy.meta.gateway || !meta.gateway || meta.scoped) return;
  await store.publish((stores) => copy.commit(stores, { ...meta, revision, batches, created_ms, synced: 0, stale: true }, [...rows.values()], true));
  await old.write((stores) => deleteCopy(stores, name));
}

/**
 * Moves the data of the database `name` into `store`, after `fill(old)` has added that of version 0.3, and again whenever it adds more.
 * A failure is in the map `errors` until a retry succeeds.
 */
export async function importUnnamed(store, name, options, signal, errors, fill) {
  let filled = false;
  const take = () => takeTurn(name, async () => {
    await old.refresh();
    if (old.error) throw old.error;
    await moveWrites(store, old, name, options);
    await moveRows(store, old).catch(() => {});  // Without room for the rows, they are loaded again.
    errors.delete(name);
  }).catch((error) => {
    errors.set(name, error);
    pause(RETRY_MS, signal).then(() => signal.aborted || take());
  });
  const old = new Store(name, options, { refresh() {}, commit: () => filled && take(), deleted: () => old.close() });
  signal.addEventListener("abort", () => old.close());
  await old.refresh();
  await fill(old);
  filled = true;
  await take();
}
