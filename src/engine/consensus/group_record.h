// The stored state of a Raft group: the row "g" in engine/common/records.h.
#pragma once
#include <map>

#include "engine/common/ports.h"
#include "raft/core.h"

namespace ptwop::engine {

struct GroupRecord {
  raft::PersistentState persistent = {};
  raft::Members members;
  uint64_t committed = 0;
  uint64_t time_ms = 0;   ///< Of the last entry.
  raft::Point base = {};  ///< The entry that precedes the stored log.
  list::Position applied = {};
  bool lost_log = false;  ///< See raft::Config::lost_log.
};
Bytes encode(const GroupRecord& record);
Result<GroupRecord> decode_group(BytesView bytes);
/// Fails with `corrupt` if the record is missing.
Result<GroupRecord> read_group(const StoreReader& store, uint32_t number);

/// The storage numbers of a group's log and state, and the ID of its log.
struct GroupHome {
  uint32_t number = 0, state = 0;
  list::ListId log;
};
/// Returns a channel's local groups by partition. The main group has the empty name.
Result<std::map<std::string, GroupHome>> read_group_homes(const StoreReader& store,
                                                          uint32_t channel, const ipld::Cid& cid);

/// The base of a state that was salvaged from a damaged store. No entry has the term 0, so every
/// leader contradicts it. Only a snapshot or a forced new group can follow such a state.
inline constexpr raft::Point kSalvagedBase{0, 1};

}  // namespace ptwop::engine
