// Runs the health checks of all channels (consensus/health_check.h), adds the problems of the
// daemon itself, and sends the notes that detect a second daemon with its identity.
#pragma once
#include <map>
#include <optional>

#include "engine/common/consensus_results.h"
#include "engine/consensus/health_check.h"
#include "engine/services/channels.h"
#include "engine/services/messaging.h"

namespace ptwop::engine {

class HealthMonitor {
 public:
  HealthMonitor(World& world, Channels& channels, Messaging& messaging)
      : world_(world), channels_(channels), messaging_(messaging) {}

  /// Checks a channel, or one of its partitions. The check begins after this call. Requests that
  /// arrive during a check share the next one. `done` is called even if the turn's commit fails.
  void check(uint32_t channel, const std::string& partition, Done<ChannelHealth> done) {
    jobs_[{channel, partition}].next.push_back(std::move(done));
  }
  /// Checks the daemon and all its `raft` and `sql` channels.
  void check_all(Done<Health> done);

  /// Call at the start of each turn. Adds the channels that it used to `touched`.
  void advance(std::set<uint32_t>& touched);
  uint64_t due_ms() const;

 private:
  struct Job {
    std::optional<HealthCheck> running;
    std::vector<Done<ChannelHealth>> waiting, next;
  };
  using Key = std::pair<uint32_t, std::string>;  ///< Channel number and partition.

  void advance(const Key& key, Job& job, std::set<uint32_t>& touched);
  void send_twin_note();

  World& world_;
  Channels& channels_;
  Messaging& messaging_;
  std::map<Key, Job> jobs_;
};

}  // namespace ptwop::engine
