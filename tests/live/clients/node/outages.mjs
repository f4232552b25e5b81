// A frozen daemon is noticed, a commit's outcome is found out, and transactions survive a restart.
import assert from "node:assert/strict";

import { Client, daemon, errorLine, fakeSocket, input, resultLine, run } from "./support.mjs";

const { socket, token, url } = input;
const ENDLESS = "with recursive c(n) as (select 1 union all select n + 1 from c) select count(*) from c";
const clients = (options) => [new Client(socket, options), new Client(url, { token, ...options })];

/** A client of a daemon that responds with `respond(method)`: a result, the arguments of an error, or null to disconnect. */
async function faked(respond) {
  return new Client(await fakeSocket(({ id, method }, connection) => {
    const response = respond(method);
    if (response === null) connection.destroy();
    else connection.write(Array.isArray(response) ? errorLine(id, ...response) : resultLine(id, response ?? { tx: "tx", results: [{}] }));
  }));
}

await run({
  async a_missing_daemon_is_reported_once_per_outage() {
    const warnings = [];
    let warned;
    console.warn = (text) => warnings.push(text) === 2 && warned();
    for (let outage = 0; outage < 2; outage++) {
      await daemon("stop");
      const calls = [...clients({ timeoutMs: 90_000 }), ...clients({ timeoutMs: 90_000 })].map((db) => db.channel.list());
      await new Promise((resolve) => { warned = resolve; });
      await daemon("start");
      await Promise.all(calls);
      assert.deepEqual([socket, url].map((where) => warnings.filter((text) => text.includes(where) && /Start ptwopd/.test(text)).length), [1, 1]);
      assert.equal(warnings.splice(0).length, 2);
    }
  },

  async slow_a_frozen_daemon_is_noticed() {
    await daemon("freeze");
    try {
      await Promise.all(clients({ timeoutMs: 1000 })
        .flatMap((db) => [db.sql.query("sql", "select 1", { timeout_ms: 600_000 }), db.sql.exec("sql", [{ sql: "select 1" }], { timeout_ms: 600_000 })])
        .map((call) => assert.rejects(call, { name: "Disconnected", sent: true, message: /not responded/ })));
    } finally {
      await daemon("thaw");
    }
  },

  async slow_a_long_query_outlasts_the_probes() {
    await Promise.all(clients({ timeoutMs: 1000 }).map((db) => assert.rejects(db.sql.query("sql", ENDLESS, { timeout_ms: 8000 }), { kind: "timed_out" })));
  },

  async the_outcome_of_a_commit_has_its_own_limit() {
    let skipped = 0, failures;
    const now = performance.now.bind(performance), unknown = [602, "outcome_unknown", true];
    Object.defineProperty(performance, "now", { value: () => now() + skipped });
    const db = await faked((method) => {
      if (method !== "sql.outcome") return method === "sql.commit" ? unknown : undefined;
      skipped += 30_000;
      return failures.shift() ?? { committed: true };
    });
    failures = [unknown, [-32004, "overloaded", true], unknown];
    assert.equal(await db.transaction("sql", async () => "taken", { waitMs: 1 }), "taken");
    failures = [unknown, unknown];
    await assert.rejects(db.transaction("sql", async () => {}, { outcomeMs: 40_000 }), { kind: "outcome_unknown" });
  },

  async slow_transactions_survive_a_restart() {
    await new Client(socket).sql.exec("sql", [{ sql: "create table restarts(a)" }]);
    let expected = 0;
    for (const db of clients()) {
      for (const [immediate, how, statementFollows] of [[false, "kill", true], [true, "kill", true], [true, "stop", false]]) {
        let runs = 0;
        await db.transaction("sql", async (tx) => {
          await tx.exec("insert into restarts values (1)");
          if (runs++ === 0) for (const command of [how, "start"]) await daemon(command);
          if (statementFollows) await tx.exec("select 1");
        }, { immediate, waitMs: 60_000 });
        assert.deepEqual((await db.sql.query("sql", "select count(*) from restarts")).rows, [[++expected]]);
      }
    }
  },

  async a_transaction_runs_again_if_a_statement_is_cut_off() {
    for (const immediate of [false, true]) {
      for (const failure of [null, [-32000, "shutting_down", true]]) {
        let runs = 0;
        const db = await faked((method) => (method === "sql.exec" && runs === 1 ? failure : undefined));
        await db.transaction("sql", (tx) => tx.exec(`select ${++runs}`), { immediate });
        assert.equal(runs, 2);
      }
    }
  },

  async a_transaction_that_always_loses_the_lock_gives_up() {
    let runs = 0;
    const db = await faked((method) => (method === "sql.commit" ? [102, "not_found", false] : undefined));
    await assert.rejects(db.transaction("sql", async () => runs++, { immediate: true }), { kind: "not_found" });
    assert.equal(runs, 2);
  },
});
