// Temporary daemons for a program's tests. They need neither Kubo nor a network.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { accessSync, constants, existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

import { Client, Disconnected } from "../index.js";
import { pacedSockets } from "../pacing.js";

const LIMIT_MS = 60_000;  // For a daemon to start, and to update its tables.
const SOCKET_BYTES_MAX = 107;
const SYNC_ROUNDS_MAX = 100;
// Runs the daemon $1 in the folder $2 until standard input has a line or ends, as it does if the test is killed.
// Then prints the end of the log, and deletes the folder. The Python and Go clients have the same script.
const SUPERVISOR = `
exec 3<&0
TMPDIR=$2 "$1" --config /dev/null --kubo none --data "$2/data" --socket "$2/rpc.sock" >"$2/log" 2>&1 3<&- &
daemon=$!
trap '' HUP INT TERM
{ read -r _ <&3; kill -KILL $daemon; } &
wait $daemon
status=$?
kill -KILL $!
wait
tail -c 4000 "$2/log"
rm -rf "$2"
exit $status
`;

class Daemon extends /** @type {new (where: string) => Client} */ (Client) {
  #supervisor;
  #ended;
  #log = "";

  /** @param {string} program @param {string} folder */
  constructor(program, folder) {
    super(`${folder}/rpc.sock`);
    this.socket = `${folder}/rpc.sock`;
    const { PATH, LD_LIBRARY_PATH } = process.env;
    // Detached, because it must outlive a signal to the test's process group.
    this.#supervisor = spawn("/bin/sh", ["-c", SUPERVISOR, "ptwop-test", program, folder], {
      detached: true, env: { PATH, LD_LIBRARY_PATH }, stdio: ["pipe", "pipe", "ignore"],
    });
    this.#ended = once(this.#supervisor, "close");
  }

  /** @param {string} program @param {string} folder */
  static async start(program, folder) {
    const daemon = new Daemon(program, folder), supervisor = daemon.#supervisor;
    if (!supervisor.pid) {
      rmSync(folder, { recursive: true });
      await daemon.#ended;  // Rejects with the reason.
    }
    supervisor.stdout.setEncoding("utf8").on("data", (text) => { daemon.#log += text; });
    for (const deadline = performance.now() + LIMIT_MS; supervisor.exitCode === null && performance.now() < deadline; await pause(10)) {
      if (!existsSync(daemon.socket) || !await isReady(daemon.socket)) continue;
      for (const handle of daemon.#handles()) handle.unref();  // A forgotten daemon must not keep the tests from ending.
      return daemon;
    }
    const code = supervisor.exitCode;
    await daemon.close();
    const why = code === null ? `was not ready after ${LIMIT_MS / 1000} s` : `exited with code ${code} while starting`;
    throw new Error(`${program} ${why}. Its log:\n${daemon.#log}`);
  }

  async close() {
    await super.close();
    pacedSockets.delete(this.socket);
    for (const handle of this.#handles()) handle.ref();
    this.#supervisor.stdin.destroy();
    await this.#ended;
  }

  #handles() {
    const { stdin, stdout } = this.#supervisor;
    return [this.#supervisor, .../** @type {import("node:net").Socket[]} */ ([stdin, stdout])];
  }
}

class Pair {
  #channel;

  /** @param {Daemon} a @param {Daemon} b @param {string} channel */
  constructor(a, b, channel) {
    this.a = a;
    this.b = b;
    this.#channel = channel;
    pacedSockets.add(a.socket).add(b.socket);  // Before their first call, which chooses the transport.
  }

  async sync() {
    for (let round = 0; round < SYNC_ROUNDS_MAX; round++) {  // A merge can make a daemon write, as when it joins duplicate rows.
      if (await this.#carry(this.a, this.b) + await this.#carry(this.b, this.a) === 0) return;
    }
    throw new Error(`The devices still differ after ${SYNC_ROUNDS_MAX} exchanges. Stop writing before you sync.`);
  }

  async close() { await Promise.all([this.a.close(), this.b.close()]); }

  /**
   * Resolves with the number of batches that the target lacked.
   * @param {Daemon} source @param {Daemon} target
   */
  async #carry(source, target) {
    if ((await source.channel.info(this.#channel)).features?.includes("tables")) {
      await source.sql.query(this.#channel, "SELECT 1", { timeout_ms: LIMIT_MS });  // Waits for the daemon's own writes.
    }
    const file = resolve(source.socket, "../sync.car");
    await source.channel.export(this.#channel, file);
    return Number((await target.channel.import(file, { name: this.#channel })).taken);
  }
}

/** @param {string} socket */
async function isReady(socket) {
  const probe = new Client(socket, { timeoutMs: 1000 });
  try {
    return (await probe.system.ready()).ready;
  } catch (error) {
    if (error instanceof Disconnected) return false;
    throw error;
  } finally {
    await probe.close();
  }
}

/** @param {string} path */
function isProgram(path) {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

export async function startDaemon() {
  const name = process.env.PTWOPD || "ptwopd";
  const folders = name.includes("/") ? ["."] : process.env.PATH?.split(":") ?? [];
  const program = folders.map((folder) => resolve(folder, name)).find(isProgram);
  if (!program) throw new Error(`The program ${name} was not found. Put ptwopd on the PATH, or set PTWOPD to its path.`);
  const parent = resolve(tmpdir());
  const fits = Buffer.byteLength(`${parent}/ptwop-test-0123456789/rpc.sock`) <= SOCKET_BYTES_MAX;
  return Daemon.start(program, mkdtempSync(`${fits ? parent : "/tmp"}/ptwop-test-`));
}

/** @param {Parameters<Client["channel"]["create"]>} channel */
export async function startPair(...channel) {
  const [name, type] = channel;
  if (type === "raft" || type === "sql") {
    throw new TypeError(`A ${type} channel cannot be written on two disconnected devices. Create it on one test daemon.`);
  }
  const a = await startDaemon();
  let b;
  try {
    b = await startDaemon();
    const pair = new Pair(a, b, name);
    await a.channel.create(...channel);
    await a.channel.grant(name, (await b.identity.show()).id, "write");
    await pair.sync();
    return pair;
  } catch (error) {
    await Promise.all([a.close(), b?.close()]);
    throw error;
  }
}
