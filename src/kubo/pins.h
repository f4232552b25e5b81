// Pins: wishes that are kept until Kubo is there to hear them, carried out one after the other. At
// every moment the old or the new block is pinned, whichever call fails: Kubo's `pin/add` drops the
// pin of what is pinned already before it looks for all that is below it, so it is asked for new
// ones only.
#pragma once
#include <deque>
#include <functional>

#include "ipld/cid.h"
#include "kubo/api.h"

namespace ptwop::kubo {

class Pins {
 public:
  using Told = std::function<void(const ipld::Cid& next, bool ok)>;
  Pins(Api& api, Told told) : api_(api), told_(std::move(told)) {}

  /// Pins `next` recursively and releases `last`; either may be none. Told when `next` is pinned,
  /// or cannot be.
  void add(const ipld::Cid& last, const ipld::Cid& next);
  void set_ready(bool ready);

 private:
  struct Wish {
    ipld::Cid last;
    ipld::Cid next;
  };
  /// Is `next` pinned? If so, is all of it there? If not, it takes the place of `last`, or is
  /// pinned beside it.
  enum class Step : uint8_t { ask, look, update, add, remove };
  void send_next();
  void send(Step step);
  void on_answer(Step step, const Result<Bytes>& body);
  void finish(Step step, bool ok);
  void put_off();

  Api& api_;
  Told told_;
  bool ready_ = false;
  std::deque<Wish> waiting_;  ///< The first one is in flight when there is one.
  net::HttpClient::Id in_flight_ = 0;
  bool pinned_ = false;  ///< The `next` of the first one, as Kubo said.
  static constexpr uint64_t kUpdateMs = 10'000;
  uint64_t update_ms_ = kUpdateMs;  ///< How long a pin may take that takes another's place.
};

}  // namespace ptwop::kubo
