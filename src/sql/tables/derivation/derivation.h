// Brings a derived database up to date with the merged documents, one bounded step at a time.
#pragma once
#include "sql/sqlite/connection.h"
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

struct DerivationStep {
  engine::DerivedStatus status;
  bool replaces = false;  ///< The step began with an empty database.
  sql::Changes changes;   ///< Its pages are in `database`, unless it wrote none.
  decltype(engine::PageUpdate::moot_conflicts) moot_conflicts;
  decltype(engine::PageUpdate::notes) notes;
};

struct DerivationOptions {
  size_t rows_max = 0;  ///< A step reads about this many.
  /// Creates indexes before their tables are filled. That is slower, but needs no sort, for which
  /// large values can take too much memory.
  bool indexes_first = false;
  std::string temp_folder;
};

/// The step is the last one if its status is complete. If it fails with too_large or corrupt, begin
/// again from nothing, with `indexes_first`. No content of the documents can make that fail.
Result<DerivationStep> derive_step(View view, const DerivationOptions& options, const Clock& clock);

}  // namespace ptwop::tables
