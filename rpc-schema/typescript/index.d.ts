import type { Change, Methods, SqlExecResultResults } from "./methods.js";

export * from "./methods.js";

/** To a block, by its CID. */
export class Link {
  constructor(cid: string);
  readonly cid: string;
}

/** Bytes are always returned as a Uint8Array. */
export type Value = null | boolean | number | bigint | string | Uint8Array | ArrayBuffer | Link | Value[] | { [name: string]: Value };

/** The request was refused. `kind` and `code` name the error; `retryable` says if the same request may succeed later. */
export class PtwopError extends Error {
  readonly code: number;
  readonly kind: string;
  readonly retryable: boolean;
  readonly data: { [name: string]: unknown };
}

/** The daemon could not be reached, or did not respond. If `sent` is true, the request may have taken effect. */
export class Disconnected extends Error {
  readonly sent: boolean;
}

export interface Transaction {
  /** One statement; `args` is a list for ?, or an object for :name. */
  exec(sql: string, args?: Value[] | { [name: string]: Value }): Promise<SqlExecResultResults>;
}

export interface Client extends Methods {}
export class Client {
  /** The socket's path, or `http://…`; nothing: the daemon of this machine. With `bigint`, reads return integers beyond 2^53 as BigInt; without it they fail. */
  constructor(where?: string, options?: { token?: string; timeoutMs?: number; bigint?: boolean });
  /** Any method, also one that is newer than this client. */
  call(method: string, params?: { [name: string]: Value | undefined }): Promise<unknown>;
  /** `anew` names no change: forget what you had, all there is follows. `at` is good for `since`, once you are done with it. `signal` ends the loop. */
  changes(channel: string, options?: { prefix?: string; since?: string; wait?: boolean; signal?: AbortSignal }): AsyncGenerator<(Change & { anew?: undefined; at?: string }) | { anew: true; at: string }>;
  /** What `work` does counts as a whole, or, where it throws, not at all. Where others wrote first it runs again, `tries` (10) times in all. */
  transaction<T>(channel: string, work: (tx: Transaction) => Promise<T>, options?: { partition?: string; tries?: number }): Promise<T>;
  /** Ends every `changes()` loop and closes the connection. */
  close(): Promise<void>;
}
