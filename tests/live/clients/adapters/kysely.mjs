import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { CompiledQuery, Kysely, sql, SqliteQueryCompiler } from "kysely";
import { Client } from "ptwop";
import { PtwopDialect } from "ptwop/kysely";

import { a, b, carry, create, fallBehind, KINDS, MANY, numbers, rowsOf, share, sockets, sync, token, url } from "./support.mjs";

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

const valueOf = async (db, expression) => (await sql.raw(`select ${expression} as v`).execute(db)).rows[0].v;
const countersOf = async (db) => JSON.parse(await valueOf(db, "json_array(last_insert_rowid(), changes(), total_changes())"));

for (const [name, kind] of Object.entries(KINDS)) describe(`names, state and migrations: ${name}`, () => {
  test("a builder's name is never a string", async () => {
    const { db } = await shop(kind), typo = sql.ref("nmae");
    await add(db, "tea");
    for (const query of [
      db.selectFrom("item").select("nmae"),
      db.selectFrom("item").select(sql`${sql.id("nmae")}`.as("n")),
      db.selectFrom("item").selectAll().orderBy("nmae"),
      db.deleteFrom("item").where("nmae", "is not", null),
      db.updateTable("item").set({ name: typo }),
      db.insertInto("item").values({ name: "rice" }).returning("nmae"),
      db.schema.createTable("other").addColumn("id", "integer", (c) => c.primaryKey().check(sql`${typo} != ''`)),
      db.schema.createIndex("some").on("item").column("name").where(typo, "is not", null),
      db.schema.createIndex("some").on("item").column("nmae"),
    ]) await assert.rejects(query.execute(), /no such column: nmae/, query.compile().sql);
    const view = db.schema.createView("shown").as(db.selectFrom("item").select("nmae"));
    await assert.rejects(view.execute().then(() => db.selectFrom("shown").selectAll().execute()), /no such column: nmae/);
    await sql`update ${sql.table("item")} set ${sql.ref("name")} = "rice"`.execute(db);
    assert.deepEqual(await names(db), ["rice"]);
  });

  test("results and introspection have the usual names", async () => {
    const db = open(await create(...kind)), odd = 'a`b`"c';
    await db.schema.createTable("t").addColumn("id", "integer", (c) => c.primaryKey()).addColumn(odd, "text").execute();
    await db.insertInto("t").values({ id: 1, [odd]: "x" }).execute();
    assert.deepEqual(await db.selectFrom("t").selectAll().execute(), [{ id: 1, [odd]: "x" }]);
    const { rows } = await sql`select max(${sql.ref("t.id")}), min(\`id\`), ${sql.id(odd)}, 2 as ${sql.id("`n`")} from t`.execute(db);
    assert.deepEqual(rows, [{ 'max("t"."id")': 1, "min(`id`)": 1, [odd]: "x", "`n`": 2 }]);
    const [{ columns }] = await db.introspection.getTables();
    assert.deepEqual(columns.map((column) => [column.name, column.isAutoIncrementing]), [["id", true], [odd, false]]);
  });

  test("the counters follow sequential use", async () => {
    const { db } = await shop(kind);
    await db.insertInto("item").values([{ id: 4, name: "a" }, { id: 5, name: "b" }]).execute();
    assert.deepEqual((await countersOf(db)).slice(0, 2), [5, 2]);
    const tx = await db.startTransaction().execute();
    await add(tx, "c", { id: sql`last_insert_rowid() + 1` });
    await tx.rollback().execute();
    assert.deepEqual((await countersOf(db)).slice(0, 2), [6, 1]);
    await assert.rejects(add(db, null), /NOT NULL/);
    assert.equal(await valueOf(db, "changes()"), 0);
    assert.equal(await valueOf(db, "total_changes()"), 3);
  });

  test("a migration may leave only the orphans that it found", async () => {
    const { db, channel } = await shop(kind);
    await db.connection().execute(step(CHILD, "pragma foreign_keys = off", "insert into item(id, name) values (1, 'a'), (2, 'b')",
      "insert into child values (1, 1), (2, 2), (3, 9)").up);
    for (const fault of [
      step("delete from item where id = 2"),
      step("delete from child where id = 3", "delete from item where id = 2"),
      step("insert into child values (4, 9)"),
    ]) assert.match((await migrator(db, [fault]).migrateToLatest()).error.message, /"child".*"item". Nothing was written/);
    assert.deepEqual([await names(db), await rowsOf(a, channel, "select count(*) from child")], [["a", "b"], [[3]]]);
    await upgrade(db, [step("delete from item where id = 2", "delete from child where item = 2")]);
    assert.deepEqual(await rowsOf(a, channel, "select item from child order by 1"), [[1], [9]]);
  });

  test("a migration's transactions are part of the run", async () => {
    const db = open(await create(...kind));
    const nesting = {
      async up(one) {
        await one.transaction().execute(step(ITEM, "insert into item(name) values ('kept')").up);
        const undone = (tx) => add(tx, "undone").then(() => assert.fail("mine"));
        await assert.rejects(one.withoutPlugins().transaction().execute(undone), /mine/);
        const tx = await one.startTransaction().execute();
        await add(tx, "undone");
        await tx.rollback().execute();
      },
    };
    const { error, results } = await migrator(db, [nesting, { up: () => assert.fail("later") }]).migrateToLatest();
    assert.deepEqual([error.message, results.length, await db.introspection.getTables()], ["later", 2, []]);
    await upgrade(db, [nesting]);
    assert.deepEqual(await names(db), ["kept"]);
  });
});

