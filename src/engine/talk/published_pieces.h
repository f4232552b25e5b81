// Remembers the pieces of files that were just published as responses. Members request a new piece
// at about the same time, and one published response reaches them all.
#pragma once
#include <map>

#include "list/node.h"
#include "sync/request_pace.h"

namespace ptwop::engine {

class PublishedPieces {
 public:
  struct Requester {
    list::PublicKey key;
    uint64_t listens_since_ms = 0;
  };

  /// False if the requester gets `piece` anyway, because it was just published for another member.
  /// Otherwise the piece counts as published now.
  bool take(BytesView piece, const Requester& requester, uint64_t now_ms) {
    // A requester that has missed the piece asks again after this time.
    std::erase_if(published_, [now_ms](const auto& item) {
      return now_ms >= item.second.at_ms + sync::RequestPace::kPatienceMs;
    });
    const Publication now{requester.key, now_ms};
    const auto [last, is_new] = published_.try_emplace(std::hash<BytesView>()(piece), now);
    if (!is_new && last->second.requester != requester.key &&
        last->second.at_ms >= requester.listens_since_ms)
      return false;
    last->second = now;
    return true;
  }

 private:
  struct Publication {
    list::PublicKey requester;
    uint64_t at_ms = 0;
  };
  /// By the hash of the piece. A collision only makes a requester ask again.
  std::map<size_t, Publication> published_;
};

}  // namespace ptwop::engine
