// Counts the engine's work in steps, such as a store access, and hands it out in shares. It is the
// only limit on the work in a turn. See "Fair turns" in engine/README.md.
#pragma once
#include <cassert>
#include <functional>
#include <optional>

#include "engine/common/ports.h"

namespace ptwop::engine {

/// Ends after a number of steps or at a time, whichever comes first. Time alone does not end it
/// before its first step, so that a turn makes progress however slow the machine is.
struct Share {
  uint64_t until_steps = 0, until_ms = 0;
  uint64_t from_steps = 0;
};

class Budget {
 public:
  Budget(const Clock& clock, ShareSize size) : clock_(clock), size_(size) {}

  /// Returns `count` shares that begin now. A loop over a backlog takes one, and leaves the rest
  /// for a later job once it is spent.
  Share share(uint64_t count = 1) const {
    if (job_ && job_->postpones_backlog) return {};
    return {steps_ + count * size_.steps, clock_.mono_ms() + count * size_.ms, steps_};
  }
  bool is_spent(const Share& share) const {
    if (steps_ >= share.until_steps) return true;
    return steps_ > share.from_steps && clock_.mono_ms() >= share.until_ms;
  }

  void spend(uint64_t steps) { steps_ += steps; }
  /// Spends the steps for handling one message or node of this size.
  void spend_bytes(size_t bytes) { spend(1 + bytes / kBytesPerStep); }
  /// Spends one step. The running job may pause here, and other turns then run before this returns.
  /// Fails if the job has been abandoned.
  Result<void> step() {
    ++steps_;
    if (!job_) return {};
    if (pins_ == 0 && job_->limit) {
      ++pausable_steps_;
      const bool reads_clock = steps_ % kStepsPerClockRead == 0;
      if (reads_clock ? is_spent(*job_->limit) : steps_ >= job_->limit->until_steps) job_->pause();
    }
    return job_->abandoned ? *job_->abandoned : Result<void>();
  }

  /// No job pauses while one of these exists.
  class NoPause {
   public:
    explicit NoPause(Budget* budget) : budget_(budget) {
      if (budget_) ++budget_->pins_;
    }
    ~NoPause() {
      if (budget_) --budget_->pins_;
    }
    NoPause(const NoPause&) = delete;
    NoPause& operator=(const NoPause&) = delete;

   private:
    Budget* const budget_;
  };

  // For the scheduler.
  struct Job {
    std::function<void()> pause;
    std::optional<Share> limit = {};  ///< The job pauses once this is spent.
    std::optional<Error> abandoned = {};
    bool postpones_backlog = false;  ///< Its shares are empty.
  };
  /// Null while no job runs.
  void set_job(Job* job) {
    assert(pins_ == 0);  // No job begins, pauses or ends within a scan.
    job_ = job;
  }
  /// Returns the number of steps at which a job could have paused, since the last call.
  uint64_t take_pausable_steps() { return std::exchange(pausable_steps_, 0); }

 private:
  static constexpr size_t kBytesPerStep = 256;
  static constexpr uint64_t kStepsPerClockRead = 8;

  const Clock& clock_;
  const ShareSize size_;
  uint64_t steps_ = 0, pausable_steps_ = 0;
  Job* job_ = nullptr;
  unsigned pins_ = 0;
};

}  // namespace ptwop::engine
