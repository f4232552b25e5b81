// A replica that was joined with carry=false. It keeps the control lists and its own data lists,
// each of those until it has ended and another member holds it. Once it can read the channel, it
// becomes an ordinary replica for good.
#pragma once
#include "engine/channel/core.h"

namespace ptwop::engine {

class OwnListsOnly : ChannelPart {
 public:
  explicit OwnListsOnly(ChannelCore& core) : ChannelPart(core) {}
  Result<void> load();
  /// Call when joining.
  void begin();

  /// Call in each turn, once the membership is known. `changed`: the control lists have changed.
  void advance(bool changed);
  /// True while it has a stream to a member that carries the channel, or expects one soon.
  bool relies_on_streams();
  uint64_t due_ms() const { return ask_at_ms_; }

 private:
  /// Returns false if an ended list has to stay.
  bool drop_ended();

  uint64_t ask_at_ms_ = UINT64_MAX, ask_pause_ms_ = 0;
  uint64_t served_ms_ = world_.now_ms();  ///< When it last had such a stream, or no Kubo.
  bool knows_compactions_ = false;
};

}  // namespace ptwop::engine
