// SQLite's integrity check, for `channel.verify` and for repairs.
#pragma once
#include <functional>

#include "base/clock.h"
#include "engine/common/databases.h"
#include "sql/sqlite/pages.h"

namespace ptwop::sqldb {

/// The first finding of each kind. Both are empty for a flawless database.
struct IntegrityFindings {
  std::string fault;      ///< The file's structure is broken, or an index differs from its table.
  std::string violation;  ///< A row breaks a CHECK or NOT NULL constraint, as on every replica.
};

/// Fails with `outdated` if the database has a definition that needs a newer SQLite. Damage is no
/// error. Reads the schema only if a newer SQLite has written the database.
Result<void> check_definitions(const std::shared_ptr<const sql::Pages>& pages, const Clock& clock);

/// Reads the whole database, except for what needs a newer SQLite. Gives up once `ending` returns
/// true.
Result<IntegrityFindings> check_integrity(const std::shared_ptr<const sql::Pages>& pages,
                                          const Clock& clock, const std::function<bool()>& ending);

struct CheckedPartition {
  engine::Integrity integrity;
  std::string violation;
};
/// The same for the local copy of a `sql` channel's partition, in the snapshot `store`.
Result<CheckedPartition> check_partition(const std::shared_ptr<const engine::StoreReader>& store,
                                         uint32_t channel, const std::string& partition,
                                         const Clock& clock, const std::function<bool()>& ending);

}  // namespace ptwop::sqldb
