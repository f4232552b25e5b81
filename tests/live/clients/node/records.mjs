// Signed records, against the shared vectors, and requests without a token.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";

import { parse } from "../../../../rpc-schema/typescript/values.js";
import { Author, Client, fromJson, Link, run, verifyRecord } from "./support.mjs";

const { address, authors, valid, invalid } = JSON.parse(readFileSync(new URL("../../../../rpc-schema/vectors/records.json", import.meta.url)));

/** Authors need the global WebCrypto, which Node 18 has only as a module. */
globalThis.crypto ??= (await import("node:crypto")).webcrypto;

await run({
  async authors_have_the_keys_of_the_vectors() {
    for (const { did, prefix, export: text } of Object.values(authors)) {
      const author = await Author.import(`${text}\n`);
      assert.deepEqual([author.did, author.prefix, await author.export()], [did, prefix, text]);
      assert.ok(!JSON.stringify(author).includes(text.slice(-20)));
    }
    assert.notEqual((await Author.create()).did, (await Author.create()).did);
    await assert.rejects(Author.import("ptwop-author:short"), /not an exported author key/);
  },

  async the_private_vector_is_reproduced_and_bound_to_its_place() {
    const vector = JSON.parse(readFileSync(new URL("../../../../rpc-schema/vectors/private.json", import.meta.url)));
    const { key, value } = vector, me = await Author.import(vector.author), bytes = Uint8Array.from(Buffer.from(vector.bytes_hex, "hex"));
    assert.deepEqual(await me.decrypt(address, key, bytes), value);
    assert.notDeepEqual(await me.encrypt(address, key, value), await me.encrypt(address, key, value));
    crypto.getRandomValues = () => Buffer.from(vector.nonce_hex, "hex");
    assert.deepEqual(await me.encrypt(address, key, value).finally(() => delete crypto.getRandomValues), bytes);
    const altered = [0, 20, 30].map((at) => bytes.map((byte, i) => byte ^ (i === at)));
    for (const wrong of [...altered, bytes.subarray(0, 15), "text"]) await assert.rejects(me.decrypt(address, key, wrong), /did not encrypt/);
    await assert.rejects(me.decrypt(`${address}a`, key, bytes), /did not encrypt/);
    await assert.rejects(me.decrypt(address, `${key}a`, bytes), /did not encrypt/);
    await assert.rejects((await Author.create()).decrypt(address, key, bytes), /did not encrypt/);
  },

  async valid_vectors_are_reproduced_and_verified() {
    for (const { name, author, key, time_ms, expires_ms, deleted, value_json, integral_floats, record } of valid) {
      const signer = await Author.import(authors[author].export), value = deleted ? undefined : fromJson(parse(value_json));
      const signed = await (deleted ? signer.signDeletion(address, key, { time_ms }) : signer.sign(address, key, value, { time_ms, expires_ms }));
      if (!integral_floats) assert.equal(signed, record, name);
      assert.deepEqual(await verifyRecord(address, record),
                       { key, author: signer.did, time_ms, ...(expires_ms && { expires_ms }), ...(deleted ? { deleted } : { value }) }, name);
    }
  },

  async invalid_vectors_are_refused() {
    for (const { name, record } of invalid) await assert.rejects(verifyRecord(address, record), TypeError, name);
  },

  async no_changed_byte_goes_unnoticed() {
    const bytes = Buffer.from(valid.find(({ name }) => name === "nested").record, "base64url");
    for (let at = 0; at < bytes.length; at++) {
      const changed = Buffer.from(bytes);
      changed[at] ^= 1 << at % 8;
      await assert.rejects(verifyRecord(address, changed.toString("base64url")), TypeError);
      await assert.rejects(verifyRecord(address, bytes.subarray(0, at).toString("base64url")), TypeError);
    }
  },

  async what_cannot_be_signed_is_refused() {
    const me = await Author.create();
    await assert.rejects(me.sign("board", me.prefix, 1), /address/);
    await assert.rejects(me.sign(address, `${authors.bob.prefix}a`, 1), /must start with/);
    await assert.rejects(me.sign(address, me.prefix + "é".repeat(500), 1), /1 KiB/);
    await assert.rejects(me.sign(address, me.prefix, 1, { expires_ms: 0.5 }), /times/);
    for (const value of [undefined, NaN, new Date(), 2n ** 63n, [2 ** 60], { "/": 1 }, "\ud800", new Link("bafy"), new Link("no CID")])
      await assert.rejects(me.sign(address, me.prefix, value), TypeError);
    await assert.rejects(me.encrypt(address, me.prefix, { id: 2 ** 60 }), /equals 1152921504606846976/);
    const times = await Promise.all([1, 2, 3].map(async () => (await verifyRecord(address, await me.sign(address, me.prefix, 1))).time_ms));
    assert.ok(times[0] < times[1] && times[1] < times[2]);
  },

  async missing_browser_features_are_named() {
    await assert.rejects(Author.load(), /IndexedDB is missing/);
    await assert.rejects(new Client("http://127.0.0.1:1").mirror("notes"), /needs a browser/);
    Object.defineProperty(globalThis, "crypto", { value: {} });
    await assert.rejects(Author.create(), /https:\/\/ or localhost/);
  },

  async a_client_without_a_token_sends_none_and_sees_rate_limits() {
    const data = { kind: "rate_limited", retryable: true, retry_ms: 3000 }, seen = [];
    const server = http.createServer((request, response) => {
      response.setHeader("Connection", "close");
      if (seen.push(request.headers.authorization) === 1) response.end(JSON.stringify({ jsonrpc: "2.0", id: 1, error: { code: -32005, message: "Wait.", data } }));
      else response.writeHead(429, { "Retry-After": "3" }).end(JSON.stringify({ status: 429, detail: "Wait.", code: -32005, kind: data.kind, retryable: true }));
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    const db = new Client(`http://127.0.0.1:${server.address().port}`);
    for (const _ of ["JSON-RPC", "HTTP"]) await assert.rejects(db.kv.get("notes", "a"), { kind: "rate_limited", data });
    assert.deepEqual(seen, [undefined, undefined]);
  },
});
