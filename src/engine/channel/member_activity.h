// When each member was last active, and which members have gone silent. `status`, `doctor` and the
// console all show this verdict. manual/members.md states the rule.
#pragma once
#include <map>

#include "engine/channel/core.h"

namespace ptwop::engine {

struct MemberActivity {
  /// The time of its newest write, or of its last message since this daemon started. 0: neither.
  uint64_t active_ms = 0;
  bool is_silent = false;
};

/// Has an entry for each member. Takes one pass over the lists. Requires the manifest.
std::map<list::PublicKey, MemberActivity> member_activity(const ChannelCore& core);
/// Returns the silent members (did:key), the most recently active one first. Requires the manifest.
std::vector<std::string> silent_members(const ChannelCore& core);

}  // namespace ptwop::engine
