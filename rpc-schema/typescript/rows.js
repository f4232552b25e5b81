// Turns what a gateway sent into a row of the copy, and a row into an entry for the app.
import { believedTime } from "./clock.js";
import { isEncryptedJson } from "./private.js";
import { isTime, openRecord } from "./record.js";
import { fromJson, toJsonAt } from "./values.js";

async function decryptRow(row, address, author) {
  // Bytes that only look like a private value stay as they are.
  const value = isEncryptedJson(row.json) ? await author.decrypt(address, row.key, fromJson(row.json)).catch(() => undefined) : undefined;
  if (value !== undefined) Object.assign(row, { json: toJsonAt(value, [], { keepsNumbers: true }), private: true });
}

/**
 * Verifies a change, and decrypts it if it is `author`'s. Resolves with `{key, row, record, error}`.
 * A forged change has no `row`. An authentic one with an `error` has a row without a value.
 */
export async function readChange(gateway, author, { id, key = id, value, record, deleted, writer, time_ms, expires_ms }) {
  const { address, type } = gateway.channel;
  let row;
  try {
    if (type !== "owned") {
      row = { key };
      fromJson(value);  // Throws now, so that no read can.
      if (!deleted) Object.assign(row, { json: value, writer, time_ms }, isTime(expires_ms) && { expires_ms });
    } else if (deleted && !record) row = { key, time_ms: believedTime(time_ms, gateway.now()) };
    else {
      const { content, ...head } = await openRecord(address, record, writer);
      if (head.key !== key) throw new TypeError("The record was signed for another key.");
      row = head;
      Object.assign(row, content(), deleted && { json: undefined });
      if (row.author === author?.did) await decryptRow(row, address, author);
    }
    return { key, row, record };
  } catch (error) {
    return { key, row, error };
  }
}

export function toEntry(row) {
  const { key, json, author, writer, time_ms, expires_ms, pending = false } = row;
  let value;
  // A list of many entries decodes only the values that are used.
  const entry = { key, get value() { return value ??= fromJson(json); }, author, writer, time_ms, expires_ms, pending };
  if (row.private) entry.private = true;
  if (row.deleted) entry.deleted = true;  // Only in a report that version 0.7 has stored.
  return entry;
}
