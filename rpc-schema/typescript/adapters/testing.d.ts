import type { PlainClient } from "../index.js";

/** A client of a temporary daemon. */
export interface Daemon extends PlainClient {
  /** The path of the daemon's socket, for other clients. */
  readonly socket: string;
  /** Stops the daemon and deletes its data. */
  close(): Promise<void>;
}

/**
 * Two devices that share a channel, and exchange data only in `sync`. Of two writes that this
 * process makes one after the other, the later one wins.
 */
export interface Pair {
  readonly a: Daemon;
  readonly b: Daemon;
  /** Resolves once both devices show all writes of both, and the resulting conflicts. */
  sync(): Promise<void>;
  /** Stops both daemons and deletes their data. */
  close(): Promise<void>;
}

/** Starts an empty daemon: the program `$PTWOPD`, or else `ptwopd` on the PATH. Rejects if it is missing or does not start. */
export function startDaemon(): Promise<Daemon>;

/**
 * Starts two daemons. Device `a` creates a channel with these arguments of `channel.create`, and `b` may write to it.
 * Rejects the types `raft` and `sql`.
 */
export function startPair(...channel: Parameters<PlainClient["channel"]["create"]>): Promise<Pair>;
