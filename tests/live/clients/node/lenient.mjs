// Loose input with a clear meaning is accepted. Doubtful input causes one warning.
import assert from "node:assert/strict";

import { Client, fakeSocket, input, resultLine, run, toJson } from "./support.mjs";

const db = new Client(input.socket), warnings = [];
console.warn = (text) => warnings.push(text);
const stored = async (value) => (await db.kv.put("kv", "lenient", value), (await db.kv.get("kv", "lenient")).value);
const quoted = async (value) => (await db.sql.query("sql", "select quote(?)", { args: [value] })).rows[0][0];
/** A client whose calls return the parameters that they sent. */
const echoing = async () => new Client(await fakeSocket(({ id, params: { request: _, ...params } }, connection) => connection.write(resultLine(id, params))));

function warned(...patterns) {
  assert.equal(warnings.length, patterns.length, warnings.join("\n"));
  for (const pattern of patterns) assert.match(warnings.shift(), pattern);
}

await run({
  async sql_arguments() {
    assert.deepEqual([await quoted(undefined), await quoted(-0)], ["NULL", "0"]);
    assert.deepEqual((await db.query.run("select ?", { args: new Array(1) })).rows, [[null]]);
    await db.transaction("sql", async (tx) => {
      assert.deepEqual((await tx.exec("select ?", [undefined])).rows, [[null]]);
      assert.deepEqual((await tx.exec("select quote(:value)", { value: -0, unused: undefined })).rows, [["0"]]);
    });
    warned();
    assert.equal(await quoted(NaN), "NULL");
    warned(/args\.0 is NaN/);
  },

  async absent_options() {
    const echo = await echoing(), plain = { channel: "c", key: "k", value: 1 };
    for (const options of [false, null, { ttl_ms: Infinity }]) assert.deepEqual(await echo.kv.put("c", "k", 1, options), plain);
    warned();
    for (const options of [0, ""]) assert.deepEqual(await echo.kv.put("c", "k", 1, options), plain);
    for (const limit of [NaN, Infinity]) assert.deepEqual(await echo.kv.list("c", { limit }), { channel: "c" });
    warned(/kv\.put takes/, /limit/);
    await db.kv.batch("kv", [{ put: { key: "zero", value: -0, if_version: -0 } }]);
    assert.equal((await db.kv.get("kv", "zero")).value, -0);
  },

  async methods_as_callbacks() {
    const echo = await echoing(), names = ["a", "b"], channels = names.map((channel) => ({ channel }));
    assert.deepEqual(await Promise.all(names.map(echo.count.add)), channels);
    assert.deepEqual(await Promise.all([{ by: 2 }].map(echo.count.add.bind(null, "c"))), [{ channel: "c", by: 2 }]);
    assert.deepEqual(await echo.kv.put("a", 0, names), { channel: "a", key: 0, value: names });
    warned();
    assert.deepEqual(await Promise.all(Array.from(names, echo.channel.info)), channels);
    warned(/channel\.info takes/);
    await assert.rejects(echo.kv.list("c", "prefix"), TypeError);
  },

  async large_numbers() {
    const selected = async (sql) => (await db.sql.query("sql", `select ${sql}`)).rows[0][0];
    assert.equal(await selected("1000000000000000000"), 1e18);
    warned();
    assert.equal(await selected("1 << 60"), 2 ** 60);
    warned(/1152921504606846976.*bigint: true/);
    await assert.rejects(selected("(1 << 53) + 1"), RangeError);
    for (const number of [2 ** 53, -1e18, 1_700_000_000_000 * 1e6]) {
      assert.equal(await stored(number), number);
      assert.equal(await quoted(number), String(number));
      assert.equal(toJson(number), number);
    }
    warned(/may have been rounded/);
  },

  async parts_that_json_omits() {
    assert.deepEqual(await stored({ toJSON: () => "text" }), "text");
    assert.deepEqual(await stored(Object.create(Object.create(null))), {});
    assert.deepEqual(await stored(new (class { a = 1; get [Symbol.toStringTag]() { return "Model"; } })()), { a: 1 });
    warned();
    assert.deepEqual(await stored([undefined, new Array(1)]), [null, [null]]);
    assert.deepEqual(await stored({ a: 1, method() {}, [Symbol("meta")]: 2 }), { a: 1 });
    warned(/value\.0 is undefined/, /symbol/, /value\.method is a function/);
  },
});
