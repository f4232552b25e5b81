// A partition's interactive transaction, and its time limits. Not thread-safe.
#pragma once
#include <deque>

#include "sqldb/task.h"

namespace ptwop::sqldb {

/// The time limit of a transaction that changes the schema or much data.
inline constexpr uint64_t kBulkMs = 600'000;

class OpenTransaction {
 public:
  OpenTransaction(SqlTask task, uint64_t now_ms)
      : begun_by(std::move(task)), since_ms_(now_ms), used_ms_(now_ms) {}

  void keep_alive(uint64_t now_ms) { used_ms_ = now_ms; }
  /// It expires after kOpenMsMax. If others are waiting, it expires after kOpenMs, or after kIdleMs
  /// without a statement. For a bulk transaction, kBulkMs replaces both kOpenMsMax and kOpenMs.
  bool is_expired(uint64_t now_ms, bool is_running, bool others_wait) const {
    others_wait |= begun_by.claim != nullptr;  // Writers may be waiting on other daemons.
    if (others_wait && !is_running && now_ms >= used_ms_ + kIdleMs) return true;
    return now_ms - since_ms_ >= (is_bulk ? kBulkMs : others_wait ? kOpenMs : kOpenMsMax);
  }

  const SqlTask begun_by;
  std::deque<SqlTask> queued;
  bool is_bulk = false;  ///< See sql::Connection::is_bulk().

 private:
  static constexpr uint64_t kOpenMsMax = 60'000, kOpenMs = 5'000, kIdleMs = 1'000;
  uint64_t since_ms_, used_ms_;
};

}  // namespace ptwop::sqldb
