// The virtual table `ptwop_conflicts`. DELETE keeps the winners, and UPDATE makes one of the other
// choices. The table only records these choices; the transaction carries them out.
#pragma once
#include "sql/sqlite/connection.h"
#include "sql/tables/conflicts/conflicts.h"

namespace ptwop::tables {

/// Of one statement.
struct ConflictChoices {
  std::map<int64_t, Conflict> by_rowid;  ///< Those whose rowid SQLite has read.
  std::vector<Conflict> kept, restored, merged;
  std::vector<Conflict> orphaned;  ///< Broken references whose parent is to be restored.
  /// Hidden rows, each with the JSON object that has its new values.
  std::vector<std::pair<Conflict, std::string>> corrected;
  bool empty() const {
    return kept.empty() && restored.empty() && merged.empty() && orphaned.empty() &&
           corrected.empty();
  }
  std::string refusal;  ///< Why the statement has failed, if the table has refused it.
};

/// `handle` is the SQLite connection of `connection`, whose pages must always be a View. `choices`
/// may be null if it is read-only.
void add_conflicts_table(sqlite3* handle, const sql::Connection& connection,
                         ConflictChoices* choices = nullptr);

}  // namespace ptwop::tables
