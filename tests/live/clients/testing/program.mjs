// Uses the Node helper for `live testing_helpers`, as program.py does.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { text } from "node:stream/consumers";
import { Client } from "ptwop";
import { startDaemon, startPair } from "ptwop/testing";

const TAGS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) INSERT INTO tag(name) SELECT i FROM n";
const ROUNDS = 100;

/** @param {string} type */
async function checkOrder(type) {
  const pair = await startPair("c", type), isSql = type === "tables";
  const devices = [pair.a, pair.b].map((device) => (isSql ? new Client(device.socket) : device));
  if (isSql) await pair.a.sql.exec("c", [{ sql: "CREATE TABLE t(id INTEGER PRIMARY KEY, value)" }]);
  await pair.sync();
  for (let n = 0; n < ROUNDS; n++) {
    for (const value of ["a", "b", "c", "last"]) {
      const device = devices[(n + Number(value === "last")) % 2];
      await (isSql ? device.sql.exec("c", [{ sql: "REPLACE INTO t VALUES (?, ?)", args: [n, value] }]) : device.kv.put("c", String(n), value));
    }
  }
  await pair.sync();
  const values = isSql ? (await pair.a.sql.query("c", "SELECT value FROM t")).rows.flat()
    : (await pair.a.kv.list("c", { limit: ROUNDS })).entries.map((entry) => entry.value);
  assert.deepEqual(values, Array(ROUNDS).fill("last"));
  await Promise.all([...devices, pair].map((one) => one.close()));
}

if (process.env.SCENARIO === "order") {
  await checkOrder(process.env.TYPE);
} else if (process.env.SCENARIO === "pair") {
  const pair = await startPair("shop", process.env.TYPE, { schema: "own" }), both = (use) => Promise.all([pair.a, pair.b].map(use));
  await both((device) => device.sql.exec("shop", [{ sql: "CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE)" }, { sql: TAGS }]));
  await pair.sync();
  const rows = await both(async (device) => (await device.sql.query("shop", "SELECT * FROM tag ORDER BY id")).rows);
  assert.deepEqual(rows[0], rows[1]);
  assert.equal(rows[0].length, 50);
  assert.deepEqual(...await both(async (device) => (await device.channel.clock("shop")).at.sort()));
  await pair.close();
  await pair.close();
  assert.deepEqual(readdirSync(process.env.TMPDIR), []);
} else {
  const daemon = await startDaemon();
  assert.deepEqual((await daemon.channel.list()).channels, []);
  console.log(daemon.socket);
  assert.equal(await text(process.stdin), "pass\n");
}