test("without the migrator's transaction, a migration's own one commits", async () => {
  const { db } = await shop();
  async function up(one) {
    await one.transaction().execute((tx) => add(tx, String(tx.isTransaction)));
    assert.fail("mine");
  }
  const provider = { getMigrations: async () => [{ up }] };
  const { error } = await new Migrator({ db, provider, disableTransactions: true }).migrateToLatest();
  assert.deepEqual([error.message, await names(db)], ["mine", ["true"]]);
});

test("old orphans stay old through rebuilds, renames and new keys", async () => {
  const { db } = await shop(), link = "(name text primary key, item references item)";
  await db.connection().execute(step("pragma foreign_keys = off", `create table link${link}`, `create table bare${link} without rowid`,
    "create table malformed(name references item(name))", "create table lost(id references nowhere)", "insert into lost values (1)",
    "insert into item(id, name) values (1, 'a')", "insert into link(rowid, name, item) values (7, 'x', 9), (8, 'y', 1)",
    "insert into bare values ('x', 9), ('y', 1)").up);
  const steps = [];
  for (const next of [
    step(`create table next${link}`, "insert into next select * from link", "drop table link", "alter table next rename to link"),
    step("update link set item = 90 where item = 9"),
    step("alter table link rename to tie", "alter table item rename to thing"),
  ]) await upgrade(db, (steps.push(next), steps));
  for (const fault of [step("drop table thing"), step("delete from bare where item = 9", "update bare set item = 8")]) {
    assert.match((await migrator(db, [...steps, fault]).migrateToLatest()).error.message, /FOREIGN KEY/);
  }
  await sql`pragma foreign_keys = off`.execute(db);
  await upgrade(db, [...steps, step("delete from thing")]);
});

test("a device that is behind and has an orphan upgrades", async () => {
  const channel = await share("tables", { schema: "own" }), [till, van] = [open(channel), open(channel, b)];
  const first = [step(ITEM, CHILD)];
  const second = [...first, step("select * from item", "update item set name = name || '!'", "update child set item = 8 where item = 9")];
  for (const db of [till, van]) await upgrade(db, first);
  await fallBehind(channel, "child", () => upgrade(till, second));
  await assert.rejects(names(van), { kind: "app_behind" });
  await assert.rejects(van.transaction().execute(names), { kind: "app_behind" });
  assert.deepEqual((await migrator(van, second).getMigrations()).map(({ executedAt }) => Boolean(executedAt)), [true, false]);
  await upgrade(van, second);
  assert.deepEqual([await names(van), await rowsOf(b, channel, "select item from child order by id")], [["tea!"], [[1], [8]]]);
});

test("a connection has its own counters and flags", async () => {
  const { db } = await shop();
  await db.connection().execute(async (one) => {
    await step("pragma foreign_keys = off", "pragma recursive_triggers = on").up(one);
    await sql`insert into item(id, name) values (1, 'a'), (2, 'b')`.execute(one);
    await add(db, "c", { id: 7 });
    const flags = "(select foreign_keys || recursive_triggers from pragma_foreign_keys, pragma_recursive_triggers)";
    assert.deepEqual([await valueOf(one, flags), await valueOf(db, flags)], ["01", "10"]);
    assert.deepEqual([await countersOf(one), await one.transaction().execute(countersOf)], [[2, 2, 2], [2, 2, 2]]);
    assert.deepEqual(await countersOf(db), [7, 1, 1]);
  });
  const off = CompiledQuery.raw("pragma foreign_keys = off"), isOn = () => valueOf(db, "(select * from pragma_foreign_keys)");
  await db.connection().execute(step(off.sql).up);
  await db.connection().execute((one) => one.executeQuery(off).then(() => names(one)));
  assert.equal(await isOn(), 1);
  await db.executeQuery(off);
  assert.equal(await isOn(), 0);
  await assert.rejects(sql`savepoint alone`.execute(db), /within a transaction/);
});

