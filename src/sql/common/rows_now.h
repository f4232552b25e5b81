// Reads the current values of the rows that SQL transactions changed (types/sql.h), for the change
// feed. May be used on any thread.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "engine/channel/change_feed.h"
#include "sql/sqlite/connection.h"

namespace ptwop::sqldb {

/// One instance serves one page of the change feed.
class RowsNow final : public engine::PartReader {
 public:
  RowsNow(std::shared_ptr<const engine::StoreReader> store, uint32_t channel, const Clock& clock);

  /// Returns the JSON members `,"table":…,"key":…`, followed by `,"value":{…}` or
  /// `,"deleted":true`. If the row cannot be read, both of the latter are missing, and the client
  /// must query it. If "key" is missing, any row of the table may have changed.
  std::string read(const std::string& partition, BytesView row) override;
  bool late() const override;

 private:
  Result<void> open(const std::string& partition);
  Result<sqlite3_stmt*> lookup_for(const std::string& table, bool by_rowid);
  Result<void> append_row(std::string& out, const std::string& table, BytesView key);

  const std::shared_ptr<const engine::StoreReader> store_;
  const uint32_t channel_;
  const Clock& clock_;
  const uint64_t begun_ms_;
  const sql::Bounds bounds_;
  sql::Connection connection_;
  std::string partition_;  ///< The partition that `connection_` reads, or empty.
  /// The prepared row lookup for each table; null if the table does not exist.
  std::map<std::string, sql::Statement> lookups_;
};

}  // namespace ptwop::sqldb
