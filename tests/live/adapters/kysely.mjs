import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { Kysely, sql } from "kysely";
import { Client } from "ptwop";
import { PtwopDialect } from "ptwop/kysely";

import { a, b, carry, create, KINDS, MANY, numbers, rowsOf, share, sockets, sync, token, url } from "./support.mjs";

const { Migrator } = await import("kysely/migration").catch(() => import("kysely"));  // It moved in 0.29.
const open = (channel, client = a, options = {}) => new Kysely({ dialect: new PtwopDialect(client, channel, options) });
const names = async (db) => (await db.selectFrom("item").select("name").orderBy("name").execute()).map((row) => row.name);
const add = (db, name, more) => db.insertInto("item").values({ name, ...more }).executeTakeFirst();
const step = (...texts) => ({ up: async (db) => { for (const text of texts) await sql.raw(text).execute(db); } });
const migrator = (db, steps) => new Migrator({ db, provider: { getMigrations: async () => ({ ...steps }) } });

async function upgrade(db, steps) {
  const { error, results } = await migrator(db, steps).migrateToLatest();
  assert.ifError(error);
  return results.length;
}

const ITEM = "create table item(id integer primary key, name text not null, cents integer default 0, data blob)";
const CHILD = "create table child(id integer primary key, item references item on delete cascade)";

async function shop(kind = KINDS.sql, client = a) {
  const channel = await create(...kind), db = open(channel, client);
  await sql.raw(ITEM).execute(db);
  return { channel, db };
}

for (const [name, kind] of Object.entries(KINDS)) describe(name, () => {
  test("values and counts", async () => {
    const { db } = await shop(kind, new Client(sockets[0], { bigint: true }));
    const row = { name: "'; -- 😀", cents: 2n ** 62n + 1n, data: new Uint8Array([0, 255]) };
    const { insertId, numInsertedOrUpdatedRows } = await add(db, row.name, row);
    assert.equal(numInsertedOrUpdatedRows, 1n);
    assert.deepEqual(await db.selectFrom("item").selectAll().execute(), [{ id: Number(insertId), ...row }]);
    assert.deepEqual(await db.updateTable("item").set({ cents: true }).returning("cents").execute(), [{ cents: 1 }]);
    const deletion = db.with("gone", (q) => q.selectFrom("item").select("id")).deleteFrom("item");
    assert.equal((await deletion.executeTakeFirst()).numDeletedRows, 1n);
    assert.deepEqual((await db.introspection.getTables()).map((table) => table.name), ["item"]);
  });

  test("commit, rollback and savepoints", async () => {
    const { db } = await shop(kind);
    await assert.rejects(db.transaction().execute((tx) => add(tx, "undone").then(() => assert.fail("mine"))), /mine/);
    const tx = await db.startTransaction().execute();
    await add(tx, "kept");
    await assert.rejects(add(tx, null), /NOT NULL/);
    await assert.rejects(add(tx, new Date()), TypeError);
    const inner = await tx.savepoint('a"b').execute();
    await add(inner, "undone");
    await inner.rollbackToSavepoint('a"b').execute();
    await inner.releaseSavepoint('a"b').execute();
    assert.deepEqual([await names(tx), await names(db)], [["kept"], []]);
    await tx.commit().execute();
    assert.deepEqual(await names(db), ["kept"]);
  });

  test("concurrent transactions lose no update", async () => {
    const { db, channel } = await shop(kind), overHttp = open(channel, new Client(url, { token }));
    await add(db, "tea");
    await Promise.all(Array.from({ length: 20 }, (_, i) => (i % 2 ? db : overHttp).transaction().execute(async (tx) => {
      const { cents } = await tx.selectFrom("item").select("cents").executeTakeFirst();
      await tx.updateTable("item").set({ cents: cents + 1 }).execute();
    })));
    assert.deepEqual(await rowsOf(a, channel, "select cents from item"), [[20]]);
  });

  test("results beyond one page", async () => {
    const { db } = await shop(kind), query = sql.raw(numbers(MANY));
    for (const { rows } of [await query.execute(db), await db.transaction().execute((tx) => query.execute(tx))]) {
      assert.ok(rows.length === MANY && rows.every((row, index) => row.i === index + 1));
    }
  });

  test("the migrator applies all steps or none, once", async () => {
    const channel = await create(...kind), db = open(channel), steps = [step(ITEM), step("alter table item add column label text")];
    assert.match((await migrator(db, [...steps, step("nonsense")]).migrateToLatest()).error.message, /syntax/);
    assert.deepEqual(await db.introspection.getTables(), []);
    const applied = await Promise.all([upgrade(db, steps), upgrade(open(channel, new Client(sockets[0])), steps)]);
    assert.deepEqual(applied.sort(), [0, 2]);
    await add(db, "tea", { label: "green" });
  });
});

