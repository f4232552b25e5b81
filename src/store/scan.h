// Scans a table in time that follows the rows it returns, not the rows that were deleted between
// them. Internal to the store module.
#pragma once
#include "store/database.h"
#include "store/gaps.h"

namespace ptwop::store {

/// The arguments of engine::StoreReader::scan_omitting.
struct Scan {
  engine::Table table;
  BytesView from, until;
  bool reverse = false;
  const engine::Omit* omit = nullptr;
  /// The view to read, and Gaps::epoch from before it was created. Null: the current state.
  const rocksdb::Snapshot* snapshot = nullptr;
  uint64_t epoch = 0;
};

/// Runs `scan`, jumping over the known `gaps`, and adds the gaps that it had to step through.
Result<void> run_scan(const Database& database, Gaps& gaps, const Scan& scan,
                      const engine::StoreReader::Visit& visit);

}  // namespace ptwop::store
