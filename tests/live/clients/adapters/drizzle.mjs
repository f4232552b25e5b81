import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { describe, test } from "node:test";

import { eq, isNotNull, relations, sql, TransactionRollbackError } from "drizzle-orm";
import { blob, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle, migrate } from "ptwop/drizzle";

import { a, b, create, fallBehind, folder, KINDS, MANY, numbers, rowsOf, share, sync } from "./support.mjs";

const item = sqliteTable("item", {
  id: integer().primaryKey(), name: text().notNull(), unitCents: integer(), data: blob({ mode: "buffer" }),
});
const part = sqliteTable("part", { id: integer().primaryKey(), item: integer() });
const schema = {
  item, part,
  ofItem: relations(item, ({ many }) => ({ parts: many(part) })),
  ofPart: relations(part, ({ one }) => ({ whole: one(item, { fields: [part.item], references: [item.id] }) })),
};
const open = (channel, client = a, config = {}) => drizzle(client, channel, { schema, casing: "snake_case", ...config });
const names = async (db) => (await db.select().from(item).orderBy(item.name)).map((row) => row.name);

const FIRST = [
  "CREATE TABLE `item` (`id` integer PRIMARY KEY NOT NULL, `name` text NOT NULL, `unit_cents` integer, `data` blob);",
  "CREATE TABLE `part` (`id` integer PRIMARY KEY NOT NULL, `item` integer REFERENCES `item`(`id`) ON DELETE cascade);",
  "-- only a comment",
];
const LABEL = ["ALTER TABLE `item` ADD `label` text;"];
// In the form that drizzle-kit generates.
const REBUILD = [
  "PRAGMA foreign_keys=OFF;",
  "CREATE TABLE `__new_item` (`id` integer PRIMARY KEY NOT NULL, `name` text NOT NULL, `unit_cents` integer DEFAULT 5, `data` blob);",
  'INSERT INTO `__new_item`("id", "name", "unit_cents", "data") SELECT "id", "name", "unit_cents", "data" FROM `item`;',
  "DROP TABLE `item`;",
  "ALTER TABLE `__new_item` RENAME TO `item`;",
  "PRAGMA foreign_keys=ON;",
  "CREATE UNIQUE INDEX `item_name` ON `item` (`name`);",
];

/** A version is a list of statements. Its property `tables` becomes drizzle-kit's snapshot. */
function upgrade(db, ...versions) {
  const migrationsFolder = mkdtempSync(`${folder}/drizzle`);
  const entries = versions.map((_, i) => ({ tag: `v${i}`, when: 1_700_000_000_000 + i, breakpoints: true }));
  mkdirSync(`${migrationsFolder}/meta`);
  writeFileSync(`${migrationsFolder}/meta/_journal.json`, JSON.stringify({ entries }));
  versions.forEach((statements, i) => writeFileSync(`${migrationsFolder}/v${i}.sql`, statements.join("\n--> statement-breakpoint\n")));
  for (const [i, { tables, views }] of versions.entries()) {
    if (tables) writeFileSync(`${migrationsFolder}/meta/v${i}_snapshot.json`, JSON.stringify({ tables, views }));
  }
  return migrate(db, { migrationsFolder });
}

async function shop(kind, config) {
  const channel = await create(...kind), db = open(channel, a, config);
  await upgrade(db, FIRST);
  return { channel, db };
}

