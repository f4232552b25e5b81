import type { Change, Methods, SqlExecResultResults } from "./methods.js";

export * from "./methods.js";

/** A link to an IPFS block, by its CID. */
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
  /** Runs one statement. `args` is an array for ? placeholders, or an object for :name placeholders. */
  exec(sql: string, args?: Value[] | { [name: string]: Value }): Promise<SqlExecResultResults>;
}

export interface Client extends Methods {}
export class Client {
  /**
   * `where` is a socket path or an `http://…` URL; the default is the local daemon. With `bigint`,
   * reads return integers beyond 2^53 as BigInt; without it they fail.
   */
  constructor(where?: string, options?: { token?: string; timeoutMs?: number; bigint?: boolean });
  /** Calls any method, including one that is newer than this client. */
  call(method: string, params?: { [name: string]: Value | undefined }): Promise<unknown>;
  /**
   * Yields the channel's content, then each change. An item with `anew` is a reset: discard your
   * copy, because the full content follows. After processing an item, you can resume by passing its
   * `at` as `since`. `signal` ends the loop.
   */
  changes(channel: string, options?: { prefix?: string; since?: string; wait?: boolean; signal?: AbortSignal }): AsyncGenerator<(Change & { anew?: undefined; at?: string }) | { anew: true; at: string }>;
  /**
   * Runs `work` in a transaction, which commits when `work` returns and rolls back if it throws.
   * After a write conflict `work` runs again, up to `tries` times in total (default 10).
   */
  transaction<T>(channel: string, work: (tx: Transaction) => Promise<T>, options?: { partition?: string; tries?: number }): Promise<T>;
  /** Ends every `changes()` loop and closes the connection. */
  close(): Promise<void>;
}
