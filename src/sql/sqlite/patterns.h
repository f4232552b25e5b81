// LIKE and GLOB. One call of SQLite's own functions can take seconds, and cannot be interrupted.
// The replacements return the same results, and stop when their Watch is interrupted.
#pragma once
#include <cstdint>

#include "base/result.h"
#include "sql/sqlite/handle.h"

namespace ptwop::sql {

/// The special characters of a pattern. 0 means that there is none.
struct PatternSyntax {
  char any_text = 0, any_character = 0, set = 0;
  bool ignores_case = false;  ///< For ASCII letters only.
};
inline constexpr PatternSyntax kLikeSyntax{'%', '_', 0, true}, kExactLikeSyntax{'%', '_', 0, false},
    kGlobSyntax{'*', '?', '[', false};

/// Whether all of `text` matches. Returns false once the calling thread's Watch is interrupted.
bool matches_pattern(const char* pattern, const char* text, PatternSyntax syntax,
                     uint32_t escape = 0);

/// Replaces LIKE, as `PRAGMA case_sensitive_like` would. SQLite still uses an index for it. Fails
/// while a statement of the connection is running. The authorizer must allow that PRAGMA.
Result<void> replace_like(sqlite3* connection, bool case_sensitive);

/// Replaces GLOB if the bound statement has a pattern that is computed, or long after its first
/// `*`. Returns whether it did. The connection then uses no index for GLOB until it closes.
bool replace_glob_if_slow(sqlite3_stmt* statement);

}  // namespace ptwop::sql
