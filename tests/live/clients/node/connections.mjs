// Broken connections, proxies and restarts: every error reaches its caller, and no write is applied twice.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";

import { Client, daemon, errorLine, fakeSocket, input, proxy, resultLine, run } from "./support.mjs";

const { socket, token, url } = input;
const page = (at, ...keys) => ({ changes: keys.map((key) => ({ key })), at, more: false, anew: false });

/** A client whose requests get these responses, one after the other, and the requests. A missing response ends the connection. */
async function scripted(responses, options) {
  const requests = [];
  const path = await fakeSocket((request, connection) => {
    const respond = responses[requests.push(request) - 1];
    if (respond) connection.write(respond(request.id));
    else connection.destroy();
  });
  return [new Client(path, options), requests];
}
const ok = (result = {}) => (id) => resultLine(id, result);
const starting = (id) => errorLine(id, -32002, "starting", true), stopping = (id) => errorLine(id, -32000, "shutting_down", true);

await run({
  async errors_without_an_id() {
    for (const [code, kind] of [[-32004, "overloaded"], [-32003, "not_permitted"], [-32700, "parse_error"]]) {
      const [db] = await scripted([() => errorLine(null, code, kind, false), ok({ value: 1 })]);
      await assert.rejects(db.kv.get("kv", "k"), { name: "PtwopError", code, kind });
      assert.equal((await db.kv.get("kv", "k")).value, 1);
    }
    const [db] = await scripted([() => "HTTP/1.1 400 Bad Request\r\n"]);
    await assert.rejects(db.kv.del("kv", "k"), { name: "Disconnected", sent: true });
    await assert.rejects(new Client(url, { token: "wrong" }).kv.get("kv", "k"), { name: "PtwopError", kind: "not_permitted" });
  },

  async characters_split_across_chunks() {
    const value = "ü€😀";
    const db = new Client(await fakeSocket(async ({ id }, connection) => {
      for (const byte of Buffer.from(resultLine(id, { value }))) {
        connection.write(Buffer.of(byte));
        await setImmediate();  // The client reads in this same event loop.
      }
    }));
    assert.equal((await db.kv.get("kv", "k")).value, value);
  },

  async what_is_retried() {
    let [db, requests] = await scripted([null, stopping, starting, ok()]);
    await db.count.add("count");
    assert.deepEqual(requests.map((one) => one.params.request), Array(4).fill(requests[0].params.request));
    assert.match(requests[0].params.request, /^.{16,64}$/);

    for (const call of [(one) => one.kv.del("kv", "k"), (one) => one.sql.commit("tx"), (one) => one.sql.exec("sql", [], { tx: "tx" }),
      (one) => one.doc.put("doc", "d", {}, { held: true }), (one) => one.call("newer.method")]) {
      [db, requests] = await scripted([null, stopping]);
      await assert.rejects(call(db), { name: "Disconnected", sent: true });
      await assert.rejects(call(db), { kind: "shutting_down" });
      assert.equal(requests.length, 2);
    }
    [db] = await scripted([starting, ok()], { timeoutMs: Infinity });
    await db.kv.del("kv", "k");

    // "Nothing was written" is true of the second attempt only.
    [db] = await scripted([null, (id) => errorLine(id, 601, "no_majority", true)]);
    await assert.rejects(db.raft.put("raft", "k", 1), (error) => error.sent && error.cause.kind === "no_majority");
    const gone = await fakeSocket((_, connection) => connection.destroy().server.close());
    await assert.rejects(new Client(gone, { timeoutMs: 500 }).count.add("count"), { name: "Disconnected", sent: true });
    await assert.rejects(new Client(gone, { timeoutMs: 1 }).count.add("count"), { name: "Disconnected", sent: false });
  },

  async a_client_stays_with_the_daemon_that_it_found() {
    const answering = (value) => fakeSocket(({ id }, connection) => connection.write(resultLine(id, { value })));
    process.env.PTWOP_SOCKET = await answering("first");
    const db = new Client();
    await db.kv.get("kv", "k");
    await db.close();
    process.env.PTWOP_SOCKET = await answering("second");
    assert.equal((await db.kv.get("kv", "k")).value, "first");
  },

  async proxy_errors() {
    const html = (status) => (response) => response.writeHead(status).end("<html>proxy</html>");
    let failures = [];
    const db = new Client(await proxy(async ({ forward, response }) => {
      const body = await forward();
      (failures.shift() ?? (() => response.end(body)))(response);
    }), { token });
    failures = [html(502), html(504), (response) => response.writeHead(503).end('{"message": "proxy"}'),
      (response) => response.writeHead(200, { "Content-Length": 99 }).write("{", () => response.destroy())];
    assert.equal((await db.count.add("count", { key: "proxied" })).value, 1);
    failures = [html(502)];
    await db.kv.put("kv", "proxied", 1, { if_version: 0 });
    for (const status of [502, 504, 200]) {
      failures = [html(status)];
      await assert.rejects(db.kv.del("kv", "proxied"), { name: "Disconnected", sent: true });
    }
    failures = [html(413)];
    await assert.rejects(db.kv.get("kv", "k"), { name: "PtwopError", message: /HTTP 413/ });
    assert.equal((await db.count.get("count", { key: "proxied" })).value, 1);
  },

  async following_resumes_from_its_position() {
    const [db, requests] = await scripted([ok(page("p1")), null, ok(page("p2", "a")), (id) => errorLine(id, 101, "no_channel", false)]);
    const changes = db.changes("kv", { since: "now" });
    assert.deepEqual((await changes.next()).value, { key: "a", at: "p2" });
    await assert.rejects(changes.next(), { kind: "no_channel" });
    assert.deepEqual(requests.map(({ params }) => [params.since, params.wait_ms > 0]), [["now", false], ["p1", true], ["p1", true], ["p2", true]]);
    await assert.rejects(new Client(`${input.folder}/none`, { timeoutMs: 1 }).changes("kv").next(), { name: "Disconnected" });
  },

  async following_outlasts_a_long_outage() {
    let skipped = 0, attempts = 0;
    for (const clock of [Date, performance]) {
      const now = clock.now.bind(clock);
      Object.defineProperty(clock, "now", { value: () => now() + skipped });
    }
    const db = new Client(await fakeSocket(({ id }, connection) => {
      skipped += 3_600_000;
      if (++attempts === 2) connection.destroy();
      else connection.write(resultLine(id, attempts === 1 ? page("p1") : page("p2", "a")));
    }));
    assert.equal((await db.changes("kv").next()).value.key, "a");
  },

  async following_over_restarts() {
    const writer = new Client(socket);
    await writer.channel.create("followed", "log");
    await writer.log.add("followed", "first");
    const followers = [new Client(socket), new Client(url, { token })].map((db) => db.changes("followed"));
    const next = () => Promise.all(followers.map(async (one) => (await one.next()).value.value));
    assert.deepEqual(await next(), ["first", "first"]);
    for (const how of ["stop", "kill"]) {
      const waiting = next();
      await daemon(how);
      const written = writer.log.add("followed", how);
      await daemon("start");
      await written;
      assert.deepEqual(await waiting, [how, how]);
    }
  },

  /** The process has to exit by itself, too. */
  async followers_block_nothing_and_can_be_stopped() {
    for (const [db, count] of [[new Client(socket), 90], [new Client(url, { token }), 2]]) {
      await db.kv.put("kv", "quiet", 1);
      const stopped = new AbortController();
      const followers = Array.from({ length: count }, (_, i) => db.changes("kv", { prefix: "quiet", signal: i ? undefined : stopped.signal }));
      await Promise.all(followers.map((one) => one.next()));
      const waiting = followers.map((one) => one.next());
      await setImmediate();
      await db.kv.get("kv", "quiet");
      stopped.abort();
      assert.ok((await waiting[0]).done);
      const underWay = db.kv.put("kv", "other", 1);
      await db.close();
      await underWay;
      assert.ok((await Promise.all(waiting)).every((one) => one.done));
      await db.kv.get("kv", "quiet");
    }
  },
});
