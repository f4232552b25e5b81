// The agent for the Node adapters: `node agent.mjs CLIENT`. See tests/support/connection_scenarios.py.
import { createInterface } from "node:readline";

import Sqlite from "better-sqlite3";
import { Client } from "ptwop";

/** Enters a callback API. Returns the callback's argument, and `leave`, which ends the callback and waits for `enter`'s result. */
function hold(enter) {
  return new Promise((entered, failed) => {
    const done = enter((inner) => new Promise((resolve, reject) => {
      entered({ inner, leave: (error) => { (error ? reject : resolve)(error); return done; } });
    }));
    done.catch(failed);
  });
}

/** What the libraries share. `db` is the object on which statements run. */
class Agent {
  streams = [];

  async open({ file, channel, socket, wait_ms, statement_ms }) {
    if (file) this.sqlite = new Sqlite(file, { timeout: wait_ms });
    else this.client = new Client(socket);
    this.db = await this.connect(channel, { timeoutMs: Math.min(wait_ms, statement_ms) });
  }

  async close() {
    for (const stream of this.streams) await stream.return();
    if (this.transaction) await this.rollback().catch(() => {});
    await (this.sqlite ?? this.client).close();
  }

  get runner() { return this.transaction?.inner ?? this.db; }

  /** The adapters have no counterpart. */
  define() { this.sqlite?.function("twice", (number) => 2 * number); }

  async begin() { this.transaction = await hold((work) => this.transact(work)); }

  commit() { return this.#end(); }

  async rollback() {
    const reason = new Error("rollback");
    await this.#end(reason).catch((error) => (error === reason ? undefined : Promise.reject(error)));
  }

  async #end(error) {
    const { leave } = this.transaction;
    this.transaction = undefined;
    await leave(error);
  }

  async crowd({ sql, count }) {
    const results = await Promise.all(Array.from({ length: count }, async () => (await this.query({ sql })).rows.length));
    return { rows: [[results.reduce((sum, rows) => sum + rows)]] };
  }
}

async function kyselyAgents() {
  const { Kysely, sql: template, SqliteDialect } = await import("kysely"), { PtwopDialect } = await import("ptwop/kysely");
  const { raw } = template;

  class Root extends Agent {
    connect(channel, options) {
      const dialect = channel ? new PtwopDialect(this.client, channel, options) : new SqliteDialect({ database: this.sqlite });
      return new Kysely({ dialect });
    }

    transact(work) { return this.db.transaction().execute(work); }

    async exec({ sql }) {
      const { numAffectedRows, insertId } = await raw(sql).execute(this.runner);
      return { changed: Number(numAffectedRows), last_id: Number(insertId ?? 0) };
    }

    async query({ sql, args = [] }) {
      return { rows: (await template(sql.split("?"), ...args).execute(this.runner)).rows.map(Object.values) };
    }

    /** SqliteDialect streams only what a builder has made. */
    async stream({ sql, count = 1 }) {
      const query = this.runner.selectFrom(raw(`(${sql})`).as("result")).selectAll();
      this.streams = Array.from({ length: count }, () => query.stream(1));
      return this.read({ count: 1 });
    }

    async read({ count = Infinity }) {
      let rows = 0;
      for (const stream of this.streams) for (let i = 0; i < count && !(await stream.next()).done; i++) rows++;
      return { rows: [[rows]] };
    }
  }

  /** Runs everything within `db.connection()`. */
  class Connection extends Root {
    connect(channel, options) {
      this.root = super.connect(channel, options);
      return this.#acquire();
    }

    async release() {
      await this.held.leave();
      this.db = await this.#acquire();
    }

    async #acquire() {
      this.held = await hold((work) => this.root.connection().execute(work));
      return this.held.inner;
    }
  }

  return { "kysely": Root, "kysely-connection": Connection };
}

async function drizzleAgents() {
  const { drizzle } = await import("ptwop/drizzle"), reference = await import("drizzle-orm/better-sqlite3");
  const { sql: template } = await import("drizzle-orm");

  class Drizzle extends Agent {
    connect(channel, options) { return channel ? drizzle(this.client, channel, options) : reference.drizzle(this.sqlite); }

    /** With better-sqlite3, a transaction's callback cannot wait. So this sends the statements that the driver would. */
    async transact(work) {
      if (this.client) return this.db.transaction(work);
      this.db.run("BEGIN");
      try {
        await work(this.db);
        this.db.run("COMMIT");
      } finally {
        if (this.sqlite.inTransaction) this.db.run("ROLLBACK");
      }
    }

    async exec({ sql }) {
      const { changes, lastInsertRowid } = await this.runner.run(sql);
      return { changed: changes, last_id: Number(lastInsertRowid) };
    }

    async query({ sql, args }) { return { rows: await this.runner.values(args ? template(sql.split("?"), ...args) : sql) }; }
  }

  return { drizzle: Drizzle };
}

const describe = (error) => (error ? `${error.message} ${describe(error.cause)}` : "");
const name = process.argv[2], Kind = (await (name === "drizzle" ? drizzleAgents() : kyselyAgents()))[name];
let agent;
for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  if (command.op === "open") agent = new Kind();
  try {
    console.log(JSON.stringify(await agent[command.op](command) ?? {}));
  } catch (error) {
    console.log(JSON.stringify({ error: describe(error) }));
  }
}
process.exit();