for (const [name, kind] of Object.entries(KINDS)) describe(name, () => {
  test("builders, relations and raw queries", async () => {
    const { db } = await shop(kind), row = { name: "tea", unitCents: 4, data: Buffer.from([0, 255]) };
    const { changes, lastInsertRowid: id } = await db.insert(item).values(row);
    assert.equal(changes, 1);
    assert.deepEqual(await db.insert(part).values({ id: 1, item: id }).returning(), [{ id: 1, item: id }]);
    const byId = db.select().from(item).where(eq(item.id, sql.placeholder("id"))).prepare();
    assert.deepEqual([await byId.get({ id }), await byId.get({ id: 0 })], [{ id, ...row }, undefined]);
    assert.deepEqual(await db.query.item.findMany({ with: { parts: true } }), [{ id, ...row, parts: [{ id: 1, item: id }] }]);
    assert.equal(await db.query.item.findFirst({ where: eq(item.id, 0) }), undefined);
    const raw = sql`select name from item`;
    assert.deepEqual([await db.all(raw), await db.get(raw), await db.values(raw)], [[{ name: "tea" }], { name: "tea" }, [["tea"]]]);
    assert.equal(await db.$count(item), 1);
  });

  test("commit, rollback and nesting", async () => {
    const { db } = await shop(kind);
    const undone = async (tx) => { await tx.insert(item).values({ name: "undone" }); tx.rollback(); };
    await assert.rejects(db.transaction(undone), TransactionRollbackError);
    const seen = await db.transaction(async (tx) => {
      await tx.transaction((inner) => inner.insert(item).values({ name: "kept" }));
      await assert.rejects(tx.transaction(undone), TransactionRollbackError);
      return [(await tx.query.item.findMany()).length, await names(db)];
    });
    assert.deepEqual([seen, await names(db)], [[1, []], ["kept"]]);
  });

  test("a nested transaction is refused while its sibling could still undo it", async () => {
    const { db } = await shop(kind);
    const siblings = async (tx) => (await Promise.allSettled([
      tx.transaction(async (inner) => { await inner.insert(item).values({ name: "undone" }); inner.rollback(); }),
      tx.transaction((inner) => inner.insert(item).values({ name: "lost" })),
    ]))[1];
    for (const work of [siblings, (tx) => tx.transaction(siblings)]) {
      assert.match(String((await db.transaction(work)).reason), /another one is still open/);
    }
    assert.deepEqual(await names(db), []);
  });

  test("concurrent requests stay out of each other's transactions", async () => {
    const { db } = await shop(kind);
    await Promise.allSettled(Array.from({ length: 12 }, (_, i) => (i % 3 ? db.transaction(async (tx) => {
      await tx.insert(item).values({ name: i % 3 === 1 ? "kept" : "undone" });
      if (i % 3 === 2) tx.rollback();
    }) : db.insert(item).values({ name: "alone" }))));
    assert.deepEqual(await names(db), [...Array(4).fill("alone"), ...Array(4).fill("kept")]);
  });

  test("a batch is atomic", async () => {
    const { db } = await shop(kind), insert = db.insert(item).values({ id: 1, name: "tea" }), raw = sql`select name from item`;
    await assert.rejects(db.batch([insert, insert]), /UNIQUE/);
    const first = db.query.item.findFirst({ columns: { name: true } }), tea = { name: "tea" };
    const results = await db.batch([insert, db.select({ name: item.name }).from(item), first, db.all(raw), db.get(raw), db.values(raw)]);
    assert.deepEqual(results, [{ changes: 1, lastInsertRowid: 1 }, [tea], tea, [tea], tea, [["tea"]]]);
  });

  test("results beyond one page", async () => {
    const { db } = await shop(kind), count = async (from) => (await from.values(sql.raw(numbers(MANY)))).length;
    await db.run(sql.raw(`insert into item(name) ${numbers(2501)}`));
    assert.deepEqual([(await names(db)).length, await count(db), await db.transaction(count)], [2501, MANY, MANY]);
  });

  test("the migrator applies all steps or none, once", async () => {
    const { db, channel } = await shop(kind);
    await assert.rejects(upgrade(db, FIRST, LABEL, ["nonsense"]), /syntax/);
    await assert.rejects(rowsOf(a, channel, "select label from item"), /no such column/);
    await Promise.all([upgrade(db, FIRST, LABEL), upgrade(db, FIRST, LABEL)]);
    assert.deepEqual(await rowsOf(a, channel, "select count(label), (select count(*) from __drizzle_migrations) from item"), [[0, 2]]);
  });

  test("a builder's name is never a string", async () => {
    const wrong = sqliteTable("item", { id: integer().primaryKey(), nmae: text("nmae") }), typo = sql.identifier("nmae");
    const { db } = await shop(kind, { schema: { wrong } });
    await db.insert(item).values({ name: "tea" });
    for (const query of [
      db.select().from(wrong), db.query.wrong.findMany(), db.delete(item).where(isNotNull(typo)),
      db.update(item).set({ name: sql`${typo}` }),
      db.insert(item).values({ name: "rice" }).returning({ n: sql`${typo}` }), db.all(sql`select ${typo} from item`),
    ]) await assert.rejects(async () => query, (error) => /no such column: nmae/.test((error.cause ?? error).message));
    await db.run(sql`update ${item} set name = "rice"`);
    const raw = sql`select max(${item.name}) from ${item}`, row = { 'max("item"."name")': "rice" };
    assert.deepEqual([await db.all(raw), await db.get(raw), await db.batch([db.all(raw), db.get(raw)])], [[row], row, [[row], row]]);
    assert.deepEqual([await db.get(sql`select 1 where 0`), await db.values(raw)], [undefined, [["rice"]]]);
  });

  test("the counters follow sequential use", async () => {
    const { db } = await shop(kind), last = sql`last_insert_rowid()`;
    await db.insert(item).values({ id: 4, name: "tea" });
    await db.transaction((tx) => tx.insert(part).values({ id: 7, item: last }));
    assert.deepEqual(await db.values(sql`select ${last}, changes(), item from part`), [[7, 1, 4]]);
    await Promise.all([db.insert(item).values({ name: "a" }), db.insert(item).values({ name: "b" })]);
    await assert.rejects(db.insert(part).values({ item: last }), (error) => /ambiguous/.test(error.cause.message));
  });

  test("a migration leaves no new orphans", async () => {
    const { db } = await shop(kind);
    await db.batch([db.insert(item).values({ id: 1, name: "tea" }), db.insert(part).values({ item: 1 })]);
    await assert.rejects(upgrade(db, FIRST, ["DELETE FROM item"]), /FOREIGN KEY.*Nothing was written/);
    assert.deepEqual(await names(db), ["tea"]);
    await upgrade(db, FIRST, ["DELETE FROM item", "DELETE FROM part"]);
  });

  if (name !== "tables") test("drizzle-kit's names are never strings, and a program's strings stay", async () => {
    const { db, channel } = await shop(kind), tables = { item: { columns: { id: {}, name: {}, label: {} } } };
    await db.insert(item).values({ id: 1, name: "tea" });
    for (const statements of [
      ["CREATE TABLE `__new_item` (`id` integer PRIMARY KEY, `label` text);",
        '-- Copy.\nINSERT INTO `__new_item`("id", "label") SELECT "id", "label" FROM `item`;'],
      ['CREATE INDEX `some` ON `item` (lower("label"));'],
      ['CREATE INDEX `some` ON `item` (`name`) WHERE "label" IS NULL;'],
      ['CREATE TABLE `__new_item` (`id` integer PRIMARY KEY, CONSTRAINT "c" CHECK("label" > 0));'],
      ['ALTER TABLE `item` ADD `loud` text GENERATED ALWAYS AS (upper("label")) VIRTUAL;'],
      ['CREATE VIEW `shown` AS select "id", "label" from "item";', "SELECT * FROM shown"],
    ]) await assert.rejects(upgrade(db, FIRST, Object.assign(statements, { tables })), /no such column: label/, statements[0]);
    const view = ['CREATE VIEW `shown` AS select "nmae" from "item";', "SELECT * FROM shown"], views = { shown: { columns: { nmae: {} } } };
    await assert.rejects(upgrade(db, FIRST, Object.assign(view, { tables, views })), /no such column: nmae[^]*migration v1.sql failed/);
    await upgrade(db, FIRST, Object.assign([
      'CREATE TABLE `tag` (`id` integer PRIMARY KEY, `kind` text CHECK("tag"."kind" in ("label", "tag", "new")));',
      'INSERT INTO `tag`("id", "kind") SELECT "id", "new" FROM `item`;',
      'INSERT INTO `item`("id", "name") VALUES (2, "name");',
    ], { tables }));
    assert.deepEqual([await rowsOf(a, channel, "select kind from tag"), await names(db)], [[["new"]], ["name", "tea"]]);
  });

  if (name !== "tables") test("a rebuild keeps the rows that refer to its table", async () => {
    const { db } = await shop(kind);
    await db.batch([db.insert(item).values({ id: 1, name: "tea" }), db.insert(part).values({ item: 1 })]);
    await upgrade(db, FIRST, REBUILD, REBUILD.slice(1));
    assert.deepEqual([await names(db), await db.$count(part)], [["tea"], 1]);
    await db.delete(item);
    assert.equal(await db.$count(part), 0);
  });
});

