// Uses the Node helper for `live testing`, as program.py does.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { text } from "node:stream/consumers";
import { startDaemon, startPair } from "ptwop/testing";

const TAGS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) INSERT INTO tag(name) SELECT i FROM n";

if (process.env.SCENARIO === "pair") {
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