test("a counter that concurrent writes have set is refused", async () => {
  const { db } = await shop();
  await Promise.all([add(db, "a"), add(db, "b")]);
  for (const call of ["last_insert_rowid()", '"Changes" ( )']) {
    await assert.rejects(valueOf(db, call), /ambiguous/);
    await assert.rejects(db.transaction().execute((tx) => valueOf(tx, call)), /ambiguous/);
  }
  assert.deepEqual([await valueOf(db, "total_changes()"), await valueOf(db, "'changes()'")], [2, "changes()"]);
  await db.insertInto("item").values({ id: 1, name: "c" }).onConflict((c) => c.doUpdateSet({ name: "c" })).execute();
  await assert.rejects(valueOf(db, "last_insert_rowid()"), /ambiguous/);
  assert.deepEqual((await sql`insert into item(name) values ('d') returning last_insert_rowid() as id`.execute(db)).rows, [{ id: 3 }]);
  assert.deepEqual(await countersOf(db), [3, 1, 4]);
});

test("a replay sees the counters of the first attempt", async () => {
  const channel = await share("tables"), db = open(channel);
  await sql.raw(ITEM).execute(db);
  await add(db, "tea", { id: 1 });
  await sync(channel);
  await open(channel, b).updateTable("item").set({ name: "sencha" }).execute();
  await db.transaction().execute(async (tx) => {
    await tx.updateTable("item").set({ cents: 1 }).execute();
    await add(tx, "rice", { id: sql`last_insert_rowid() + 1` });
    await carry(b, a, channel);
  });
  assert.deepEqual(await rowsOf(a, channel, "select id, name from item order by 1"), [[1, "sencha"], [2, "rice"]]);
  assert.deepEqual(await countersOf(db), [2, 1, 3]);
});

test("a slow consumer keeps its cursor, and an abandoned stream does not", async (t) => {
  const client = new Client(sockets[0]), { db } = await shop(KINDS.sql, client), { mock } = t.mock.method(client, "call");
  let now = 0, seen = 0, used = 0;
  t.mock.method(performance, "now", () => now);
  const query = db.selectFrom(sql.raw(`(${numbers(250)})`).as("n")).selectAll();
  for await (const { i } of query.stream(100)) {
    assert.equal(i, ++seen);
    if (mock.callCount()) used = now;
    mock.resetCalls();
    assert.ok(now - used < 20_000 || i > 150, "the daemon would have closed the cursor");
    now += 1000;
  }
  assert.equal(seen, 250);
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  await query.stream(100).next();
  t.mock.timers.tick(now += 60_000);
  await new Promise(setImmediate);
  assert.deepEqual(mock.calls.map(({ arguments: [method, params] }) => [method, params.busy_timeout_ms]), [["sql.query", 30_000]]);
});

for (const name of ["tables", "own schema"]) test(`a device may have run a migration with double quotes: ${name}`, async () => {
  const channel = await share(...KINDS[name]), dialect = new PtwopDialect(b, channel);
  dialect.createQueryCompiler = () => new SqliteQueryCompiler();
  const steps = [{
    async up(db) {
      await db.schema.createTable("item").addColumn("id", "integer", (c) => c.primaryKey())
        .addColumn("name", "text", (c) => c.check(sql`${sql.ref("name")} != ''`)).execute();
      await db.schema.alterTable("item").addColumn("cents", "integer").execute();
      await db.schema.createIndex("cheap").on("item").column("name").where(sql.ref("cents"), "<", 5).execute();
      await db.schema.createView("shown").as(db.selectFrom("item").select("name")).execute();
      await add(db, "bag", { id: 1 });
    },
  }];
  const devices = [open(channel), new Kysely({ dialect })];
  for (const [i, db] of devices.entries()) await upgrade(db, steps).then(() => add(db, `tea ${i}`));
  await sync(channel);
  for (const db of devices) assert.deepEqual(await names(db), ["bag", "tea 0", "tea 1"]);
  for (const db of devices) assert.equal(await valueOf(db, "(select count(*) from shown, pragma_index_info('cheap'))"), 3);
  // A shared schema replicates the journal, whose timestamps differ. It compares indexes and views by their exact text.
  const shared = "where table_name is not 'kysely_migration' and not (kind = 'schema' and detail like 'It was replaced%')";
  const conflicts = `select * from ptwop_conflicts ${name === "tables" ? shared : ""}`;
  assert.deepEqual([await rowsOf(a, channel, conflicts), await rowsOf(b, channel, conflicts)], [[], []]);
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

test("a log can be read but not written", async () => {
  const channel = await create("log"), db = open(channel);
  await a.log.add(channel, { n: 7 });
  assert.deepEqual(await db.selectFrom(channel).select("/n as n").execute(), [{ n: 7 }]);
  assert.deepEqual((await db.introspection.getTables()).map((table) => table.name), [channel]);
  await assert.rejects(db.deleteFrom(channel).execute(), /log\.add/);
});
