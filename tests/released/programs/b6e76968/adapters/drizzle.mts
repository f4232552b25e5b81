// Migrates a channel with `schema=own` from a folder, and uses an upsert, a batch and a relational query.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { sql } from "drizzle-orm";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { Client } from "ptwop";
import { drizzle, migrate } from "ptwop/drizzle";

mkdirSync("drizzle/meta", { recursive: true });
writeFileSync("drizzle/meta/_journal.json", JSON.stringify({ entries: [{ idx: 0, when: 1, tag: "first", breakpoints: true }] }));
writeFileSync("drizzle/first.sql", "create table stock(item text primary key, pieces integer)");

const client = new Client();
await client.channel.create("shop", "tables", { schema: "own" });
const stock = sqliteTable("stock", { item: text().primaryKey(), pieces: integer() });
const db = drizzle(client, "shop", { schema: { stock } });
for (let run = 0; run < 2; run++) await migrate(db, { migrationsFolder: "drizzle" });

const add = () => db.insert(stock).values({ item: "tea", pieces: 1 }).onConflictDoUpdate({ target: stock.item, set: { pieces: sql`pieces + 1` } });
await add();
const [, rows] = await db.batch([add(), db.query.stock.findMany()]);
assert.deepEqual(rows, [{ item: "tea", pieces: 2 }]);
await client.close();
