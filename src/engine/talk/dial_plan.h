// Chooses the peers that this daemon opens streams to. With pubsub, a few per channel are enough.
// Their order follows from a hash of both identities, so that two peers tend to choose each other,
// and no member is everybody's choice. Sensors come last, or an admin would miss its hub among
// them.
#pragma once
#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>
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
    bool is_carrier = false;  ///< It is known to store all lists of some channel.
    uint64_t seen_ms = 0;
    const std::set<ipld::Cid>* channels = nullptr;  ///< Empty after a start, until it sends.
  };

  /// Returns the peers to dial. Those that have not responded stay in the result, but others are
  /// added in their place.
  std::vector<list::PublicKey> choose(const list::PublicKey& me, std::vector<Candidate> candidates,
                                      uint64_t now_ms) {
    std::multimap<std::tuple<bool, bool, uint64_t>, const Candidate*> ranked;
    for (const Candidate& one : candidates)
      ranked.emplace(std::tuple(!one.is_member, !one.is_carrier, pair_rank(me, one.key)), &one);
    const auto before = std::exchange(chosen_ms_, {});
    due_ms_ = UINT64_MAX;
    std::map<ipld::Cid, size_t> covered;
    for (const auto& [rank, one] : ranked) {
      const auto is_short = [&](const ipld::Cid& channel) {
        return covered[channel] < kPerChannel;
      };
      if (!one->is_required && !one->channels->empty() &&
          std::ranges::none_of(*one->channels, is_short))
        continue;
      const auto earlier = before.find(one->key);
      const uint64_t since_ms = earlier == before.end() ? now_ms : earlier->second;
      chosen_ms_[one->key] = since_ms;
      if (!one->is_open && now_ms >= since_ms + kStreamOpensMs) continue;
      if (!one->is_open) due_ms_ = std::min(due_ms_, since_ms + kStreamOpensMs);
      for (const ipld::Cid& channel : *one->channels) ++covered[channel];
    }
    std::erase_if(candidates,
                  [this](const Candidate& one) { return !chosen_ms_.contains(one.key); });
    std::ranges::stable_sort(candidates, std::greater(), [](const Candidate& one) {
      return std::tuple(one.is_member, one.is_required, one.is_carrier, one.is_open, one.seen_ms);
    });
    std::vector<list::PublicKey> keys;
    for (const Candidate& one : candidates)
      if (keys.size() < kDialsMax) keys.push_back(one.key);
    return keys;
  }

  /// When to call `choose` again, because a chosen peer has had its time to respond.
  uint64_t due_ms() const { return due_ms_; }

 private:
  static constexpr uint64_t kStreamOpensMs = 5'000;

  /// Returns the same for both orders of its arguments.
  static uint64_t pair_rank(const list::PublicKey& a, const list::PublicKey& b) {
    return read_be64(ipld::sha256(Bytes(std::min(a, b).view()) + Bytes(std::max(a, b).view())));
  }

  std::map<list::PublicKey, uint64_t> chosen_ms_;  ///< Since when each peer has been chosen.
  uint64_t due_ms_ = UINT64_MAX;
};

}  // namespace ptwop::engine
