// Which channels' topics are listened to. Each costs Kubo and us memory and an open connection: of
// many channels those that are in use are listened to, and the others take turns.
//
// A turn follows from the wall clock and the channel's address alone, so replicas whose clocks are
// about right have a channel's turn at the same time, however many channels each of them has. Who
// has a turn says its clock, and so meets what others wrote meanwhile. A topic need not be listened
// to for something to be said on it.
#pragma once
#include <unordered_map>
#include <vector>

#include "ipld/cid.h"

namespace ptwop::engine {

class Topics {
 public:
  /// `max`: so many are listened to at a time; at least limits::kTopicsMin.
  explicit Topics(size_t max) : max_(max) {}

  /// A channel that is here now; it counts as in use if it is `fresh`, not one from earlier.
  void add(const ipld::Cid& channel, bool fresh, uint64_t now_ms);
  /// It is not here any more. True if it was listened to.
  bool remove(const ipld::Cid& channel);
  /// It is written to, waited for, read, or brought something new: it is listened to soon, and for
  /// a while.
  void use(const ipld::Cid& channel, uint64_t now_ms);
  /// The same; and until then it goes before all that are in use and not kept.
  void keep(const ipld::Cid& channel, uint64_t now_ms, uint64_t until_ms);
  /// While a channel is `spared`, its topic is not listened to.
  void spare(const ipld::Cid& channel, bool spared);
  bool is_spared(const ipld::Cid& channel) const;
  /// One that is not known (yet) is as good as listened to.
  bool listens(const ipld::Cid& channel) const;
  /// The same, for so long that others know and what they say on the topic is heard.
  bool hears(const ipld::Cid& channel, uint64_t now_ms) const;
  static constexpr uint64_t kHeardMs = 3'000;
  /// Not all can be listened to.
  bool scarce() const { return topics_.size() > max_; }

  struct Change {
    ipld::Cid channel;
    bool open = false;   ///< It is listened to from now on; else no longer…
    bool again = false;  ///< …and was not for a while.
  };
  /// What is to change now: those that end first.
  std::vector<Change> update(uint64_t now_ms, uint64_t wall_ms);
  /// When `update` is wanted (mono).
  uint64_t due_ms() const;

  /// In this time each of so many channels has a turn.
  static uint64_t period_ms(size_t channels, size_t max);

 private:
  struct Topic {
    uint64_t hash = 0;
    uint64_t used_ms = 0;   ///< mono; 0: not since the start
    uint64_t kept_ms = 0;   ///< mono; until then
    uint64_t since_ms = 0;  ///< mono; when it was opened or closed; 0: never
    bool open = false, chosen = false, spared = false;
  };
  void choose(uint64_t now_ms, uint64_t wall_ms);

  size_t max_;
  std::unordered_map<ipld::Cid, Topic> topics_;
  uint64_t updated_ms_ = 0;
  bool stale_ = false;
};

}  // namespace ptwop::engine
