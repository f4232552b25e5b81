// Brings one channel's copy in a SQLite file up to date. README.md has the rules.
#pragma once
#include <memory>

#include "ctl/sqlite_copy/owned_tables.h"
#include "ctl/sqlite_copy/source.h"

namespace ptwop::ctl {

/// After an error, destroy it and close the database, which rolls its transaction back.
class CopyFollower {
 public:
  /// `info` is the result of channel.info. With `stale`, the channel's first sync is not awaited.
  CopyFollower(sql::JsonDatabase& database, CopySource& source, const json::Value& info,
               bool stale);

  /// Commits a state that the replica has shown since this call began.
  Result<void> update();
  /// Returns when the channel has changed, or when `update` has other work. Call `update` first.
  Result<void> wait();

 private:
  Result<json::Value> changes(const std::string& since, int64_t limit, int64_t wait_ms);
  /// Returns the position from which the file's tables can be continued, or an empty string.
  Result<std::string> stored_position();
  Result<void> store_position();
  /// Starts the copy again, and returns the feed's first response.
  Result<json::Value> restart();
  Result<void> drain(const std::string& since);
  Result<void> copy_names();

  sql::JsonDatabase& database_;
  CopySource& source_;
  OwnedTables shared_{database_, ""}, own_;
  std::unique_ptr<ChannelCopy> copy_;
  const bool stale_;

  std::string position_;
  int64_t keep_ms_ = 0;
  std::string schema_version_;  ///< Of the file, when `copy_` last knew its layout.
  std::vector<std::string> table_names_;
  Time upkeep_due_{}, position_due_{};
  bool has_unflushed_wal_ = true;
};

}  // namespace ptwop::ctl
