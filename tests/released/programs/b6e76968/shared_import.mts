// Imports a file with `share_schema`, and reads the channel's sync state and silent members.
import { Client } from "ptwop";

declare const process: { cwd(): string };

function same(seen: unknown, expected: unknown) {
  if (JSON.stringify(seen) !== JSON.stringify(expected)) throw new Error(`Unexpected: ${JSON.stringify(seen)}`);
}

const db = new Client();
const file = `${process.cwd()}/old.db`;
await db.channel.create("old", "sql");
await db.sql.exec("old", [{ sql: "create table item(id integer primary key, name)" }, { sql: "insert into item values (1, 'tea')" }]);
await db.sql.export("old", file);

await db.channel.create("shop", "tables", { schema: "own" });
await db.sql.import("shop", file, { share_schema: true });
same((await db.sql.query("shop", "select name from item")).rows, [["tea"]]);
same((await db.channel.info("shop", { all_lists: false })).sync, "local");
same((await db.channel.members("shop", { silent: true })).members, []);
await db.close();
