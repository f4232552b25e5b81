// Names the types of both kinds of client, and takes the write lock.
import { Client, type ResultValue } from "ptwop";

function same(seen: unknown, expected: unknown) {
  if (JSON.stringify(seen) !== JSON.stringify(expected)) throw new Error(`Unexpected: ${JSON.stringify(seen)}`);
}

const db = new Client();
const plain: Client<never> = db;
const exact: Client<bigint> = new Client(undefined, { bigint: true });
const clients: Client[] = [db, plain, exact];

await db.channel.create("shop", "sql");
await db.transaction("shop", (tx) => tx.exec("create table item as select 1 as n"), { immediate: true });
const cell: ResultValue<never> = (await db.sql.query("shop", "select n from item")).rows[0][0];
const long: ResultValue<bigint> = (await exact.sql.query("shop", "select 1 << 60")).rows[0][0];
same([cell, typeof long], [1, "bigint"]);
for (const client of clients) await client.close();

// These are only type-checked.
export async function unnarrowed() {
  // @ts-expect-error A result must be narrowed before use.
  return (await db.kv.get("notes", "a")).value.field;
}
export const synced = async (): Promise<boolean> => (await db.mirror("notes")).status.synced;
