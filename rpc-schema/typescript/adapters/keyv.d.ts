import type { Client } from "../index.js";

/**
 * A Keyv store for a `kv` channel. Give each Keyv instance its own. Disconnecting Keyv leaves the client open.
 * While the daemon is away, reads reject after at most 5 s, and then at once. Writes wait for the client's `timeoutMs`.
 */
export class KeyvPtwop {
  constructor(client: Client, channel: string);
  opts: { dialect: string };
  namespace: string | undefined;
  get(key: string): Promise<any>;
  getMany(keys: string[]): Promise<any[]>;
  /** `ttl` is in milliseconds. */
  set(key: string, value: any, ttl?: number): Promise<boolean>;
  delete(key: string): Promise<boolean>;
  /** Deletes the namespace's keys that the local replica has. */
  clear(): Promise<void>;
  iterator(): AsyncGenerator<[string, any], void>;
  on(event: string, listener: (...values: any[]) => void): this;
}
