// A partition's interactive transaction, and its time limits. Not thread-safe.
#pragma once
#include <deque>

#include "sql/common/task.h"

namespace ptwop::sqldb {

/// The time limit of a transaction that changes the schema or much data.
inline constexpr uint64_t kBulkMs = 600'000;

/// The client or daemon that blocks a database's other writers.
struct LockHolder {
  std::string client;  ///< A client of this daemon (SqlTask::client), or empty.
  std::string member;  ///< Otherwise the did:key of the daemon.
  uint64_t held_ms = 0;
};

/// The connection of a transaction's latest request.
class TransactionClient {
 public:
  explicit TransactionClient(const SqlTask& begin)
      : closed_(begin.client_closed), may_cancel_(begin.cancels_on_close) {}

  void on_request(const SqlTask& task) {
    closed_ = task.client_closed;
    may_cancel_ = false;
  }
  /// Unknown over HTTP.
  std::optional<bool> is_closed() const {
    return closed_ ? std::optional(closed_->load()) : std::nullopt;
  }
  /// Whether the client has cancelled its `begin`. It may never have read the transaction's ID.
  bool has_cancelled() const { return may_cancel_ && is_closed().value_or(false); }

 private:
  engine::ClosedFlag closed_;
  bool may_cancel_;
};

class OpenTransaction {
 public:
  /// See SqlPorts::transaction_limit_ms.
  OpenTransaction(SqlTask task, uint64_t now_ms, uint64_t limit_ms)
      : begun_by(std::move(task)), limit_ms_(limit_ms), since_ms_(now_ms), used_ms_(now_ms) {}

  void keep_alive(uint64_t now_ms) { used_ms_ = now_ms; }
  uint64_t age_ms(uint64_t now_ms) const { return now_ms - since_ms_; }
  /// An immediate transaction expires at its limit. If others are waiting, it expires when its
  /// client is gone or, with `yields_when_idle`, after kIdleMs without a statement.
  /// Any other expires after kOpenMsMax. If others are waiting, it expires after kOpenMs, or after
  /// kIdleMs without a statement. For a bulk transaction, kBulkMs replaces both kOpenMsMax and
  /// kOpenMs.
  bool is_expired(uint64_t now_ms, bool is_running, bool others_wait) const {
    if (is_ended || client.has_cancelled()) return true;
    const bool is_idle = !is_running && now_ms >= used_ms_ + kIdleMs;
    if (begun_by.is_immediate)
      return (limit_ms_ && age_ms(now_ms) >= limit_ms_) ||
             (others_wait &&
              (is_client_gone(now_ms, is_running) || (is_idle && begun_by.yields_when_idle)));
    others_wait |= begun_by.claim != nullptr;  // Writers may be waiting on other daemons.
    if (others_wait && is_idle) return true;
    return age_ms(now_ms) >= (is_bulk ? kBulkMs : others_wait ? kOpenMs : kOpenMsMax);
  }
  /// Returns nothing if nobody has waited for it, or if the next waiter would end it.
  std::optional<LockHolder> as_holder(uint64_t now_ms, bool is_running) const {
    if (!has_blocked || is_expired(now_ms, is_running, true)) return std::nullopt;
    return LockHolder{begun_by.client, "", age_ms(now_ms)};
  }

  const SqlTask begun_by;
  std::deque<SqlTask> queued;
  bool is_bulk = false;      ///< See sql::Connection::is_bulk().
  bool has_blocked = false;  ///< Another writer has waited for it.
  bool is_ended = false;     ///< By sql.unlock.
  bool has_yielded = false;  ///< It gave up the lease, so it must not commit.
  TransactionClient client{begun_by};

 private:
  bool is_client_gone(uint64_t now_ms, bool is_running) const {
    return now_ms >= used_ms_ + kSilentMs && client.is_closed().value_or(!is_running);
  }

  static constexpr uint64_t kSilentMs = 3'000;
  static constexpr uint64_t kOpenMsMax = 60'000, kOpenMs = 5'000, kIdleMs = 1'000;
  uint64_t limit_ms_, since_ms_, used_ms_;
};

}  // namespace ptwop::sqldb
