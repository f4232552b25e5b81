// Runs a migration as a transaction, and asks for a channel's conflicts.
import { Client } from "ptwop";

function same(seen: unknown, expected: unknown) {
  if (JSON.stringify(seen) !== JSON.stringify(expected)) throw new Error(`Unexpected: ${JSON.stringify(seen)}`);
}

const db = new Client();
await db.channel.create("shop", "tables", { schema: "own" });
await db.transaction("shop", (tx) => tx.exec("create table item(id integer primary key, name)"));
await db.sql.exec("shop", [{ sql: "insert into item values (1, 'tea')" }], { split: true });
await db.transaction("shop", (tx) => tx.exec("alter table item rename name to title"), { migration: true });
same((await db.sql.query("shop", "select title from item")).rows, [["tea"]]);

await db.channel.create("orders", "doc");
await db.doc.put("orders", "a", { status: "open" });
same((await db.doc.conflicts("orders")).entries, []);
same((await db.doc.get("orders", "a", { conflicts: true })).conflicts, []);
await db.close();
