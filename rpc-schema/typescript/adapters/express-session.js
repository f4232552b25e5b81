// The express-session store: `session({ store: new PtwopStore(client, "sessions"), … })`. sessions.js describes its keys.
import process from "node:process";

import expressSession from "express-session";

import { Sessions, toStored } from "./sessions.js";

/**
 * @import { SessionData, Store } from "express-session"
 * @import { Client } from "../index.js"
 * @import { PtwopStoreOptions } from "./express-session.js"
 * @import { Stored } from "./sessions.js"
 * @typedef {(error: any, value?: any) => void} Callback
 */

const PRUNE_MS = 3_600_000;

/** @param {unknown} error */
const report = (error) => error && process.emitWarning(`ptwop: the session store failed: ${error}`);

/** Calls back outside the promise, so that an exception in `callback` is not swallowed. @param {Promise<unknown>} promise */
function settle(promise, /** @type {Callback} */ callback = report) {
  promise.then((value) => process.nextTick(callback, null, value), (error) => process.nextTick(callback, error));
}

export class PtwopStore extends expressSession.Store {
  #sessions;
  #timer;
  /** Each session object as it was loaded or last saved. @type {WeakMap<object, { id: string, stored: Promise<Stored | undefined> }>} */
  #known = new WeakMap();

  /** @param {Client} client @param {string} channel @param {PtwopStoreOptions} options */
  constructor(client, channel, { prune = true, ...options } = {}) {
    super();
    this.#sessions = new Sessions(client, channel, options);
    if (prune) this.#timer = setInterval(() => settle(this.prune()), PRUNE_MS).unref();
  }

  /** @param {string} id @param {Callback} callback */
  get(id, callback) {
    settle(this.#sessions.read(id).then((stored) => {
      const session = this.#sessions.toSession(stored);
      // A cookie without an expiry does not show when it was renewed.
      if (session) this.#known.set(session, { id, stored: Promise.resolve(toStored(session).set("renewed", stored.get("renewed"))) });
      return session;
    }), callback);
  }

  /** express-session copies the result of `get` into the request's own object. @type {Store["createSession"]} */
  createSession(request, data) {
    const session = super.createSession(request, data), known = this.#known.get(data);
    if (known) this.#known.set(session, known);
    return session;
  }

  /** @param {string} id @param {SessionData} session @param {Callback} [callback] */
  set(id, session, callback) { settle(this.#save(id, session), callback); }

  /** @param {string} id @param {SessionData} session @param {Callback} [callback] */
  touch(id, session, callback) { settle(this.#save(id, session, false), callback); }

  /** @param {string} id @param {Callback} [callback] */
  destroy(id, callback) { settle(this.#sessions.end(id), callback); }

  /** @param {Callback} callback */
  all(callback) { settle(this.#live().then(Object.fromEntries), callback); }

  /** @param {Callback} callback */
  length(callback) { settle(this.#live().then((live) => live.length), callback); }

  /** @param {Callback} [callback] */
  clear(callback) { settle(this.#endAll(), callback); }

  prune() { return this.#sessions.prune(); }

  close() { clearInterval(this.#timer); }

  /** Saves of one object run in order, each against the one before. @param {string} id @param {SessionData} session */
  async #save(id, session, withFields = true) {
    const current = toStored(withFields ? session : { cookie: session.cookie }), known = this.#known.get(session);
    const earlier = known?.id === id ? known.stored : Promise.resolve(undefined);
    const saved = earlier.then(async (loaded) => {
      const before = loaded ?? await this.#sessions.read(id), after = withFields ? current : new Map([...before, ...current]);
      if (withFields || before.has("cookie")) await this.#sessions.write(id, before, after);
      return withFields || loaded ? after : undefined;
    });
    this.#known.set(session, { id, stored: saved.catch(() => earlier) });
    await saved;
  }

  async #live() {
    const live = [];
    for await (const [id, stored] of this.#sessions.scan()) live.push([id, this.#sessions.toSession(stored)]);
    return live.filter(([, session]) => session);
  }

  async #endAll() {
    for await (const [id, stored] of this.#sessions.scan()) if (!stored.has("ended")) await this.#sessions.end(id);
  }
}