test("devices with their own schemas migrate when they like", async () => {
  const channel = await share("tables", { schema: "own" }), [till, van] = [open(channel), open(channel, b)];
  await upgrade(till, FIRST, REBUILD);
  await till.insert(item).values({ name: "tea" });
  await sync(channel);
  await upgrade(van, FIRST);
  await van.insert(item).values({ name: "rice" });
  await assert.rejects(upgrade(van, FIRST, ["UPDATE item SET id = -id"]), /their keys/);
  await upgrade(van, FIRST, REBUILD);
  await sync(channel);
  assert.deepEqual([await names(till), await names(van)], [["rice", "tea"], ["rice", "tea"]]);
});

test("old orphans do not change what a late device's migration inserts", async () => {
  const channel = await share("tables", { schema: "own" }), [till, van] = [open(channel), open(channel, b)];
  for (const db of [till, van]) await upgrade(db, FIRST);
  await till.run("pragma foreign_keys = off");
  await till.insert(part).values({ id: 1, item: 9 });
  await till.run("pragma foreign_keys = on");
  const defaults = (name) => ["CREATE TABLE `tag` (`name` text PRIMARY KEY)", `INSERT INTO tag VALUES ('${name}')`];
  await upgrade(till, FIRST, defaults("till"));
  await sync(channel);
  await upgrade(van, FIRST, defaults("van"));
  assert.deepEqual([await rowsOf(b, channel, "select name from tag order by 1"), await van.$count(part)], [[["till"], ["van"]], 1]);
});

