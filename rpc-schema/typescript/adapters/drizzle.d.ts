import type { DrizzleConfig } from "drizzle-orm";
import type { BatchItem, BatchResponse } from "drizzle-orm/batch";
import type { MigrationConfig } from "drizzle-orm/migrator";
import type { BaseSQLiteDatabase } from "drizzle-orm/sqlite-core";

import type { Client } from "../index.js";
import type { SqlOptions } from "./options.js";

export type { SqlOptions };

/** The result of a write without `returning()`. */
export interface RunResult {
  changes: number;
  lastInsertRowid: number | bigint;
}

export interface PtwopDatabase<Schema extends Record<string, unknown> = Record<string, never>>
  extends BaseSQLiteDatabase<"async", RunResult, Schema> {
  readonly $client: Client;
  /** Runs the queries in one transaction. */
  batch<Item extends BatchItem<"sqlite">, Batch extends Readonly<[Item, ...Item[]]>>(batch: Batch): Promise<BatchResponse<Batch>>;
}

/** Returns a Drizzle database for a `sql` or `tables` channel. */
export function drizzle<Schema extends Record<string, unknown> = Record<string, never>>(
  client: Client, channel: string, config?: DrizzleConfig<Schema> & SqlOptions): PtwopDatabase<Schema>;

/** Applies the pending migrations of `drizzle-kit generate` in one transaction. If one fails, none is applied. */
export function migrate<Schema extends Record<string, unknown>>(db: PtwopDatabase<Schema>, config: MigrationConfig): Promise<void>;
