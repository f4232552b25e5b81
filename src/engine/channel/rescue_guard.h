// Keeps compaction and rescue from undoing each other forever. If a node has returned twice after
// its erasure, the admin's scan and the eraser disagree about it, and the next compaction copies
// it.
#pragma once
#include <map>

#include "ipld/cid.h"

namespace ptwop::engine {

class RescueGuard {
 public:
  void note_returned(const ipld::Cid& node, uint64_t trusted_ms) {
    const auto [entry, is_first] = repeated_ms_.try_emplace(node);
    if (!is_first) entry->second = trusted_ms;
  }
  bool has_returned_again(const ipld::Cid& node, uint64_t since_ms) const {
    const auto entry = repeated_ms_.find(node);
    return entry != repeated_ms_.end() && entry->second >= since_ms;
  }
  void forget_until(uint64_t trusted_ms) {
    std::erase_if(repeated_ms_, [&](const auto& entry) { return entry.second <= trusted_ms; });
  }

 private:
  std::map<ipld::Cid, uint64_t> repeated_ms_;  ///< 0 for a node that has returned once.
};

}  // namespace ptwop::engine
