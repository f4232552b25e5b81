// Chooses the peers that this daemon opens streams to. With pubsub, a few per channel are enough.
// Their order follows from a hash of both identities, so that two peers tend to choose each other,
// and no member is everybody's choice.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "ipld/cid.h"
#include "list/node.h"

namespace ptwop::engine {

class DialPlan {
 public:
  static constexpr size_t kPerChannel = 4, kDialsMax = 64;

  struct Candidate {
    list::PublicKey key;
    bool is_member = false, is_open = false;
    /// Raft needs a stream to this peer, or its messages have no other route.
    bool is_required = false;
    uint64_t seen_ms = 0;
    const std::set<ipld::Cid>* channels = nullptr;  ///< Empty after a start, until it sends.
  };
  /// Returns the peers to dial. Those that have not responded stay in the result, but others are
  /// added in their place.
  std::vector<list::PublicKey> choose(const list::PublicKey& me, std::vector<Candidate> candidates,
                                      uint64_t now_ms);
  /// When to call `choose` again, because a chosen peer has had its time to respond.
  uint64_t due_ms() const { return due_ms_; }

 private:
  std::map<list::PublicKey, uint64_t> chosen_ms_;  ///< Since when each peer has been chosen.
  uint64_t due_ms_ = UINT64_MAX;
};

}  // namespace ptwop::engine
