// Replacements for the built-in SQL functions of which one call can take many seconds on values of
// 1 MiB: instr, replace, trim, ltrim, rtrim, printf, format and json_patch. They return the same
// results, but take linear time or stop when their Watch is interrupted.
//
// LIKE and GLOB are in patterns.h.
#pragma once
#include "base/result.h"

struct sqlite3;

namespace ptwop::sql {

Result<void> replace_slow_functions(sqlite3* connection);

}  // namespace ptwop::sql
