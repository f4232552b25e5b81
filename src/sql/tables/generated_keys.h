// Random values for an INTEGER PRIMARY KEY. SQLite would pick the highest key plus one, which is
// the same on two devices. It has no setting for this, so INSERT statements are rewritten.
#pragma once
#include <functional>

#include "sql/tables/definition.h"

namespace ptwop::tables {

/// A sequence of random keys from 1 to 2^53 - 1, which `seed` determines.
struct KeySequence {
  static constexpr size_t kSeedBytes = 16;
  Bytes seed;
  uint64_t taken = 0;
};

/// Registers the function that rewritten statements call. `keys` must outlive the connection.
Result<void> add_key_function(sqlite3* connection, KeySequence& keys);

/// Takes a table's name in lower case. Returns null if there is no such table.
using FindTable = std::function<const Definition*(const std::string&)>;
/// Returns an equivalent of `sql` that replaces a missing or NULL key with a generated one.
/// Returns `sql` itself if it is not an INSERT into a table with such a key.
std::string with_generated_keys(std::string_view sql, const FindTable& find);

}  // namespace ptwop::tables