test("a stream reads page by page, and closes its cursor", async (t) => {
  const client = new Client(sockets[0]), { db } = await shop(KINDS.sql, client);
  const query = db.selectFrom(sql.raw(`(${numbers(2501)})`).as("n")).selectAll();
  let seen = 0;
  for await (const { i } of query.stream(1000)) assert.equal(i, ++seen);
  await db.transaction().execute(async (tx) => {
    for await (const { i } of tx.selectFrom(query.as("q")).selectAll().stream()) assert.equal(i, ++seen - 2501);
  });
  assert.equal(seen, 2 * 2501);
  const { mock } = t.mock.method(client, "call");
  for await (const { i } of query.stream(10)) if (i === 15) break;
  assert.deepEqual(mock.calls.map((call) => call.arguments[0]), ["sql.query", "query.next", "query.close"]);
  assert.deepEqual(await mock.calls[2].result, { closed: true });
});

test("a query whose cursor is lost starts again", async (t) => {
  const client = new Client(sockets[0]), { db } = await shop(KINDS.sql, client);
  let losses = 1;
  t.mock.method(client, "call", async (method, params) => {
    if (method === "query.next" && losses-- > 0) await a.query.close(params.cursor);
    return a.call(method, params);
  });
  assert.equal((await sql.raw(numbers(MANY)).execute(db)).rows.length, MANY);
  assert.equal(losses, -1);
});

test("a write whose outcome is unknown is applied once", async (t) => {
  const client = new Client(sockets[0]), { db } = await shop(KINDS.sql, client);
  const unknown = Object.assign(await a.sql.query("none", "").catch((error) => error), { kind: "outcome_unknown" });
  t.mock.method(client, "call", (method, params) => a.call(method, params).then(() => Promise.reject(unknown)), { times: 2 });
  await add(db, "tea");
  assert.deepEqual(await names(db), ["tea"]);
});

test("a write's large result is never cut short", async () => {
  const { db } = await shop(), write = sql.raw(`insert into item(name) ${numbers(MANY)} returning id`);
  assert.equal((await db.transaction().execute((tx) => write.execute(tx))).rows.length, MANY);
  await assert.rejects(write.execute(db), /was committed/);
});

test("a transaction that a statement has ended cannot go on", async () => {
  const { db } = await shop();
  await assert.rejects(db.transaction().execute(async (tx) => {
    await add(tx, "first");
    await assert.rejects(sql`insert or rollback into item(name) values (null)`.execute(tx), /NOT NULL/);
    await assert.rejects(add(tx, "second"));
  }));
  assert.deepEqual(await names(db), []);
});

test("a conflict is replayed, unless a result has changed", async () => {
  const channel = await share("tables"), db = open(channel), other = open(channel, b);
  await sql.raw(ITEM).execute(db);
  await add(db, "tea");
  let runs = 0;
  const raise = async (meanwhile) => {
    await sync(channel);
    await other.updateTable("item").set(meanwhile).execute();
    await db.transaction().execute(async (tx) => {
      runs++;
      const { cents } = await tx.selectFrom("item").select("cents").executeTakeFirst(), data = new Uint8Array([1]);
      await tx.updateTable("item").set({ cents: cents + 1, data }).execute();
      await assert.rejects(add(tx, null));
      data[0] = 2;
      await carry(b, a, channel);
    });
  };
  await raise({ name: "sencha" });
  assert.deepEqual(await rowsOf(a, channel, "select name, cents, hex(data) from item"), [["sencha", 1, "01"]]);
  await assert.rejects(raise({ cents: 50 }), { kind: "other_version" });
  assert.deepEqual([await rowsOf(a, channel, "select cents from item"), runs], [[[50]], 2]);
});

