// One health check of a `raft` or `sql` channel. It probes the voters, and waits until each has
// answered and applied what was committed, and a leader is known, for about kHealthWaitMs. It
// does not wait for a voter that is already known to be unreachable.
//
// It holds no reference to the channel, which may be reloaded while the check runs.
#pragma once
#include "engine/consensus/health_probe.h"

namespace ptwop::engine {

class HealthCheck {
 public:
  struct Parts {
    HealthProbe& probe;
    Group& main;
    Partitions& partitions;
  };

  /// `partition` selects one partition, which is loaded if this daemon holds it. If it is empty,
  /// the result describes the main group, and lists the problems of all groups.
  HealthCheck(std::string partition, uint64_t now_ms)
      : partition_(std::move(partition)), started_ms_(now_ms) {}

  /// True if `advance` should be called: time has passed, or a report has arrived.
  bool is_due(uint64_t now_ms, const VoterReports& reports) const {
    return now_ms >= due_ms_ || reports.received != received_;
  }
  uint64_t due_ms() const { return due_ms_; }
  /// Returns the result once the check has ended. Errors: not_found (no such partition), and those
  /// of the store.
  Result<std::optional<ChannelHealth>> advance(const Parts& parts);

 private:
  bool await_voters(const Parts& parts, const std::vector<GroupFacts>& groups);
  bool await_group(const Parts& parts, const GroupFacts& group, bool writable);
  ChannelHealth conclude(const Parts& parts, const std::vector<GroupFacts>& groups,
                         const std::optional<HealthProblem>& storage);

  std::string partition_;
  uint64_t started_ms_;
  uint64_t due_ms_ = 0, probe_at_ms_ = 0, received_ = 0;
  std::optional<uint64_t> answers_due_ms_;  ///< When to stop waiting for silent voters.
  /// The commit index of each log, as this daemon or the voters' first reports gave it.
  std::map<list::ListId, uint64_t> expected_;
  std::set<list::PublicKey> counted_;  ///< The daemons that `expected_` includes.
  std::set<std::string> woken_;        ///< Partitions that were woken so that a voter catches up.
};

}  // namespace ptwop::engine
