// What a person needs in order to decide a conflict: its row, and who wrote what is shown.
#pragma once
#include "sql/tables/conflicts/conflicts.h"

namespace ptwop::tables {

struct ConflictContext {
  /// The row as a JSON object, even if it is hidden or deleted. Empty if there is none.
  std::string row;
  /// For an unconverted row, its values in the columns that this device lacks, as a JSON object.
  std::string other;
  /// Of the value that has won, the deletion, or the row that hides this one. For other conflicts,
  /// of the row's last change.
  std::optional<list::PublicKey> writer;
  uint64_t time_ms = 0;
};

Result<ConflictContext> context_of(const View& view, const Schema& schema,
                                   const Conflict& conflict);

}  // namespace ptwop::tables
