// What the scripts of node_client_test.py share. `input` is what the test passes to them.
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { createInterface } from "node:readline";

export * from "../../../../rpc-schema/typescript/index.js";

export const input = JSON.parse(process.argv[3]);

/** Runs the test that is named on the command line. */
export async function run(tests) {
  await tests[process.argv[2]]();
  console.log("passed");  // Node also exits with 0 if nothing is left that could settle a promise.
}

/** Has node_client_test.py act on the daemon ("stop", "kill", "start", "freeze" or "thaw"), and waits until it has. */
export async function daemon(command) {
  console.log(command);
  const lines = createInterface({ input: process.stdin.ref() });
  await once(lines, "line");
  lines.close();
  process.stdin.unref();
}

let sockets = 0;

/** A stand-in for the daemon's socket, which calls `onRequest(request, connection)`. Resolves with its path. */
export async function fakeSocket(onRequest) {
  const path = `${input.folder}/fake${sockets++}.sock`;
  const server = net.createServer((connection) => {
    connection.on("error", () => {}).unref();
    createInterface({ input: connection }).on("error", () => {}).on("line", (line) => onRequest(JSON.parse(line), connection, line));
  });
  await once(server.listen(path).unref(), "listening");
  return path;
}

/** A proxy in front of the daemon, which calls `onRequest({ request, forward, response })`. Resolves with its URL. */
export async function proxy(onRequest) {
  const server = http.createServer(async (incoming, response) => {
    let body = "";
    for await (const chunk of incoming.setEncoding("utf8")) body += chunk;
    const headers = { Authorization: incoming.headers.authorization, "Content-Type": "application/json" };
    const forward = async () => (await fetch(`${input.url}/rpc`, { method: "POST", headers, body })).text();
    onRequest({ request: JSON.parse(body), forward, response: response.setHeader("Connection", "close") });
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

export const errorLine = (id, code, kind, retryable) => `${JSON.stringify({ jsonrpc: "2.0", id, error: { code, message: kind, data: { kind, retryable } } })}\n`;
export const resultLine = (id, result) => `${JSON.stringify({ jsonrpc: "2.0", id, result })}\n`;
