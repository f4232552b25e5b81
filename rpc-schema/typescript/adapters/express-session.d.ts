import { type SessionData, Store } from "express-session";

import type { Client } from "../index.js";

export interface PtwopStoreOptions {
  /** Separates apps that share a channel. By default "default". */
  prefix?: string;
  /** The lifetime of a session whose cookie has no `maxAge`, from its latest request. Default one day. */
  ttlMs?: number;
  /** Whether to call `prune` every hour. Default true. */
  prune?: boolean;
}

/** An express-session store for a `kv` channel. A request writes only the fields that it has changed, and cannot undo a logout. */
export class PtwopStore extends Store {
  constructor(client: Client, channel: string, options?: PtwopStoreOptions);
  get(id: string, callback: (error: any, session?: SessionData | null) => void): void;
  set(id: string, session: SessionData, callback?: (error?: any) => void): void;
  touch(id: string, session: SessionData, callback?: (error?: any) => void): void;
  /** The ID cannot be used again. */
  destroy(id: string, callback?: (error?: any) => void): void;
  all(callback: (error: any, sessions?: { [id: string]: SessionData } | null) => void): void;
  length(callback: (error: any, length?: number) => void): void;
  /** Destroys the sessions that the local replica has. */
  clear(callback?: (error?: any) => void): void;
  /** Deletes the sessions that expired over a day ago. It reads all sessions. */
  prune(): Promise<void>;
  /** Stops the hourly `prune`. The client stays open. */
  close(): void;
}
