#include "sql/partitions/staging.h"

#include <algorithm>

#include "sql/partitions/propose.h"
#include "sql/sqlite/free_pages.h"

namespace ptwop::sqldb {
namespace {

constexpr size_t kStagedPagesPerOp = types::kSqlPartBytes / (types::kSqlPageBytes + 16);
constexpr size_t kStagedOpsInFlight = 4;
constexpr uint64_t kStagingPollMs = 20;

}  // namespace

Staging::Staging(const SqlPorts& ports, std::shared_ptr<const AdvisoryLock> lock,
                 const SqlTask& task, Bytes base, std::shared_ptr<const sql::Pages> pages)
    : ports_(ports),
      lock_(std::move(lock)),
      task_(task),
      base_(std::move(base)),
      name_(std::string(types::kSqlStaging) + hex(ports.entropy.bytes(types::kSqlIdBytes))),
      pages_(std::move(pages)) {}

void Staging::schedule(uint64_t delay_ms) {
  ports_.after(delay_ms, [self = shared_from_this()] {
    self->ports_.run([self] {
      if (const auto stepped = self->step(); !stepped) self->finish(stepped.error());
    });
  });
}

/// Continues after the last page that this replica has applied. A step that was lost or reordered
/// in a change of leader is therefore simply repeated.
Result<void> Staging::step() {
  if (failure_) return *failure_;
  if (task_.abandoned())
    return fail(Code::shutting_down, "The transaction was cancelled. Nothing was written.");
  if (ports_.clock.mono_ms() >= task_.until_ms)
    return fail(Code::timed_out,
                "The transaction timed out while its changes were being replicated. Nothing was "
                "written. A transaction of this size copies the whole partition: run it again with "
                "a longer timeout (timeout_ms or --timeout).");
  PTWOP_TRY(const bool locked, lock_ ? lock_->held() : Result<bool>(true));
  if (!locked) {
    schedule(kStagingPollMs);
    return {};
  }
  PTWOP_TRY(const auto stored,
            stored_pages(ports_.store.as_now(), task_.channel->number, task_.partition));
  PTWOP_TRY(types::SqlHead staged, types::sql_head(stored->state(), name_));
  if (stored->head().id != base_ || staged.count == pages_->count()) {
    finish(stored->head().id == base_ ? std::optional(staged.id) : std::nullopt);
    return {};
  }
  if (!unused_) {
    PTWOP_TRY(unused_, sql::unused_pages(*pages_));
  }
  std::vector<Bytes> ops;
  while (ops.size() < kStagedOpsInFlight && staged.count < pages_->count()) {
    PTWOP_TRY(Bytes op, next_op(staged));
    ops.push_back(std::move(op));
  }
  send(std::move(ops));
  return {};
}

/// Encodes the pages that follow `staged`, and advances `staged` past them.
Result<Bytes> Staging::next_op(types::SqlHead& staged) const {
  types::SqlWrite write;
  write.partition = name_;
  write.base = std::exchange(staged.id, ports_.entropy.bytes(types::kSqlIdBytes));
  write.id = staged.id;
  std::vector<Bytes> pages;
  pages.reserve(kStagedPagesPerOp);  // `write.ranges` points into the elements
  while (pages.size() < kStagedPagesPerOp && staged.count < pages_->count()) {
    if (std::ranges::binary_search(*unused_, ++staged.count)) continue;
    PTWOP_TRY(Bytes page, pages_->page(staged.count));
    write.ranges.push_back({staged.count, 0, pages.emplace_back(std::move(page))});
  }
  write.count = staged.count;
  return types::sql_pages_op(write);
}

void Staging::send(std::vector<Bytes> ops) {
  in_flight_ = ops.size();
  ports_.submit([self = shared_from_this(), ops = std::move(ops)](engine::Engine& engine) {
    const uint64_t left_ms = self->task_.left_ms(self->ports_.clock.mono_ms());
    for (const Bytes& op : ops)
      propose_if_held(engine, group_of(self->task_.channel, self->task_.partition), op, left_ms,
                      [self](const Result<engine::ProposalResult>& result) {
                        if (!result && !is_timeout(result.error())) self->failure_ = result.error();
                        if (--self->in_flight_ == 0) self->schedule(0);
                      });
  });
}

void Staging::discard() const {
  ports_.run([self = shared_from_this()] {
    const SqlTask& task = self->task_;
    const auto stored =
        stored_pages(self->ports_.store.as_now(), task.channel->number, task.partition);
    if (!stored) return;
    const auto staged = types::sql_head((*stored)->state(), self->name_);
    if (!staged || staged->count == 0) return;
    // A commit removes the staging partition, so this base is then rejected.
    const types::SqlWrite write{.partition = self->name_,
                                .base = staged->id,
                                .id = self->ports_.entropy.bytes(types::kSqlIdBytes)};
    propose_cleanup(self->ports_, group_of(task.channel, task.partition),
                    types::sql_pages_op(write));
  });
}

}  // namespace ptwop::sqldb
