// Narrows results that cannot be a BigInt, and runs a transaction.
import { Client, Link } from "ptwop";

type Json = null | boolean | number | string | Uint8Array | Link | Json[] | { [name: string]: Json };

function same(seen: unknown, expected: unknown) {
  if (JSON.stringify(seen) !== JSON.stringify(expected)) throw new Error(`Unexpected: ${JSON.stringify(seen)}`);
}

const db = new Client();
await db.channel.create("notes", "kv");
await db.kv.put("notes", "a", { n: 1 });
const { value } = await db.kv.get("notes", "a");
const values: Json[] = [value];
same(values, [{ n: 1 }]);
if (!value || typeof value !== "object" || Array.isArray(value) || value instanceof Uint8Array || value instanceof Link) throw new Error("No object");
same(value.n, 1);

await db.channel.create("shop", "sql");
await db.transaction("shop", async (tx) => {
  await tx.exec("create table item(name)");
  await tx.exec("insert into item values (?)", ["tea"]);
});
const rows: Json[][] = (await db.sql.query("shop", "select name from item")).rows;
same(rows, [["tea"]]);
await db.close();
