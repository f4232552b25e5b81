// The PRAGMAs that SQLite keeps per connection. They travel in the `session` of each request.

/** @typedef {Record<string, boolean>} Flags the flags that differ from their initial values; older daemons refuse unknown ones */

const INITIAL = { case_sensitive_like: false, foreign_keys: true, legacy_alter_table: false, recursive_triggers: false };

/**
 * Returns `flags` with the changes that a statement has made.
 * @param {Flags} flags
 * @param {Flags} before the flags that the statement began with
 * @param {Record<string, unknown> | undefined} session from its result
 * @returns {Flags}
 */
export function withChanges(flags, before, session) {
  const result = { ...flags };
  for (const [name, initial] of Object.entries(INITIAL)) {
    const value = Boolean(session?.[name] ?? initial);
    if (!session || value === (before[name] ?? initial)) continue;
    if (value === initial) delete result[name];
    else result[name] = value;
  }
  return result;
}
