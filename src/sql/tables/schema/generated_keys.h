// SQLite gives a new row the highest key plus one, which is the same on two devices. It has no
// setting for this, so INSERT statements are rewritten to call a KeyGenerator.
#pragma once
#include <functional>

#include "sql/tables/schema/definition.h"

namespace ptwop::tables {

inline constexpr const char *kKeyFunction = "ptwop_key", *kHashedKeyFunction = "ptwop_hashed_key",
                            *kGivenKeyFunction = "ptwop_given_key";

/// Takes a table's name in lower case. Returns null if there is no such table.
using FindTable = std::function<const Definition*(const std::string&)>;
/// `tables` must outlive the result.
inline FindTable finder_in(const NamedTables& tables) {
  return [&tables](const std::string& name) {
    const auto found = tables.find(name);
    return found == tables.end() ? nullptr : &found->second;
  };
}

/// The parts of `INSERT … INTO table (columns) source …`.
struct Insert {
  const Definition* table = nullptr;  ///< Null for any other statement.
  const sql::Token* into = nullptr;
  const sql::Token* columns = nullptr;  ///< Null if they are not named.
  Terms source = {};                    ///< Up to an upsert clause, RETURNING or the end.
  bool ignores = false;                 ///< It leaves an existing row as it is.
  bool replaces = false;                ///< It has REPLACE or OR REPLACE.
  std::string name = {};                ///< Of the table, even if that is unknown.
};
/// Without `find`, Insert::table stays null.
Insert parse_insert(Terms terms, const FindTable& find = nullptr);

/// A migration's rows are seeds. A `quiet_seed` that exists already is skipped, so nothing may
/// depend on its insertion.
enum class InsertKind : uint8_t { ordinary, seed, quiet_seed };

/// Returns an equivalent of `sql` that replaces a missing or NULL key with a generated one.
/// Returns `sql` itself if it is not an INSERT into a table with such a key.
///
/// The key is a hash of the inserted values for a seed, and for a row that UNIQUE may make the
/// statement ignore. Devices that insert the same row then agree on its key.
std::string with_generated_keys(std::string_view sql, const FindTable& find,
                                InsertKind kind = InsertKind::ordinary);

/// Returns the text of a BEFORE INSERT trigger in which a generated key reads as -1, as in SQLite.
std::string with_given_key(std::string_view trigger, const Definition& table);

/// Returns the statement with OR REPLACE, if it is an INSERT that would fail on a duplicate.
std::optional<std::string> or_replace(std::string_view sql);

}  // namespace ptwop::tables
