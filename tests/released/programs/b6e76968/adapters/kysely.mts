// Creates a table, commits one transaction and rolls another back.
import assert from "node:assert/strict";
import { type Generated, Kysely } from "kysely";
import { Client } from "ptwop";
import { PtwopDialect } from "ptwop/kysely";

const client = new Client();
await client.channel.create("shop", "sql");
const options = { partition: "north", timeoutMs: 60_000 };
const db = new Kysely<{ sale: { id: Generated<number>; item: string } }>({ dialect: new PtwopDialect(client, "shop", options) });
await db.schema.createTable("sale").addColumn("id", "integer", (c) => c.primaryKey()).addColumn("item", "text").execute();

const sale = await db.transaction().execute((tx) => tx.insertInto("sale").values({ item: "tea" }).returningAll().executeTakeFirst());
assert.deepEqual(sale, { id: 1, item: "tea" });
const cancelled = db.transaction().execute(async (tx) => {
  await tx.deleteFrom("sale").execute();
  throw new Error("cancelled");
});
await assert.rejects(cancelled, /cancelled/);
assert.deepEqual(await db.selectFrom("sale").selectAll().execute(), [sale]);
await db.destroy();
await client.close();
