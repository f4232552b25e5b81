// A browser whose tabs each run their own instance of the client, with globals that follow the scheduler.
import { createHash } from "node:crypto";
import { createRequire } from "node:module";

import { Locks } from "./locks.mjs";

const { forceCloseDatabase, IDBFactory, IDBKeyRange, IDBObjectStore } = createRequire(import.meta.url)("fake-indexeddb");
const STORAGE_STEP_MS = 0.25;

const hash = (...parts) => createHash("sha512").update(Buffer.concat(parts)).digest();

// WebCrypto's threads would make runs differ. Here a signature is a hash, a key is its own public key, and the cipher changes nothing.
const subtle = {
  importKey: async (_format, bytes) => Buffer.from(bytes.subarray(-32)),
  exportKey: async (_format, key) => ({ d: key.toString("base64url"), x: key.toString("base64url") }),
  sign: async (_algorithm, key, message) => hash(key, message),
  verify: async (_algorithm, key, signature, message) => hash(key, message).equals(signature),
  deriveKey: async (_algorithm, material) => material,
  encrypt: async (_algorithm, _key, bytes) => bytes,
  decrypt: async (_algorithm, _key, bytes) => bytes,
  digest: async (_algorithm, bytes) => hash(bytes),
};

for (const method of ["add", "put"]) {
  const original = IDBObjectStore.prototype[method];
  IDBObjectStore.prototype[method] = function (...given) {
    if (this.transaction.db.browser.full) throw new DOMException("", "QuotaExceededError");
    return original.apply(this, given);
  };
}

export class Browser {
  tabs = [];
  full = false;
  skew_ms = 0;
  uncaught = [];
  locks = new Locks();
  storage = new IDBFactory();

  /** `load(globals)` returns the client's exports, and `fetch(tab, url, request)` plays the network. */
  constructor(time, load, fetch) {
    Object.assign(this, { time, load, fetch });
    globalThis.setImmediate = (run) => time.after(STORAGE_STEP_MS, run);  // fake-indexeddb's task queue
  }

  clearStorage() {
    this.storage = new IDBFactory();
    for (const tab of this.tabs) tab.closeDatabases();
  }
}

export class Tab {
  suspended = false;
  events = new EventTarget();
  channels = new Set();
  #browser;
  #deferred = [];
  #databases = [];
  #transactions = new Set();

  constructor(browser) {
    this.#browser = browser;
    this.client = browser.load(this.#globals());
  }

  after(ms, run) { this.#browser.time.after(ms, () => this.#whenAwake(run)); }

  resume() {
    this.suspended = false;
    for (const run of this.#deferred.splice(0)) this.after(0, run);
  }

  /** Ends the tab without running any of its code. */
  kill() {
    this.suspended = true;
    this.#browser.tabs = this.#browser.tabs.filter((tab) => tab !== this);
    this.#browser.locks.releaseAll(this);
    this.closeDatabases();
  }

  closeDatabases() {
    for (const transaction of this.#transactions) {
      if (["committing", "finished"].includes(transaction._state)) continue;
      if (!transaction._started) transaction.onabort = null;  // Chromium sends such a transaction no event.
      transaction.abort();
    }
    this.#databases.splice(0).forEach(forceCloseDatabase);
  }

  #whenAwake(run) { return this.suspended ? this.#deferred.push(run) : run(); }

  /** Holds back the handlers `names` of `target` while the tab is suspended. A running transaction still completes. */
  #gate(target, ...names) {
    for (const name of names) {
      let handler;
      Object.defineProperty(target, name, { get: () => () => this.#whenAwake(() => handler?.()), set(given) { handler = given; } });
    }
    return target;
  }

  #openDatabase(name, version) {
    const browser = this.#browser, { storage } = browser, request = storage.open(name, version);
    request.addEventListener("success", () => {
      const database = request.result, begin = database.transaction.bind(database), dispatch = database.dispatchEvent.bind(database);
      database.dispatchEvent = (event) => this.#whenAwake(() => dispatch(event));
      database.browser = browser;
      database.transaction = (...given) => {
        const transaction = this.#gate(begin(...given), "oncomplete", "onabort");
        this.#transactions.add(transaction);
        transaction.addEventListener("complete", () => this.#transactions.delete(transaction));
        return transaction;
      };
      if (storage === browser.storage) this.#databases.push(database);
      else forceCloseDatabase(database);
    });
    return this.#gate(request, "onsuccess");
  }

  #globals() {
    const tab = this, browser = this.#browser, { time } = browser, start = time.now;
    const timer = (repeats) => (run, ms = 0) => {
      const handle = {}, arm = () => tab.after(ms, () => handle.cleared || (repeats && arm(), run()));
      arm();
      return handle;
    };
    const clear = (handle = {}) => { handle.cleared = true; };
    return {
      Date: { now: () => Math.floor(time.now + browser.skew_ms) },
      performance: { now: () => time.now - start },
      Math: Object.create(Math, { random: { value: time.random } }),
      crypto: { subtle, getRandomValues: (words) => words.fill(time.random() * 2 ** 32) },
      setTimeout: timer(false), setInterval: timer(true), clearTimeout: clear, clearInterval: clear,
      addEventListener: (...given) => tab.events.addEventListener(...given),
      document: tab.events,
      reportError: (error) => browser.uncaught.push(error),
      fetch: (url, request) => browser.fetch(tab, url, request),
      navigator: { locks: { request: (...given) => browser.locks.request(tab, ...given) } },
      indexedDB: { open: (...given) => tab.#openDatabase(...given), databases: async () => [] },
      IDBKeyRange,
      BroadcastChannel: class {
        constructor(name) { tab.channels.add(Object.assign(this, { name })); }

        close() { tab.channels.delete(this); }

        postMessage(data) {
          for (const other of browser.tabs)
            for (const channel of other.channels)
              if (channel !== this && channel.name === this.name) other.after(1, () => channel.onmessage({ data }));
        }
      },
    };
  }
}
