// Many transactions through one client.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";

import { Client, errorLine, fakeSocket, input, resultLine, run } from "./support.mjs";

const { socket, token, url } = input;

await run({
  async slow_500_concurrent_transactions_commit() {
    for (const [number, db] of [new Client(socket), new Client(url, { token })].entries()) {
      await db.kv.put("kv", "meanwhile", 1);
      for (const immediate of [false, true]) {
        const partition = `counter-${number}-${immediate}`;
        await db.sql.exec("sql", [{ sql: "create table t as select 0 as n" }], { partition });
        const add = async (tx) => {
          const [[n]] = (await tx.exec("select n from t")).rows;
          // All others wait for this transaction, so the read cannot wait for them.
          if (n === 10) assert.equal((await db.kv.get("kv", "meanwhile")).value, 1);
          await tx.exec("update t set n = ?", [n + 1]);
        };
        await Promise.all(Array.from({ length: 500 }, () => db.transaction("sql", add, { partition, immediate, waitMs: 30_000 })));
        assert.deepEqual((await db.sql.query("sql", "select n from t", { partition })).rows, [[500]]);
      }
    }
  },

  async slow_a_queue_that_advances_does_not_time_out() {
    for (const immediate of [false, true]) {
      let waiting = 0, most = 0;
      const db = new Client(await fakeSocket(async ({ id, method }, connection) => {
        if (method === "sql.begin") {
          most = Math.max(most, ++waiting);
          await setTimeout(10);
          waiting--;
        }
        connection.write(resultLine(id, { tx: `tx${id}` }));
      }));
      await Promise.all(Array.from({ length: 400 }, () => db.transaction("sql", async () => {}, { immediate, waitMs: 3000 })));
      assert.equal(most, 1);
    }
  },

  async a_queue_that_stands_still_times_out() {
    for (const immediate of [false, true]) {
      let begins = 0;
      const db = new Client(await fakeSocket(({ id }, connection) => begins++ && connection.write(errorLine(id, -32001, "timed_out", true))), { timeoutMs: 60_000 });
      db.transaction("sql", async () => {}, { immediate }).catch(() => {});
      await assert.rejects(db.transaction("sql", async () => {}, { immediate, waitMs: 300 }), { kind: "timed_out" });
    }
    console.log("passed");
    process.exit(0);  // The first transactions still wait.
  },
});
