// Decides which list goes next when paced requests to one peer wait for their turn.
#pragma once
#include <algorithm>
#include <cstdint>

#include "sync/request_pace.h"

namespace ptwop::sync {

/// The most overdue list goes first, so a long list cannot starve the others. Guesses share one
/// turn per kPatienceMs while the peer offers data, because a writer can claim any number of lists.
class RequestTurns {
 public:
  struct List {
    uint64_t asked_ms = 0;  ///< The time of its last request, or 0.
    bool is_guess = false;  ///< The peer has not said that it holds more of it.
  };

  explicit RequestTurns(uint64_t now_ms) : now_ms_(now_ms) {}

  /// Call for each list whose last request went to this peer.
  void add_asked(const List& list) {
    if (is_recent(list)) (list.is_guess ? has_guessed_ : has_offer_) = true;
  }
  /// Call for each list that waits for this peer.
  void add_queued(const List& list) {
    has_offer_ |= !list.is_guess;
    uint64_t& oldest_ms = list.is_guess ? oldest_guess_ms_ : oldest_offer_ms_;
    if (!is_recent(list)) oldest_ms = std::min(oldest_ms, list.asked_ms);
  }

  bool must_wait(const List& list) const {
    if (has_offer_ && has_guessed_) return list.is_guess || oldest_offer_ms_ < list.asked_ms;
    return std::min(oldest_offer_ms_, oldest_guess_ms_) < list.asked_ms;
  }

 private:
  bool is_recent(const List& list) const {
    return list.asked_ms && now_ms_ < list.asked_ms + RequestPace::kPatienceMs;
  }

  uint64_t now_ms_;
  uint64_t oldest_offer_ms_ = UINT64_MAX, oldest_guess_ms_ = UINT64_MAX;
  bool has_offer_ = false, has_guessed_ = false;
};

}  // namespace ptwop::sync
