// IndexedDB with promises.

export const resultOf = (request) => new Promise((resolve, reject) => {
  request.onsuccess = () => resolve(request.result);
  request.onerror = () => reject(request.error);
});

/** Opens or creates a database. `stores` maps each store's name to its options, and to a field to `index`. */
export async function openDatabase(name, stores) {
  if (!globalThis.indexedDB) throw new TypeError("IndexedDB is missing: mirrors and stored authors need a browser.");
  const request = indexedDB.open(name, 1);
  request.onupgradeneeded = () => {
    for (const [storeName, { index, ...options }] of Object.entries(stores)) {
      const store = request.result.createObjectStore(storeName, options);
      if (index) store.createIndex(index, index);
    }
  };
  return resultOf(request);
}

/** Runs `work(stores)` in one transaction, and resolves after the commit. `work` may only await `resultOf`. */
export async function transact(database, mode, work, durability = "default") {
  const names = [...database.objectStoreNames], transaction = database.transaction(names, mode, { durability });
  const committed = new Promise((resolve, reject) => {
    transaction.oncomplete = resolve;
    transaction.onabort = () => reject(transaction.error);
  });
  const worked = (async () => work(Object.fromEntries(names.map((name) => [name, transaction.objectStore(name)]))))();
  worked.catch(() => transaction.abort()).catch(() => {});  // A failed request has aborted it already.
  return (await Promise.all([worked, committed]))[0];
}
