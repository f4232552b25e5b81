// Asks a channel's voters for their health, and answers such probes. One exchange covers the main
// group and all partitions, and loads none of them.
//
// Both messages are notices (notice.h) whose log id is all zeros. They are sent at once, so a
// daemon whose disk is full answers even if its turn fails.
//   probe   [time]: the sender's monotonic time
//   report  [the probe's time, storage, complete, [[log id, committed, applied, lost_log], …]]
#pragma once
#include "engine/consensus/notice.h"
#include "engine/consensus/partitions.h"

namespace ptwop::engine {

class HealthProbe : ChannelPart {
 public:
  HealthProbe(ChannelCore& core, Group& main, Partitions& partitions)
      : ChannelPart(core), main_(main), partitions_(partitions) {}

  /// Returns the facts of the main group, followed by those of all partitions.
  Result<std::vector<GroupFacts>> groups() const;
  /// Probes `voter`. Its report is stored in World::voter_reports.
  void send(const list::PublicKey& voter);
  /// Returns what is known of `voter`, including Raft messages received since the last probe.
  VoterReport& report_of(const list::PublicKey& voter);
  const ChannelCore& channel() const { return core_; }

  void on_probe(const list::PublicKey& from, BytesView message);
  void on_report(const list::PublicKey& from, BytesView message);

 private:
  Group& main_;
  Partitions& partitions_;
  /// When each member may get its next report. The pause grows with the number of partitions.
  std::map<list::PublicKey, uint64_t> next_report_ms_;
};

}  // namespace ptwop::engine
