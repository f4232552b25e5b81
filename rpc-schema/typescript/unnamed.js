// Lets a mirror with a `user` take over what earlier versions stored without one. Two marks tell the age of a write or a copy:
//
// scoped     Stored by version 0.6 or later, which has the option `user`.
// tokenless  Stored without a `user` by a version that allows this only without a token. It stays where it is.
//
// Anything else may have been stored under another person's token. So its writes are taken over as rejected, and its rows are
// not shown. Only a mirror with an author and no token knows the data to be its own. It continues with what is not `scoped`.
import { pause } from "./caller.js";
import { deleteCopies, deleteCopy } from "./copy.js";
import { mirrorError } from "./errors.js";
import { adopt, isUnmerged, merge } from "./outbox.js";
import { inScope } from "./selection.js";
import { resultOf } from "./storage.js";
import { Store } from "./store.js";
import { takeTurn } from "./tabs.js";

export const UNKNOWN_USER = "unknown_user";
const RETRY_MS = 5000;

const isOwner = ({ author, hasToken }) => author && !hasToken;

/** Adds an author's `records` to the store `own`, unless it has later ones. */
const addRecords = ({ own }, records) => Promise.all(records.map(async (kept) => {
  if (!((await resultOf(own.get(kept.key)))?.time_ms >= kept.time_ms)) own.put(kept);
}));

/** Adds `entries` with receipts to the store `own`, unless it has their keys. The receipts get an id after those of all writes. */
async function addReceipts({ own, writes }, entries) {
  const id = await resultOf(writes.add({}));
  writes.delete(id);
  await Promise.all(entries.map(async (kept) => {
    if (!await resultOf(own.get(kept.key))) own.put({ ...kept, receipts: kept.receipts.map((one) => ({ ...one, id })) });
  }));
}

async function moveWrites(store, old, name, options) {
  const { prefix, author } = options, owner = isOwner(options);
  const staying = new Set(old.writes.filter(({ tokenless }) => tokenless).map(({ request }) => request));
  const isOurs = (item) => inScope({ prefix, author }, item) && (owner ? !item.scoped : !item.tokenless && !staying.has(item.about));
  // Otherwise the drafts that a write replaces would be listed too.
  const unmerged = owner ? [] : old.writes.filter((write) => isOurs(write) && isUnmerged(write));
  if (unmerged.length) await old.write((stores) => merge(stores, unmerged)).then(() => old.refresh());
  const writes = old.writes.filter(isOurs), reports = old.reports.filter(isOurs);
  const own = await old.read((stores) => resultOf(stores.own.getAll())), receipts = author ? [] : own.filter(isOurs);
  const isFirst = !await store.read(({ marks }) => resultOf(marks.get(name)));
  if (!isFirst && !writes.length && !reports.length && !receipts.length) return;
  const doubt = !owner && mirrorError(UNKNOWN_USER,
    "This write was queued without a `user`, perhaps by another person, and is not sent. Retry or discard it.");
  await store.publish(async (stores) => {
    await adopt(stores, name, writes.filter(({ state, id }) => state !== "sent" || (owner && !(id <= old.copy.meta.synced))), reports, doubt);
    await (author ? addRecords(stores, own) : addReceipts(stores, receipts));
  }, "strict");
  await old.write((stores) => {
    for (const { id } of writes) stores.writes.delete(id);
    for (const { id } of reports) stores.reports.delete(id);
    for (const { key } of receipts) stores.own.delete(key);
  }, "strict");
}

/** The rows are shown until a reload is complete. */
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
    if (isOwner(options)) await moveRows(store, old).catch(() => {});  // Without room for the rows, they are loaded again.
    else await old.write((stores) => deleteCopies(stores, ({ gateway, tokenless }) => gateway && !tokenless));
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
