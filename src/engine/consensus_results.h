// What clients are told of a channel whose members decide on one order.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "types/raft.h"

namespace ptwop::engine {

/// One order of a channel.
struct GroupRef {
  std::string channel;    ///< Its name or address.
  std::string partition;  ///< One that has an order of its own; empty: the channel's.
  GroupRef(std::string its_channel, std::string its_partition = {})
      : channel(std::move(its_channel)), partition(std::move(its_partition)) {}
  GroupRef(const char* its_channel) : channel(its_channel) {}
};

struct ProposalResult {
  std::string at;  ///< token
  types::CommandResult outcome;
  /// The group's clock is not later than this now: what ends by it has at least so long.
  uint64_t group_ms = 0;
};

struct DiscardedWrites {
  /// By key; without a value: it was deleted.
  std::vector<std::pair<std::string, std::optional<Bytes>>> entries;
  bool more = false;
};

struct GroupStatus {
  struct Voter {
    std::string id;  ///< did:key
    std::string state;
    std::optional<uint64_t> last_seen_ms;  ///< Unix time; nothing: it is not for us to know.
  };
  std::string leader;  ///< did:key; empty: none is known.
  uint64_t term = 0, committed = 0, applied = 0;
  std::vector<Voter> voters;
  std::string why_not;            ///< Nothing can be written now; empty: it can.
  bool by_topic = false;          ///< There are no streams to the others: it is slow.
  bool discarded_writes = false;  ///< There is something (Engine::discarded_writes).
};

struct PartitionStatus {
  std::string name;
  std::vector<std::string> voters;   ///< did:key
  std::optional<GroupStatus> group;  ///< Nothing: it is not held here.
  bool reached = false;              ///< A stream leads to one who votes there (Engine::call).
};

}  // namespace ptwop::engine
