// The results of SQL statements: following their cursors, and naming their columns.

export const ROWS_MAX = 100_000;  // Per response.
const REFRESH_MS = 10_000;  // The daemon closes a cursor that is idle for 20 s or 60 s.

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
 * @returns {AsyncGenerator<Result, void, number | undefined>} `next` may pass a limit for one page
 */
export async function* pagesFrom(call, page, options) {
  try {
    for (;;) {
      if (page.omitted?.length) throw new Error(`The result is incomplete: ${page.omitted.join(", ")} cannot be reached. Retry later.`);
      const limit = (yield page) ?? options.limit;
      if (!page.more) return;
      page = await call("query.next", { cursor: page.cursor, ...options, limit });
    }
  } finally {
    if (page.cursor) await call("query.close", { cursor: page.cursor }).catch(() => {});  // The daemon expires it anyway.
  }
}

/**
 * Yields one result for each row. While the consumer keeps taking rows, it keeps the cursor open by reading one row ahead.
 * It uses no timer, so the cursor of an abandoned stream expires.
 * @param {ReturnType<typeof pagesFrom>} pages @returns {AsyncGenerator<Result>}
 */
export async function* rowByRow(pages) {
  try {
    /** @type {Result[]} */
    const ready = [];
    let fetched = 0;
    const fetch = async (/** @type {number | undefined} */ limit) => {
      const { value: page } = await pages.next(limit);
      fetched = performance.now();
      return page && ready.push(page);
    };
    while (ready.length || await fetch(undefined)) {
      const [{ columns, rows }] = ready.splice(0, 1);
      for (const row of rows) {
        yield { columns, rows: [row] };
        if (performance.now() - fetched > REFRESH_MS) await fetch(1);
      }
    }
  } finally {
    await pages.return();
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
