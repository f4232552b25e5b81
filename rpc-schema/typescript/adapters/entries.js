// Lists a `kv` channel, for the Keyv and session stores.

/** @import { Client } from "../index.js" */

/**
 * Yields the entries whose keys start with `prefix`, in the order of their keys.
 * @param {Client} client @param {string} channel @param {string} prefix
 * @returns {AsyncGenerator<{ key: string, value: any }>}
 */
export async function* entriesOf(client, channel, prefix) {
  /** @type {string | undefined} */
  let after;
  do {
    const page = await client.kv.list(channel, { prefix, after, limit: 1000 });
    yield* page.entries;
    after = page.next ?? undefined;
  } while (after);
}
