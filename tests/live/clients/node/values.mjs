// A value is stored faithfully, or refused before anything is sent.
import assert from "node:assert/strict";
import vm from "node:vm";

import { Client, fakeSocket, input, Link, resultLine, run } from "./support.mjs";

const CID = "bafyreigfduauxqelvuthca6ukkz3hl65mtmj5igocekqr4rsteg4uk6ftu";
const nested = (levels, inner) => (levels ? [nested(levels - 1, inner)] : inner);
const clients = (options) => [new Client(input.socket, options), new Client(input.url, { token: input.token, ...options })];

await run({
  async round_trip() {
    const values = [null, true, 0, -0, 1.5, 5e-324, 1e19, -1e21, Number.MAX_VALUE, Number.MAX_SAFE_INTEGER, 0.12345678901234568,
      2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n), "", "ü😀\0\r\n\u2028", '"1234567890123456789" \\', "\\\"".repeat(400_000), new Uint8Array(),
      Uint8Array.from({ length: 20_000 }, (_, i) => i), new Link(CID), { 1234567890123456: [2n ** 60n, "9007199254740993"] },
      JSON.parse('{"__proto__": {"a": 1}, "constructor": 2, "toJSON": 3}'), nested(62, 1), nested(60, new Uint8Array(1))];
    const converted = [[5n, 5], [Buffer.from("xabc").subarray(1), new Uint8Array([97, 98, 99])], [new Uint8Array([1, 2]).buffer, new Uint8Array([1, 2])],
      [{ a: undefined, b: 1 }, { b: 1 }], [Object.assign(Object.create(null), { a: 1 }), { a: 1 }],
      [new (class User { name = "a"; })(), { name: "a" }], [{ "/": CID }, new Link(CID)], [{ "/": { bytes: "AQ" } }, new Uint8Array([1])],
      [vm.runInNewContext("({ a: [new Uint8Array([7])] })"), { a: [new Uint8Array([7])] }]];
    for (const db of clients({ bigint: true }))
      for (const [value, expected] of [...values.map((one) => [one, one]), ...converted]) {
        await db.kv.put("kv", "k", value);
        assert.deepEqual((await db.kv.get("kv", "k")).value, expected);
      }
  },

  async refusals() {
    const sent = [];
    const db = new Client(await fakeSocket(({ id, method }, connection) => {
      sent.push(method);
      connection.write(resultLine(id, {}));
    }));
    const circular = {};
    circular.self = circular;
    const values = [new Date(0), new Map([[1, 2]]), new Set([1]), new Blob(["a"]), new Float32Array(1), new Int8Array(1), new DataView(new ArrayBuffer(1)),
      /a/, new Error("a"), new URL("a:b"), Promise.resolve(), new (class User { #name = "a"; })(), Object.create({ inherited: 1 }), Object("a"), [() => {}],
      Symbol("a"), Object.assign(new Error("a"), { code: 1 }), NaN, Infinity, -Infinity, 2 ** 63, -(2 ** 63), 2n ** 63n, { toJSON: () => NaN },
      { "/": 1 }, { "/": CID, a: 2 }, new Link({}), "\ud83d", "a\ude00", { "\ud83d": 1 }, circular, nested(62, 1), nested(60, new Uint8Array(1))];
    for (const [i, value] of values.entries())
      await assert.rejects(db.doc.put("doc", "d", { field: value }), { name: "TypeError", message: /^value\.field.* nothing was sent/ }, `value ${i}`);
    for (const call of [
      () => db.doc.patch("doc", "d", { args: [Infinity] }),
      () => db.kv.put("kv", "\ud83d", 1),
      () => db.kv.put("kv", "k", 1, { ttl_ms: NaN }),
      () => db.kv.put("kv", "k", 1, 60_000),
      () => db.kv.put("kv", "k", 1, { if_version: () => 1 }),
      () => db.count.add("count", 5),
      () => db.count.add("count", { key: "a" }, 5),
      () => db.sql.query("sql", "select ?", { args: [[NaN]] }),
      () => db.sql.query("sql", "select 1", { timeout_ms: Infinity }),
    ]) await assert.rejects(call, { name: "TypeError", message: /nothing was sent/ }, String(call));
    const limits = /nothing was sent\. A value may have 900 KiB, a SQL row 1 MiB, and a whole request at most 4194304 bytes/;
    for (const value of ["€".repeat(1_500_000), new Uint8Array(3_200_000)])
      await assert.rejects(db.kv.put("kv", "k", value), { name: "PtwopError", kind: "invalid_request", message: limits });
    await db.doc.batch("doc", [{ patch: { id: "d", patch: { a: null }, if_version: undefined } }]);
    assert.deepEqual(sent, ["doc.batch"]);
  },

  async long_integers() {
    const [db] = clients(), [exact] = clients({ bigint: true }), long = 2n ** 62n + 1n;
    assert.equal((await db.count.add("count", { by: long })).value, long);
    assert.equal((await db.count.add("count", { by: -0 })).value, long);
    await assert.rejects(db.count.get("count"), { name: "RangeError", message: /4611686018427387905.*bigint: true/ });
    assert.equal((await exact.count.get("count")).value, long);
    await db.kv.put("kv", "long", [long]);
    await assert.rejects(db.changes("kv", { prefix: "long" }).next(), RangeError);
    assert.deepEqual((await exact.changes("kv", { prefix: "long", wait: false }).next()).value.value, [long]);
    assert.deepEqual((await exact.sql.query("sql", "select ? + 1, 1e18", { args: [long] })).rows, [[long + 1n, 1e18]]);
    await db.rpc.discover();
  },

  async numbers_that_would_get_other_digits() {
    const [db] = clients(), [exact] = clients({ bigint: true }), refusal = { name: "TypeError", message: /prints as .* but equals .*nothing was sent/ };
    console.warn = () => {};
    for (const number of [2 ** 60, -(2 ** 60), 1234567890123456789, 1_700_000_000_123 * 1e6, 2 ** 63 - 1024])
      for (const call of [
        () => db.kv.put("kv", "digits", number),
        () => exact.kv.batch("kv", [{ put: { key: "digits", value: { ids: [{ toJSON: () => number }] } } }]),
        () => db.doc.patch("doc", "digits", { a: { b: number } }),
        () => db.count.add("count", { key: "digits", by: number }),
        () => db.sql.query("sql", "select ?", { args: [number] }),
        () => db.transaction("sql", (tx) => tx.exec("select :id", { id: number })),
      ]) await assert.rejects(call, refusal, `${call} with ${number}`);
    await exact.kv.put("kv", "digits", { id: 2n ** 60n });
    await assert.rejects(db.kv.put("kv", "digits", (await db.kv.get("kv", "digits")).value), refusal);
    await exact.kv.put("kv", "digits", (await exact.kv.get("kv", "digits")).value);
    assert.deepEqual((await exact.kv.get("kv", "digits")).value, { id: 2n ** 60n });
  },

  async infinity_on_the_wire() {
    const lines = [];
    const path = await fakeSocket(({ id }, connection, line) => {
      lines.push(line);
      connection.write(`{"jsonrpc":"2.0","id":${id},"result":{"rows":[[9e999,-9e999,1234567890123456789]]}}\n`);
    });
    const db = new Client(path, { bigint: true }), args = [Infinity, -Infinity];
    assert.deepEqual((await db.sql.query("sql", "", { args })).rows, [[...args, 1234567890123456789n]]);
    await db.query.run("", { args });
    await db.sql.exec("sql", [{ sql: "", args }, { sql: "", args: { a: Infinity } }]);
    assert.deepEqual(lines.map((line) => line.match(/-?9e999/g).join()), ["9e999,-9e999", "9e999,-9e999", "9e999,-9e999,9e999"]);
  },

  async calls_keep_their_order_and_their_values() {
    const [db] = clients(), value = { n: 0 };
    const writes = [db.kv.put("kv", "order", value), db.kv.del("kv", "order")];
    value.n = 1;
    writes.push(db.kv.put("kv", "order", value));
    value.n = 2;
    await Promise.all(writes);
    assert.deepEqual((await db.kv.history("kv", "order")).entries.map((one) => one.put?.n), [1, undefined, 0]);
  },
});
