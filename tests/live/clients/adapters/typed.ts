// Is only compiled.
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import session from "express-session";
import Keyv from "keyv";
import { Kysely } from "kysely";
import { Client } from "ptwop";
import { drizzle, migrate } from "ptwop/drizzle";
import { PtwopStore } from "ptwop/express-session";
import { KeyvPtwop } from "ptwop/keyv";
import { PtwopDialect } from "ptwop/kysely";
import { startDaemon, startPair } from "ptwop/testing";

const client = new Client();

const kysely = new Kysely<{ item: { name: string } }>({ dialect: new PtwopDialect(client, "shop", { partition: "p" }) });
export const name: string = (await kysely.selectFrom("item").selectAll().executeTakeFirstOrThrow()).name;
// @ts-expect-error There is no such option.
new PtwopDialect(client, "shop", { timeout: 1 });

const item = sqliteTable("item", { id: integer().primaryKey(), name: text().notNull() });
const db = drizzle(new Client("", { bigint: true }), "shop", { schema: { item }, split: true });
await migrate(db, { migrationsFolder: "drizzle" });
export const changes: number = await db.transaction(async (tx) => (await tx.delete(item)).changes);
export const id: number = (await db.batch([db.query.item.findMany()]))[0][0].id;
// @ts-expect-error There is no such table.
db.query.other;

export const cached: number | undefined = await new Keyv<number>(new KeyvPtwop(client, "cache")).get("key");
new Keyv({ store: new KeyvPtwop(client, "cache"), namespace: "n" });

session({ secret: "s", store: new PtwopStore(client, "cache", { ttlMs: 1 }) });
// @ts-expect-error The channel is missing.
new PtwopStore(client);

const pair = await startPair("shop", "tables", { schema: "own" });
new PtwopDialect(pair.a, "shop");
await pair.b.kv.put("notes", "socket", (await startDaemon()).socket);
await pair.sync();
// @ts-expect-error There is no such option.
await startPair("shop", "tables", { scheme: "own" });
