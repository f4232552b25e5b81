#include "sql/databases/read_transactions.h"

#include <fmt/format.h>

#include <utility>

namespace ptwop::sqldb {
namespace {

constexpr size_t kReadTransactionsMax = 1024;
constexpr uint64_t kReadIdleMs = 60'000, kReadSweepMs = 1'000;

}  // namespace

bool ReadTransactions::Open::is_over(uint64_t now_ms) const {
  return now_ms >= until_ms || client.has_cancelled() ||
         (now_ms >= used_ms + kReadIdleMs && client.is_closed().value_or(true));
}

Result<std::string> ReadTransactions::open(const SqlTask& begin, Snapshot snapshot) {
  const uint64_t now_ms = ports_.clock.mono_ms(), limit_ms = ports_.transaction_limit_ms;
  const std::string tx = hex(ports_.entropy.bytes(kTxBytes));
  const MutexLock lock(mutex_);
  if (open_.size() >= kReadTransactionsMax)
    return fail(Code::overloaded,
                "{} read-only transactions are open, so this one was not begun. End some, or "
                "retry later.",
                kReadTransactionsMax);
  open_.emplace(tx,
                Open{begin.channel, begin.partition, std::move(snapshot),
                     limit_ms ? now_ms + limit_ms : UINT64_MAX, now_ms, TransactionClient(begin)});
  if (!std::exchange(timer_set_, true)) ports_.after(kReadSweepMs, [this] { close_expired(); });
  return fmt::format(R"({{"tx":"{}"}})", tx);
}

std::optional<Result<Snapshot>> ReadTransactions::use(SqlTask& task) {
  const uint64_t now_ms = ports_.clock.mono_ms();
  const MutexLock lock(mutex_);
  const auto found = open_.find(task.tx);
  if (found == open_.end() || found->second.is_over(now_ms)) return std::nullopt;
  if (task.kind != SqlTask::Kind::exec) return std::move(open_.extract(found).mapped().snapshot);
  Open& open = found->second;
  if (const auto joined = task.join_database(open.channel, open.partition); !joined)
    return joined.error();
  task.until_ms = std::min(task.until_ms, open.until_ms);
  open.client.on_request(task);
  open.used_ms = now_ms;
  return open.snapshot;
}

void ReadTransactions::clear() {
  const MutexLock lock(mutex_);
  open_.clear();
}

void ReadTransactions::close_expired() {
  const MutexLock lock(mutex_);
  const uint64_t now_ms = ports_.clock.mono_ms();
  std::erase_if(open_, [now_ms](const auto& item) { return item.second.is_over(now_ms); });
  timer_set_ = !open_.empty();
  if (timer_set_) ports_.after(kReadSweepMs, [this] { close_expired(); });
}

}  // namespace ptwop::sqldb
