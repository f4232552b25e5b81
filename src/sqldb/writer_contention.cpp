// Writer: keeps other daemons' writes from starving this one's. A daemon that is far from the
// leader loses every conflict, because its view of the partition is always older.
#include "sqldb/writer.h"
#include "types/sql.h"

namespace ptwop::sqldb {
namespace {

/// After a conflict, single-call transactions go to the leader for this long.
constexpr uint64_t kForwardMs = 10'000;
/// Both are below what the leader accepts from one member (engine/consensus/forwarder.cpp).
constexpr size_t kForwardedMax = 32, kForwardedBytesMax = 512 << 10;
/// A transaction that has lost every conflict for this long takes the lock.
constexpr uint64_t kStarvedMs = 500;
/// How long the lock waits for a client to repeat an interactive transaction.
constexpr uint64_t kReservedMs = 2'000;

bool is_forwardable(const SqlTask& task) {
  return task.kind == SqlTask::Kind::exec && !task.local && !task.claim &&
         task.statements.size() <= kForwardedBytesMax;
}

}  // namespace

/// After a conflict, arranges that the next attempt runs on the leader or under the lock. The
/// caller must hold `mutex_`.
void Writer::prepare_retry(Proposal& proposal) {
  SqlTask& task = proposal.task;
  if (task.partition.starts_with(types::kSqlReserved)) return;
  const bool migrates = task.kind == SqlTask::Kind::migrate;
  if (migrates && task.background) {
    contested_version_ = proposal.schema;
    return;
  }
  const uint64_t now = ports_.clock.mono_ms();
  forward_until_ms_ = now + kForwardMs;
  auto& since_ms = task.kind == SqlTask::Kind::commit ? losing_since_ms_ : task.losing_since_ms;
  if (!since_ms) since_ms = now;
  if (!proposal.bulk && !migrates && now < *since_ms + kStarvedMs) return;
  task.claim = write_lock_->claim(task);
  if (task.kind != SqlTask::Kind::commit) return;
  reserved_for_bulk_ = proposal.bulk || (reserved_ && reserved_for_bulk_);
  reserved_ = task.claim;
  reserved_until_ms_ = now + kReservedMs;
}

/// The caller must hold `mutex_`.
void Writer::note_committed(const Proposal& proposal) {
  if (proposal.task.kind != SqlTask::Kind::commit) return;
  losing_since_ms_.reset();
  if (proposal.bulk || !reserved_for_bulk_) reserved_.reset();
}

/// Whether the next task must wait for forwarded ones, so that tasks commit in their order. The
/// caller must hold `mutex_`.
bool Writer::awaits_forwarded() const {
  return forwarded_ >= kForwardedMax ||
         (forwarded_ > 0 && !waiting_.empty() && !is_forwardable(waiting_.front()));
}

/// Sends `task` to the leader if this daemon has recently lost a conflict. Returns false if the
/// task must run here.
bool Writer::forward_if_contended(SqlTask& task) {
  {
    const std::scoped_lock lock(mutex_);
    const bool is_contended = forwarded_ > 0 || ports_.clock.mono_ms() < forward_until_ms_;
    if (!is_contended || !is_forwardable(task) || in_flight_ > forwarded_) return false;
    if (write_lock_->is_claimed()) return false;  // The leader would wait for our own lock.
    ++in_flight_;
    ++forwarded_;
  }
  const auto sent = std::make_shared<SqlTask>(std::move(task));
  forwarding_.run_on_leader(*sent, [self = shared_from_this(), sent](const auto& response) {
    self->on_forwarded(std::move(*sent), response);
  });
  return true;
}

void Writer::on_forwarded(SqlTask task, std::optional<Result<std::string>> response) {
  std::unique_lock lock(mutex_);
  --in_flight_;
  --forwarded_;
  if (!response) {
    forward_until_ms_ = 0;
    conflicted_ = true;
    retries_.push_back(std::move(task));
    return start();
  }
  if (*response) {
    unknown_.erase(task.request);
  } else if (response->error().code == Code::outcome_unknown) {
    note_unknown(task);
  } else if (response->error().code != Code::invalid_params) {
    response = error_for(task, response->error());
  }
  start();
  lock.unlock();
  task.done(*response);
}

}  // namespace ptwop::sqldb