test("foreign keys follow the pragma", async () => {
  const { db, channel } = await shop();
  await step(CHILD).up(db);
  const orphan = sql`insert into child(item) values (7)`;
  await assert.rejects(orphan.execute(db), /FOREIGN KEY/);
  await sql`pragma foreign_keys = off`.execute(db);
  await orphan.execute(db);
  await db.transaction().execute((tx) => orphan.execute(tx));
  assert.deepEqual(await rowsOf(a, channel, "select count(*) from child"), [[2]]);
});

for (const [name, kind] of Object.entries(KINDS)) test(`the flags of a connection persist: ${name}`, async () => {
  const { db, channel } = await shop(kind);
  const query = sql`select 'a' not like 'A' as exact, * from pragma_recursive_triggers, pragma_legacy_alter_table`;
  const flags = async (one) => Object.values((await query.execute(one)).rows[0]);
  await step("pragma case_sensitive_like = on", 'pragma "recursive_triggers"(1)').up(db);
  assert.deepEqual([await flags(db), await flags(open(channel))], [[1, 1, 0], [0, 0, 0]]);
  await assert.rejects(db.transaction().execute(async (tx) => {
    assert.deepEqual(await flags(tx), [1, 1, 0]);
    await step("pragma case_sensitive_like = off", "pragma legacy_alter_table = on", 'pragma "foreign_keys" = off').up(tx);
    assert.deepEqual(await flags(tx), [0, 1, 1]);
    throw new Error("undone");
  }), /undone/);
  assert.deepEqual(await flags(db), [0, 1, 1]);
  assert.deepEqual((await sql`pragma foreign_keys`.execute(db)).rows, [{ foreign_keys: 1 }]);
});

test("the options partition and split", async () => {
  const channel = await create("sql");
  await step(ITEM, "insert into item(name) values ('tea')").up(open(channel, a, { partition: "p" }));
  assert.deepEqual(await open(channel, a, { partition: "p" }).transaction().execute(names), ["tea"]);
  assert.deepEqual(await names(open(channel, a, { partition: "*" })), ["tea"]);
  await assert.rejects(names(open(channel)), /no such table/);
  const tables = await shop(KINDS.tables), large = sql.raw(`insert into item(name) select printf('%9999d', i) from (${numbers(200)})`);
  await assert.rejects(large.execute(tables.db), { kind: "too_large" });
  await large.execute(open(tables.channel, a, { split: true }));
  await open(tables.channel, a, { split: true }).transaction().execute((tx) => large.execute(tx));
});

const RENAME = {
  up: (db) => db.schema.alterTable("item").renameColumn("name", "title").execute(),
  down: (db) => db.schema.alterTable("item").renameColumn("title", "name").execute(),
};
const VERSIONS = [step(ITEM, "insert into item(id, name) values (1, 'bag')"), RENAME];

test("devices with their own schemas migrate when they like", async () => {
  const channel = await share("tables", { schema: "own" }), [till, van] = [open(channel), open(channel, b)];
  await upgrade(till, VERSIONS);
  await till.updateTable("item").set({ title: "sack" }).execute();
  await sync(channel);
  assert.equal(await upgrade(van, VERSIONS.slice(0, 1)), 1);
  await add(van, "tea");
  await sync(channel);
  assert.deepEqual(await rowsOf(a, channel, "select title from item order by 1"), [["sack"], ["tea"]]);
  assert.match((await migrator(till, [...VERSIONS, step("update item set id = -id")]).migrateToLatest()).error.message, /their keys/);
  assert.ifError((await migrator(till, VERSIONS).migrateDown()).error);
  assert.deepEqual([await names(till), await names(van)], [["sack", "tea"], ["sack", "tea"]]);
});

test("a reader migrates its own schema", async () => {
  const channel = await share("tables", { schema: "own" }, "read");
  await upgrade(open(channel), VERSIONS);
  await carry(a, b, channel);
  assert.equal(await upgrade(open(channel, b), VERSIONS), 2);
  assert.deepEqual(await open(channel, b).selectFrom("item").select("title").execute(), [{ title: "bag" }]);
});
