// What the rows are now that transactions in `sql` databases changed (types/sql.h), for who follows
// the channel. On any thread.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "engine/change_feed.h"
#include "sql/connection.h"

namespace ptwop::sqldb {

/// For one page of changes.
class RowsNow final : public engine::PartReader {
 public:
  RowsNow(std::shared_ptr<const engine::StoreReader> store, uint32_t channel, const Clock& clock);

  /// `,"table":…,"key":…` and `,"value":{…}` or `,"deleted":true`. Without these the client has to
  /// look itself: this row cannot be read, and without a key any of the table may be another.
  std::string read(const std::string& partition, BytesView row) override;
  bool late() const override;

 private:
  Result<void> open(const std::string& partition);
  Result<sqlite3_stmt*> question(const std::string& table, bool by_rowid);
  Result<void> append_row(std::string& out, const std::string& table, BytesView key);

  const std::shared_ptr<const engine::StoreReader> store_;
  const uint32_t channel_;
  const Clock& clock_;
  const uint64_t begun_ms_;
  const sql::Bounds bounds_;
  sql::Connection connection_;
  std::string partition_;  ///< That is open; empty: none.
  /// Which ask for a row, by table; null: there is no such table.
  std::map<std::string, sql::Statement> questions_;
};

}  // namespace ptwop::sqldb
