// Random values for an INTEGER PRIMARY KEY. SQLite would pick the highest key plus one, which is
// the same on two devices. It has no setting for this, so INSERT statements are rewritten.
#pragma once
#include <functional>
#include <unordered_map>

#include "sql/tables/definition.h"

namespace ptwop::tables {

/// A sequence of random keys from 1 to 2^53 - 1, which `seed` determines.
struct KeySequence {
  static constexpr size_t kSeedBytes = 16;
  Bytes seed;
  uint64_t taken = 0;
  /// Set in a migration: how often it has inserted each row, by the hash of its values.
  std::optional<std::unordered_map<uint64_t, uint32_t>> repeats;
};

/// Registers the functions that rewritten statements call. `keys` must outlive the connection.
Result<void> add_key_functions(sqlite3* connection, KeySequence& keys);

/// Takes a table's name in lower case. Returns null if there is no such table.
using FindTable = std::function<const Definition*(const std::string&)>;

/// The parts of `INSERT … INTO table (columns) source …`.
struct Insert {
  const Definition* table = nullptr;  ///< Null for any other statement.
  const sql::Token* into = nullptr;
  const sql::Token* columns = nullptr;  ///< Null if they are not named.
  Terms source = {};                    ///< Up to an upsert clause, RETURNING or the end.
  bool ignores = false;                 ///< It leaves an existing row as it is.
};
Insert parse_insert(Terms terms, const FindTable& find);

/// Returns an equivalent of `sql` that replaces a missing or NULL key with a generated one.
/// Returns `sql` itself if it is not an INSERT into a table with such a key.
///
/// The key is a hash of the inserted values for a seed, and for a row that UNIQUE may make the
/// statement ignore. Devices that insert the same row then agree on its key.
std::string with_generated_keys(std::string_view sql, const FindTable& find, bool is_seed = false);

}  // namespace ptwop::tables
