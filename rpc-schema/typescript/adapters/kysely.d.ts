import type { DatabaseIntrospector, Dialect, DialectAdapter, Driver, Kysely, QueryCompiler } from "kysely";

import type { Client } from "../index.js";
import type { SqlOptions } from "./options.js";

export type { SqlOptions };

/** A Kysely dialect for a `sql` or `tables` channel. Destroying the Kysely instance leaves the client open. */
export class PtwopDialect implements Dialect {
  constructor(client: Client, channel: string, options?: SqlOptions);
  createAdapter(): DialectAdapter;
  createDriver(): Driver;
  createIntrospector(db: Kysely<any>): DatabaseIntrospector;
  createQueryCompiler(): QueryCompiler;
}
