/** The options of the Kysely dialect and the Drizzle driver. */
export interface SqlOptions {
  /** The database within a `sql` channel; by default `main`. */
  partition?: string;
  /** How long a statement may take, and a transaction may wait for the write lock. Default 30,000; at most 600,000. */
  timeoutMs?: number;
  /** Lets a write to a `tables` channel exceed the size limit. Other replicas may then see it in parts. */
  split?: boolean;
}
