// Lists a `kv` channel, for the Keyv and session stores.

/**
 * Yields the entries whose keys start with `prefix`, in the order of their keys.
 * @param {(method: string, params: any) => Promise<any>} call @param {string} channel @param {string} prefix
 * @returns {AsyncGenerator<{ key: string, value: any }>}
 */
export async function* entriesOf(call, channel, prefix) {
  /** @type {string | undefined} */
  let after;
  do {
    const page = await call("kv.list", { channel, prefix, after, limit: 1000 });
    yield* page.entries;
    after = page.next ?? undefined;
  } while (after);
}
