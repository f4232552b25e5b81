// Finds what merging has done to a `tables` channel: lost values, broken constraints, and
// definitions that have not taken effect.
#pragma once
#include "sql/tables/view.h"

namespace ptwop::tables {

struct Conflict {
  std::string_view kind;
  std::string table;
  Cells key = {};  ///< Empty unless it is about a row.
  std::string column = {};
  Bytes value{kNullCell};
  std::string detail = {};
  std::optional<list::PublicKey> writer = {};
  uint64_t time_ms = 0;
};

/// Returns the conflicts of one `kind`, or all if it is empty. `connection` must have a transaction
/// on the pages of `view`. If there are too many, the last has the kind "more".
Result<std::vector<Conflict>> find_conflicts(const View& view, sqlite3* connection,
                                             std::string_view kind);

}  // namespace ptwop::tables
