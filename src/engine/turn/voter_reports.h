// What this daemon has learned about a channel's other voters by probing them
// (consensus/health_probe.h). It is kept in World, so that it survives the reload of all channels
// that follows a failed commit. All times are monotonic.
#pragma once
#include <map>
#include <optional>

#include "list/position.h"

namespace ptwop::engine {

/// Whether a daemon's store accepts writes. The values are sent to peers.
enum class Storage : uint8_t { writable = 0, full = 1, failed = 2 };

/// The progress of one replica of one Raft group.
struct ReplicaProgress {
  uint64_t committed = 0;
  /// The last applied index. A replica without the read key applies nothing, and gives `committed`.
  uint64_t applied = 0;
  bool lost_log = false;  ///< See raft::Config::lost_log.
};

struct VoterReport {
  Storage storage = Storage::writable;
  std::map<list::ListId, ReplicaProgress> groups;  ///< By log id.
  bool complete = false;                           ///< The voter holds no other groups.
  /// When the probe that this report answers was sent. Unset if the voter has never answered.
  std::optional<uint64_t> answered_ms;
  /// When the latest probe was sent after which any message arrived from the voter.
  std::optional<uint64_t> alive_ms;
  /// When the first probe was sent that no message has followed.
  std::optional<uint64_t> silent_since_ms;
  uint64_t probed_ms = 0;
  uint64_t heard_before = 0;  ///< Talk::raft_heard_ms at `probed_ms`.
};

struct VoterReports {
  std::map<list::PublicKey, VoterReport> voters;
  /// For each log, the index that was committed when the last health check began. A replica that
  /// had not applied it when the check ended, at `checked_ms`, is behind.
  std::map<list::ListId, uint64_t> expected;
  uint64_t checked_ms = 0;
  uint64_t received = 0;  ///< The number of reports received.
};

}  // namespace ptwop::engine