test("a device that is behind and has an orphan upgrades", async () => {
  const channel = await share("tables", { schema: "own" }), [till, van] = [open(channel), open(channel, b)];
  const convert = ["UPDATE item SET name = name || '!'", "UPDATE part SET item = 8 WHERE item = 9"];
  for (const db of [till, van]) await upgrade(db, FIRST);
  await fallBehind(channel, "part", () => upgrade(till, FIRST, convert));
  await assert.rejects(names(van), (error) => (error.cause ?? error).kind === "app_behind");
  await upgrade(van, FIRST, convert, REBUILD);
  assert.deepEqual([await names(van), await rowsOf(b, channel, "select item from part order by id")], [["tea!"], [[1], [8]]]);
});

test("devices that share a schema may both migrate offline", async () => {
  const channel = await share("tables");
  for (const client of [a, b]) await upgrade(open(channel, client), FIRST, LABEL);
  await sync(channel);
  await upgrade(open(channel), FIRST, LABEL);
  assert.deepEqual(await rowsOf(b, channel, "select count(*) from __drizzle_migrations"), [[2]]);
});

test("the logger sees each statement once", async () => {
  const logged = [], { db } = await shop(KINDS.sql, { logger: { logQuery: (query) => logged.push(query) } });
  await db.run("select 1");
  await db.transaction((tx) => tx.run("select 2"));
  await db.batch([db.run("select 3")]);
  assert.deepEqual(logged, ["select 1", "select 2", "select 3"]);
});
