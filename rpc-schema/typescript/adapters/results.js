// The results of SQL statements: following their cursors, and naming their columns.

export const ROWS_MAX = 100_000;  // Per response.

/**
 * @typedef {{ columns: string[], rows: unknown[][], changed?: number, last_id?: number | bigint | null }} Result
 * @typedef {Result & { more?: boolean, cursor?: string, omitted?: string[] }} Page
 * @typedef {(method: string, params: Record<string, any>) => Promise<any>} Call
 */

/**
 * Yields `page` and those that follow it. Throws if any row would be missing.
 * @param {Call} call
 * @param {Page} page
 * @param {{ limit: number, timeout_ms: number }} options
 * @returns {AsyncGenerator<Result>}
 */
export async function* pagesFrom(call, page, options) {
  try {
    for (;;) {
      if (page.omitted?.length) throw new Error(`The result is incomplete: ${page.omitted.join(", ")} cannot be reached. Retry later.`);
      if (page.more && !page.cursor) throw new RangeError("The result needs a cursor. Upgrade the daemon that holds the partition.");
      yield page;
      if (!page.more) return;
      page = await call("query.next", { cursor: page.cursor, ...options });
    }
  } finally {
    if (page.cursor) await call("query.close", { cursor: page.cursor }).catch(() => {});  // The daemon expires it anyway.
  }
}

/** @param {AsyncIterable<Result>} pages @returns {Promise<Result>} */
export async function joinPages(pages) {
  const all = [];
  for await (const page of pages) all.push(page);
  const [{ columns, changed, last_id }] = all;
  return { columns, rows: all.flatMap((page) => page.rows), changed, last_id };
}

/** Returns the rows as objects. @param {Result} result @returns {any[]} */
export const namedRows = ({ columns, rows }) => rows.map((row) => Object.fromEntries(columns.map((name, i) => [name, row[i]])));
