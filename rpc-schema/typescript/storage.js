// IndexedDB with promises.
import { mirrorError } from "./errors.js";

/** Explains an error of IndexedDB, whose own message can be empty. Keeps its `name`. */
export function storageError(cause) {
  const { name, message, kind } = cause;
  if (kind) return cause;
  return Object.assign(name === "QuotaExceededError"
    ? mirrorError("storage_full", "The browser's storage for this site is full: nothing was stored. Free some space.")
    : mirrorError("storage_failed", `The browser's storage failed (${message || name}): nothing was stored.`), { name, cause });
}

export const resultOf = (request) => new Promise((resolve, reject) => {
  request.onsuccess = () => resolve(request.result);
  request.onerror = () => reject(request.error);
});

/**
 * Opens or creates a database. `stores` maps each store's name to its options, and to a field to `index`.
 * Without `stores`, a missing database is an AbortError.
 */
export async function openDatabase(name, stores) {
  if (!globalThis.indexedDB) throw new TypeError("IndexedDB is missing: mirrors and stored authors need a browser.");
  const request = indexedDB.open(name, 1);
  request.onupgradeneeded = () => {
    if (!stores) return request.transaction.abort();
    for (const [storeName, { index, ...options }] of Object.entries(stores)) {
      const store = request.result.createObjectStore(storeName, options);
      if (index) store.createIndex(index, index);
    }
  };
  return resultOf(request);
}

// A transaction of a frozen tab would block all other tabs. It is aborted, and runs again when the tab resumes.
const running = new Set();
let thaw = null;
globalThis.document?.addEventListener?.("freeze", () => {
  thaw = new Promise((resolve) => document.addEventListener("resume", () => resolve(thaw = null), { once: true }));
  running.forEach((postpone) => postpone());
});

export const isFrozen = () => Boolean(thaw);

/** Returns false if the transaction is already committing or has ended. */
function abort(transaction) {
  try {
    transaction.abort();
    return true;
  } catch {
    return false;
  }
}

/**
 * Runs `work(stores)` in one transaction, and resolves after the commit. `work` may only await `resultOf`, and may run again.
 * A `blind` one awaits nothing. The browser commits it even if the page is frozen at once.
 */
export async function transact(database, mode, work, durability = "default", blind = false) {
  if (thaw && !blind) await thaw;
  const names = [...database.objectStoreNames], transaction = database.transaction(names, mode, { durability });
  const stores = Object.fromEntries(names.map((name) => [name, transaction.objectStore(name)]));
  let postpone, fail;
  return new Promise((resolve, reject) => {
    running.add(postpone = () => abort(transaction) && resolve(transact(database, mode, work, durability)));
    const worked = (async () => work(stores))();
    if (blind) transaction.commit();
    transaction.oncomplete = () => resolve(worked);
    transaction.onabort = fail = () => reject(transaction.error ?? new DOMException("", "AbortError"));
    // In Chromium, a transaction that begins while the storage is being cleared gets no event of its own.
    database.addEventListener("close", fail);
    // The requests of an aborted transaction do not name the cause.
    worked.catch((error) => abort(transaction) && reject(error));
  }).finally(() => {
    running.delete(postpone);
    database.removeEventListener("close", fail);
  });
}
