// The state of one turn, which is a group commit. All changes are committed in one batch and made
// durable by one sync. Replies are sent only after that. A job (services/scheduler.h) has a Turn of
// its own, which joins the engine's in the turn in which the job ends.
#pragma once
#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <type_traits>
#include <vector>

#include "engine/common/done.h"
#include "engine/turn/transaction.h"

namespace ptwop::engine {

/// When a turn's changes must be on disk, from the weakest requirement to the strictest.
enum class Durability : uint8_t { none, before_sending, by_turn_end, with_commit };

struct Turn {
  Turn(const StateStore& store, Budget& budget) : txn(store, &budget) {}

  Transaction txn;
  /// Set if a store read or write failed. The turn is then discarded.
  std::optional<Error> broken;
  /// The channel whose damaged data caused the failure, if any.
  std::optional<uint32_t> damaged;
  /// Counts World::refuse. Only differences matter, and a job's include no other job's.
  uint64_t refusals = 0;
  /// Callbacks run after the commit. The argument is null on success, and the error otherwise.
  std::vector<std::function<void(const Error*)>> replies;
  /// Callbacks run just before the commit, for effects that must not precede it by several turns.
  std::vector<std::function<void()>> at_commit;

  /// The changes must be durable before a reply or message reveals them. Readers may see them
  /// earlier, and during a bulk fetch several turns may share one sync.
  void sync_before_sending() { require(Durability::before_sending); }
  /// The changes must be durable when this turn ends. A Raft leader may send them before that.
  void sync_by_turn_end() { require(Durability::by_turn_end); }
  /// The commit itself is synced, so nothing sees the changes before they are durable.
  void sync_with_commit() { require(Durability::with_commit); }
  /// The strictest requirement made in this turn.
  Durability durability() const { return durability_; }

  /// Resets the turn after its commit, successful or not. Keeps `replies` and `damaged`.
  void reset() {
    txn.clear();
    broken.reset();
    at_commit.clear();
    durability_ = Durability::none;
  }

  /// Until `leave`, this object stands for the job's Turn, and its reads also see the engine's
  /// changes. So no code needs to know whether it runs in a job.
  void enter(Turn& job) { exchange(job, true); }
  void leave(Turn& job) { exchange(job, false); }
  /// Takes over everything from the Turn of a job that has ended.
  void absorb(Turn& job) {
    txn.absorb(job.txn);
    if (!broken) broken = job.broken;
    if (!damaged) damaged = job.damaged;
    std::ranges::move(job.replies, std::back_inserter(replies));
    std::ranges::move(job.at_commit, std::back_inserter(at_commit));
    require(job.durability_);
    job.reset();
    job.damaged.reset();
    job.replies.clear();
  }

  template <class T>
  void reply(Done<T> done, std::type_identity_t<Result<T>> result) {
    replies.push_back(
        [done = std::move(done), result = std::move(result)](const Error* failed) mutable {
          if (failed && result.ok())
            done(*failed);
          else
            done(std::move(result));
        });
  }

 private:
  void exchange(Turn& job, bool enters) {
    txn.exchange(job.txn, enters);
    broken.swap(job.broken);
    damaged.swap(job.damaged);
    std::swap(refusals, job.refusals);
    replies.swap(job.replies);
    at_commit.swap(job.at_commit);
    std::swap(durability_, job.durability_);
  }
  void require(Durability level) { durability_ = std::max(durability_, level); }

  Durability durability_ = Durability::none;
};

}  // namespace ptwop::engine
